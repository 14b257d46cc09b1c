// The limit of the log on disk, in consensus: what is said, and when the engine is told to refuse writes.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import type { ConsensusMessage, EngineMessage } from '../../../src/base/interfaces/link.ts';
import { MiB } from '../../../src/base/limits.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

const LIMIT = 100 * MiB;

function alone(bytesMax: number) {
  const node = new Follower(['n1'], () => undefined, { logDiskBytesMax: bytesMax });
  node.clock.pass(100);
  return node;
}

const size = (node: Follower, bytes: number): void => {
  node.store.size = bytes;
  node.clock.pass(100);
};
const rooms = (node: Follower): boolean[] =>
  node.reported.flatMap(({ message }) => (message.type === 'log-room' ? [message.isFull] : []));
const said = (node: Follower): string[] =>
  node.lines.splice(0).flatMap((line) => /^the log [^{]*log-disk-bytes-max[^{]*(?= )/.exec(line) ?? []);

test('[limit-lifts] warned of at 75 %, reached, and left again by itself', () => {
  const node = alone(LIMIT);
  size(node, 74 * MiB);
  expect([rooms(node), said(node)]).toEqual([[], []]);
  size(node, 75 * MiB);
  size(node, 90 * MiB);
  expect([rooms(node), said(node)]).toEqual([
    [],
    ['the log is close to log-disk-bytes-max, at which writes are refused'],
  ]);
  size(node, 100 * MiB);
  size(node, 120 * MiB);
  expect([rooms(node), said(node)]).toEqual([
    [true],
    ['the log has reached log-disk-bytes-max: writes are refused until it can be compacted'],
  ]);
  size(node, 84 * MiB);
  expect([rooms(node), said(node)]).toEqual([
    [true, false],
    ['the log is below log-disk-bytes-max again: writes are accepted'],
  ]);
  size(node, 50 * MiB);
  size(node, 90 * MiB);
  expect(said(node)).toEqual(['the log is close to log-disk-bytes-max, at which writes are refused']);
});

test('[limit-lifts] the limit can be raised, lowered and taken away while the node runs', () => {
  const node = alone(0);
  size(node, 500 * MiB);
  expect(rooms(node)).toEqual([]);
  node.fromEngine({ type: 'limit-log', bytes: LIMIT });
  expect(rooms(node)).toEqual([true]);
  node.fromEngine({ type: 'limit-log', bytes: 1000 * MiB });
  expect(rooms(node)).toEqual([true, false]);
  node.fromEngine({ type: 'limit-log', bytes: 500 * MiB });
  node.fromEngine({ type: 'limit-log', bytes: 0 });
  expect(rooms(node)).toEqual([true, false, true, false]);
});

test('[follower-ignores-limit] a follower goes on taking what its leader sends, and says so', () => {
  const node = new Follower(['n1', 'n2', 'n3'], () => undefined, { logDiskBytesMax: LIMIT });
  size(node, 150 * MiB);
  expect(said(node)).toEqual([
    'the log of this follower has reached log-disk-bytes-max: it keeps replicating, but would refuse writes as leader',
  ]);
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 0);
  expect(node.sentOf(MessageType.appendResponse)).toMatchObject([{ index: 1, reject: false }]);
});

test('the state of the log tells what it waits for', () => {
  const node = alone(LIMIT);
  size(node, 100 * MiB);
  node.fromEngine({ type: 'status', id: 1 });
  const status = node.reported.map(({ message }) => message).find((message) => message.type === 'status');
  expect(status).toMatchObject({
    log: { bytes: 100 * MiB, bytesMax: LIMIT, isFull: true, heldBy: 0, heldAt: 0, heldEntries: node.store.lastIndex },
  });
});

test('[full-is-paused] a node whose disk is full is away until there is room, then goes on by itself', () => {
  const node = alone(0);
  const news = (): unknown[] =>
    node.reported.splice(0).flatMap(({ message }): unknown[] => {
      if (message.type === 'state') return [[message.role, message.leader]];
      return message.type === 'log-failed'
        ? [[message.reason, message.isLasting]]
        : ['log-mended', 'refused'].includes(message.type)
          ? [message.type]
          : [];
    });
  expect(news().at(-1)).toEqual(['leader', 1]);
  const propose = (id: number): void => {
    node.fromEngine({
      type: 'propose',
      id,
      term: node.consensus.raft.term,
      entry: makeEntry(EntryKind.noop, 1, 0, 1, new Uint8Array(0)),
    });
    node.clock.pass(100);
  };
  node.store.waitsForRoom = 'ENOSPC';
  node.clock.pass(100);
  expect(news()).toEqual([
    ['follower', 0],
    ['ENOSPC', false],
  ]);
  propose(1);
  expect(news()).toEqual(['refused']);
  node.store.waitsForRoom = undefined;
  node.clock.pass(100);
  expect(news()).toEqual(['log-mended', ['leader', 1]]);
  const { lastIndex } = node.store;
  propose(2);
  expect([news(), node.store.lastIndex]).toEqual([[], lastIndex + 1]);
});

test('[full-is-paused] a follower whose disk is full hears nothing of its leader, and votes for nobody', () => {
  const node = new Follower();
  node.append(2, 1, 0, 0, [], 0);
  node.store.waitsForRoom = 'ENOSPC';
  node.clock.pass(100);
  node.sent.length = 0;
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 0);
  node.clock.pass(5000);
  expect([node.store.lastIndex, node.sent]).toEqual([0, []]);
  node.store.waitsForRoom = undefined;
  node.clock.pass(100);
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 0);
  expect(node.store.lastIndex).toBe(1);
});

test.each<[EngineMessage, ConsensusMessage['type']]>([
  [{ type: 'forward', id: 7, leader: 2, term: 1, count: 1, records: new Uint8Array(1) }, 'forward-failed'],
  [{ type: 'read-index', id: 7 }, 'read-failed'],
  [{ type: 'transfer', id: 7, target: 2 }, 'transferred'],
  [{ type: 'change-members', id: 7, change: { kind: 'remove', name: 'n3' } }, 'members-changed'],
])('[full-is-paused] a node whose disk is full fails request %# at once, and asks no peer', (request, type) => {
  const node = new Follower();
  node.connect(2);
  node.append(2, 1, 0, 0, [], 0);
  node.store.waitsForRoom = 'ENOSPC';
  node.clock.pass(100);
  node.sent.length = node.reported.length = 0;
  node.fromEngine(request);
  expect([node.reported, node.sent]).toMatchObject([[{ message: { type, id: 7 } }], []]);
});
