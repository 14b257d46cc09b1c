// Reads the values of a field from a hash or a JSON document. Both give packed JSON values; a hash's are strings.
import { type ByteWriter } from '../../../../base/byte-writer.ts';
import { latin1Of } from '../../../../base/latin1.ts';
import { MiB } from '../../../../base/limits.ts';
import { hashesOf } from '../../../../commands/hash/values.ts';
import type { Keyspace } from '../../../../store/keyspace/keyspace.ts';
import type { ByteSpan, Handle } from '../../../../store/keyspace/types.ts';
import { documentsOf } from '../../../json/machine/documents.ts';
import { JsonError } from '../../../json/machine/errors.ts';
import { Matches } from '../../../json/machine/matches.ts';
import { Meter } from '../../../json/machine/meter.ts';
import { CONTAINER_HEAD_BYTES, endOf, Kind, kindAt, putText, textAt } from '../../../json/machine/packed.ts';
import type { Path } from '../../../json/machine/path.ts';
import type { Source } from '../../machine/schema.ts';
import type { Pace } from '../pace.ts';

/** Reason why a document is left out of its index, in FT.INFO. */
export class Unfit extends Error {}

/** Most bytes in the indexed fields of one document, which are copied at once. */
export const INDEXED_BYTES_MAX = 15 * MiB;
/** Most work for all paths in one document, which can't pause: enough to visit half a million values. */
const PATH_TICKS_MAX = 16_000_000;
const TICKS_PER_UNIT = 4;

const matches = new Matches();

/** State of the keys, at the log's time. */
export interface Data {
  readonly keyspace: Keyspace;
  readonly timeMs: number;
}

/** Returns a hash's field unless it has expired. The span is valid until the next use of a hash. */
export function fieldOf({ keyspace, timeMs }: Data, key: Handle, field: Uint8Array): ByteSpan | undefined {
  const hashes = hashesOf(keyspace);
  const span = hashes.find(key, field, 0, field.length);
  const deadlineMs = hashes.foundDeadline();
  return deadlineMs !== 0 && deadlineMs < timeMs ? undefined : span;
}

/** Returns the meter for reading one document. */
export function documentMeter(pace: Pace): Meter {
  let left = PATH_TICKS_MAX;
  return new Meter((ticks) => {
    pace.spend(ticks / TICKS_PER_UNIT);
    return (left -= ticks) >= 0;
  });
}

/** Returns the matches of a path in a document, which are valid until the next call. Throws Unfit. */
export function matchesOf(
  { keyspace }: Data,
  key: Handle,
  path: Path,
  meter: Meter,
): [bytes: Uint8Array, found: Matches] {
  const document = documentsOf(keyspace).open(key);
  try {
    return [document.bytes, matches.find(document, path, meter)];
  } catch (thrown) {
    throw thrown instanceof JsonError ? new Unfit('the paths take too much work') : thrown;
  }
}

function checkRoom(out: ByteWriter, bytes: number): void {
  if (out.length + bytes > INDEXED_BYTES_MAX)
    throw new Unfit(`the indexed fields exceed ${INDEXED_BYTES_MAX / MiB} MiB`);
}

/** Appends the values to `out`. Throws Unfit. */
export function readValues(data: Data, key: Handle, { field, path }: Source, out: ByteWriter, meter: Meter): void {
  if (path === undefined) {
    const span = fieldOf(data, key, field);
    if (span === undefined) return;
    checkRoom(out, span.end - span.start);
    return putText(out, Kind.string, span.bytes, span.start, span.end);
  }
  const [bytes, found] = matchesOf(data, key, path, meter);
  for (let entry = found.first; entry < found.end; entry++) {
    const at = found.at(entry);
    checkRoom(out, endOf(bytes, at) - at);
    if (kindAt(bytes, at) !== Kind.null) out.put(bytes, at, endOf(bytes, at));
  }
}

/** Returns the first scalar from `from` on, also inside arrays; `end` if there is none. Throws Unfit for an object. */
export function scalarFrom(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  while (at < end) {
    const kind = kindAt(bytes, at);
    if (kind === Kind.object) throw new Unfit('it is an object');
    if (kind !== Kind.array && kind !== Kind.null) break;
    at += kind === Kind.array ? CONTAINER_HEAD_BYTES : 1;
  }
  return at;
}

/** Returns a string's or a number's bytes as latin1, or the literal of a boolean. */
export function scalarText(bytes: Uint8Array, at: number): string {
  const kind = kindAt(bytes, at);
  return kind >= Kind.number ? latin1Of(bytes, textAt(bytes, at), endOf(bytes, at)) : String(kind === Kind.true);
}
