// The order of a node's disk, its shared cell and its messages. The store's writes end only when a test lets them.
import { describe, expect, test } from 'vitest';
import { encodeMember } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import {
  acknowledge,
  afterPowerLoss,
  configurationOf,
  delivered,
  ELECTIONS_MS,
  following,
  LEADER,
  leading,
  members,
  NEW,
  NEWER,
  OLD,
  OWN,
  propose,
  replacing,
  stands,
  statusOf,
  told,
  votes,
} from './situations.ts';

const acknowledged = (node: Follower): number[] => node.sentOf(MessageType.appendResponse).map(({ index }) => index);

function stalled(node: Follower): Follower {
  node.store.stall();
  node.sent.length = 0;
  return node;
}

describe('[persist-before-send]', () => {
  test('each append is acknowledged when its own write has ended', () => {
    const node = stalled(following());
    for (const index of [2, 3]) node.append(2, 1, index - 1, 1, [entry(index, 1, 'b')], 1);
    expect(acknowledged(node)).toEqual([]);
    node.store.syncOne();
    expect(acknowledged(node)).toEqual([2]);
    node.store.syncOne();
    expect(acknowledged(node)).toEqual([2, 3]);
  });

  test.each([
    ['is the last', false, [2, 3, 3]],
    ['is followed by another', true, [2, 3, 4, 3]],
  ])('a repeated append writes nothing, and is acknowledged once after the write that %s', (_, goesOn, expected) => {
    const node = stalled(following());
    for (const index of [2, 3, 3]) node.append(2, 1, index - 1, 1, [entry(index, 1, 'b')], 1);
    if (goesOn) node.append(2, 1, 3, 1, [entry(4, 1, 'c')], 1);
    node.store.syncOne();
    expect(acknowledged(node)).toEqual([2]);
    node.store.resume();
    expect(acknowledged(node)).toEqual(expected);
  });

  test('a repeated append is acknowledged at once if no write is under way', () => {
    const node = stalled(following());
    node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 1);
    expect(acknowledged(node)).toEqual([1]);
  });

  test('a refused append, and one that a later leader overwrites, fail no assertion', () => {
    const node = stalled(following());
    node.append(2, 1, 50, 1, [], 1);
    node.append(2, 1, 1, 1, [entry(2, 1, 'b'), entry(3, 1, 'c')], 1);
    node.append(3, 2, 1, 1, [entry(2, 2, 'd')], 1);
    node.store.resume();
    expect(acknowledged(node)).toEqual([50, 3, 2]);
  });

  test('a vote leaves once it is on disk, also if the candidate asks twice', () => {
    const node = following();
    node.clock.pass(ELECTIONS_MS);
    stalled(node);
    for (let i = 0; i < 2; i++) node.receive(MessageType.vote, 3, { term: 2, index: 1, logTerm: 1 });
    expect(node.sentOf(MessageType.voteResponse)).toEqual([]);
    node.store.resume();
    expect([node.sentOf(MessageType.voteResponse).length, node.store.hardState.vote]).toEqual([2, 3]);
  });

  test('a candidate asks for votes once its own is on disk', () => {
    const node = following();
    node.clock.pass(ELECTIONS_MS);
    stalled(node).receive(MessageType.preVoteResponse, 3, { term: 2 });
    expect(node.sentOf(MessageType.vote)).toEqual([]);
    node.store.resume();
    expect(node.sentOf(MessageType.vote)).toHaveLength(2);
  });

  test('a snapshot is acknowledged once the new beginning of the log is on disk, with its gap and its members', () => {
    const node = stalled(following());
    node.receive(MessageType.snapshot, 2, { term: 1, index: 90, logTerm: 1, reference: new Uint8Array(1) });
    const configuration = { index: 50, configuration: configurationOf([1, 2, 4], 4) };
    node.fromEngine({ type: 'restored', base: { index: 90, term: 1, timeMs: 0 }, configuration });
    expect(acknowledged(node)).toEqual([]);
    node.store.syncOne();
    const next = afterPowerLoss(node);
    expect([next.store.base.index, next.consensus.raft.configuration.voters]).toEqual([90, [1, 2, 4]]);
    expect(stands(next), '[gap-bars]').toBe(false);
    node.store.resume();
    expect(acknowledged(node)).toEqual([90]);
  });

  test('a leader counts its own copy of an entry once that is on disk', () => {
    const node = stalled(leading());
    const { raft } = node.consensus;
    propose(node, 1);
    acknowledge(node, [2]);
    expect(raft.commit).toBe(raft.lastIndex - 1);
    node.store.resume();
    expect(raft.commit).toBe(raft.lastIndex);
  });

  test('the status counts as synced only what is committed and on this disk', () => {
    const node = following([entry(2, 1, 'b')]);
    expect(statusOf(node)).toMatchObject({ commitIndex: 1, syncedIndex: 1 });
    stalled(node).append(2, 1, 2, 1, [entry(3, 1, 'c')], 3);
    expect(statusOf(node)).toMatchObject({ commitIndex: 3, syncedIndex: 2 });
  });
});

