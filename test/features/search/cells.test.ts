// Approximate search in cells: what it still promises, when it is used, and how its cells follow the data.
// Tier: ci
import { describe, expect, test, vi } from 'vitest';
import { Cells } from '../../../src/features/search/server/cells/cells.ts';
import { VectorField } from '../../../src/features/search/server/index/vector-field.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { reloaded } from '../slots/manual-shards.ts';
import { pair } from '../standby/regions.ts';
import { Asker } from './asker.ts';
import { blobOf, EXACT_MAX, type TrialOptions, type Vector, VectorTrial } from './vector-trial.ts';

const COUNT = 1500;

function callsDuring(spy: { mock: { calls: unknown[] }; mockRestore(): void }, work: () => unknown): number {
  try {
    work();
    return spy.mock.calls.length;
  } finally {
    spy.mockRestore();
  }
}
/** Counts the vectors whose bytes are compared with a query. */
const compared = (work: () => unknown): number => callsDuring(vi.spyOn(VectorField.prototype, 'bound'), work);
const trainings = (work: () => unknown): number => callsDuring(vi.spyOn(Cells.prototype, 'train'), work);
const times = (vector: Vector, factor: number): Vector => vector.map((each) => each * factor);

test.each<[string, TrialOptions, (trial: VectorTrial) => Vector]>([
  ['clusters in JSON', { isJson: true, algorithm: 'SVS-VAMANA' }, (trial) => trial.clustered()],
  ['no clusters', { metric: 'COSINE' }, (trial) => trial.noise()],
  ['a width that is no power of two', { metric: 'COSINE', dimensions: 150 }, (trial) => trial.clustered()],
  ['lengths that differ', { metric: 'IP' }, (trial) => times(trial.clustered(), 0.3 / (0.05 + trial.random.unit()))],
  ['places in one town', { dimensions: 2 }, (trial) => trial.noise().map((each) => 50 + each / 1000)],
  ['one large axis', {}, (trial) => trial.clustered().map((each, i) => (i === 3 ? 30 * each : each))],
  ['mostly zeros', { metric: 'COSINE' }, (trial) => trial.clustered().map((each) => Math.max(0, each - 0.4))],
])('cells find the neighbours with few comparisons: %s', (_, options, draw) => {
  const trial = new VectorTrial(options);
  trial.add(COUNT, () => draw(trial)).approximate();
  expect(trial.recall(() => draw(trial))).toBeGreaterThanOrEqual(0.95);
  expect(compared(() => trial.found(draw(trial)))).toBeLessThan(COUNT / 4);
});

test.each(['L2', 'IP', 'COSINE'] as const)('vectors of any length, and equal ones, are found by %s', (metric) => {
  const trial = new VectorTrial({ metric }).add(300);
  const same = trial.clustered();
  const odd = [0, 1e-100, 1e-20, 1e14, 1e25, 1e70].map((factor) => times(trial.clustered(), factor));
  for (const vector of odd) trial.add(1, () => vector);
  trial.add(200, () => same);
  const answers = (): unknown =>
    [same, ...odd].map((vector) => trial.found(vector, '*=>[KNN 3 @v $q EF_RUNTIME 1000]'));
  const exact = answers();
  expect([trial.approximate().state, answers()]).toEqual(['approximate', exact]);
});

test('a vector finds itself among so close ones that their codes cannot tell them apart', () => {
  const trial = new VectorTrial().add(300);
  const base = trial.clustered();
  trial.add(100, () => trial.noise().map((each, i) => base[i]! + each / 1000)).approximate();
  for (const [n, own] of trial.vectors) expect(trial.found(own, '*=>[KNN 1 @v $q EF_RUNTIME 1]')).toEqual([n]);
});

test('the widest vectors get cells', () => {
  const trial = new VectorTrial({ dimensions: 8192 }).add(EXACT_MAX + 1).approximate();
  const vector = trial.clustered();
  expect([trial.state, trial.found(vector, '*=>[KNN 10 @v $q EF_RUNTIME 99]')]).toEqual([
    'approximate',
    trial.scan(vector),
  ]);
});

