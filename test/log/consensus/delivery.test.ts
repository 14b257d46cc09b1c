// Committed entries on their way to the engine and to observers, and what consensus answers to the engine's requests.
import { describe, expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { heldBytesOf } from '../../../src/base/held-bytes.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { APPLY_WINDOW_BYTES, COMMITTED_MESSAGE_BYTES_MAX, INFLIGHT_BYTES_MAX } from '../../../src/base/limits.ts';
import { encodeEngineMessage, encodeForward, encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { Group } from './poison-group.ts';
import {
  acknowledge,
  delivered,
  following,
  keepLeading,
  LEADER,
  leading,
  members,
  OWN,
  propose,
  replacing,
  sentKind,
  told,
  VERSION,
} from './situations.ts';

const restore = (node: Follower, index: number): void =>
  node.fromEngine({ type: 'restored', base: { index, term: 1, timeMs: 0 }, configuration: undefined });

describe('[in-order] the engine', () => {
  test('gets each entry once it is committed', () => {
    const node = following([entry(2, 1, 'b'), entry(3, 1, 'c')]);
    expect(delivered(node)).toEqual([1]);
    for (const commit of [2, 2, 3]) node.append(2, 1, 3, 1, [], commit);
    expect(delivered(node)).toEqual([1, 2, 3]);
  });

  test.each([
    ['behind the delivered entries', 1, false, [1, 2, 3, 4]],
    ['at the last delivered entry', 2, false, [1, 2, 3, 4]],
    ['beyond the delivered entries', 3, true, [1, 2, 4]],
  ])('takes a snapshot that ends %s only if that gains something', (_, index, accepted, expected) => {
    const node = following([entry(2, 1, 'b'), entry(3, 1, 'c'), entry(4, 1, 'd')]);
    node.append(2, 1, 4, 1, [], 2);
    restore(node, index);
    node.append(2, 1, 4, 1, [], 4);
    expect([told(node, 'installed'), delivered(node)]).toMatchObject([[{ index, accepted }], expected]);
  });

  test('may not drop its data for a snapshot that the log has overtaken', () => {
    const node = following();
    node.receive(MessageType.snapshot, 2, { term: 1, index: 2, logTerm: 1, reference: new Uint8Array(1) });
    expect(told(node, 'restore')).toMatchObject([{ snapshot: { index: 2, term: 1 } }]);
    node.append(2, 1, 1, 1, [entry(2, 1, 'b')], 2);
    node.fromEngine({ type: 'drop', index: 2 });
    expect(told(node, 'may-drop')).toEqual([{ type: 'may-drop', base: undefined }]);
  });

  test('rebuilds dropped data from the entries that it had, if the snapshot fails', () => {
    const node = following([entry(2, 1, 'b')]);
    node.receive(MessageType.snapshot, 2, { term: 1, index: 90, logTerm: 1, reference: new Uint8Array(1) });
    node.fromEngine({ type: 'drop', index: 90 });
    node.append(2, 1, 2, 1, [], 2);
    node.fromEngine({ type: 'restore-failed', index: 90 });
    expect(node.sentOf(MessageType.snapshotResponse).at(-1)).toMatchObject({ index: 90, reject: true });
    node.fromEngine({ type: 'read-again', from: 1 });
    expect(told(node, 'reread').map(({ entries }) => entries.length)).toEqual([1]);
    restore(node, 1);
    expect([told(node, 'installed')[0]?.accepted, delivered(node)]).toEqual([true, [1, 2]]);
  });

  test.each([
    ['a member with data', OWN, APPLY_WINDOW_BYTES],
    ['a witness', incarnationFrom(OWN, false), COMMITTED_MESSAGE_BYTES_MAX],
  ])('gets no more than the window of %s until it has applied some', (_, incarnation, windowBytes) => {
    const node = following([], { incarnation });
    // A negative number leaves one byte of the window, without entries of many megabytes.
    const length = heldBytesOf(entry(1, 1, 'a').bytes);
    node.fromEngine({ type: 'applied', index: 1, bytes: length + 1 - windowBytes });
    for (const index of [2, 3]) node.append(2, 1, index - 1, 1, [entry(index, 1, 'b')], index);
    expect(delivered(node)).toEqual([1, 2]);
    node.fromEngine({ type: 'applied', index: 2, bytes: length });
    expect(delivered(node)).toEqual([1, 2, 3]);
  });

  test('gets no more small entries at once than fit into the window with their objects', () => {
    const node = following([], { incarnation: incarnationFrom(OWN, false) });
    const entries = Array.from({ length: 5000 }, (_, i) => entry(i + 2, 1, 'b'));
    node.append(2, 1, 1, 1, entries, 5001);
    expect(delivered(node).length).toBeGreaterThan(1000);
    expect(delivered(node).length).toBeLessThan(2000);
  });
});

test.each([
  ['its own removal, which is the last', [2, 3], [1, 2]],
  ['the removal of another member, and goes on', [1, 2], [1, 2, 3, 4]],
])('[nothing-after-removal] a node gives its engine %s', (_what, left, expected) => {
  const node = new Follower();
  node.append(2, 1, 0, 0, [entry(1, 1, 'a'), members(2, left, 3), replacing(2, LEADER, 3), entry(4, 1, 'b')], 4);
  expect(delivered(node)).toEqual(expected);
});

test('[applied-for-observers] an observer gets a committed entry only once this node has applied it', () => {
  const member = new Group(3).member(1);
  const node = following([entry(2, 1, 'b'), entry(3, 1, 'c')], { marks: member.marks });
  node.append(2, 1, 3, 1, [], 2);
  expect(node.fetch(1)).toBeUndefined();
  member.applies(2);
  node.fromEngine({ type: 'applied', index: 1, bytes: 0 });
  node.clock.pass(1);
  expect(node.texts()).toEqual(['a']);
  // A process that replays its log may have applied more before its restart than it knows to be committed now.
  member.applies(4);
  expect(node.fetch(1)).toEqual(['a', 'b']);
});

test('a node that has replaced data that differed never replays the entries up to there', () => {
  const { marks } = new Group(3).member(1);
  const node = following([entry(2, 1, 'b'), entry(3, 1, 'c')], { marks });
  restore(node, 2);
  expect(marks.skippedIndex).toBe(0);
  node.fromEngine({ type: 'out', isOut: true });
  node.fromEngine({ type: 'unload' });
  expect([told(node, 'unloaded').length, told(node, 'state').at(-1)?.leader]).toEqual([1, 2]);
  restore(node, 3);
  expect(marks.skippedIndex).toBe(2);
});

describe('a proposal', () => {
  const lastDelivered = (node: Follower) => told(node, 'committed').at(-1)!.entries.at(-1)!;

  test('comes back by its id, without the bytes that the engine has kept', () => {
    const node = leading();
    propose(node, 7);
    node.clock.pass(3);
    acknowledge(node);
    const { proposal, bytes, takenMs, persistedMs, committedMs } = lastDelivered(node);
    expect([proposal, bytes.length, persistedMs - takenMs, committedMs - takenMs]).toEqual([7, 0, 1, 3]);
  });

  test('[place-before-loss] has its place told once when the leader changes, and is not taken for its successor', () => {
    const node = leading();
    propose(node, 7);
    const index = node.consensus.raft.lastIndex;
    node.receive(MessageType.heartbeat, 2, { term: 2 });
    expect(told(node, 'appended')).toEqual([{ type: 'appended', id: 7, term: 1, index }]);
    const order = node.reported.map(({ message }) => message.type);
    expect(order.lastIndexOf('appended')).toBeLessThan(order.lastIndexOf('state'));
    const other = entry(index, 3, 'other');
    node.append(3, 3, index - 1, 1, [other], index);
    expect([told(node, 'appended').length, lastDelivered(node)]).toMatchObject([
      1,
      { proposal: 0, bytes: other.bytes },
    ]);
  });

  test('[refused-is-unlogged] is refused by a follower, and by the leader of another term', () => {
    const follower = following();
    propose(follower, 1);
    const leader = leading();
    const { lastIndex } = leader.consensus.raft;
    leader.fromEngine({ type: 'propose', id: 2, term: 0, entry: makeEntry(EntryKind.commands, 1, 1, 0, Buffer.of(1)) });
    expect([...told(follower, 'refused'), ...told(leader, 'refused')].map(({ id }) => id)).toEqual([1, 2]);
    expect([follower.consensus.raft.lastIndex, leader.consensus.raft.lastIndex]).toEqual([1, lastIndex]);
  });
});

describe('forwarded records', () => {
  const records = Uint8Array.of(1, 2, 3);
  const forward = (node: Follower, leader: number, term: number): void =>
    node.fromEngine({ type: 'forward', id: 5, leader, term, count: 1, records });

  test('go to the leader of their term', () => {
    const node = following();
    forward(node, 2, 1);
    expect([sentKind(node, 'forward'), told(node, 'forward-failed')]).toMatchObject([
      [{ to: 2, term: 1, records }],
      [],
    ]);
  });

  test.each<[string, (node: Follower) => void, string]>([
    ['are for another term', (node) => forward(node, 2, 0), 'leader-gone'],
    ['are for another leader', (node) => forward(node, 3, 1), 'leader-gone'],
    ['have no connection', (node) => (node.disconnect(2), forward(node, 2, 1)), 'leader-gone'],
    ['would be dropped', (node) => ((node.queuedBytes = INFLIGHT_BYTES_MAX + 1), forward(node, 2, 1)), 'queue-full'],
  ])('fail unsent if they %s', (_, act, code) => {
    const node = following();
    act(node);
    expect([sentKind(node, 'forward'), told(node, 'forward-failed')]).toMatchObject([[], [{ id: 5, code }]]);
  });

  test('reach the leader’s engine with their sender and their term, whose follower then hears of commits at once', () => {
    const node = leading();
    node.receiveBytes(2, encodeForward(5, 0, 1), [records]);
    expect(told(node, 'forwarded')).toEqual([{ type: 'forwarded', from: 2, id: 5, term: 0, count: 1, records }]);
    propose(node, 1);
    node.clock.pass(1);
    node.arrive(MessageType.appendResponse, 2, { term: 1, index: node.consensus.raft.lastIndex });
    expect(node.sentOf(MessageType.append).at(-1)).toMatchObject({ to: 2, commit: node.consensus.raft.lastIndex });
  });
});

test('engines exchange their messages unchanged', () => {
  const node = following();
  const payload = Uint8Array.of(7);
  node.fromEngine({ type: 'to-engine', to: 3, payload });
  node.receiveBytes(3, ...encodeEngineMessage({ type: 'to-engine', to: 1, payload }));
  expect([sentKind(node, 'engine'), told(node, 'from-engine')]).toMatchObject([
    [{ to: 3, message: { payload } }],
    [{ from: 3, payload }],
  ]);
});

describe('[read-answered-once] a read index', () => {
  test('travels to a follower together with the commit index that its read waits for', () => {
    const node = leading();
    keepLeading(node, 100);
    node.fromEngine({ type: 'propose', id: 1, term: 1, entry: makeEntry(EntryKind.commands, 1, 1, 0, Buffer.of(1)) });
    const commit = node.consensus.raft.lastIndex;
    for (const id of [2, 3]) node.arrive(MessageType.appendResponse, id, { term: 1, index: commit });
    node.arrive(MessageType.readIndex, 2, { term: 1, context: 1 });
    expect(node.corked.at(-1)).toMatchObject([
      { to: 2, message: { message: { type: MessageType.readIndexResponse, index: commit } } },
      { to: 2, message: { message: { type: MessageType.append, commit } } },
    ]);
  });

  test('comes from the leader with its time, whichever request is answered first, and however often', () => {
    const node = following();
    for (const id of [5, 6]) node.fromEngine({ type: 'read-index', id });
    const [first, second] = node.sentOf(MessageType.readIndex).map(({ context }) => context) as [number, number];
    for (const fields of [
      { context: second, index: 8, timeMs: 777 },
      { context: second, index: 9 },
      { context: first, reject: true },
    ])
      node.receive(MessageType.readIndexResponse, 2, { term: 1, ...fields });
    expect(told(node, 'read-state')).toEqual([{ type: 'read-state', id: 6, index: 8, timeMs: 777 }]);
    expect(told(node, 'read-failed')).toEqual([{ type: 'read-failed', id: 5 }]);
  });

  test.each([
    ['its log, which goes on although its clock is behind', 500_000],
    ['its clock, if that is ahead of its log', 0],
  ])('has the time of %s, on the leader and for its followers', (_, stampMs) => {
    const node = leading();
    node.fromEngine({
      type: 'propose',
      id: 1,
      term: 1,
      entry: makeEntry(EntryKind.commands, 1, 1, stampMs, Buffer.of(1)),
    });
    acknowledge(node);
    keepLeading(node, 100);
    const timeMs: unknown =
      stampMs === 0 ? node.clock.nowMs : expect.toSatisfy((ms: number) => ms >= stampMs + 100 && ms < stampMs + 200);
    const expected = { index: node.consensus.raft.commit, timeMs };
    node.fromEngine({ type: 'read-index', id: 5 });
    node.receive(MessageType.readIndex, 2, { term: 1, context: 1 });
    expect([...told(node, 'read-state'), ...node.sentOf(MessageType.readIndexResponse)]).toMatchObject([
      expected,
      expected,
    ]);
  });
});

describe('[useless-leader] the engine knows no leader', () => {
  test('while the leader is not connected, and hears of each change once', () => {
    const node = following();
    node.disconnect(3);
    node.disconnect(2);
    node.meet(2, LEADER);
    expect(told(node, 'state').map(({ leader }) => leader)).toEqual([2, 0, 2]);
    node.receive(MessageType.heartbeat, 2, { term: 2 });
    expect(told(node, 'state').at(-1)).toMatchObject({ leader: 2, term: 2 });
  });

  test('while a witness leads', () => {
    const node = new Follower();
    node.meet(2, incarnationFrom(LEADER, false), false, VERSION);
    node.receive(MessageType.heartbeat, 2, { term: 1 });
    expect([node.consensus.raft.leader, told(node, 'state').at(-1)?.leader, node.cell.leader]).toEqual([2, 0, 0]);
  });
});

test('[connected-clocks] the clocks of connected members limit the log’s time on both threads', () => {
  const node = leading();
  const report = (from: number, wallMs: number): void =>
    node.receiveBytes(from, encodeSelfReport(wallMs, true, { through: 0, namings: [] }), []);
  const readTimeMs = (): number => {
    node.fromEngine({ type: 'read-index', id: 1 });
    return told(node, 'read-state').at(-1)!.timeMs;
  };
  const AHEAD_MS = 1_000_000;
  report(2, AHEAD_MS);
  node.disconnect(2);
  report(3, AHEAD_MS);
  expect([told(node, 'clocks').at(-1)?.majority.ofOthersMs, readTimeMs() < AHEAD_MS]).toEqual([-Infinity, true]);
  node.meet(2, LEADER);
  report(2, AHEAD_MS);
  expect(readTimeMs()).toBeGreaterThanOrEqual(AHEAD_MS);
});
