// Listpacks, byte for byte as Redis 7.0 writes them (its listpack.md and listpack.c): small strings and integers one
// after another in a run of bytes. Packed hashes, sorted sets, lists and stream blocks use them.
//
//   0  bytes in all, 4   4  number of entries, 2; 65535: that many or more   6  entries   0xff
// An entry is its encoding and content, then the length of both (backlen) in 7-bit groups. The most significant group
// comes first, and all others have their top bit set, so that the backlen can be read backwards from the entry's end.
//   0xxxxxxx            integer 0–127             10xxxxxx …           string of up to 63 bytes
//   110xxxxx x          integer, 13 bits, signed  1110xxxx x …         string of up to 4095 bytes
//   f1 f2 f3 f4         integer of 2 to 8 bytes   f0 llll …            longer string, length in 4 bytes
// Lengths and integers are little-endian.
// A string that is a 64-bit integer in canonical form is always stored as an integer, in the shortest encoding.
//
// A Listpack is a view: its owner keeps the bytes, with room behind them for additions. A position is the index in
// `bytes` at which an entry begins; 0 is none. Any change moves the entries behind it.
// What must hold: bytes that are opened are a whole listpack, as `isListpack` checks. Hot: indexes typed arrays
// directly.
import { assertLocal as assert } from '../../base/assert.ts';
import { copyInto } from './bytes.ts';
import { Int64, INTEGER_TEXT_BYTES_MAX } from './integer.ts';

export const HEADER_BYTES = 6;
const END = 0xff;
const COUNT_UNKNOWN = 0xffff;
/** Size of a listpack without entries: header and end marker. */
export const LISTPACK_EMPTY_BYTES = HEADER_BYTES + 1;
/** Most bytes by which an entry is longer than its text. */
export const LISTPACK_ENTRY_EXTRA_BYTES_MAX = 10;

const INT_13 = 0xc0;
const STRING_12 = 0xe0;
const STRING_32 = 0xf0;
const INT_16 = 0xf1;
const INT_24 = 0xf2;
const INT_64 = 0xf4;

/** Returns the length of the backlen for `length` bytes of encoding and content: its long form, if it has two. */
export function backlenBytes(length: number): number {
  if (length <= 127) return 1;
  if (length < 16383) return 2;
  if (length < 2097151) return 3;
  return length < 268435455 ? 4 : 5;
}

/** Returns the bytes of encoding and content of the entry at `p`; 1 at the end marker. */
export function contentBytes(bytes: Uint8Array, p: number): number {
  const b = bytes[p]!;
  if (b < 0x80) return 1;
  if (b < INT_13) return 1 + (b & 0x3f);
  if (b < STRING_12) return 2;
  if (b < STRING_32) return 2 + (((b & 0xf) << 8) | bytes[p + 1]!);
  if (b === STRING_32) return 5 + uint32(bytes, p + 1);
  if (b === INT_64) return 9;
  return b === END ? 1 : b - INT_16 + 3;
}

function uint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

export function writeEmptyListpack(bytes: Uint8Array, at: number): void {
  writeUint32(bytes, at, LISTPACK_EMPTY_BYTES);
  bytes[at + 4] = 0;
  bytes[at + 5] = 0;
  bytes[at + HEADER_BYTES] = END;
}

const headerCount = (bytes: Uint8Array, start: number): number => bytes[start + 4]! | (bytes[start + 5]! << 8);

/** Returns the number of entries; counts them one by one if the header does not say. */
export function listpackCount(bytes: Uint8Array, start: number): number {
  const known = headerCount(bytes, start);
  if (known !== COUNT_UNKNOWN) return known;
  let count = 0;
  for (let p = start + HEADER_BYTES; bytes[p] !== END; count++) {
    const length = contentBytes(bytes, p);
    p += length + backlenBytes(length);
  }
  return count;
}

export class Listpack {
  bytes: Uint8Array = new Uint8Array(0);
  /** Start of the listpack in `bytes`. */
  start = 0;
  /** Most bytes that the listpack may take. */
  room = 0;
  /** Text found by `read`: valueBytes[valueStart, valueEnd). Valid until the next `read` or change. */
  valueBytes: Uint8Array = this.bytes;
  valueStart = 0;
  valueEnd = 0;
  readonly #int = new Int64();
  readonly #wanted = new Int64();
  /** True if the text that `#contentBytesFor` has measured last is an integer, whose value is then in `#wanted`. */
  #isWantedInteger = false;
  readonly #text = new Uint8Array(INTEGER_TEXT_BYTES_MAX + 4);
  #putAt = 0;
  #puts = 0;