describe('in an index with cells', () => {
  const trial = new VectorTrial().add(COUNT).approximate();
  const vector = trial.clustered();

  test('every vector finds itself with the least effort', () => {
    for (const [n, own] of trial.vectors) expect(trial.found(own, '*=>[KNN 1 @v $q EF_RUNTIME 1]')).toEqual([n]);
  });

  test('more effort compares more, in each way to ask for it', () => {
    const [least, usual, ...high] = [
      ' EF_RUNTIME 1]',
      ']',
      ' EF_RUNTIME 5000]',
      ']=>{$ef_runtime: 5000}',
      ' SEARCH_WINDOW_SIZE 5000]',
    ].map((end) => compared(() => trial.found(times(vector, 0), `*=>[KNN 10 @v $q${end}`)));
    expect([least! < usual!, usual! < high[0]!, new Set(high).size]).toEqual([true, true, 1]);
  });

  test('a wide filter probes until enough pass, and a narrow one is exact', () => {
    expect(
      trial.recall(
        () => trial.clustered(),
        '@n:[0 299]=>[KNN 10 @v $q]',
        (n) => n < 300,
      ),
    ).toBeGreaterThan(0.95);
    expect(trial.found(vector, '(-@n:[7 +inf])=>[KNN 10 @v $q]')).toEqual(trial.scan(vector, (n) => n < 7));
    expect(compared(() => trial.found(vector, '@n:[1 40]=>[KNN 10 @v $q]'))).toBe(40);
  });

  test('a large K and a page without results have their totals', () => {
    expect(trial.found(vector, '*=>[KNN 9000 @v $q]')).toEqual(trial.scan(vector, undefined, COUNT));
    expect(trial.ask(...trial.search(vector, '*=>[KNN 700 @v $q]'), 'LIMIT', 0, 0)).toEqual([700]);
  });

  test.each([
    [false, 'FT.SEARCH|i|@v:[VECTOR_RANGE 1 $q]|DIALECT|2'],
    [false, 'FT.SEARCH|i|*=>[KNN 10 @v $q HYBRID_POLICY ADHOC_BF]|DIALECT|2'],
    [true, 'FT.AGGREGATE|i|*=>[KNN 10 @v $q]|DIALECT|2'],
    [true, 'FT.HYBRID|i|SEARCH|@n:[1 1]|VSIM|@v|$q|KNN|4|K|5|EF_RUNTIME|20'],
    [false, 'FT.HYBRID|i|SEARCH|@n:[1 1]|VSIM|@v|$q|RANGE|2|RADIUS|100'],
  ])('cells are used: %s, for %s', (usesCells, command) => {
    const ask = (): unknown => trial.ask(...command.split('|'), 'PARAMS', 2, 'q', blobOf(vector));
    expect([ask(), compared(ask) < COUNT]).toEqual([expect.any(Array), usesCells]);
  });

  test('a transaction gets the same answers', () => {
    const searches = Array.from({ length: 20 }, () => trial.search(trial.clustered()));
    const alone = searches.map((args) => trial.ask(...args));
    for (const args of [['MULTI'], ...searches]) trial.ask(...args);
    expect(trial.ask('EXEC')).toEqual(alone);
  });
});

test('cells need the setting, a graph in the schema, and enough vectors', () => {
  const trial = new VectorTrial().add(EXACT_MAX);
  trial.ask('HSET unfit v short');
  expect(trial.approximate().state).toBe('exact');
  expect(trial.approximate('no').add(1).state).toContain('CONFIG SET search-approximate yes');
  const exactBytes = trial.info('search_used_memory');
  expect([trial.info('search_approximate_suggested'), trial.approximate().state]).toEqual([1, 'approximate']);
  expect(trial.info('search_used_memory')).toBeGreaterThan(exactBytes);
  trial.ask('CONFIG SET search-approximate no');
  expect(compared(() => trial.found(trial.clustered()))).toBe(EXACT_MAX + 1);
  expect(trial.approximate('no').info('search_used_memory')).toBe(exactBytes);
  expect(new VectorTrial({ algorithm: 'FLAT' }).add(300).approximate().state).toBe('exact');
});

test('cells wait for room, and the index answers meanwhile', () => {
  const trial = new VectorTrial().add(300);
  const room = vi.spyOn(trial.node.server.ceiling, 'ownRoomBytes', 'get').mockReturnValue(1000);
  expect([trial.approximate().info('search_approximate_training'), trial.recall(() => trial.noise())]).toEqual([1, 1]);
  room.mockRestore();
  expect(trial.approximate().state).toBe('approximate');
});