describe('[cell-first]', () => {
  test('no message and no delivered entry is ahead of the commit index in the cell', () => {
    const node = leading();
    for (const id of [1, 2]) {
      propose(node, id);
      acknowledge(node);
      node.receive(MessageType.readIndex, 2, { term: 1, context: id });
    }
    const { commit } = node.consensus.raft;
    expect(node.sentOf(MessageType.readIndexResponse).at(-1)?.index).toBe(commit);
    expect([node.sentOf(MessageType.append).at(-1)?.commit, delivered(node).at(-1)]).toEqual([commit, commit]);
    for (const { message, cell } of node.wire)
      if (message.kind === 'raft') expect(message.message.commit).toBeLessThanOrEqual(cell.commit);
    for (const { message, cell } of node.reported)
      if (message.type === 'committed') expect(message.entries.at(-1)!.index).toBeLessThanOrEqual(cell.commit);
  });

  test('the lease has left the cell when the successor is told to begin', () => {
    const node = leading(3);
    node.fromEngine({ type: 'readiness', isReady: false });
    node.fromEngine({ type: 'transfer', id: 1, target: 2 });
    const told = node.wire.filter(({ message: m }) => m.kind === 'raft' && m.message.type === MessageType.timeoutNow);
    expect(told.map(({ cell }) => cell.leaseUntilMs)).toEqual([0]);
  });

  test('a deposed leader leaves the cell before its engine hears of that', () => {
    const node = leading();
    node.receive(MessageType.heartbeat, 2, { term: 2 });
    const news = node.reported.findLast(({ message }) => message.type === 'state');
    expect(news).toMatchObject({ message: { leader: 2 }, cell: { leaseUntilMs: 0, leads: false, term: 2 } });
  });

  test('the commit index in the cell does not go back for an older snapshot', () => {
    const node = following([entry(2, 1, 'b')]);
    node.append(2, 1, 2, 1, [], 2);
    node.fromEngine({ type: 'restored', base: { index: 1, term: 1, timeMs: 0 }, configuration: undefined });
    expect(node.reported.at(-1)).toMatchObject({
      message: { type: 'installed', accepted: false },
      cell: { commit: 2 },
    });
  });
});

describe('[registered-first] a peer that is met for the first time', () => {
  test('is not heard until its directory is registered on disk', () => {
    const node = stalled(new Follower());
    node.meet(2, LEADER);
    node.receive(MessageType.heartbeat, 2, { term: 1 });
    expect(node.consensus.raft.leader).toBe(0);
    node.store.syncOne();
    expect(afterPowerLoss(node).meet(2, NEW)?.code).toBe('other-directory');
    node.receive(MessageType.heartbeat, 2, { term: 1 });
    expect(node.consensus.raft.leader).toBe(2);
  });

  test('is not registered if it rejoins, and does not replace a known directory', () => {
    const node = new Follower();
    node.meet(2, NEW, true);
    expect(node.meet(2, LEADER)).toBeUndefined();
    node.meet(2, NEWER, true);
    expect([node.meet(2, NEWER)?.code, node.meet(2, LEADER)]).toEqual(['other-directory', undefined]);
  });

  test('does not count once it is refused', () => {
    const node = following();
    node.meet(3, NEW);
    expect(node.consensus.raft.isMuted(3)).toBe(false);
  });
});

