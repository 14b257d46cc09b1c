// Records, which form the body of a log entry. This file owns their bytes.
//
// Envelope, little-endian, 24 bytes:
//  offset size
//   0     4   length of the whole record, envelope included
//   4     1   kind (RecordKind); bit 7, set only by the members' refusal (src/base/record-envelope.ts): waiting clients
//             are not served
//   5     1   RESP protocol of the client, 2 or 3; bit 7, from machine version 5 on: the record has an id;
//             bit 6, from version 6 on: bit 14 of the user's number, set only for another shard or a snapshotter;
//             bit 5, from version 11 on: memory was short because the segments were full;
//             bit 4, from version 18 on: the record was held for lack of room, and this is its retry;
//             bit 3, from version 18 on: the first error undoes this exec (HOLDFAST ATOMIC EXEC)
//   6     2   database number
//   8     2   origin: raft id of the node whose client sent the record; at most MEMBER_ID_MAX
//  10     2   from machine version 3 on:
//             bit 0: no memory for more data when the record was taken: scripts that need some refuse
//             bit 1: too few members for writes, likewise
//             bits 2 to 15: number of the client's user, 0 for the default one
//  12     4   boot: random number of that node's process, so that a restarted node never takes a record for its own
//  16     4   session: number of the connection on that node; 0 for the node itself. It wraps after 2^32 connections,
//             and then passes over those that are open (src/server/sessions/client-ids.ts)
//  20     4   sequence number in the session. It wraps after 2^32 writes, half a day for a pipelining client. The
//             machine compares it only for equality, and a session never has 2^31 unanswered (`fullSequence`)
//  24     …   the id of HOLDFAST ONCE, if a command or exec has one: u8 length | id
//   …     …   payload
// Payloads:
//  command  one command as a RESP multibulk
//  exec     u53 applied index when the versions were read, or NO_WATCH or HELD_WATCH | u32 watched keys | u32 commands
//           | watched: (u16 db, u53 version, u32 length, key)… | commands: RESP multibulks one after another
//  expire   u53 log time at which the keys were seen expired | u32 count | (u53 deadline ms, u32 length, key)…
//  evict    u32 count | (u32 length, key)…
//  setting  u32 count | (u32 length, name, u32 SettingForm, value)…
//           a value is u53, the absolute value of an integer; from machine version 15 also u32 length, bytes of a text
//           | from machine version 14, optional: u32 length, hex SHA-256 of the default user's password (empty: none)
//           | from machine version 18, in its place, if the settings are changed lines: u32 LINE_EDITS | u32 isCutOff
//             | for each setting a LineEdit: (u53 madeMs, u53 sinceMs, u32 length, id, assumed and had joined by spaces)…
//             A changed line may also be a user's (line-edits.ts)
//  checkpoint  u53 index of the checkpoint before, 0 for none | u32 low | u32 high: machine digest after that entry
//  unblock  u32 UnblockReason | u32 count | (u32 node, u32 boot, u32 session, u32 sequence of the waiting command)…
//  pops     from machine version 15 on: u32 PopVerdict | u32 count | (u32 node, u32 boot, u32 session, u32 sequence)…
//  absent   from machine version 18 on: u32 raft id of a member that PUBSUB counts as having no subscribers
//  room     from machine version 18 on: the leader's grant of room (room-records.ts)
//  refused  from machine version 2 on: the error, as text, of a forwarded command that the leader did not take
// Valid: lengths add up exactly. The leader wrote them and the CRC covers them, so a fault here is a broken invariant.
import { assert } from '../../base/assert.ts';
import { arbitraryBytes } from '../../base/bytes.ts';
import {
  HAS_ID,
  payloadAt,
  RECORD_HEADER_BYTES,
  REFUSED_KIND,
  SERVES_NOBODY,
  OF_SHARD,
  userAt,
} from '../../base/record-envelope.ts';
import type { SettingList, SettingValue } from '../../base/replicated-settings.ts';
import { readUint32, readUint53, writeUint32, writeUint53 } from '../../base/uint.ts';

export const NO_WATCH = Number.MAX_SAFE_INTEGER;
/** Flags in a record's protocol byte. */
const [SEGMENTS_FULL, RETRY, ATOMIC] = [0x20, 0x10, 0x08];
/** From machine version 11 on: the EXEC is judged by the watch that its last try has left (watches.ts). */
export const HELD_WATCH = NO_WATCH - 1;

