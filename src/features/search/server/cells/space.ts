// Coordinates in which cells work: a vector minus the mean of all, turned by a fixed random rotation. Distances stay the
// same, and every number carries a like share of them, whatever the data. That makes one sign bit a number enough to
// estimate a distance with a known error (the method is known as RaBitQ). Hot: indexes typed arrays directly.
import { Prng } from '../../../../base/prng.ts';
import { BLOCK_CODES, type Kernels, STRIDE } from '../index/vector-kernels.ts';
import type { Arena, VectorMemory } from '../index/vector-memory.ts';

/** Most dimensions, with which a block of codes and a table each stay well within a page. */
export const CELL_DIMENSIONS_MAX = 8192;
/** Limits within which the squares of 32-bit floats neither overflow nor vanish. */
export const [SIZE_MIN, SIZE_MAX] = [1e-15, 1e15];
/** Shorter codes would estimate too coarsely. */
const WIDTH_MIN = 128;
const ROTATION_PASSES = 4;
/** Standard deviation of the error that rounding to whole steps adds to an estimate, for each number. */
const STEP_ERROR = 0.41;

export const widthOf = (dimensions: number): number => Math.max(WIDTH_MIN, Math.ceil(dimensions / STRIDE) * STRIDE);

/** Holds one vector at a time, the point, in the forms that the kernels need. */
export class Space {
  readonly memory: VectorMemory;
  readonly kernels: Kernels;
  /** Numbers of a vector with its padding. */
  readonly width: number;
  readonly mean: Float64Array;
  /** Addresses of the point, and of two vectors that any step may overwrite. */
  readonly point: number;
  readonly scratch: readonly [number, number];
  /** Squared length of the point. */
  squares = 0;
  /** Number that rises whenever the point changes. */
  serial = 0;
  /** The point's signed sum for a code is about its result of `scan` times `sumFactor`, minus `sumOffset`. */
  sumFactor = 0;
  sumOffset = 0;
  /** Standard deviation of that sum. */
  sumError = 0;
  readonly #signs: number;
  readonly #shorts: number;
  #shortStep = 0;
  readonly #table: number;
  readonly #sums: number;

  constructor(memory: VectorMemory, arena: Arena, dimensions: number) {
    const width = (this.width = widthOf(dimensions));
    this.memory = memory;
    this.kernels = memory.kernels;
    this.mean = new Float64Array(dimensions);
    this.point = arena.take(4 * width);
    this.scratch = [arena.take(4 * width), arena.take(4 * width)];
    this.#shorts = arena.take(2 * width);
    this.#table = arena.take(4 * width);
    this.#sums = arena.take(2 * BLOCK_CODES);
    const signCount = width + 4 * ROTATION_PASSES;
    this.#signs = arena.take(4 * signCount);
    const random = new Prng(1);
    for (let i = 0; i < signCount; i++) memory.floats[this.#signs / 4 + i] = 2 * random.below(2) - 1;
  }

  /** Makes `vector` times `factor` the point. */
  aim(vector: Float64Array, factor: number): void {
    const { kernels, mean, point, width } = this;
    const { floats } = this.memory;
    const at = point >>> 2;
    for (let i = 0; i < mean.length; i++) floats[at + i] = vector[i]! * factor - mean[i]!;
    floats.fill(0, at + mean.length, at + width);
    this.#rotate();
    this.serial++;
    this.squares = kernels.product(point, point, width);
    // No sum of products may leave 32 bits, and no sum of a scan 16.
    this.#shortStep = this.round(this.#shorts, point, Math.min(0x7fff, Math.floor(0x7fff_ffff / (128 * width))));
    const step = this.round(this.scratch[0], point, Math.min(31, Math.floor(0xffff / width)));
    kernels.tabulate(this.#table, this.scratch[0], width);
    this.sumFactor = 2 * step;
    this.sumOffset = kernels.signedSum(point, point, width);
    this.sumError = STEP_ERROR * step * Math.sqrt(width);
  }

  /** Flips signs and applies a Walsh-Hadamard transform. That needs a power of two, so both ends take turns. */
  #rotate(): void {
    const { kernels, point, width } = this;
    const count = 1 << (31 - Math.clz32(width));
    for (let pass = 0; pass < ROTATION_PASSES; pass++) {
      const at = point + 4 * (pass % 2) * (width - count);
      kernels.mix(at, this.#signs + 16 * pass, count, 1 / Math.sqrt(count));
      for (let apart = 4; apart < count; apart *= 2) kernels.butterflies(at, 4 * apart, count);
    }
  }

  /** Writes a vector as shorts up to ±`levels`. Returns the size of one level. */
  round(outShorts: number, vector: number, levels: number): number {
    const step = Math.max(SIZE_MIN, this.kernels.largest(vector, this.width)) / levels;
    this.kernels.narrow(outShorts, vector, this.width, 1 / step);
    return step;
  }

  /** Returns the inner product of the point with a vector of bytes. */
  dot(bytes: number): number {
    return this.kernels.dot(bytes, this.#shorts, this.width) * this.#shortStep;
  }

  /** Compares the point with a block of codes. Returns the index of the first result in `memory.shorts`. */
  scan(codes: number): number {
    this.kernels.scan(this.#sums, codes, this.#table, this.width);
    return this.#sums >>> 1;
  }
}
