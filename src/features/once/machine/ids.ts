// Ids of HOLDFAST ONCE with their replies: machine state, outside the JavaScript heap. This file owns the bytes of the
// entries; snapshots contain them. Indexes typed arrays directly.
//
// Ids are grouped into spans by the time that they begin with. A span is forgotten as a whole, so its entries are only
// ever appended, and its index needs no deletion. An entry, little-endian:
//    0   1   protocol that the reply's shape is for; 0: both. Not in the digest, since no change depends on it
//    1  12   keyed hash of id and user
//   13   4   keyed hash of command and database; in a shard only bits 0 to 16, and above them the slot plus 1
//   17   2   length of the reply; 0: it was too long to keep
//   19   …   reply (src/resp/recorded-reply.ts)
//
// What must hold:
// - Every id that was added is found, unless its time is below `forgottenBeforeMs`. That bound never falls.
// - Only log time forgets ids. Lack of room never does. A standby also drops them with its data, or for another key.
// - `bytes` and the digest depend on the entries alone, not on the capacity of buffers.
import { assert } from '../../../base/assert.ts';
import { ONCE_BYTES_MAX } from '../../../base/limits.ts';
import { readUint32, writeUint32 } from '../../../base/uint.ts';
import { HASH_KEY_BYTES, KeyedHash } from '../../../store/memory/hash.ts';

/** Part of the format: snapshots number the spans. */
const SPAN_MS = 4000;

const KEY_AT = 1;
const COMMAND_AT = 13;
const LENGTH_AT = 17;
const HEAD_BYTES = 19;
/** Bytes that an id is charged for its share of the index. */
const INDEX_BYTES = 8;
const SLOTS_MIN = 8;
const SUM_HASH = new KeyedHash(new Uint8Array(16));

const SLOT_SHIFT = 17;
export const COMMAND_BITS_IN_SHARD = 2 ** SLOT_SHIFT - 1;

/** Puts a slot, or −1 for none, into the hash of a command. */
export const withSlot = (command: number, slot: number): number =>
  ((command & COMMAND_BITS_IN_SHARD) | ((slot + 1) << SLOT_SHIFT)) >>> 0;

/** Hash of an id and its user: three unsigned words. */
export type IdKey = Uint32Array;

export interface Remembered {
  readonly command: number;
  readonly protocol: number;
  /** The reply is bytes[start, end); it is empty if it was too long. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** Whole entries of one span. */
export interface SpanPart {
  readonly number: number;
  readonly entries: Uint8Array;
}

export interface OnceRecord {
  readonly forgottenBeforeMs: number;
  /** Key of the hashes in hex, if it is a primary's and not the cluster's own. */
  readonly hashKey?: string | undefined;
  /** Set if the cluster is a standby that may lack ids before this time. */
  readonly lackedBeforeMs?: number | undefined;
  readonly spans: readonly SpanPart[];
  readonly staged?: OnceRecord | undefined;
}

export const isHashKey = (text: string): boolean => /^[0-9a-f]{32}$/.test(text);

const entryEnd = (bytes: Uint8Array, at: number): number =>
  at + HEAD_BYTES + (bytes[at + LENGTH_AT]! | (bytes[at + LENGTH_AT + 1]! << 8));

/** Returns whether the bytes are whole entries. */
export function areWholeEntries(bytes: Uint8Array): boolean {
  let at = 0;
  while (at + HEAD_BYTES <= bytes.length) at = entryEnd(bytes, at);
  return at === bytes.length;
}

class Span {
  bytes: Buffer;
  length = 0;
  count = 0;
  /** Sum of the hashes of the entries. */
  sum = 0;
  /** Open addressing, at most three quarters full. A slot has an entry's place plus 1, or 0. */
  #slots = new Uint32Array(SLOTS_MIN);

  constructor(capacity: number) {
    this.bytes = Buffer.alloc(capacity);
  }

  get charge(): number {
    return this.length + this.count * INDEX_BYTES;
  }

