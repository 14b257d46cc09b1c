// Fields of hashes that have deadlines: Redis 8.0's replies one by one, and random commands beside a model that knows
// nothing of how hashes are kept.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { oldAt } from '../../src/old/old.ts';
import { freshSeed } from '../lib/seeds.ts';
import { contents, load, write } from '../snapshots/files.ts';
import { type Argument, Harness } from './harness.ts';
import type { ReplyValue } from './recorded-reply.ts';

const error = (text: string): { error: string } => ({ error: text });
const NOW = 1_000_000;

function node(): Harness {
  const harness = new Harness();
  harness.run('HSET', 'h', 'a', '1', 'b', '2', 'c', '3');
  return harness;
}

describe('deadlines of fields', () => {
  test('HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT and how they are told', () => {
    const h = node();
    expect(h.run('HEXPIRE', 'h', 10, 'FIELDS', 2, 'a', 'none')).toEqual([1, -2]);
    expect(h.run('HTTL', 'h', 'FIELDS', 3, 'a', 'b', 'none')).toEqual([10, -1, -2]);
    expect(h.run('HPEXPIRE', 'h', 1500, 'FIELDS', 1, 'b')).toEqual([1]);
    expect(h.run('HTTL', 'h', 'FIELDS', 1, 'b')).toEqual([2]);
    expect(h.run('HPTTL', 'h', 'FIELDS', 1, 'b')).toEqual([1500]);
    expect(h.run('HEXPIREAT', 'h', 2000, 'FIELDS', 1, 'b')).toEqual([1]);
    expect(h.run('HPEXPIRETIME', 'h', 'FIELDS', 1, 'b')).toEqual([2_000_000]);
    expect(h.run('HPEXPIREAT', 'h', 2_000_001, 'FIELDS', 1, 'b')).toEqual([1]);
    expect(h.run('HEXPIRETIME', 'h', 'FIELDS', 1, 'b')).toEqual([2001]);
    expect(h.run('HPERSIST', 'h', 'FIELDS', 3, 'a', 'c', 'none')).toEqual([1, -1, -2]);
    for (const command of ['HTTL', 'HPERSIST']) expect(h.run(command, 'none', 'FIELDS', 2, 'a', 'b')).toEqual([-2, -2]);
    expect(h.run('HEXPIRE', 'none', 10, 'FIELDS', 1, 'a')).toEqual([-2]);
    expect(h.run('HEXPIREAT', 'h', 1, 'FIELDS', 3, 'a', 'b', 'c')).toEqual([2, 2, 2]);
    expect(h.run('EXISTS', 'h')).toBe(0);
  });

  test('conditions: a field without a deadline has none that is greater, and any is less', () => {
    const h = node();
    const expire = (...args: Argument[]): ReplyValue => h.run('HEXPIRE', 'h', ...args, 'FIELDS', 1, 'a');
    expect([expire(10, 'XX'), expire(10, 'GT'), expire(10, 'LT'), expire(10, 'NX')]).toEqual([[0], [0], [1], [0]]);
    expect([expire(10, 'GT'), expire(10, 'LT'), expire(11, 'GT'), expire(9, 'LT'), expire(20, 'XX')]).toEqual([
      [0],
      [0],
      [1],
      [1],
      [1],
    ]);
  });

  test('past its deadline a field is there for nobody, deleted or not, and a hash goes with its last', () => {
    const h = node();
    h.run('HPEXPIRE', 'h', 10, 'FIELDS', 2, 'a', 'b');
    h.nowMs = NOW + 10;
    expect(h.run('HLEN', 'h')).toBe(3);
    h.nowMs = NOW + 11;
    expect(h.run('HGET', 'h', 'a')).toBeNull();
    expect(h.run('HMGET', 'h', 'a', 'c')).toEqual([null, '3']);
    expect([h.run('HEXISTS', 'h', 'a'), h.run('HSTRLEN', 'h', 'a'), h.run('HLEN', 'h')]).toEqual([0, 0, 1]);
    expect([h.run('HGETALL', 'h'), h.run('HKEYS', 'h'), h.run('HVALS', 'h'), h.run('HSCAN', 'h', 0)]).toEqual([
      ['c', '3'],
      ['c'],
      ['3'],
      ['0', ['c', '3']],
    ]);
    expect([h.run('HRANDFIELD', 'h'), h.run('HRANDFIELD', 'h', 5), h.run('HRANDFIELD', 'h', -3)]).toEqual([
      'c',
      ['c'],
      ['c', 'c', 'c'],
    ]);
    h.run('SADD', 'set', 'x');
    expect(h.run('SORT', 'set', 'BY', 'nosort', 'GET', 'h*->a')).toEqual([null]);
    expect([h.run('HDEL', 'h', 'a'), h.run('HSET', 'h', 'b', 'new'), h.run('HTTL', 'h', 'FIELDS', 1, 'b')]).toEqual([
      0,
      1,
      [-1],
    ]);
    h.run('HPEXPIRE', 'h', 5, 'FIELDS', 2, 'b', 'c');
    h.nowMs += 6;
    expect([h.run('EXISTS', 'h'), h.run('TYPE', 'h'), h.run('HGETALL', 'h'), h.run('SCAN', 0)]).toEqual([
      0,
      'none',
      [],
      ['0', ['set']],
    ]);
    expect(h.run('HINCRBY', 'h', 'b', 4)).toBe(4);
  });

  test('HSET takes the deadline away, HINCRBY and HINCRBYFLOAT leave it', () => {
    const h = node();
    h.run('HEXPIRE', 'h', 100, 'FIELDS', 3, 'a', 'b', 'c');
    h.run('HSET', 'h', 'a', '7');
    h.run('HINCRBY', 'h', 'b', 100_000);
    h.run('HINCRBYFLOAT', 'h', 'c', '0.25');
    expect(h.run('HTTL', 'h', 'FIELDS', 3, 'a', 'b', 'c')).toEqual([-1, 100, 100]);
    expect(h.run('HMGET', 'h', 'a', 'b', 'c')).toEqual(['7', '100002', '3.25']);
  });

  test('HGETDEL, HGETEX and HSETEX', () => {
    const h = node();
    expect(h.run('HGETEX', 'h', 'EX', 10, 'FIELDS', 2, 'a', 'none')).toEqual(['1', null]);
    expect(h.run('HGETEX', 'h', 'FIELDS', 1, 'a')).toEqual(['1']);
    expect(h.run('HTTL', 'h', 'FIELDS', 1, 'a')).toEqual([10]);
    expect(h.run('HGETEX', 'h', 'PERSIST', 'FIELDS', 2, 'a', 'b')).toEqual(['1', '2']);
    expect(h.run('HTTL', 'h', 'FIELDS', 1, 'a')).toEqual([-1]);
    expect(h.run('HGETEX', 'h', 'PXAT', 1, 'FIELDS', 1, 'a')).toEqual(['1']);
    expect(h.run('HGETDEL', 'h', 'FIELDS', 3, 'a', 'b', 'c')).toEqual([null, '2', '3']);
    expect([
      h.run('EXISTS', 'h'),
      h.run('HGETDEL', 'h', 'FIELDS', 1, 'a'),
      h.run('HGETEX', 'h', 'FIELDS', 1, 'a'),
    ]).toEqual([0, [null], [null]]);
    expect([h.run('HSETEX', 'h', 'FXX', 'FIELDS', 1, 'a', '1'), h.run('EXISTS', 'h')]).toEqual([0, 0]);
    expect([
      h.run('HSETEX', 'h', 'FNX', 'EX', 10, 'FIELDS', 2, 'a', '1', 'b', '2'),
      h.run('HSETEX', 'h', 'FNX', 'FIELDS', 2, 'b', '1', 'c', '2'),
    ]).toEqual([1, 0]);
    expect(h.run('HSETEX', 'h', 'KEEPTTL', 'FXX', 'FIELDS', 1, 'a', 'kept')).toBe(1);
    expect(h.run('HSETEX', 'h', 'FIELDS', 1, 'b', 'plain')).toBe(1);
    expect([h.run('HTTL', 'h', 'FIELDS', 2, 'a', 'b'), h.run('HGETALL', 'h')]).toEqual([
      [10, -1],
      ['a', 'kept', 'b', 'plain'],
    ]);
    expect([h.run('HSETEX', 'h', 'EXAT', 0, 'FIELDS', 2, 'a', '1', 'b', '2'), h.run('EXISTS', 'h')]).toEqual([1, 0]);
  });

  const noFields = 'ERR Mandatory argument FIELDS is missing or not at the right position';
  const wrongCount = 'ERR The `numfields` parameter must match the number of arguments';
  test.each([
    ['HEXPIRE h x FIELDS 1 a', 'ERR value is not an integer or out of range'],
    ['HEXPIRE h -1 FIELDS 1 a', 'ERR invalid expire time, must be >= 0'],
    ['HEXPIRE h 70368744178 FIELDS 1 a', "ERR invalid expire time in 'hexpire' command"],
    ['HPEXPIREAT h 70368744177664 FIELDS 1 a', "ERR invalid expire time in 'hpexpireat' command"],
    ['HPEXPIRE h 70368744177663 FIELDS 1 a', "ERR invalid expire time in 'hpexpire' command"],
    ['HEXPIRE h 1 NX 1 FIELDS a', noFields],
    ['HEXPIRE h 1 FIELDS 0 a', 'ERR Parameter `numFields` should be greater than 0'],
    ['HEXPIRE h 1 FIELDS 2 a', wrongCount],
    ['HTTL h FIELDS 0 a', 'ERR Number of fields must be a positive integer'],
    ['HPERSIST h FIELDS 1 a b', wrongCount],
    ['HGETDEL h 1 FIELDS a', noFields],
    ['HGETEX h PERSIST 1 FIELDS 1 a', noFields],
    ['HGETEX h PXAT 1 1', noFields],
    ['HSETEX h FIELDS 2 a b', "ERR wrong number of arguments for 'hsetex' command"],
    ['HSETEX h FIELDS 0 a b', 'ERR invalid number of fields'],
    ['HSETEX h NX FIELDS 1 a b', 'ERR unknown argument: NX'],
    ['HSETEX h FXX FNX FIELDS 1 a b', 'ERR Only one of FXX or FNX arguments can be specified'],
    ['HSETEX h EX 1 KEEPTTL FIELDS 1 a b', 'ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified'],
    ['HSETEX h EX FIELDS 1 a b', 'ERR value is not an integer or out of range'],
  ])('%s is refused', (line, text) => {
    const h = node();
    expect(h.run(...line.split(' '))).toEqual(error(text));
    expect(h.run('HGETALL', 'h')).toEqual(['a', '1', 'b', '2', 'c', '3']);
  });

  test('they survive COPY, RENAME, DUMP and RESTORE', () => {
    const h = node();
    h.run('HPEXPIREAT', 'h', NOW + 500, 'FIELDS', 2, 'a', 'b');
    h.run('COPY', 'h', 'copy');
    h.run('RENAME', 'h', 'renamed');
    const dump = Buffer.from(h.run('DUMP', 'copy') as string, 'latin1');
    expect(h.run('RESTORE', 'restored', 0, dump)).toBe('OK');
    for (const key of ['copy', 'renamed', 'restored'])
      expect(h.run('HPEXPIRETIME', key, 'FIELDS', 3, 'a', 'b', 'c')).toEqual([NOW + 500, NOW + 500, -1]);
    const digest = new DatasetDigest(h.keyspace);
    const [copy, restored] = ['copy', 'restored'].map((key) =>
      digest.value(h.context.db.find(Buffer.from(key), 0, key.length)),
    );
    expect(copy).toBe(restored);
    h.run('HPERSIST', 'copy', 'FIELDS', 2, 'a', 'b');
    expect(digest.value(h.context.db.find(Buffer.from('copy'), 0, 4))).not.toBe(restored);
    h.context.old = oldAt(2);
    expect(h.run('RESTORE', 'older', 0, dump)).toEqual(error('ERR Bad data format'));
  });
});

