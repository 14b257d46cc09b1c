// A data directory that was replaced comes back. The node under test is n1; n2 leads term 1.
import { describe, expect, test } from 'vitest';
import type { HandshakeRefusal } from '../../../src/base/refusals/handshake.ts';
import type { Naming } from '../../../src/log/consensus/incarnations.ts';
import { encodeMember, encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { initialConfiguration, seedConfiguration } from '../../../src/log/raft/membership.ts';
import { MessageType, type Entry } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import {
  afterPowerLoss,
  ELECTIONS_MS,
  following,
  hasStopped,
  LEADER,
  leading,
  NEW,
  NEWER,
  OLD,
  OWN,
  replacing,
  stands,
} from './situations.ts';

function restarted(before: Follower, incarnation = OLD): Follower {
  const node = afterPowerLoss(before);
  expect(node.meet(3, incarnation)).toBeUndefined();
  return node;
}

/** Lets the leader fall silent, and has n3 grant all that n1 asks for. */
function winsWithN3(node: Follower): boolean {
  const { raft } = node.consensus;
  node.clock.pass(ELECTIONS_MS);
  const term = raft.term + 1;
  node.receive(MessageType.preVoteResponse, 3, { term });
  node.receive(MessageType.voteResponse, 3, { term });
  return raft.role === 'leader';
}

describe.each([
  ['on its open connection', (node: Follower) => node],
  ['after a restart', (node: Follower) => restarted(node)],
])('[one-directory-counts] the vote of another member’s directory, %s', (_, then) => {
  test('counts without a replacement', () => {
    expect(winsWithN3(then(following([])))).toBe(true);
  });

  test('does not count once the replacing entry is in the log', () => {
    expect(winsWithN3(then(following([replacing(3, NEW, 2)])))).toBe(false);
  });

  test('counts again once that entry is overwritten', () => {
    const node = following([replacing(3, NEW, 2)]);
    node.append(2, 2, 1, 1, [entry(2, 2, 'b')], 1);
    expect(winsWithN3(then(node))).toBe(true);
  });

  test('does not count while an earlier replacement is left', () => {
    const node = following([replacing(3, NEW, 2), replacing(3, NEWER, 3)]);
    node.append(2, 2, 2, 1, [entry(3, 2, 'b')], 1);
    expect(winsWithN3(then(node))).toBe(false);
  });
});

test('[one-directory-counts] a new directory counts only once its entry is known to be committed', () => {
  const node = restarted(following([replacing(3, NEW, 2)]), NEW);
  expect(winsWithN3(node)).toBe(false);
  node.receiveBytes(3, encodeMember(3, NEW, 2), []);
  expect(winsWithN3(node)).toBe(true);
});

test('[nothing-inherited] the vote of an old directory is not counted for the new one that connects later', () => {
  const node = new Follower(['n1', 'n2', 'n3', 'n4', 'n5']);
  node.meet(3, OLD);
  node.append(2, 1, 0, 0, [entry(1, 1, 'a'), replacing(3, NEW, 2)], 1);
  node.clock.pass(ELECTIONS_MS);
  for (const from of [4, 5]) node.receive(MessageType.preVoteResponse, from, { term: 2 });
  node.receive(MessageType.voteResponse, 3, { term: 2 });
  node.meet(3, NEW);
  node.receiveBytes(3, encodeMember(3, NEW, 2), []);
  node.receive(MessageType.voteResponse, 4, { term: 2 });
  expect(node.consensus.raft.role).toBe('candidate');
});

test('[muted-exactly] a leader commits nothing by the acknowledgement of a directory that its log replaces', () => {
  const node = following([replacing(3, NEW, 2)]);
  const { raft } = node.consensus;
  node.clock.pass(ELECTIONS_MS);
  node.receive(MessageType.preVoteResponse, 2, { term: 2 });
  node.receive(MessageType.voteResponse, 2, { term: 2 });
  node.receive(MessageType.appendResponse, 3, { term: 2, index: 3 });
  expect([raft.role, raft.commit]).toEqual(['leader', 1]);
  node.receive(MessageType.appendResponse, 2, { term: 2, index: 3 });
  expect(raft.commit).toBe(3);
});

test('[muted-exactly] a deposed leader commits nothing by a rejoining directory that has only heard of its readmission', () => {
  const node = leading(5);
  const { raft } = node.consensus;
  node.fromEngine({ type: 'propose', id: 1, term: 1, entry: entry(1, 1, 'overwritten elsewhere').bytes });
  const index = raft.lastIndex;
  node.receive(MessageType.appendResponse, 2, { term: 1, index });
  node.meet(5, NEW, true);
  node.receiveBytes(5, encodeMember(5, NEW, index + 1), []);
  for (const context of [0, 1, 2, 3]) node.receive(MessageType.appendResponse, 5, { term: 1, index, context });
  expect([raft.status().peers.at(-1)?.match, raft.commit]).toEqual([index, index - 1]);
});

test('[replace-with-majority] a leader logs no replacement while the others could not commit it', () => {
  const node = leading(3);
  const { raft } = node.consensus;
  const before = raft.lastIndex;
  node.disconnect(2);
  node.meet(3, NEW, true);
  node.clock.pass(100);
  expect(raft.lastIndex).toBe(before);
  node.meet(2, LEADER);
  node.clock.pass(100);
  expect(raft.lastIndex).toBe(before + 1);
});

test('an entry that an older release has recorded, and that its log has overwritten, mutes nobody', () => {
  const node = following([entry(2, 1, 'b')]);
  const meta = new Map([
    ['logged:3', Buffer.from(NEW)],
    ['logged-at:3', Buffer.from('2')],
  ]);
  node.store.append({ entries: [], meta }, () => undefined);
  expect(winsWithN3(restarted(node))).toBe(true);
});

test.each([
  ['is pending', 1],
  ['was committed, but not yet applied', 2],
])('an upgrade finds a replacement that %s, after an older release has overwritten a second one', (_, commit) => {
  const node = new Follower(undefined, (store) => {
    const entries = [entry(1, 1, 'a'), replacing(3, NEW, 2), entry(3, 2, 'b')].map(({ bytes }) => bytes);
    const values = { 'pin:3': OLD, 'logged:3': NEWER, 'logged-at:3': '3' };
    const meta = new Map(Object.entries(values).map(([name, value]) => [name, Buffer.from(value)]));
    store.append({ entries, hardState: { term: 2, vote: 0, commit }, meta }, () => undefined);
  });
  const oldCounts = node.meet(3, OLD) === undefined && winsWithN3(node);
  expect([oldCounts, node.meet(3, NEW)]).toEqual([false, undefined]);
});

test('a founder knows the others’ directories before it has met them', () => {
  const node = new Follower(undefined, undefined, { founders: [{ id: 3, incarnation: NEW }] });
  expect(node.meet(3, OLD)?.code).toBe('other-directory');
  expect([node.meet(3, NEW), winsWithN3(node)]).toEqual([undefined, true]);
});

test('a peer is reminded of each directory once', () => {
  const node = new Follower(['n1', 'n2']);
  node.meet(2, LEADER);
  node.append(2, 1, 0, 0, [replacing(2, LEADER, 1)], 1);
  node.sent.length = 0;
  node.clock.pass(ELECTIONS_MS);
  const sent = node.sent.flatMap((one) => (typeof one === 'string' ? [] : [one.kind]));
  expect([...new Set(sent)].filter((kind) => kind === 'member' || kind === 'self')).toEqual(['self']);
});

describe('a node whose own directory is replaced', () => {
  test('does not stand, but follows, until the entry is overwritten', () => {
    const node = following([replacing(1, NEW, 2)], { onReplaced: () => expect.fail('nothing is committed') });
    expect([stands(node), stands(restarted(node))]).toEqual([false, false]);
    node.append(3, 2, 1, 1, [entry(2, 2, 'b')], 2);
    expect(node.consensus.raft.leader).toBe(3);
    expect([stands(node), stands(restarted(node))]).toEqual([true, true]);
  });

  const refusalOfOwn = (index: number): HandshakeRefusal => {
    const peer = following([]);
    peer.receiveBytes(2, encodeMember(3, NEW, index), []);
    return peer.meet(3, OWN)!;
  };

  test.each([
    ['its log', (node: Follower) => node.append(2, 1, 1, 1, [replacing(1, NEW, 2)], 2)],
    ['a report', (node: Follower) => node.receiveBytes(2, encodeMember(1, NEW, 9), [])],
    ['the refusals of a majority', (node: Follower) => [2, 3].forEach((id) => node.refusedBy(id, refusalOfOwn(9)))],
  ])('learns of the commit from %s, and stops only if it can rejoin', (_, inform) => {
    let asides = 0;
    const [started, served] = [following([], { onReplaced: () => asides++ }), following([])];
    [started, served].forEach(inform);
    expect([asides, hasStopped(started), hasStopped(served), stands(served)]).toEqual([1, true, false, false]);
  });

  const members = [1, 2, 3].map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id }));

  test.each([
    ['names no voters yet', seedConfiguration(members)],
    // The node under test has id 1, so no id has been given yet in a log that lacks it.
    ['ends before the entry that added it', { ...initialConfiguration(members.slice(1)), lastId: 0 }],
  ])('learns of the commit from one refusal if its log %s', (_, configuration) => {
    let asides = 0;
    const node = new Follower(undefined, undefined, { configuration, onReplaced: () => asides++ });
    node.refusedBy(3, refusalOfOwn(9));
    expect([asides, hasStopped(node)]).toEqual([1, true]);
  });

  test('is not misled by the refusal of a peer that has missed its readmission', () => {
    const node = following([], { onReplaced: () => expect.fail('this is the newest directory') });
    node.receiveBytes(2, encodeMember(1, OWN, 30), []);
    for (const id of [2, 3]) node.refusedBy(id, refusalOfOwn(9));
    expect(stands(node)).toBe(true);
  });

  test('[majority-replaces] is not misled by one peer, which may have the directory of an earlier cluster with the same id', () => {
    const node = following([], { onReplaced: () => expect.fail('nothing has replaced it') });
    node.refusedBy(3, refusalOfOwn(5000));
    expect(stands(node)).toBe(true);
  });
});

