// A price decides where a script ends, so it must be the same on every node: on one with listeners, and on one that
// began from a snapshot.
// Tier: all
import { expect, test } from 'vitest';
import { Backlog } from '../../../src/features/standby/server/backlog.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { everyCall, keysIn, valuesOf } from './priced-calls.ts';
import { applyAll, twinsOf } from './twin-machines.ts';

test('every call has the same price on a node with listeners and on one from a snapshot', { timeout: 300_000 }, () => {
  const node = ManualNode.leader('--notify-keyspace-events', 'KEA', '--hash-max-listpack-entries', '100');
  const machines = twinsOf(node, valuesOf({ name: 'large forms', elements: 150, padding: 60 }));
  const faults: unknown[] = [];
  const backlog = new Backlog(
    node.machine,
    node.server.effects,
    () => Infinity,
    (thrown) => void faults.push(thrown),
  );
  const priced = 'redis.pcall(unpack(ARGV)) return tostring(os.clock())';
  const calls = everyCall(1, 1, node.machine.timeMs).filter(([name]) => !/^(?:FLUSH|SWAPDB)/.test(name!));
  for (const args of calls) {
    const copies = keysIn(args).map(([key, prefix]) => ['COPY', prefix, key, 'REPLACE']);
    expect(applyAll(machines, [...copies, ['EVAL', priced, 0, ...args]]).at(-1)).toMatch(/^\$/);
  }
  backlog.end();
  expect([node.threw, faults]).toEqual([[], []]);
});
