// `holdfast log deletions` finds flushes and mass deletions without a key, and names the entry before each.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { logCommand } from '../../src/cli/log-command.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { LogModel } from '../snapshots/log-model.ts';
import { outcomeOf } from './in-process.ts';

const APP = 1;
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

/** Returns a log in which the client APP has set these keys. */
function logWith(keys: readonly string[]): LogModel {
  const log = new LogModel(new Prng(1));
  log.run(0, ['MSET', ...keys.flatMap((key) => [key, 1])], APP);
  return log;
}

/** Returns the lines that the command prints, without times and the node. */
async function found(log: LogModel, ...args: readonly string[]): Promise<string[]> {
  const dir = tempDir();
  await new DirectoryStore(dir).put(segmentKey('c', 1, log.lastIndex), [...encodeSegment('c', log.entries)]);
  const { output, failure } = await outcomeOf(() => logCommand(['deletions', '--store', dir, ...args]));
  const lines = `${output}${failure}`.trimEnd().split('\n');
  return lines.map((line) => line.replace(/^20\S+Z {2}(\d+) {2}1 /, '$1 ').replace(/ (?:of|up to) 20\S+Z/, ''));
}

test('every flush and swap is found, with the keys that it took and its user', async () => {
  const log = logWith(names('k', 3));
  log.run(0, ['ACL', 'SETUSER', 'alice', 'on', '~*', '+@all']);
  for (const db of [2, 5]) log.run(db, ['SET', 'k', 1], APP);
  const first = log.lastIndex + 1;
  log.run(5, ['EVAL', "redis.call('FLUSHDB')", 0], 2);
  log.run(0, ['SWAPDB', 2, 3], 2);
  log.run(0, ['flushall', 'async'], 3, 1);
  expect(await found(log)).toEqual([
    `${first} client 2  db 5  FLUSHDB (EVAL)  -> keys gone: 1 in db 5`,
    `  the state before it: --at ${first - 1}`,
    `${first + 1} client 2  db *  SWAPDB 2 3  -> databases swapped`,
    `  the state before it: --at ${first}`,
    `${first + 2} client 3  db *  flushall async  -> keys gone: 3 in db 0, 1 in db 3  by alice`,
    `  the state before it: --at ${first + 1}`,
    expect.stringMatching(/^flushes, and deletions of 1000 keys or more: 3; of entries/),
  ]);
  const last = await found(log, '--from', String(first + 2));
  expect([last.length, last[0]]).toEqual([3, expect.stringContaining('keys gone: 3 in db 0, 1 in db 3')]);
  expect(await found(log, '--at', String(first - 1))).toEqual([expect.stringContaining('or more: 0;')]);
});

test('a command or script that deletes many keys is found, with their prefix as text', async () => {
  const [many, odd] = [names('user:', 1000), names('\x1b[2J:', 5)];
  const log = logWith([...many, ...odd]);
  log.run(0, ['unlink', ...many], APP);
  log.run(0, ['EVAL', "for _, key in ipairs(KEYS) do redis.call('DEL', key) end", odd.length, ...odd], APP);
  const unlinked = `${log.lastIndex - 1} client 1  db 0  UNLINK user:*  -> keys gone: 1000 of 1005`;
  expect((await found(log)).slice(0, -1)).toEqual([unlinked, `  the state before it: --at ${log.lastIndex - 2}`]);
  expect((await found(log, '--min-keys', '5'))[2]).toBe(
    `${log.lastIndex} client 1  db 0  EVAL "\\x1b[2J:*"  -> keys gone: 5 of 5`,
  );
  expect(await found(log, '--min-keys', '0')).toEqual([expect.stringContaining('--min-keys must be a whole number')]);
});

test('a connection for each key is one deletion, which does not take in those of the application', async () => {
  const [carts, jobs] = [names('cart:', 30), names('job:', 19)];
  const log = logWith([...carts, ...jobs]);
  for (const job of jobs.slice(0, 10)) log.run(0, ['DEL', job], APP);
  const first = log.lastIndex + 1;
  for (const [i, cart] of carts.entries()) {
    log.run(0, ['DEL', cart], 100 + i);
    log.timeMs += 50;
    if (i < 9) log.run(0, ['DEL', jobs[10 + i]], APP);
  }
  expect((await found(log, '--min-keys', '20')).slice(0, -1)).toEqual([
    `${first} client 100  db 0  DEL cart:*  -> keys gone: 30 of 39, until entry ${log.lastIndex}`,
    `  the state before it: --at ${first - 1}`,
  ]);
});

test('slow deletions, expired keys and emptied lists are not found, and a pause ends a run', async () => {
  const log = logWith([...names('slow:', 30), ...names('a:', 200), ...names('b:', 200)]);
  for (const key of names('slow:', 30)) {
    log.run(0, ['DEL', key], APP);
    log.timeMs += 500;
  }
  for (const key of names('due:', 30)) log.run(0, ['SET', key, 1, 'PX', 10], APP);
  log.timeMs += 20;
  log.run(0, ['DEL', ...names('due:', 30)], APP);
  for (let i = 0; i < 60; i++) log.run(0, i % 2 === 0 ? ['LPUSH', 'queue', 1] : ['LPOP', 'queue'], APP);
  log.run(0, ['DEL', ...names('a:', 200)], APP);
  log.timeMs += 10_001;
  log.run(0, ['DEL', ...names('b:', 200)], APP);
  expect((await found(log, '--min-keys', '20')).filter((line) => line.includes('->'))).toEqual([
    `${log.lastIndex - 1} client 1  db 0  DEL a:*  -> keys gone: 200 of 400`,
    `${log.lastIndex} client 1  db 0  DEL b:*  -> keys gone: 200 of 200`,
  ]);
});
