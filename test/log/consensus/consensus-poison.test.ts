// The part of Consensus in decisions on poison records: what it stores, delivers and passes on. poison-records.test.ts
// has the decisions themselves.
import { describe, expect, test } from 'vitest';
import { ENTRY_HEADER_BYTES, EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { RECORD_HEADER_BYTES, REFUSED_KIND } from '../../../src/base/record-envelope.ts';
import { encodePoisonMessage } from '../../../src/log/consensus/peer-message.ts';
import { RecordStatus } from '../../../src/log/consensus/poison-records.ts';
import { encodeRefusal } from '../../../src/log/consensus/poison-refusals.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { Group, type Member } from './poison-group.ts';
import {
  acknowledge,
  afterPowerLoss,
  delivered,
  directoryOf,
  elect,
  following,
  keepLeading,
  leading,
  members,
  NEW,
  OLD,
  replacing,
  sealed,
  sentKind,
  statusOf,
  told,
  VERSION,
} from './situations.ts';

const FATAL = { index: 2, record: 0 };

/** Returns an unsealed entry with one command. */
function command(...args: string[]): Uint8Array {
  const payload = `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
  const record = Buffer.concat([Buffer.alloc(RECORD_HEADER_BYTES), Buffer.from(payload)]);
  record.writeUInt32LE(record.length);
  record[4] = 1;
  return makeEntry(EntryKind.commands, VERSION, 1, 0, record);
}

const poison = (...args: string[]) => sealed(command(...args), FATAL.index);
const refusal = (index: number) => sealed(encodeRefusal(FATAL, 0), index);

/** Returns a member whose process the record has ended. */
function crashed(): Member {
  const member = new Group(3).member(1);
  member.endsAt(FATAL);
  return member;
}

const isRefused = (node: Follower, index: number): boolean | undefined =>
  told(node, 'committed')
    .flatMap(({ entries }) => entries)
    .filter((one) => one.index === index)
    .map(({ bytes }) => bytes[ENTRY_HEADER_BYTES + 4] === REFUSED_KIND)[0];

test('after a reboot a node asks its leader for one read index, of which its engine hears nothing', () => {
  const member = new Group(3).member(1);
  member.reboots(0);
  const { marks } = member;
  const node = new Follower(undefined, undefined, { marks });
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 1);
  for (const reject of [true, false]) {
    node.clock.pass(100);
    const { context } = node.sentOf(MessageType.readIndex).at(-1)!;
    node.receive(MessageType.readIndexResponse, 2, { term: 1, context, index: 7, reject });
  }
  node.clock.pass(200);
  expect([7, 8].map((index) => marks.mayBeKnown({ index, record: 0 }))).toEqual([true, false]);
  expect(node.sentOf(MessageType.readIndex)).toMatchObject([{ to: 2 }, { to: 2 }]);
  expect([told(node, 'read-state'), told(node, 'read-failed')]).toEqual([[], []]);
});

test('[stopped-delivers-nothing] a node that the record has ended stops before it, and says so', () => {
  const node = following([poison('SET', 'a', 'b'), entry(3, 1, 'c')], { marks: crashed().marks });
  node.append(2, 1, 3, 1, [], 3);
  node.clock.pass(300);
  expect([delivered(node), sentKind(node, 'poison').at(-1)]).toMatchObject([[1], { to: 2, message: FATAL }]);
  expect(statusOf(node).poison).toMatchObject({ at: FATAL, isStopped: true, command: { command: 'set' } });
});

describe('[refusal-settled] a refusal', () => {
  function refusing(): Follower {
    const node = following([poison('SET', 'a', 'b')], { marks: new Group(3).member(1).marks });
    node.store.stall();
    node.append(2, 1, 2, 1, [refusal(3)], 2);
    return node;
  }

  test('counts only once it is on this disk, although it is committed', () => {
    const node = refusing();
    node.append(2, 1, 3, 1, [], 3);
    node.clock.pass(300);
    expect(delivered(node)).toEqual([1]);
    node.store.resume();
    node.clock.pass(300);
    expect([delivered(node), isRefused(node, 2)]).toEqual([[1, 2, 3], true]);
  });

  test('counts only once it is committed, although it is on this disk', () => {
    const node = refusing();
    node.store.resume();
    node.receive(MessageType.heartbeat, 2, { term: 1, commit: 2 });
    expect(delivered(node)).toEqual([1]);
    node.append(3, 2, 2, 1, [entry(3, 2, 'c')], 3);
    expect([delivered(node), isRefused(node, 2)]).toEqual([[1, 2, 3], false]);
  });

  test('is stored in the write of its entry, and the engine hears of it at each start', () => {
    const node = refusing();
    node.store.syncOne();
    const next = afterPowerLoss(node, { marks: new Group(3).member(1).marks });
    next.append(2, 1, 3, 1, [], 3);
    expect(isRefused(next, 2)).toBe(true);
    for (const each of [node, next]) expect(told(each, 'refused-records').at(-1)?.records).toHaveLength(1);
  });

  test('is forgotten with a log that a snapshot replaces', () => {
    const node = refusing();
    node.store.resume();
    node.fromEngine({ type: 'restored', base: { index: 9, term: 1, timeMs: 0 }, configuration: undefined });
    expect(statusOf(afterPowerLoss(node)).poison.refused).toBe(0);
  });
});

test('[refused-for-all-readers] the engine gets the refused form of its own proposal, not the bytes that it has kept', () => {
  const node = leading(3, { marks: new Group(3).member(1).marks });
  node.fromEngine({ type: 'propose', id: 7, term: 1, entry: command('SET', 'a', 'b') });
  const index = node.consensus.raft.lastIndex;
  node.append(2, 2, index, 1, [sealed(encodeRefusal({ index, record: 0 }, 0), index + 1, 2)], index + 1);
  node.receive(MessageType.heartbeat, 2, { term: 2 });
  expect(isRefused(node, index)).toBe(true);
});

test('a node that passes the record by a snapshot never replays it', () => {
  const member = crashed();
  member.marks.retry();
  member.endsAt(FATAL);
  const node = following([poison('SET', 'a', 'b')], { marks: member.marks });
  node.fromEngine({ type: 'restored', base: { index: 2, term: 1, timeMs: 0 }, configuration: undefined });
  expect(member.marks.skippedIndex).toBe(2);
});

describe('[all-have-promised] a leader that the record has ended, like n2, while n3 has promised to wait', () => {
  interface Case {
    readonly args?: string[];
    readonly later?: ReturnType<typeof entry>[];
    readonly meetN3?: (node: Follower) => void;
    readonly isOrdered?: boolean;
  }

  /** Returns whether the leader refuses the record. */
  function refuses({ args = ['SET', 'a', 'b'], later = [], meetN3, isOrdered = false }: Case): boolean {
    const before = following([poison(...args), ...later]);
    const node = afterPowerLoss(before, { marks: crashed().marks });
    for (const id of [2, 3]) node.meet(id, directoryOf(id), false, VERSION);
    elect(node);
    meetN3?.(node);
    if (isOrdered) {
      keepLeading(node, 300);
      node.fromEngine({ type: 'refuse-record', id: 1, at: FATAL });
      expect(told(node, 'members-changed')).toEqual([{ type: 'members-changed', id: 1, error: undefined }]);
    }
    for (let i = 0; i < 4; i++) {
      keepLeading(node, 250);
      const { round } = sentKind(node, 'poison').at(-1)!.message;
      for (const [from, status] of [[2, RecordStatus.ended] as const, [3, RecordStatus.waits] as const])
        node.receiveBytes(from, encodePoisonMessage({ what: 'status', ...FATAL, status, round }), []);
      acknowledge(node);
    }
    return statusOf(node).poison.refused > 0;
  }

  test.each<[string, Case]>([
    ['by the members', {}],
    ['by an operator, although n3 is down', { meetN3: (node) => node.lose(3), isOrdered: true }],
  ])('has it refused %s', (_, situation) => {
    expect(refuses(situation)).toBe(true);
  });

  test.each<[string, Case]>([
    ['n3 is down', { meetN3: (node) => node.lose(3) }],
    ['n3 rejoins', { meetN3: (node) => node.meet(3, NEW, true, VERSION) }],
    ['n3 has lost its data since', { later: [replacing(3, OLD, 3)] }],
    ['a member has left since', { later: [members(3, [1, 2, 3], 4)] }],
    ['it hands slots over', { args: ['holdfast', 'handover', 'x'] }],
  ])('does not refuse it if %s', (_, situation) => {
    expect(refuses(situation)).toBe(false);
  });
});
