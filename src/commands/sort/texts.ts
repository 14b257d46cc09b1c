// Any number of texts, outside the JavaScript heap, for SORT. They lie in pieces that never grow, so that the memory is
// little more than their length.
import { copyBytes } from '../../base/bytes.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import { type WorkingLimit, WorkingMemory } from '../common/working-memory.ts';

const FIRST_COUNT = 256;
const FIRST_PIECE_BYTES = 4 * KiB;
const PIECE_BYTES_MAX = MiB;
/** Longest text that shares a piece, and so the most bytes that stay unused at the end of one. */
const SHARING_BYTES_MAX = PIECE_BYTES_MAX / 8;
/** Fields of a text's place. */
const [PIECE, START, END, FIELDS] = [0, 1, 2, 3];
const PLACE_BYTES = 4 * FIELDS;
/** Memory that sorting takes for each text: its number, and its position in two orders. */
const SORTING_BYTES = 16;

export class Texts {
  count = 0;
  /** Bytes that `add` has copied. */
  copiedBytes = 0;
  /** Bytes that `compare` has found equal. */
  comparedBytes = 0;
  readonly #pieces = [new Uint8Array(FIRST_PIECE_BYTES)];
  #places: Uint32Array;
  readonly #working: WorkingMemory;
  readonly #sortingBytes: number;
  /** Piece that takes the next short text, and its used length. */
  #open = 0;
  #used = 0;
  readonly #span: ByteSpan = { bytes: this.#pieces[0]!, start: 0, end: 0 };

  /** With `limit`, this and `add` throw ReadTooLarge unless there is memory to hold and sort the texts. */
  constructor(expectedCount = FIRST_COUNT, limit?: WorkingLimit) {
    this.#working = new WorkingMemory(limit);
    this.#sortingBytes = expectedCount * SORTING_BYTES;
    this.#working.need(0, expectedCount * PLACE_BYTES + this.#sortingBytes);
    this.#places = new Uint32Array(Math.max(1, expectedCount) * FIELDS);
  }

  add(bytes: Uint8Array, start: number, end: number): void {
    const pieces = this.#pieces;
    const length = end - start;
    this.#working.need(this.#places.byteLength + this.copiedBytes, length + this.#sortingBytes);
    this.copiedBytes += length;
    if (length > SHARING_BYTES_MAX) return this.#place(pieces.push(copyBytes(bytes, start, end)) - 1, 0, length);
    const openBytes = pieces[this.#open]!.length;
    if (this.#used + length > openBytes) {
      this.#open = pieces.push(new Uint8Array(Math.min(2 * Math.max(openBytes, length), PIECE_BYTES_MAX))) - 1;
      this.#used = 0;
    }
    pieces[this.#open]!.set(bytes.subarray(start, end), this.#used);
    this.#place(this.#open, this.#used, this.#used + length);
    this.#used += length;
  }

  /** Adds text `i` once more, without a copy. */
  repeat(i: number): void {
    const places = this.#places;
    this.#place(places[i * FIELDS + PIECE]!, places[i * FIELDS + START]!, places[i * FIELDS + END]!);
  }

  #place(piece: number, start: number, end: number): void {
    const at = this.count++ * FIELDS;
    if (at === this.#places.length) {
      const more = new Uint32Array(2 * at);
      more.set(this.#places);
      this.#places = more;
    }
    this.#places[at + PIECE] = piece;
    this.#places[at + START] = start;
    this.#places[at + END] = end;
  }

  /** Reuses one object. */
  at(i: number): ByteSpan {
    const places = this.#places;
    const span = this.#span;
    span.bytes = this.#pieces[places[i * FIELDS + PIECE]!]!;
    span.start = places[i * FIELDS + START]!;
    span.end = places[i * FIELDS + END]!;
    return span;
  }

  /** Compares byte by byte. */
  compare(i: number, j: number): number {
    const places = this.#places;
    const aBytes = this.#pieces[places[i * FIELDS + PIECE]!]!;
    const bBytes = this.#pieces[places[j * FIELDS + PIECE]!]!;
    let a = places[i * FIELDS + START]!;
    let b = places[j * FIELDS + START]!;
    const aEnd = places[i * FIELDS + END]!;
    const bEnd = places[j * FIELDS + END]!;
    const from = a;
    if (aBytes === bBytes && a === b) a = b = Math.min(aEnd, bEnd);
    while (a < aEnd && b < bEnd && aBytes[a] === bBytes[b]) {
      a++;
      b++;
    }
    this.comparedBytes += a - from;
    return a < aEnd && b < bEnd ? aBytes[a]! - bBytes[b]! : aEnd - a - (bEnd - b);
  }
}
