// Arguments of any length and in any number: no command throws for them, or takes more than linear time. Where that is
// tested by the time, the limit is a hundred times what it takes, and a tenth of what the fault took.
import { expect, test } from 'vitest';
import { ReplyWriter } from '../../src/resp/reply-writer.ts';
import { collectGarbage } from '../lib/garbage.ts';
import { type Argument, Harness } from './harness.ts';

/** Milliseconds of this process's processor time. */
function processorMs(run: () => void): number {
  const before = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** Bytes of the JavaScript heap that the command holds when it begins its reply. */
function heapHeldBy(harness: Harness, args: readonly Argument[]): number {
  const { reply } = harness;
  let held = 0;
  const measure = (): void => {
    // What the class has shows again.
    for (const name of ['array', 'integer']) Reflect.deleteProperty(reply, name);
    collectGarbage();
    held = process.memoryUsage().heapUsed;
  };
  reply.array = (length) => (measure(), reply.array(length));
  reply.integer = (value) => (measure(), reply.integer(value));
  harness.runList(args);
  const whileRunning = held;
  harness.runList(['exists', 'none']);
  measure();
  return whileRunning - held;
}

test('BITFIELD with more operations than a call has arguments', () => {
  const harness = new Harness();
  const count = 130_000;
  const replies = harness.runList([
    'bitfield',
    'k',
    ...Array.from({ length: count }, () => ['incrby', 'u32', '0', '1']).flat(),
  ]);
  expect(replies).toHaveLength(count);
  expect(harness.run('bitfield', 'k', 'get', 'u32', '0')).toEqual([count]);
});

test('a score of 128 KB costs no more than its bytes', { tags: 'timed' }, () => {
  const harness = new Harness();
  const digits = '1'.repeat(128 * 1024);
  const took = processorMs(() => {
    expect(harness.run('zadd', 'z', digits, 'm')).toEqual({ error: 'ERR value is not a valid float' });
    expect(harness.run('zadd', 'z', `0.${digits}`, 'm')).toBe(1);
    expect(harness.run('zcount', 'z', '-inf', `${digits}x`)).toEqual({ error: 'ERR min or max is not a float' });
  });
  expect(harness.run('zscore', 'z', 'm')).toBe('0.1111111111111111');
  expect(took).toBeLessThan(1500);
});

test('an error text with long rows of line ends costs no more than its characters', { tags: 'timed' }, () => {
  const writer = new ReplyWriter();
  const ends = '\r\n'.repeat(32 * 1024);
  expect(processorMs(() => writer.error(`ERR a${ends}b${ends}`))).toBeLessThan(500);
  expect(Buffer.concat(writer.take()).toString('latin1')).toBe(`-ERR a${' '.repeat(ends.length)}b\r\n`);
});

const REPEATS = 100_000;
const repeated = (...args: Argument[]): Argument[] =>
  Array.from({ length: REPEATS * args.length }, (_, i) => args[i % args.length]!);

test.each([
  ['ZUNIONSTORE of a key', ['zunionstore', 'd', REPEATS, ...repeated('z')]],
  ['ZINTERSTORE of a key', ['zinterstore', 'd', REPEATS, ...repeated('z')]],
  ['SORT with a GET', ['sort', 'l', 'store', 'd', ...repeated('get', 'w_*')]],
  ['BITFIELD with an operation', ['bitfield', 'b', ...repeated('get', 'u8', '0')]],
  ['XREADGROUP of a stream', ['xreadgroup', 'group', 'g', 'c', 'streams', ...repeated('x'), ...repeated('>')]],
])('%s, repeated 100,000 times, holds no memory on the JavaScript heap for each', (_, args) => {
  const harness = new Harness();
  harness.run('zadd', 'z', 1, 'a', 2, 'b');
  harness.run('rpush', 'l', 1);
  harness.run('xadd', 'x', '1-1', 'a', 'b');
  harness.run('xgroup', 'create', 'x', 'g', 0);
  expect(heapHeldBy(harness, args) / REPEATS).toBeLessThan(40);
});

test('unions, intersections and differences of more keys than are kept open', () => {
  const harness = new Harness();
  const keys = Array.from({ length: 150 }, (_, i) => `z${i}`);
  keys.forEach((key, i) =>
    i % 3 === 0 ? harness.run('sadd', key, 'all', `m${i}`) : harness.run('zadd', key, 1, 'all', i, `m${i}`),
  );
  const weights = keys.map((_, i) => (i === 149 ? 2 : 1));
  expect(harness.run('zunionstore', 'd', 150, ...keys, 'weights', ...weights)).toBe(151);
  expect(harness.run('zmscore', 'd', 'all', 'm148', 'm149')).toEqual(['151', '148', '298']);
  expect(harness.run('zinter', 150, ...keys, 'withscores')).toEqual(['all', '150']);
  expect(harness.run('zdiff', 149, ...keys.slice(1))).toEqual(['m1']);
});
