// The founders of a cluster that holdfast init has made all meet before its first election.
import { describe, expect, test } from 'vitest';
import type { MemberState } from '../../../src/base/interfaces/link.ts';
import { encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { whyNoMajority } from '../../../src/server/info/waiting.ts';
import { entry, Follower, type MemoryStore } from './one-consensus.ts';

const TIMEOUTS_MS = 5000;
const RESTORED = { index: 40, term: 3, timeMs: 0 };

function byInit(prepare?: (store: MemoryStore) => void): Follower {
  const node = new Follower(undefined, prepare, { founders: undefined });
  if (node.store.base.index > 0) node.fromEngine({ type: 'restored', base: node.store.base, configuration: undefined });
  return node;
}

function restored(store: MemoryStore): void {
  store.base = RESTORED;
  store.hardState = { term: RESTORED.term, vote: 0, commit: RESTORED.index };
}

function meet(node: Follower, id: number, { isMeeting = false, rejoining = false } = {}): void {
  node.meet(id, `0${id}`.repeat(16), rejoining);
  node.receiveBytes(id, encodeSelfReport(1000, true, { through: 0, namings: [], ...(isMeeting && { isMeeting }) }), []);
}

function stands(node: Follower): boolean {
  for (let ms = 0; ms < TIMEOUTS_MS; ms += 50) node.clock.pass(50);
  return node.sentOf(MessageType.preVote).length > 0;
}

function membersOf(node: Follower): readonly MemberState[] {
  node.fromEngine({ type: 'status', id: 1 });
  const { message } = node.reported.findLast((one) => one.message.type === 'status')!;
  return message.type === 'status' ? message.members : [];
}

const saysMeeting = ({ sent }: Follower): boolean | undefined =>
  sent.findLast((one) => typeof one !== 'string' && one.kind === 'self')?.directories.isMeeting;

describe.each([
  ['a new cluster', undefined, 0],
  ['a restored cluster', restored, RESTORED.index],
])('in %s', (_, prepare, index) => {
  const logTerm = index === 0 ? 0 : RESTORED.term;

  test('[all-meet-first] a majority is not enough, and the node names the missing founder', () => {
    const node = byInit(prepare);
    meet(node, 2, { isMeeting: true });
    expect([stands(node), saysMeeting(node)]).toEqual([false, true]);
    expect(whyNoMajority(membersOf(node))).toMatch(/all its founders have met\. Missing: n3 \(not connected\)\./);
    meet(node, 3);
    expect([stands(node), saysMeeting(node)]).toEqual([false, undefined]);
    expect(whyNoMajority(membersOf(node))).toMatch('Missing: n2 (it has not met all the others).');
    meet(node, 2);
    expect([stands(node), whyNoMajority(membersOf(node)), node.lines]).toEqual([true, undefined, []]);
  });

  test('[meets-before-first-vote] only a candidate with a log gets a vote before that', () => {
    const node = byInit(prepare);
    meet(node, 2);
    stands(node);
    const isGranted = (last: number): boolean => {
      node.sent.length = 0;
      node.receive(MessageType.vote, 2, { term: 9, index: last, logTerm: last === index ? logTerm : 8 });
      return node.sentOf(MessageType.voteResponse).some(({ reject }) => !reject);
    };
    expect([isGranted(index), isGranted(index + 1)]).toEqual([false, true]);
    meet(node, 3);
    expect(isGranted(index)).toBe(true);
  });

  test('the first entry ends the wait, for a founder that comes late to a cluster of an older release', () => {
    const node = byInit(prepare);
    meet(node, 2);
    node.append(2, 9, index, logTerm, [entry(index + 1, 9, 'a')], 0);
    expect(stands(node)).toBe(true);
  });
});

test('a founder counts as met only once its directory is on disk', () => {
  const node = byInit();
  meet(node, 2);
  node.store.stall();
  meet(node, 3);
  expect([stands(node), saysMeeting(node)]).toEqual([false, true]);
  node.store.resume();
  node.sayReady(3);
  expect(stands(node)).toBe(true);
});

test('a founder that rejoins counts as met, since only a leader can take it in', () => {
  const node = byInit();
  meet(node, 2);
  meet(node, 3, { rejoining: true });
  expect(stands(node)).toBe(true);
});

test('a node whose whole log is compacted waits for nobody', () => {
  const node = byInit((store) => {
    restored(store);
    const meta = Object.entries({ 'pin:2': '02'.repeat(16), 'pinned-at:2': '2' });
    store.append(
      { entries: [], meta: new Map(meta.map(([name, value]) => [name, Buffer.from(value)])) },
      () => undefined,
    );
  });
  expect(stands(node)).toBe(true);
});