test('cells are trained again when the data grow or drift', () => {
  const trial = new VectorTrial().add(500).approximate();
  expect(trainings(() => trial.add(300).approximate())).toBe(0);
  expect(trainings(() => trial.add(300).approximate())).toBe(1);
  const elsewhere = (): Vector => trial.clustered().map((each) => each + 30);
  expect(trainings(() => trial.add(600, elsewhere).approximate())).toBe(1);
  expect(compared(() => trial.found(elsewhere()))).toBeLessThan(600);
});

test.each([1, 100, 5000])('an index that is dropped after %i slices of training gives all memory back', (slices) => {
  const trial = new VectorTrial({ unitsPerMs: 300 });
  const emptyBytes = trial.info('search_used_memory');
  trial.ask('FT.CREATE other PREFIX 1 none SCHEMA a TAG b TAG');
  const { clock } = trial.add(300).node;
  clock.holdsTurns = true;
  trial.approximate();
  for (let i = 0; i < slices; i++) clock.oneTurn();
  expect(trial.info('search_approximate_training')).toBe(Number(slices < 5000));
  clock.holdsTurns = false;
  trial.ask('FT.DROPINDEX i');
  expect(trial.approximate().info('search_used_memory')).toBe(emptyBytes);
});

test('a snapshot and a standby have the setting', async () => {
  expect(reloaded(new VectorTrial().approximate().node.machine).settings['search-approximate']).toBe(1);
  const { regions, a, b } = await pair();
  a.ask('CONFIG SET search-approximate yes');
  await regions.caughtUp(b, a);
  expect(b.ask('CONFIG GET search-approximate')).toEqual(['search-approximate', 'yes']);
});

test('a search whose cells are freed in a pause ends as an exact one', () => {
  const trial = new VectorTrial({ unitsPerMs: 10 }).add(300).approximate();
  const [reader, vector] = [new Asker(trial.node), trial.clustered()];
  expect(trial.state).toBe('approximate');
  trial.node.clock.holdsTurns = true;
  reader.send(...trial.search(vector, '*=>[KNN 100 @v $q]'));
  for (let i = 0; i < 30; i++) trial.node.clock.oneTurn();
  // New vectors overwrite the freed pages.
  trial.approximate('no').add(800, () => vector.map((each) => each + 100));
  expect((reader.reply() as string[]).slice(1).map(Number)).toEqual(trial.scan(vector, undefined, 100));
});

test('searches that pause miss nothing, while vectors come and go and cells are replaced', () => {
  const seed = freshSeed();
  const trial = new VectorTrial({ seed, dimensions: 6, unitsPerMs: 200 }).add(200).approximate();
  const { node, random } = trial;
  const readers = [0, 1].map(() => new Asker(node));
  node.clock.holdsTurns = true;
  const round = (): void => {
    const open = new Map(readers.map((reader) => [reader, trial.clustered()]));
    for (const [reader, vector] of open) reader.send(...trial.search(vector, '*=>[KNN 10 @v $q EF_RUNTIME 1000000]'));
    for (let writes = 0; open.size > 0;) {
      const before = new Map([...open].map(([reader, vector]) => [reader, trial.scan(vector)]));
      if (writes++ > 12) while (readers.every(({ hasReply }) => !hasReply)) node.clock.oneTurn();
      else if (random.chance(0.2)) trial.delete(random.pick([...before.values()].flat()));
      else trial.put(random.below(300), trial.clustered());
      for (let turns = random.below(8); turns > 0; turns--) node.clock.oneTurn();
      for (const [reader, vector] of open) {
        if (!reader.hasReply) continue;
        const found = (reader.reply() as string[]).slice(1).map(Number);
        expect([before.get(reader), trial.scan(vector)], `seed ${seed}`).toContainEqual(found);
        open.delete(reader);
      }
    }
    const [n, vector] = [random.below(300), times(trial.noise(), 3)];
    trial.put(n, vector);
    expect(trial.found(vector, '*=>[KNN 1 @v $q EF_RUNTIME 1]'), `seed ${seed}`).toEqual([n]);
    node.clock.pass(100);
  };
  expect(trainings(() => Array.from({ length: 120 }, round))).toBeGreaterThan(0);
  expect(node.threw).toEqual([]);
});
