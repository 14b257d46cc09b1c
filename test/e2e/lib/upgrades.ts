// Steps of an upgrade from the previous release, and of the way back.
import { expect } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import type { Cluster } from './cluster.ts';
import { runHoldfast, type TestNode } from './node-process.ts';
import { addressOf } from './standby.ts';
import { until } from './until.ts';

/** Environment of a node that keeps the way back open. */
export const HOLD = { ...process.env, HOLDFAST_MACHINE_VERSION_HOLD: 'yes' };

export async function untilVersion(nodes: readonly TestNode[], version: number): Promise<void> {
  for (const node of nodes)
    await until(
      `machine version ${version} at port ${node.port}`,
      async () => (await node.info()).get('machine_version') === String(version),
    );
}

/** Founds a cluster with the previous release, whose main module this is, and with the hold. */
export async function startHeld(cluster: Cluster, main: string): Promise<void> {
  for (const node of cluster.nodes) [node.main, node.env] = [main, HOLD];
  await cluster.initAndStart();
  await untilVersion(cluster.nodes, MACHINE_VERSION_FLOOR);
}

/** Stops a node cleanly, and starts it with another main module; undefined stands for this build. */
export async function restartWith(node: TestNode, main: string | undefined, ...directives: string[]): Promise<void> {
  expect(await node.stop()).toEqual({ code: 0, signal: null });
  node.main = main;
  node.start(...directives);
  await node.waitReady();
}

/** Runs `holdfast upgrade --finish`, and returns its exit code and output. */
export async function finishAt(node: TestNode): Promise<string> {
  const { exit, output } = await runHoldfast(['upgrade', '--finish', '--to', addressOf(node)]);
  return `${exit.code} ${output.trim()}`;
}

/** Repeats `holdfast upgrade --finish` until it succeeds: a leader may not have heard from a restarted member yet. */
export const untilFinished = (node: TestNode): Promise<string> =>
  until('the upgrade to be finished', async () => {
    const outcome = await finishAt(node);
    if (!outcome.startsWith('0 ')) throw new Error(outcome);
    return outcome;
  });

/** Returns the log lines in which a node says that it cannot read a file or a message, or that its data differ. */
export const complaintsOf = (nodes: readonly TestNode[]): string[] =>
  nodes.flatMap(({ output }) => output.match(/.*(damaged|malformed|invalid bytes|differ from).*/g) ?? []);

/** Waits until `node` names exactly these members as connected without encryption. */
export async function untilUnencrypted(node: TestNode, members: readonly TestNode[]): Promise<void> {
  const expected = members.map(({ name }) => name).sort();
  await until(`${node.name} to name [${expected.join()}] as unencrypted`, async () => {
    const named = (await node.info()).get('unencrypted_peers')?.split(',');
    return (
      named
        ?.filter((name) => /^n\d+$/.test(name))
        .sort()
        .join() === expected.join()
    );
  });
}
