// No command escapes the cost test (test/e2e/cost.test.ts) because redis-server lacks it. Other tests compare
// NOT_IN_REDIS with a live redis-server.
import { expect, test } from 'vitest';
import { DEFINITION } from '../../src/features/all.ts';
import { isNotInRedis } from '../commands/newer-than-redis.ts';
import { OWN_BOUNDS } from '../e2e/lib/own-bounds.ts';

const withoutPeer = DEFINITION.table.specs
  .flatMap((spec) => spec.subcommands?.map((sub) => ({ ...sub, name: `${spec.name}|${sub.name}` })) ?? [spec])
  .filter(({ name }) => isNotInRedis(name));

test('each command that redis-server lacks has a bound in test/e2e/lib/own-bounds.ts', () => {
  expect(Object.keys(OWN_BOUNDS).sort()).toEqual(withoutPeer.map(({ name }) => name).sort());
});

test('only commands for administrators go unmeasured', () => {
  const unmeasured = withoutPeer.filter(({ name }) => typeof OWN_BOUNDS[name] === 'string');
  expect(unmeasured.filter(({ flags }) => !flags.includes('admin')).map(({ name }) => name)).toEqual([]);
});
