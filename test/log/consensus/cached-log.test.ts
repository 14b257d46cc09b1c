import { beforeEach, describe, expect, test } from 'vitest';
import { EntryKind, makeEntry, sealEntry } from '../../../src/base/entry.ts';
import { KiB, LOG_CACHE_ALONE_BYTES } from '../../../src/base/limits.ts';
import { CachedLog, entryOf } from '../../../src/log/consensus/cached-log.ts';
import type { Entry } from '../../../src/log/raft/types.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { liveBytes } from '../../lib/garbage.ts';
import { entry as textEntry, MemoryStore } from './one-consensus.ts';

/** One has room in the cache of a node alone, two have not. */
const RECORD_BYTES = Math.ceil((LOG_CACHE_ALONE_BYTES * 2) / 3);

describe('[recycled-when-unused] entries that the cache has no room for', () => {
  let clock: StepClock;
  let members: number;
  let discarded: number[];
  let store: MemoryStore;
  let log: CachedLog;
  let all: Map<Uint8Array, number>;

  beforeEach(() => {
    clock = new StepClock();
    members = 1;
    discarded = [];
    all = new Map();
    const company = () => ({ isSingleVoter: true, configuration: { members: Array.from({ length: members }) } });
    store = new MemoryStore(clock);
    log = new CachedLog(store, company, (bytes) => discarded.push(all.get(bytes)!));
  });

  function entry(index: number, kind: EntryKind = EntryKind.commands): Entry {
    const bytes = makeEntry(kind, 1, 1, index, new Uint8Array(RECORD_BYTES));
    sealEntry(bytes, 1, index, index);
    all.set(bytes, index);
    return entryOf(bytes);
  }

  const append = (...entries: Entry[]): void =>
    log.append({ entries: entries.map(({ bytes }) => bytes) }, entries, () => undefined);

  /** Appends entries [from, to] one by one, each on disk before the next. */
  function write(from: number, to: number): void {
    for (let index = from; index <= to; index++) {
      append(entry(index));
      clock.pass(1);
    }
  }

  test('entries on disk are discarded, the last stays', () => {
    write(1, 4);
    expect(discarded).toEqual([1, 2, 3]);
  });

  test('entries that the store still needs are not', () => {
    write(1, 1);
    append(entry(2));
    append(entry(3));
    expect(discarded).toEqual([1]);
    clock.pass(1);
    write(4, 5);
    expect(discarded).toEqual([1, 3, 4]);
  });

  test('entries that somebody was given are not; a peek leaves nothing behind', () => {
    write(1, 2);
    log.entries(2, 2, 1000);
    write(3, 3);
    log.peek(3, 3, 1000);
    write(4, 5);
    expect(discarded).toEqual([1, 3, 4]);
  });

  test('entries that were appended, or were on their way to the disk, while there were other members are not', () => {
    write(1, 1);
    members = 2;
    append(entry(2));
    members = 1;
    clock.pass(1);
    append(entry(3));
    members = 2;
    clock.pass(1);
    members = 1;
    write(4, 6);
    expect(discarded).toEqual([1, 4, 5]);
  });

  test('entries whose write has failed are not', () => {
    store.stall();
    append(entry(1));
    store.syncOne(new Error('EIO'));
    append(entry(2));
    expect(discarded).toEqual([]);
  });

  test('entries that somebody was given are not, even if an older one was given out since', () => {
    write(1, 2);
    log.entries(2, 2, 1000);
    log.entries(1, 1, 1000);
    write(3, 3);
    expect(discarded).toEqual([1]);
  });

  test('entries of other kinds than commands are not', () => {
    append(entry(1, EntryKind.membership));
    clock.pass(1);
    write(2, 3);
    expect(discarded).toEqual([2]);
  });
});