  /** Returns the place of the entry, or −1. */
  find(key: IdKey): number {
    const { bytes } = this;
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = key[0]! & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const at = slots[slot]! - 1 + KEY_AT;
      if (
        readUint32(bytes, at) === key[0] &&
        readUint32(bytes, at + 4) === key[1] &&
        readUint32(bytes, at + 8) === key[2]
      )
        return at - KEY_AT;
    }
    return -1;
  }

  /** Makes room for `size` bytes behind `length`. */
  reserve(size: number): void {
    const needed = this.length + size;
    if (needed <= this.bytes.length) return;
    const grown = Buffer.alloc(needed + (needed >>> 1));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
  }

  /** Takes in the entry that was written behind `length`. */
  takeNext(): void {
    const { bytes, length: at } = this;
    if (++this.count * 4 > this.#slots.length * 3) {
      this.#slots = new Uint32Array(this.#slots.length * 2);
      for (let earlier = 0; earlier < at; earlier = entryEnd(bytes, earlier)) this.#index(earlier);
    }
    this.#index(at);
    this.length = entryEnd(bytes, at);
    this.sum = (this.sum + SUM_HASH.hash(bytes, at + KEY_AT, this.length)) | 0;
  }

  #index(at: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = readUint32(this.bytes, at + KEY_AT) & mask;
    while (slots[slot] !== 0) slot = (slot + 1) & mask;
    slots[slot] = at + 1;
  }
}

export class OnceIds {
  /** Spans by number. The range of once-retention bounds how many there are. */
  #spans = new Map<number, Span>();
  #oldest = Infinity;
  /** End of the newest span that was forgotten. Older ids must be refused, even if the retention is raised. */
  forgottenBeforeMs = 0;
  /** Time before which a standby may lack ids whose effects it has; 0: it lacks none. Always 0 in a primary. */
  #lackedBeforeMs = 0;
  readonly #ownKey: Uint8Array;
  /** Key of the hashes: the cluster's own, or that of a primary whose standby it is or was. */
  hashKey: Uint8Array;
  count = 0;
  /** Bytes that count towards once-bytes-max. */
  bytes = 0;
  /** Ids of a new copy that a standby loads beside its data. They are never looked up. */
  staged: OnceIds | undefined;

  /** Copies the record's entries. `ownKey` is the cluster's hash key. */
  constructor(record?: OnceRecord, ownKey: Uint8Array = new Uint8Array(HASH_KEY_BYTES)) {
    this.#ownKey = ownKey;
    this.hashKey = record?.hashKey === undefined ? ownKey : Buffer.from(record.hashKey, 'hex');
    if (record === undefined) return;
    this.staged = record.staged && new OnceIds(record.staged, ownKey);
    this.#lackedBeforeMs = record.lackedBeforeMs ?? 0;
    this.forgottenBeforeMs = record.forgottenBeforeMs;
    for (const { number, entries } of record.spans) {
      const span = this.#open(number, entries.length);
      span.bytes.set(entries);
      while (span.length < entries.length) span.takeNext();
      this.count += span.count;
      this.bytes += span.charge;
    }
  }

