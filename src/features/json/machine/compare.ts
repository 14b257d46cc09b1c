// Equality and order of packed values, for filters and JSON.ARRINDEX.
import { findMember } from './members.ts';
import { type Meter, Ticks } from './meter.ts';
import { compareTexts, CONTAINER_HEAD_BYTES, countAt, endOf, integerAt, Kind, kindAt, numberAt } from './packed.ts';

/** Returns a negative number, 0 or a positive one; NaN unless both values are numbers, or both are strings. */
export function compareScalars(a: Uint8Array, aAt: number, b: Uint8Array, bAt: number, meter: Meter): number {
  const kind = kindAt(a, aAt);
  if (kind !== kindAt(b, bAt) || (kind !== Kind.number && kind !== Kind.string)) return NaN;
  const [aBytes, bBytes] = [endOf(a, aAt) - aAt, endOf(b, bAt) - bAt];
  if (kind === Kind.string) {
    meter.spend(Math.min(aBytes, bBytes) * Ticks.compared);
    return compareTexts(a, aAt, b, bAt);
  }
  meter.spend(4 * Ticks.value + (aBytes + bBytes) * Ticks.text);
  const [x, y] = [numberAt(a, aAt), numberAt(b, bAt)];
  if (x !== y || Math.abs(x) <= Number.MAX_SAFE_INTEGER) return x - y;
  // Ids of 64 bits may differ and still round to one double.
  const [wideX, wideY] = [integerAt(a, aAt), integerAt(b, bAt)];
  return wideX === undefined || wideY === undefined ? 0 : Number(wideX - wideY);
}

/** Ignores the order of members, and how numbers are written. */
export function areEqual(a: Uint8Array, aFrom: number, b: Uint8Array, bFrom: number, meter: Meter): boolean {
  /** Open containers, and the positions of their next items. */
  const open: Array<{ readonly a: number; readonly b: number; aNext: number; bNext: number }> = [];
  for (let aAt = aFrom, bAt = bFrom; ;) {
    meter.spend(Ticks.value);
    const kind = kindAt(a, aAt);
    if (kind !== kindAt(b, bAt)) return false;
    if (kind >= Kind.array) {
      if (countAt(a, aAt) !== countAt(b, bAt)) return false;
      open.push({ a: aAt, b: bAt, aNext: aAt + CONTAINER_HEAD_BYTES, bNext: bAt + CONTAINER_HEAD_BYTES });
    } else if (kind >= Kind.number && compareScalars(a, aAt, b, bAt, meter) !== 0) return false;
    while (open.length > 0 && open.at(-1)!.aNext === endOf(a, open.at(-1)!.a)) open.pop();
    const top = open.at(-1);
    if (top === undefined) return true;
    [aAt, bAt] = [top.aNext, top.bNext];
    if (kindAt(a, top.a) === Kind.object) {
      const member = findMember(b, top.b, a, aAt, meter);
      if (member < 0) return false;
      [aAt, bAt] = [endOf(a, aAt), endOf(b, member)];
    }
    [top.aNext, top.bNext] = [endOf(a, aAt), endOf(b, bAt)];
  }
}
