// Coordinates in which cells work: a vector minus the mean of all, turned by a fixed random rotation. Distances stay the
// same, and every number carries a like share of them, whatever the data. That makes one sign bit a number enough to
// estimate a distance with a known error (the method is known as RaBitQ). Hot: indexes typed arrays directly.
import { Prng } from '../../../../base/prng.ts';
import { BLOCK_CODES, type Kernels, STRIDE } from '../index/vector-kernels.ts';
import type { Arena, VectorMemory } from '../index/vector-memory.ts';

/** Most dimensions, with which the mean just fits into a page. */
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
  /** Numbers of a vector with its padding. */
  readonly width: number;
  /** Addresses of the point, and of two vectors that any step may overwrite. */
  readonly point: number;
  readonly scratch: readonly [number, number];
  /** Squared length of the point. */
  squares = 0;
  /** Number that rises whenever the point changes. */
  serial = 0;
  /** The point's signed sum for a code is about its sum in the table times this factor, minus this offset. */
  #sumFactor = 0;
  #sumOffset = 0;
  /** Standard deviation of that sum. */
  sumError = 0;
  readonly #padded: number;
  readonly #mean: number;
  readonly #signs: number;
  readonly #shorts: number;
  #shortStep = 0;
  readonly #table: number;
  readonly #estimates: number;

  constructor(memory: VectorMemory, arena: Arena, dimensions: number) {
    const width = (this.width = widthOf(dimensions));
    this.memory = memory;
    this.#padded = Math.ceil(dimensions / STRIDE) * STRIDE;
    this.#mean = arena.take(8 * this.#padded);
    this.point = arena.take(4 * width);
    this.scratch = [arena.take(4 * width), arena.take(4 * width)];
    this.#shorts = arena.take(2 * width);
    this.#table = arena.take(4 * width);
    this.#estimates = arena.take(4 * BLOCK_CODES);
    const signCount = width + 4 * ROTATION_PASSES;
    this.#signs = arena.take(4 * signCount);
    const random = new Prng(1);
    for (let i = 0; i < signCount; i++) memory.floats[this.#signs / 4 + i] = 2 * random.below(2) - 1;
  }

  /** No field keeps them, since they would keep an abandoned memory alive. */
  get kernels(): Kernels {
    return this.memory.kernels;
  }

  /** Adds a vector of doubles, times `factor`, to the mean. */
  addToMean(vector: number, factor: number): void {
    const { doubles } = this.memory;
    for (let i = 0; i < this.#padded; i++) doubles[(this.#mean >>> 3) + i]! += doubles[(vector >>> 3) + i]! * factor;
  }

  /** Makes a vector of doubles, times `factor`, the point. */
  aim(vector: number, factor: number): void {
    const { kernels, point, width } = this;
    kernels.demoteFrom(point, vector, this.#mean, this.#padded, factor);
    if (this.#padded < width) this.memory.floats.fill(0, point / 4 + this.#padded, point / 4 + width);
    this.#rotate();
    this.serial++;
    this.squares = kernels.product(point, point, width);
    // No sum of products may leave 32 bits, and no sum of a scan 16.
    this.#shortStep = this.round(this.#shorts, point, Math.min(0x7fff, Math.floor(0x7fff_ffff / (128 * width))));
    const step = this.round(this.scratch[0], point, Math.min(31, Math.floor(0xffff / width)));
    kernels.tabulate(this.#table, this.scratch[0], width);
    this.#sumFactor = 2 * step;
    this.#sumOffset = kernels.signedSum(point, point, width);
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

  /** Estimates the distances of a block's codes (codes.ts). Returns a bit for each slot whose estimate is up to `max`. */
  scan(block: number, margin: number, max: number): number {
    const shift = 2 * (margin - this.#sumOffset);
    return this.kernels.scan(this.#estimates, block, this.#table, this.width, 2 * this.#sumFactor, shift, max);
  }

  /** Returns a result of the last scan. It lacks the point's squared distance from the centre. */
  estimateAt(slot: number): number {
    return this.memory.floats[(this.#estimates >>> 2) + slot]!;
  }
}
