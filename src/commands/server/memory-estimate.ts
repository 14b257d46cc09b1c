// Estimate of a key's memory, for MEMORY USAGE in scripts. The allocator's count depends on a node's history, such as
// the spare room that a loaded snapshot lacks.
//
// What must hold: only replicated facts count: lengths, numbers of elements, and their order. Scripts can store the
// result, so the figures here stay when the layout in memory changes.
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { newId } from '../stream/ids.ts';
import { streamsOf } from '../stream/values.ts';

const RECORD_BYTES = 32;
const DEADLINE_BYTES = 12;
const ROOT_BYTES = 64;
/** Bytes of a stream's root with the first node of its tree. */
const STREAM_ROOT_BYTES = 864;
/** Typical bytes of an element besides its texts, where a value is not packed. */
const ELEMENT_BYTES: ReadonlyMap<ValueType, number> = new Map([
  [ValueType.list, 2],
  [ValueType.set, 28],
  [ValueType.hash, 28],
  [ValueType.zset, 40],
  [ValueType.stream, 12],
]);
/** Steps for each text of a sampled element. */
const TEXT_STEPS = 20;

/** Counts the values of a stream's first entries. Entries mostly share the names of their fields. */
function entryBytes(context: CommandContext, key: Handle, entries: number): number {
  const cursor = streamsOf(context.keyspace).seek(key, newId(), false);
  let bytes = 0;
  for (let left = entries; left > 0; left--, cursor.next()) {
    context.steps += 2 * cursor.fields * TEXT_STEPS;
    for (let fields = cursor.fields; fields > 0; fields--) {
      cursor.nextText();
      const { valueStart, valueEnd } = cursor.nextText();
      bytes += valueEnd - valueStart;
    }
  }
  return bytes;
}

/** Counts the texts of a value's first elements. */
function textBytes(context: CommandContext, key: Handle, elements: number): number {
  const type = context.keyspace.type(key);
  if (type === ValueType.stream) return entryBytes(context, key, elements);
  const values = context.keyspace.values(type);
  let bytes = 0;
  let texts = 0;
  for (const { start, end } of values.elements(key)) {
    const isScore = type === ValueType.zset && texts % 2 === 0;
    if (!isScore) bytes += end - start;
    if (++texts === elements * values.partsOfElement) break;
  }
  context.steps += texts * TEXT_STEPS;
  return bytes;
}

function rootedBytes(context: CommandContext, key: Handle, samples: number): number {
  const type = context.keyspace.type(key);
  const count = context.keyspace.values(type).count(key);
  const rootBytes = type === ValueType.stream ? STREAM_ROOT_BYTES : ROOT_BYTES;
  if (count === 0) return rootBytes;
  const elementBytes = ELEMENT_BYTES.get(type) ?? context.keyspace.values(type).elementBytes;
  // A sample says little about other types: each of a Bloom filter's few elements is larger than the last.
  if (elementBytes === undefined) return rootBytes + textBytes(context, key, count);
  const sampled = samples === 0 ? count : Math.min(samples, count);
  return rootBytes + Math.round(count * (elementBytes + textBytes(context, key, sampled) / sampled));
}

/** Extrapolates from the first `samples` elements (0: all), and adds the steps for them to the context. */
export function estimateBytes(context: CommandContext, key: Handle, samples: number): number {
  const { keyspace } = context;
  const recordBytes = RECORD_BYTES + keyspace.keyLength(key) + (keyspace.expiryMs(key) < 0 ? 0 : DEADLINE_BYTES);
  return recordBytes + (keyspace.packedLength(key) ?? rootedBytes(context, key, samples));
}
