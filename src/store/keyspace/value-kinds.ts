// Storage of values that are not strings: how a value is attached to its key's record, and what a type must provide.
//
// A value has one of two forms, given by the record's type and encoding:
// - packed: the value is a run of bytes, stored like a string's: inline in the record or in a block of its own.
//   Listpacks and intsets are packed. The type provides nothing: copying, freeing, moving, accounting and digest work
//   as for strings. At most PACKED_BYTES_MAX bytes; packed.ts edits them.
// - rooted: the record holds a root of `rootBytes`, words that point to blocks. The type provides a ValueKind and
//   registers it for its type and encoding (`records.kinds.register`); its `TypeValues` (value-type.ts) read and change
//   both forms. Nothing may point at the root or the record, since both move (EXPIRE, RENAME, defragmentation). Every
//   root begins with the same words; the others belong to the kind:
//     0    number of elements; memory or LIST_LENGTH_MAX keeps it below 2^32
//     1–2  sum of the elements' digests, low and high; the kind updates it with each element added or removed. An
//          element's digest must not depend on the key, on handles or on the layout of tables
//     3–4  bytes of all blocks that hang from the root, low and high; endChange updates it, so kinds just allocate
//   A new root is all zeros, which must mean an empty value.
//
// Changing a value, always in apply:
//   new key     h = db.create(key, kStart, kEnd, type, encoding, length, room)   the key must be absent. Packed: write
//                                                                                the
//                                                             `length` bytes. Call endChange only once the value is
//                                                             complete
//   known key   db.beginChange(h)                             takes the key out of the digest
//   then        packed: h = db.reservePacked(h, room), edit the bytes, h = db.trimPacked(h, length); see PackedValue
//               rooted: change the blocks under the root, and the root's count and digest words
//               packed to rooted: h = db.convert(h, encoding, fill)
//   last        db.endChange(h)                               updates digest, version, deadline's bookkeeping,
//                                                             accounting
//   emptied     db.endChange(h), then db.remove(h)
// Do not begin a change that changes nothing. Changes do not overlap: until endChange, no other key may be found,
// created, changed or removed. Views of segments stay valid while blocks are allocated, but a root moves with its
// record: create, reservePacked, trimPacked and convert return the new handle.
//
// Pins (pins.ts): a kind calls `memory.keep` before it writes to one of the value's blocks, and `memory.old` on each
// handle that `write`, `digestElements` or a cutter takes out of a block. Trees and arrays of handles do so themselves.
// Blocks that are cut out to be freed later go to `db.releaseCut`.
//
// Undo (journal.ts) needs nothing more than that, for every write: `memory.keepForUndo` or `memory.wordsToChange` serve
// for bytes that no reader of a pin uses. The record, with its root, and a packed value are kept by `beginChange`. A
// type remembers no handle from one command to the next. It reports each element that it changes to the journal's price
// (store/memory/copy-price.ts).
//
// Tier (src/store/tier): a cold value is read through a copy, by `records.locate` or by FieldTable, and `beginChange`
// makes it hot. The copy becomes the value, so what was opened before stays valid.
//
// Freeing: db.remove removes the key at once. A rooted value of more than FREED_AT_ONCE_MAX elements is freed a few
// elements at a time (`freeSome`), by later changes, each at least as much as it takes, and in idle time.
import { KiB } from '../../base/limits.ts';
import { BIG_BYTES } from '../memory/allocator.ts';
import type { Lanes } from './digest.ts';
import { assertEncoding, type Encoding, typeAndEncodingOf, type ValueType } from './types.ts';

export const ROOT_COUNT = 0;
export const ROOT_DIGEST_LOW = 1;
export const ROOT_DIGEST_HIGH = 2;
export const ROOT_BYTES_LOW = 3;
export const ROOT_BYTES_HIGH = 4;
/** Words that every root begins with. */
export const ROOT_HEADER_WORDS = 5;

