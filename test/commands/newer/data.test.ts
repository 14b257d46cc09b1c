// Newer commands on strings, hashes, sorted sets and places: beside the server that has them.
import { describe, expect, onTestFinished, test } from 'vitest';
import { REDIS_8 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { besideNewer, eachSeed, expectSame } from '../beside-redis.ts';
import { Harness } from '../harness.ts';
import { OneNode } from '../one-node.ts';
import { type Command, compareFamily, type Wire } from './compare.ts';
import { DATA_FAMILIES, FIELD_FAMILY, STRING_FAMILIES } from './data-families.ts';

for (const family of DATA_FAMILIES) compareFamily(family);

/** Returns the events of each command, as one text. A publication marks where each command's events end. */
async function eventsOf(
  writer: Wire,
  listener: { wire(commands: readonly Command[], more?: number): Promise<string[]> },
  commands: readonly Command[],
): Promise<string[]> {
  const last = '$4\r\nlast\r\n';
  await writer.wire([['FLUSHALL']]);
  await listener.wire([['PSUBSCRIBE', '__*']]);
  const separator = (arg: string): Command => ['PUBLISH', '__keyspace', arg];
  await writer.wire([...commands.flatMap((command) => [command, separator('next')]), separator('last')]);
  let received = '';
  while (!received.endsWith(last)) received += (await listener.wire([], 1))[0]!;
  return received.split('$4\r\nnext\r\n');
}

/** MSETEX stores keys whose deadline has passed, and each server deletes them at a moment of its own. */
const expiresLater = (command: Command): boolean =>
  command[0] === 'MSETEX' && command.some((arg, i) => arg === 'PXAT' && command[i + 1] === 5);

for (const family of [...STRING_FAMILIES, FIELD_FAMILY]) {
  const options = ['--notify-keyspace-events', family.server === REDIS_8 ? 'KAnocS' : 'KAn'];
  besideNewer(family.server, `events of ${family.name}`, options, (oracle) => {
    eachSeed([], 1, async (seed) => {
      const commands = Array.from({ length: 600 }, family.commands(new Prng(seed))).filter(
        (command) => !expiresLater(command),
      );
      const node = await OneNode.start(...options);
      onTestFinished(() => node.stop());
      const ours = await eventsOf(node.connect(), node.connect(), commands);
      const theirs = await eventsOf(oracle(), await oracle().connect(), commands);
      expect(ours.join('')).toContain('set');
      commands.forEach((_, i) => expectSame(ours[i]!, theirs[i]!, seed, commands, i));
    });
  });
}

besideNewer(REDIS_8, 'keys and their flags', [], (oracle) => {
  test.each([
    'SET k v IFEQ old',
    'SET k v IFDNE digest EX 5',
    'SET k v IFNE old GET',
    'DELEX k',
    'DELEX k IFDEQ digest',
    'MSETEX 2 a 1 b 2 EX 5',
    'MSETEX 0 a 1',
    'MSETEX 3 a 1',
    'INCREX k',
  ])('%s', async (line) => {
    const node = await OneNode.start();
    onTestFinished(() => node.stop());
    const question = [['COMMAND', 'GETKEYSANDFLAGS', ...line.split(' ')]];
    expect(await node.connect().wire(question)).toEqual(await oracle().wire(question));
  });
});

test('SET with GET and a digest of the wrong length gets one reply, and changes nothing', () => {
  const harness = new Harness();
  harness.run('SET', 'k', 'old');
  expect(harness.wire('SET', 'k', 'new', 'IFDNE', 'abc', 'GET')).toBe(
    '-ERR must be exactly 16 hexadecimal characters\r\n',
  );
  expect(harness.run('GET', 'k')).toBe('old');
});

test('a script of an older log gets all members of a large sorted set in order from ZSCAN with NOSCORES', () => {
  const harness = new Harness({ dialect: { machineVersion: 10, forms: 'redis-7' } });
  const members = Array.from({ length: 201 }, (_, i) => `m${i}`);
  members.forEach((member, i) => harness.run('ZADD', 'z', -i, member));
  expect(harness.run('EVAL', "return redis.call('ZSCAN', 'z', 0, 'NOSCORES')", 0)).toEqual(['0', members.toSorted()]);
});

test('a polygon around a pole, whose centre is beyond all cells, finds its members once', () => {
  const harness = new Harness();
  harness.run('GEOADD', 'places', 10, 82, 'inside', 10, 70, 'outside');
  const vertices = [-100, 80, 100, 80, 100, 85, -100, 85];
  expect(harness.run('GEOSEARCH', 'places', 'BYPOLYGON', 4, ...vertices)).toEqual(['inside']);
});

describe('a script pays for what a command reads', () => {
  const edges = Array.from({ length: 300 }, (_, i) => [i % 2, i % 3]).flat();
  test.each<[Command, Command]>([
    [
      ['DIGEST', 'long'],
      ['STRLEN', 'long'],
    ],
    [
      ['SET', 'long', 'v', 'IFDEQ', '0'.repeat(16)],
      ['SET', 'long', 'v', 'IFEQ', 'old'],
    ],
    [
      ['DELEX', 'long', 'IFDEQ', '0'.repeat(16)],
      ['DELEX', 'long', 'IFEQ', 'old'],
    ],
    [
      ['GEOSEARCH', 'places', 'BYPOLYGON', 300, ...edges],
      ['GEOSEARCH', 'places', 'BYPOLYGON', 3, ...edges.slice(0, 6)],
    ],
  ])('%#', (dear, cheap) => {
    const harness = new Harness();
    harness.settings['script-steps-max'] = 100_000;
    harness.run('SETRANGE', 'long', 2_000_000, 'x');
    for (let i = 0; i < 500; i++) harness.run('GEOADD', 'places', 0.5, 1, i);
    const run = (command: Command): string => harness.wire('EVAL', 'redis.call(unpack(ARGV))', 0, ...command);
    expect(run(dear)).toContain('budget of steps');
    expect(run(cheap)).toBe('$-1\r\n');
  });
});
