// Decides when a field gets cells, gets new ones or loses them, and does that work in slices. The old cells serve until
// the new ones are complete.
//
// What must hold: whenever the index is settled, `cells` has a code for every vector of the field.
import { Prng } from '../../../../base/prng.ts';
import type { VectorSchema } from '../../machine/schema.ts';
import type { Ordinal, Store } from '../index/store.ts';
import type { FullVector } from '../index/vector-memory.ts';
import type { Work } from '../pace.ts';
import { cellBytesOf, Cells } from './cells.ts';
import { CELL_DIMENSIONS_MAX } from './space.ts';

/** Cells serve fields with more vectors than this. */
export const EXACT_VECTORS_MAX = 20_000;
/** Slice for training while older cells serve, so that there is no hurry. */
const RETRAINING_MS = 1;

/** Way in which KNN searches a field. All but `approximate` are exact; `suggested`: only the setting is missing. */
export type VectorSearch = 'exact' | 'suggested' | 'training' | 'approximate';

export interface VectorSource {
  readonly vector: VectorSchema;
  /** Returns a document's vector, if it has one, which is valid until the next call. The index must be settled. */
  read(ordinal: Ordinal): FullVector | undefined;
}

export class Trainer {
  /** Number of vectors in the field. */
  size = 0;
  readonly #store: Store;
  readonly #source: VectorSource;
  readonly #random = new Prng(1);
  /** Highest ordinal that has had a vector. */
  #last: Ordinal = 0;
  #cells: Cells | undefined;
  /** Sizes of the field when the training of `#cells` began and of the largest cell when it ended. */
  #trained = { size: 0, cellSize: 0 };
  /** Vectors added since the last training began. */
  #added = 0;
  #next: { readonly cells: Cells; readonly work: Work; hasCentres: boolean } | undefined;
  readonly #freeing: Work[] = [];

  constructor(store: Store, source: VectorSource) {
    this.#store = store;
    this.#source = source;
  }

  get state(): VectorSearch {
    const { algorithm, dimensions } = this.#source.vector;
    const { exactVectorsMax, isOn } = this.#store.cellPolicy;
    if (algorithm === 'FLAT' || dimensions > CELL_DIMENSIONS_MAX || this.size <= exactVectorsMax) return 'exact';
    return !isOn() ? 'suggested' : this.#cells === undefined ? 'training' : 'approximate';
  }

  /** Cells that searches may use now. */
  get cells(): Cells | undefined {
    return this.state === 'approximate' ? this.#cells : undefined;
  }

  get usedBytes(): number {
    return (this.#cells?.usedBytes ?? 0) + (this.#next?.cells.usedBytes ?? 0);
  }

  add(ordinal: Ordinal, vector: FullVector): void {
    this.size++;
    this.#added++;
    this.#last = Math.max(this.#last, ordinal);
    this.#cells?.add(ordinal, vector);
    if (this.#next?.hasCentres === true) this.#next.cells.add(ordinal, vector);
  }

  remove(ordinal: Ordinal): void {
    this.size--;
    this.#cells?.remove(ordinal);
    this.#next?.cells.remove(ordinal);
  }

  /** True once the data have doubled, been replaced, shrunk to a quarter, or begun to crowd into one cell. */
  get #isStale(): boolean {
    const { cellSize, size } = this.#trained;
    const isCrowded = this.#cells!.sizeMax > 4 * cellSize && this.#added > size / 8;
    return isCrowded || this.#added > size || this.size < size / 4;
  }

  /** A field whose size hovers around the limit keeps its cells. */
  get #mayKeepCells(): boolean {
    const { exactVectorsMax, isOn } = this.#store.cellPolicy;
    return isOn() && this.size > exactVectorsMax / 2;
  }

  hasWork(roomBytes: () => number): boolean {
    if (this.#next !== undefined || this.#freeing.length > 0) return true;
    if (!this.#mayKeepCells) return this.#cells !== undefined;
    if (this.state === 'exact' || (this.#cells !== undefined && !this.#isStale)) return false;
    // An index that runs out of memory fails, which is worse than a slow one.
    const neededBytes = 2 * cellBytesOf(this.size, this.#source.vector.dimensions);
    return neededBytes < Math.min(roomBytes(), this.#store.vectors.roomBytes);
  }

  /** Works until the slice is over, at most. `hasWork` must hold, and the index must be settled. */
  work(): void {
    if (!this.#mayKeepCells) this.#giveUp();
    if (this.#freeing.length > 0) {
      if (this.#freeing[0]!.next().done === true) this.#freeing.shift();
      return;
    }
    if (this.#next === undefined) {
      const cells = new Cells(this.#store, this.#source.vector, this.size);
      this.#next = { cells, work: this.#train(cells, this.size), hasCentres: false };
      this.#added = 0;
    }
    if (this.#cells !== undefined) this.#store.pace.begin(RETRAINING_MS);
    this.#next.work.next();
  }

  *#train(cells: Cells, size: number): Work {
    yield* cells.train(() => this.#draw());
    this.#next!.hasCentres = true;
    for (let ordinal = this.#last; ordinal > 0; ordinal--) {
      const vector = cells.has(ordinal) ? undefined : this.#source.read(ordinal);
      if (vector !== undefined) cells.add(ordinal, vector);
      if (this.#store.pace.spend(4)) yield;
    }
    if (this.#cells !== undefined) this.#freeing.push(this.#cells.free());
    this.#trained = { size, cellSize: cells.sizeMax };
    this.#cells = cells;
    this.#next = undefined;
  }

  *#draw(): Work<FullVector> {
    for (;;) {
      if (this.#store.pace.spend(4)) yield;
      const vector = this.#source.read(this.#random.between(1, this.#last));
      if (vector !== undefined) return vector;
    }
  }

  #giveUp(): void {
    this.#next?.work.return();
    for (const cells of [this.#cells, this.#next?.cells]) if (cells !== undefined) this.#freeing.push(cells.free());
    this.#cells = this.#next = undefined;
  }

  *free(): Work {
    this.#giveUp();
    for (const work of this.#freeing.splice(0)) yield* work;
  }
}
