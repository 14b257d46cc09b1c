// Frame: one append as it is on disk. Owns its bytes; wal-segment.ts defines where frames are, wal-recovery.ts what
// they mean together.
//
// Layout, little-endian, version in the segment's header (u53: a whole number < 2^53, low word first):
//  offset size
//    0     4   CRC-32 of bytes [4, head bytes)
//    4     4   magic 'HLFW'
//    8     8   salt of the segment, random: a client's bytes in an entry can't look like a frame
//   16     8   frame number, u53: one more than the previous frame's, over all segments
//   24     4   head bytes: this header, table and named values
//   28     4   entry count
//   32     4   flags: 1 the named values are complete; 2 the log was emptied, and begins after base; 4 seal
//   36     4   number of named values
//   40    40   state of the log after this frame: term, vote, commit, last index, last term (five u53)
//   80    24   base: index, term and time of the entry after which the log begins (three u53)
//  104     8   index of the first entry, u53; earlier entries at this index and above are replaced. 0 without entries
//  112     8   bytes of all entries, u53
//  120     …   table: for each entry, as stored below, the length (u32) and the first four bytes: its CRC if it is not
//              encrypted
//    …     …   named values: length of name (u16) and value (u32), name in UTF-8, value
//    …     …   entries in the form of the segment (entry-form.ts), one after another; then zeros up to a multiple of 8
//
// Valid: magic, salt and number as expected, lengths agree, CRC matches, and every entry is whole (entry.ts), matches
// the table, and has the index of its place.
import { crc32 } from '../../base/crc32.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { HardState } from '../../base/interfaces/log-store.ts';
import { readUint32, readUint53, writeUint32, writeUint53 } from '../../base/uint.ts';

export const FRAME_HEADER_BYTES = 120;
export const FRAME_ALIGNMENT = 8;
const MAGIC = 0x57464c48;
export const SALT_AT = 8;
const TABLE_ROW_BYTES = 8;
const VALUE_HEAD_BYTES = 6;
export const NO_VALUES: ReadonlyMap<string, Uint8Array> = new Map();

export const FrameFlag = { complete: 1, emptied: 2, seal: 4 } as const;

/** State of the log after a frame. */
export interface FrameState {
  readonly hardState: HardState;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly base: LogBase;
}

export interface FrameHead extends FrameState {
  readonly number: number;
  readonly flags: number;
  /** Index of the first entry; 0 without entries. */
  readonly firstIndex: number;
  readonly headBytes: number;
  readonly bodyBytes: number;
  readonly entryCount: number;
  /** Length and first four bytes of each entry on disk, one pair after another. */
  readonly table: Uint32Array;
  readonly values: ReadonlyMap<string, Uint8Array>;
}

export const aligned = (bytes: number): number => Math.ceil(bytes / FRAME_ALIGNMENT) * FRAME_ALIGNMENT;

/** Returns the size on disk, padding included. */
export const frameBytes = (head: FrameHead): number => aligned(head.headBytes + head.bodyBytes);

/** Returns the size of the head of a frame with so many entries and these values. */
export function headBytesOf(entryCount: number, values: ReadonlyMap<string, Uint8Array>): number {
  let bytes = FRAME_HEADER_BYTES + TABLE_ROW_BYTES * entryCount;
  for (const [name, value] of values) bytes += VALUE_HEAD_BYTES + Buffer.byteLength(name) + value.length;
  return bytes;
}

/**
 * Writes the head of a frame into `head`, which must have its exact size. `entries`, the last ones of the log, follow
 * it in the file as they are.
 */
