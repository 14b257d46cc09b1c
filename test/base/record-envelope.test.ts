import { expect, test } from 'vitest';
import {
  ENTRY_HEADER_BYTES,
  EntryKind,
  entryError,
  entryIndex,
  entryRecordCount,
  entryTerm,
  makeEntry,
  sealEntry,
} from '../../src/base/entry.ts';
import {
  RECORD_HEADER_BYTES,
  recordsOf,
  REFUSED_KIND,
  refusalText,
  withRefused,
} from '../../src/base/record-envelope.ts';
import { writeUint32 } from '../../src/base/uint.ts';

function record(kind: number, payload: string): Uint8Array {
  const bytes = Buffer.concat([Buffer.alloc(RECORD_HEADER_BYTES, 0xab), Buffer.from(payload)]);
  writeUint32(bytes, 0, bytes.length);
  bytes[4] = kind;
  bytes[5] = 2;
  return bytes;
}

const RECORDS = [record(1, 'SET a 1'), record(2, ''), record(1, 'x'.repeat(500))];

function entry(): Uint8Array {
  const bytes = makeEntry(EntryKind.commands, 4, RECORDS.length, 1234, Buffer.concat(RECORDS));
  sealEntry(bytes, 3, 7, 0);
  return bytes;
}

test('an entry is told by its records', () => {
  expect([...recordsOf(entry())].map((each) => Buffer.from(each))).toEqual(RECORDS.map((each) => Buffer.from(each)));
});

test('a refused record answers its client, and all else of the entry stays', () => {
  const before = entry();
  const after = withRefused(before, [0, 2]);
  expect(entryError(after)).toBeUndefined();
  expect([entryIndex(after), entryTerm(after), entryRecordCount(after)]).toEqual([7, 3, 3]);
  expect(after.subarray(4, 36)).toEqual(before.subarray(4, 36));
  const [first, second, third] = [...recordsOf(after)];
  expect(second).toEqual(new Uint8Array(RECORDS[1]!));
  for (const [number, refused] of [
    [0, first],
    [2, third],
  ] as const) {
    expect(refused![4]).toBe(REFUSED_KIND);
    expect(refused!.subarray(5, RECORD_HEADER_BYTES)).toEqual(
      new Uint8Array(RECORDS[number]!.subarray(5, RECORD_HEADER_BYTES)),
    );
    expect(Buffer.from(refused!.subarray(RECORD_HEADER_BYTES)).toString()).toBe(refusalText(7, number));
  }
  expect(before).toEqual(entry());
});

test('refusing one record after the other, or again, gives the same bytes', () => {
  const both = withRefused(entry(), [0, 2]);
  expect(withRefused(withRefused(entry(), [2]), [0])).toEqual(both);
  expect(withRefused(both, [0, 2])).toEqual(both);
  expect(ENTRY_HEADER_BYTES).toBe(40);
});