export const RecordKind = {
  command: 1,
  exec: 2,
  expire: 3,
  evict: 4,
  setting: 5,
  checkpoint: 6,
  unblock: 7,
  refused: REFUSED_KIND,
  pops: 9,
  absent: 10,
  room: 11,
} as const;
export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

/** Reason why a blocking command ends without a value. */
export const UnblockReason = {
  timeout: 0,
  /** CLIENT UNBLOCK … ERROR */
  asked: 1,
  /** Lost client: its node cannot be reached, has restarted, or does not know the command. */
  lost: 2,
  /**
   * From machine version 5 on: an entry may have become idle. The command runs again, and waits on if it finds none.
   */
  due: 3,
  /**
   * The user has lost the right to the command. Needs no machine version: every build ends the wait for a reason that
   * it does not know, and only the node that wrote the record answers.
   */
  forbidden: 4,
  /** From machine version 11 on: names a node and a boot, and ends the waits of all other boots of that node. */
  otherBoots: 5,
} as const;
export type UnblockReason = (typeof UnblockReason)[keyof typeof UnblockReason];

/** Fate of the kept pops that a record names. */
export const PopVerdict = { confirmed: 0, returned: 1 } as const;
export type PopVerdict = (typeof PopVerdict)[keyof typeof PopVerdict];

/** Returns the whole number nearest to `near` whose low 32 bits are `low`: sequence numbers in records wrap around. */
export function fullSequence(near: number, low: number): number {
  return near + ((low - near) | 0);
}

/** Process that sent a record, and to which its reply goes. */
export interface Origin {
  readonly node: number;
  readonly boot: number;
}

export interface WatchedKey {
  readonly db: number;
  readonly key: Uint8Array;
  readonly version: number;
}

/** Reads a record's envelope in place. Reused; allocates nothing. */
export class RecordView {
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;
  kind: RecordKind = RecordKind.command;
  protocol: 2 | 3 = 2;
  db = 0;
  node = 0;
  boot = 0;
  session = 0;
  sequence = 0;
  isShortOfMemory = false;
  areSegmentsFull = false;
  isShortOfReplicas = false;
  /** True if the leader has measured the room since this write was held (src/commands/growth/room.ts). */
  isRetry = false;
  /** True for a record of HOLDFAST ATOMIC EXEC. */
  isAtomic = false;
  /** Number of the client's user. */
  user = 0;
  /** True when clients that wait for this record's keys get an error: serving them ended the nodes. */
  servesNobody = false;
  /** True for a record of HOLDFAST ONCE. */
  hasId = false;

  get payload(): number {
    return payloadAt(this.bytes, this.start);
  }

  /** Start of the id, which ends at `payload`. */
  get idStart(): number {
    return this.start + RECORD_HEADER_BYTES + 1;
  }

  /** Points at the record at `start`, which must end at or before `limit`. */
  read(bytes: Uint8Array, start: number, limit: number): void {
    assert(start + RECORD_HEADER_BYTES <= limit, () => `record at ${start} of ${limit} bytes has no envelope`);
    this.bytes = bytes;
    this.start = start;
    const length = readUint32(bytes, start);
    this.end = start + length;
    assert(
      length >= RECORD_HEADER_BYTES && this.end <= limit,
      () => `record of ${length} bytes at ${start} does not fit in ${limit}`,
    );
    this.kind = (bytes[start + 4]! & ~SERVES_NOBODY) as RecordKind;
    this.servesNobody = (bytes[start + 4]! & SERVES_NOBODY) !== 0;
    this.protocol = (bytes[start + 5]! & 3) === 3 ? 3 : 2;
    this.hasId = (bytes[start + 5]! & HAS_ID) !== 0;
    this.db = bytes[start + 6]! | (bytes[start + 7]! << 8);
    this.node = bytes[start + 8]! | (bytes[start + 9]! << 8);
    this.isShortOfMemory = (bytes[start + 10]! & 1) !== 0;
    this.areSegmentsFull = (bytes[start + 5]! & SEGMENTS_FULL) !== 0;
    this.isShortOfReplicas = (bytes[start + 10]! & 2) !== 0;
    this.isRetry = (bytes[start + 5]! & RETRY) !== 0;
    this.isAtomic = (bytes[start + 5]! & ATOMIC) !== 0;
    this.user = userAt(bytes, start);
    this.boot = readUint32(bytes, start + 12);
    this.session = readUint32(bytes, start + 16);
    this.sequence = readUint32(bytes, start + 20);
  }
}