  #open(number: number, capacity: number): Span {
    const span = new Span(capacity);
    this.#spans.set(number, span);
    this.#oldest = Math.min(this.#oldest, number);
    return span;
  }

  find(timeMs: number, key: IdKey): Remembered | undefined {
    const span = this.#spans.get(Math.floor(timeMs / SPAN_MS));
    const at = span?.find(key) ?? -1;
    if (at < 0) return undefined;
    const { bytes } = span!;
    const command = readUint32(bytes, at + COMMAND_AT);
    return { command, protocol: bytes[at]!, bytes, start: at + HEAD_BYTES, end: entryEnd(bytes, at) };
  }

  /** Adds an id that `find` has not found, and returns its entry's size. The reply is `length` bytes of `reply`. */
  add(timeMs: number, key: IdKey, command: number, protocol: number, reply: Uint8Array, length: number): number {
    assert(timeMs >= this.forgottenBeforeMs, 'an id that may have been forgotten must be refused');
    const number = Math.floor(timeMs / SPAN_MS);
    const span = this.#spans.get(number) ?? this.#open(number, 0);
    span.reserve(HEAD_BYTES + length);
    const { bytes, length: at } = span;
    bytes[at] = protocol;
    for (let i = 0; i < 3; i++) writeUint32(bytes, at + KEY_AT + 4 * i, key[i]!);
    writeUint32(bytes, at + COMMAND_AT, command);
    bytes[at + LENGTH_AT] = length;
    bytes[at + LENGTH_AT + 1] = length >>> 8;
    for (let i = 0; i < length; i++) bytes[at + HEAD_BYTES + i] = reply[i]!;
    span.takeNext();
    this.count++;
    this.bytes += HEAD_BYTES + length + INDEX_BYTES;
    return HEAD_BYTES + length;
  }

  /** Returns a view of the last `length` bytes of the span for this time. */
  tailOf(timeMs: number, length: number): SpanPart {
    const number = Math.floor(timeMs / SPAN_MS);
    const span = this.#spans.get(number)!;
    return { number, entries: span.bytes.subarray(span.length - length, span.length) };
  }

  /** Time above that of every id here. */
  get allBeforeMs(): number {
    let endMs = 0;
    for (const number of this.#spans.keys()) endMs = Math.max(endMs, (number + 1) * SPAN_MS);
    return endMs;
  }

  /** Forgets the spans that end at or before `timeMs`. */
  forgetBefore(timeMs: number): void {
    if (this.count === 0 || (this.#oldest + 1) * SPAN_MS > timeMs) return;
    this.#oldest = Infinity;
    for (const [number, span] of this.#spans) {
      const endMs = (number + 1) * SPAN_MS;
      if (endMs > timeMs) {
        this.#oldest = Math.min(this.#oldest, number);
        continue;
      }
      this.#spans.delete(number);
      this.count -= span.count;
      this.bytes -= span.charge;
      this.forgottenBeforeMs = Math.max(this.forgottenBeforeMs, endMs);
    }
  }

  /** Has earlier ids refused, since they may have run in another cluster. */
  refuseBefore(timeMs: number): void {
    this.forgottenBeforeMs = Math.max(this.forgottenBeforeMs, timeMs);
  }

  get lacksSome(): boolean {
    return this.#lackedBeforeMs > 0;
  }

  /** Notes that the data may have effects of earlier ids that are not here. */
  mayLackBefore(timeMs: number): void {
    this.#lackedBeforeMs = Math.max(this.#lackedBeforeMs, timeMs);
  }

  /** Notes that every missing id is older than this, and refuses those. */
  lacksOnlyBefore(timeMs: number): void {
    this.refuseBefore(timeMs);
    this.#lackedBeforeMs = 0;
  }

  /** Refuses every id that may be missing. A standby does this before it takes writes. */
  refuseLacked(): void {
    this.lacksOnlyBefore(this.#lackedBeforeMs);
  }

  /** Drops all ids and bounds, since the data that they belong to are deleted. */
  clear(): void {
    this.forgetBefore(Infinity);
    this.forgottenBeforeMs = this.#lackedBeforeMs = 0;
  }

  staging(): OnceIds {
    return (this.staged ??= new OnceIds(undefined, this.#ownKey));
  }

  /** Replaces the ids by the staged ones. The time before which some may be lacking stays. */
  installStaged(): void {
    const staged = this.staging();
    this.staged = undefined;
    this.#spans = staged.#spans;
    this.#oldest = staged.#oldest;
    this.forgottenBeforeMs = staged.forgottenBeforeMs;
    this.hashKey = staged.hashKey;
    this.count = staged.count;
    this.bytes = staged.bytes;
  }

  /** Switches to this hash key. Returns false if it is another: the ids so far are refused from then on. */
  useKey(hashKey: Uint8Array): boolean {
    if (Buffer.compare(hashKey, this.hashKey) === 0) return true;
    this.forgetBefore(Infinity);
    this.hashKey = hashKey;
    return false;
  }

  /** Adds another shard's entries to the span with this number. Returns an error text if that is not possible. */
  adopt(number: number, entries: Uint8Array): string | undefined {
    if (!areWholeEntries(entries)) return 'ERR the ids of HOLDFAST ONCE are damaged';
    if (this.bytes + entries.length > ONCE_BYTES_MAX) return 'IDSFULL there is no room for the ids of these slots';
    this.merge(number, entries);
    return undefined;
  }

  /** Returns false for damaged entries. Has no limit of its own: a standby must take whatever its primary has accepted. */
  merge(number: number, entries: Uint8Array): boolean {
    if (!areWholeEntries(entries)) return false;
    const key: IdKey = new Uint32Array(3);
    for (let at = 0; at < entries.length; at = entryEnd(entries, at)) {
      for (let i = 0; i < 3; i++) key[i] = readUint32(entries, at + KEY_AT + 4 * i);
      const span = this.#spans.get(number) ?? this.#open(number, 0);
      if (span.find(key) >= 0) continue;
      const entry = entries.subarray(at, entryEnd(entries, at));
      span.reserve(entry.length);
      span.bytes.set(entry, span.length);
      span.takeNext();
      this.count++;
      this.bytes += entry.length + INDEX_BYTES;
    }
    return true;
  }

  /**
   * Copies the entries of these slots, or all, for another cluster. `examined` has the bytes of each span that earlier
   * calls have gone through; this one goes through about `bytesMax` more.
   */
  entriesIn(
    slots: { has(slot: number): boolean } | undefined,
    examined: Map<number, number>,
    bytesMax: number,
  ): { readonly spans: OnceRecord['spans']; readonly isAll: boolean } {
    const spans: SpanPart[] = [];
    let left = bytesMax;
    for (const [number, { bytes, length }] of this.#spans) {
      const from = examined.get(number) ?? 0;
      const parts: Uint8Array[] = [];
      let at = from;
      for (; at < length && at - from < left; at = entryEnd(bytes, at)) {
        const slot = (readUint32(bytes, at + COMMAND_AT) >>> SLOT_SHIFT) - 1;
        if (slot >= 0 && slots?.has(slot) === true) parts.push(bytes.subarray(at, entryEnd(bytes, at)));
      }
      if (slots === undefined && at > from) parts.push(bytes.subarray(from, at));
      examined.set(number, at);
      left -= at - from;
      if (parts.length > 0) spans.push({ number, entries: Buffer.concat(parts) });
      if (at < length) return { spans, isAll: false };
    }
    return { spans, isAll: true };
  }

  /** State that only a standby, or a former one, has. */
  get #standbyFields(): Pick<OnceRecord, 'hashKey' | 'lackedBeforeMs'> {
    const hasOwnKey = Buffer.compare(this.hashKey, this.#ownKey) === 0;
    return {
      ...(hasOwnKey ? {} : { hashKey: Buffer.from(this.hashKey).toString('hex') }),
      ...(this.lacksSome ? { lackedBeforeMs: this.#lackedBeforeMs } : {}),
    };
  }

  get #wasUsed(): boolean {
    return this.count > 0 || this.forgottenBeforeMs > 0 || Object.keys(this.#standbyFields).length > 0;
  }

  /** Views of the entries, not copies. Undefined if there never was an id. */
  get record(): OnceRecord | undefined {
    const staged = this.staged?.record;
    if (!this.#wasUsed && staged === undefined) return undefined;
    const spans = Array.from(this.#spans, ([number, { bytes, length }]) => ({
      number,
      entries: bytes.subarray(0, length),
    }));
    return { forgottenBeforeMs: this.forgottenBeforeMs, ...this.#standbyFields, spans, ...(staged && { staged }) };
  }

  /** For the digest. */
  get text(): string {
    const staged = this.staged?.text ? `staged-${this.staged.text}` : '';
    if (!this.#wasUsed) return staged;
    let sum = 0;
    for (const [number, span] of this.#spans) sum = (sum + Math.imul(span.sum, 2 * number + 1)) | 0;
    return `once=${[this.forgottenBeforeMs, this.count, this.bytes, sum, ...Object.values(this.#standbyFields)].join()};${staged}`;
  }
}
