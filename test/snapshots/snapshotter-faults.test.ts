// Real snapshotters under random faults of their processes, the store and the members. faulty-cluster.ts has the rules.
import { expect, test } from 'vitest';
import { freshSeed } from '../lib/seeds.ts';
import { FaultyCluster } from './faulty-cluster.ts';

const SEEDS = Number(process.env['SNAPSHOTTER_SEEDS'] ?? 4);

async function traceOf(seed: number): Promise<string[]> {
  const cluster = new FaultyCluster(seed);
  await cluster.run().catch((thrown: unknown) => {
    throw new Error(`SNAPSHOTTER_SEED=${seed}, after:\n${cluster.trace.slice(-20).join('\n')}`, { cause: thrown });
  });
  return cluster.trace;
}

test(
  'no log is cut beyond the archive, and only checked and confirmed snapshots are published, whatever fails',
  { timeout: 300_000 + SEEDS * 10_000 },
  async () => {
    const first = Number(process.env['SNAPSHOTTER_SEED'] ?? freshSeed());
    for (let seed = first; seed < first + SEEDS; seed++) await traceOf(seed);
  },
);

test('a seed repeats its run exactly', async () => {
  const trace = await traceOf(1);
  expect(await traceOf(1)).toEqual(trace);
  for (const event of ['fault: kill', ' publishes ', ' deletes ']) expect(trace.join('\n')).toContain(event);
});
