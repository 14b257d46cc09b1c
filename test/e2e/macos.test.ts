// Holdfast's code for macOS, on whatever system runs the tests. lib/as-macos.ts says how far the imitation goes.
import { expect, test } from 'vitest';
import { buildAsMacos } from './lib/as-macos.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

/** Repeats a command that meets an election. */
const ask = (node: TestNode, ...args: string[]): Promise<unknown> => until(args.join(' '), () => node.ask(...args));

test("three nodes without Linux's files and flags serve, save a snapshot, and survive a killed leader", async () => {
  const cluster = await startCluster({ cold: true, ownStores: true });
  const build = buildAsMacos(cluster.dir);
  for (const node of cluster.nodes) {
    node.main = build.main;
    node.env = build.env;
    await node.init();
    node.start();
  }
  await cluster.waitReady();
  for (const node of cluster.nodes) await ask(node, 'SADD', 'writers', node.name);
  const leader = await cluster.leader();
  await leader.save();

  await leader.kill9();
  await ask(await cluster.leader(), 'SADD', 'writers', 'successor');
  leader.start();
  await cluster.waitReady();
  for (const node of cluster.nodes)
    expect(await ask(node, 'SORT_RO', 'writers', 'ALPHA')).toEqual(['n1', 'n2', 'n3', 'successor']);
  await cluster.agree();
  expect(await leader.stop()).toEqual({ code: 0, signal: null });
  // The consensus thread asks for the boot id, so the imitation has reached more than the main thread.
  expect(build.hiddenPaths()).toContainEqual(expect.stringMatching(/\/boot_id$/));
});