describe('[gap-bars] a node that starts from a snapshot beyond its log', () => {
  const report = (node: Follower, through: number, namings: readonly Naming[] = []): void =>
    node.receiveBytes(2, encodeSelfReport(1000, true, { through, namings }), []);

  function jumped(entries: readonly Entry[] = []): Follower {
    const node = following(entries);
    node.fromEngine({ type: 'restored', base: { index: 90, term: 1, timeMs: 1090 }, configuration: undefined });
    return node;
  }

  test('does not stand until a peer has reported the replacements that it has skipped', () => {
    const node = jumped();
    report(node, 89);
    expect([stands(node), stands(restarted(node))]).toEqual([false, false]);
    report(node, 90, [{ node: 3, incarnation: NEW, index: 50 }]);
    expect([stands(node), winsWithN3(node)]).toEqual([true, false]);
  });

  test('admits the directory that its old log named, until a report shows that the entry was lost', () => {
    const node = restarted(jumped([replacing(3, NEW, 2)]), NEW);
    report(node, 90);
    expect([node.meet(3, NEW) === undefined, node.meet(3, OLD), winsWithN3(node)]).toEqual([false, undefined, true]);
  });

  test.each([
    ['is its snapshot’s', 1, 2],
    ['is of another term', 2, 1],
  ])(
    'gets the report from a peer that has stored an entry, not known to be committed, which %s',
    (_, term, through) => {
      const lastReport = ({ sent }: Follower) =>
        sent.flatMap((one) => (typeof one !== 'string' && one.kind === 'self' ? [one.directories] : [])).at(-1);
      expect(lastReport(jumped())?.gap).toEqual({ index: 90, term: 1 });
      const peer = following([entry(2, 1, 'b')]);
      peer.receiveBytes(3, encodeSelfReport(1000, true, { through: 0, namings: [], gap: { index: 2, term } }), []);
      peer.clock.pass(ELECTIONS_MS);
      expect(lastReport(peer)?.through).toBe(through);
    },
  );
});