  open(bytes: Uint8Array, start: number, room: number): void {
    this.bytes = bytes;
    this.start = start;
    this.room = room;
  }

  get totalBytes(): number {
    return uint32(this.bytes, this.start);
  }

  get count(): number {
    return listpackCount(this.bytes, this.start);
  }

  /** Position of the end marker, where appended entries go. */
  get end(): number {
    return this.start + this.totalBytes - 1;
  }

  first(): number {
    const p = this.start + HEADER_BYTES;
    return this.bytes[p] === END ? 0 : p;
  }

  last(): number {
    return this.#before(this.end);
  }

  /** Returns the entry after the one at `p`, or 0. */
  next(p: number): number {
    const after = this.after(p);
    return this.bytes[after] === END ? 0 : after;
  }

  /** Returns the entry after the one at `p`; after the last entry, the end marker's position. */
  after(p: number): number {
    const length = contentBytes(this.bytes, p);
    return p + length + backlenBytes(length);
  }

  previous(p: number): number {
    return this.#before(p);
  }

  /** Returns the entry with this index, or 0. Negative indexes count from the end. */
  seek(index: number): number {
    const known = headerCount(this.bytes, this.start);
    let forward = index >= 0;
    let hops = forward ? index : -index - 1;
    if (known !== COUNT_UNKNOWN) {
      const position = forward ? index : known + index;
      if (position < 0 || position >= known) return 0;
      forward = position <= known >> 1;
      hops = forward ? position : known - 1 - position;
    }
    let p = forward ? this.first() : this.last();
    for (; hops > 0 && p !== 0; hops--) p = forward ? this.next(p) : this.previous(p);
    return p;
  }

  isInteger(p: number): boolean {
    const b = this.bytes[p]!;
    return b < 0x80 || (b >= INT_13 && b < STRING_12) || (b > STRING_32 && b < END);
  }

  /** Returns the value of an integer entry, in an object that is used again. */
  integer(p: number): Int64 {
    this.#readInteger(p);
    return this.#int;
  }

  /** Finds the entry's text: in the listpack for a string, written out for an integer. */
  read(p: number): void {
    const { bytes } = this;
    if (this.isInteger(p)) {
      this.#readInteger(p);
      this.valueBytes = this.#text;
      this.valueEnd = this.#text.length;
      this.valueStart = this.#int.format(this.#text, this.valueEnd);
      return;
    }
    this.valueBytes = bytes;
    this.valueStart = p + stringOffset(bytes[p]!);
    this.valueEnd = p + contentBytes(bytes, p);
  }

  textBytes(p: number): number {
    if (!this.isInteger(p)) return contentBytes(this.bytes, p) - stringOffset(this.bytes[p]!);
    this.read(p);
    return this.valueEnd - this.valueStart;
  }