interface ModelField {
  readonly value: string;
  /** Infinity: it has no deadline. */
  readonly until: number;
}

/** What hashes hold, by the rules. */
class Model {
  readonly #hashes = new Map<string, Map<string, ModelField>>();
  nowMs = NOW;

  #hash(key: string): Map<string, ModelField> {
    const hash = this.#hashes.get(key) ?? new Map<string, ModelField>();
    for (const [field, { until }] of hash) if (until < this.nowMs) hash.delete(field);
    return hash;
  }

  set(key: string, field: string, value: string, until?: number): number {
    const hash = this.#hash(key);
    const isNew = !hash.has(field);
    hash.set(field, { value, until: until ?? Infinity });
    this.#hashes.set(key, hash);
    return isNew ? 1 : 0;
  }

  until(key: string, field: string): number | undefined {
    return this.#hash(key).get(field)?.until;
  }

  remove(key: string, field: string): number {
    return this.#hash(key).delete(field) ? 1 : 0;
  }

  all(key: string): Record<string, string> {
    return Object.fromEntries(Array.from(this.#hash(key), ([field, { value }]) => [field, value]));
  }
}

const asRecord = (list: ReplyValue): Record<string, string> => {
  const flat = list as string[];
  return Object.fromEntries(Array.from({ length: flat.length / 2 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!]));
};

test('random commands beside a model, deleted by the leader or not, and through snapshots', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const h = new Harness();
  const model = new Model();
  for (let step = 0; step < 3000; step++) {
    const key = `h${random.below(3)}`;
    const field = `f${random.below(random.chance(0.9) ? 12 : 900)}`;
    const at = `seed ${seed}, step ${step}`;
    const span = random.pick([1, 20, 300, 5000]);
    switch (random.below(9)) {
      case 0:
      case 1:
        expect(h.run('HSET', key, field, `v${step}`), at).toBe(model.set(key, field, `v${step}`));
        break;
      case 2: {
        const was = model.until(key, field);
        if (was !== undefined) model.set(key, field, model.all(key)[field]!, model.nowMs + span);
        expect(h.run('HPEXPIRE', key, span, 'FIELDS', 1, field), at).toEqual([was === undefined ? -2 : 1]);
        break;
      }
      case 3:
        expect(h.run('HSETEX', key, 'PX', span, 'FIELDS', 1, field, 'x'), at).toBe(1);
        model.set(key, field, 'x', model.nowMs + span);
        break;
      case 4:
        expect(h.run('HDEL', key, field), at).toBe(model.remove(key, field));
        break;
      case 5: {
        const until = model.until(key, field);
        expect(h.run('HPEXPIRETIME', key, 'FIELDS', 1, field), at).toEqual([
          until === undefined ? -2 : until === Infinity ? -1 : until,
        ]);
        break;
      }
      case 6:
        h.nowMs = model.nowMs += random.pick([0, 1, 10, 200]);
        break;
      case 7: {
        const db = h.keyspace.database(0);
        h.keyspace.beginRecord(++h.index, 0);
        if (db.size > 0) h.keyspace.dropRunOut(db, db.at(random.below(db.size)), h.nowMs, random.between(1, 5));
        break;
      }
      default:
        expect(asRecord(h.run('HGETALL', key)), at).toEqual(model.all(key));
        expect(h.run('HLEN', key), at).toBe(Object.keys(model.all(key)).length);
        expect(h.run('EXISTS', key), at).toBe(Object.keys(model.all(key)).length > 0 ? 1 : 0);
    }
    if (step % 500 !== 499) continue;
    expect({ ...h.keyspace.digest() }, at).toEqual({ ...h.keyspace.digestSlow() });
    const { keyspace } = load(write(h.keyspace), {}, 1000, random);
    expect(contents(keyspace), at).toEqual(contents(h.keyspace));
    expect({ ...keyspace.digest() }, at).toEqual({ ...h.keyspace.digest() });
  }
  h.run('FLUSHALL');
  h.keyspace.rehashStep(1e6);
  expect(h.keyspace.usedBytes).toBe(0);
});
