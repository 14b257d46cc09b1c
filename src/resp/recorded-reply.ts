// Reply that is passed on to a client and also recorded, so that `replay` can write it again for another connection.
// This file owns the bytes of a recording; snapshots contain them. Indexes typed arrays directly.
//
// A recording is a sequence of items, little-endian, each with a first byte from `Item`:
//   ok, null, nullArray, false, true                             nothing more
//   integer                                                      4 bytes, signed
//   array, map, set, push, attribute                             4 bytes: the count
//   longInteger, double, simple, error, bulk, bigNumber, txt, mkd   2 bytes of length, and the text or bytes
//
// What must hold:
// - The recording depends only on the reply's values: not on the client's writer, nor on which method wrote a value.
// - A reply above the limit is still passed on whole, and takes no memory here.
import type { ByteRanges } from '../base/byte-ranges.ts';
import { formatDouble, type ReplyForms } from '../base/double.ts';
import { ONCE_REPLY_BYTES_MAX } from '../base/limits.ts';
import { readUint32, writeUint32 } from '../base/uint.ts';
import { NullReply } from './null-reply.ts';
import type { Reply } from './reply.ts';

const Item = {
  ok: 1,
  null: 2,
  nullArray: 3,
  false: 4,
  true: 5,
  integer: 6,
  array: 7,
  map: 8,
  set: 9,
  push: 10,
  attribute: 11,
  longInteger: 12,
  double: 13,
  simple: 14,
  error: 15,
  bulk: 16,
  bigNumber: 17,
  txt: 18,
  mkd: 19,
} as const;

const NUMBER_ITEM_BYTES = 5;
const TEXT_HEAD_BYTES = 3;
const nullReply = new NullReply();

export class RecordedReply implements Reply {
  readonly bytes = Buffer.alloc(ONCE_REPLY_BYTES_MAX);
  /** Length of the recording. It is incomplete if this exceeds the limit. */
  #length = 0;
  #bytesMax = 0;
  #client: Reply = nullReply;
  #protocol: 2 | 3 = 2;
  /** First item, even of a reply above the limit. */
  #first = 0;
  /** Positions of the client's open arrays, the innermost last. */
  readonly #open: number[] = [];
  /** True if the handler asked for the protocol: the reply may have another shape in the other one. */
  dependsOnProtocol = false;
  /** Text of the error that the reply consists of, if it is one. */
  errorText: string | undefined;
  errors = 0;

  begin(client: Reply, protocol: 2 | 3, bytesMax: number): void {
    this.#client = client;
    this.#protocol = protocol;
    this.#bytesMax = bytesMax;
    this.#length = this.#first = 0;
    this.dependsOnProtocol = false;
    this.errorText = undefined;
    if (this.#open.length > 0) this.#open.length = 0;
  }

  rewinder(): () => void {
    const rewind = this.#client.rewinder?.();
    return () => {
      rewind?.();
      this.begin(this.#client, this.#protocol, this.#bytesMax);
    };
  }

  /** Length of the recording in `bytes`; 0: the reply is above the limit. */
  get length(): number {
    return this.#length > this.#bytesMax ? 0 : this.#length;
  }

  get isNullArray(): boolean {
    return this.#first === Item.nullArray;
  }

  get protocol(): 2 | 3 {
    this.dependsOnProtocol = true;
    return this.#protocol;
  }

  get isDropped(): boolean {
    return this.#length > this.#bytesMax && this.#client.isDropped;
  }

  get pendingBytes(): number {
    return this.#client.pendingBytes ?? 0;
  }

  /** Begins an item of `size` bytes. Returns its place, or −1 if it does not fit. */
  #item(item: number, size: number): number {
    const at = this.#length;
    if (at === 0) this.#first = item;
    this.#length = at + size;
    if (this.#length > this.#bytesMax) return -1;
    this.bytes[at] = item;
    return at;
  }

  #number(item: number, value: number): number {
    const at = this.#item(item, NUMBER_ITEM_BYTES);
    if (at >= 0) writeUint32(this.bytes, at + 1, value);
    return at;
  }

  /** Returns the place for `length` bytes of content, or −1. */
  #sized(item: number, length: number): number {
    const at = this.#item(item, TEXT_HEAD_BYTES + length);
    return at < 0 ? -1 : this.bytes.writeUInt16LE(length, at + 1);
  }