/** Largest packed value. Longer ones become rooted, whatever the settings say. */
export const PACKED_BYTES_MAX = BIG_BYTES;
/** Most elements of a removed value that are freed at once. */
export const FREED_AT_ONCE_MAX = 64;
/** Size of a batch of `digestElements`, and the weight of an element beyond its bytes. */
export const DIGEST_BATCH_BYTES = 16 * KiB;
export const DIGEST_ELEMENT_BYTES = 64;
/** Cursor that starts an evacuation. */
export const EVACUATE_FROM_START = -1;
/** Cursor with which `coolParts` begins; and the one with which it ends, which starts the next value. */
export const COOL_FROM_START = 0;
export const COOLED_TO_END = COOL_FROM_START;
/** Word of a cold value's root that has its stub. */
export const ROOT_STUB = ROOT_HEADER_WORDS;

/** Operations on rooted values. `words` is the segment's view, `root` the index of the root's first word in it. */
export interface ValueKind {
  readonly rootBytes: number;
  /** Root length used in the digest, if it differs: the root has grown since data were first written with this kind. */
  readonly digestedBytes?: number;
  /**
   * Computes every element's digest from scratch and adds it to `sum`, which must then equal the root's digest words.
   * Works in batches, and yields the bytes of each. It reads pinned values too, so it holds no handle across a yield.
   */
  digestElements(words: Uint32Array, root: number, sum: Lanes): Iterable<number>;
  /**
   * Copies the value at `source` to `root`: its blocks, and the kind's own words, which are zeros before. The caller
   * copies the header.
   */
  copy(sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void;
  /**
   * Frees the blocks of about `budget` elements; only `freeSome` can be called after that. Returns the budget left, at
   * least 1 once no block hangs from the root. The header words need not be kept.
   */
  freeSome(words: Uint32Array, root: number, budget: number): number;
  /**
   * Moves blocks out of segments being evacuated, and looks at about `budget` elements. `cursor` is EVACUATE_FROM_START
   * or the last call's result; 0 is the end. The value may change between calls: missing a block does no harm. A kind
   * whose blocks can't move returns 0.
   */
  evacuate(words: Uint32Array, root: number, cursor: number, budget: number): number;
  /**
   * For kinds whose elements may have deadlines: true if some have passed (`hasRunOut`), or if nothing but such
   * elements is left (`isOver`).
   */
  hasRunOut?(words: Uint32Array, root: number, nowMs: number): boolean;
  isOver?(words: Uint32Array, root: number, nowMs: number): boolean;
  /**
   * For kinds that go cold in parts: looks at a few blocks from `cursor` on, and moves them to the tier. `isIdle`: no
   * client has used the key lately. Returns the next cursor, which grows by the number of blocks.
   */
  coolParts?(words: Uint32Array, root: number, cursor: number, isIdle: boolean): number;
  /**
   * Return the arguments of `CopyPrice.open`, which must be the same on all nodes. Without them, each element counts as a
   * block, with a share in a table or a tree.
   */
  smallBytes?(words: Uint32Array, root: number): number;
  blockCount?(words: Uint32Array, root: number): number;
  /** Returns the memory that the check of a snapshot needs for the value, if that is less than the value's. */
  checkBytes?(words: Uint32Array, root: number): number;
}

/** Runs `digestElements` to its end. */
export function digestAtOnce(kind: ValueKind, words: Uint32Array, root: number, sum: Lanes): void {
  const batches = kind.digestElements(words, root, sum)[Symbol.iterator]();
  while (batches.next().done !== true);
}

const KINDS = 128;

/** Registry of kinds by type and encoding; packed forms have none. */
export class ValueKinds {
  readonly #kinds: (ValueKind | undefined)[] = new Array<ValueKind | undefined>(KINDS).fill(undefined);

  register(type: ValueType, encoding: Encoding, kind: ValueKind): void {
    assertEncoding(type, encoding);
    this.#kinds[typeAndEncodingOf(type, encoding)] = kind;
  }

  /** Returns the kind for bits 0–6 of a record's word 4. */
  of(typeAndEncoding: number): ValueKind | undefined {
    return this.#kinds[typeAndEncoding & (KINDS - 1)];
  }

  find(type: ValueType, encoding: Encoding): ValueKind | undefined {
    assertEncoding(type, encoding);
    return this.of(typeAndEncodingOf(type, encoding));
  }
}
