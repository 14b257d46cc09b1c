// How a node fetches cold values ahead for its clients, and when it lets go of them.
import { afterEach, expect, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Tier } from '../../../src/store/tier/tier.ts';
import { ManualNode, resp } from '../../server/manual-node.ts';
import { MemoryDisk } from './memory-disk.ts';

const VALUES = 20_000;
const LENGTH = 400;
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

afterEach(() => {
  ManualNode.tier = undefined;
  vi.restoreAllMocks();
});

/** Returns a node with more strings than fit, `k1` and following, and a cold document, `doc`. */
function crowded() {
  const disk = new MemoryDisk(64 * KiB);
  const { counts } = (ManualNode.tier = new Tier(disk, 16 * MiB));
  const node = ManualNode.leader('--tier-dir', 'tier', '--tier-memory', '16mb');
  // During a script, only the keys that it has written go cold.
  const script = `redis.call('JSON.SET', 'doc', '$', ARGV[1])
    for i = 1, ${VALUES} do redis.call('SET', 'k' .. i, string.rep('.', 2000) .. i) end`;
  node.connect().sendBytes(resp(['EVAL', script, '0', JSON.stringify('.'.repeat(2000))]));
  node.commitAll();
  disk.settle();
  return { node, disk, counts };
}

/**
 * Returns the number of values that were read from the disk, and the number of turns, on a node that is too busy to run
 * a pipeline in a single turn.
 */
function readInPipelines(clients: number): { reads: number; turns: number } {
  const { node, disk, counts } = crowded();
  vi.spyOn(node.server.inputScheduler, 'isOver').mockReturnValue(true);
  node.clock.holdsTurns = true;
  const readers = range(clients).map((client) => {
    const numbers = range(LENGTH).map((i) => 1 + (((client * LENGTH + i) * 7919) % VALUES));
    const values = numbers.map((number) => '.'.repeat(2000) + number);
    const socket = node.connect();
    socket.sendBytes(...numbers.map((number) => resp(['GET', `k${number}`])));
    return { socket, wanted: values.map((value) => `$${value.length}\r\n${value}\r\n`).join('') };
  });
  let turns = 0;
  for (; readers.some(({ socket, wanted }) => socket.received.length < wanted.length) && turns < 10 * LENGTH; turns++) {
    disk.settle();
    node.clock.oneTurn();
  }
  expect(readers.every(({ socket, wanted }) => socket.received === wanted)).toBe(true);
  return { reads: counts.fetched + counts.readAtOnce, turns };
}

test('a pipeline has many values fetched together', () => {
  expect(readInPipelines(1).turns).toBeLessThan(LENGTH / 4);
});

test('many pipelines do not displace what was fetched for each other', () => {
  expect(readInPipelines(20).reads).toBeLessThan(1.5 * 20 * LENGTH);
});

test('a value that was fetched for one read leaves the memory of an idle node', () => {
  const { node, disk, counts } = crowded();
  const cold = node.server.engine.machine.keyspace.cold!;
  node.connect().sendBytes(resp(['GET', 'k1']));
  disk.settle();
  expect([counts.fetched, cold.copyBytes > 0]).toEqual([1, true]);
  node.clock.pass(11_000);
  expect(cold.copyBytes).toBe(0);
});

test.each([
  ['$', 0],
  ['.', 0],
  ['', 0],
  ['$.a', 1],
])('JSON.SET at the path "%s" has %i documents fetched', (path, fetched) => {
  const { node, disk, counts } = crowded();
  node.connect().sendBytes(resp(['JSON.SET', 'doc', path, '1']));
  node.commitAll();
  disk.settle();
  expect([counts.fetched, counts.readAtOnce]).toEqual([fetched, 0]);
});
