// Turns a document as Redis 8.8 stores it into JSON text. That form is CBOR (RFC 8949) with definite lengths, in which
// an array of numbers is a typed array (RFC 8746): a tag, and a byte string with the numbers in little-endian order. A
// general decoder would lose the order of members, and the difference between 1 and 1.0.
import type { ByteWriter } from '../../../base/byte-writer.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { floatText, type FloatType, shortest, shortFloat } from './floats.ts';
import { DEPTH_MAX, DOCUMENT_BYTES_MAX } from './packed.ts';
import { putEscaped } from './print.ts';
import { CLOSE_ARRAY, CLOSE_OBJECT, COLON, COMMA, OPEN_ARRAY, OPEN_OBJECT, QUOTE } from './tokens.ts';

const Major = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6, simple: 7 } as const;

/** Width of a scalar, and the function that gives its text. */
type Form = readonly [bytes: number, text: (view: DataView, at: number) => string];

/**
 * Returns the text that Redis shows. Redis also picks a narrow type by itself for numbers that fit it exactly, and then
 * shows a price of 300.25 as 300.3. So a number of up to four decimals keeps them all.
 */
function textOf(value: number, type: FloatType = 'FP64'): string {
  if (!Number.isFinite(value)) return 'null';
  return floatText(Number.isSafeInteger(16 * value) ? value : shortest(value, type));
}

/** Forms by their first byte. */
const SIMPLE = new Map<number, Form>([
  [0xf4, [0, () => 'false']],
  [0xf5, [0, () => 'true']],
  [0xf6, [0, () => 'null']],
  [0xf9, [2, (view, at) => textOf(shortFloat(view.getUint16(at), 'FP16'))]],
  [0xfa, [4, (view, at) => textOf(view.getFloat32(at))]],
  [0xfb, [8, (view, at) => textOf(view.getFloat64(at))]],
]);

/** Forms of elements by the tag of their array. The last tag is Redis's own. */
const TYPED = new Map<number, Form>([
  [64, [1, (view, at) => String(view.getUint8(at))]],
  [69, [2, (view, at) => String(view.getUint16(at, true))]],
  [70, [4, (view, at) => String(view.getUint32(at, true))]],
  [71, [8, (view, at) => String(view.getBigUint64(at, true))]],
  [72, [1, (view, at) => String(view.getInt8(at))]],
  [77, [2, (view, at) => String(view.getInt16(at, true))]],
  [78, [4, (view, at) => String(view.getInt32(at, true))]],
  [79, [8, (view, at) => String(view.getBigInt64(at, true))]],
  [84, [2, (view, at) => textOf(shortFloat(view.getUint16(at, true), 'FP16'), 'FP16')]],
  [85, [4, (view, at) => textOf(view.getFloat32(at, true), 'FP32')]],
  [86, [8, (view, at) => textOf(view.getFloat64(at, true))]],
  [0x1_0000, [2, (view, at) => textOf(shortFloat(view.getUint16(at, true), 'BF16'), 'BF16')]],
]);

class Transcoder {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #out: ByteWriter;
  #at = 0;
  /** Lower bound of the packed document's size, which ends the work on one that is too large. */
  #packedBytes = 0;

  constructor(bytes: Uint8Array, out: ByteWriter) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#out = out;
  }

  document(): void {
    this.#value(0);
    if (this.#at < this.#bytes.length) throw unexpected('the end', this.#at);
  }

  #value(depth: number): void {
    const first = this.#bytes[this.#at] ?? 0;
    const major = first >>> 5;
    this.#count(1);
    if (major === Major.unsigned) return this.#number(String(this.#head(major, 'a value')));
    if (major === Major.negative) return this.#number(String(-1n - BigInt(this.#head(major, 'a number'))));
    if (major === Major.text) return this.#string();
    if (major === Major.array || major === Major.map) return this.#container(major, depth);
    if (major === Major.tag) return this.#typedArray();
    const [bytes, text] = SIMPLE.get(first) ?? [0, undefined];
    if (text === undefined) throw unexpected('a value of JSON', this.#at);
    this.#count(bytes === 0 ? 0 : '0.0'.length);
    this.#out.latin1(text(this.#view, this.#take(1 + bytes) + 1));
  }

  #container(major: number, depth: number): void {
    if (depth === DEPTH_MAX) throw new JsonError(JsonErrors.tooDeep);
    const out = this.#out;
    out.byte(major === Major.map ? OPEN_OBJECT : OPEN_ARRAY);
    for (let i = 0, count = this.#head(major, 'a definite length'); i < count; i++) {
      if (i > 0) out.byte(COMMA);
      if (major === Major.map) {
        this.#string();
        out.byte(COLON);
      }
      this.#value(depth + 1);
    }
    out.byte(major === Major.map ? CLOSE_OBJECT : CLOSE_ARRAY);
  }

  #typedArray(): void {
    const tagAt = this.#at;
    const [bytes, text] = TYPED.get(Number(this.#head(Major.tag, 'a tag'))) ?? [0, undefined];
    if (text === undefined) throw unexpected('the tag of a typed array', tagAt);
    const start = this.#take(Number(this.#head(Major.bytes, 'a byte string')));
    if ((this.#at - start) % bytes !== 0) throw unexpected(`numbers of ${bytes} bytes`, start);
    this.#count((this.#at - start) / bytes);
    this.#out.byte(OPEN_ARRAY);
    for (let at = start; at < this.#at; at += bytes) {
      if (at > start) this.#out.byte(COMMA);
      this.#number(text(this.#view, at));
    }
    this.#out.byte(CLOSE_ARRAY);
  }

  #number(text: string): void {
    this.#count(text.length);
    this.#out.latin1(text);
  }

  #string(): void {
    const start = this.#take(Number(this.#head(Major.text, 'a string')));
    this.#count(this.#at - start);
    this.#out.byte(QUOTE);
    putEscaped(this.#out, this.#bytes, start, this.#at);
    this.#out.byte(QUOTE);
  }

  /** Reads the head of an item of this major type, and returns its number. */
  #head(major: number, expected: string): number | bigint {
    const first = this.#bytes[this.#take(1)]!;
    const info = first & 31;
    if (first >>> 5 !== major || info > 27) throw unexpected(expected, this.#at - 1);
    if (info < 24) return info;
    const [view, at] = [this.#view, this.#take(1 << (info - 24))];
    if (info === 27) return view.getBigUint64(at);
    return info === 24 ? view.getUint8(at) : info === 25 ? view.getUint16(at) : view.getUint32(at);
  }

  /** Skips bytes, and returns where they begin. */
  #take(bytes: number): number {
    if (bytes > this.#bytes.length - this.#at) throw unexpected('more bytes', this.#bytes.length);
    return (this.#at += bytes) - bytes;
  }

  #count(bytes: number): void {
    if ((this.#packedBytes += bytes) > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
  }
}

const unexpected = (expected: string, at: number): JsonError =>
  new JsonError(`SYNTAXERR Failed to parse CBOR: expected ${expected} at offset ${at}`);

/** Appends the text to `out`. Throws a JsonError. */
export function printCbor({ bytes, start, end }: ByteSpan, out: ByteWriter): void {
  new Transcoder(bytes.subarray(start, end), out).document();
}
