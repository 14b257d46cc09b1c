// Commands on strings, hashes and keys whose reply depends on the machine version, or on `reply-forms`.
import { expect, test } from 'vitest';
import { AS_REDIS_7, AS_REDIS_8, BY_DEFAULT } from '../dialects.ts';
import { Harness } from '../harness.ts';
import { Client, leaderAtVersion } from './both-roles.ts';

const COUNT = '-ERR The `numfields` parameter must match';
const MISPLACED = '-ERR Mandatory argument FIELDS';
const ARITY = "-ERR wrong number of arguments for 'hsetex'";
const SYNTAX = '-ERR syntax error';

test.each([
  ['HEXPIRE h 9 FIELDS 1 f XX', COUNT, '*1\r\n:0', '*1\r\n:0'],
  ['HEXPIRE h 9 NX NX FIELDS 1 f', MISPLACED, '*1\r\n:1', '*1\r\n:1'],
  ['HEXPIRE h 9 NX XX FIELDS 1 f', MISPLACED, MISPLACED, '-ERR Multiple condition flags'],
  ['HGETEX h FIELDS 1 f EX 9; HTTL h FIELDS 1 f', '*1\r\n:-1', '*1\r\n:9', '*1\r\n:9'],
  ['HSETEX h FIELDS 1 f v FNX', ARITY, ':0', ':0'],
  ['HSETEX h FIELDS 2 f v', ARITY, ARITY, '-ERR wrong number of arguments\r\n'],
  ['HPERSIST s FIELDS 2 f', COUNT, '-WRONGTYPE', '-WRONGTYPE'],
  ['BITCOUNT none 0', ':0', SYNTAX, SYNTAX],
  ['BITPOS none 1 0 1 WORD', ':-1', SYNTAX, SYNTAX],
  ['SET s v PXAT 5; DBSIZE', ':2', ':1', ':1'],
  ['SCAN ', '*2', '*2', '-ERR invalid cursor'],
  ['HSCAN h -1', '*2', '*2', '-ERR invalid cursor'],
])('%s in an older log, by default, and with the new forms', (script, ...wanted) => {
  [AS_REDIS_7, BY_DEFAULT, AS_REDIS_8].forEach((dialect, i) => {
    const harness = new Harness({ dialect });
    const replies = `HSET h f v; SET s v; ${script}`.split('; ').map((line) => harness.wire(...line.split(' ')));
    expect(replies.at(-1)!.slice(0, wanted[i]!.length)).toBe(wanted[i]);
  });
});

test('options after FIELDS are refused while a member runs an older release', () => {
  const client = new Client(leaderAtVersion(AS_REDIS_7.machineVersion));
  expect(client.one('HSETEX', 'h', 'FIELDS', 1, 'f', 'v', 'EX', 9)).toMatch(/needs machine version 9 .* node n2 runs/);
  expect(client.one('HSETEX', 'h', 'EX', 9, 'FIELDS', 1, 'f', 'v')).toBe(':1\r\n');
});

test('an imported SET keeps a key whose deadline has passed, since the source deletes it', () => {
  const harness = new Harness();
  harness.context.isImported = true;
  harness.run('SET', 'k', 'v', 'PXAT', 5);
  expect(harness.run('PERSIST', 'k')).toBe(1);
});
