// Nodes of two releases in one cluster.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import type { TestNode } from './lib/node-process.ts';
import { FIRST_VERSION_COMMIT, olderBuild, PREVIOUS_VERSION_COMMIT } from './lib/older-build.ts';
import { until } from './lib/until.ts';

const digestOf = async (node: TestNode): Promise<unknown> =>
  node.withClient(async (client) => {
    await client.ask('HOLDFAST', 'READ', 'eventual');
    return client.ask('DEBUG', 'DIGEST');
  });

test.for([
  { commit: FIRST_VERSION_COMMIT, version: '1' },
  { commit: PREVIOUS_VERSION_COMMIT, version: '6' },
])('a rolling upgrade from $commit under load loses nothing, and raises the machine version', async (from, context) => {
  const older = olderBuild(from.commit);
  if (older === undefined)
    context.skip(`the git history has no ${from.commit}: there is no older build to upgrade from`);
  const cluster = await startCluster({ cold: true, directives: ['--enable-debug-command', 'local'] });
  for (const node of cluster.nodes) node.main = older;
  await cluster.initAndStart();
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(300);
  const leader = await cluster.leader();
  const order = [...cluster.nodes.filter((node) => node !== leader), leader];
  for (const [done, node] of order.entries()) {
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    node.main = undefined;
    node.start();
    await node.waitReady();
    const behind = order.slice(done + 1);
    if (behind.length > 0) {
      const info = await node.info();
      expect([info.get('machine_version'), info.get('machine_version_max')]).toEqual([
        from.version,
        String(MACHINE_VERSION),
      ]);
      for (const { name } of behind) expect(info.get('machine_version_waits_for')?.split(',')).toContain(name);
    }
    await load.more(300);
  }
  await until(`every node's log to be at version ${MACHINE_VERSION}`, async () => {
    const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
    return infos.every((info) => info.get('machine_version') === String(MACHINE_VERSION));
  });
  await load.more(300);
  await load.stop();
  console.log(`3 nodes upgraded, ${load.summary}`);
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
  const digests = await Promise.all(cluster.nodes.map(digestOf));
  expect(new Set(digests).size).toBe(1);

  // Too late to go back: the older build says why, and the others go on.
  const [node] = order;
  await node!.stop();
  node!.main = older;
  const refused = node!.start();
  await refused.says(new RegExp(`needs machine version ${MACHINE_VERSION}`));
  expect(await cluster.node(cluster.nodes.indexOf(leader)).ask('SET', 'after', 'all')).toBe('OK');
});
