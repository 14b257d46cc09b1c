// INFO's counts of keys by size, of hashes with TTLs, and of expired fields.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { REDIS_8 } from '../../../scripts/newer-servers.mjs';
import { stringsOf } from '../../../src/commands/string/values.ts';
import type { Database } from '../../../src/store/keyspace/database.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { ValueType } from '../../../src/store/keyspace/types.ts';
import { besideNewer, eachSeed } from '../../commands/beside-redis.ts';
import { type Connection, OneNode } from '../../commands/one-node.ts';
import { Twins } from '../../snapshots/twins.ts';

const TYPES = [ValueType.string, ValueType.list, ValueType.set, ValueType.zset, ValueType.hash];

/** Visits every key, and asks its type for the size. */
function counted(keyspace: Keyspace, db: Database): unknown {
  const keys = Array.from({ length: db.size }, (_, i) => db.at(i));
  const binsOf = (type: ValueType): unknown => {
    const bins = new Map<number, number>();
    for (const h of keys.filter((key) => keyspace.type(key) === type)) {
      const size = type === ValueType.string ? stringsOf(keyspace).length(h) : keyspace.values(type).count(h);
      const from = size === 0 ? 0 : 2 ** (size.toString(2).length - 1);
      bins.set(from, (bins.get(from) ?? 0) + 1);
    }
    return [...bins].sort(([a], [b]) => a - b);
  };
  const dated = keys.filter((h) => keyspace.type(h) === ValueType.hash && keyspace.hasRunOut(h, Infinity));
  return [TYPES.map(binsOf), dated.length];
}

describe('after random writes of every kind, and snapshots, the counts are those of a walk over the keys', () => {
  eachSeed([], 2, (seed) => {
    const twins = new Twins({
      seed,
      steps: 1500,
      afterStep: (machines) => {
        const { keyspace } = machines.at(-1)!;
        for (const db of keyspace.allDatabases.filter(({ size, number }) => size > 0 || number < keyspace.databases))
          expect([TYPES.map((type) => db.sizes.binsOf(type)), db.sizes.datedHashes]).toEqual(counted(keyspace, db));
      },
    });
    expect(twins.run()).toBeUndefined();
    return Promise.resolve();
  });
});

let node: OneNode;
let client: Connection;

const linesOf = (text: string, pattern: RegExp): string[] =>
  text
    .replace(/avg_ttl=\d+/g, '')
    .split('\r\n')
    .filter((line) => pattern.test(line));
const ours = async (pattern: RegExp, ...sections: string[]): Promise<string[]> =>
  linesOf((await client.wire([['info', ...sections]]))[0]!, pattern);

function onNode(forms: string): void {
  beforeEach(async () => {
    node = await OneNode.start('--reply-forms', forms);
    client = node.connect();
  });
  afterEach(() => node.stop());
}

besideNewer(REDIS_8, 'INFO', [], (redis) => {
  onNode('redis-8');

  async function onBoth(commands: Array<Array<string | number>>): Promise<void> {
    expect(await client.wire(commands)).toEqual(await redis().wire(commands));
  }

  async function expectSameLines(pattern: RegExp): Promise<string[]> {
    const lines = await ours(pattern);
    expect(lines).toEqual(linesOf(await redis().one('info'), pattern));
    return lines;
  }

  test('Keysizes and Keyspace', async () => {
    const integers = [0, 9, 10, 999, 1000, 9_999_999, 1e7, 1e15 - 1, 1e15, '9223372036854775807'];
    const negatives = [-1, -99, -100, -999_999, -1e6, -1e14 + 1, -1e14, '-9223372036854775808'];
    await onBoth([
      ['flushall'],
      ...[...integers, ...negatives, '', 'x'.repeat(1023), 'x'.repeat(1024)].map((value, i) => ['set', i, value]),
      ['setrange', 'long', 2 ** 20, 'x'],
      ['rpush', 'list', 1, 2, 3],
      ['sadd', 'integers', 1, 2, 3, 4],
      ['sadd', 'words', 'a'],
      ['sadd', 'table', ...Array.from({ length: 600 }, (_, i) => `m${i}`)],
      ['zadd', 'zset', 1, 'a', 2, 'b', 3, 'c'],
      ['hset', 'hash', 'a', 1],
      ['hsetex', 'dated', 'ex', 1000, 'fields', 2, 'a', 1, 'b', 2],
      ['xadd', 'stream', '1-1', 'a', 1],
      ['copy', 'dated', 'dated', 'db', 12],
      ['move', 'list', 3],
      ['swapdb', 3, 4],
    ]);
    expect(await expectSameLines(/^db/)).toContain('db12_distrib_hashes_items:2=1');
  });

  test('expired fields count once, and a hash that goes with them is no expired key', async () => {
    const expired = /^expired_(?:keys|subkeys)/;
    await onBoth([
      ['flushall'],
      ['config', 'resetstat'],
      ['hset', 'h', 'a', 1, 'b', 2, 'c', 3, 'd', 4],
      ['hpexpireat', 'h', 1, 'fields', 1, 'a'],
      ['hgetex', 'h', 'pxat', 1, 'fields', 1, 'b'],
    ]);
    await expectSameLines(expired);
    await onBoth([
      ['hpexpire', 'h', 20, 'fields', 1, 'c'],
      ['hsetex', 'whole', 'px', 20, 'fields', 2, 'a', 1, 'b', 2],
      ['hset', 'volatile', 'a', 1],
      ['expire', 'volatile', 1000],
      ['hpexpire', 'volatile', 20, 'fields', 1, 'a'],
    ]);
    await expect.poll(() => redis().one('info', 'stats')).toContain('expired_subkeys_active:4');
    await expect.poll(() => ours(expired)).toContain('expired_subkeys_active:4');
    expect(await expectSameLines(expired)).toContain('expired_keys:0');
    await onBoth([['config', 'resetstat']]);
    expect(await expectSameLines(expired)).toContain('expired_subkeys:0');
  });
});

describe('with the forms of Redis 7.0', () => {
  onNode('redis-7');

  test('only Keyspace has lines that begin with db, unless Keysizes is named', async () => {
    await client.wire([['hsetex', 'h', 'ex', 1000, 'fields', 1, 'a', 1]]);
    for (const sections of [[], ['all']]) expect(await ours(/^db/, ...sections)).toEqual(['db0:keys=1,expires=0,']);
    expect(await ours(/^db/, 'keysizes')).toEqual(['db0_distrib_hashes_items:1=1']);
  });
});