/** Returns where the commands begin in the payload bytes[start, end): behind the watched keys of an EXEC. */
export function commandsAt(kind: number, bytes: Uint8Array, start: number, end: number): number {
  if (kind !== RecordKind.exec) return start;
  const reader = new PayloadReader(bytes, start, end);
  reader.uint53();
  const watched = reader.uint32();
  reader.uint32();
  for (let i = 0; i < watched; i++) {
    reader.uint16();
    reader.uint53();
    reader.skip(reader.uint32());
  }
  return reader.position;
}

const SettingForm = { integer: 0, negative: 1, text: 2 } as const;

/** Writes the payload of a `setting` record. */
export function putSettings(builder: RecordBuilder, settings: SettingList): void {
  builder.uint32(settings.length);
  for (const [name, value] of settings) {
    putText(builder, name);
    if (typeof value === 'string') {
      builder.uint32(SettingForm.text);
      putText(builder, value);
    } else {
      builder.uint32(value < 0 ? SettingForm.negative : SettingForm.integer);
      builder.uint53(Math.abs(value));
    }
  }
}

/** Reads the names and values of a `setting` record. The hash of a password may follow them. */
export function readSettings(reader: PayloadReader): SettingList {
  const settings: Array<readonly [string, SettingValue]> = [];
  for (let left = reader.uint32(); left > 0; left--) {
    const name = readText(reader);
    const form = reader.uint32();
    if (form === SettingForm.text) settings.push([name, readText(reader)]);
    else settings.push([name, form === SettingForm.negative ? -reader.uint53() : reader.uint53()]);
  }
  return settings;
}

function putText(builder: RecordBuilder, text: string): void {
  builder.uint32(text.length);
  builder.put(Buffer.from(text, 'latin1'), 0, text.length);
}

export const readText = (reader: PayloadReader): string => Buffer.from(reader.view(reader.uint32())).toString('latin1');

/** Ends a setting record with the hash of the default user's password. */
export function putPasswordHash(builder: RecordBuilder, hash: string): void {
  putText(builder, hash);
}

/** Edit of one line in a member's configuration. */
export interface LineEdit {
  readonly id: string;
  /** Log times of the member's first start with the edit, and of its start before that. */
  readonly madeMs: number;
  readonly sinceMs: number;
  /** Ids of the earlier edits of this line that the member has had, or may have logged. */
  readonly had: readonly string[];
  /** Id of an edit that the member is only assumed to have had; empty if there is none. */
  readonly assumed: string;
}

export interface LineEdits {
  /** True if the member's shard may lack changes of the other shards. */
  readonly isCutOff: boolean;
  /** Edits in the order of the record's settings. */
  readonly edits: readonly LineEdit[];
}

/** Stands in the place of a hash's length, which is never so high. */
const LINE_EDITS = 0xffff_ffff;

/** Ends a setting record whose values come from changed lines. */
export function putLineEdits(builder: RecordBuilder, { isCutOff, edits }: LineEdits): void {
  builder.uint32(LINE_EDITS);
  builder.uint32(Number(isCutOff));
  for (const { id, madeMs, sinceMs, had, assumed } of edits) {
    builder.uint53(madeMs);
    builder.uint53(sinceMs);
    putText(builder, [id, assumed, ...had].join(' '));
  }
}

/** Reads the end of a setting record, from `at` on. Returns undefined if its values do not come from lines. */
export function lineEditsAt({ bytes, end }: RecordView, at: number): LineEdits | undefined {
  const reader = new PayloadReader(bytes, at, end);
  if (at === end || reader.uint32() !== LINE_EDITS) return undefined;
  const isCutOff = reader.uint32() !== 0;
  const edits: LineEdit[] = [];
  while (reader.position < end) {
    const [madeMs, sinceMs] = [reader.uint53(), reader.uint53()];
    const [id = '', assumed = '', ...had] = readText(reader).split(' ');
    edits.push({ id, madeMs, sinceMs, had, assumed });
  }
  return { isCutOff, edits };
}

/** Buffers kept for reuse: usually one is at the log while another is filled. */
const SPARES_MAX = 2;

/**
 * Builds records one after another in a growing buffer with `headroom` bytes left free in front (the entry's header).
 */