describe('values beside the log go to disk', () => {
  test('[pending-stored] in the write of the entry that replaces a directory', () => {
    const node = stalled(following());
    node.append(2, 1, 1, 1, [replacing(3, NEW, 2)], 1);
    node.store.syncOne();
    // A snapshot may later stand for the entry, and the log then no longer shows it.
    const next = new Follower(undefined, (store) => {
      store.copyFrom(node.store.onDisk);
      store.cut(2);
      store.hardState = { ...store.hardState, commit: 2 };
    });
    next.meet(3, OLD);
    expect(next.consensus.raft.isMuted(3)).toBe(true);
  });

  test('in the write of the entry that changes the members', () => {
    const node = stalled(following());
    node.append(2, 1, 1, 1, [members(2, [1, 2], 3)], 1);
    node.store.syncOne();
    expect(afterPowerLoss(node).consensus.raft.configuration.voters).toEqual([1, 2]);
  });

  test('without an entry, if a peer has reported a replacement, and only once', () => {
    const node = stalled(following());
    node.receiveBytes(2, encodeMember(3, NEW, 9), []);
    node.clock.pass(100);
    expect(node.store.stalledWrites).toBe(1);
    node.store.syncOne();
    expect(afterPowerLoss(node).meet(3, OLD)).toMatchObject({ code: 'replaced', incarnation: NEW, index: 9 });
  });
});

describe('[readmission-on-disk] a node that rejoins', () => {
  function rejoining(): { node: Follower; calls: string[] } {
    const calls: string[] = [];
    const node = following([], { rejoining: true, onRejoined: () => calls.push('rejoined') });
    return { node, calls };
  }

  test('becomes a member once, when the committed entry that readmits it is on disk', () => {
    const { node, calls } = rejoining();
    node.append(2, 1, 1, 1, [replacing(1, OWN, 2)], 1);
    stalled(node).append(2, 1, 2, 1, [], 2);
    node.receiveBytes(2, encodeMember(1, OWN, 2), []);
    expect([calls, node.consensus.state.membership]).toEqual([[], 'readmitting']);
    node.store.resume();
    expect([calls, stands(node), votes(node)]).toEqual([['rejoined'], true, true]);
  });

  test('waits until its own log is committed up to an entry that a peer reports, however long that log is', () => {
    const { node, calls } = rejoining();
    node.append(2, 1, 1, 1, [entry(2, 1, 'stale'), entry(3, 1, 'stale')], 1);
    node.receiveBytes(3, encodeMember(1, OWN, 2), []);
    expect(calls).toEqual([]);
    node.append(3, 2, 1, 1, [entry(2, 2, 'b')], 2);
    expect(calls).toEqual(['rejoined']);
  });

  test('learns from a peer of an entry that its log has passed', () => {
    const { node, calls } = rejoining();
    node.receiveBytes(2, encodeMember(1, OWN, 1), []);
    expect(calls).toEqual(['rejoined']);
  });

  test('is not readmitted by the entry for an earlier directory', () => {
    const { node, calls } = rejoining();
    node.append(2, 1, 1, 1, [replacing(1, NEW, 2)], 2);
    expect([calls, node.consensus.state.membership]).toEqual([[], 'rejoining']);
  });

  test('stays out if another entry replaces it while its readmission is written', () => {
    const { node, calls } = rejoining();
    stalled(node).append(2, 1, 1, 1, [replacing(1, OWN, 2)], 2);
    node.receiveBytes(2, encodeMember(1, NEW, 3), []);
    node.store.resume();
    expect([calls, node.consensus.state.membership]).toEqual([[], 'rejoining']);
  });

  test('after it has lost entries is readmitted only under its new incarnation', () => {
    const calls: string[] = [];
    const node = following([replacing(1, OWN, 2)], { onRejoined: () => calls.push('rejoined') });
    node.append(2, 1, 2, 1, [], 2);
    node.receive(MessageType.heartbeat, 2, { term: 1, commit: 50 });
    const { incarnation, rejoining } = statusOf(node).members[0]!;
    expect([incarnation === OWN, rejoining, calls]).toEqual([false, true, []]);
    node.append(2, 1, 2, 1, [replacing(1, incarnation, 3)], 3);
    expect([calls, told(node, 'stopped')]).toEqual([['rejoined'], []]);
  });
});
