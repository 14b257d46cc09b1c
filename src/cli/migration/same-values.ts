// Compares two values by content. Equal values have different payloads if they differ in encoding, compression or the
// order of a hash table, or come from different releases.
//
// What must hold: the two values lie in different keyspaces, since the values of one keyspace share their cursors.
import { createHash } from 'node:crypto';
import { compareBytes } from '../../base/bytes.ts';
import { latin1Of } from '../../base/latin1.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import { DatasetDigest } from '../../commands/server/debug-digest.ts';
import { groupTexts } from '../../commands/stream/group-texts.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type ByteSpan, type Handle, ValueType } from '../../store/keyspace/types.ts';

export type Value = readonly [keyspace: Keyspace, h: Handle];
type Digest = (keyspace: Keyspace, h: Handle) => string;

/** Types whose elements are all their content. */
const PLAIN_TYPES = new Set<ValueType>([
  ValueType.string,
  ValueType.list,
  ValueType.set,
  ValueType.zset,
  ValueType.hash,
]);

const typeOf = ([keyspace, h]: Value): ValueType => keyspace.type(h);
const agree = (digest: Digest, a: Value, b: Value): boolean => digest(a[0], a[1]) === digest(b[0], b[1]);

/** Compares all state of the values. Their keys' own deadlines do not count. */
export function areSameValues(a: Value, b: Value): boolean {
  const type = typeOf(a);
  if (type !== typeOf(b)) return false;
  if (!PLAIN_TYPES.has(type)) return agree(wholeDigest, a, b);
  if (isDatedHash(a[0], a[1]) || isDatedHash(b[0], b[1])) return agree(fieldsDigest(0), a, b);
  const isUnordered = type === ValueType.hash || type === ValueType.set;
  // A copy mostly keeps the order, and that comparison is many times as fast.
  return haveSameElements(a, b) || (isUnordered && agree(unorderedDigest, a, b));
}

/**
 * Compares values that two servers have built from the same commands. Each deletes the fields that have expired by
 * `nowMs` in its own time, cuts a stream into its own blocks, notes its own clock for consumers, and may turn
 * a score of −0 into 0.
 */
export function haveSameHistory(a: Value, b: Value, nowMs: number): boolean {
  const type = typeOf(a);
  if (type !== typeOf(b)) return false;
  if (type === ValueType.stream) return haveSameElements(a, b) && agree(groupsDigest, a, b);
  if (type === ValueType.zset) return haveSameElements(a, b, withoutMinusZeros);
  return isDatedHash(a[0], a[1]) ? agree(fieldsDigest(nowMs), a, b) : areSameValues(a, b);
}

/** Covers all state, such as a stream's groups, as this build writes it. */
const wholeDigest: Digest = (keyspace, h) => createHash('sha256').update(payloadOf(keyspace, h)).digest('hex');

const unorderedDigest: Digest = (keyspace, h) => new DatasetDigest(keyspace).valueAlone(h);

const elementsOf = ([keyspace, h]: Value): Iterable<ByteSpan> => keyspace.values(keyspace.type(h)).elements(h);

/** Yields the scores and members of a sorted set in turn, with 0 for the score −0. */
const withoutMinusZeros = (value: Value): Iterable<ByteSpan> =>
  Iterator.from(elementsOf(value)).map((span, i) =>
    i % 2 === 0 && latin1Of(span.bytes, span.start, span.end) === '-0' ? { ...span, start: span.start + 1 } : span,
  );

/** Returns whether the values have the same elements in the same order. */
function haveSameElements(a: Value, b: Value, elements = elementsOf): boolean {
  const others = Iterator.from(elements(b));
  for (const { bytes, start, end } of elements(a)) {
    const other = others.next().value;
    if (other === undefined || compareBytes(bytes, start, end, other.bytes, other.start, other.end) !== 0) return false;
  }
  return others.next().done === true;
}

function digestOf(texts: Iterable<ByteSpan | string>): string {
  const hash = createHash('sha256');
  for (const text of texts) {
    if (typeof text === 'string') hash.update(`${text};`);
    else hash.update(`${text.end - text.start} `).update(text.bytes.subarray(text.start, text.end));
  }
  return hash.digest('hex');
}

/** Covers a hash's fields with their values and deadlines, in any order, except those that expire by `nowMs`. */
const fieldsDigest =
  (nowMs: number): Digest =>
  (keyspace, h) => {
    const hashes = hashesOf(keyspace);
    function* texts(): Generator<ByteSpan | string> {
      yield String(hashes.deadline());
      yield hashes.field();
      yield hashes.value();
    }
    let sum = 0n;
    for (hashes.walk(h); hashes.next();)
      if (hashes.deadline() === 0 || hashes.deadline() > nowMs) sum ^= BigInt(`0x${digestOf(texts())}`);
    return sum.toString(16);
  };

const groupsDigest: Digest = (keyspace, h) => digestOf(groupTexts(keyspace, h));
