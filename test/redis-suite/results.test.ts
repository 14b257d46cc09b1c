// How the output of Redis's test runner is counted.
import { expect, test } from 'vitest';
import { differences, parseResult, score } from '../../scripts/redis-suite-results.mjs';

const DONE = '[1/1 done]: unit/x (1 seconds)';
const ok = (name: string): string => `[ok]: ${name} (3 ms)`;
const err = (name: string): string => `[err]: ${name} in tests/unit/x.tcl\nn command\nERR unknown command`;
const result = (...lines: string[]): ReturnType<typeof parseResult> => parseResult(lines.join('\n'));

test('only tests that redis-server passes count, each time that they run', () => {
  const theirs = result(ok('a (small)'), ok('twice'), ok('twice'), err('theirs'), ok('late'), DONE);
  const { passed, misses } = score(theirs, result(ok('a (small)'), ok('twice'), err('twice'), ok('theirs'), DONE));
  expect([passed, Object.fromEntries(misses)]).toEqual([2, { twice: 'ERR unknown command', late: 'did not run' }]);
});

test('a miss needs a reason, a reason needs a miss, and a unit must end', () => {
  const [passes, fails] = [result(ok('a'), DONE), result(err('a'), DONE)];
  expect(differences({ a: { reason: 'debug' } }, passes, fails)).toEqual([]);
  expect(differences({ a: { reason: '' } }, passes, fails)).toEqual([expect.stringContaining('fails: a')]);
  expect(differences({ a: { reason: 'debug' } }, passes, passes)).toEqual([expect.stringContaining('is no miss')]);
  expect(differences({ a: { reason: 'debug', varies: true } }, passes, passes)).toEqual([]);
  expect(differences({}, result(), passes)).toEqual(['the unit did not run to its end on redis-server']);
  expect(differences({}, passes, result(ok('a')))).toEqual(['the unit did not run to its end on Holdfast']);
});
