// Who is let in, which directories the leader logs, and what peers and the engine are told of them.
import { describe, expect, test } from 'vitest';
import { EntryKind } from '../../../src/base/entry.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import { decodeIncarnationChange, type Naming } from '../../../src/log/consensus/incarnations.ts';
import { encodeMember, encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import {
  acknowledge,
  afterPowerLoss,
  configurationOf,
  directoryOf,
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
  OWN,
  propose,
  replacing,
  sentKind,
  stands,
  statusOf,
  told,
  VERSION,
  votes,
} from './situations.ts';

const witness = (incarnation: string): string => incarnationFrom(incarnation, false);

/** Returns the entries of the log that name directories. */
const changes = ({ store }: Follower) =>
  store.entries.flatMap((bytes) =>
    entryOf(bytes).kind === EntryKind.membership ? (decodeIncarnationChange(bytes) ?? []) : [],
  );

const report = (node: Follower, through: number, namings: readonly Naming[] = []): void =>
  node.receiveBytes(2, encodeSelfReport(1000, true, { through, namings }), []);

function lastReport(node: Follower) {
  node.meet(2, LEADER, false, VERSION);
  return sentKind(node, 'self').at(-1)!.directories;
}

const jump = (node: Follower, index: number, term = 1): void =>
  node.fromEngine({ type: 'restored', base: { index, term, timeMs: 0 }, configuration: undefined });

describe('a peer is refused', () => {
  test('if its release cannot run the log', () => {
    const node = following();
    node.fromEngine({ type: 'log-version', version: VERSION });
    expect([node.meet(3, OLD, false, VERSION - 1)?.code, node.meet(3, OLD, false, VERSION)]).toEqual([
      'old-release',
      undefined,
    ]);
  });

  test('if it comes back as a witness, and one member with data would be left', () => {
    const node = new Follower();
    node.meet(2, witness(LEADER), false, VERSION);
    node.meet(3, OLD, false, VERSION);
    const codeOf = (id: number, incarnation: string) => node.meet(id, incarnation, true, VERSION)?.code;
    expect([codeOf(3, witness(NEW)), codeOf(3, NEW), codeOf(2, witness(NEW))]).toEqual([
      'too-few-with-data',
      undefined,
      undefined,
    ]);
    expect(following().meet(3, witness(NEW), true, VERSION)).toBeUndefined();
  });

  test('with one line in the log for a minute of attempts', () => {
    const node = following();
    for (let i = 0; i < 3; i++) node.meet(3, NEW);
    expect(node.lines.filter((line) => line.startsWith('a peer is refused'))).toHaveLength(1);
  });
});

test('a message that cannot be read is logged, and changes nothing', () => {
  const node = following();
  node.receiveBytes(2, Uint8Array.of(0xc1), []);
  expect([node.lines.at(-1), node.consensus.raft.leader]).toEqual([expect.stringMatching(/cannot be read/), 2]);
});

test('the engine hears that a member holds the machine version back', () => {
  const node = following();
  node.events.connected({ nodeId: 3, incarnation: OLD, rejoining: false, machineVersion: VERSION, holdsVersion: true });
  expect(
    told(node, 'versions')
      .at(-1)
      ?.others.map(({ holdsVersion }) => holdsVersion),
  ).toEqual([undefined, true]);
});

test('a witness that is not connected is still known as one', () => {
  const node = new Follower();
  node.meet(3, witness(OLD), false, VERSION);
  node.disconnect(3);
  expect([2, 3].map((id) => node.consensus.raft.hasData(id))).toEqual([true, false]);
});

test('each founder is known by its own directory', () => {
  const founders = [2, 3].map((id) => ({ id, incarnation: directoryOf(id) }));
  const node = new Follower(undefined, undefined, { founders });
  expect([node.meet(3, LEADER)?.code, node.meet(3, OLD)]).toEqual(['other-directory', undefined]);
});

describe('a leader', () => {
  test('has the log name each directory once, its own too', () => {
    const node = leading();
    node.meet(3, OLD, false, VERSION);
    node.receive(MessageType.heartbeat, 2, { term: 2 });
    elect(node);
    expect(changes(node)).toEqual([2, 3, 1].map((id) => ({ op: 'pin', node: id, incarnation: directoryOf(id) })));
  });

  test('names a directory when it connects, and again in a later term if the entry was overwritten', () => {
    const node = new Follower();
    node.meet(2, LEADER, false, VERSION);
    elect(node, [2]);
    const { lastIndex } = node.consensus.raft;
    node.meet(3, OLD, false, VERSION);
    expect(changes(node).at(-1)).toMatchObject({ node: 3 });
    node.append(2, 2, lastIndex, 1, [entry(lastIndex + 1, 2, 'b')], lastIndex);
    expect(changes(node).at(-1)).toMatchObject({ node: 1 });
    elect(node);
    expect(changes(node).at(-1)).toMatchObject({ node: 3 });
  });

  test.each([
    ['a member with data', OLD, {}],
    ['a witness', witness(OLD), { wasLogOnly: true }],
  ])('replaces the directory of %s by one entry, and says which it was', (_, before, fields) => {
    const node = new Follower();
    node.meet(2, LEADER, false, VERSION);
    node.meet(3, before, false, VERSION);
    elect(node);
    node.meet(3, NEW, true, VERSION);
    keepLeading(node, 200);
    expect(changes(node).slice(3)).toEqual([{ op: 'replace', node: 3, incarnation: NEW, ...fields }]);
  });

  test('[one-directory-counts] counts the new directory, and tells it so, once the others have committed the entry', () => {
    const node = leading();
    const { raft } = node.consensus;
    node.meet(3, NEW, true, VERSION);
    const readmissions = () =>
      sentKind(node, 'member').filter(({ incarnation, to }) => incarnation === NEW && to === 3);
    keepLeading(node, 100);
    acknowledge(node, [3]);
    expect([raft.isMuted(3), raft.commit, readmissions()]).toEqual([true, raft.lastIndex - 1, []]);
    acknowledge(node, [2]);
    keepLeading(node, 50);
    expect([raft.isMuted(3), readmissions().at(-1)?.index]).toEqual([false, raft.lastIndex]);
  });

  test('[nothing-inherited] forgets what a member had acknowledged when it comes with another directory', () => {
    const node = leading();
    node.disconnect(2);
    node.meet(3, NEW, true, VERSION);
    expect(statusOf(node).members[2]?.match).toBe(0);
  });

  test('keeps the acknowledgements of a directory that only connects again', () => {
    const node = leading();
    node.meet(3, OLD, false, VERSION);
    expect(statusOf(node).members[2]?.match).toBe(node.consensus.raft.lastIndex);
  });

  test('[replace-with-majority] counts no member that is being replaced among those that could commit', () => {
    const node = leading(5);
    node.disconnect(5);
    for (const [id, incarnation] of [[3, NEW] as const, [4, NEWER] as const]) node.meet(id, incarnation, true, VERSION);
    keepLeading(node, 100, [2]);
    expect(changes(node).flatMap(({ op, node: id }) => (op === 'replace' ? id : []))).toEqual([3]);
  });

  test('[replace-with-majority] does not count the member itself, which still counts with its old directory', () => {
    const node = leading();
    node.disconnect(2);
    node.meet(3, OLD, true, VERSION);
    expect(changes(node).filter(({ op }) => op === 'replace')).toEqual([]);
  });

  test('does not rejoin because another member has lost entries', () => {
    const node = leading();
    const { raft } = node.consensus;
    for (let i = 0; i < 40 && !raft.isMuted(3); i++) {
      keepLeading(node, 50);
      propose(node, i);
      const { index, context } = node.sentOf(MessageType.append).findLast(({ to }) => to === 3)!;
      node.receive(MessageType.appendResponse, 3, { term: 1, index, context, reject: true });
    }
    expect([raft.isMuted(3), raft.role, statusOf(node).members[2]?.rejoining]).toEqual([true, 'leader', true]);
  });
});

test('the engine hears of the versions of the members at each change, and only then', () => {
  const node = following();
  const before = told(node, 'versions').length;
  node.lose(3);
  expect(told(node, 'versions').at(-1)?.others).toEqual([
    { id: 2, name: 'n2', machineVersion: VERSION, hasData: true },
    { id: 3, name: 'n3', machineVersion: 0, hasData: true },
  ]);
  node.clock.pass(100);
  node.meet(3, OLD, false, VERSION - 1);
  expect(told(node, 'versions').slice(before + 1)).toMatchObject([{ others: [{}, { machineVersion: VERSION - 1 }] }]);
});

test.each([
  ['a term', { term: 1, vote: 0, commit: 0 }, 0],
  ['nothing', { term: 0, vote: 0, commit: 0 }, 1],
])(
  'a node that starts with %s on its disk votes at once only if it can have promised nothing',
  (_, hardState, count) => {
    const node = new Follower(undefined, (store) => (store.hardState = hardState));
    node.receive(MessageType.vote, 3, { term: 2 });
    expect(node.sentOf(MessageType.voteResponse)).toHaveLength(count);
  },
);

test('a candidate that has missed a replacement is told of it when it asks for a pre-vote', () => {
  const node = following();
  node.receiveBytes(2, encodeMember(2, LEADER, 1), []);
  node.wire.length = 0;
  node.receive(MessageType.preVote, 3, { term: 2 });
  expect(sentKind(node, 'member')).toMatchObject([{ to: 3, node: 2, index: 1 }]);
});

describe('[pending-stored] entries that are not known to be committed', () => {
  test('are all remembered over a snapshot and a restart', () => {
    const node = following([replacing(3, NEW, 2), replacing(3, NEWER, 3)]);
    jump(node, 3, 2);
    const next = afterPowerLoss(node);
    expect([next.meet(3, NEW), next.meet(3, NEWER), next.meet(3, OLD)]).toEqual([undefined, undefined, undefined]);
    expect(next.consensus.raft.isMuted(3)).toBe(true);
  });

  test('go if they lie beyond the snapshot that replaces the log', () => {
    const node = following([entry(2, 1, 'b'), replacing(3, NEW, 3)]);
    jump(node, 2, 2);
    expect([node.meet(3, NEW)?.code, node.consensus.raft.isMuted(3)]).toEqual(['other-directory', false]);
  });

  test.each([
    ['the first entry of the log', 1],
    ['the last entry of the log', 2],
  ])('are found at %s if an earlier release has not listed them', (_, index) => {
    const node = new Follower(undefined, (store) => {
      const entries = [1, 2].map((at) => (at === index ? replacing(3, NEW, at) : entry(at, 1, 'a')).bytes);
      const meta = new Map([['pin:3', Buffer.from(OLD)]]);
      store.append({ entries, hardState: { term: 1, vote: 0, commit: 0 }, meta }, () => undefined);
    });
    node.meet(3, OLD);
    expect([node.consensus.raft.isMuted(3), stands(node)]).toEqual([true, true]);
  });

  test('are found behind the commit index on disk, which may have run ahead of the registration', () => {
    const node = following([replacing(3, NEW, 2)]);
    node.store.hardState = { ...node.store.hardState, commit: 2 };
    expect(afterPowerLoss(node).meet(3, OLD)?.code).toBe('replaced');
  });

  test('go if an earlier release has shortened the log since', () => {
    const node = following([replacing(3, NEW, 2)]);
    node.store.entries.pop();
    expect(afterPowerLoss(node).meet(3, NEW)?.code).toBe('other-directory');
  });

  test('stay although a snapshot’s gap before them is closed', () => {
    const node = following();
    jump(node, 90);
    node.append(2, 1, 90, 1, [replacing(3, NEW, 91)], 90);
    report(node, 90);
    expect(node.consensus.raft.isMuted(3)).toBe(true);
  });
});

describe('[gap-bars] a gap', () => {
  test('stays closed after a restart', () => {
    const node = following();
    jump(node, 90);
    report(node, 90);
    expect(stands(afterPowerLoss(node))).toBe(true);
  });

  test('does not open if a report has covered the snapshot before, whatever older report follows', () => {
    const node = following();
    for (const through of [90, 5]) report(node, through);
    jump(node, 90);
    expect(stands(node)).toBe(true);
  });

  test('does not bar a single voter, which has nobody to ask', () => {
    const node = new Follower(['n1'], (store) => {
      store.append({ entries: [], meta: new Map([['directories-gap', Buffer.from('5')]]) }, () => undefined);
    });
    node.clock.pass(10);
    expect(node.consensus.raft.role).toBe('leader');
  });

  test('keeps a node from vouching for the entries that it has skipped, and from registering one in it', () => {
    const node = following([replacing(3, NEW, 2)]);
    jump(node, 2, 2);
    node.append(2, 2, 2, 2, [entry(3, 2, 'b')], 3);
    expect(lastReport(node)).toEqual({ through: 1, namings: [], gap: { index: 2, term: 2 } });
    report(node, 2);
    expect([node.meet(3, NEW)?.code, votes(node)]).toEqual(['other-directory', true]);
  });
});

test('a report covers removed members, which an older log may still count, and members that are news', () => {
  const node = following([replacing(3, NEW, 2), members(3, [1, 2], 3)]);
  node.append(2, 1, 3, 1, [], 3);
  const next = afterPowerLoss(node);
  next.append(2, 1, 3, 1, [], 3);
  next.clock.pass(3100);
  next.receiveBytes(2, encodeMember(7, NEWER, 9), []);
  expect(lastReport(next).namings.map(({ node: id }) => id)).toEqual([3, 7]);
});

describe('[majority-replaces] a node keeps its directory', () => {
  const replaced = { code: 'replaced', incarnation: NEW, index: 9, text: '' } as const;

  test('if one of the two peers that refused it has let it in since', () => {
    const node = following([], { onReplaced: () => undefined });
    node.refusedBy(2, replaced);
    node.meet(2, LEADER);
    node.refusedBy(3, replaced);
    expect(hasStopped(node)).toBe(false);
  });

  test('after one refusal, although it has the highest id', () => {
    const node = new Follower(undefined, undefined, {
      configuration: { ...configurationOf([1, 2, 3], 3), lastId: 1 },
      onReplaced: () => undefined,
    });
    node.refusedBy(2, replaced);
    expect(hasStopped(node)).toBe(false);
  });

  test('while a later entry in its log would take that directory in again', () => {
    const node = following([replacing(1, NEW, 2), replacing(1, OWN, 3)], { onReplaced: () => undefined });
    node.append(2, 1, 3, 1, [], 2);
    expect([hasStopped(node), stands(node)]).toEqual([false, false]);
  });
});
