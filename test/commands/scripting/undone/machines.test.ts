// A script that fails changes nothing. Machines run random scripts, functions and transactions, of which most fail half
// way, and must equal a twin on which those failed at once.
// UNDO_SECONDS runs fresh seeds for so long, UNDO_SEED one seed.
// Tier: ci
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { DEFINITION } from '../../../../src/features/all.ts';
import { MAKES } from '../../../snapshots/histories/random-log.ts';
import { HistoryCounts } from '../../../snapshots/histories/replicas.ts';
import { ENDINGS } from './actions.ts';
import { episodeOf, FINAL_WRITES, FIXED_SEEDS, SCRIPT_WRITES } from './episodes.ts';
import { Coverage, runOnMachines } from './machines.ts';
import { IS_FIXED, seedsOr, TIMEOUT_MS } from './seeds.ts';
import { expectNoFault } from './shrink.ts';

/** Writes that Redis does not count as changes either. */
const UNCOUNTED = ['publish', 'spublish'];
const FORMS = [
  ...['string int', 'string embstr', 'string raw', 'list quicklist', 'stream stream'],
  ...['set intset', 'set listpack', 'set hashtable', 'zset listpack', 'zset skiplist'],
  ...['hash listpack', 'hash hashtable'],
];

test('every write that scripts may call has a maker', () => {
  expect(SCRIPT_WRITES.filter((name) => !(name in MAKES))).toEqual([]);
});

test('failed scripts and transactions leave every machine as it was', { timeout: TIMEOUT_MS }, async () => {
  const coverage = new Coverage();
  for (const seed of seedsOr(FIXED_SEEDS)) {
    const episode = episodeOf(seed);
    await expectNoFault(`UNDO_SEED=${seed}`, episode, (actions) =>
      runOnMachines(seed, actions, { coverage: actions === episode ? coverage : undefined }),
    );
    // Vitest's worker must answer its runner in between.
    await setImmediate();
  }
  if (!IS_FIXED) return console.log(`${coverage.undoneRequests} requests were undone`);
  const lacking = (all: readonly string[], reached: Iterable<string>): string[] => [
    ...new Set(all).difference(new Set(reached)),
  ];
  const { undoneWrites, undoneForms, undoneWays } = coverage;
  expect(lacking(SCRIPT_WRITES, [...undoneWrites, ...FINAL_WRITES, ...UNCOUNTED])).toEqual([]);
  expect(lacking(FORMS, undoneForms)).toEqual([]);
  const types = [...undoneForms].map((form) => form.split(' ')[0]!);
  expect(DEFINITION.types.filter(({ name }) => !types.includes(name))).toEqual([]);
  const endings = Object.keys(ENDINGS).filter((name) => !name.startsWith('returns'));
  expect(lacking([...endings, 'script', 'function', 'exec', 'atomic exec'], undoneWays)).toEqual([]);
  const stops = ['alone', 'exec', 'atomic exec'].flatMap((kind) => [`${kind} HELD`, `${kind} OOM`]);
  expect(lacking(stops, undoneWays)).toEqual([]);
  const counts = Object.keys(new HistoryCounts()).filter((name) => name !== 'snapshotChunks');
  for (const name of [...counts, 'undoneRequests', 'keptRequests', 'liveSnapshots'])
    expect(coverage[name as keyof Coverage], name).toBeGreaterThan(30);
});
