// Centres of cells, as bytes, and their training by k-means on samples. Hot: indexes typed arrays directly.
import { BLOCK_CODES } from '../index/vector-kernels.ts';
import { Arena } from '../index/vector-memory.ts';
import type { Pace, Work } from '../pace.ts';
import { blockBytesOf, blockUnitsOf, firstSlotOf, marginOf, putCode, usedSlotsOf } from './codes.ts';
import type { Space } from './space.ts';

/** Sampled vectors for each centre, in each round of training. */
const SAMPLES = [16, 16, 24, 40];
/** A centre with less than this share of the average samples goes elsewhere. */
const STARVED_SHARE = 1 / 4;
const SPLIT_WEIGHT = 1 / 16;
/** A centre is measured unless its estimate exceeds the best distance by so many standard deviations. */
const DEVIATIONS = 1;

export class Centres {
  readonly count: number;
  /** Work of `distanceOf`, in units of Pace. */
  readonly units: number;
  readonly #space: Space;
  readonly #arena: Arena;
  readonly #pace: Pace;
  /** A centre is exactly the bytes of its row times its scale. */
  readonly #rows: number[] = [];
  readonly #scales: Float64Array;
  readonly #squares: Float64Array;
  /** Blocks with the codes of the centres. */
  readonly #blocks: number[] = [];

  constructor(space: Space, arena: Arena, pace: Pace, count: number) {
    this.count = count;
    this.units = 2 + space.width / 100;
    this.#space = space;
    this.#arena = arena;
    this.#pace = pace;
    this.#scales = new Float64Array(count);
    this.#squares = new Float64Array(count);
  }

  /** Returns the squared distance from the space's point. */
  distanceOf(centre: number): number {
    const space = this.#space;
    const product = space.dot(this.#rows[centre]!) * this.#scales[centre]!;
    return Math.max(0, space.squares + this.#squares[centre]! - 2 * product);
  }

  /** Returns the centre that is nearest to the space's point, or one almost as near; the same for the same point. */
  nearest(): number {
    const { count } = this;
    const space = this.#space;
    const blocks = this.#blocks;
    const { squares } = space;
    const margin = marginOf(space, squares, DEVIATIONS);
    let best = 0;
    let least = Infinity;
    let measured = 0;
    for (let i = 0, first = 0; i < blocks.length; i++, first += BLOCK_CODES) {
      let slots = space.scan(blocks[i]!, margin, least - squares) & usedSlotsOf(count - first);
      for (; slots !== 0; slots &= slots - 1) {
        const slot = firstSlotOf(slots);
        if (squares + space.estimateAt(slot) >= least) continue;
        const distance = this.distanceOf(first + slot);
        measured++;
        if (distance >= least) continue;
        least = distance;
        best = first + slot;
      }
    }
    this.#pace.spend(blocks.length * blockUnitsOf(space.width) + measured * this.units);
    return best;
  }

  /** Writes a centre as floats. */
  read(centre: number, out: number): void {
    this.#space.kernels.widen(out, this.#rows[centre]!, this.#space.width, this.#scales[centre]!);
  }

  #move(centre: number, vector: number, factor: number): void {
    const space = this.#space;
    const { kernels, width } = space;
    const [shorts, floats] = space.scratch;
    this.#scales[centre] = space.round(shorts, vector, 127) * factor;
    kernels.toBytes(this.#rows[centre]!, shorts, width);
    this.read(centre, floats);
    this.#squares[centre] = kernels.product(floats, floats, width);
    const block = this.#blocks[Math.floor(centre / BLOCK_CODES)]!;
    putCode(space, block, centre % BLOCK_CODES, { id: centre, residual: floats, centre: undefined, bias: 0 });
  }

  /** `draw` makes a random vector the space's point, and does not pause behind that. */
  *train(draw: () => Work): Work {
    const { memory, point, width } = this.#space;
    for (let centre = 0; centre < this.count; centre++) {
      this.#rows.push(this.#arena.take(width));
      if (centre % BLOCK_CODES === 0) this.#blocks.push(this.#arena.take(blockBytesOf(width)));
      yield* draw();
      this.#move(centre, point, 1);
    }
    let starved: number[] = [];
    for (const samples of SAMPLES) {
      // The mean of few vectors keeps their noise, and so never attracts more.
      for (const centre of starved) {
        yield* draw();
        this.#split(centre);
      }
      const arena = new Arena(memory);
      try {
        const sizes = yield* this.#improve(draw, samples * this.count, arena);
        starved = [...sizes.keys()].filter((centre) => sizes[centre]! < samples * STARVED_SHARE);
      } finally {
        arena.free();
      }
    }
  }

  /** Moves each centre to the mean of the samples that are nearest to it. Returns their numbers. */
  *#improve(draw: () => Work, samples: number, arena: Arena): Work<Uint32Array> {
    const { kernels, point, width } = this.#space;
    const [sums, sizes] = [new Uint32Array(this.count), new Uint32Array(this.count)];
    for (let i = 0; i < samples; i++) {
      yield* draw();
      const centre = this.nearest();
      const sum = (sums[centre] ||= arena.take(4 * width));
      kernels.combine(sum, sum, point, width, 1);
      sizes[centre]!++;
    }
    for (const [centre, size] of sizes.entries()) {
      if (size > 0) this.#move(centre, sums[centre]!, 1 / size);
      if (this.#pace.spend(width / 2)) yield;
    }
    return sizes;
  }

  /** Puts a centre beside that of the space's point, so that the next round divides that cell between them. */
  #split(centre: number): void {
    const { kernels, point, scratch, width } = this.#space;
    this.read(this.nearest(), scratch[1]);
    kernels.combine(scratch[1], scratch[1], point, width, SPLIT_WEIGHT);
    this.#move(centre, scratch[1], 1 / (1 + SPLIT_WEIGHT));
  }
}
