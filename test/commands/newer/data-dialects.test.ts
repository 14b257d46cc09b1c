// Commands on strings, hashes and keys whose reply depends on `reply-forms`.
import { expect, test } from 'vitest';
import { AS_REDIS_8, IN_OLD_FORMS } from '../dialects.ts';
import { Harness } from '../harness.ts';

const MISPLACED = '-ERR Mandatory argument FIELDS';
const ARITY = "-ERR wrong number of arguments for 'hsetex'";
const SYNTAX = '-ERR syntax error';

test.each([
  ['HEXPIRE h 9 FIELDS 1 f XX', '*1\r\n:0', '*1\r\n:0'],
  ['HEXPIRE h 9 NX NX FIELDS 1 f', '*1\r\n:1', '*1\r\n:1'],
  ['HEXPIRE h 9 NX XX FIELDS 1 f', MISPLACED, '-ERR Multiple condition flags'],
  ['HGETEX h FIELDS 1 f EX 9; HTTL h FIELDS 1 f', '*1\r\n:9', '*1\r\n:9'],
  ['HSETEX h FIELDS 1 f v FNX', ':0', ':0'],
  ['HSETEX h FIELDS 2 f v', ARITY, '-ERR wrong number of arguments\r\n'],
  ['HPERSIST s FIELDS 2 f', '-WRONGTYPE', '-WRONGTYPE'],
  ['BITCOUNT none 0', SYNTAX, SYNTAX],
  ['BITPOS none 1 0 1 WORD', SYNTAX, SYNTAX],
  ['SET s v PXAT 5; DBSIZE', ':1', ':1'],
  ['SCAN ', '*2', '-ERR invalid cursor'],
  ['HSCAN h -1', '*2', '-ERR invalid cursor'],
])('%s with the forms of Redis 7, and of Redis 8', (script, ...wanted) => {
  [IN_OLD_FORMS, AS_REDIS_8].forEach((dialect, i) => {
    const harness = new Harness({ dialect });
    const replies = `HSET h f v; SET s v; ${script}`.split('; ').map((line) => harness.wire(...line.split(' ')));
    expect(replies.at(-1)!.slice(0, wanted[i]!.length)).toBe(wanted[i]);
  });
});

test('an imported SET keeps a key whose deadline has passed, since the source deletes it', () => {
  const harness = new Harness();
  harness.context.isImported = true;
  harness.run('SET', 'k', 'v', 'PXAT', 5);
  expect(harness.run('PERSIST', 'k')).toBe(1);
});
