// Reads strings by their key's handle. The database writes them (store/keyspace/database.ts), since their bytes are in
// the key's record.
import type { Database } from '../../store/keyspace/database.ts';
import { trailerBytes } from '../../store/keyspace/item.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { EMBSTR_BYTES_MAX } from '../../store/keyspace/string-encoding.ts';
import { type ByteSpan, Encoding, encodingName, type Handle } from '../../store/keyspace/types.ts';
import type { TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { Int64 } from '../../store/memory/integer.ts';
import { COPY_BYTES, RdbType } from '../../store/rdb/format.ts';

/** Longest text of an int; also the end of `#text`. */
const INT_TEXT_BYTES = 24;
/** Redis shares one object for each smaller number; OBJECT REFCOUNT shows it. */
const SHARED_INTEGERS = 10_000;
const INT_32 = 0x8000_0000;
const NOTHING = new Uint8Array(0);

export class Strings implements TypeValues {
  readonly partsOfElement = 1;
  readonly bytesPerStep = 16;
  readonly addedBy = 'SET';
  readonly isSetWhole = true;
  readonly #internals: KeyspaceContext;
  readonly #span: ByteSpan = { bytes: NOTHING, start: 0, end: 0 };
  readonly #text = new Uint8Array(INT_TEXT_BYTES);
  readonly #parsed = new Int64();

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
  }

  length(h: Handle): number {
    const { records } = this.#internals;
    const encoding = records.encoding(h);
    if (encoding !== Encoding.int) return records.length(h) - trailerBytes(encoding);
    return INT_TEXT_BYTES - records.integer(h).format(this.#text, INT_TEXT_BYTES);
  }

  /** Returns the bytes, valid until the next mutation. Reuses one object. */
  span(h: Handle): ByteSpan {
    const { records } = this.#internals;
    const span = this.#span;
    const encoding = records.encoding(h);
    if (encoding === Encoding.int) {
      span.bytes = this.#text;
      span.start = records.integer(h).format(this.#text, INT_TEXT_BYTES);
      span.end = INT_TEXT_BYTES;
      return span;
    }
    records.locate(h);
    span.bytes = records.valueBytes;
    span.start = records.valueAt;
    span.end = records.valueAt + records.length(h) - trailerBytes(encoding);
    return span;
  }

  /** Returns bytes [from, to) as `span` does, also of a long string that is pinned. */
  range(h: Handle, from: number, to: number): ByteSpan {
    if (!this.isInteger(h)) return this.#internals.records.range(h, from, to, this.#span);
    const span = this.span(h);
    span.end = span.start + to;
    span.start += from;
    return span;
  }

  isInteger(h: Handle): boolean {
    return this.#internals.records.encoding(h) === Encoding.int;
  }

  /** Returns NaN if the string is no safe integer. */
  integer(h: Handle): number {
    return this.#readInteger(h) ? this.#parsed.number() : NaN;
  }

  /** Works for any encoding. */
  integer64(h: Handle): bigint | undefined {
    return this.#readInteger(h) ? this.#parsed.bigint() : undefined;
  }

  #readInteger(h: Handle): boolean {
    const { records } = this.#internals;
    if (records.encoding(h) === Encoding.int) {
      const value = records.integer(h);
      this.#parsed.low = value.low;
      this.#parsed.high = value.high;
      return true;
    }
    records.locate(h);
    return this.#parsed.parse(records.valueBytes, records.valueAt, records.valueAt + this.length(h));
  }

  encodingName(h: Handle): string {
    return encodingName(this.#internals.records.encoding(h));
  }

  isShared(h: Handle): boolean {
    if (!this.isInteger(h)) return false;
    const value = this.integer(h);
    return value >= 0 && value < SHARED_INTEGERS;
  }

  count(): number {
    return 1;
  }

  *elements(h: Handle): Generator<ByteSpan, void, void> {
    yield this.span(h);
  }

  digest(h: Handle, digest: ValueDigest): void {
    const { bytes, start, end } = this.span(h);
    digest.mix(bytes, start, end);
  }

  rdbType(): number {
    return RdbType.string;
  }

  write(h: Handle, at: number, output: ValueOutput): number {
    if (this.isInteger(h)) {
      const value = this.integer(h);
      if (value >= -INT_32 && value < INT_32) {
        output.integer(value);
        return 0;
      }
    }
    const length = this.length(h);
    const to = Math.min(length, at + COPY_BYTES);
    const { bytes, start, end } = this.range(h, at, to);
    if (at === 0) output.length(length);
    output.bytes(bytes, start, end);
    return to === length ? 0 : to;
  }

  /** APPEND makes even short strings raw; a reader doesn't. */
  isEnlarged(h: Handle): boolean {
    return this.#internals.records.encoding(h) === Encoding.raw && this.length(h) <= EMBSTR_BYTES_MAX;
  }

  enlarge(db: Database, h: Handle): void {
    db.append(h, NOTHING, 0, 0);
  }

  adopt(db: Database, key: ByteSpan, from: Strings, h: Handle): void {
    const { bytes, start, end } = from.span(h);
    db.setString(key.bytes, key.start, key.end, bytes, start, end, NO_EXPIRY);
  }
}
