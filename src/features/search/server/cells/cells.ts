// One division of a field's vectors into cells (an inverted file): each vector has a code in the cell of its nearest
// centre. Hot: indexes typed arrays directly.
//
// What must hold: the centres never move once a vector is added, so an equal query finds that vector's cell. A code only
// ever moves from the end of its cell, so a search that goes through a cell backwards may pause, and misses none.
import type { VectorSchema } from '../../machine/schema.ts';
import { type Ordinal, Rows, type Store } from '../index/store.ts';
import { BLOCK_CODES } from '../index/vector-kernels.ts';
import { Arena, type FullVector } from '../index/vector-memory.ts';
import type { Work } from '../pace.ts';
import { Centres } from './centres.ts';
import { blockBytesOf, copyCode, idAt, putCode } from './codes.ts';
import { SIZE_MAX, Space, widthOf } from './space.ts';

/** Words of an ordinal's row: its cell plus one, its place there, and one that stays 0. */
const [CELL, PLACE, NO_BLOCK] = [0, 1, 2];
const MEAN_SAMPLES_MAX = 1000;

const centreCountOf = (vectors: number): number => Math.ceil(2 * Math.sqrt(vectors));

/** Returns about the most memory that the cells of so many vectors take, with their training. */
export function cellBytesOf(vectors: number, dimensions: number): number {
  const width = widthOf(dimensions);
  return vectors * (24 + blockBytesOf(width) / BLOCK_CODES) + centreCountOf(vectors) * 8 * width;
}

export interface Cell {
  readonly blocks: number[];
  size: number;
  /** Lowest bias that a code of the cell has had. */
  bias: number;
}

export class Cells {
  readonly space: Space;
  readonly centres: Centres;
  /** The cell of each centre, and then one for the vectors that are too long for a code. Searches take all of those. */
  readonly all: readonly Cell[];
  /** Most vectors that a cell has had. */
  sizeMax = 0;
  isFreed = false;
  readonly #store: Store;
  readonly #metric: VectorSchema['metric'];
  readonly #arena: Arena;
  readonly #rows: Rows;
  readonly #spareBlocks: number[] = [];

  constructor(store: Store, { dimensions, metric }: VectorSchema, vectors: number) {
    this.#store = store;
    this.#metric = metric;
    this.#arena = new Arena(store.vectors);
    this.#rows = new Rows(store);
    this.space = new Space(store.vectors, this.#arena, dimensions);
    this.centres = new Centres(this.space, this.#arena, store.pace, centreCountOf(vectors));
    this.all = Array.from({ length: this.centres.count + 1 }, () => ({ blocks: [], size: 0, bias: 0 }));
  }

  get usedBytes(): number {
    return this.#arena.usedBytes;
  }

  /** Returns the factor with which a vector enters the space; 0 if it has no direction for COSINE, or is too long. */
  factorOf({ fullLength }: FullVector): number {
    if (this.#metric === 'COSINE') return fullLength > 0 ? 1 / fullLength : 0;
    return fullLength < SIZE_MAX ? 1 : 0;
  }

  aim(vector: FullVector): void {
    this.space.aim(vector.at, this.factorOf(vector));
    this.#store.pace.spend(this.space.width);
  }

  /** Must end before the first `add`. `draw` returns a random vector, which is valid until the next pause. */
  *train(draw: () => Work<FullVector>): Work {
    const samples = Math.min(MEAN_SAMPLES_MAX, 4 * this.centres.count);
    for (let n = 0; n < samples; n++) {
      const vector = yield* draw();
      this.space.addToMean(vector.at, this.factorOf(vector) / samples);
    }
    yield* this.centres.train(() => this.#aimAt(draw()));
  }

  *#aimAt(drawing: Work<FullVector>): Work {
    this.aim(yield* drawing);
  }

  has(ordinal: Ordinal): boolean {
    const word = this.#rows.open(ordinal);
    return this.#rows.words[word + CELL] !== 0;
  }

  /** Returns the centre for the space's point, and the addresses of its floats and of the point's residual. */
  locate(): { nearest: number; centre: number; residual: number } {
    const { centres, space } = this;
    const [centre, residual] = space.scratch;
    const nearest = centres.nearest();
    centres.read(nearest, centre);
    space.kernels.combine(residual, space.point, centre, space.width, -1);
    return { nearest, centre, residual };
  }

  add(ordinal: Ordinal, vector: FullVector): void {
    const { centres, space } = this;
    this.aim(vector);
    const { centre, nearest, residual } = this.locate();
    const number = this.#metric !== 'COSINE' && this.factorOf(vector) === 0 ? centres.count : nearest;
    const cell = this.all[number]!;
    const slot = cell.size % BLOCK_CODES;
    if (slot === 0) cell.blocks.push(this.#spareBlocks.pop() ?? this.#arena.take(blockBytesOf(space.width)));
    // Inner products follow from distances: −2⟨q, x⟩ = |q − x|² − |x|² − |q|².
    const bias = this.#metric === 'IP' ? -vector.fullLength * vector.fullLength : 0;
    putCode(space, cell.blocks.at(-1)!, slot, { id: ordinal, residual, centre, bias });
    this.#note(ordinal, number, cell.size++);
    cell.bias = Math.min(cell.bias, bias);
    this.sizeMax = Math.max(this.sizeMax, cell.size);
  }

  #note(ordinal: Ordinal, cell: number, place: number): void {
    const word = this.#rows.make(ordinal);
    this.#rows.words[word + CELL] = cell + 1;
    this.#rows.words[word + PLACE] = place;
  }

  /** Does nothing for a document without a code. */
  remove(ordinal: Ordinal): void {
    if (!this.has(ordinal)) return;
    const { space } = this;
    const word = this.#rows.open(ordinal);
    const [number, place] = [this.#rows.words[word + CELL]! - 1, this.#rows.words[word + PLACE]!];
    const cell = this.all[number]!;
    const [last, lastSlot] = [cell.blocks.at(-1)!, --cell.size % BLOCK_CODES];
    copyCode(space, last, lastSlot, cell.blocks[Math.floor(place / BLOCK_CODES)]!, place % BLOCK_CODES);
    this.#note(idAt(space, last, lastSlot), number, place);
    this.#note(ordinal, -1, 0);
    if (lastSlot === 0) this.#spareBlocks.push(cell.blocks.pop()!);
    this.#store.pace.spend(space.width / 8);
  }

  *free(): Work {
    this.isFreed = true;
    this.#arena.free();
    yield* this.#rows.free(NO_BLOCK);
  }
}
