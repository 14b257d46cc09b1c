import { describe, expect, test } from 'vitest';
import { allCommands } from '../../src/commands/all.ts';
import { parseUsage } from '../../src/commands/usage.ts';

describe('the notation of usages', () => {
  test('has values with types, and tokens that introduce them or stand alone', () => {
    expect(parseUsage('key by:double [EX seconds] [GET]')).toEqual([
      { name: 'key', type: 'key' },
      { name: 'by', type: 'double' },
      { name: 'seconds', type: 'integer', token: 'EX', optional: true },
      { name: 'get', type: 'pure-token', token: 'GET', optional: true },
    ]);
  });

  test('has choices and blocks', () => {
    expect(parseUsage('(*|id) [LIMIT offset:int count]')).toMatchObject([
      { type: 'oneof', arguments: [{ token: '*' }, { name: 'id', type: 'string' }] },
      { type: 'block', token: 'LIMIT', optional: true, arguments: [{ name: 'offset' }, { name: 'count' }] },
    ]);
  });

  test('repeats a value with its token or without it', () => {
    expect(parseUsage('[GET pattern]... [WEIGHTS weight...] (field value)...')).toMatchObject([
      { token: 'GET', optional: true, multiple: true, multipleToken: true },
      { token: 'WEIGHTS', optional: true, multiple: true, multipleToken: false },
      { type: 'block', multiple: true, multipleToken: false },
    ]);
  });

  test.each(['[key', 'key]', '(a|)', '[a)', 'a|b', '... a', 'a:number'])('refuses %s', (usage) => {
    expect(() => parseUsage(usage)).toThrow(/bad usage|unknown type/);
  });
});

test('every usage in the table can be parsed', () => {
  for (const { usage } of allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]))
    expect(() => parseUsage(usage)).not.toThrow();
});
