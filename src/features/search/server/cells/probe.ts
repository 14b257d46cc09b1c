// Proposes the likely neighbours of a query to a sweep. It scans cells in batches, the nearest first, and goes on while
// the later ones still add to the result. So hard data, a filter or a large K all make it probe further.
//
// A vector passes three sieves, the most promising first: the estimate of its code, the bound of its bytes, and the
// sweep, which applies the filter and reads it in full. Only the first can be wrong, and a copy of the query skips it.
// Nothing is left out until the ranking is full. Hot: indexes typed arrays directly.
import type { Ordinal } from '../index/store.ts';
import type { QueryVector, VectorField } from '../index/vector-field.ts';
import { BLOCK_CODES, LINE_BYTES } from '../index/vector-kernels.ts';
import type { Pace, Work } from '../pace.ts';
import { EFFORT_DEFAULT } from '../query/effort.ts';
import type { Ranking } from '../query/ranking.ts';
import type { Shortcut, Sweep } from '../query/sweep.ts';
import type { Cells } from './cells.ts';
import { blockBytesOf, blockUnitsOf, finderOf, firstSlotOf, idAt, marginOf, usedSlotsOf } from './codes.ts';
import { MinHeap } from './min-heap.ts';
import { SIZE_MIN } from './space.ts';

/** Cells of average size that are scanned in any case, for each unit of effort. */
const CELLS_PER_EFFORT = 2.5;
/** Further vectors that are scanned, for each one before the last cell that has added to the result. */
const PATIENCE = 1.5;
/** Standard deviations by which estimates are lowered at the default effort. Each doubling of it adds a third. */
const DEVIATIONS = 1.8;
/** A filter is narrow if it passes less than this share of the vectors. */
const NARROW_SHARE = 1 / 25;
/** Share of the squared lengths by which estimates stay clear of the rounding errors of floats and shorts. */
const SLACK = 1e-4;
/** A vector in the queue costs about as much as this many in an exact search. */
const QUEUED_COST = 2;
const QUEUED_FREE = 2000;

type Best = Pick<Ranking<unknown>, 'includes' | 'rankMax'>;

export class Probe implements Shortcut {
  readonly #cells: Cells;
  readonly #field: VectorField;
  readonly #query: QueryVector;
  readonly #best: Best;
  readonly #pace: Pace;
  readonly #effort: number;
  /** A distance in the field's metric is `#scale` times the sum of an estimate and `#shift`. */
  readonly #scale: number;
  readonly #shift: number;
  readonly #deviations: number;
  /** Vectors that have passed the first sieve, and the value of `#scanned` before the cell of each. */
  readonly #ordinals: Ordinal[] = [];
  readonly #depths: number[] = [];
  /** Places in those lists by the lowest likely distance; inverted once that is the bound of the bytes. */
  readonly #queue = new MinHeap();
  /** Places that the sweep was given. */
  readonly #proposed: number[] = [];
  #scanned = 0;
  /** Serial of the space when its point was the query. */
  #serial = -1;

  constructor(cells: Cells, field: VectorField, query: QueryVector, effort: number, best: Best, pace: Pace) {
    const { metric } = field.vector;
    this.#cells = cells;
    this.#field = field;
    this.#query = query;
    this.#best = best;
    this.#pace = pace;
    this.#effort = effort;
    this.#scale = metric === 'L2' ? 1 : 0.5;
    this.#shift = metric === 'IP' ? 2 * (1 - SLACK) - query.fullLength * query.fullLength * (1 + SLACK) : 0;
    this.#deviations = DEVIATIONS + Math.log2(effort / EFFORT_DEFAULT) / 3;
  }

