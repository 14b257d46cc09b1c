// Cuts a value into parts (part.ts). The keyspace must not change until the last one is taken.
import { assert } from '../../base/assert.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import { hashesOf } from '../hash/values.ts';
import { streamParts } from '../stream/parts.ts';
import { streamsOf } from '../stream/values.ts';
import { stringsOf } from '../string/values.ts';
import { zsetsOf } from '../zset/values.ts';
import { copyOf, type ValuePart, partsFrom } from './part.ts';

type Cutter = (keyspace: Keyspace, h: Handle, partBytes: number) => Iterable<ValuePart>;

function* stringParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  let at = start;
  do yield ['APPEND', bytes.slice(at, Math.min(end, (at += partBytes)))];
  while (at < end);
}

function* elementsOf(keyspace: Keyspace, h: Handle): Generator<ValuePart> {
  const values = keyspace.values(keyspace.type(h));
  let element: Uint8Array[] = [];
  for (const span of values.elements(h)) {
    if (element.push(copyOf(span)) < values.partsOfElement) continue;
    yield element;
    element = [];
  }
}

const addedBy =
  (verb: string): Cutter =>
  (keyspace, h, partBytes) =>
    partsFrom([verb], elementsOf(keyspace, h), partBytes);

function* deadlinesOf(keyspace: Keyspace, h: Handle): Generator<ValuePart> {
  const hashes = hashesOf(keyspace);
  if (!hashes.hasDeadlines(h)) return;
  for (hashes.walk(h); hashes.next();) if (hashes.deadline() !== 0) yield [copyOf(hashes.field()), hashes.deadline()];
}

function* hashParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  yield* addedBy('HSET')(keyspace, h, partBytes);
  yield* partsFrom(['DEADLINES'], deadlinesOf(keyspace, h), partBytes);
}

/** ZADD takes −0 for no change of 0, so each member gets another score first. */
function* minusZerosOf(keyspace: Keyspace, h: Handle): Generator<ValuePart> {
  for (const member of zsetsOf(keyspace).minusZeros(h)) yield [1, copyOf(member), '-0', copyOf(member)];
}

/** The first members arrive in a listpack, which turns −0 into 0. Such scores are set again once the value is a tree. */
function* zsetParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  yield* addedBy('ZADD')(keyspace, h, partBytes);
  yield* partsFrom(['ZADD'], minusZerosOf(keyspace, h), partBytes);
}

/** Cutters of Redis's own types, some of which need several verbs. Other types cut themselves (TypeValues.parts). */
const CUTTERS = new Map<ValueType, Cutter>([
  [ValueType.string, stringParts],
  [ValueType.list, addedBy('RPUSH')],
  [ValueType.set, addedBy('SADD')],
  [ValueType.zset, zsetParts],
  [ValueType.hash, hashParts],
  [ValueType.stream, (keyspace, h, partBytes) => streamParts(streamsOf(keyspace), h, partBytes)],
]);

function* declaredParts(keyspace: Keyspace, h: Handle, partBytes: number): Generator<ValuePart> {
  const { name, partCommand, type } = keyspace.definition(h);
  const parts = keyspace.values(type).parts?.(h, partBytes);
  assert(partCommand !== undefined && parts !== undefined, () => `the type ${name} has parts`);
  for (const words of parts) yield [partCommand, ...words];
}

/** Returns false if the value can only travel whole. */
export const hasParts = (keyspace: Keyspace, h: Handle): boolean =>
  CUTTERS.has(keyspace.type(h)) || keyspace.definition(h).partCommand !== undefined;

export const partsOf: Cutter = (keyspace, h, partBytes) =>
  (CUTTERS.get(keyspace.type(h)) ?? declaredParts)(keyspace, h, partBytes);
