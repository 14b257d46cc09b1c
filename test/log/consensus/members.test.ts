// Changes of members through a whole Consensus: nodes that join, learners, removals, and handovers.
import { describe, expect, test } from 'vitest';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import type { MemberChange } from '../../../src/base/interfaces/link.ts';
import { CONFIGURATIONS } from '../../../src/log/consensus/member-news.ts';
import { encodeConfigurationNews } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import {
  acknowledge,
  afterPowerLoss,
  configurationOf,
  elect,
  following,
  hasStopped,
  keepLeading,
  LEADER,
  leading,
  members,
  NEW,
  NEWER,
  OLD,
  propose,
  sentKind,
  statusOf,
  told,
  VERSION,
} from './situations.ts';

const change = (node: Follower, wanted: MemberChange): void =>
  node.fromEngine({ type: 'change-members', id: 1, change: wanted });

/** Lets the leader's followers keep up for a while. */
function settle(node: Follower, ids: readonly number[] = [2, 3]): void {
  for (let i = 0; i < 6 && node.consensus.raft.role === 'leader'; i++) {
    acknowledge(node, ids);
    keepLeading(node, 50, ids);
  }
}

const inquire = (node: Follower, name: string, joins: boolean) =>
  node.consensus.inquire(
    { from: { name, host: name, peerPort: 9, clientPort: 9 }, incarnation: NEW, wish: 'look' },
    joins,
  )!;

function withRoom(): Follower {
  const node = leading();
  change(node, { kind: 'resize', size: 4 });
  settle(node);
  return node;
}

function besideWitness(): Follower {
  const node = new Follower();
  node.meet(2, LEADER, false, VERSION);
  node.meet(3, incarnationFrom(OLD, false), false, VERSION);
  elect(node);
  return node;
}

describe('a node that starts', () => {
  test('hears who leads, and which directory the log names for it', () => {
    expect(inquire(leading(), 'n3', false)).toMatchObject({ leads: true, askerIncarnation: OLD, refusal: '' });
    expect(inquire(leading(), 'n9', false)).toMatchObject({ askerIncarnation: '' });
    expect(inquire(following(), 'n4', true)).toMatchObject({ leads: false, refusal: '' });
  });

  test('finds no leader in one whose disk is full', () => {
    const node = leading();
    node.store.waitsForRoom = 'ENOSPC';
    node.clock.pass(50);
    expect(inquire(node, 'n3', false).leads).toBe(false);
  });

  test('is added only if it asks, under its directory, and is named a member once that is committed', () => {
    const node = withRoom();
    inquire(node, 'n4', false);
    expect(node.consensus.raft.configuration.learners).toEqual([]);
    expect(inquire(node, 'n4', true).committed.configuration.learners).toEqual([]);
    expect([node.peers, inquire(node, 'n4', true).refusal]).toEqual([
      [2, 3, 4],
      'a change of this member is under way',
    ]);
    settle(node);
    expect(inquire(node, 'n4', false)).toMatchObject({
      committed: { configuration: { learners: [4] } },
      askerIncarnation: NEW,
    });
    expect(told(node, 'versions').at(-1)?.others.at(-1)).toMatchObject({ id: 4, isLearner: true });
  });

  test('is not added beyond the size', () => {
    expect(inquire(leading(), 'n4', true).refusal).toMatch(/no room/);
  });
});

describe('[learner-caught-up] a learner that has the whole log', () => {
  function learning(): Follower {
    const node = withRoom();
    inquire(node, 'n4', true);
    settle(node);
    return node;
  }
  const roleOfN4 = (node: Follower) => statusOf(node).members[3]?.role;

  test('becomes a voter', () => {
    const node = learning();
    node.meet(4, NEW, false, VERSION);
    settle(node, [2, 3, 4]);
    expect([roleOfN4(node), node.consensus.raft.configuration.learners]).toEqual(['voter', []]);
  });

  test.each([NEW, NEWER])('stays a learner while it rejoins', (incarnation) => {
    const node = learning();
    node.meet(4, incarnation, true, VERSION);
    settle(node, [2, 3, 4]);
    expect(roleOfN4(node)).toBe('learner');
  });
});