  *run(sweep: Sweep, candidates: number): Work<boolean> {
    const cells = this.#cells;
    const { all, centres } = cells;
    const { size } = this.#field.trainer;
    if (candidates < size * NARROW_SHARE || cells.factorOf(this.#query) === 0 || !this.#aim()) return false;
    const { nearest: own, residual } = cells.locate();
    const findCopies = finderOf(cells.space, residual);
    const order = this.#orderAround(own);
    // The neighbours that pass a filter lie further out.
    const widening = Math.sqrt(Math.max(1, size / candidates));
    const least = (widening * this.#effort * CELLS_PER_EFFORT * size) / centres.count;
    const queuedMax = QUEUED_FREE + Math.min(size, candidates) / QUEUED_COST;
    for (let goal = 1; this.#scanned < goal && order.size > 0; goal = least + PATIENCE * this.#depth()) {
      const batchEnd = Math.min(goal, 4 * this.#scanned + 1);
      while (order.reaches(this.#scanned < batchEnd ? Infinity : -Infinity)) {
        const number = order.pop();
        const cell = all[number]!;
        for (let left = cell.size; left > 0; left = Math.min(left, cell.size)) {
          if (!this.#aim() || this.#ordinals.length > queuedMax) return false;
          left = this.#scan(number, left, number === own ? findCopies : undefined);
          if (this.#pace.isDue) yield* sweep.pause();
        }
        this.#scanned += cell.size;
      }
      while (!this.#propose(sweep)) yield* sweep.pause();
    }
    return true;
  }

  /** Makes the query the space's point again after a pause. Returns false if the cells are gone. */
  #aim(): boolean {
    const cells = this.#cells;
    if (cells.isFreed) return false;
    cells.space.memory.use(this.#query);
    if (cells.space.serial !== this.#serial) cells.aim(this.#query);
    this.#serial = cells.space.serial;
    return true;
  }

  #orderAround(own: number): MinHeap {
    const { all, centres } = this.#cells;
    const order = new MinHeap();
    order.push(-Infinity, centres.count);
    for (let number = 0; number < centres.count; number++) {
      const { bias, size } = all[number]!;
      if (size > 0) order.push(number === own ? -Infinity : centres.distanceOf(number) + bias, number);
    }
    this.#pace.spend(centres.count * centres.units);
    return order;
  }

  /** Sifts the first `count` vectors of a cell, from the last, until the slice ends. Returns how many are left. */
  #scan(number: number, count: number, findCopies?: (block: number) => number): number {
    const { all, centres, space } = this.#cells;
    const takesAll = number === centres.count;
    const { bias, blocks } = all[number]!;
    const squares = takesAll ? 0 : centres.distanceOf(number);
    const slack = SLACK * (space.squares + squares - bias) + space.width * SIZE_MIN * SIZE_MIN;
    const margin = marginOf(space, squares + slack, this.#deviations);
    const base = squares - slack + this.#shift;
    const estimateMax = this.#best.rankMax / this.#scale - base;
    const lines = Math.ceil(blockBytesOf(space.width) / LINE_BYTES);
    const units = blockUnitsOf(space.width);
    for (let i = Math.ceil(count / BLOCK_CODES) - 1; ; i--) {
      const block = blocks[i]!;
      let slots = usedSlotsOf(count - i * BLOCK_CODES);
      space.kernels.prefetch(block, lines);
      const certain = takesAll ? slots : (findCopies?.(block) ?? 0);
      slots &= certain | space.scan(block, margin, estimateMax);
      for (; slots !== 0; slots &= slots - 1) {
        const slot = firstSlotOf(slots);
        const lowest = (certain >>> slot) & 1 ? -Infinity : (space.estimateAt(slot) + base) * this.#scale;
        this.#queue.push(lowest, this.#ordinals.length);
        this.#ordinals.push(idAt(space, block, slot));
        this.#depths.push(this.#scanned);
      }
      if (this.#pace.spend(units) || i === 0) return i * BLOCK_CODES;
    }
  }

  /** Empties the queue of all that may belong in the ranking. Returns false if the slice is over first. */
  #propose(sweep: Sweep): boolean {
    const queue = this.#queue;
    const units = 10 + this.#field.boundUnits;
    while (queue.reaches(this.#best.rankMax)) {
      const place = queue.pop();
      if (place < 0) {
        sweep.propose(this.#ordinals[~place]!);
        this.#proposed.push(~place);
      } else {
        this.#field.prefetch(this.#ordinals[place]!);
        const bound = this.#field.bound(this.#ordinals[place]!, this.#query);
        if (bound <= this.#best.rankMax) queue.push(bound, ~place);
      }
      if (this.#pace.spend(units)) return false;
    }
    return true;
  }

  /** Returns how many vectors were scanned before the last cell that has added to the ranking. */
  #depth(): number {
    if (this.#best.rankMax === Infinity) return Infinity;
    let depth = 0;
    for (const place of this.#proposed)
      if (this.#depths[place]! > depth && this.#best.includes(this.#ordinals[place]!)) depth = this.#depths[place]!;
    this.#pace.spend(this.#proposed.length);
    return depth;
  }
}
