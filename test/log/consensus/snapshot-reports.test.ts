// A member with data reports its snapshot to witnesses, which then compact their logs up to it. After a crash the member
// needs every entry that its disk lacks, so it must report only what the disk has.
import { expect, test } from 'vitest';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

const SNAPSHOT = { index: 90, term: 1, reference: new Uint8Array(1) };
/** Longer than the interval between two reports. */
const REPORTS_MS = 600;

function reported(node: Follower): number[] {
  node.sent.length = 0;
  node.clock.pass(REPORTS_MS);
  return node.sent.flatMap((sent) => (typeof sent !== 'string' && sent.kind === 'snapshot' ? sent.snapshot.index : []));
}

/** Returns a node with two entries of term 1, beside the leader n2 and the witness n3. */
function besideWitness(): Follower {
  const node = new Follower();
  node.connect(2);
  node.meet(3, incarnationFrom('03'.repeat(16), false));
  node.append(2, 1, 0, 0, [entry(1, 1, 'a'), entry(2, 1, 'b')], 1);
  return node;
}

test('[reported-on-disk] a loaded snapshot is reported only once the reset of the log is on disk', () => {
  const node = besideWitness();
  const reset = node.store.reset.bind(node.store);
  const unfinished: Array<() => void> = [];
  node.store.reset = (base, hardState, done, meta) => reset(base, hardState, () => void unfinished.push(done), meta);
  node.receive(MessageType.snapshot, 2, { ...SNAPSHOT, logTerm: SNAPSHOT.term });
  const base = { index: SNAPSHOT.index, term: SNAPSHOT.term, timeMs: 0 };
  node.fromEngine({ type: 'restored', base, configuration: undefined, snapshot: SNAPSHOT });
  node.fromEngine({ type: 'published', snapshot: SNAPSHOT });
  expect(reported(node)).toEqual([]);

  for (const finish of unfinished) finish();
  expect(reported(node)).toContain(SNAPSHOT.index);
});

test('[reported-on-disk] a snapshot is not reported while the disk has an entry of another term at its index', () => {
  const node = besideWitness();
  node.fromEngine({ type: 'published', snapshot: { ...SNAPSHOT, index: 2, term: 2 } });
  expect(reported(node)).toEqual([]);

  node.append(2, 2, 1, 1, [entry(2, 2, 'c')], 2);
  expect(reported(node)).toContain(2);
});

test('[reported-on-disk] a snapshot is not reported while its last entry is still being written', () => {
  const node = besideWitness();
  node.store.stall();
  node.append(2, 1, 2, 1, [entry(3, 1, 'c')], 3);
  node.fromEngine({ type: 'published', snapshot: { ...SNAPSHOT, index: 3 } });
  expect(reported(node)).toEqual([]);

  node.store.resume();
  expect(reported(node)).toContain(3);
});

test('a snapshot from before the start of the log is reported too, and only to witnesses', () => {
  const node = besideWitness();
  node.append(2, 1, 2, 1, [], 2);
  node.store.cut(2);
  node.fromEngine({ type: 'published', snapshot: { ...SNAPSHOT, index: 1 } });
  expect(reported(node)).toContain(1);
  expect(node.wire.filter(({ to, message }) => message.kind === 'snapshot' && to !== 3)).toEqual([]);
});
