// Log entry: the unit of replication, persistence and apply. This file owns its header,
// src/engine/machine/record-codec.ts the records in it. The same bytes are in the log store, on the wire and in the
// engine.
//
// Layout, little-endian, version 2:
//   offset size
//    0     4   CRC-32 of bytes [4, end)
//    4     1   format version, 2
//    5     1   kind (EntryKind)
//    6     2   machine version that the entry needs
//    8     8   term          (integer < 2^53, low word first)
//   16     8   index         (likewise)
//   24     8   leader time   milliseconds since the epoch (likewise); never less than the previous entry's
//   32     4   record count
//   36     4   bytes of records; header + this = length
//   40     …   records
//
// Valid: length ≥ 40, version 2, lengths agree, CRC matches. `makeEntry` leaves term, index, time and CRC open. The
// leader's Raft core seals the entry once, when it appends it; after that nothing writes to it.
import { assert } from './assert.ts';
import { crc32 } from './crc32.ts';
import { readUint32, readUint53, writeUint32, writeUint53 } from './uint.ts';

export const ENTRY_HEADER_BYTES = 40;
export const ENTRY_FORMAT_VERSION = 2;

export const EntryKind = {
  /** First entry of a leader's term; no records. */
  noop: 0,
  /** Records for the machine. */
  commands: 1,
  /** Change of membership, read by consensus, not by the machine. */
  membership: 2,
  /** First entry of a cluster: its members, seeds and replicated settings. */
  bootstrap: 3,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

export const entryKind = (entry: Uint8Array): EntryKind => entry[5] as EntryKind;
export const entryMachineVersion = (entry: Uint8Array): number => entry[6]! | (entry[7]! << 8);
export const entryTerm = (entry: Uint8Array): number => readUint53(entry, 8);
export const entryIndex = (entry: Uint8Array): number => readUint53(entry, 16);
export const entryTimeMs = (entry: Uint8Array): number => readUint53(entry, 24);
export const entryRecordCount = (entry: Uint8Array): number => readUint32(entry, 32);
export const entryRecordBytes = (entry: Uint8Array): number => readUint32(entry, 36);

/** Writes an open header to entry[0, 40). `entry` is the whole entry, with its records in place. */
export function writeEntryHeader(
  entry: Uint8Array,
  kind: EntryKind,
  machineVersion: number,
  recordCount: number,
  timeMs: number,
): void {
  assert(entry.length >= ENTRY_HEADER_BYTES, 'an entry must have room for its header');
  entry.fill(0, 0, ENTRY_HEADER_BYTES);
  entry[4] = ENTRY_FORMAT_VERSION;
  entry[5] = kind;
  entry[6] = machineVersion;
  entry[7] = machineVersion >>> 8;
  writeUint53(entry, 24, timeMs);
  writeUint32(entry, 32, recordCount);
  writeUint32(entry, 36, entry.length - ENTRY_HEADER_BYTES);
}

/** Returns a new entry with an open header and a copy of `records`. */
export function makeEntry(
  kind: EntryKind,
  machineVersion: number,
  recordCount: number,
  timeMs: number,
  records: Uint8Array,
): Uint8Array {
  const entry = new Uint8Array(ENTRY_HEADER_BYTES + records.length);
  entry.set(records, ENTRY_HEADER_BYTES);
  writeEntryHeader(entry, kind, machineVersion, recordCount, timeMs);
  return entry;
}

/**
 * Gives the entry its place in the log; called once, by the leader. Raises the time to `timeMsMin` if it is earlier.
 */
export function sealEntry(entry: Uint8Array, term: number, index: number, timeMsMin: number): void {
  writeUint53(entry, 8, term);
  writeUint53(entry, 16, index);
  if (entryTimeMs(entry) < timeMsMin) writeUint53(entry, 24, timeMsMin);
  writeUint32(entry, 0, crc32(entry, 4));
}

/** Returns why these bytes are no sealed entry, or undefined. Never throws. */
export function entryError(entry: Uint8Array): string | undefined {
  if (entry.length < ENTRY_HEADER_BYTES) return `entry of ${entry.length} bytes is shorter than its header`;
  if (entry[4] !== ENTRY_FORMAT_VERSION) return `entry format version ${entry[4]} is not ${ENTRY_FORMAT_VERSION}`;
  if (entryRecordBytes(entry) !== entry.length - ENTRY_HEADER_BYTES) {
    return `entry of ${entry.length} bytes says it has ${entryRecordBytes(entry)} bytes of records`;
  }
  const stored = readUint32(entry, 0);
  const computed = crc32(entry, 4);
  if (stored !== computed) {
    return `entry CRC is 0x${stored.toString(16)}, its bytes give 0x${computed.toString(16)}`;
  }
  return undefined;
}
