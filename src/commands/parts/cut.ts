// Cuts a value into parts (part.ts). Unless the value is pinned, the keyspace must not change until the last is taken.
//
// What must hold: a cutter holds no cursor, and no handle but the key's, across a yield. Those of a pinned value are
// valid for one slice only.
import { assert, must } from '../../base/assert.ts';
import { KiB } from '../../base/limits.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type ByteSpan, Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { hashesOf } from '../hash/values.ts';
import { listsOf } from '../list/values.ts';
import { setsOf } from '../set/values.ts';
import { streamParts } from '../stream/parts.ts';
import { streamsOf } from '../stream/values.ts';
import { stringsOf } from '../string/values.ts';
import { zsetsOf } from '../zset/values.ts';
import { copyOf, partsFrom, PAUSE, type ValuePart } from './part.ts';

type Cutter = (keyspace: Keyspace, h: Handle, partBytes: number) => Iterable<ValuePart>;

/** Parts grow from this size on, since code that is not compiled yet is ten times as slow. */
const FIRST_PART_BYTES = 32 * KiB;
const MINUS_ZERO = Buffer.from('-0', 'latin1');

function* stringParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const strings = stringsOf(keyspace);
  const length = strings.length(h);
  let at = 0;
  do yield ['APPEND', copyOf(strings.range(h, at, Math.min(length, (at += partBytes))))];
  while (at < length);
}

/** Yields copies of the spans, `size` for each element. */
function* grouped(spans: Iterable<ByteSpan>, size: number): Generator<readonly Uint8Array[]> {
  let element: Uint8Array[] = [];
  for (const span of spans) {
    if (element.push(copyOf(span)) < size) continue;
    yield element;
    element = [];
  }
}

/**
 * Yields the parts for the elements at positions [from, to). `elementsFrom` is called anew for each part, and yields
 * the arguments of every element from that position on, which may be none.
 */
function* byPosition(
  verb: string,
  [from, to]: readonly [number, number],
  partBytes: number,
  elementsFrom: (position: number) => Iterable<ValuePart>,
): Generator<ValuePart> {
  let position = from;
  function* counted(): Generator<ValuePart> {
    for (const element of elementsFrom(position)) {
      position++;
      yield element;
      if (position === to) return;
    }
  }
  for (let bytes = FIRST_PART_BYTES; position < to; bytes *= 2) {
    const [part] = partsFrom([verb], counted(), Math.min(bytes, partBytes));
    yield must(part, 'a value has as many elements as it counts');
  }
}

function listParts(keyspace: Keyspace, h: Handle, partBytes: number): Iterable<ValuePart> {
  function* elements(): Generator<ValuePart> {
    for (const copy of listsOf(keyspace).copies(h)) yield [copy];
  }
  return partsFrom(['RPUSH'], elements(), partBytes);
}

function setParts(keyspace: Keyspace, h: Handle, partBytes: number): Iterable<ValuePart> {
  const sets = setsOf(keyspace);
  return byPosition('SADD', [0, sets.count(h)], partBytes, (from) => grouped(sets.elements(h, from), 1));
}

function* hashParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const hashes = hashesOf(keyspace);
  const all = [0, hashes.count(h)] as const;
  yield* byPosition('HSET', all, partBytes, (from) => grouped(hashes.elements(h, from), 2));
  if (!hashes.hasDeadlines(h)) return;
  yield* byPosition('DEADLINES', all, partBytes, function* (from) {
    for (hashes.walk(h, from); hashes.next();)
      yield hashes.deadline() === 0 ? PAUSE : [copyOf(hashes.field()), hashes.deadline()];
  });
}

/** The first members arrive in a listpack, which turns −0 into 0. Such scores are set again once the value is a tree. */
function* zsetParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const zsets = zsetsOf(keyspace);
  const isMinusZero = (score: Uint8Array): boolean => score.length === 2 && MINUS_ZERO.equals(score);
  const ranks: [number, number] = [Infinity, 0];
  yield* byPosition('ZADD', [0, zsets.count(h)], partBytes, function* (from) {
    let rank = from;
    for (const element of grouped(zsets.elements(h, from), 2)) {
      if (isMinusZero(element[0]!)) [ranks[0], ranks[1]] = [Math.min(ranks[0], rank), rank + 1];
      rank++;
      yield element;
    }
  });
  if (keyspace.encoding(h) === Encoding.listpack) return;
  yield* byPosition('ZADD', ranks, partBytes, function* (from) {
    // ZADD takes −0 for no change of 0, so each member gets another score first.
    for (const [score, member] of grouped(zsets.elements(h, from), 2))
      yield isMinusZero(score!) ? [1, member!, '-0', member!] : PAUSE;
  });
}

/** Cutters of Redis's own types, some of which need several verbs. Other types cut themselves (TypeValues.parts). */
const CUTTERS = new Map<ValueType, Cutter>([
  [ValueType.string, stringParts],
  [ValueType.list, listParts],
  [ValueType.set, setParts],
  [ValueType.zset, zsetParts],
  [ValueType.hash, hashParts],
  [ValueType.stream, (keyspace, h, partBytes) => streamParts(streamsOf(keyspace), h, partBytes)],
]);

function* declaredParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const { name, partCommand, type } = keyspace.definition(h);
  const parts = keyspace.values(type).parts?.(h, partBytes);
  assert(partCommand !== undefined && parts !== undefined, () => `the type ${name} has parts`);
  for (const args of parts) yield [partCommand, ...args];
}

/** Returns false if the value can only travel whole. */
export const hasParts = (keyspace: Keyspace, h: Handle): boolean =>
  CUTTERS.has(keyspace.type(h)) || keyspace.definition(h).partCommand !== undefined;

/** Some of the parts may be PAUSE. */
export const partsOf: Cutter = (keyspace, h, partBytes) =>
  (CUTTERS.get(keyspace.type(h)) ?? declaredParts)(keyspace, h, partBytes);