export class RecordBuilder {
  bytes: Uint8Array;
  length: number;
  count = 0;
  readonly #headroom: number;
  readonly #capacity: number;
  /** Buffers for reuse, each of #capacity bytes. */
  readonly #spares: Uint8Array[] = [];
  #recordStart: number;
  /** End of the last whole record: leftovers of a failed one after it are overwritten. */
  #wholeLength: number;
  /** True between `begin` and `end`. */
  #isOpen = false;

  constructor(headroom: number, capacity: number) {
    this.#headroom = headroom;
    this.#capacity = Math.max(capacity, headroom + 256);
    this.bytes = new Uint8Array(this.#capacity);
    this.length = headroom;
    this.#recordStart = headroom;
    this.#wholeLength = headroom;
  }

  get recordBytes(): number {
    return this.length - this.#headroom;
  }

  /** Bytes before the last record, or before the last ones that were appended together. */
  get bytesBeforeLast(): number {
    return this.#recordStart - this.#headroom;
  }

  /** Empties the builder; keeps the buffer unless it exceeds `capacityMax`. */
  clear(capacityMax: number): void {
    if (this.bytes.length > capacityMax) this.bytes = new Uint8Array(capacityMax);
    this.length = this.#headroom;
    this.#recordStart = this.length;
    this.#wholeLength = this.length;
    this.count = 0;
  }

  /** Returns the headroom and the records, not copied; the builder continues empty, with another buffer. */
  take(): Uint8Array {
    const taken = this.bytes.subarray(0, this.length);
    this.bytes = this.#spares.pop() ?? new Uint8Array(this.#capacity);
    this.clear(Infinity);
    return taken;
  }

  /**
   * Takes back a buffer that nothing refers to any more, for reuse. Returns false if it has another size, or there are
   * enough.
   */
  giveBack(taken: Uint8Array): boolean {
    const { buffer } = taken;
    if (buffer.byteLength !== this.#capacity || this.#spares.length >= SPARES_MAX) return false;
    this.#spares.push(new Uint8Array(buffer));
    return true;
  }

  begin(
    kind: RecordKind,
    protocol: 2 | 3,
    db: number,
    origin: Origin,
    session: number,
    sequence: number,
    user = 0,
  ): void {
    this.length = this.#wholeLength;
    this.#isOpen = true;
    this.#reserve(RECORD_HEADER_BYTES);
    const at = (this.#recordStart = this.length);
    const bytes = this.bytes;
    bytes[at + 4] = kind;
    bytes[at + 5] = protocol | ((user >>> 8) & OF_SHARD);
    bytes[at + 6] = db;
    bytes[at + 7] = db >>> 8;
    bytes[at + 8] = origin.node;
    bytes[at + 9] = origin.node >>> 8;
    bytes[at + 10] = user << 2;
    bytes[at + 11] = user >>> 6;
    writeUint32(bytes, at + 12, origin.boot);
    writeUint32(bytes, at + 16, session);
    writeUint32(bytes, at + 20, sequence);
    this.length = at + RECORD_HEADER_BYTES;
  }

  /** Marks the open record, or the last one appended alone. */
  markShortOfMemory(areSegmentsFull: boolean): void {
    this.bytes[this.#recordStart + 10]! |= 1;
    if (areSegmentsFull) this.bytes[this.#recordStart + 5]! |= SEGMENTS_FULL;
  }

  /** Marks the open record, or the last one appended alone. */
  markShortOfReplicas(): void {
    this.bytes[this.#recordStart + 10]! |= 2;
  }

  /** Makes the open record a retry. */
  setRetry(): void {
    this.bytes[this.#recordStart + 5]! |= RETRY;
  }

  /** Makes the open record an atomic EXEC. */
  setAtomic(): void {
    this.bytes[this.#recordStart + 5]! |= ATOMIC;
  }

  /** Gives the open record the id source[start, end), before any of its payload. */
  putId(source: Uint8Array, start: number, end: number): void {
    this.#reserve(1);
    this.bytes[this.#recordStart + 5]! |= HAS_ID;
    this.bytes[this.length++] = end - start;
    this.put(source, start, end);
  }

  /** Writes the first line of a RESP multibulk. */
  putArrayHead(count: number): void {
    const line = `*${count}\r\n`;
    this.#reserve(line.length);
    for (let i = 0; i < line.length; i++) this.bytes[this.length++] = line.charCodeAt(i);
  }

  put(source: Uint8Array, start: number, end: number): void {
    const size = end - start;
    this.#reserve(size);
    const to = this.length;
    if (size <= 64) {
      const bytes = this.bytes;
      for (let i = 0; i < size; i++) bytes[to + i] = source[start + i]!;
    } else {
      this.bytes.set(start === 0 && end === source.length ? source : source.subarray(start, end), to);
    }
    this.length = to + size;
  }

  /**
   * Makes `source` the whole payload without copying it. The caller gives the buffer away, with room for envelope and
   * headroom before `start`. The record must be the builder's only one.
   */
  wrap(source: Uint8Array, start: number, end: number): void {
    const before = this.#headroom + RECORD_HEADER_BYTES;
    assert(this.length === before, 'a record that is wrapped is alone, and has no payload yet');
    const bytes = new Uint8Array(source.buffer, source.byteOffset + start - before, before + end - start);
    bytes.set(this.bytes.subarray(0, before));
    this.giveBack(this.bytes);
    this.bytes = bytes;
    this.length = bytes.length;
  }

  uint16(value: number): void {
    this.#reserve(2);
    this.bytes[this.length] = value;
    this.bytes[this.length + 1] = value >>> 8;
    this.length += 2;
  }

  uint32(value: number): void {
    this.#reserve(4);
    writeUint32(this.bytes, this.length, value);
    this.length += 4;
  }

  uint53(value: number): void {
    this.#reserve(8);
    writeUint53(this.bytes, this.length, value);
    this.length += 8;
  }

  /** Bytes so far of the record that `begin` opened. */
  get openRecord(): Uint8Array {
    return this.bytes.subarray(this.#recordStart, this.length);
  }

  drop(): void {
    this.#isOpen = false;
    this.length = this.#wholeLength;
    this.#recordStart = this.length;
  }

  /** Closes the record that `begin` opened. Throws if another was added since, whose bytes would replace this one's. */
  end(): void {
    assert(this.#isOpen, 'no record begins inside another');
    this.#isOpen = false;
    writeUint32(this.bytes, this.#recordStart, this.length - this.#recordStart);
    this.#wholeLength = this.length;
    this.count++;
  }

  /** Appends whole records made elsewhere (a forwarded batch). */
  append(records: Uint8Array, count: number): void {
    this.#isOpen = false;
    this.length = this.#wholeLength;
    this.#recordStart = this.length;
    this.put(records, 0, records.length);
    this.#wholeLength = this.length;
    this.count += count;
  }

  #reserve(size: number): void {
    const need = this.length + size;
    if (need <= this.bytes.length) return;
    // A large record gets exactly the room that it needs, without zeroing it first.
    const grown = arbitraryBytes(Math.max(need, this.bytes.length * 2));
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
  }
}

/** Reads a payload in order; every read is checked against the record's end. */
export class PayloadReader {
  #bytes: Uint8Array;
  #at: number;
  readonly #end: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get position(): number {
    return this.#at;
  }

  uint16(): number {
    const at = this.#take(2);
    return this.#bytes[at]! | (this.#bytes[at + 1]! << 8);
  }

  uint32(): number {
    return readUint32(this.#bytes, this.#take(4));
  }

  uint53(): number {
    return readUint53(this.#bytes, this.#take(8));
  }

  /** Skips `length` bytes and returns where they start. */
  skip(length: number): number {
    return this.#take(length);
  }

  view(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#bytes.subarray(at, at + length);
  }

  #take(length: number): number {
    const at = this.#at;
    assert(at + length <= this.#end, () => `payload ends at ${this.#end}, ${length} bytes wanted at ${at}`);
    this.#at = at + length;
    return at;
  }
}

/** Command of a client, as in the envelope of its record. */
export interface ClientCommand extends Origin {
  readonly session: number;
  readonly sequence: number;
}

/** Writes the payload of an `unblock` or `pops` record. */
export function putClients(
  builder: RecordBuilder,
  reason: UnblockReason | PopVerdict,
  clients: readonly ClientCommand[],
): void {
  builder.uint32(reason);
  builder.uint32(clients.length);
  for (const { node, boot, session, sequence } of clients) {
    builder.uint32(node);
    builder.uint32(boot);
    builder.uint32(session);
    builder.uint32(sequence);
  }
}

export const readClient = (reader: PayloadReader): ClientCommand => ({
  node: reader.uint32(),
  boot: reader.uint32(),
  session: reader.uint32(),
  sequence: reader.uint32(),
});
