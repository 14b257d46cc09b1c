// Blocks of codes, and the distances that they estimate. A code has the signs s of a vector's residual r, which is its
// difference from a centre c. With weight = |r|² / ⟨s, r⟩, the product ⟨r, y⟩ is about weight * ⟨s, y⟩ for any y. So
//
//   |point − vector|² ≈ |point − c|² + offset − 2 * weight * ⟨s, point⟩,   offset = |r|² + 2 * weight * ⟨s, c⟩.
//
// vector-kernels.ts has the layout of a block. Hot: indexes typed arrays directly.
import { BLOCK_CODES, BLOCK_HEAD_BYTES } from '../index/vector-kernels.ts';
import { SIZE_MIN, type Space } from './space.ts';

/** Places in a block, in words. */
const [OFFSETS, WEIGHTS, IDS] = [0, BLOCK_CODES, 2 * BLOCK_CODES];
/** Standard deviation of the estimate of ⟨r, y⟩, for a weight and a |y| of 1: the root of 1 − 2 / π. */
const CODE_ERROR = 0.603;

export const blockBytesOf = (width: number): number => BLOCK_HEAD_BYTES + (BLOCK_CODES * width) / 8;
/** Returns the work of scanning a block, in units of Pace. */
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

const weightOf = ({ kernels, width }: Space, residual: number, squares: number): number =>
  Math.fround(squares / Math.max(SIZE_MIN, kernels.signedSum(residual, residual, width)));

/** Returns a function that finds the slots of a block whose vectors may have exactly this residual. */
export function finderOf(space: Space, residual: number): (block: number) => number {
  const weight = weightOf(space, residual, space.kernels.product(residual, residual, space.width));
  return (block) => {
    const { floats } = space.memory;
    let slots = 0;
    for (let slot = 0; slot < BLOCK_CODES; slot++)
      if (floats[(block >>> 2) + WEIGHTS + slot] === weight) slots |= 1 << slot;
    return slots;
  };
}

export function putCode(space: Space, block: number, slot: number, { bias, centre, id, residual }: Coded): void {
  const { kernels, memory, width } = space;
  const squares = kernels.product(residual, residual, width);
  const weight = weightOf(space, residual, squares);
  const ofCentre = centre === undefined ? 0 : kernels.signedSum(centre, residual, width);
  const at = (block >>> 2) + slot;
  memory.floats[at + OFFSETS] = bias + squares + 2 * weight * ofCentre;
  memory.floats[at + WEIGHTS] = weight;
  memory.words[at + IDS] = id;
  kernels.encode(block + BLOCK_HEAD_BYTES + slot, residual, width);
}

export function copyCode({ memory, width }: Space, from: number, fromSlot: number, to: number, toSlot: number): void {
  const { bytes, words } = memory;
  for (let at = 0; at <= IDS; at += BLOCK_CODES) words[(to >>> 2) + at + toSlot] = words[(from >>> 2) + at + fromSlot]!;
  for (let at = BLOCK_HEAD_BYTES, end = blockBytesOf(width); at < end; at += BLOCK_CODES)
    bytes[to + at + toSlot] = bytes[from + at + fromSlot]!;
}

/** Returns the margin that lowers estimates by so many standard deviations. `squares` is |point − c|². */
export const marginOf = (space: Space, squares: number, deviations: number): number =>
  deviations * Math.sqrt(CODE_ERROR * CODE_ERROR * squares + space.sumError * space.sumError);

/** Returns the lowest slot among the bits of a scan. */
export const firstSlotOf = (slots: number): number => 31 - Math.clz32(slots & -slots);
/** Returns the bits of the slots that a block uses, if it and the later ones hold `count` codes. */
export const usedSlotsOf = (count: number): number => (1 << Math.min(BLOCK_CODES, count)) - 1;
