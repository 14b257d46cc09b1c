// Helpers for tests with a primary cluster and its standby.
import { expect } from 'vitest';
import type { Cluster } from './cluster.ts';
import { runHoldfast, type TestNode } from './node-process.ts';
import { until } from './until.ts';

export const DEBUG = ['--enable-debug-command', 'yes'];

export const addressOf = ({ port }: { readonly port: number }): string => `127.0.0.1:${port}`;
export const fieldOf = async (node: TestNode, name: string): Promise<string | undefined> =>
  (await node.info('following')).get(name);

export async function holdfast(...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args, 120_000);
  expect(exit.code, output).toBe(0);
  return output;
}

/** Waits until the standby has a write that the primary takes now. */
export async function caughtUp(standby: Cluster, primary: Cluster): Promise<void> {
  const stamp = String(performance.now());
  await until('a write', () => primary.alive[0]!.ask('SET', 'mark', stamp));
  await until('the follower to catch up', async () => (await standby.alive[0]!.ask('GET', 'mark')) === stamp, {
    timeoutMs: 120_000,
  });
}

export async function sameDigests(...clusters: Cluster[]): Promise<string> {
  return until('the same digest on every node of both clusters', async () => {
    const digests = await Promise.all(
      clusters.flatMap(({ nodes }) => nodes.map((node) => node.ask('DEBUG', 'DIGEST'))),
    );
    if (new Set(digests).size > 1) throw new Error(digests.join(', '));
    return String(digests[0]);
  });
}
