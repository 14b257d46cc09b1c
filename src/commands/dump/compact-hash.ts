// Reads the compact hashes in payloads of Redis 8.10. In a file such a hash names a template with its fields
// (src/commands/hash/templates.ts); a payload carries the fields itself.
//
// Layout: the type, the form of the fields (0: a listpack; 1: a count and strings), the fields, and the values: a
// listpack whose first entry is a number without meaning here, or strings.
//
// What must hold: RESTORE runs this code, so it keeps no object for each field on the JavaScript heap.
import { StringSpan } from '../../base/string-span.ts';
import { type Old, TODAY } from '../../old/old.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { isValkeyVersion, TEMPLATES_VERSION } from '../../store/rdb/format.ts';
import { EndOfInput, RdbInput } from '../../store/rdb/input.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { endPayload, FOOTER_BYTES, payloadVersion } from '../../store/rdb/payload-footer.ts';
import { RdbHash } from '../hash/hashes.ts';

export const Compact = { packed: 29, oneByOne: 31 } as const;
export const FIELDS_PACKED = 0;

/** Cursor over fields or values. A span is valid until the next is read. */
interface Strings {
  readonly count: number;
  next(): ByteSpan;
}

/**
 * Returns the type and value of a payload, without its footer. A compact hash becomes a plain one. A damaged one stays as
 * it is, and its reader then refuses the type.
 */
export function plainValueOf(payload: Uint8Array, old: Old = TODAY): Uint8Array {
  const value = payload.subarray(0, -FOOTER_BYTES);
  const version = payloadVersion(payload, payload.length);
  const isCompact = value[0] === Compact.packed || value[0] === Compact.oneByOne;
  if (!isCompact || version < TEMPLATES_VERSION || isValkeyVersion(version)) return value;
  try {
    return plainHashOf(value, old) ?? value;
  } catch (thrown) {
    if (thrown instanceof EndOfInput || thrown instanceof RdbError) return value;
    throw thrown;
  }
}

/** Returns undefined for an unknown layout. */
function plainHashOf(value: Uint8Array, old: Old): Uint8Array | undefined {
  const fields = fieldsIn(inputOf(value, old));
  const input = inputOf(value, old);
  // The values lie behind all fields.
  const skipped = fieldsIn(input);
  if (fields === undefined || skipped === undefined || fields.count === 0) return undefined;
  for (let left = skipped.count; left > 0; left--) skipped.next();
  const isPacked = value[0] === Compact.packed;
  const values = isPacked ? packedStrings(input) : plainStrings(input, fields.count);
  if (values?.count !== fields.count + (isPacked ? 1 : 0)) return undefined;
  if (isPacked) values.next();
  const output = RdbOutput.forPayload();
  output.byte(RdbHash.elements);
  output.length(fields.count);
  for (let i = 0; i < 2 * fields.count; i++) {
    const { bytes, start, end } = (i % 2 === 0 ? fields : values).next();
    output.string(bytes, start, end);
  }
  if (input.left > 0) return undefined;
  endPayload(output);
  return Buffer.concat(output.ready).subarray(0, -FOOTER_BYTES);
}

/** Returns an input that stands behind the type. */
function inputOf(value: Uint8Array, old: Old): RdbInput {
  const input = new RdbInput(false, old);
  input.add(value.subarray(1));
  input.begin();
  return input;
}

const fieldsIn = (input: RdbInput): Strings | undefined =>
  input.byte() === FIELDS_PACKED ? packedStrings(input) : plainStrings(input, input.length());

function plainStrings(input: RdbInput, count: number): Strings {
  const span = new StringSpan();
  const next = (): ByteSpan => {
    input.string(span);
    return span;
  };
  return { count, next };
}

function packedStrings(input: RdbInput): Strings | undefined {
  const span = new StringSpan();
  input.listpack(span);
  const { bytes, start, end } = span;
  if (!isListpack(bytes, start, end)) return undefined;
  const list = new Listpack();
  list.open(bytes, start, end - start);
  let p = 0;
  const next = (): ByteSpan => {
    p = p === 0 ? list.first() : list.next(p);
    list.read(p);
    return { bytes: list.valueBytes, start: list.valueStart, end: list.valueEnd };
  };
  return { count: list.count, next };
}
