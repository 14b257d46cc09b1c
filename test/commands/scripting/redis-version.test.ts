import { expect, test } from 'vitest';
import { oldAt } from '../../../src/old/old.ts';
import { Harness } from '../harness.ts';

const VERSIONS = "{redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.call('info')}";

test('scripts and functions see Redis 8.8 from machine version 5 on, and 7.0 in older logs', () => {
  const harness = new Harness();
  harness.context.old = oldAt(4);
  const sha = harness.run('script', 'load', `return ${VERSIONS}`) as string;
  harness.run('function', 'load', `#!lua name=l\nredis.register_function('f', function() return ${VERSIONS} end)`);
  for (const [machineVersion, text, number] of [
    [4, '7.0.15', 0x07000f],
    [5, '8.8.0', 0x080800],
  ] as const) {
    harness.context.old = oldAt(machineVersion);
    const expected = [text, number, `# Server\r\nredis_version:${text}\r\n`];
    expect(harness.run('evalsha', sha, 0)).toEqual(expected);
    expect(harness.run('evalsha_ro', sha, 0)).toEqual(expected);
    expect(harness.run('fcall', 'f', 0)).toEqual(expected);
  }
});

test('a library that chooses its functions by the version keeps them when the machine version rises', () => {
  const harness = new Harness();
  const source = `#!lua name=l
    redis.register_function(redis.REDIS_VERSION_NUM < 0x080000 and 'old' or 'new', function() return 1 end)`;
  harness.context.old = oldAt(4);
  harness.run('function', 'load', source);
  harness.context.old = oldAt(5);
  expect(harness.run('fcall', 'old', 0)).toBe(1);
  harness.run('function', 'load', 'replace', source);
  expect(harness.run('fcall', 'new', 0)).toBe(1);
});
