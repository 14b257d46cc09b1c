// Bounds on the growth of strings.
import { ValueType } from '../../store/keyspace/types.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated } from '../growth/sizes.ts';
import { stringsOf } from './values.ts';

/** Returns the length of the string at argument `i`; 0 if there is none. */
export function lengthAt(gauge: Gauge, i: number): number {
  const key = gauge.findOf(ValueType.string, i);
  return key === 0 ? 0 : stringsOf(gauge.scene.keyspace).length(key);
}

/** Bounds a write that makes the string at argument 1 at least `length` bytes long. NaN: the write will fail. */
export function lengthening(gauge: Gauge, length: number): number {
  const before = lengthAt(gauge, 1);
  if (!(length > before && length <= gauge.scene.settings['proto-max-bulk-len'])) return 0;
  // A string without spare room moves to a longer block.
  gauge.borrow(allocated(before));
  return allocated(length - before);
}
