// Snapshots that serving nodes write, and members that drop their data for one, in the simulation.
import { expect, test } from 'vitest';
import { loadSimulation } from '../../scripts/simulation.mjs';
import { freshSeed } from '../lib/seeds.ts';
import type { RunOptions } from './simulator.ts';

const { describeFailure, runSeed } = await loadSimulation();

const SEEDS_MAX = 60;
const WANTED = { 'live snapshots': 20, 'with spilled keys': 8, 'abandoned snapshots': 1, drops: 3, rebuilds: 1 };

test('each is the same as a replay, byte for byte, and dropped data come back', { tags: 'long' }, () => {
  const counts: Record<string, number> = {};
  const missing = (): string[] =>
    Object.entries(WANTED).flatMap(([name, least]) => ((counts[name] ?? 0) < least ? name : []));
  for (let seeds = 0; seeds < SEEDS_MAX && missing().length > 0; seeds++) {
    const options: RunOptions = {
      seed: freshSeed(),
      faults: ['partition', 'isolate-leader', 'disconnect', 'crash'],
      membership: false,
      snapshots: true,
      snapshotProfile: { gapMs: 150, keepBytes: 0, keepBytesMax: 0 },
    };
    const result = runSeed(options);
    if (result.failure !== undefined) throw new Error(describeFailure(result, options, 'this one'));
    for (const name of Object.keys(WANTED)) counts[name] = (counts[name] ?? 0) + (result.counts[name] ?? 0);
  }
  expect(missing()).toEqual([]);
});
