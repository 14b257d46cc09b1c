// Disks that fill, in consensus: the room that the engine is told, the wish for a snapshot, the handover, and a
// follower that declines entries.
import { describe, expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { KiB, MiB } from '../../../src/base/limits.ts';
import type { RoomReport } from '../../../src/log/consensus/own-disk.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { statusOf } from './situations.ts';

const TICK_MS = 50;
/** The reserve of this disk is 1 MiB, and a log of 8 KiB is worth a snapshot. */
const DISK = { totalBytes: 8 * MiB, preparedBytes: 0, segmentBytes: 64 * KiB };
const RESERVE = MiB;
const OFFER = { term: 1, reference: Uint8Array.of(1) };

const withRoom = (roomBytes: number, names?: readonly string[]): Follower =>
  new Follower(names, (store) => (store.disk = { ...DISK, freeBytes: RESERVE + roomBytes }));

function told(node: Follower) {
  const message = node.reported.findLast((one) => one.message.type === 'disk-room')?.message;
  return message?.type === 'disk-room' ? message : undefined;
}

function leader(roomBytes: number, thirdDirectory = '03'.repeat(16)): Follower {
  const node = withRoom(roomBytes);
  node.connect(2);
  node.meet(3, thirdDirectory);
  for (const id of [2, 3]) node.sayReady(id);
  node.clock.pass(500);
  node.receive(MessageType.preVoteResponse, 2, { term: 1 });
  node.receive(MessageType.voteResponse, 2, { term: 1 });
  acknowledge(node, 2, 3);
  return node;
}

function acknowledge(node: Follower, ...ids: number[]): void {
  for (const id of ids) {
    const { context } = node.sentOf(MessageType.append).findLast(({ to }) => to === id)!;
    node.receive(MessageType.appendResponse, id, { term: 1, index: node.store.lastIndex, context });
  }
}

/** Followers 2 and 3 answer a heartbeat, with these reports; null: not at all. */
function answer(node: Follower, ...rooms: (Partial<RoomReport> | undefined | null)[]): void {
  rooms.forEach((room, i) => {
    const report = room && {
      roomBytes: 0,
      lastIndex: node.store.lastIndex,
      needsSnapshot: false,
      hasSnapshotter: false,
      lacksReserve: false,
      ...room,
    };
    if (report !== null) node.receive(MessageType.heartbeatResponse, 2 + i, { term: 1 }, report);
  });
  node.clock.pass(TICK_MS);
}

function write(node: Follower, bytes: number): void {
  const proposed = makeEntry(EntryKind.commands, 1, 1, 1000, new Uint8Array(bytes));
  node.fromEngine({ type: 'propose', id: node.store.lastIndex, term: 1, entry: proposed });
  node.clock.pass(5);
}

describe('[room-for-writes] the room for writes', () => {
  test('is not mentioned while the disks are ample', () => {
    const node = leader(2 ** 40);
    answer(node, undefined, undefined);
    expect(told(node)).toBeUndefined();
  });

  test('is that of the leader or of a quorum, whichever is less', () => {
    const node = leader(2 * MiB);
    answer(node, { roomBytes: 0 }, undefined);
    expect(told(node)!.bytes).toBeGreaterThan(2 * MiB - KiB);
    answer(node, { roomBytes: 0 }, { roomBytes: 5000 });
    expect(told(node)!.bytes).toBe(5000);
  });

  test('is no more than that of the member on whose disk snapshots are made', () => {
    const node = leader(2 * MiB);
    answer(node, { roomBytes: 5000, hasSnapshotter: true }, undefined);
    expect(told(node)!.bytes).toBe(5000);
  });

  test('counts entries that a follower has yet to get, and no follower that is silent', () => {
    const node = leader(2 * MiB);
    const { lastIndex } = node.store;
    write(node, 3000);
    for (let ticks = 0; ticks < 12; ticks++)
      answer(node, { roomBytes: 5000, lastIndex }, ticks === 0 ? undefined : null);
    expect(told(node)!.bytes).toBe(5000 - node.store.behind(lastIndex));
  });

  test('is not limited for good by a snapshotter whose member has fallen silent', () => {
    const node = leader(2 * MiB);
    answer(node, { hasSnapshotter: true }, undefined);
    expect(told(node)!.bytes).toBe(0);
    for (let ticks = 0; ticks < 12; ticks++) answer(node, null, undefined);
    expect(told(node)!.bytes).toBeGreaterThan(MiB);
  });

  test('counts no member that is rejoining, since its acknowledgements commit nothing', () => {
    const node = leader(2 * MiB);
    node.meet(3, '0b'.repeat(16), true);
    answer(node, { roomBytes: 5000 }, { roomBytes: MiB, hasSnapshotter: true });
    expect(told(node)!.bytes).toBe(5000);
  });

  test('is that of the leader if the followers have more, and is told before the first tick', () => {
    expect(told(withRoom(5000, ['n1']))!.bytes).toBe(5000);
    const node = leader(100 * KiB);
    answer(node, undefined, undefined);
    expect(told(node)!.bytes).toBe(100 * KiB - node.store.behind(0));
  });

  test('stays as it was while no quorum answers', () => {
    const node = leader(2 * MiB);
    answer(node, { roomBytes: 5000 }, { roomBytes: 5000 });
    for (let ticks = 0; ticks < 12; ticks++) {
      acknowledge(node, 2, 3);
      answer(node, null, null);
    }
    expect([node.consensus.raft.role, told(node)!.bytes]).toEqual(['leader', 5000]);
  });

  test('ends with a log line that names the members, and returns with the space', () => {
    const node = leader(2 * MiB);
    answer(node, {}, {});
    expect(told(node)!.bytes).toBe(0);
    expect(node.lines.at(-1)).toMatch(/^the disks are nearly full: writes are refused.*"members":"n2, n3"/);
    node.store.disk = { ...DISK, freeBytes: 2 ** 40 };
    answer(node, undefined, undefined);
    expect([told(node)!.bytes, node.lines.length]).toEqual([Infinity, 1]);
    for (let ticks = 0; ticks < 200; ticks++) answer(node, undefined, undefined);
    expect(node.lines).toContainEqual(expect.stringMatching(/^there is disk space for writes again/));
  });
});

describe('a disk that holds the snapshots too', () => {
  const SNAPSHOT = 300 * KiB;

  function keeping(roomBytes: number) {
    const node = withRoom(roomBytes);
    const needs = { snapshotBytes: SNAPSHOT, index: 0, archivedIndex: 0, hasSnapshotter: true };
    /** Returns the node's report once files other than the log have taken so many bytes. */
    return (takenBytes: number, isSaving: boolean): RoomReport | undefined => {
      node.store.disk = { ...DISK, freeBytes: RESERVE + roomBytes - takenBytes };
      node.fromEngine({ type: 'snapshot-needs', needs: { ...needs, isSaving } });
      node.clock.pass(TICK_MS);
      node.receive(MessageType.heartbeat, 2, { term: 1 });
      const sent = node.sent.at(-1);
      return typeof sent !== 'string' && sent?.kind === 'raft' ? sent.room : undefined;
    };
  }

  test('[reserve-left] keeps space for the next one and its archive, and does not count one twice while it is stored', () => {
    const after = keeping(SNAPSHOT + DISK.segmentBytes + 90 * KiB);
    const rooms = [after(0, false), after(SNAPSHOT, true), after(SNAPSHOT + 30 * KiB, true), after(SNAPSHOT, false)];
    expect(rooms.map((report) => report?.roomBytes)).toEqual([30 * KiB, 30 * KiB, 20 * KiB, 0]);
  });

  test('holds no writes back for a snapshotter that may not write, however much log it could free', () => {
    const node = withRoom(2 * MiB);
    node.append(2, 1, 0, 0, [entry(1, 1, 'x'.repeat(MiB))], 0);
    node.store.disk = { ...DISK, freeBytes: MiB + 200 * KiB, preparedBytes: MiB };
    const needs = { snapshotBytes: 0, index: 1, archivedIndex: 1, isSaving: false, hasSnapshotter: true };
    node.fromEngine({ type: 'snapshot-needs', needs });
    node.clock.pass(TICK_MS);
    node.receive(MessageType.heartbeat, 2, { term: 1 });
    expect(node.sent.at(-1)).toMatchObject({ room: { lastIndex: 1, hasSnapshotter: false } });
  });

  test('holds no writes back for its snapshotter once other files have filled it', () => {
    const after = keeping(900 * KiB);
    expect([after(0, false)?.hasSnapshotter, after(900 * KiB, false)?.hasSnapshotter]).toEqual([true, false]);
  });
});

describe('a snapshot', () => {
  test('is wanted when the log has used half of the room, and no longer once it is published', () => {
    const node = withRoom(400 * KiB, ['n1']);
    node.clock.pass(TICK_MS);
    write(node, 190 * KiB);
    node.clock.pass(TICK_MS);
    expect(told(node)!.wish).toBeUndefined();
    write(node, 20 * KiB);
    node.clock.pass(TICK_MS);
    expect(told(node)!.wish).toMatchObject({ isUrgent: true });
    node.fromEngine({ type: 'published', snapshot: { ...OFFER, index: node.store.lastIndex } });
    node.clock.pass(TICK_MS);
    expect(told(node)!.wish).toBeUndefined();
  });

  test('is wanted, without haste, for a follower that runs short while the others have ample room', () => {
    const node = leader(2 ** 40);
    write(node, 100 * KiB);
    answer(node, { roomBytes: 50 * KiB }, undefined);
    expect(told(node)).toMatchObject({ bytes: Infinity, wish: { isUrgent: false } });
  });

  test('is wanted at once when the room ends before the log has filled a segment', () => {
    const node = withRoom(20 * KiB, ['n1']);
    node.clock.pass(TICK_MS);
    write(node, 20 * KiB);
    node.clock.pass(TICK_MS);
    expect(told(node)).toMatchObject({ bytes: 0, wish: { isUrgent: true } });
  });

  test('is not wanted for a disk that other files have filled', () => {
    const node = withRoom(-KiB, ['n1']);
    node.clock.pass(TICK_MS);
    expect(told(node)).toMatchObject({ bytes: 0, wish: undefined });
    expect([node, withRoom(MiB)].map((each) => statusOf(each).log.isFull)).toEqual([true, false]);
  });

  test('[not-kept-for-full] [minority-without-room] is offered to a follower that can take no more entries, although the log could be kept for it', () => {
    const node = leader(2 * MiB);
    const { lastIndex } = node.store;
    node.store.cutKeeping = () => node.store.base.index;
    write(node, 100);
    acknowledge(node, 3);
    answer(node, { lastIndex, needsSnapshot: true }, undefined);
    node.fromEngine({ type: 'published', snapshot: { ...OFFER, index: lastIndex } });
    answer(node, { lastIndex, needsSnapshot: true }, undefined);
    expect(told(node)!.wish).toEqual({ afterIndex: lastIndex, isUrgent: false });
    node.fromEngine({ type: 'published', snapshot: { ...OFFER, index: lastIndex + 1 } });
    answer(node, { lastIndex, needsSnapshot: true }, undefined);
    expect([node.store.base.index, told(node)!.wish]).toEqual([lastIndex + 1, undefined]);
  });
});

test('[minority-without-room] a leader without room hands over to the member with the most, but only if a quorum has room', () => {
  const node = leader(0);
  answer(node, {}, { roomBytes: MiB });
  expect(node.sentOf(MessageType.timeoutNow)).toEqual([]);
  answer(node, { roomBytes: 5 * KiB }, undefined);
  expect(node.sentOf(MessageType.timeoutNow).map(({ to }) => to)).toEqual([3]);
});

test('[minority-without-room] a leader with room stays, and one without hands over to no witness', () => {
  const roomy = leader(MiB);
  answer(roomy, undefined, undefined);
  expect(roomy.sentOf(MessageType.timeoutNow)).toEqual([]);
  const full = leader(0, incarnationFrom('03'.repeat(16), false));
  answer(full, { roomBytes: MiB }, undefined);
  expect(full.sentOf(MessageType.timeoutNow).map(({ to }) => to)).toEqual([2]);
});

test('a leader logs why a handover for room has failed', () => {
  const node = leader(0);
  for (let tick = 0; tick < 40; tick++) answer(node, undefined, undefined);
  expect(node.lines.join('\n')).toMatch(/leadership was not handed over .*did not take over in time/);
});

test('[room-for-deletions] deletions have room while the log is too short to be worth a snapshot, and half of the reserve is left', () => {
  const deletionBytes = (roomBytes: number, logBytes: number): number | undefined => {
    const node = withRoom(roomBytes, ['n1']);
    node.clock.pass(TICK_MS);
    write(node, logBytes);
    node.clock.pass(TICK_MS);
    return told(node)!.deletionBytes;
  };
  expect(deletionBytes(0, 0)).toBeGreaterThan(15 * KiB);
  expect([deletionBytes(0, 16 * KiB), deletionBytes(-600 * KiB, 0)]).toEqual([0, 0]);
});

test("[room-for-deletions] deletions have no room once a quorum, or the snapshotter's member, lacks its reserve", () => {
  const node = leader(MiB);
  const hasRoom = (...rooms: Partial<RoomReport>[]): boolean => {
    answer(node, ...rooms);
    return told(node)!.deletionBytes! > 0;
  };
  expect(hasRoom({ lacksReserve: true }, {})).toBe(true);
  expect(hasRoom({ lacksReserve: true }, { lacksReserve: true })).toBe(false);
  expect(hasRoom({ lacksReserve: true, hasSnapshotter: true }, {})).toBe(false);
  node.store.disk = { ...DISK, freeBytes: RESERVE / 4 };
  expect(hasRoom({}, {})).toBe(false);
});

describe('a follower', () => {
  const large = (index: number, term = 1) => entry(index, term, 'x'.repeat(300 * KiB));
  const failures = (node: Follower): string[] =>
    node.reported.flatMap(({ message: { type } }) => (type === 'log-failed' || type === 'log-mended' ? type : []));

  function declining(): Follower {
    const node = withRoom(0);
    node.connect(2);
    for (let index = 1; index <= 3; index++) node.append(2, 1, index - 1, Math.sign(index - 1), [large(index)], 0);
    node.clock.pass(TICK_MS);
    return node;
  }

  test('[declines-early] uses the reserve, declines the entry that would fill its disk, and tells its leader and its engine', () => {
    const node = declining();
    expect([node.store.lastIndex, failures(node)]).toEqual([2, ['log-failed']]);
    node.receive(MessageType.heartbeat, 2, { term: 1 });
    expect(node.sent.at(-1)).toMatchObject({ room: { roomBytes: 0, lastIndex: 2, needsSnapshot: true } });
  });

  test('[declining-takes-part] still tells a leader that probes further on where its log ends', () => {
    const node = declining();
    node.append(2, 1, 7, 1, [large(8)], 0);
    expect(node.sentOf(MessageType.appendResponse).at(-1)).toMatchObject({ reject: true, hint: 2 });
  });

  test('[declining-takes-part] still votes', () => {
    const node = declining();
    node.receive(MessageType.vote, 3, { term: 2, index: 9, logTerm: 1, transfer: true });
    expect(node.sentOf(MessageType.voteResponse)).toMatchObject([{ to: 3, reject: false }]);
  });

  test('sends a snapshotter that tails its log on to another member', () => {
    const node = declining();
    node.fetch(1);
    for (let ticks = 0; ticks < 100 && node.answers.length === 0; ticks++) {
      node.receive(MessageType.heartbeat, 2, { term: 1 });
      node.clock.pass(TICK_MS);
    }
    expect([node.consensus.raft.leader, node.answers[0]?.hasLeader]).toEqual([2, false]);
  });

  test('[declining-takes-part] takes entries again after a snapshot', () => {
    const node = declining();
    node.receive(MessageType.snapshot, 2, { ...OFFER, index: 9, logTerm: 1 });
    node.fromEngine({
      type: 'restored',
      base: { index: 9, term: 1, timeMs: 0 },
      configuration: node.consensus.raft.configurations[0],
    });
    node.clock.pass(TICK_MS);
    node.append(2, 1, 9, 1, [large(10)], 9);
    expect([node.store.lastIndex, failures(node)]).toEqual([10, ['log-failed', 'log-mended']]);
  });

  test("takes a new leader's small entries", () => {
    const node = declining();
    node.receive(MessageType.heartbeat, 3, { term: 2 });
    node.clock.pass(TICK_MS);
    node.append(3, 2, 2, 1, [entry(3, 2, 'small')], 0);
    expect(node.store.lastIndex).toBe(3);
  });
});
