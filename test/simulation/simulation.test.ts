// Runs the deterministic simulation on the seeds that once failed, and on a fixed range of others in each layout.
// `npm run simulate` searches fresh seeds.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { freshSeed } from '../lib/seeds.ts';
import { ONLY_TIER } from '../lib/tiers.ts';
import { mustHold, simulation } from './must-hold.ts';
import { WHOLE_LOGS } from './restart-bugs.ts';
import type { RunOptions } from './simulator.ts';

const FIRST_SEED = 837_328_201_520;
const SEEDS = 10;
/** CI leaves out the seeds with many clusters, which cost ten times as much as those with two. */
const SHARD_SEEDS = [...(ONLY_TIER === 'ci' ? [] : [1, 2]), 3, 4, 5, 6];
const STANDBY_SEEDS = 6;
const JOBS_SEEDS = 3;
const FOUNDING_SEEDS = 30;
/** Most seeds that a case of searches takes until it has seen all that it names. */
const DOCUMENTS_SEEDS_MAX = 10;
const TIER_SEEDS = 8;
const OLD_COPY_SEEDS = 3;
const WRAP_SEEDS = 3;
const EDGE_ENTRIES = 20;
/** In about one run of 25, the faults leave no time to commit EDGE_ENTRIES entries. The test then takes the next seed. */
const EDGE_SEEDS_MAX = 8;

interface Kept {
  readonly seed: number;
  readonly options: Omit<RunOptions, 'seed'>;
  readonly note: string;
}

const kept = JSON.parse(readFileSync(new URL('./regressions.json', import.meta.url), 'utf8')) as Kept[];
const { addTo, describeTotals, newTotals, runSeed } = simulation;

