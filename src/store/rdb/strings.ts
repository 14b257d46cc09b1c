// Adds up what the strings in a snapshot's RDB file contribute to the database digests, in a thread beside the one that
// loads the file (reader.ts). Reads what writer.ts writes, and skips everything but strings.
import { errorText } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import type { FileStrings, StringsSum } from '../../base/interfaces/byte-sums.ts';
import { StringSpan } from '../../base/string-span.ts';
import { DIGEST_CHUNK_BYTES } from '../keyspace/digest.ts';
import { StringDigest } from '../keyspace/string-digest.ts';
import { RdbError } from './error.ts';
import { Opcode, RDB_HEADER_BYTES, RdbType } from './format.ts';
import { EndOfInput, RdbInput } from './input.ts';
import { SNAPSHOT_PARTS, ValueWalk } from './walk.ts';

const NO_EXPIRY = -1;
/** Longest string that is read whole, to save memory. */
const WHOLE_BYTES_MAX = 64 * KiB;

export class RdbStrings implements FileStrings {
  readonly #input = new RdbInput(false);
  readonly #key = new StringSpan();
  readonly #value = new StringSpan();
  readonly #digests = new Map<number, StringDigest>();
  #digest = new StringDigest();
  #expiryMs = NO_EXPIRY;
  /** Walk over a value that is no string. */
  readonly #walk = new ValueWalk(() => this.#skipString());
  /** Bytes left of a long string, and whether it is the value of a key. */
  #bytes = 0;
  #isDigested = false;
  #begun = false;
  #ended = false;
  #error: string | undefined;

  feed(chunk: Uint8Array): void {
    if (this.#ended || this.#error !== undefined) return;
    const input = this.#input;
    const isWorthTrying = input.add(chunk);
    try {
      while (isWorthTrying && !this.#ended) {
        input.begin();
        this.#unit();
      }
    } catch (thrown) {
      if (!(thrown instanceof EndOfInput)) this.#error = errorText(thrown);
    }
    input.rest();
  }

  sums(): readonly StringsSum[] | string {
    if (this.#error !== undefined) return this.#error;
    if (!this.#ended) return 'the file ends too early';
    return Array.from(this.#digests, ([database, { low, high }]) => ({ database, low, high }));
  }

  /**
   * Reads one unit completely, or nothing if it goes on in the next chunk. State must change only once the unit is
   * read.
   */
  #unit(): void {
    if (!this.#begun) {
      this.#input.skip(RDB_HEADER_BYTES);
      this.#begun = true;
    } else if (this.#bytes > 0) this.#readPart();
    else if (!this.#walk.isOver) this.#walk.advance(this.#input);
    else this.#readOpcode();
  }

  /** Reads parts as digests have them. */
  #readPart(): void {
    const part = this.#value;
    const length = Math.min(this.#bytes, DIGEST_CHUNK_BYTES);
    this.#input.bytes(length, part);
    if (this.#isDigested) this.#digest.addChunk(part.bytes, part.start, part.end);
    this.#bytes -= length;
  }

  #skipString(): void {
    this.#bytes = this.#input.stringUpTo(WHOLE_BYTES_MAX, this.#value);
    this.#isDigested = false;
  }

  #readOpcode(): void {
    const input = this.#input;
    const opcode = input.byte();
    switch (opcode) {
      case RdbType.string:
        return this.#addString();
      case Opcode.aux:
        input.skipString();
        return input.skipString();
      case Opcode.functionLibrary:
        return input.skipString();
      case Opcode.selectDb:
        return this.#select(input.length());
      case Opcode.resizeDb:
        input.length();
        input.length();
        return;
      case Opcode.expiryMs:
        this.#expiryMs = input.int64();
        return;
      case Opcode.end:
        this.#ended = true;
        return;
      default:
        return this.#beginValue(opcode);
    }
  }

  #beginValue(type: number): void {
    const input = this.#input;
    const parts = SNAPSHOT_PARTS[type];
    if (parts === undefined) throw new RdbError(`type or opcode ${type}, which no snapshot has`, input.unitOffset);
    input.skipString();
    this.#walk.begin(parts);
    this.#expiryMs = NO_EXPIRY;
  }

  #addString(): void {
    const [key, value] = [this.#key, this.#value];
    this.#input.string(key);
    const length = this.#input.stringUpTo(WHOLE_BYTES_MAX, value);
    if (length === 0)
      this.#digest.add(key.bytes, key.start, key.end, value.bytes, value.start, value.end, this.#expiryMs);
    else this.#digest.beginLong(key.bytes, key.start, key.end, length, this.#expiryMs);
    this.#bytes = length;
    this.#isDigested = true;
    this.#expiryMs = NO_EXPIRY;
  }

  #select(database: number): void {
    let digest = this.#digests.get(database);
    if (digest === undefined) this.#digests.set(database, (digest = new StringDigest()));
    this.#digest = digest;
  }
}
