// The page by which a load balancer finds the leader.
// Tier: all
import { expect, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import { startCluster } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';

async function pageOf({ port }: TestNode): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port + HTTP_PORT_OFFSET}/leader`);
  return `${response.status} ${(await response.text()).trim()}`;
}

test('/leader passes only on the leader, moves with it, and fails without a majority', async () => {
  const cluster = await startCluster({ nodeDirectives: (_, port) => ['--http-port', String(port + HTTP_PORT_OFFSET)] });
  for (const leader of [cluster.node(1), cluster.node(0)]) {
    const wanted = cluster.nodes.map((node) => (node === leader ? '200 leader' : '503 this node is not the leader'));
    await expect
      .poll(async () => {
        await cluster.lead(leader);
        return Promise.all(cluster.nodes.map(pageOf));
      })
      .toEqual(wanted);
  }
  await Promise.all([cluster.node(1).kill9(), cluster.node(2).kill9()]);
  await expect.poll(() => pageOf(cluster.node(0))).toMatch(/^503 no majority/);
});
