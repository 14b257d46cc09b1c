// Refusals in a log: from when they count, what readers then get, and what a restart finds.
import { beforeEach, describe, expect, test } from 'vitest';
import { EntryKind, makeEntry, sealEntry } from '../../../src/base/entry.ts';
import { RECORD_HEADER_BYTES, recordsOf, REFUSED_KIND, SERVING } from '../../../src/base/record-envelope.ts';
import { CachedLog, entryOf } from '../../../src/log/consensus/cached-log.ts';
import { encodeRefusal } from '../../../src/log/consensus/poison-refusals.ts';
import type { Entry } from '../../../src/log/raft/types.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { MemoryStore } from './one-consensus.ts';

const FATAL = { index: 2, record: 1 };

function recordOf(...words: string[]): Uint8Array {
  const payload = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
  const record = Buffer.concat([Buffer.alloc(RECORD_HEADER_BYTES), Buffer.from(payload)]);
  record.writeUint32LE(record.length);
  record[4] = 1;
  return new Uint8Array(record);
}

const RECORDS = [recordOf('SET', 'k', 'v'), recordOf('HOLDFAST', 'HANDOVER')];
const commands = (): Uint8Array => makeEntry(EntryKind.commands, 1, RECORDS.length, 0, Buffer.concat(RECORDS));

let store: MemoryStore;
let log: CachedLog;
let settledIndex: number;

function start(): void {
  log = new CachedLog(
    store,
    () => ({ isSingleVoter: false, configuration: { members: [1, 2, 3] } }),
    () => undefined,
  );
  log.refusals.settledIndex = () => settledIndex;
}

/** Writes entries from this index on, together with the values that the refusals want stored. */
function append(index: number, ...all: Uint8Array[]): void {
  all.forEach((bytes, i) => sealEntry(bytes, 1, index + i, 0));
  const entries = all.map(entryOf);
  log.append({ entries: all, meta: new Map(log.refusals.appended(entries, log.base.index)) }, entries, () => undefined);
}

const refusedIn = (entries: readonly Entry[]): string[] =>
  entries.flatMap(({ index, bytes }) =>
    [...recordsOf(bytes)].flatMap((record, number) => (record[4] === REFUSED_KIND ? `${index} ${number}` : [])),
  );
const read = (): string[] => refusedIn(log.entries(1, 3, Infinity));

/** Entries 1 to 3 have two records each, and entry 4 refuses one of them. */
beforeEach(() => {
  store = new MemoryStore(new StepClock());
  settledIndex = 3;
  start();
  append(1, commands(), commands(), commands());
  append(4, encodeRefusal(FATAL, 7));
});

describe('[refusal-settled] a refusal', () => {
  const effects = (): unknown[] => [log.refusals.isSettled(FATAL), log.refusals.has(2), read()];

  test('counts only once its own entry is settled', () => {
    expect([effects(), log.refusals.unsettled]).toEqual([[false, false, []], { ...FATAL, atMs: 7, by: 4 }]);
    settledIndex = 4;
    expect([effects(), log.refusals.unsettled]).toEqual([[true, true, ['2 1']], undefined]);
  });

  test('counts for its own entry and record only', () => {
    settledIndex = 4;
    const others = [
      { index: 2, record: 0 },
      { index: 3, record: 1 },
    ];
    expect([others.map((place) => log.refusals.isSettled(place)), log.refusals.has(3)]).toEqual([
      [false, false],
      false,
    ]);
  });

  test('stops a node first if its record is the earliest, whenever it was logged', () => {
    append(5, encodeRefusal({ index: 1, record: 0 }, 7));
    expect(log.refusals.unsettled).toMatchObject({ index: 1, by: 5 });
  });

  test('is void once its entry is replaced, also after a restart', () => {
    append(4, commands());
    settledIndex = 4;
    expect(effects()).toEqual([false, false, []]);
    start();
    expect(effects()).toEqual([false, false, []]);
  });

  test('counts by the stored commit index until there is a Raft core', () => {
    const isSettledAt = (commit: number): boolean => {
      store.hardState = { term: 1, vote: 0, commit };
      return new CachedLog(store, expect.unreachable, () => expect.unreachable()).refusals.isSettled(FATAL);
    };
    expect([isSettledAt(3), isSettledAt(4)]).toEqual([false, true]);
  });

  test.each([{ op: 'replace' }, { index: -1 }, { record: 0.25 }, { atMs: 'now' }])('is none with %j', (fields) => {
    const text = JSON.stringify({ op: 'refuse', index: 3, record: 0, atMs: 7, ...fields });
    append(5, makeEntry(EntryKind.membership, 0, 1, 0, Buffer.from(text)));
    expect(log.refusals.all).toHaveLength(1);
  });

  test("is never read from a client's entry", () => {
    const text = JSON.stringify({ op: 'refuse', index: 3, record: 0, atMs: 7 });
    append(5, makeEntry(EntryKind.commands, 0, 1, 0, Buffer.from(text)));
    expect(log.refusals.all).toHaveLength(1);
  });
});

describe('[refused-for-all-readers] a refused record', () => {
  beforeEach(() => void (settledIndex = Infinity));

  test.each(['entries', 'peek'] as const)(
    'is missing from what `%s` returns, from the cache or from disk',
    (method) => {
      expect(refusedIn(log[method](1, 3, Infinity))).toEqual(['2 1']);
      start();
      expect(refusedIn(log[method](1, 3, Infinity))).toEqual(['2 1']);
    },
  );

  test('stays refused while later entries are appended and replaced', () => {
    append(5, commands(), encodeRefusal({ index: 3, record: 0 }, 7));
    expect(read()).toEqual(['2 1', '3 0']);
    append(5, commands());
    append(6);
    expect(read()).toEqual(['2 1']);
  });

  test.each([
    [1, [2, 3]],
    [2, [3]],
  ])('is remembered only while its entry is in the log: cut up to %i', (to, indexes) => {
    log.cut(to);
    append(5, encodeRefusal({ index: 3, record: 0 }, 7));
    expect(log.refusals.all.map(({ index }) => index)).toEqual(indexes);
  });

  test('is forgotten when a snapshot replaces the log, also on disk', () => {
    log.reset({ index: 9, term: 1, timeMs: 0 }, store.hardState, () => undefined, new Map(log.refusals.reset()));
    expect(log.refusals.all).toEqual([]);
    start();
    expect(log.refusals.all).toEqual([]);
  });

  test('is shown to the engine as it was logged, unless it is cut, or only its waiters were refused', () => {
    append(5, encodeRefusal({ index: 3, record: SERVING }, 7));
    log.cut(1);
    expect(log.refusedRecords().map((record) => [...record])).toEqual([[...RECORDS[1]!]]);
    log.cut(2);
    expect(log.refusedRecords()).toEqual([]);
  });
});

test('the log describes each record that it has, so that a step of a move of slots is known as one', () => {
  append(5, commands());
  log.cut(1);
  const described = [1, 2, 4, 5, 6].map((index) => log.describe({ index, record: 1 })?.isHandover);
  expect(described).toEqual([undefined, true, undefined, true, undefined]);
  expect(log.describe({ index: 2, record: 0 })).toMatchObject({ command: 'set', isHandover: false });
  expect(log.describe({ index: 2, record: 2 })).toBeUndefined();
});
