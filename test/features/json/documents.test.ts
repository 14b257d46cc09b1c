// Limits, errors and stored forms of JSON documents.
import { describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Harness } from '../../commands/harness.ts';
import { errorWith } from '../../lib/error-with.ts';

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

function holding(text: string, protocol: 2 | 3 = 2): Harness {
  const node = new Harness({ protocol });
  expect(node.run('JSON.SET', 'k', '$', text)).toBe('OK');
  return node;
}

describe('a refused command changes nothing', () => {
  const DOCUMENT = '{"n":[1,1e308],"a":[[1,2],[]],"s":"x"}';
  test.each<[string, ...Array<string | number>]>([
    ['at offset 6', 'JSON.SET', 'k', '$', '{"a":1]'],
    ['expected UTF-8 at offset 1', 'JSON.SET', 'k', '$', '"\xfc"'],
    ['must be UTF-8', 'JSON.SET', 'k', '$.\xfc', '1'],
    ['surrogate pair', 'JSON.SET', 'k', '$', '"\\ud800"'],
    ['below 1.8e308', 'JSON.SET', 'k', '$', '1e999'],
    ['at offset 4', 'JSON.SET', 'k', '$.a[', '1'],
    ['no regular expressions', 'JSON.DEL', 'k', '$.n[?(@=~"x")]'],
    ['64 levels', 'JSON.DEL', 'k', `$[?${'('.repeat(10_000)}`],
    ['64 KiB', 'JSON.DEL', 'k', `$${'.a'.repeat(40_000)}`],
    ['128 levels', 'JSON.SET', 'k', '$', '['.repeat(1_000_000)],
    ['128 levels', 'JSON.ARRAPPEND', 'k', '$.a[0]', nested(126)],
    ['128 levels', 'JSON.MERGE', 'k', '$.new', nested(128)],
    ['16 MiB', 'JSON.SET', 'k', '$.a[*]', `"${'x'.repeat(9 * MiB)}"`],
    ['OVERFLOW', 'JSON.NUMMULTBY', 'k', '$.n[::-1]', 10],
    ['OUTOFBOUNDARIES', 'JSON.ARRINSERT', 'k', '$.a[*]', 1, 0],
    ['must be root', 'JSON.MSET', 'k', '$.s', 1, 'other', '$.s', 1],
    ['WRONGTYPE', 'JSON.MSET', 'k', '$.s', 1, 'string', '$', 1],
  ])('%s: %s', (error, ...args) => {
    const node = holding(DOCUMENT);
    node.run('SET', 'string', 'x');
    expect(node.runList(args)).toEqual(errorWith(error));
    expect([node.run('JSON.GET', 'k'), node.run('DBSIZE')]).toEqual([DOCUMENT, 2]);
  });
});

test('a document may have 128 levels, and 16 MiB', () => {
  for (const text of [nested(128), `"${'x'.repeat(16 * MiB - 4)}"`])
    expect(holding(text).run('JSON.GET', 'k') === text).toBe(true);
});

test.each([
  ['values', `$${'..*'.repeat(6)}`, nested(128)],
  ['128 MiB', '$..*', `${'['.repeat(100)}"${'x'.repeat(2 * MiB)}"${']'.repeat(100)}`],
  ['too much work', '$[?($[?($[?(@<0)])])]', JSON.stringify(Array(5000).fill(1))],
])('a path that multiplies the document ends with an error about %s', (error, path, text) => {
  const node = holding(text);
  if (error === 'too much work') node.context.work.unitsMax = 100_000;
  expect(node.run('JSON.GET', 'k', path)).toEqual(errorWith(error));
});

test('a file with a byte order mark and CRLF is taken', () => {
  expect(holding('\xef\xbb\xbf{\r\n\t"a": 1\r\n}\r\n').run('JSON.GET', 'k')).toBe('{"a":1}');
});

test('integers stay exact in 64 bits, and other numbers keep their digits', () => {
  const node = holding('[9007199254740993,1.10,123456789012345678901234567890]');
  expect(node.run('JSON.NUMINCRBY', 'k', '$[0]', 2)).toBe('[9007199254740995]');
  expect(node.run('JSON.GET', 'k')).toBe('[9007199254740995,1.10,123456789012345678901234567890]');
});

test('a change keeps the deadline, and a document is copied and renamed like any key', () => {
  const node = holding('{"a":1}');
  node.run('PEXPIRE', 'k', 500);
  node.run('JSON.SET', 'k', '$', `{"a":"${'x'.repeat(100_000)}"}`);
  node.run('COPY', 'k', 'copy');
  node.run('RENAME', 'k', 'renamed');
  node.run('JSON.SET', 'renamed', '$.a', 2);
  expect([node.run('PTTL', 'renamed'), node.run('TYPE', 'copy')]).toEqual([500, 'ReJSON-RL']);
  expect([node.run('JSON.GET', 'renamed'), node.run('JSON.STRLEN', 'copy', 'a')]).toEqual(['{"a":2}', 100_000]);
});

test('JSON.MSET sees its own earlier parts', () => {
  const node = new Harness();
  expect(node.run('JSON.MSET', 'a', '$', '{}', 'b', '$', '1', 'a', '$.x', '[]', 'a', '$.y', '2')).toBe('OK');
  expect(node.run('JSON.MGET', 'a', 'b', 'c', '$')).toEqual(['[{"x":[],"y":2}]', '[1]', null]);
});

test('RESP3 has the forms of RedisJSON', () => {
  const node = holding('{"a":1,"b":0.5,"c":"x"}', 3);
  expect(node.wire('JSON.NUMINCRBY', 'k', '$.*', 1)).toBe('*3\r\n:2\r\n,1.5\r\n_\r\n');
  expect(node.run('JSON.TYPE', 'k', '$.*')).toEqual([['integer', 'number', 'string']]);
});