test('a single member has the log name its directory once it has company', () => {
  const node = leading(1);
  expect(inquire(node, 'n1', false).askerIncarnation).toBe('');
  change(node, { kind: 'add', name: 'n2', host: 'n2', peerPort: 9, clientPort: 9 });
  node.clock.pass(100);
  expect(inquire(node, 'n1', false).askerIncarnation).not.toBe('');
});

describe('[removal-committed] a removal', () => {
  test('stops this node once it is committed, and again at the next start', () => {
    const node = following([members(2, [2, 3], 3)]);
    expect(hasStopped(node)).toBe(false);
    node.append(2, 1, 2, 1, [entry(3, 1, 'b')], 2);
    for (const each of [node, afterPowerLoss(node)]) expect(told(each, 'stopped')[0]?.reason).toMatch(/^entry 2 /);
  });

  test('stops this node when a peer reports it, but not by a report that is out of date', () => {
    const node = following([members(2, [1, 2, 3], 3)]);
    node.append(2, 1, 2, 1, [], 2);
    const reportAt = (index: number): boolean => {
      node.receiveBytes(2, encodeConfigurationNews({ index, configuration: configurationOf([2, 3], 3) }), []);
      return hasStopped(node);
    };
    expect([reportAt(1), reportAt(2), reportAt(3)]).toEqual([false, false, true]);
  });

  test('is told to the removed member once it is committed, and ends its connection a moment later', () => {
    const calls: number[][] = [];
    const node = following([members(2, [1, 2], 3)], { onMembers: ({ voters }) => calls.push([...voters]) });
    expect([node.meet(3, OLD), sentKind(node, 'configuration'), calls]).toEqual([undefined, [], []]);
    node.append(2, 1, 2, 1, [], 2);
    expect(sentKind(node, 'configuration')).toMatchObject([{ to: 3, at: { index: 2 } }]);
    expect([node.meet(3, OLD)?.code, node.peers, calls]).toEqual(['removed', [2, 3], [[1, 2]]]);
    node.clock.pass(3100);
    expect([node.peers, told(node, 'members').at(-1)?.members.length]).toEqual([[2], 2]);
  });

  test('is answered once both of its entries are committed', () => {
    const node = leading();
    change(node, { kind: 'remove', name: 'n3' });
    node.clock.pass(1);
    acknowledge(node, [2]);
    expect(told(node, 'members-changed')).toEqual([]);
    settle(node, [2]);
    expect(told(node, 'members-changed')).toEqual([{ type: 'members-changed', id: 1, error: undefined }]);
  });

  test('is not reported as done if another leader has committed another change in its place', () => {
    const node = leading();
    const { lastIndex } = node.consensus.raft;
    change(node, { kind: 'remove', name: 'n3' });
    node.append(3, 2, lastIndex, 1, [members(lastIndex + 1, [1, 3], 3, 2)], lastIndex + 1);
    expect(told(node, 'members-changed')).toMatchObject([{ error: expect.stringMatching(/unknown/) as string }]);
  });
});

test('[unknown-is-not-removed] a node connects with new members, and with those that only a peer has told of', () => {
  const node = following([members(2, [1, 2, 3, 4], 4)]);
  expect([node.peers, node.meet(4, NEW), node.meet(5, NEWER)]).toEqual([[2, 3, 4], undefined, undefined]);
  node.receiveBytes(2, encodeConfigurationNews({ index: 3, configuration: configurationOf([1, 2, 3, 5], 5) }), []);
  expect([node.peers.includes(5), node.meet(4, NEW)?.code]).toEqual([true, 'removed']);
  node.append(2, 1, 2, 1, [members(3, [1, 2, 3, 5], 5), members(4, [1, 2, 3], 5)], 4);
  expect(node.meet(5, NEWER)?.code).toBe('removed');
});

