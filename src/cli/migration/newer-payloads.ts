// Translates RESTORE payloads of Redis 8.10. Those that an older version could have written get its footer. A compact
// hash becomes commands that create it.
//
// Compact hash: its type, the form of its fields (0: a listpack; 1: a count and strings), the fields, and the values: a
// listpack whose first entry is a number without meaning here, or strings.
import { copyBytes } from '../../base/bytes.ts';
import { Crc64 } from '../../base/crc64.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Arg } from '../../client/resp-client.ts';
import { RdbHash } from '../../commands/hash/hashes.ts';
import type { Args } from '../../resp/args.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { CHECKSUM_BYTES, COPY_BYTES, PAYLOAD_VERSION_KNOWN, VALKEY_VERSION_KNOWN } from '../../store/rdb/format.ts';
import { EndOfInput, RdbInput } from '../../store/rdb/input.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import { endPayload, FOOTER_BYTES, payloadVersion } from '../../store/rdb/payload-footer.ts';

const Compact = { packed: 29, oneByOne: 31 } as const;
const FIELDS_PACKED = 0;

/** Syntax: RESTORE key ttl payload [options]. Returns undefined if the payload can stay as it is. */
export function restoreInstead(args: Args): Arg[][] | undefined {
  const end = args.end(3);
  if (args.length(3) <= FOOTER_BYTES) return undefined;
  const version = payloadVersion(args.bytes, end);
  if (version <= PAYLOAD_VERSION_KNOWN || version === VALKEY_VERSION_KNOWN) return undefined;
  const value = copyBytes(args.bytes, args.start(3), end - FOOTER_BYTES);
  const options = Array.from({ length: args.count - 4 }, (_, i) => args.copy(4 + i));
  if (value[0] !== Compact.packed && value[0] !== Compact.oneByOne)
    return [['RESTORE', args.copy(1), args.copy(2), withFooter(value), ...options]];
  const pairs = pairsOf(value);
  if (pairs === undefined) return undefined;
  const isAbsolute = options.some((option) => Buffer.from(option).toString('latin1').toUpperCase() === 'ABSTTL');
  const deadline = args.is(2, '0') ? [] : [[isAbsolute ? 'PEXPIREAT' : 'PEXPIRE', args.copy(1), args.copy(2)]];
  return [['DEL', args.copy(1)], ['HSET', args.copy(1), ...pairs], ...deadline];
}

/** Returns the type and value of a payload, without its footer. A compact hash becomes a plain one. */
export function plainValueOf(payload: Uint8Array): Uint8Array {
  const value = payload.subarray(0, -FOOTER_BYTES);
  const version = payloadVersion(payload, payload.length);
  const isNewer = version > PAYLOAD_VERSION_KNOWN && version !== VALKEY_VERSION_KNOWN;
  const pairs = isNewer && (value[0] === Compact.packed || value[0] === Compact.oneByOne) ? pairsOf(value) : undefined;
  if (pairs === undefined) return value;
  const output = new RdbOutput(2 * COPY_BYTES);
  output.byte(RdbHash.elements);
  output.length(pairs.length / 2);
  for (const each of pairs) output.string(each, 0, each.length);
  endPayload(output);
  return Buffer.concat(output.ready).subarray(0, -FOOTER_BYTES);
}

function withFooter(value: Uint8Array): Uint8Array {
  const payload = new Uint8Array(value.length + FOOTER_BYTES);
  payload.set(value);
  payload[value.length] = PAYLOAD_VERSION_KNOWN;
  const crc = new Crc64();
  crc.update(payload, 0, payload.length - CHECKSUM_BYTES);
  crc.write(payload, payload.length - CHECKSUM_BYTES);
  return payload;
}

/** Undefined for an unknown layout. */
function pairsOf(value: Uint8Array): Uint8Array[] | undefined {
  const input = new RdbInput(false);
  input.add(value);
  input.begin();
  try {
    const type = input.byte();
    const fields = input.byte() === FIELDS_PACKED ? packedStrings(input) : strings(input, input.length());
    const values = type === Compact.packed ? packedStrings(input).slice(1) : strings(input, fields.length);
    if (fields.length === 0 || values.length !== fields.length || input.left > 0) return undefined;
    return fields.flatMap((field, i) => [field, values[i]!]);
  } catch (thrown) {
    // The unchanged command then goes to the cluster, whose error tells what is wrong.
    if (thrown instanceof EndOfInput || thrown instanceof RdbError) return undefined;
    throw thrown;
  }
}

function strings(input: RdbInput, count: number): Uint8Array[] {
  const found: Uint8Array[] = [];
  const span = new StringSpan();
  for (let left = count; left > 0; left--) {
    input.string(span);
    found.push(copyBytes(span.bytes, span.start, span.end));
  }
  return found;
}

function packedStrings(input: RdbInput): Uint8Array[] {
  const { bytes, start, end } = stringOf(input);
  if (!isListpack(bytes, start, end)) return [];
  const list = new Listpack();
  list.open(bytes, start, end - start);
  const found: Uint8Array[] = [];
  for (let p = list.first(); p !== 0; p = list.next(p)) {
    list.read(p);
    found.push(copyBytes(list.valueBytes, list.valueStart, list.valueEnd));
  }
  return found;
}

function stringOf(input: RdbInput): StringSpan {
  const span = new StringSpan();
  input.string(span);
  return span;
}