  /**
   * Returns the first entry whose text is source[start, end), or 0. Begins at `p` and passes over `skip` entries after
   * each one compared.
   */
  find(p: number, source: Uint8Array, start: number, end: number, skip: number): number {
    const { bytes } = this;
    const length = end - start;
    const wanted = this.#wanted;
    const isNumber = wanted.parse(source, start, end);
    let pass = 0;
    for (let at = p; at !== 0 && bytes[at] !== END;) {
      const content = contentBytes(bytes, at);
      if (pass > 0) pass--;
      else {
        pass = skip;
        if (this.isInteger(at)) {
          if (isNumber) {
            this.#readInteger(at);
            if (this.#int.low === wanted.low && this.#int.high === wanted.high) return at;
          }
        } else if (!isNumber) {
          let i = at + stringOffset(bytes[at]!);
          if (at + content - i === length) {
            let j = start;
            while (j < end && bytes[i] === source[j]) {
              i++;
              j++;
            }
            if (j === end) return at;
          }
        }
      }
      at += content + backlenBytes(content);
    }
    return 0;
  }

  /** Returns the size of an entry for this text. */
  entryBytes(source: Uint8Array, start: number, end: number): number {
    const content = this.#contentBytesFor(source, start, end);
    return content + backlenBytes(content);
  }

  entryBytesAt(p: number): number {
    const content = contentBytes(this.bytes, p);
    return content + backlenBytes(content);
  }

  append(source: Uint8Array, start: number, end: number): void {
    this.insert(this.end, source, start, end);
  }

  // Appending many entries at once, for which there must be room: `beginPutting`, `put` or `putInteger` for each,
  // `endPutting`.

  beginPutting(): void {
    this.#putAt = this.end;
    this.#puts = 0;
  }

  put(source: Uint8Array, start: number, end: number): void {
    const content = this.#contentBytesFor(source, start, end);
    this.#write(this.#putAt, content, source, start, end);
    this.#putAt += content + backlenBytes(content);
    this.#puts++;
  }

  /** Appends an integer given as two halves, the high one signed. */
  putInteger(low: number, high: number): void {
    const content = integerBytes(low, high);
    writeInteger(this.bytes, this.#putAt, low, high, content);
    // The backlen of an integer takes one byte.
    this.bytes[this.#putAt + content] = content;
    this.#putAt += content + 1;
    this.#puts++;
  }

  endPutting(): void {
    const total = this.#putAt + 1 - this.start;
    assert(total <= this.room, () => `a listpack of ${total} bytes has room for ${this.room}`);
    this.bytes[this.#putAt] = END;
    writeUint32(this.bytes, this.start, total);
    this.#addCount(this.#puts);
  }

  /** Replaces the entry at `p` by a whole number below 2^31. */
  replaceInteger(p: number, value: number): void {
    const content = integerBytes(value, 0);
    this.#resize(p, this.entryBytesAt(p), content + backlenBytes(content));
    writeInteger(this.bytes, p, value, 0, content);
    writeBacklen(this.bytes, p + content, content);
  }

  /** Inserts an entry before the one at `p`, or at the end. The text must not lie in this listpack. */
  insert(p: number, source: Uint8Array, start: number, end: number): void {
    const content = this.#contentBytesFor(source, start, end);
    this.#resize(p, 0, content + backlenBytes(content));
    this.#write(p, content, source, start, end);
    this.#addCount(1);
  }

  replace(p: number, source: Uint8Array, start: number, end: number): void {
    const content = this.#contentBytesFor(source, start, end);
    this.#resize(p, this.entryBytesAt(p), content + backlenBytes(content));
    this.#write(p, content, source, start, end);
  }

  /**
   * Removes the entry at `p` and those after it, `count` in all or up to the end. The entry that follows is then at
   * `p`.
   */
  remove(p: number, count = 1): void {
    let removed = 0;
    let after = p;
    while (removed < count && this.bytes[after] !== END) {
      after = this.after(after);
      removed++;
    }
    if (removed === 0) return;
    this.#resize(p, after - p, 0);
    this.#addCount(-removed);
  }

  #addCount(by: number): void {
    const known = headerCount(this.bytes, this.start);
    if (known === COUNT_UNKNOWN) return;
    const count = Math.min(known + by, COUNT_UNKNOWN);
    this.bytes[this.start + 4] = count;
    this.bytes[this.start + 5] = count >>> 8;
  }

  /** Returns the entry that ends where `p` begins, or 0. */
  #before(p: number): number {
    if (p === this.start + HEADER_BYTES) return 0;
    const { bytes } = this;
    let length = 0;
    let scale = 1;
    let i = p - 1;
    for (; ; i--) {
      const b = bytes[i]!;
      length += (b & 0x7f) * scale;
      if (b < 0x80) break;
      scale *= 128;
    }
    return i - length;
  }

  /** Replaces `removed` bytes at `p` by room for `added` ones, and moves what follows. */
  #resize(p: number, removed: number, added: number): void {
    if (removed === added) return;
    const total = this.totalBytes;
    const next = total - removed + added;
    assert(next <= this.room, () => `a listpack of ${next} bytes has room for ${this.room}`);
    // A change at the end moves only the end marker, which is not worth a native call.
    if (p + removed === this.start + total - 1) this.bytes[p + added] = END;
    else this.bytes.copyWithin(p + added, p + removed, this.start + total);
    writeUint32(this.bytes, this.start, next);
  }

  /** Returns the bytes of encoding and content for a text. */
  #contentBytesFor(source: Uint8Array, start: number, end: number): number {
    this.#isWantedInteger = this.#wanted.parse(source, start, end);
    if (this.#isWantedInteger) return integerBytes(this.#wanted.low, this.#wanted.high);
    const length = end - start;
    return length + (length < 64 ? 1 : length < 4096 ? 2 : 5);
  }

  /** Writes the entry for the text for which `#contentBytesFor` has just returned `content`. */
  #write(p: number, content: number, source: Uint8Array, start: number, end: number): void {
    const { bytes } = this;
    const length = end - start;
    if (this.#isWantedInteger) writeInteger(bytes, p, this.#wanted.low, this.#wanted.high, content);
    else {
      let at = p + 1;
      if (length < 64) bytes[p] = 0x80 | length;
      else if (length < 4096) {
        bytes[p] = STRING_12 | (length >>> 8);
        bytes[p + 1] = length;
        at = p + 2;
      } else {
        bytes[p] = STRING_32;
        writeUint32(bytes, p + 1, length);
        at = p + 5;
      }
      copyInto(source, start, end, bytes, at);
    }
    writeBacklen(bytes, p + content, content);
  }

  #readInteger(p: number): void {
    const { bytes } = this;
    const int = this.#int;
    const b = bytes[p]!;
    let value: number;
    if (b < 0x80) value = b;
    else if (b < STRING_12) value = (((b & 0x1f) << 27) >> 19) | bytes[p + 1]!;
    else if (b === INT_16) value = ((bytes[p + 1]! << 16) | (bytes[p + 2]! << 24)) >> 16;
    else if (b === INT_24) value = ((bytes[p + 1]! << 8) | (bytes[p + 2]! << 16) | (bytes[p + 3]! << 24)) >> 8;
    else value = uint32(bytes, p + 1) | 0;
    int.low = value >>> 0;
    int.high = b === INT_64 ? uint32(bytes, p + 5) | 0 : value >> 31;
  }
}