describe('the cluster in simulation', () => {
  for (const { seed, options, note } of kept) test(`seed ${seed}: ${note}`, () => void mustHold({ seed, ...options }));

  test('a range of seeds', () => {
    const totals = newTotals();
    for (let i = 0; i < SEEDS; i++) addTo(totals, mustHold({ seed: FIRST_SEED + i }));
    console.log(`simulation: ${describeTotals(totals)}`);
    expect(totals.counts['acknowledged']).toBeGreaterThan(0);
    expect(totals.counts['paused entries']).toBeGreaterThan(0);
  });

  test.each([2 ** 31, 2 ** 32, 2 ** 37])('a log that passes entry %d', (edge) => {
    const first = freshSeed(2 ** 40);
    const options = { startIndex: edge - EDGE_ENTRIES, consumer: true, chaosMs: 4000 };
    let entries = 0;
    for (let seed = first; seed < first + EDGE_SEEDS_MAX && entries <= EDGE_ENTRIES; seed++)
      entries = mustHold({ seed, ...options }).entries;
    expect(entries, `seeds from ${first}`).toBeGreaterThan(EDGE_ENTRIES);
  });

  test.each([9, 16])('a log of machine version %i is raised before it takes a write', (startVersion) => {
    const totals = newTotals();
    for (let seed = 1; seed <= 4; seed++)
      addTo(totals, mustHold({ seed, startIndex: 1000, startVersion, chaosMs: 3000 }));
    expect(totals.counts['logs below the floor']).toBe(4);
    expect(totals.counts['acknowledged']).toBeGreaterThan(0);
  });

  test('versions of keys that wrap many times', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= WRAP_SEEDS; seed++)
      addTo(totals, mustHold({ seed, versionBits: 5, snapshots: true, chaosMs: 4000, workload: { watchShare: 0.5 } }));
    expect(totals.entries).toBeGreaterThan(10 * 2 ** 5);
    for (const name of ['execs', 'starts']) expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('restarts from a snapshot of a log that is whole', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= 3; seed++) addTo(totals, mustHold({ ...WHOLE_LOGS, seed }));
    expect(totals.counts['shortcuts']).toBeGreaterThan(0);
  });

  test('shards whose slots move', () => {
    const totals = newTotals();
    for (const seed of SHARD_SEEDS) addTo(totals, mustHold({ seed, shards: true, jobs: false }));
    console.log(`simulation of shards: ${describeTotals(totals)}`);
    for (const name of ['slots opened', 'slots reopened', 'late commands', 'items changed', 'popped', 'linearizable'])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('switchovers between a primary and its standby', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= STANDBY_SEEDS; seed++)
      addTo(totals, mustHold({ seed, standby: true, forces: seed % 2 === 0, jobs: false }));
    console.log(`simulation of a standby: ${describeTotals(totals)}`);
    for (const name of ['switchovers', 'fences', 'standby reads', 'ids retried across a promotion', 'linearizable'])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('shards with a standby switch over and keep every rule', () => {
    const totals = newTotals();
    for (const seed of [1, 2]) addTo(totals, mustHold({ seed, shards: true, standby: true }));
    for (const name of ['switchovers', 'standby reads', 'linearizable'])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test.each([
    ['moves of slots', { shards: true, secondDay: false }, 'slots opened'],
    ['switchovers', { standby: true, forces: false }, 'switchovers'],
  ])('no job under reliable-pops is lost in %s', (_, layout, handovers) => {
    const totals = newTotals();
    for (let seed = 1; seed <= JOBS_SEEDS; seed++) addTo(totals, mustHold({ seed, jobs: true, nodes: 1, ...layout }));
    for (const name of ['jobs received', 'jobs returned', 'holds', handovers])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test.each([
    ['one cluster', {}, ['searches across a change', 'facets', 'transactions of searches']],
    ['shards', { shards: true }, ['slots with documents moved', 'searches merged', 'facets']],
    ['a primary and its standby', { standby: true }, ['switchovers']],
  ])('searches of %s equal a scan at one moment within the call', (_, layout, names) => {
    const totals = newTotals();
    const unseen = (): string[] => ['searches', ...names].filter((name) => !totals.counts[name]);
    for (let seed = 1; seed <= DOCUMENTS_SEEDS_MAX && unseen().length > 0; seed++)
      addTo(totals, mustHold({ seed, documents: true, chaosMs: 800, ...layout }));
    expect(unseen()).toEqual([]);
  });

  test('nodes whose values are cold, on disks that fill up and fail, beside nodes without a tier', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= TIER_SEEDS; seed++) addTo(totals, mustHold({ seed, tier: true }));
    for (const name of ['values fetched', 'values read at once', 'bytes compacted', 'ends by a tier', 'linearizable'])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('recovery orders replace clusters, and are called off, while volumes are lost and return', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= FOUNDING_SEEDS; seed++) addTo(totals, mustHold({ seed, founding: true, orders: true }));
    for (const name of [
      'moments restored',
      'survivors continued',
      'orders called off',
      'successors learned',
      'successors awaited',
      'directories resumed',
      'strangers refused',
      'copies begun',
    ])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('directories that init makes again begin no second history', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= FOUNDING_SEEDS; seed++) addTo(totals, mustHold({ seed, founding: true, init: true }));
    expect(totals.counts['made again beside a log']).toBeGreaterThan(0);
  });

  test('empty nodes found, enter and restore clusters while volumes are lost', () => {
    const totals = newTotals();
    for (let seed = 1; seed <= FOUNDING_SEEDS; seed++) addTo(totals, mustHold({ seed, founding: true }));
    console.log(`simulation of foundings: ${describeTotals(totals)}`);
    for (const name of [
      'acknowledged',
      'restores',
      'joins',
      'rejoins',
      'resizes',
      'set aside',
      'operator steps',
      'volumes returned',
      'files of Redis moved',
      'rejoins beside Redis',
      'restores beside Redis',
    ])
      expect(totals.counts[name], name).toBeGreaterThan(0);
  });

  test('the same seed gives the same run of a primary and its standby', () => {
    const options = { seed: freshSeed(2 ** 40), standby: true, chaosMs: 1500 };
    expect(runSeed(options).traceHash, `seed ${options.seed}`).toBe(runSeed(options).traceHash);
  });

  // Whatever is late, lost, doubled or out of order, it is noticed while the leader stays. So nothing is later than an
  // election timeout: once leadership moves, those that lack an entry and the one that has lost it may be a majority.
  test('a node whose log is an old copy notices, and is whole again', () => {
    let forgotten = 0;
    // Not every old copy lacks entries, and any change of the log's bytes changes what a seed does.
    const needsMore = (seed: number) => forgotten <= OLD_COPY_SEEDS && seed <= 2 * OLD_COPY_SEEDS;
    for (let seed = 1; seed <= OLD_COPY_SEEDS || needsMore(seed); seed++) {
      const result = mustHold({
        seed,
        nodes: 3,
        chaosMs: 6000,
        faults: ['old-copy'],
        faultGapMs: 500,
        membership: false,
        timing: { electionTicks: 13 },
        network: { slowMs: 100 },
      });
      forgotten += result.counts['forgotten'] ?? 0;
    }
    expect(forgotten).toBeGreaterThan(OLD_COPY_SEEDS);
  });

  test('the same seed gives the same run, event for event', () => {
    const seed = freshSeed(2 ** 40);
    const first = runSeed({ seed });
    const second = runSeed({ seed });
    expect({ seed, hash: second.traceHash, steps: second.steps }).toEqual({
      seed,
      hash: first.traceHash,
      steps: first.steps,
    });
    expect(runSeed({ seed: seed + 1 }).traceHash).not.toBe(first.traceHash);
  });
});
