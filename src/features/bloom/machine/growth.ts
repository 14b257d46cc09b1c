// Bounds on the growth of Bloom filters.
import { integerClamped } from '../../../commands/arguments.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { allocated, roundingBytes } from '../../../commands/growth/sizes.ts';
import { ValueType } from '../../../store/keyspace/types.ts';
import { type Insertion, parseInsert, parseReserve } from './arguments.ts';
import type { BloomFilters } from './filters.ts';
import { shapeOf } from './header.ts';
import { HALVINGS_MAX, newShape, nextSubFilter, Option, type Shape, sizeOf, sumOf } from './shape.ts';

/** Memory of a sub-filter besides its bits. */
export const SUB_FILTER_BYTES = 96;

/** Bounds a new filter. One that is too large is not made. */
function creating(gauge: Gauge, shape: Shape | undefined): number {
  if (shape === undefined) return 0;
  const [count, bytes] = [shape.subFilters.length, sumOf(shape.subFilters, 'bytes')];
  if (sizeOf(count, bytes) > gauge.settings['proto-max-bulk-len']) return 0;
  return gauge.surely(count * SUB_FILTER_BYTES + allocated(bytes, count));
}

/** Bounds the sub-filters that a filter of `length`, whose last ones are those of the shape, gets for new items. */
function scaling(
  { settings }: Gauge,
  { expansion, options, subFilters }: Shape,
  length: number,
  items: number,
): number {
  if ((options & Option.nonScaling) !== 0) return 0;
  let last = subFilters.at(-1)!;
  let bytes = 0;
  for (let left = items - Math.max(0, last.capacity - last.items), count = length; left > 0; left -= last.capacity) {
    const next = count++ < HALVINGS_MAX ? nextSubFilter(last, options, expansion) : undefined;
    if (next === undefined || next.bytes > settings['proto-max-bulk-len']) break;
    bytes += SUB_FILTER_BYTES + allocated(next.bytes) + roundingBytes(count * SUB_FILTER_BYTES);
    last = next;
  }
  return Math.min(bytes, allocated(settings['proto-max-bulk-len'], HALVINGS_MAX));
}

export function inserting(gauge: Gauge, { first, reservation }: Insertion): number {
  const key = gauge.find(1);
  const items = gauge.args.count - first;
  if (key === 0) {
    const shape = reservation && newShape(reservation);
    const bytes = creating(gauge, shape);
    return bytes === 0 ? 0 : bytes + scaling(gauge, shape!, 1, items);
  }
  if (gauge.keyspace.type(key) !== ValueType.bloom) return 0;
  const chain = (gauge.keyspace.values(ValueType.bloom) as BloomFilters).open(key);
  const { expansion, length, options } = chain;
  return scaling(gauge, { expansion, options, subFilters: [chain.subFilter(length - 1)] }, length, items);
}

export function insertingWithOptions(gauge: Gauge): number {
  const insertion = parseInsert(gauge.args);
  return typeof insertion === 'string' ? 0 : inserting(gauge, insertion);
}

export function reserving(gauge: Gauge): number {
  const reservation = parseReserve(gauge.args);
  return typeof reservation === 'string' || gauge.find(1) !== 0 ? 0 : creating(gauge, newShape(reservation));
}

/** Bounds BF.LOADCHUNK: a header makes the whole filter, and later chunks only overwrite it. */
export function loading(gauge: Gauge, headerCursor: number): number {
  const { args } = gauge;
  return integerClamped(args, 2) === headerCursor && gauge.find(1) === 0 ? creating(gauge, shapeOf(args.view(3))) : 0;
}
