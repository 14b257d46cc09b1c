// Parts of a record's envelope that more than the machine needs, and entries in which records are refused.
// src/engine/machine/record-codec.ts describes the whole envelope: the record's length is in bytes 0 to 3, its kind in
// byte 4.
//
// A record that no node can apply is replaced by one that answers its client with an error. It is not removed, since
// versions of keys and random numbers depend on the records' numbers. What must hold: the same entry and numbers give
// the same bytes on every node.
import { crc32 } from './crc32.ts';
import { ENTRY_HEADER_BYTES, entryIndex } from './entry.ts';
import { readUint32, writeUint32 } from './uint.ts';

export const RECORD_HEADER_BYTES = 24;
/** Kind of a record whose payload is an error text for the client. */
export const REFUSED_KIND = 8;
/** Flag in a record's kind: the record is applied, but clients that wait for its data get an error instead. */
export const SERVES_NOBODY = 0x80;
/** Flag in a record's protocol byte: an id of HOLDFAST ONCE, with a byte for its length, precedes the payload. */
export const HAS_ID = 0x80;
/** Flag in a record's protocol byte: another shard sent it. It is bit 14 of the user's number. */
export const OF_SHARD = 0x40;
/**
 * Added to a record's number while, after the record, clients that waited for its data are served. If the node ends
 * then, one of their commands was the cause.
 */
export const SERVING = 0.5;

export const isPlaceOfRecord = (value: unknown): value is number =>
  typeof value === 'number' && value >= 0 && Number.isSafeInteger(2 * value);

export const refusalText = (index: number, record: number): string =>
  `REFUSED entry ${index}, record ${record}: this command ended the nodes that applied it. It was taken out of the log, and nothing of it has happened`;

/** Yields the records of an entry, envelopes included, as views. */
export function* recordsOf(entry: Uint8Array): Generator<Uint8Array> {
  for (let at = ENTRY_HEADER_BYTES; at + RECORD_HEADER_BYTES <= entry.length;) {
    const end = at + Math.max(RECORD_HEADER_BYTES, readUint32(entry, at));
    yield entry.subarray(at, end);
    at = end;
  }
}

/** Returns where the payload of the record at `start` begins. */
export function payloadAt(bytes: Uint8Array, start: number): number {
  const behind = start + RECORD_HEADER_BYTES;
  return (bytes[start + 5]! & HAS_ID) === 0 ? behind : behind + 1 + bytes[behind]!;
}

/** Returns the user's number of the record at `start`. */
export const userAt = (bytes: Uint8Array, start: number): number =>
  ((bytes[start + 10]! | (bytes[start + 11]! << 8)) >>> 2) | ((bytes[start + 5]! & OF_SHARD) << 8);

export const recordPayload = (record: Uint8Array): Uint8Array => record.subarray(payloadAt(record, 0));

/** Description of a record for operators. */
export interface RecordDescription {
  /** Command in lower case; `exec` for a transaction. */
  readonly command: string;
  readonly user: number;
  readonly bytes: number;
  /** True for a step by which slots change their shard. Another shard may have acted on it, so it is never refused. */
  readonly isHandover: boolean;
}

const COMMAND = 1;
const NAME_BYTES_MAX = 64;
const HANDOVER = /^\*\d{1,9}\r\n\$8\r\nholdfast\r\n\$8\r\nhandover\r/i;

export function describeRecord(record: Uint8Array): RecordDescription {
  const head = new TextDecoder('latin1').decode(recordPayload(record).subarray(0, NAME_BYTES_MAX));
  const name = /^\*\d{1,9}\r\n\$\d{1,9}\r\n([\w.-]{1,32})\r/.exec(head)?.[1] ?? '?';
  return {
    command: record[4] === COMMAND ? name.toLowerCase() : 'exec',
    user: userAt(record, 0),
    bytes: record.length,
    isHandover: record[4] === COMMAND && HANDOVER.test(head),
  };
}

export function recordAt(entry: Uint8Array, number: number): Uint8Array | undefined {
  let left = Math.floor(number);
  for (const record of recordsOf(entry)) if (left-- === 0) return record;
  return undefined;
}

function withoutServing(record: Uint8Array): Uint8Array {
  const bytes = record.slice();
  bytes[4]! |= SERVES_NOBODY;
  return bytes;
}

function refused(record: Uint8Array, text: string): Uint8Array {
  const payload = new TextEncoder().encode(text);
  const bytes = new Uint8Array(RECORD_HEADER_BYTES + payload.length);
  bytes.set(record.subarray(0, RECORD_HEADER_BYTES));
  bytes.set(payload, RECORD_HEADER_BYTES);
  writeUint32(bytes, 0, bytes.length);
  bytes[4] = REFUSED_KIND;
  bytes[5]! &= ~HAS_ID;
  return bytes;
}

/**
 * Returns a copy of the sealed entry, sealed again, in which the records with these numbers are refused. For a number
 * with SERVING, only the clients that wait for the record's data are.
 */
export function withRefused(entry: Uint8Array, numbers: readonly number[]): Uint8Array {
  const index = entryIndex(entry);
  const parts: Uint8Array[] = [entry.subarray(0, ENTRY_HEADER_BYTES)];
  for (const record of recordsOf(entry)) {
    const number = parts.length - 1;
    if (numbers.includes(number)) parts.push(refused(record, refusalText(index, number)));
    else parts.push(numbers.includes(number + SERVING) ? withoutServing(record) : record);
  }
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  writeUint32(bytes, 36, bytes.length - ENTRY_HEADER_BYTES);
  writeUint32(bytes, 0, crc32(bytes, 4));
  return bytes;
}
