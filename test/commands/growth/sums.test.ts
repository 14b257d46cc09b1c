// A long script or transaction is refused for what it keeps, and not for what it has written and replaced again.
// Tier: ci
import { expect, onTestFinished, test, vi } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { Client, type Command } from '../undo/client.ts';

/** Limit whose ceiling is 16 MiB. */
const LIMIT = ['--memory-limit', '256mb'];
const CEILING_BYTES = 16 * MiB;

/** Returns a script that runs `body` so many times. It calls commands by `r`, and has a text of 100 KiB. */
const loop = (times: number, body: string): Command => [
  'EVAL',
  `local r, long = redis.call, string.rep('v', 100 * 1024) for i = 1, ${times} do ${body} end return 1`,
  0,
];

/** Runs commands behind some others. Returns the last reply, and the most memory that the keys took meanwhile. */
function run(setup: readonly Command[], ...commands: Command[]): { reply: unknown; peakBytes: number } {
  const allocate = Reflect.get(Memory.prototype, 'allocate');
  let peakBytes = 0;
  const client = new Client(ManualNode.leader(...LIMIT));
  onTestFinished(() => client.node.machine.abandon());
  client.all('SET first 1', ...setup);
  // A spy would record millions of calls.
  Memory.prototype.allocate = function (this: Memory, bytes) {
    peakBytes = Math.max(peakBytes, this.usedBytes + this.heldBytes);
    return allocate.call(this, bytes);
  };
  try {
    return { reply: client.ask(...commands), peakBytes };
  } finally {
    Memory.prototype.allocate = allocate;
  }
}

vi.setConfig({ testTimeout: 120_000 });

const TABLE = loop(1000, "r('HSET', 'h', i, 1) r('ZADD', 'z', i, i)");
const INDEX = 'FT.CREATE i PREFIX 1 h SCHEMA f TEXT';
const WORDS = "string.rep(i .. ' ', 2000)";

test.each<[string, Command[], Command]>([
  ['rewrites a value', [], loop(400, "r('SET', 'k', long)")],
  ['rewrites an older value', [loop(1, "r('SET', 'k', long)")], loop(400, "r('SET', 'k', r('GET', 'k'))")],
  ['reuses a key for a result', [`SETRANGE a ${MiB} x`], loop(40, "r('BITOP', 'NOT', 'k', 'a')")],
  ['rewrites a field', [TABLE], loop(400, "r('HSET', 'h', 'f', long)")],
  ['rewrites an indexed field', [INDEX], loop(1000, `r('HSET', 'h', 'f', ${WORDS})`)],
  ['rewrites a document', [], loop(400, `r('JSON.SET', 'k', '$', '"' .. long .. '"')`)],
  ['counts in a hash', [], loop(100_000, "r('HINCRBY', 'h', i % 10, 1)")],
  ['ranks the same members', [TABLE], loop(100_000, "r('ZINCRBY', 'z', 1, i % 1000)")],
  ['sets and deletes keys', [], loop(50_000, "r('SET', i, i) r('DEL', i)")],
  ['builds and deletes sets', [TABLE], loop(300, "r('ZUNIONSTORE', i, 1, 'z') r('UNLINK', 'none', i)")],
  ['feeds a capped list', ['RPUSH l a'], loop(400, "r('LPUSH', 'l', long) r('LTRIM', 'l', 0, 4)")],
  ['loads small hashes', [], loop(25_000, "r('HSET', 'user:' .. i, 'name', 'n', 'mail', 'm', 'age', i)")],
  ['loads a list of numbers', [], loop(2000, "r('RPUSH', 'l', string.byte(long, 1, 200))")],
])('a script that %s is not refused while its data fit', (_, setup, script) => {
  const { reply, peakBytes } = run(setup, script);
  expect(reply).toBe(1);
  expect(peakBytes).toBeLessThan(CEILING_BYTES / 2);
});

test('a transaction that replaces one copy again and again is not refused', () => {
  const copies = Array.from({ length: 40 }, () => 'COPY template same REPLACE');
  expect(run([`SETRANGE template ${MiB} x`], 'MULTI', ...copies, 'EXEC').reply).toEqual(copies.map(() => 1));
});

const OLD_LISTS = loop(400, "r('RPUSH', i, 'a')");

test.each<[string, Command[], string]>([
  ['under new names', [], "r('SET', i, long)"],
  ['in one value', [], "r('HSET', 'h', i, long)"],
  ['by RENAME', [], "r('SET', 'k', long) r('RENAME', 'k', i)"],
  ['by MOVE', [], "r('SET', i, long) r('MOVE', i, 1)"],
  ['by LMOVE', [], "r('RPUSH', 'l', long) r('LMOVE', 'l', i, 'LEFT', 'LEFT')"],
  ['by SMOVE', [], "r('SADD', 's', long) r('SMOVE', 's', i, long)"],
  ['by MSET', [], "r('MSET', 'k', 1, i, long)"],
  ['by COPY to another database', [], "r('SET', 'k', long) r('COPY', 'k', i, 'DB', 1)"],
  ['in another database', [], "r('SELECT', 1) r('SET', i, long) r('SELECT', 0) r('DEL', i)"],
  ['in older values that it deletes', [OLD_LISTS], "r('RPUSH', i, long) r('DEL', i)"],
  ['in older values that it overwrites', [OLD_LISTS], "r('RPUSH', i, long) r('SET', i, 1)"],
  ['in older values that it renames', [OLD_LISTS], "r('RENAME', i, 'k') r('RPUSH', 'k', long) r('DEL', 'k')"],
])('a script that keeps what it writes %s is refused before the ceiling', (_, setup, body) => {
  const { reply, peakBytes } = run(setup, loop(400, body));
  expect(reply).toMatch(/^-OOM .*undone/);
  expect(peakBytes).toBeLessThan(CEILING_BYTES);
});

test('a script with allow-oom passes maxmemory, and what it makes counts against the writes behind it', () => {
  const client = new Client(ManualNode.leader('--maxmemory', '10mb'));
  const make = (key: string): Command => [
    ...['EVAL', `#!lua flags=allow-oom\nreturn redis.call('SETRANGE', ARGV[1], ${12 * MiB - 1}, 'x')`],
    ...[0, key],
  ];
  client.ask('SET first 1');
  expect(client.all(make('a'), `SETRANGE b ${2 * MiB} x`, make('c'))).toEqual([
    12 * MiB,
    expect.stringMatching(/^-OOM /),
    12 * MiB,
  ]);
});

test('a refusal advises smaller batches, unless one write is too large', () => {
  const copies = Array.from({ length: 20 }, (_, i) => `COPY template ${i}`);
  const refusals = [
    run([], loop(400, "r('SET', i, long)")),
    run([`SETRANGE template ${MiB} x`], 'MULTI', ...copies, 'EXEC'),
    run([], loop(1, `r('SET', 'a', 1) r('SETRANGE', 'k', ${2 * CEILING_BYTES}, 'x')`)),
  ];
  expect(refusals.map(({ reply }) => /OOM .*?(smaller batches|$)/.exec(String(reply))?.[1])).toEqual([
    'smaller batches',
    'smaller batches',
    '',
  ]);
});
