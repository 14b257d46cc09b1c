// Behaviour of scripts that no redis-server can confirm: changes of `reply-forms`, and the clock.
import { expect, test } from 'vitest';
import { REPLY_FORMS } from '../../../src/base/replicated-settings.ts';
import { Harness } from '../harness.ts';

test.each<[script: string, oldForms: string, newForms: string]>([
  ['redis.call("echo", 19.99)', '19.989999999999998', '\n19.99\r'],
  ['redis.call("echo", 1e17)', '1e+17', '\n100000000000000000\r'],
  ['redis.call("echo", -tonumber("0"))', '\n-0\r', '\n0\r'],
  ['redis.call("incrby", "n", 1e17)', ':100000000000000000\r', ':100000000000000000\r'],
  ['redis.call("incrby", "n", -tonumber("0"))', ':0\r', ':0\r'],
  ['redis.call("memory", "stats")', 'not allowed from script', 'not allowed from script'],
  ['redis.log(9, "x")', 'Invalid debug level', 'Invalid log level'],
  ['redis.set_repl()', 'two arguments', 'one argument'],
  ['redis.acl_check_cmd("set", "k")', ':1\r', 'Wrong number of args'],
  ['error({})', 'without an err field', 'ERR unknown error'],
])('a loaded script or function follows the reply forms of each call: %s', (script, ...expected) => {
  const harness = new Harness();
  const sha = harness.run('script', 'load', `return ${script}`) as string;
  harness.run('function', 'load', `#!lua name=l\nredis.register_function('f', function() return ${script} end)`);
  for (const [i, forms] of (['redis-7', 'redis-8'] as const).entries()) {
    harness.settings['reply-forms'] = REPLY_FORMS.indexOf(forms);
    expect(harness.wire('evalsha', sha, 0)).toContain(expected[i]);
    harness.run('flushall');
    expect(harness.wire('fcall', 'f', 0)).toContain(expected[i]);
    harness.run('flushall');
  }
});

test('os.clock advances with the work done, alike in every run', () => {
  const harness = new Harness();
  const script = 'local start, n = os.clock(), 0 while os.clock() - start < ARGV[1] / 1000 do n = n + 1 end return n';
  const turns = (ms: number): number => harness.run('eval', script, 0, ms) as number;
  expect(turns(1)).toBe(turns(1));
  expect(turns(3) / turns(1)).toBeCloseTo(3, 1);
});

test('the setting for arrays of cjson ends with its script', () => {
  const harness = new Harness();
  const script = 'return cjson.encode(cjson.decode("[]"))';
  expect(harness.run('eval', `cjson.decode_array_with_array_mt(true) ${script}`, 0)).toBe('[]');
  expect(harness.run('eval', script, 0)).toBe('{}');
});
