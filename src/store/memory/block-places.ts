// Hash table from a reader's blocks to two numbers each, a place and a length. It lies outside the heap, in shards that
// grow one at a time, so no call takes long. Rows are never removed. Hot: indexes typed arrays directly.
import type { BlockId } from './pin-hooks.ts';

const SHARD_BITS = 10;
const ROW_WORDS = 4;
const READER = 1;
const PLACE = 2;
const LENGTH = 3;
const ROWS_MIN = 8;

const hashOf = (reader: number, id: BlockId): number =>
  Math.imul(id ^ (id >>> 15) ^ Math.imul(reader, 0x85ebca6b), 0x9e3779b1);

/** Returns the index of the block's row, or of the free row where it belongs. */
function probe(rows: Uint32Array, reader: number, id: BlockId, hash: number): number {
  const mask = rows.length / ROW_WORDS - 1;
  for (let slot = (hash ^ (hash >>> 11)) & mask; ; slot = (slot + 1) & mask) {
    const at = slot * ROW_WORDS;
    if (rows[at] === 0 || (rows[at] === id && rows[at + READER] === reader)) return at;
  }
}

function doubled(rows: Uint32Array): Uint32Array {
  const more = new Uint32Array(2 * rows.length);
  for (let from = 0; from < rows.length; from += ROW_WORDS) {
    const [id, reader] = [rows[from]!, rows[from + READER]!];
    if (id === 0) continue;
    const to = probe(more, reader, id, hashOf(reader, id));
    for (let word = 0; word < ROW_WORDS; word++) more[to + word] = rows[from + word]!;
  }
  return more;
}

export class BlockPlaces {
  /** Length in the row that `find` has found last. */
  length = 0;
  readonly #shards = new Array<Uint32Array | undefined>(1 << SHARD_BITS).fill(undefined);
  readonly #counts = new Uint32Array(1 << SHARD_BITS);

  /** Returns the block's place; 0: it has no row. */
  find(reader: number, id: BlockId): number {
    const hash = hashOf(reader, id);
    const rows = this.#shards[hash >>> (32 - SHARD_BITS)];
    if (rows === undefined) return 0;
    const at = probe(rows, reader, id, hash);
    this.length = rows[at + LENGTH]!;
    return rows[at + PLACE]!;
  }

  /** The block must have no row, and `place` must not be 0. */
  add(reader: number, id: BlockId, place: number, length: number): void {
    const hash = hashOf(reader, id);
    const shard = hash >>> (32 - SHARD_BITS);
    let rows = this.#shards[shard] ?? new Uint32Array(ROWS_MIN * ROW_WORDS);
    if (++this.#counts[shard]! * ROW_WORDS > 0.75 * rows.length) rows = doubled(rows);
    this.#shards[shard] = rows;
    const at = probe(rows, reader, id, hash);
    rows[at] = id;
    rows[at + READER] = reader;
    rows[at + PLACE] = place;
    rows[at + LENGTH] = length;
  }
}
