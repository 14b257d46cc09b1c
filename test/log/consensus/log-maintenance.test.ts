// Cuts of the log in a real Consensus: on a witness, by the other members' reports; elsewhere, by publications.
import { describe, expect, test } from 'vitest';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { KiB, LOG_DISK_BYTES_MIN, MiB } from '../../../src/base/limits.ts';
import { encodeSnapshotHead } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower, type MemoryStore } from './one-consensus.ts';
import { directoryOf, elect, following, OWN, statusOf, VERSION } from './situations.ts';

const WITNESS = { incarnation: incarnationFrom(OWN, false) };
/** Longer than the interval between two checks of what may be cut. */
const CHECK_MS = 1100;

const snapshotAt = (index: number) => ({ index, term: 1, reference: Buffer.from(`s${index}`) });

/** Returns a follower of n2 with four entries, of which three are committed. */
function withLog(options: Parameters<typeof following>[1] = {}): Follower {
  const node = following([entry(2, 1, 'b'), entry(3, 1, 'c'), entry(4, 1, 'd')], options);
  node.append(2, 1, 4, 1, [], 3);
  return node;
}

/** Has these members report a snapshot on their own disks. Returns the entry up to which the log is cut afterwards. */
function report(node: Follower, index: number, ...ids: number[]): number {
  const snapshot = { ...snapshotAt(index), isInStore: false };
  for (const id of ids) node.receiveBytes(id, encodeSnapshotHead(snapshot), [snapshot.reference]);
  return node.store.base.index;
}

/** Has n2 elect the node. Returns the reference of the snapshot that it then sends to n3, whose log is empty. */
function offered(node: Follower): string | undefined {
  node.meet(2, directoryOf(2), false, VERSION);
  elect(node, [2]);
  const { term, index, context } = node.sentOf(MessageType.append).findLast(({ to }) => to === 3)!;
  node.receive(MessageType.appendResponse, 3, { term, index, context, reject: true });
  const reference = node.sentOf(MessageType.snapshot).at(-1)?.reference;
  return reference && Buffer.from(reference).toString();
}

const restarted = (before: Follower, lose: (store: MemoryStore) => void = () => undefined): Follower =>
  new Follower(
    undefined,
    (store) => {
      store.copyFrom(before.store);
      lose(store);
    },
    WITNESS,
  );

describe('[all-hold-snapshot] a witness cuts its log', () => {
  test('once every member with data has reported the snapshot, and names the one that it waits for', () => {
    const node = withLog(WITNESS);
    expect([report(node, 3, 2), statusOf(node).log.heldBy]).toEqual([0, 3]);
    expect(report(node, 3, 3)).toBe(3);
  });

  test('without a report of another witness', () => {
    const node = new Follower(undefined, undefined, WITNESS);
    node.meet(3, incarnationFrom(directoryOf(3), false), false, VERSION);
    node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 1);
    expect(report(node, 1, 2)).toBe(1);
  });

  test('not beyond the entries that it knows to be committed', () => {
    expect(report(withLog(WITNESS), 4, 2, 3)).toBe(0);
  });
});

test("[cut-behind-snapshot] a member with data cuts nothing because of other members' snapshots", () => {
  expect(report(withLog(), 3, 2, 3)).toBe(0);
});

describe('[chosen-stored] a witness that has restarted', () => {
  /** Returns a witness that has chosen the snapshot of entry 3, and has cut only the first entry. */
  function chosen(): Follower {
    const node = withLog(WITNESS);
    node.store.cutKeeping = () => 1;
    expect(report(node, 3, 2, 3)).toBe(1);
    return node;
  }

  test('offers the chosen snapshot without a new report, even if the commit index on its disk is older', () => {
    const node = restarted(chosen(), (store) => (store.hardState = { ...store.hardState, commit: 1 }));
    expect(offered(node)).toBe('s3');
  });

  test('offers the snapshot that it has got from its leader', () => {
    const node = withLog(WITNESS);
    node.fromEngine({ type: 'published', snapshot: snapshotAt(3) });
    expect(offered(restarted(node))).toBe('s3');
  });

  test('does not take a snapshot for its own whose last entry its log lacks', () => {
    const node = restarted(chosen(), (store) => {
      store.entries.length = 1;
      store.hardState = { ...store.hardState, commit: 1 };
    });
    expect([report(node, 3, 2, 3), node.consensus.raft.commit]).toEqual([1, 1]);
  });
});

describe('a member with data', () => {
  test('offers a snapshot that it has only loaded', () => {
    const base = { index: 5, term: 1, timeMs: 0 };
    const node = new Follower(undefined, (store) =>
      Object.assign(store, { base, hardState: { term: 1, vote: 0, commit: 5 } }),
    );
    node.fromEngine({ type: 'restored', base, configuration: undefined, snapshot: snapshotAt(5) });
    expect(offered(node)).toBe('s5');
  });

  test.each<[string, (node: Follower) => void]>([
    ['its limit is lowered', (node) => node.fromEngine({ type: 'limit-log', bytes: LOG_DISK_BYTES_MIN })],
    [
      'its disk has no room left',
      (node) => (node.store.disk = { totalBytes: 8 * MiB, freeBytes: MiB, preparedBytes: 0, segmentBytes: 64 * KiB }),
    ],
  ])('[kept-within-limit] cuts the entries that it kept for followers once %s', (_what, happen) => {
    const node = withLog();
    const { store } = node;
    store.cutKeeping = (bytes = 0) => (bytes === 0 ? store.lastIndex : store.base.index);
    node.fromEngine({ type: 'published', snapshot: snapshotAt(3) });
    expect(store.base.index).toBe(0);
    happen(node);
    node.clock.pass(CHECK_MS);
    expect(store.base.index).toBe(3);
  });
});
