// The types of floating-point numbers in which Redis 8.8 may keep an array. Documents here keep numbers as text, so a
// number of such a type becomes the text that Redis shows for it. Apply uses this: the results must never change.
import { powerOfTwo } from '../../../base/exponential.ts';

export const FLOAT_TYPES = ['FP16', 'BF16', 'FP32', 'FP64'] as const;
export type FloatType = (typeof FLOAT_TYPES)[number];
type ShortType = 'FP16' | 'BF16';

const FRACTION_BITS = { FP16: 10, BF16: 7 } as const;
/** Largest power of ten that a double holds exactly. */
const EXACT_SCALE_MAX = 1e22;
/** Size from which not every whole number is an FP32. */
const FP32_WHOLE_MAX = 0x100_0000;

const single = new Float32Array(1);
const singleBits = new Uint32Array(single.buffer);

/** Returns the number with these 16 bits, or NaN if it is not finite. */
export function shortFloat(bits: number, type: ShortType): number {
  const fractionBits = FRACTION_BITS[type];
  const exponentMax = 0x7fff >>> fractionBits;
  const exponent = (bits >>> fractionBits) & exponentMax;
  const fraction = (bits & ((1 << fractionBits) - 1)) / (1 << fractionBits);
  if (exponent === exponentMax) return NaN;
  const size = (fraction + Math.sign(exponent)) * powerOfTwo(Math.max(1, exponent) - (exponentMax >>> 1));
  return bits >>> 15 === 1 ? -size : size;
}

/** Returns the nearest number of a type, which may be infinite. Like Redis, it rounds to FP32 on the way to 16 bits. */
export function narrowed(value: number, type: FloatType): number {
  if (type === 'FP64') return value;
  if (type === 'FP32') return Math.fround(value);
  const bias = 0x3fff >>> FRACTION_BITS[type];
  single[0] = Math.abs(value);
  const exponent = Math.max((singleBits[0]! >>> 23) - 127, 1 - bias);
  // The sum has no room for the bits that the type lacks, so the addition rounds them off, ties to even.
  const large = powerOfTwo(52 + exponent - FRACTION_BITS[type]);
  const size = single[0] + large - large;
  return Math.sign(value) * (size < powerOfTwo(bias + 1) ? size : Infinity);
}

/** Returns the number with the fewest digits that rounds to `value`, which must be finite and of this type. */
export function shortest(value: number, type: FloatType): number {
  const size = Math.abs(value);
  if (type === 'FP64' || (Number.isInteger(size) && (type !== 'FP32' || size < FP32_WHOLE_MAX))) return value;
  for (let scale = 10; size < FP32_WHOLE_MAX && scale <= EXACT_SCALE_MAX; scale *= 10) {
    const candidate = Math.round(size * scale) / scale;
    if (narrowed(candidate, type) === size) return Math.sign(value) * candidate;
  }
  // Six digits survive in an FP32, so a shorter number comes out of them with zeros at its end.
  for (let digits = type === 'FP32' ? 6 : 1; ; digits++) {
    const candidate = Number(value.toPrecision(digits));
    if (narrowed(candidate, type) === value) return candidate;
  }
}

/** Returns the text of a finite number, with a point or an exponent, so that JSON.TYPE does not call it an integer. */
export function floatText(value: number): string {
  if (!Number.isInteger(value)) return String(value);
  if (Math.abs(value) >= 1e16) return value.toExponential().replace('+', '');
  return Object.is(value, -0) ? '-0.0' : `${value}.0`;
}
