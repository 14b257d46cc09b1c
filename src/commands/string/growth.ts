// Bounds on the growth of strings.
import { ValueType } from '../../store/keyspace/types.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated, roundingBytes } from '../growth/sizes.ts';
import { stringsOf } from './values.ts';

const FLOAT_TEXT_BYTES_MAX = 5 * 1024;

/** Bounds a write of a computed number. Its text has no exponent, so "1e4000" makes 4,001 digits. */
export const writingFloat = (): number => FLOAT_TEXT_BYTES_MAX;

/** Returns the length of the string at argument `i`; 0 if there is none. Reads no cold value. */
export function lengthAt(gauge: Gauge, i: number): number {
  const key = gauge.findOf(ValueType.string, i);
  return key === 0 ? 0 : stringsOf(gauge.keyspace).length(key);
}

/** Bounds a write that makes the string at argument 1 at least `length` bytes long. NaN: the write will fail. */
export function lengthening(gauge: Gauge, length: number): number {
  const before = lengthAt(gauge, 1);
  if (!(length > before && length <= gauge.settings['proto-max-bulk-len'])) return 0;
  return gauge.surely(length - before) + moving(gauge, before, length);
}

/** Bounds a write that adds argument 2 to the string at argument 1. */
export function appending(gauge: Gauge): number {
  const before = lengthAt(gauge, 1);
  return moving(gauge, before, before + gauge.args.length(2));
}

/** Bounds what a string loses to rounding when it lacks spare room, and moves to a longer block. */
export function moving(gauge: Gauge, before: number, after: number): number {
  gauge.borrow(allocated(before));
  return roundingBytes(after);
}
