// The bound of a write covers what the indexes of its key then add.
// Tier: ci
import { expect, onTestFinished, test } from 'vitest';
import { KiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { payloadOf } from '../../../src/commands/dump/payload.ts';
import { indexesIn, schemaIn } from '../../../src/features/search/machine/catalog.ts';
import { Index } from '../../../src/features/search/server/index/index.ts';
import { Store } from '../../../src/features/search/server/index/store.ts';
import { Pace } from '../../../src/features/search/server/pace.ts';
import { freshSeed } from '../../lib/seeds.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { GaugedMachines } from './gauged-machines.ts';
import { times } from './values.ts';

const DIMENSIONS = 256;
const VECTOR = ['VECTOR', 'FLAT', 6, 'TYPE', 'FLOAT32', 'DIM', DIMENSIONS, 'DISTANCE_METRIC', 'L2'];
const OF_HASHES = ['ON', 'HASH', 'PREFIX', 1, 'doc:', 'SCHEMA', 't', 'TEXT', 't', 'AS', 'u', 'TEXT', 'g', 'TAG'];
const OF_DOCUMENTS = ['ON', 'JSON', 'PREFIX', 1, 'doc:', 'SCHEMA', '$.t', 'TEXT', '$..t', 'TEXT', '$.g[*]', 'TAG'];
/** Pages that the indexes here take ahead: of rows for each field, and of vectors. */
const AHEAD_BYTES = 96 * KiB;
const DOCUMENTS = 60;

/** Machines with indexes that follow the first one. */
class Indexed {
  readonly machines = new GaugedMachines();
  readonly #store = new Store(new Pace(() => 0), { isOn: () => false, exactVectorsMax: Infinity });
  readonly #indexes: Index[];
  /** Bounds and growth of the definitions. */
  readonly created = { boundBytes: 0, grownBytes: 0 };

  constructor() {
    onTestFinished(() => {
      this.machines.abandon();
      this.#store.abandon();
    });
    for (const call of [
      ['FT.CREATE', 'hashes', ...OF_HASHES],
      ['FT.ALTER', 'hashes', 'SCHEMA', 'ADD', 'n', 'NUMERIC', 'v', ...VECTOR],
      ['FT.CREATE', 'documents', ...OF_DOCUMENTS, '$.n[*]', 'NUMERIC', '$.v', ...VECTOR],
    ]) {
      const { boundBytes, reply } = this.machines.run(call)!;
      expect(reply).toBe('+OK\r\n');
      this.created.boundBytes += boundBytes;
    }
    const { first } = this.machines;
    const { keyspace } = first;
    this.#indexes = indexesIn(first.definitions).map(({ text }) => new Index(schemaIn(text), this.#store, first));
    this.created.grownBytes = this.#store.usedBytes;
    const changed = (db: number, key: number): void => {
      if (db !== 0 || !keyspace.keyText(key).startsWith('doc:')) return;
      for (const index of this.#indexes) index.changed(keyspace.keySpan(key), keyspace.type(key) === index.type);
    };
    const ignored = (): void => undefined;
    keyspace.listen({ added: ignored, changed, removed: changed, cleared: ignored, swapped: ignored }, true);
  }

  /** Runs the calls, and returns the sums of their bounds and of the growth of keys and indexes. */
  run(calls: ReadonlyArray<readonly Arg[]>): { boundBytes: number; grownBytes: number } {
    const sums = { boundBytes: 0, grownBytes: -this.#store.usedBytes };
    for (const call of calls) {
      const { boundBytes, grownBytes, reply } = this.machines.run(call)!;
      expect(reply).toMatch(/^[^-]/);
      sums.boundBytes += boundBytes;
      sums.grownBytes += grownBytes;
      this.#store.pace.begin(1e9);
      for (const index of this.#indexes) expect([index.settle(), index.lastRefusal]).toEqual([true, undefined]);
    }
    sums.grownBytes += this.#store.usedBytes;
    expect(this.machines.faults).toEqual([]);
    return sums;
  }
}

/** Returns words that no other call has. */
const words = (random: Prng): string[] => times(100, () => [random.below(36 ** 5).toString(36)]);
const numbers = (random: Prng, count: number): number[] => times(count, () => [random.below(1e6) / 1000]);

const fields = (random: Prng): Arg[] => [
  ...[
    't',
    words(random).join(random.pick([' ', '-', '\xe2\x80\x94'])),
    'g',
    words(random).join(),
    'n',
    random.below(1e6),
  ],
  ...['v', new Uint8Array(Float32Array.from(numbers(random, DIMENSIONS)).buffer)],
];
const document = (random: Prng): string =>
  JSON.stringify({
    t: words(random).join(' '),
    g: words(random),
    n: numbers(random, 20),
    v: numbers(random, DIMENSIONS),
  });

type Way = (random: Prng, key: string, indexed: Indexed) => Arg[];

/** Returns ways that first make a value outside the indexes. */
const fromElsewhere = (make: (from: string, key: string, indexed: Indexed) => Arg[]): Way[] =>
  [
    (random: Prng, key: string) => ['HSET', key, ...fields(random)],
    (random: Prng, key: string) => ['JSON.SET', key, '$', document(random)],
  ].map((build) => (random, key, indexed) => {
    indexed.run([build(random, `outside:${key}`)]);
    return make(`outside:${key}`, key, indexed);
  });

const onEmptyDocument =
  (make: (random: Prng, key: string) => Arg[]): Way =>
  (random, key, indexed) => {
    indexed.run([['JSON.SET', key, '$', '{"t":"","g":[],"a":{"t":""},"b":{"t":""}}']]);
    return make(random, key);
  };

const WAYS: Readonly<Record<string, readonly Way[]>> = {
  hset: [(random, key) => ['HSET', key, ...fields(random)]],
  hsetex: [(random, key) => ['HSETEX', key, 'EX', 1000, 'FIELDS', 4, ...fields(random)]],
  'json.set': [(random, key) => ['JSON.SET', key, '$', document(random)]],
  'json.set at many places': [
    onEmptyDocument((random, key) => ['JSON.SET', key, '$..t', `"${words(random).join(' ')}"`]),
  ],
  'json.mset': [(random, key) => ['JSON.MSET', 'other', '$', '1', key, '.', document(random)]],
  'json.merge': [onEmptyDocument((random, key) => ['JSON.MERGE', key, '$', document(random)])],
  'json.strappend': [onEmptyDocument((random, key) => ['JSON.STRAPPEND', key, '$.t', `"${words(random).join(' ')}"`])],
  'json.arrappend': [
    onEmptyDocument((random, key) => ['JSON.ARRAPPEND', key, '$.g', ...words(random).map((word) => `"${word}"`)]),
  ],
  copy: fromElsewhere((from, key) => ['COPY', from, key]),
  rename: fromElsewhere((from, key) => ['RENAME', from, key]),
  restore: fromElsewhere((from, key, { machines: { first } }) => {
    const source = first.keyspace.database(0).find(Buffer.from(from), 0, from.length);
    return ['RESTORE', key, 0, payloadOf(first.keyspace, source)];
  }),
};

test('the bounds of FT.CREATE and FT.ALTER cover the empty indexes', () => {
  const { boundBytes, grownBytes } = new Indexed().created;
  expect(grownBytes).toBeGreaterThan(0);
  expect(grownBytes).toBeLessThanOrEqual(boundBytes);
});

test.each(Object.entries(WAYS))('the bound of %s covers the indexes', (name, ways) => {
  const seed = freshSeed();
  const random = new Prng(seed);
  for (const way of ways) {
    const indexed = new Indexed();
    const { boundBytes, grownBytes } = indexed.run(times(DOCUMENTS, (i) => [way(random, `doc:${i}`, indexed)]));
    expect(grownBytes, `seed ${seed}`).toBeGreaterThan(3 * AHEAD_BYTES);
    expect(grownBytes, `seed ${seed}`).toBeLessThanOrEqual(boundBytes + AHEAD_BYTES);
    // Neither bound can tell which fields will see the texts.
    if (name !== 'restore' && name !== 'json.set at many places')
      expect(boundBytes, `seed ${seed}`).toBeLessThan(20 * grownBytes);
  }
});

test('a write is not charged for indexes that do not see it', () => {
  const { machines } = new Indexed();
  const long = words(new Prng(1)).join(' ');
  for (const call of [
    ['HSET', 'elsewhere', 't', long],
    ['HSET', 'doc:1', 'other', long],
    ['JSON.SET', 'doc:2', '$', JSON.stringify({ other: long })],
  ])
    expect(machines.measure(call)[0], String(call[1])).toBeLessThan(8 * KiB);
});
