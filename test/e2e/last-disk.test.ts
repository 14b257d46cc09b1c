// Two of three machines are gone for good, with their disks: a new cluster is made of the one that is left, with all
// that it knew.
import path from 'node:path';
import { expect, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { Cluster, startCluster } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';

test('a write that was acknowledged while all three were connected survives the loss of two disks', async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const survivor = cluster.nodes.find((node) => node !== leader)!;
  await leader.withClient((client) =>
    client.pipeline(Array.from({ length: 2000 }, (_, i) => ['SET', `key:${i}`, String(i)])),
  );
  const { dump } = await cluster.agree();
  const lost = cluster.nodes.filter((node) => node !== survivor);
  await Promise.all(lost.map((node) => node.kill9()));
  for (const { dir } of lost) removeWhole(dir);

  const root = path.join(cluster.dir, 'new');
  const args = ['restore', '--from-node', survivor.dir, '--dir', root];
  const inUse = await runHoldfast(args, 60_000);
  expect([inUse.exit.code, inUse.output]).toEqual([
    1,
    expect.stringMatching(/is in use by process \d+; stop it first/),
  ]);
  await survivor.kill9();
  const { exit, output } = await runHoldfast(args, 60_000);
  expect(exit.code, output).toBe(0);
  expect(output).toMatch(/ends at entry \d+ of .*MAY BE MISSING.*2000 keys/s);

  const restored = await Cluster.make({ nodeDir: (place) => path.join(root, `n${place + 1}`) });
  try {
    await restored.initAndStart();
    expect((await restored.agree()).dump).toEqual(dump);
    const [first] = restored.nodes as [TestNode];
    expect(await first.ask('INCR', 'key:7')).toBe(8);
  } finally {
    await restored.dispose();
  }
});
