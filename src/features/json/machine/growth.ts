// Bounds on the growth of JSON documents.
import { RECORD_WORK_MAX } from '../../../base/limits.ts';
import { indexesOf } from '../../../commands/definitions.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { roundingBytes } from '../../../commands/growth/sizes.ts';
import type { Args } from '../../../resp/args.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { TICKS_PER_STEP, TICKS_PER_UNIT } from './call.ts';
import { documentsOf, JSON_TYPE } from './documents.ts';
import { addsMember } from './edits.ts';
import { JsonError } from './errors.ts';
import { Matches } from './matches.ts';
import { Meter } from './meter.ts';
import { CONTAINER_HEAD_BYTES, DOCUMENT_BYTES_MAX } from './packed.ts';
import { LEGACY_ROOT, parsePath, type Path, PATH_BYTES_MAX, type PathSegment } from './path.ts';
import { COMMA, OPEN_ARRAY, OPEN_OBJECT } from './tokens.ts';

/** Longest text of a number that is computed or rounded, with its head. */
const NUMBER_BYTES_MAX = 32;
/** Copies of a document that a write has at once: the draft with its gap, the value that it makes, and the old block. */
const COPIES = 4;

const matches = new Matches();

/** Returns the path at argument `i`; undefined if the command will refuse it. */
export function pathAt(args: Args, i: number): Path | undefined {
  try {
    return args.length(i) > PATH_BYTES_MAX ? undefined : parsePath(args.latin1(i));
  } catch (thrown) {
    if (!(thrown instanceof JsonError)) throw thrown;
    return undefined;
  }
}

/** Returns a meter that allows the work of one record. */
export function recordMeter(gauge: Gauge): Meter {
  let left = RECORD_WORK_MAX * TICKS_PER_UNIT;
  return new Meter((ticks) => {
    gauge.visit(ticks / TICKS_PER_STEP);
    return (left -= ticks) >= 0;
  });
}

/** Returns the most packed bytes of the JSON texts at arguments [from, to). `isRounded`: FPHA rewrites numbers. */
function packedBytes({ bytes, starts, ends }: Args, from: number, to: number, isRounded: boolean): number {
  let total = 0;
  for (let i = from; i < to; i++) {
    // A text of 31 bytes or more has three more for its length.
    total += Math.ceil(1.1 * (ends[i]! - starts[i]!)) + NUMBER_BYTES_MAX;
    for (let at = starts[i]!; at < ends[i]!; at++) {
      const byte = bytes[at]!;
      if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) total += CONTAINER_HEAD_BYTES;
      if (isRounded && (byte === COMMA || byte === OPEN_ARRAY)) total += NUMBER_BYTES_MAX;
    }
  }
  return total;
}

const isSingular = (segment: PathSegment): boolean =>
  (segment.kind === 'members' && segment.names.length === 1) ||
  (segment.kind === 'elements' && segment.indexes.length === 1);

/** Returns the most places that a write changes. Reads the document only for a path that may have several. */
function placesOf(gauge: Gauge, key: Handle, path: Path, meter: Meter): number {
  const { segments } = path;
  if (segments.every(isSingular)) return 1;
  if (key === 0) return 0;
  try {
    const count = addsMember(path) ? segments.length - 1 : segments.length;
    return matches.find(documentsOf(gauge.keyspace).open(key), path, meter, count).count;
  } catch (thrown) {
    if (!(thrown instanceof JsonError)) throw thrown;
    return DOCUMENT_BYTES_MAX;
  } finally {
    matches.clear();
  }
}

/** Bounds putting the texts at arguments [from, to) at so many places of the document at argument `i`. */
function putting(gauge: Gauge, i: number, from: number, to: number, places: number, isRounded = false): number {
  const { args, keyspace } = gauge;
  const key = gauge.findOf(JSON_TYPE, i);
  const before = key === 0 ? 0 : keyspace.packedLength(key)!;
  // The path may end in the name of a new member.
  const placeBytes = packedBytes(args, from, to, isRounded) + args.length(i + 1);
  const added = Math.min(places * placeBytes, DOCUMENT_BYTES_MAX);
  gauge.borrow(COPIES * (before + added));
  const indexed = indexesOf(gauge)?.ofArguments(
    gauge,
    JSON_TYPE,
    i,
    from,
    to,
    Math.min(places, added / placeBytes + 1),
  );
  // The texts themselves are carried.
  return Math.max(0, added - (args.end(to - 1) - args.start(from))) + roundingBytes(before + added) + (indexed ?? 0);
}

function atPath(gauge: Gauge, path: Path | undefined, from: number, to: number, isRounded = false): number {
  if (path === undefined) return 0;
  return putting(gauge, 1, from, to, placesOf(gauge, gauge.findOf(JSON_TYPE, 1), path, recordMeter(gauge)), isRounded);
}

/** Bounds a write of the value at argument 3. Only JSON.SET with FPHA has more than five arguments. */
export const puttingValue = (gauge: Gauge): number => atPath(gauge, pathAt(gauge.args, 2), 3, 4, gauge.args.count > 5);

/** Returns the bound for a write of the values from this argument on. */
export const puttingValuesFrom =
  (from: number) =>
  (gauge: Gauge): number =>
    atPath(gauge, pathAt(gauge.args, 2), from, gauge.args.count);

export function appendingText(gauge: Gauge): number {
  const { args } = gauge;
  return atPath(gauge, args.count === 4 ? pathAt(args, 2) : LEGACY_ROOT, args.count - 1, args.count);
}

/** Bounds JSON.MSET. A path may find any number of places in a document that an earlier triple has changed. */
export function puttingMany(gauge: Gauge): number {
  const { args } = gauge;
  const changed = new Set<string>();
  const meter = recordMeter(gauge);
  let bytes = 0;
  for (let i = 1; i + 2 < args.count; i += 3) {
    const [name, path] = [args.latin1(i), pathAt(args, i + 1)];
    if (path === undefined) return 0;
    const isUnknown = changed.has(name) && !path.segments.every(isSingular);
    const places = isUnknown ? DOCUMENT_BYTES_MAX : placesOf(gauge, gauge.findOf(JSON_TYPE, i), path, meter);
    bytes += putting(gauge, i, i + 2, i + 3, places);
    changed.add(name);
  }
  return bytes;
}