  #text(item: number, text: string, encoding: 'latin1' | 'utf8'): void {
    const at = this.#sized(item, Buffer.byteLength(text, encoding));
    if (at >= 0) this.bytes.write(text, at, encoding);
  }

  /** Records a line with the bytes that ReplyWriter sends for it. */
  #line(item: number, text: string): void {
    this.#text(item, text, /[^\x00-\xff]/.test(text) ? 'utf8' : 'latin1');
  }

  #bulk(bytes: Uint8Array, start: number, end: number): void {
    const at = this.#sized(Item.bulk, end - start);
    if (at >= 0) this.bytes.set(bytes.subarray(start, end), at);
  }

  #integer(value: number | bigint): void {
    if (value >= -0x8000_0000 && value <= 0x7fff_ffff) this.#number(Item.integer, Number(value));
    else this.#line(Item.longInteger, String(value));
  }

  ok(): void {
    this.#item(Item.ok, 1);
    this.#client.ok();
  }

  simple(text: string): void {
    if (text === 'OK') return this.ok();
    this.#line(Item.simple, text);
    this.#client.simple(text);
  }

  error(text: string): void {
    this.errors++;
    if (this.#length === 0) this.errorText = text;
    this.#line(Item.error, text);
    this.#client.error(text);
  }

  integer(value: number): void {
    this.#integer(value);
    this.#client.integer(value);
  }

  bigInteger(value: bigint): void {
    this.#integer(value);
    this.#client.bigInteger(value);
  }

  bulk(bytes: Uint8Array, start: number, end: number): void {
    this.#bulk(bytes, start, end);
    this.#client.bulk(bytes, start, end);
  }

  bulks(slices: ByteRanges): void {
    const { bytes, where, starts, ends, count } = slices;
    for (let i = 0; i < count; i++) this.#bulk(bytes[where[i]!]!, starts[i]!, ends[i]!);
    this.#client.bulks(slices);
  }

  bulkText(text: string): void {
    this.#text(Item.bulk, text, 'utf8');
    this.#client.bulkText(text);
  }

  bulkInteger(value: number): void {
    this.#line(Item.bulk, String(value));
    this.#client.bulkInteger(value);
  }

  null(): void {
    this.#item(Item.null, 1);
    this.#client.null();
  }

  nullArray(): void {
    this.#item(Item.nullArray, 1);
    this.#client.nullArray();
  }

  array(count: number): void {
    this.#number(Item.array, count);
    this.#client.array(count);
  }

  map(pairs: number): void {
    this.#number(Item.map, pairs);
    this.#client.map(pairs);
  }

  set(count: number): void {
    this.#number(Item.set, count);
    this.#client.set(count);
  }

  push(count: number): void {
    this.#number(Item.push, count);
    this.#client.push(count);
  }

  attribute(pairs: number): void {
    this.#number(Item.attribute, pairs);
    this.#client.attribute(pairs);
  }

  double(value: number, forms: ReplyForms): void {
    this.#line(Item.double, formatDouble(value, forms));
    this.#client.double(value, forms);
  }

  doubleText(text: string): void {
    this.#line(Item.double, text);
    this.#client.doubleText(text);
  }

  boolean(value: boolean): void {
    this.#item(value ? Item.true : Item.false, 1);
    this.#client.boolean(value);
  }

  verbatim(text: string, format: 'txt' | 'mkd'): void {
    this.#text(Item[format], text, 'utf8');
    this.#client.verbatim(text, format);
  }

  bigNumber(text: string): void {
    this.#line(Item.bigNumber, text);
    this.#client.bigNumber(text);
  }

  beginArray(): number {
    this.#open.push(this.#client.beginArray());
    return this.#number(Item.array, 0);
  }

  endArray(position: number, count: number): void {
    if (position >= 0) writeUint32(this.bytes, position + 1, count);
    this.#client.endArray(this.#open.pop()!, count);
  }

  endSet(position: number, count: number): void {
    if (position >= 0) {
      this.bytes[position] = Item.set;
      writeUint32(this.bytes, position + 1, count);
    }
    this.#client.endSet(this.#open.pop()!, count);
  }
}

/** Writes the recording bytes[start, end) to `reply`, in that writer's protocol. */
export function replay(bytes: Buffer, start: number, end: number, reply: Reply): void {
  for (let at = start; at < end;) {
    const item = bytes[at]!;
    if (item < Item.integer) {
      replayBare(item, reply);
      at++;
    } else if (item < Item.longInteger) {
      replayNumber(item, readUint32(bytes, at + 1), reply);
      at += NUMBER_ITEM_BYTES;
    } else {
      const from = at + TEXT_HEAD_BYTES;
      at = from + bytes.readUInt16LE(at + 1);
      if (item === Item.bulk) reply.bulk(bytes, from, at);
      else replayText(item, bytes.toString(item >= Item.txt ? 'utf8' : 'latin1', from, at), reply);
    }
  }
}

function replayBare(item: number, reply: Reply): void {
  if (item === Item.ok) reply.ok();
  else if (item === Item.null) reply.null();
  else if (item === Item.nullArray) reply.nullArray();
  else reply.boolean(item === Item.true);
}

function replayNumber(item: number, value: number, reply: Reply): void {
  if (item === Item.integer) reply.integer(value | 0);
  else if (item === Item.array) reply.array(value);
  else if (item === Item.map) reply.map(value);
  else if (item === Item.set) reply.set(value);
  else if (item === Item.push) reply.push(value);
  else reply.attribute(value);
}

function replayText(item: number, text: string, reply: Reply): void {
  if (item === Item.longInteger) reply.bigInteger(BigInt(text));
  else if (item === Item.double) reply.doubleText(text);
  else if (item === Item.simple) reply.simple(text);
  else if (item === Item.error) reply.error(text);
  else if (item === Item.bigNumber) reply.bigNumber(text);
  else reply.verbatim(text, item === Item.txt ? 'txt' : 'mkd');
}