/** Returns how many bytes stand before a string entry's text; `b` is the entry's first byte. */
function stringOffset(b: number): number {
  return b < INT_13 ? 1 : b < STRING_32 ? 2 : 5;
}

function integerBytes(low: number, high: number): number {
  const value = low | 0;
  if (high !== value >> 31) return 9;
  if (value >= 0 && value <= 127) return 1;
  if (value >= -4096 && value <= 4095) return 2;
  if (value >= -32768 && value <= 32767) return 3;
  return value >= -8388608 && value <= 8388607 ? 4 : 5;
}

function writeInteger(bytes: Uint8Array, p: number, low: number, high: number, content: number): void {
  if (content === 1) bytes[p] = low;
  else if (content === 2) {
    bytes[p] = INT_13 | ((low >>> 8) & 0x1f);
    bytes[p + 1] = low;
  } else {
    bytes[p] = content === 9 ? INT_64 : INT_16 + content - 3;
    const four = Math.min(content - 1, 4);
    for (let i = 0; i < four; i++) bytes[p + 1 + i] = low >>> (8 * i);
    if (content === 9) writeUint32(bytes, p + 5, high);
  }
}

function writeBacklen(bytes: Uint8Array, at: number, length: number): void {
  const count = backlenBytes(length);
  let rest = length;
  for (let i = count - 1; i > 0; i--) {
    bytes[at + i] = (rest & 0x7f) | 0x80;
    rest = rest >>> 7;
  }
  bytes[at] = rest;
}

/** Checks only the ends of bytes from outside: true if the header has their length, and the end marker follows. */
export const isWholeListpack = (bytes: Uint8Array, start: number, end: number): boolean =>
  end - start >= LISTPACK_EMPTY_BYTES && uint32(bytes, start) === end - start && bytes[end - 1] === END;

/** Checks bytes from outside: true if lengths in both directions and the count agree. */
export function isListpack(bytes: Uint8Array, start: number, end: number): boolean {
  if (!isWholeListpack(bytes, start, end)) return false;
  const known = bytes[start + 4]! | (bytes[start + 5]! << 8);
  let count = 0;
  let p = start + HEADER_BYTES;
  while (bytes[p] !== END) {
    const b = bytes[p]!;
    if (b > INT_64) return false;
    // The length's own bytes must lie inside before they are read.
    if (p + (b === STRING_32 ? 5 : b >= STRING_12 && b < STRING_32 ? 2 : 1) > end - 1) return false;
    const content = contentBytes(bytes, p);
    const back = backlenBytes(content);
    if (p + content + back > end - 1) return false;
    if (!isBacklen(bytes, p + content, content, back)) return false;
    p += content + back;
    count++;
  }
  return p === end - 1 && (known === COUNT_UNKNOWN || known === count);
}

function isBacklen(bytes: Uint8Array, at: number, length: number, count: number): boolean {
  let rest = length;
  for (let i = count - 1; i > 0; i--) {
    if (bytes[at + i] !== ((rest & 0x7f) | 0x80)) return false;
    rest = rest >>> 7;
  }
  return bytes[at] === rest;
}
