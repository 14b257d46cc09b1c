// When a node opens its ports for clients, against a stand-in for its engine.
import { expect, test } from 'vitest';
import { type OpeningOptions, whenServing } from '../../src/node/opening.ts';

test('a node that has caught up keeps its ports closed until its data are at the floor', () => {
  const logVersion = { isBelowFloor: true };
  const status = { members: [{ id: 2, ready: true }], poison: { isStopped: false } };
  const engine = {
    leader: 2,
    logVersion,
    reads: { take: () => ({ index: 1 }), mayServe: () => true },
    requests: { status: (done: (answer: typeof status) => void) => done(status) },
  };
  const timers: Array<() => void> = [];
  const clock = { monotonicMs: () => 0, after: (_ms: number, run: () => void) => timers.push(run) };
  let isOpen = false;
  whenServing({ engine, clock, nodeId: 1, patienceMs: 1000 } as unknown as OpeningOptions, () => (isOpen = true));
  expect(isOpen).toBe(false);
  logVersion.isBelowFloor = false;
  timers.at(-1)!();
  expect(isOpen).toBe(true);
});
