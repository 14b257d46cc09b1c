// INFO shards tells a cluster without shards which of its commands shards would refuse.
import { expect, test } from 'vitest';
import { shardFactsOf, shardFindings } from '../../../src/features/shards/cli/doctor.ts';
import { ManualNode, resp } from '../manual-node.ts';

/** Runs the commands, and returns the fields of INFO. */
function infoAfter(...commands: readonly (string | readonly string[])[]): Map<string, string> {
  const node = ManualNode.leader();
  const client = node.connect();
  for (const command of commands) {
    client.sendBytes(resp(typeof command === 'string' ? command.split(' ') : command));
    node.commitAll();
  }
  expect(client.take()).not.toMatch(/^-/m);
  client.send('INFO shards keyspace keysizes');
  return new Map(Array.from(client.take().matchAll(/^(\w+):(.*)\r$/gm), ([, name = '', value = '']) => [name, value]));
}

const counted = (...commands: readonly (string | readonly string[])[]): Record<string, number> =>
  Object.fromEntries(shardFactsOf(infoAfter(...commands)).crossSlot);

test('commands count by name, and only if their keys lie in several slots', () => {
  expect(counted('SET a 1', 'MGET {u}a {u}b', 'DEL a', 'MSET {u}a b {u}c d', 'SUNIONSTORE {u}x {u}y')).toEqual({});
  expect(counted('MGET a b', 'MGET a b', 'MSET a 1 b 2', 'ZUNIONSTORE x 1 y', 'WATCH a b')).toEqual({
    mget: 2,
    mset: 1,
    zunionstore: 1,
    watch: 1,
  });
  expect(infoAfter('MGET a b', 'DEL a b').get('cross_slot_commands')).toBe('2');
  expect(counted('MGET a b', 'CONFIG RESETSTAT')).toEqual({});
});

test('a transaction counts as a whole, with its watched keys', () => {
  expect(counted('MULTI', 'SET a 1', 'PING', 'GET a', 'EXEC', 'MULTI', 'SET b 1', 'EXEC')).toEqual({});
  expect(counted('MULTI', 'SET a 1', 'SET b 1', 'EXEC')).toEqual({ exec: 1 });
  expect(counted('WATCH a', 'MULTI', 'SET b 1', 'EXEC')).toEqual({ exec: 1 });
  expect(counted('WATCH a', 'UNWATCH', 'MULTI', 'SET b 1', 'DISCARD', 'MULTI', 'SET c 1', 'EXEC')).toEqual({});
});

test('a script counts once, also for keys that it has not declared', () => {
  const script = "redis.call('SET', ARGV[1], 1) redis.call('GET', ARGV[2])";
  expect(counted(['EVAL', script, '0', 'a', 'a'], ['EVAL', script, '1', 'b', 'b', 'b'])).toEqual({});
  expect(counted(['EVAL', script, '0', 'a', 'b'], ['EVAL', script, '1', 'a', 'b', 'b'])).toEqual({ eval: 2 });
  expect(counted(['EVAL', script, '2', 'a', 'b', 'a', 'b'])).toEqual({ eval: 1 });
});

test('SORT counts if its patterns name keys of other slots', () => {
  expect(counted('SORT {u}l BY {u}w* GET #', 'SORT l BY nosort')).toEqual({});
  expect(counted('SORT l BY w*', 'SORT_RO l GET v*')).toEqual({ sort: 1, sort_ro: 1 });
});

test('doctor adds up the members, and names other databases', () => {
  const facts = shardFactsOf(infoAfter('MGET a b', 'SELECT 2', 'SET a 1'));
  expect(shardFindings(facts, [facts])).toEqual([
    { check: 'shards', level: 'ok', text: expect.stringMatching(/\(MGET 2\), and databases .* \(2\)$/) as string },
  ]);
  const shard = { name: 'a', known: 2, silent: 'b', crossSlot: [], databases: [] };
  expect(shardFindings(shard, [{ ...shard, name: '' }]).map(({ level }) => level)).toEqual(['problem', 'problem']);
});
