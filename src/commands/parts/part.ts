// Part of a value that is too large for one command. cut.ts makes the parts, and add.ts joins them.
//
// What must hold: after each part the value is a valid one of its type, since a snapshot may have to hold it.
import { KiB } from '../../base/limits.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import type { Word } from '../effects/effects.ts';

export const PARTS_SINCE = 7;
/** Size from which a part gets no more elements: a few milliseconds of work. Smaller values travel whole. */
export const PART_BYTES = 256 * KiB;
/** Weight of an element beyond its bytes, so that many small ones end a part too. */
export const ELEMENT_BYTES = 32;

/**
 * Words that add one part to a value: a verb and its arguments, without the key. The words are copies, so they stay
 * valid when the value changes.
 */
export type ValuePart = readonly Word[];

/** Part without words, by which a cutter ends a slice in which it has found nothing to send. */
export const PAUSE: ValuePart = [];

export const copyOf = ({ bytes, start, end }: ByteSpan): Uint8Array => bytes.slice(start, end);

/** Packs the elements into parts of about `partBytes`, each beginning with `head`. An element is never split. */
export function* partsFrom(head: ValuePart, elements: Iterable<ValuePart>, partBytes: number): Generator<ValuePart> {
  let words = [...head];
  let bytes = 0;
  for (const element of elements) {
    bytes += ELEMENT_BYTES;
    for (const word of element) {
      words.push(word);
      bytes += typeof word === 'number' ? 8 : word.length;
    }
    if (bytes < partBytes) continue;
    yield words.length > head.length ? words : PAUSE;
    words = [...head];
    bytes = 0;
  }
  if (bytes > 0) yield words.length > head.length ? words : PAUSE;
}
