// Reads what a result shows of its document.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { hashesOf } from '../../../commands/hash/values.ts';
import { formatGeneral, notFinite } from '../../../commands/lua/numbers.ts';
import type { ByteSpan, Handle } from '../../../store/keyspace/types.ts';
import { JsonError } from '../../json/machine/errors.ts';
import { type Meter, UNMETERED } from '../../json/machine/meter.ts';
import { endOf, Kind, kindAt, textAt } from '../../json/machine/packed.ts';
import { Printer } from '../../json/machine/print.ts';
import { type Source, sourceOf } from '../machine/schema.ts';
import { SearchError, shown } from '../machine/arg-reader.ts';
import type { Index } from './index/index.ts';
import { documentMeter, fieldOf, matchesOf, Unfit } from './index/values.ts';

const WHOLE_DOCUMENT = sourceOf('$', true);
const printed = new ByteWriter();

/** Returns a number as Redis's search writes it. */
export function numberText(value: number): string {
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return String(BigInt(value));
  return Number.isNaN(value) ? 'nan' : (notFinite(value) ?? formatGeneral(value, 12, false));
}

function jsonAt(index: Index, key: Handle, { path }: Source, givesArrays: boolean, meter: Meter): ByteSpan | undefined {
  const [bytes, found] = matchesOf(index.data, key, path!, meter);
  if (found.count === 0) return undefined;
  const printer = new Printer(printed.clear(), UNMETERED);
  const at = found.at(found.first);
  const kind = kindAt(bytes, at);
  if (givesArrays) printer.matches(bytes, found);
  else if (kind >= Kind.array || path!.segments.length === 0) printer.value(bytes, at);
  else if (kind >= Kind.number) return { bytes, start: textAt(bytes, at), end: endOf(bytes, at) };
  else if (kind === Kind.null) return undefined;
  else printed.latin1(kind === Kind.true ? '1' : '0');
  index.store.pace.spend(printed.length);
  return { bytes: printed.bytes, start: 0, end: printed.length };
}

/** Returns a hash's field, or a path's first match with a string unquoted. The span is valid until the next call. */
export function storedValue(
  index: Index,
  key: Handle,
  source: Source,
  givesArrays = false,
  meter = documentMeter(index.store.pace),
): ByteSpan | undefined {
  try {
    return index.schema.isJson
      ? jsonAt(index, key, source, givesArrays, meter)
      : fieldOf(index.data, key, source.field);
  } catch (thrown) {
    if (!(thrown instanceof Unfit || thrown instanceof JsonError)) throw thrown;
    throw new SearchError(
      `ERR ${shown(source.identifier)} of ${shown(index.data.keyspace.keyText(key))}: ${thrown.message}`,
    );
  }
}

export const textOf = ({ bytes, start, end }: ByteSpan): string => latin1Of(bytes, start, end);

/** Visits all fields of a hash, or a JSON document under the name `$`. */
export function eachValue(
  index: Index,
  key: Handle,
  givesArrays: boolean,
  visit: (name: string, value: ByteSpan) => void,
): void {
  if (index.schema.isJson) return visit('$', storedValue(index, key, WHOLE_DOCUMENT, givesArrays)!);
  const { keyspace, timeMs } = index.data;
  const hashes = hashesOf(keyspace);
  for (hashes.walk(key); hashes.next();)
    if (hashes.deadline() === 0 || hashes.deadline() >= timeMs) visit(textOf(hashes.field()), hashes.value());
}
