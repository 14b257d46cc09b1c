// Blocks of codes, and the distances that they estimate. A code has the signs s of a vector's residual r, which is its
// difference from a centre c. With weight = |r|² / ⟨s, r⟩, the product ⟨r, y⟩ is about weight * ⟨s, y⟩ for any y. So
//
//   |point − vector|² ≈ |point − c|² + offset − 2 * weight * ⟨s, point⟩,   offset = |r|² + 2 * weight * ⟨s, c⟩.
//
// A block: BLOCK_CODES offsets and as many weights (floats), as many ids (words), and the codes (vector-kernels.ts).
// Hot: indexes typed arrays directly.
import { BLOCK_CODES } from '../index/vector-kernels.ts';
import { SIZE_MIN, type Space } from './space.ts';

/** Places in a block, in words. */
const [OFFSETS, WEIGHTS, IDS] = [0, BLOCK_CODES, 2 * BLOCK_CODES];
const HEAD_BYTES = 12 * BLOCK_CODES;
/** Standard deviation of the estimate of ⟨r, y⟩, for a weight and a |y| of 1: the root of 1 − 2 / π. */
const CODE_ERROR = 0.603;

export const blockBytesOf = (width: number): number => HEAD_BYTES + (BLOCK_CODES * width) / 8;
/** Returns the work of `estimate`, in units of Pace. */
export const blockUnitsOf = (width: number): number => 8 + width / 32;

export const idAt = ({ memory }: Space, block: number, slot: number): number =>
  memory.words[(block >>> 2) + IDS + slot]!;

export interface Coded {
  readonly id: number;
  /** Addresses of r and c; without a centre, c is 0. */
  readonly residual: number;
  readonly centre: number | undefined;
  /** Number to add to each estimate. */
  readonly bias: number;
}

export function putCode(space: Space, block: number, slot: number, { bias, centre, id, residual }: Coded): void {
  const { kernels, memory, width } = space;
  const squares = kernels.product(residual, residual, width);
  const weight = squares / Math.max(SIZE_MIN, kernels.signedSum(residual, residual, width));
  const ofCentre = centre === undefined ? 0 : kernels.signedSum(centre, residual, width);
  const at = (block >>> 2) + slot;
  memory.floats[at + OFFSETS] = bias + squares + 2 * weight * ofCentre;
  memory.floats[at + WEIGHTS] = weight;
  memory.words[at + IDS] = id;
  kernels.encode(block + HEAD_BYTES + slot, residual, width);
}

export function copyCode({ memory, width }: Space, from: number, fromSlot: number, to: number, toSlot: number): void {
  const { bytes, words } = memory;
  for (let at = 0; at <= IDS; at += BLOCK_CODES) words[(to >>> 2) + at + toSlot] = words[(from >>> 2) + at + fromSlot]!;
  for (let at = HEAD_BYTES, end = blockBytesOf(width); at < end; at += BLOCK_CODES)
    bytes[to + at + toSlot] = bytes[from + at + fromSlot]!;
}

/** Returns the margin that lowers estimates by so many standard deviations. `squares` is |point − c|². */
export const marginOf = (space: Space, squares: number, deviations: number): number =>
  deviations * Math.sqrt(CODE_ERROR * CODE_ERROR * squares + space.sumError * space.sumError);

/** Writes the estimates for all slots of a block, without |point − c|², into `out` from `from` on. */
export function estimate(space: Space, block: number, margin: number, out: Float64Array, from: number): void {
  const sums = space.scan(block + HEAD_BYTES);
  const { floats, shorts } = space.memory;
  const factor = 2 * space.sumFactor;
  const shift = 2 * (margin - space.sumOffset);
  for (let slot = 0, at = block >>> 2; slot < BLOCK_CODES; slot++, at++)
    out[from + slot] = floats[at + OFFSETS]! - floats[at + WEIGHTS]! * (shorts[sums + slot]! * factor + shift);
}