describe('[cache-is-suffix] the log returns what its store has', () => {
  /** Three such entries have room in the cache, four have not. */
  const LARGE = 'x'.repeat(LOG_CACHE_ALONE_BYTES / 4);
  let store: MemoryStore;
  let log: CachedLog;

  beforeEach(() => {
    store = new MemoryStore(new StepClock());
    const company = () => ({ isSingleVoter: true, configuration: { members: [1, 2] } });
    log = new CachedLog(store, company, () => expect.unreachable());
  });

  function append(from: number, to: number, term: number, text = ''): void {
    const entries = Array.from({ length: to - from + 1 }, (_, i) => textEntry(from + i, term, text));
    log.append({ entries: entries.map(({ bytes }) => bytes) }, entries, () => undefined);
  }

  const names = (entries: readonly Entry[]): string[] => entries.map(({ index, term }) => `${index}/${term}`);

  /** Reads from each of the last entries to the end. Returns the indexes from which the read needed no disk. */
  function expectSameAsStore(): number[] {
    const { lastIndex } = store;
    const read = store.read.bind(store);
    const cached: number[] = [];
    let reads = 0;
    store.read = (from, to, bytesMax) => {
      reads++;
      return read(from, to, bytesMax);
    };
    for (let from = Math.max(store.firstIndex, lastIndex - 9); from <= lastIndex; from++) {
      const before = reads;
      expect(names(log.peek(from, lastIndex, Infinity))).toEqual(names(read(from, lastIndex, Infinity).map(entryOf)));
      if (reads === before) cached.push(from);
    }
    return cached;
  }

  test.each([
    [2, [2, 3]],
    [3, [3, 4]],
    [4, [3, 4, 5]],
    [5, [4, 5, 6]],
    [6, [5, 6, 7]],
  ])('after a new leader has written two entries from %i on, of which the cache had 3 to 5', (from, cached) => {
    append(1, 5, 1, LARGE);
    append(from, from + 1, 2, LARGE);
    expect(expectSameAsStore()).toEqual(cached);
  });

  test.each([4, 5, 9])('after a snapshot up to entry %i has replaced the log', (index) => {
    append(1, 5, 1, LARGE);
    log.reset({ index, term: 2, timeMs: 0 }, store.hardState, () => undefined);
    expect(log.peek(index + 1, index, Infinity)).toEqual([]);
    append(index + 1, index + 3, 2, LARGE);
    expect(expectSameAsStore()).toEqual([index + 1, index + 2, index + 3]);
  });

  test('after thousands of entries have left the cache', () => {
    append(1, 2000, 1);
    append(2001, 2004, 1, LARGE);
    append(2004, 2004, 2);
    expect(expectSameAsStore()).toEqual([2002, 2003, 2004]);
  });

  test('up to the entry and the bytes that were asked for, but at least one entry', () => {
    append(1, 4, 1);
    const { length } = store.entries[0]!;
    const counts = [log.peek(1, 3, Infinity), log.peek(1, 4, 2 * length), log.peek(1, 4, 0)].map((all) => all.length);
    expect(counts).toEqual([3, 2, 1]);
  });
});

test.each([
  ['have buffers of their own', 30_000, 0],
  ['lie in the large buffers of a socket', 1000, 64 * KiB],
])('[cache-counts-memory] small entries that %s stay within the limit of the cache', (_, count, bufferBytes) => {
  const store = new MemoryStore(new StepClock());
  store.append = () => undefined;
  const company = () => ({ isSingleVoter: true, configuration: { members: [1] } });
  const log = new CachedLog(store, company, () => expect.unreachable());
  const before = liveBytes();
  for (let index = 1; index <= count; index++) {
    const { bytes } = textEntry(index, 1, 'x'.repeat(50));
    const buffer = new Uint8Array(Math.max(bytes.length, bufferBytes));
    buffer.set(bytes);
    const entry = entryOf(buffer.subarray(0, bytes.length));
    log.append({ entries: [entry.bytes] }, [entry], () => undefined);
  }
  // The margin is for the code that V8 has compiled meanwhile.
  expect(liveBytes() - before).toBeLessThan(1.5 * LOG_CACHE_ALONE_BYTES);
  expect(log.peek(count - 9, count, Infinity)).toHaveLength(10);
});

test('[reported-on-disk] a reset that has failed is reported to its caller, and never counts as written', () => {
  const store = new MemoryStore(new StepClock());
  const log = new CachedLog(store, expect.unreachable, () => expect.unreachable());
  const error = new Error('EIO');
  const results: unknown[] = [];
  store.stall();
  log.reset({ index: 9, term: 1, timeMs: 0 }, store.hardState, (result) => void results.push(result));
  store.syncOne(error);
  expect([results, log.isResetting]).toEqual([[error], true]);
});