export function writeHead(
  head: Uint8Array,
  salt: Uint8Array,
  number: number,
  flags: number,
  state: FrameState,
  entries: readonly Uint8Array[],
  values: ReadonlyMap<string, Uint8Array>,
): void {
  writeUint32(head, 4, MAGIC);
  head.set(salt, SALT_AT);
  writeUint53(head, 16, number);
  writeUint32(head, 24, head.length);
  writeUint32(head, 28, entries.length);
  writeUint32(head, 32, flags);
  writeUint32(head, 36, values.size);
  const { hardState, base } = state;
  writeUint53(head, 40, hardState.term);
  writeUint53(head, 48, hardState.vote);
  writeUint53(head, 56, hardState.commit);
  writeUint53(head, 64, state.lastIndex);
  writeUint53(head, 72, state.lastTerm);
  writeUint53(head, 80, base.index);
  writeUint53(head, 88, base.term);
  writeUint53(head, 96, base.timeMs);
  writeUint53(head, 104, entries.length === 0 ? 0 : state.lastIndex - entries.length + 1);
  let at = FRAME_HEADER_BYTES;
  let bodyBytes = 0;
  for (const entry of entries) {
    writeUint32(head, at, entry.length);
    head.set(entry.subarray(0, 4), at + 4);
    bodyBytes += entry.length;
    at += TABLE_ROW_BYTES;
  }
  writeUint53(head, 112, bodyBytes);
  for (const [name, value] of values) {
    const nameBytes = Buffer.from(name);
    head[at] = nameBytes.length;
    head[at + 1] = nameBytes.length >>> 8;
    writeUint32(head, at + 2, value.length);
    head.set(nameBytes, at + VALUE_HEAD_BYTES);
    head.set(value, at + VALUE_HEAD_BYTES + nameBytes.length);
    at += VALUE_HEAD_BYTES + nameBytes.length + value.length;
  }
  writeUint32(head, 0, crc32(head, 4));
}

/** Returns a frame that only holds the state of the log. */
export function bareFrame(salt: Uint8Array, number: number, flags: number, state: FrameState): Uint8Array {
  const frame = new Uint8Array(FRAME_HEADER_BYTES);
  writeHead(frame, salt, number, flags, state, [], NO_VALUES);
  return frame;
}

/** Returns the size of the head that begins here; undefined if these bytes can't begin a frame of this segment. */
export function headBytesAt(start: Uint8Array, salt: Uint8Array): number | undefined {
  if (start.length < FRAME_HEADER_BYTES) return undefined;
  if (readUint32(start, 4) !== MAGIC || salt.some((byte, i) => start[SALT_AT + i] !== byte)) return undefined;
  const headBytes = readUint32(start, 24);
  return headBytes >= FRAME_HEADER_BYTES ? headBytes : undefined;
}

/**
 * Reads the head of a frame from exactly its bytes, whose beginning passed headBytesAt. Returns undefined if it does
 * not verify.
 */
export function readHead(bytes: Uint8Array): FrameHead | undefined {
  if (readUint32(bytes, 0) !== crc32(bytes, 4)) return undefined;
  const entryCount = readUint32(bytes, 28);
  if (FRAME_HEADER_BYTES + TABLE_ROW_BYTES * entryCount > bytes.length) return undefined;
  const table = new Uint32Array(2 * entryCount);
  let at = FRAME_HEADER_BYTES;
  for (let i = 0; i < table.length; i++, at += 4) table[i] = readUint32(bytes, at);
  const values = new Map<string, Uint8Array>();
  for (let left = readUint32(bytes, 36); left > 0; left--) {
    const nameEnd = at + VALUE_HEAD_BYTES + (bytes[at]! | (bytes[at + 1]! << 8));
    const valueEnd = nameEnd + readUint32(bytes, at + 2);
    if (valueEnd > bytes.length) return undefined;
    values.set(Buffer.from(bytes.subarray(at + VALUE_HEAD_BYTES, nameEnd)).toString(), bytes.slice(nameEnd, valueEnd));
    at = valueEnd;
  }
  const number = (offset: number): number => readUint53(bytes, offset);
  return {
    number: number(16),
    headBytes: bytes.length,
    entryCount,
    flags: readUint32(bytes, 32),
    hardState: { term: number(40), vote: number(48), commit: number(56) },
    lastIndex: number(64),
    lastTerm: number(72),
    base: { index: number(80), term: number(88), timeMs: number(96) },
    firstIndex: number(104),
    bodyBytes: number(112),
    table,
    values,
  };
}
