// Base of all fields of an index: a list of items for each document, and a fingerprint of the values that it came
// from. Hot: indexes typed arrays directly.
//
// A document's row, in words: the fingerprint (two words), the list's length in bytes, the handle of its block, and the
// list itself if it is that short.
import { MiB } from '../../../../base/limits.ts';
import { readUint32 } from '../../../../base/uint.ts';
import { copyInto } from '../../../../store/memory/bytes.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { FieldSchema } from '../../machine/schema.ts';
import type { Work } from '../pace.ts';
import { NO_BYTES, type Ordinal, Rows, type Store } from './store.ts';

/** Longest list of a document, well within a block of memory. */
export const LIST_BYTES_MAX = 16 * MiB;

const [LENGTH, BLOCK] = [2, 3];
const INLINE_UNIT = 2;
const INLINE_BYTES_MAX = 8;

export abstract class Field {
  readonly schema: FieldSchema;
  /** The open list begins at doubles[unit], and at words[2 * unit]. */
  words: Uint32Array;
  doubles: Float64Array;
  unit = 0;
  protected readonly store: Store;
  readonly #rows: Rows;

  constructor(store: Store, schema: FieldSchema) {
    this.store = store;
    this.schema = schema;
    this.#rows = new Rows(store);
    this.words = this.#rows.words;
    this.doubles = this.#rows.doubles;
  }

  /** Indexes the packed values bytes[start, end) for a document that has none. Throws Unfit; `remove` must follow. */
  abstract add(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): Work;
  abstract remove(ordinal: Ordinal): Work;

  /** Memory that stays when documents go. */
  get tableBytes(): number {
    return this.#rows.bytes;
  }

  *free(): Work {
    yield* this.#rows.free(BLOCK);
  }

  /** Returns 0 if the document has no value. */
  fingerprintOf(ordinal: Ordinal): number {
    const rows = this.#rows;
    rows.open(ordinal);
    return rows.doubles[rows.unit]!;
  }

  setFingerprint(ordinal: Ordinal, fingerprint: number): void {
    const rows = this.#rows;
    rows.make(ordinal);
    rows.doubles[rows.unit] = fingerprint;
  }

  /** Opens a document's list. Returns its length in bytes. */
  open(ordinal: Ordinal): number {
    const rows = this.#rows;
    const word = rows.open(ordinal);
    const block = rows.words[word + BLOCK]!;
    const { memory } = this.store;
    this.words = block === 0 ? rows.words : memory.words[block >>> SEGMENT_SHIFT]!;
    this.doubles = block === 0 ? rows.doubles : memory.doubles[block >>> SEGMENT_SHIFT]!;
    this.unit = block === 0 ? rows.unit + INLINE_UNIT : block & UNIT_MASK;
    return rows.words[word + LENGTH]!;
  }

  /** Replaces a document's list by bytes[0, length); without bytes, by an empty one. */
  protected keep(ordinal: Ordinal, bytes: Uint8Array = NO_BYTES, length = 0): void {
    const { memory } = this.store;
    const word = this.#rows.make(ordinal);
    const { words } = this.#rows;
    if (words[word + BLOCK] !== 0) memory.free(words[word + BLOCK]!);
    const block = (words[word + BLOCK] = length > INLINE_BYTES_MAX ? memory.allocate(length) : 0);
    words[word + LENGTH] = length;
    if (block !== 0)
      return copyInto(bytes, 0, length, memory.bytes[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 3);
    for (let at = 0; at < length; at += 4) words[word + 2 * INLINE_UNIT + (at >>> 2)] = readUint32(bytes, at);
  }
}
