// Nodes of two releases in one cluster.
import { expect, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR, whyTooOld } from '../../src/base/machine-version.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import type { TestNode } from './lib/node-process.ts';
import { olderBuild, previousRelease } from './lib/older-build.ts';
import { unpack } from './lib/older-data.ts';
import { until } from './lib/until.ts';
import { restartWith, untilUnencrypted, untilVersion } from './lib/upgrades.ts';

/** Last commit of machine version 12, which is below the floor. */
const TOO_OLD_COMMIT = '963d9a4f';

const digestOf = async (node: TestNode): Promise<unknown> =>
  node.withClient(async (client) => {
    await client.ask('HOLDFAST', 'READ', 'eventual');
    return client.ask('DEBUG', 'DIGEST');
  });

test('a rolling upgrade from the previous release under load loses nothing, and raises the machine version', async (context) => {
  const older = previousRelease(context);
  const retentions = ['86400', '7776000', '86400'];
  const cluster = await startCluster({
    cold: true,
    directives: ['--enable-debug-command', 'local', '--cluster-secret', 'a secret of this test'],
    nodeDirectives: (place) => ['--snapshot-retention', retentions[place]!],
  });
  for (const node of cluster.nodes) node.main = older;
  await cluster.initAndStart();
  await untilVersion(cluster.nodes, MACHINE_VERSION_FLOOR);
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(300);
  const leader = await cluster.leader();
  const order = [...cluster.nodes.filter((node) => node !== leader), leader];
  for (const [done, node] of order.entries()) {
    await restartWith(node, undefined);
    const behind = order.slice(done + 1);
    if (behind.length > 0) {
      const info = await node.info();
      expect([info.get('machine_version'), info.get('machine_version_max')]).toEqual([
        String(MACHINE_VERSION_FLOOR),
        String(MACHINE_VERSION),
      ]);
      for (const { name } of behind) expect(info.get('machine_version_waits_for')?.split(',')).toContain(name);
    }
    await untilUnencrypted(node, behind);
    await load.more(300);
  }
  await untilVersion(cluster.nodes, MACHINE_VERSION);
  for (const node of cluster.nodes)
    await until(`the longest retention at ${node.name}`, async () =>
      String(await node.ask('CONFIG', 'GET', 'snapshot-retention')).endsWith(',7776000'),
    );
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

test('a node below the floor is refused, and the logs of both sides say why and what to do', async (context) => {
  const tooOld = olderBuild(TOO_OLD_COMMIT) ?? context.skip(`the git history has no ${TOO_OLD_COMMIT}`);
  const cluster = await startCluster({ cold: true });
  unpack('version-12/uncommitted-tail', cluster.dir);
  const [first, second, old] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  old.main = tooOld;
  for (const node of cluster.nodes) node.start();
  const reason = whyTooOld('', 12)!;
  for (const node of cluster.nodes)
    await until(`the reason in the log of ${node.name}`, () => node.output.includes(reason));

  // The majority goes on, and the refused node needs nothing but the new release.
  await until('a write', () => first.ask('SET', 'k', 'v'));
  expect(await second.ask('GET', 'k')).toBe('v');
  await old.kill9();
  old.main = undefined;
  old.start();
  await old.waitReady();
  expect((await cluster.agree()).dump.get('0/k')).toBe('-1 v');
});
