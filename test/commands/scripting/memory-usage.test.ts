// MEMORY USAGE in scripts: an estimate near the allocator's count, on which all nodes agree.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { type Machine, MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { newMachine, put, restored, snapshotOf } from '../../snapshots/twins.ts';
import { Harness } from '../harness.ts';
import { applyTo } from './applied.ts';

const USAGE = 'return redis.call("MEMORY", "USAGE", unpack(ARGV))';

/** Calls that add the text `e`, numbered `i`, to the key `k`. */
const ADD = {
  string: '"APPEND", k, e',
  list: '"RPUSH", k, e',
  set: '"SADD", k, e',
  integers: '"SADD", k, i',
  hash: '"HSET", k, e, e',
  expiring: '"HSETEX", k, "EX", 1000, "FIELDS", 1, e, e',
  zset: '"ZADD", k, i / 7, e',
  stream: '"XADD", k, "*", "field", e',
  bloom: '"BF.ADD", k, e',
  suggestions: '"FT.SUGADD", k, e, 1',
} as const;
type Kind = keyof typeof ADD;
const KINDS = Object.keys(ADD) as Kind[];

/** Returns a script that fills the key named like the kind. `padding` is an expression of Lua. */
const fill = (kind: Kind, count: number, padding: number | string): string =>
  `local k = "${kind}" for i = 1001, 1000 + ${count} do local e = ("x"):rep(${padding}) .. i redis.call(${ADD[kind]}) end`;

test.each(KINDS)('the estimate is within a factor of 1.5 of the exact count: %s', (kind) => {
  const harness = new Harness();
  for (const count of [20, 2000]) {
    for (const padding of [4, 200]) {
      harness.run('del', kind);
      harness.run('eval', fill(kind, count, padding), 0);
      const ratio =
        (harness.run('eval_ro', USAGE, 0, kind) as number) / (harness.run('memory', 'usage', kind) as number);
      expect.soft(Math.max(ratio, 1 / ratio), `${count} elements, padded by ${padding}`).toBeLessThan(1.5);
    }
  }
});

function applyScript(machine: Machine, script: string, key = ''): string | undefined {
  const builder = new RecordBuilder(0, 1024);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  put(builder, ['EVAL', script, 0, key]);
  builder.end();
  const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, 1, 2000, builder.bytes.slice(0, builder.length));
  return applyTo(machine, entry).replies[0];
}

test('a machine that loaded a snapshot has other exact counts, but the same estimates', () => {
  const machine = newMachine();
  // What SPOP takes depends on the number of entries before it, so later kinds are filled behind it.
  for (const kind of KINDS.slice(0, 9)) applyScript(machine, fill(kind, 600, 'i * 7 % 90'));
  const shrink = `
    redis.call("SPOP", "set", 550) redis.call("SPOP", "integers", 550) redis.call("LTRIM", "list", 100, 200)
    redis.call("HDEL", "hash", unpack(redis.call("HKEYS", "hash"), 3, 550)) redis.call("ZPOPMIN", "zset", 550)
    return redis.call("XTRIM", "stream", "MAXLEN", 30)`;
  expect(applyScript(machine, shrink)).toBe(':570\r\n');
  for (const kind of KINDS.slice(9)) applyScript(machine, fill(kind, 600, 'i * 7 % 90'));
  const loaded = restored(snapshotOf(machine));
  const exact = ({ keyspace }: Machine): number[] =>
    KINDS.map((_, i) => keyspace.memoryUsage(keyspace.database(0).at(i)));
  expect(exact(loaded)).not.toEqual(exact(machine));
  // Logs depend on these figures: only a new machine version may change them.
  const estimates = [29078, 7877, 3719, 1704, 7380, 66104, 5850, 2312, 1253, 31907].map((bytes) => `:${bytes}\r\n`);
  for (const each of [machine, loaded]) expect(KINDS.map((kind) => applyScript(each, USAGE, kind))).toEqual(estimates);
});

test('SAMPLES chooses how many elements count', () => {
  const harness = new Harness();
  harness.run('rpush', 'l', 'a', 'b', 'c', 'd', 'e', 'x'.repeat(1001));
  const sampled = harness.run('eval', USAGE, 0, 'l') as number;
  for (const samples of [0, 6, 99]) expect(harness.run('eval', USAGE, 0, 'l', 'SAMPLES', samples)).toBe(sampled + 1000);
});

test('a stream without entries has a size', () => {
  const harness = new Harness();
  harness.run('xgroup', 'create', 's', 'g', '$', 'mkstream');
  expect(harness.run('eval', USAGE, 0, 's')).toBeGreaterThan(0);
});

test.each<Kind>(['list', 'set', 'hash', 'zset', 'stream'])('a script pays for the elements sampled: %s', (kind) => {
  const harness = new Harness();
  harness.run('eval', fill(kind, 1000, 4), 0);
  harness.settings['script-steps-max'] = 10_000;
  expect(harness.run('eval', USAGE, 0, kind)).toBeGreaterThan(8000);
  expect(harness.wire('eval', USAGE, 0, kind, 'SAMPLES', 0)).toContain('used up its budget of steps');
});

test('a script sums groups of keys, as for -check-key-groups of redis_exporter', () => {
  const harness = new Harness();
  harness.run('mset', 'user:1', 'a', 'user:2', 'b', 'page:1', 'x'.repeat(500));
  const script = `
    local sums = {}
    for _, key in ipairs(redis.call("SCAN", 0, "COUNT", 100)[2]) do
      local group = key:match(ARGV[1])
      sums[group] = (sums[group] or 0) + redis.call("MEMORY", "USAGE", key)
    end
    return {sums.user, sums.page}`;
  expect(harness.run('eval', script, 0, '^(%a+):')).toEqual([78, 538]);
});
