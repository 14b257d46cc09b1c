// Names of encodings under each of the `reply-forms`, and the thresholds of sets.
import { expect, test } from 'vitest';
import { REDIS_8 } from '../../scripts/newer-servers.mjs';
import { type IntegerSettingName, ReplicatedSettings } from '../../src/base/replicated-settings.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { encodingName } from '../../src/store/keyspace/types.ts';
import { ManualNode, resp } from '../server/manual-node.ts';
import { restored, snapshotOf } from '../snapshots/twins.ts';
import { besideNewer, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';

type Command = (string | number)[];

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const WITH_TTL = ['HSETEX', 'k', 'EX', 100_000, 'FIELDS', 1, 'f', 'v'];

/** Writes to the key `k`, after each of which its encoding is compared. */
const GROWTHS: Readonly<Record<string, Command[]>> = {
  'a string': times(50, (i) => ['SET', 'k', 'v'.repeat(i)]),
  'a number': [
    ['SET', 'k', 1],
    ['OBJECT', 'REFCOUNT', 'k'],
  ],
  'a list': [...times(200, () => ['RPUSH', 'k', 'v'.repeat(50)]), ['LTRIM', 'k', 0, 1]],
  'a set of words': [...times(210, (i) => ['SADD', 'k', `m${i}`]), ['SREM', 'k', ...times(209, (i) => `m${i}`)]],
  'a set of ever longer words': times(110, (i) => ['SADD', 'k', 'm'.repeat(i)]),
  'a set of numbers': times(520, (i) => ['SADD', 'k', i]),
  'a set of numbers added at once': [['SADD', 'k', 1, 2, 3, 4]],
  'a set of a long number and a word': [['SADD', 'k', -12345, 'm']],
  'a set with a repeated member': [['SADD', 'k', ...times(130, () => 'm')]],
  'a stored union': [
    ['SADD', 's', ...times(150, (i) => `m${i}`)],
    ['SUNIONSTORE', 'k', 's'],
  ],
  'a sorted set with a repeated member': [
    ['ZADD', 'k', ...times(260, () => '-0')],
    ['ZSCORE', 'k', '-0'],
  ],
  'a hash with a TTL': [WITH_TTL, ...times(520, (i) => ['HSET', 'k', i, 'v'])],
  'a hash with a TTL and ever longer values': [WITH_TTL, ...times(70, (i) => ['HSET', 'k', 'g', 'v'.repeat(i)])],
};

const THRESHOLDS: readonly (readonly [name: IntegerSettingName, low: number, high: number])[] = [
  ['list-max-listpack-size', 4, -3],
  ['set-max-intset-entries', 3, 515],
  ['set-max-listpack-entries', 8, 200],
  ['set-max-listpack-value', 5, 100],
  ['hash-max-listpack-entries', 4, 515],
];

besideNewer(REDIS_8, 'encodings', [], (oracle) => {
  for (const level of ['default', 'low', 'high'] as const) {
    test.each(Object.entries(GROWTHS))(`%s has Redis's encoding with ${level} thresholds`, async (_, writes) => {
      const ours = new Harness({ dialect: AS_REDIS_8 });
      for (const [name, low, high] of THRESHOLDS) {
        ours.settings[name] = { default: new ReplicatedSettings()[name], low, high }[level];
        await oracle().one('CONFIG', 'SET', name, ours.settings[name]);
      }
      const commands = [['FLUSHALL'], ...writes.flatMap((write) => [write, ['OBJECT', 'ENCODING', 'k']])];
      const theirs = await oracle().wire(commands);
      commands.forEach((command, i) => expectSame(ours.wire(...command), theirs[i]!, 0, commands, i));
    });
  }
});

test.each<[string, Command]>([
  ['quicklist', ['RPUSH', 'k', 'v']],
  ['hashtable', ['SADD', 'k', 'm']],
  ['hashtable', WITH_TTL],
  ['embstr', ['SET', 'k', 'v'.repeat(44)]],
])('the default forms keep the name %s after %j', (name, write) => {
  const node = new Harness();
  node.run(...write);
  expect(node.run('OBJECT', 'ENCODING', 'k')).toBe(name);
});

function storedForms({ keyspace }: Machine): string[] {
  const db = keyspace.database(0);
  return times(db.size, (i) => encodingName(keyspace.encoding(db.at(i))));
}

test('a snapshot keeps the form of sets that grew under other thresholds', () => {
  const node = ManualNode.leader();
  const socket = node.connect();
  for (const command of [
    ['CONFIG', 'SET', 'set-max-listpack-entries', 1000, 'set-max-listpack-value', 2 ** 30],
    ['SADD', 'small', 'a', 'b', 'c'],
    ['SADD', 'many', ...times(1000, (i) => (i % 2 === 0 ? `m${i}` : -i))],
    ['SADD', 'long', 'm'.repeat(5000), 'a'],
    ['EXPIRE', 'long', 100_000],
    ['SADD', 'beyond any listpack', 'a', 'm'.repeat(2 ** 24)],
    ['CONFIG', 'SET', 'set-max-listpack-entries', 1],
    ['SADD', 'few', 'a', 'b'],
  ]) {
    socket.sendBytes(resp(command.map(String)));
    node.commitAll();
  }
  const twin = restored(snapshotOf(node.machine));
  for (const machine of [node.machine, twin])
    expect(storedForms(machine)).toEqual(['listpack', 'listpack', 'listpack', 'hashtable', 'hashtable']);
  expect(twin.keyspace.digestSlow()).toEqual(node.machine.keyspace.digest());
});

test('a script pays for the fields that naming an encoding visits', () => {
  const harness = new Harness({ dialect: AS_REDIS_8 });
  harness.settings['script-steps-max'] = 100_000;
  const named = () => harness.wire('EVAL', 'for i = 1, 100 do redis.call("object", "encoding", "k") end return 1', 0);
  harness.run(...WITH_TTL);
  expect(named()).toBe(':1\r\n');
  harness.run('HSET', 'k', ...times(1000, (i) => i));
  expect(named()).toContain('used up its budget of steps');
});
