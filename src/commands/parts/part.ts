// Part of a value that is too large for one command. cut.ts makes the parts, and add.ts joins them.
//
// What must hold: after each part the value is a valid one of its type, since a snapshot may have to hold it.
import { KiB } from '../../base/limits.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import type { Arg } from '../effects/effects.ts';

/** Size from which a part gets no more elements: a few milliseconds of work. Smaller values travel whole. */
export const PART_BYTES = 256 * KiB;
/** Weight of an element beyond its bytes, so that many small ones end a part too. */
export const ELEMENT_BYTES = 32;

/**
 * Arguments that add one part to a value: a verb and its operands, without the key. They are copies, so they stay
 * valid when the value changes.
 */
export type ValuePart = readonly Arg[];

/** Part without arguments, by which a cutter ends a slice in which it has found nothing to send. */
export const PAUSE: ValuePart = [];

export const copyOf = ({ bytes, start, end }: ByteSpan): Uint8Array => bytes.slice(start, end);

/** Packs the elements into parts of about `partBytes`, each beginning with `head`. An element is never split. */
export function* partsFrom(head: ValuePart, elements: Iterable<ValuePart>, partBytes: number): Generator<ValuePart> {
  let args = [...head];
  let bytes = 0;
  for (const element of elements) {
    bytes += ELEMENT_BYTES;
    for (const arg of element) {
      args.push(arg);
      bytes += typeof arg === 'number' ? 8 : arg.length;
    }
    if (bytes < partBytes) continue;
    yield args.length > head.length ? args : PAUSE;
    args = [...head];
    bytes = 0;
  }
  if (bytes > 0) yield args.length > head.length ? args : PAUSE;
}