test('a node does not start with members that it cannot read', () => {
  const meta = new Map([[CONFIGURATIONS, Buffer.from('[{"index":1}]')]]);
  expect(() => new Follower(undefined, (store) => store.append({ entries: [], meta }, () => undefined))).toThrow(
    /cannot read the membership/,
  );
});

test.each<[string, (node: Follower) => void]>([
  ['is being replaced', (node) => (node.meet(3, NEW, true, VERSION), acknowledge(node, [3]))],
  ['has only just connected again', (node) => (node.disconnect(3), node.meet(3, OLD, false, VERSION))],
])('[change-keeps-majority] a member is not removed while the only other follower %s', (_, happens) => {
  const node = leading();
  happens(node);
  change(node, { kind: 'remove', name: 'n2' });
  expect(told(node, 'members-changed')[0]?.error).toMatch(/no majority/);
});

describe('the size of a cluster', () => {
  test('[change-keeps-majority] leaves two members with data beside a witness', () => {
    const node = besideWitness();
    for (const size of [2, 3]) change(node, { kind: 'resize', size });
    expect(told(node, 'members-changed').map(({ error }) => error)).toEqual([
      expect.stringMatching(/from 3 to/),
      undefined,
    ]);
  });

  test('is not reported as set by a follower, whose log may be stale', () => {
    const node = following();
    change(node, { kind: 'resize', size: 3 });
    expect(told(node, 'members-changed')[0]?.error).toBe('this node is not the leader');
  });

  test('is reached by a leader that is beyond it through a handover, after its clients were sent away', () => {
    const configuration = configurationOf([1, 2, 3], 3);
    const last = configuration.members.map((member) => (member.id === 1 ? { ...member, name: 'n9' } : member));
    const node = leading(3, { configuration: { ...configuration, members: last }, leaveMs: 500 });
    node.sayReady(3);
    change(node, { kind: 'resize', size: 2 });
    settle(node);
    expect([told(node, 'surplus'), node.sentOf(MessageType.timeoutNow)]).toEqual([
      [{ type: 'surplus', isSurplus: true }],
      [],
    ]);
    keepLeading(node, 200);
    expect([node.sentOf(MessageType.timeoutNow)[0]?.to, node.consensus.raft.configuration.voters]).toEqual([
      3,
      [1, 2, 3],
    ]);
  });
});

describe('a handover', () => {
  const transfer = (node: Follower, target: number): void => node.fromEngine({ type: 'transfer', id: 1, target });

  test.each<[string, () => Follower, number, RegExp]>([
    ['by a follower', () => following(), 3, /not the leader/],
    ['without another member', () => leading(1), 0, /no other member is connected/],
    ['to a witness', besideWitness, 3, /log only/],
    ['to the leader itself', () => leading(), 1, /cannot take over/],
  ])('is refused %s', (_, make, target, error) => {
    const node = make();
    transfer(node, target);
    expect(told(node, 'transferred')[0]?.error).toMatch(error);
  });

  test.each([
    [true, undefined],
    [false, 'the target did not take over in time'],
  ])('is reported as done only if the term has ended: %s', (takesOver, error) => {
    const node = leading();
    node.sayReady(3);
    transfer(node, 0);
    if (takesOver) node.receive(MessageType.heartbeat, 3, { term: 2 });
    else keepLeading(node, 1100);
    expect([node.sentOf(MessageType.timeoutNow)[0]?.to, told(node, 'transferred')]).toMatchObject([3, [{ error }]]);
  });

  test.each<[string, (node: Follower) => void]>([
    ['is not connected', (node) => node.lose(2)],
    ['is being replaced', (node) => node.meet(2, NEW, true, VERSION)],
    ['has less of the log', (node) => (propose(node, 1), acknowledge(node, [3]))],
  ])('at a stop passes over a member that %s', (_, happens) => {
    const node = leading();
    happens(node);
    node.fromEngine({ type: 'shutdown' });
    expect(node.consensus.raft.status().transferee).toBe(3);
  });
});
