// Stored unions, intersections, differences and ranges leave the state that the first build of machine version 1 left
// (zset-reference.ts): the same members, scores to the bit, encodings, versions, and order of keys.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { freshSeed } from '../lib/seeds.ts';
import { Harness } from './harness.ts';
import { type Aggregate, type Entry, type ReferenceSource, ZsetReference } from './zset-reference.ts';

const LIMITS = { entriesMax: 16, valueBytesMax: 20 };
const KEYS = ['a', 'b', 'c', 'd', 'e'];
const SCORES = ['0', '-0', '1', '-1', 'inf', '-inf', '0.1', '0.2', '1e17', '-1e300', '3', '3'];
const WEIGHTS = [1, 1, 1, 0, -0, -1, 2.5, Infinity, -Infinity];

const weightText = (weight: number): string =>
  Object.is(weight, -0) ? '-0' : String(weight).replace('Infinity', 'inf');

class Pair {
  readonly random: Prng;
  readonly own = new Harness({ databases: 1 });
  readonly other = new Harness({ databases: 1 });
  readonly reference: ZsetReference;
  readonly #members: number;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.#members = this.random.pick([10, 40, 400]);
    for (const { settings } of [this.own, this.other]) {
      settings['zset-max-listpack-entries'] = LIMITS.entriesMax;
      settings['zset-max-listpack-value'] = LIMITS.valueBytesMax;
    }
    this.reference = new ZsetReference(this.other.keyspace, LIMITS);
  }

  #sources(): ReferenceSource[] {
    const count = this.random.pick([1, 2, 2, 3, 4]);
    return Array.from({ length: count }, () => ({
      key: this.random.pick([...KEYS, 'none']),
      weight: this.random.pick(WEIGHTS),
    }));
  }

  add(): void {
    const { random } = this;
    const key = random.pick(KEYS);
    const args: string[] = ['zadd', key];
    for (let left = random.pick([1, 3, 30]); left > 0; left--) {
      const n = random.below(this.#members);
      args.push(
        random.pick(SCORES),
        n % 23 === 0 ? `a longer member ${'x'.repeat(20)}${n}` : n % 5 === 0 ? String(n) : `m\xff${n}`,
      );
    }
    expect(this.own.run(...args)).toEqual(this.other.run(...args));
  }

  /** One that replies runs beside the one that stores: both have the same result. */
  combine(): void {
    const { random, reference } = this;
    const operation = random.pick(['union', 'inter', 'diff'] as const);
    const aggregate: Aggregate = random.pick(['sum', 'min', 'max']);
    const given = this.#sources();
    const sources = operation === 'diff' ? given.map(({ key }) => ({ key, weight: 1 })) : given;
    const options =
      operation === 'diff'
        ? []
        : ['weights', ...sources.map(({ weight }) => weightText(weight)), 'aggregate', aggregate];
    const args = [sources.length, ...sources.map(({ key }) => key), ...options];
    const result = reference.compute(operation, sources, aggregate);
    expect(this.own.run(`z${operation}`, ...args)).toEqual(result.map(({ member }) => member));
    if (operation === 'inter')
      expect(this.own.run('zintercard', sources.length, ...sources.map(({ key }) => key), 'limit', 7)).toBe(
        Math.min(7, result.length),
      );
    const target = random.pick(KEYS);
    expect(this.own.run(`z${operation}store`, target, ...args)).toBe(result.length);
    this.#store(target, result, reference.isLarge(result));
  }

  range(): void {
    const { random, reference } = this;
    const source = random.pick(KEYS);
    const target = random.pick(KEYS);
    const backwards = random.chance(0.5);
    const entries = reference.entries(source);
    const from = random.below(entries.length + 1);
    const to = random.between(from, entries.length);
    const byRank = random.chance(0.5);
    const order = backwards ? entries.reverse() : entries;
    const result = order.slice(from, to);
    const ends = backwards ? ['+inf', '-inf'] : ['-inf', '+inf'];
    const args = byRank ? [from, to - 1] : [...ends, 'byscore', 'limit', from, to - from];
    if (byRank && to === 0) return;
    expect(this.own.run('zrangestore', target, source, ...args, ...(backwards ? ['rev'] : []))).toBe(result.length);
    this.#store(target, result, byRank && result.length > LIMITS.entriesMax);
  }

  #store(target: string, result: readonly Entry[], asTree: boolean): void {
    this.other.keyspace.beginRecord(++this.other.index, 0);
    this.reference.store(target, result, asTree);
    // Reads beside it have no records of their own, and the harness counts those of its own commands.
    this.own.index = this.other.index = Math.max(this.own.index, this.other.index);
  }

  check(label: string): void {
    const [own, other] = [this.own.keyspace, this.other.keyspace];
    expect(own.digest(), label).toEqual(other.digest());
    const db = own.database(0);
    const model = other.database(0);
    expect(db.size, label).toBe(model.size);
    for (let position = 0; position < db.size; position++) {
      const key = own.keyText(db.at(position));
      expect(key, label).toBe(other.keyText(model.at(position)));
      expect(own.encoding(db.at(position)), label).toBe(other.encoding(model.at(position)));
      expect(own.keyVersion(db.at(position)), label).toBe(other.keyVersion(model.at(position)));
    }
  }
}

const fresh = freshSeed();

describe('stored results are those of the first build', () => {
  test.each([1, 2, 3, fresh, fresh + 1, fresh + 2])('seed %i', (seed) => {
    const pair = new Pair(seed);
    for (let step = 0; step < 700; step++) {
      const kind = pair.random.below(4);
      if (kind < 2) pair.add();
      else if (kind === 2) pair.combine();
      else pair.range();
      pair.check(`seed ${seed}, step ${step}`);
    }
    expect(pair.own.keyspace.digestSlow()).toEqual(pair.own.keyspace.digest());
    pair.own.run('flushall');
    expect(pair.own.keyspace.usedBytes).toBe(0);
  });

  test('memory that was gathered for a reply is given back', () => {
    const harness = new Harness();
    for (let i = 0; i < 3000; i++) harness.run('zadd', i % 2 === 0 ? 'a' : 'b', i, `member:${i}`);
    const before = harness.keyspace.usedBytes;
    for (let i = 0; i < 20; i++) {
      expect(harness.run('zunion', 2, 'a', 'b')).toHaveLength(3000);
      expect(harness.keyspace.usedBytes).toBeLessThan(3.2 * before);
    }
    while (harness.keyspace.rehashStep(1000));
    expect(harness.keyspace.usedBytes).toBe(before);
  });
});
