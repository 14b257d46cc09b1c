// Commands that change JSON documents. Each changes all that it should, or nothing.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { formatDouble17 } from '../../../base/double.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { MiB } from '../../../base/limits.ts';
import { eventThenDel } from '../../../commands/effects/events.ts';
import { asSent, byHandler, argList } from '../../../commands/effects/propagation.ts';
import { Errors, wrongArity } from '../../../commands/errors.ts';
import type { Growth } from '../../../commands/growth/gauge.ts';
import { type CommandSpec, family } from '../../../commands/spec.ts';
import { type Args, parseInteger64 } from '../../../resp/args.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { ARRAY, BOOLEAN, type Call, handlerOf, isWanted, JSON_FAMILY, NUMBER, STRING, type Wanted } from './call.ts';
import { checkDepth, editEach, outermost, payForStore, put, type Replacement, save, store } from './edits.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { FLOAT_TYPES, type FloatType } from './floats.ts';
import { appendingText, puttingMany, puttingValue, puttingValuesFrom } from './growth.ts';
import { merge } from './merge.ts';
import { Ticks } from './meter.ts';
import { narrowArrays } from './narrow.ts';
import {
  CONTAINER_HEAD_BYTES,
  countAt,
  DOCUMENT_BYTES_MAX,
  elementAt,
  endOf,
  integerAt,
  isContainer,
  Kind,
  kindAt,
  numberAt,
  putContainer,
  putNumber,
  putTextHead,
  textAt,
} from './packed.ts';
import { LEGACY_ROOT, type Path, ROOT, rootOf } from './path.ts';
import { isPortable, portably } from './portable.ts';
import { COMMA } from './tokens.ts';

/** Most bytes of all documents that one JSON.MSET changes: it keeps their copies until all are ready. */
const MSET_BYTES_MAX = 512 * MiB;
const NOTHING = new Uint8Array(0);

/** True if all paths name the root: the one at argument 2, and every `step`th after it. */
function namesOnlyRoots(args: Args, step = args.count): boolean {
  for (let i = 2; i < args.count; i += step)
    if (args.length(i) > 1 || rootOf(args.latin1(i)) === undefined) return false;
  return true;
}

const keyAt = (call: Call, i: number): Handle => call.checked(call.context.lookupWrite(i));

/** Returns whether the document has changed. */
function putBelowRoot(call: Call, key: Handle, path: Path, replacement: Replacement): boolean {
  if (key === 0) throw new JsonError(JsonErrors.notRoot);
  put(call, call.documents.open(key), path, replacement);
  save(call, key);
  return call.draft.isChanged;
}

/** Stores a whole document. The old one, which may be cold, is not read. */
function putRoot(call: Call, key: Handle, packed: Uint8Array): void {
  payForStore(call, key, packed);
  store(call, 1, key, packed);
}

function set(call: Call): void {
  const { args, old, reply } = call.context;
  let [nx, xx] = [false, false];
  let type: FloatType | undefined;
  for (let i = 4; i < args.count; i++) {
    if (args.is(i, 'NX') && !nx && !xx) nx = true;
    else if (args.is(i, 'XX') && !nx && !xx) xx = true;
    else if (args.is(i, 'FPHA') && ++i < args.count && !old.jsonSetLacksFpha) {
      type = FLOAT_TYPES.find((each) => args.is(i, each));
      if (type === undefined) throw new JsonError('ERR invalid FPHA type');
    } else throw new JsonError(Errors.syntax);
  }
  let value = call.valuesAt(3);
  if (type !== undefined) {
    narrowArrays(value, type, call.rounded, call.meter);
    value = call.rounded.view();
  }
  const [path, key] = [call.pathAt(2), keyAt(call, 1)];
  const isBarred = (exists: boolean): boolean => (exists ? nx : xx);
  if (path.segments.length > 0) {
    const isChanged = putBelowRoot(call, key, path, (present) => (isBarred(present !== undefined) ? undefined : value));
    return isChanged ? reply.ok() : reply.null();
  }
  if (isBarred(key !== 0)) return reply.null();
  putRoot(call, key, value);
  reply.ok();
}

function mergeAtPath(call: Call): void {
  const patch = { bytes: call.valuesAt(3), at: 0 };
  const [path, key] = [call.pathAt(2), keyAt(call, 1)];
  const merged: Replacement = (old) => {
    if (kindAt(patch.bytes, 0) === Kind.null) return null;
    merge(old, patch, call.made.clear(), call.documents.hasher, call.meter);
    if (call.made.length > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
    return call.made.view();
  };
  if (path.segments.length > 0) putBelowRoot(call, key, path, merged);
  else putRoot(call, key, merged(key === 0 ? undefined : call.documents.open(key)) ?? Uint8Array.of(Kind.null));
  call.context.reply.ok();
}

function setMany(call: Call): void {
  const { context, draft, meter } = call;
  const { args } = context;
  if (args.count % 3 !== 1) throw new JsonError(wrongArity('json.mset'));
  const copies = new ByteWriter();
  /** Newest copy of each document, and an argument with its key. */
  const changed = new Map<string, { readonly i: number; readonly at: number }>();
  for (let i = 1; i < args.count; i += 3) {
    meter.spend(64 * Ticks.value + args.length(i) * Ticks.text);
    const [name, key, path] = [args.latin1(i), keyAt(call, i), call.pathAt(i + 1)];
    let packed = call.valuesAt(i + 2);
    if (path.segments.length > 0) {
      const [earlier, value] = [changed.get(name), packed];
      if (earlier === undefined && key === 0) throw new JsonError(JsonErrors.notRoot);
      put(call, earlier ? { bytes: copies.bytes, at: earlier.at } : call.documents.open(key), path, () => value);
      packed = draft.close();
    }
    payForStore(call, key, packed);
    if (copies.length + packed.length > MSET_BYTES_MAX)
      throw new JsonError(`LIMIT JSON.MSET may change ${MSET_BYTES_MAX / MiB} MiB of documents`);
    changed.set(name, { i, at: copies.length });
    copies.put(packed);
  }
  for (const { i, at } of changed.values())
    store(call, i, keyAt(call, i), copies.bytes.subarray(at, endOf(copies.bytes, at)));
  const { effects } = context;
  if (effects !== undefined)
    for (let i = 1; i < args.count; i += 3)
      effects.add(context, ['JSON.SET', args.view(i), ...argList(args, i + 1, i + 3)]);
  context.reply.ok();
}

/** Copies the first key's document into the draft, and finds the path there. Returns the key. */
function beginEdit(call: Call, path: Path): Handle {
  const key = keyAt(call, 1);
  if (key === 0) throw new JsonError(JsonErrors.noKey);
  call.matches.find(call.draft.open(call.documents.open(key), call.meter), path, call.meter);
  return key;
}

function remove(call: Call): void {
  const { context, draft, matches } = call;
  const path = call.pathAt(2);
  const key = keyAt(call, 1);
  if (key === 0) return context.reply.integer(0);
  const isWhole = path.segments.every(({ kind }) => kind === 'descend');
  if (isWhole) {
    call.meter.spend(context.keyspace.packedLength(key)! * call.meter.prices.digested);
    context.db.remove(key);
    context.dirty++;
    return context.reply.integer(1);
  }
  beginEdit(call, path);
  const entries = outermost(call);
  for (const entry of entries) draft.remove(matches, entry);
  save(call, key);
  context.reply.integer(entries.length);
}

/** Empties containers and sets numbers to 0. Counts the values that change. */
function clear(call: Call): void {
  const { draft, made, matches } = call;
  const key = beginEdit(call, call.pathAt(2));
  let cleared = 0;
  for (const entry of outermost(call)) {
    const at = matches.at(entry);
    const bytes = draft.reveal(at);
    if (isContainer(bytes, at) && countAt(bytes, at) > 0) putContainer(made.clear(), kindAt(bytes, at));
    else if (kindAt(bytes, at) === Kind.number && numberAt(bytes, at) !== 0) putNumber(made.clear(), '0');
    else continue;
    draft.replace(matches, entry, made.view());
    cleared++;
  }
  save(call, key);
  call.context.reply.integer(cleared);
}

type Edit = (bytes: Uint8Array, at: number, entry: number) => number;

/**
 * Edits the matches of the wanted kind, and stores the document. Returns the results, with NaN for other kinds; for a
 * legacy path only the last.
 */
function editWanted(call: Call, path: Path, wanted: Wanted, edit: Edit): Float64Array {
  const key = beginEdit(call, path);
  if (path.isLegacy) call.firstWanted(call.draft.reveal(0), wanted);
  const results = editEach(call, (bytes, at, entry) => (isWanted(wanted, bytes, at) ? edit(bytes, at, entry) : NaN));
  save(call, key);
  return path.isLegacy ? Float64Array.of(results.findLast((result) => !Number.isNaN(result))!) : results;
}

function replyEach(
  { context: { reply } }: Call,
  path: Path,
  results: Float64Array,
  write?: (result: number) => void,
): void {
  if (!path.isLegacy) reply.array(results.length);
  for (const result of results) {
    if (Number.isNaN(result)) reply.null();
    else if (write === undefined) reply.integer(result);
    else write(result);
  }
}

/** Keeps a value's text for the reply, behind its length. Returns its position for `keptText`. */
function keepText(call: Call, bytes: Uint8Array, at: number): number {
  const { text } = call;
  const place = text.skip(4);
  call.print(bytes, at);
  text.bytes.writeUInt32LE(text.length - place - 4, place);
  return place;
}

const keptText = ({ text: { bytes } }: Call, place: number): Buffer =>
  bytes.subarray(place + 4, place + 4 + bytes.readUInt32LE(place));

/** Returns the shortest text that reads back as the value, unless that would look like an exact integer and be none. */
const doubleText = (value: number): string =>
  Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < 1e21 ? formatDouble17(value) : String(value);

/** Integers stay exact as long as they fit into 64 bits. */
function calculate(call: Call, isSum: boolean): void {
  const { context, draft, made, matches, meter } = call;
  const path = call.pathAt(2);
  const operand = call.valuesAt(3);
  if (kindAt(operand, 0) !== Kind.number) throw new JsonError('WRONGTYPE Value is not a number');
  const [y, wideY] = [numberAt(operand, 0), integerAt(operand, 0)];
  const results = editWanted(call, path, NUMBER, (bytes, at, entry) => {
    meter.spend(16 * Ticks.value + (endOf(bytes, at) - at) * Ticks.text);
    const [x, wideX] = [numberAt(bytes, at), integerAt(bytes, at)];
    const wide = wideX === undefined || wideY === undefined ? undefined : isSum ? wideX + wideY : wideX * wideY;
    const result = isSum ? x + y : x * y;
    if (!Number.isFinite(result))
      throw new JsonError(`OVERFLOW ${isSum ? 'Addition' : 'Multiplication'} would overflow`);
    putNumber(made.clear(), wide !== undefined && wide === BigInt.asIntN(64, wide) ? String(wide) : doubleText(result));
    draft.replace(matches, entry, made.view());
    return keepText(call, made.bytes, 0);
  });
  if (context.reply.protocol === 3) return replyNumbers(call, results);
  const list = made.clear();
  for (const [i, place] of results.entries()) {
    if (i > 0) list.byte(COMMA);
    if (Number.isNaN(place)) list.latin1('null');
    else list.put(keptText(call, place));
  }
  const text = path.isLegacy ? list.view() : Buffer.concat([Buffer.from('['), list.view(), Buffer.from(']')]);
  context.reply.bulk(text, 0, text.length);
}

/** Replies an array for both forms of paths, as RedisJSON does in RESP3. */
function replyNumbers(call: Call, places: Float64Array): void {
  const { reply } = call.context;
  replyEach(call, ROOT, places, (place) => {
    const text = keptText(call, place);
    const integer = parseInteger64(text, 0, text.length);
    if (integer === undefined) reply.doubleText(latin1Of(text, 0, text.length));
    else reply.bigInteger(integer);
  });
}

function appendString(call: Call): void {
  const { context, draft, made, matches } = call;
  const { count } = context.args;
  const path = count === 4 ? call.pathAt(2) : LEGACY_ROOT;
  const tail = call.valuesAt(count - 1);
  if (kindAt(tail, 0) !== Kind.string) throw new JsonError('WRONGTYPE Value is not a string');
  const lengths = editWanted(call, path, STRING, (bytes, at, entry) => {
    const length = endOf(bytes, at) - textAt(bytes, at) + tail.length - textAt(tail, 0);
    putTextHead(made.clear(), Kind.string, length);
    made.put(bytes, textAt(bytes, at), endOf(bytes, at));
    made.put(tail, textAt(tail, 0));
    draft.replace(matches, entry, made.view());
    return length;
  });
  replyEach(call, path, lengths);
}

function toggle(call: Call): void {
  const path = call.pathAt(2);
  const results = editWanted(call, path, BOOLEAN, (bytes, at, entry) => {
    const isTrue = kindAt(bytes, at) === Kind.false;
    call.draft.replace(call.matches, entry, Uint8Array.of(isTrue ? Kind.true : Kind.false));
    return Number(isTrue);
  });
  if (path.isLegacy) call.context.reply.bulkText(String(results[0] === 1));
  else replyEach(call, path, results);
}

function paidElementAt({ meter }: Call, bytes: Uint8Array, array: number, index: number): number {
  if (index < countAt(bytes, array)) meter.spend(index * Ticks.text);
  return elementAt(bytes, array, index);
}

/** Inserts the values from argument `from` on before `index`; without one, at the end. */
function insert(call: Call, from: number, index?: number): void {
  const path = call.pathAt(2);
  const added = call.context.args.count - from;
  const values = call.valuesAt(from, from + added);
  const lengths = editWanted(call, path, ARRAY, (bytes, array, entry) => {
    const count = countAt(bytes, array);
    const place = index === undefined ? count : index < 0 ? count + index : index;
    if (place < 0 || place > count) throw new JsonError(JsonErrors.outOfBounds);
    checkDepth(call, entry);
    const at = paidElementAt(call, bytes, array, place);
    call.draft.splice(call.matches, entry, at, at, values, added);
    return count + added;
  });
  replyEach(call, path, lengths);
}

/** An index beyond an end stands for that end. */
function pop(call: Call): void {
  const { reply } = call.context;
  const path = call.pathAt(2);
  const index = call.integerAt(3, -1);
  const places = editWanted(call, path, ARRAY, (bytes, array, entry) => {
    const count = countAt(bytes, array);
    if (count === 0) return -1;
    const at = paidElementAt(call, bytes, array, Math.max(0, Math.min(count - 1, index < 0 ? count + index : index)));
    const place = keepText(call, bytes, at);
    call.draft.splice(call.matches, entry, at, endOf(bytes, at), NOTHING, -1);
    return place;
  });
  replyEach(call, path, places, (place) => {
    if (place < 0) return reply.null();
    const text = keptText(call, place);
    reply.bulk(text, 0, text.length);
  });
}

/** Keeps the elements from `start` to `stop`, both included, as LTRIM does. */
function trim(call: Call): void {
  const { draft, matches } = call;
  const path = call.pathAt(2);
  const [start, stop] = [call.integerAt(3), call.integerAt(4)];
  const lengths = editWanted(call, path, ARRAY, (bytes, array, entry) => {
    const count = countAt(bytes, array);
    const from = Math.min(count, Math.max(0, start < 0 ? count + start : start));
    const to = Math.max(from, Math.min(count, (stop < 0 ? count + stop : stop) + 1));
    const [fromAt, toAt] = [paidElementAt(call, bytes, array, from), paidElementAt(call, bytes, array, to)];
    if (to < count) draft.splice(matches, entry, toAt, endOf(bytes, array), NOTHING, to - count);
    if (from > 0) draft.splice(matches, entry, array + CONTAINER_HEAD_BYTES, fromAt, NOTHING, -from);
    return to - from;
  });
  replyEach(call, path, lengths);
}

const command = family({
  ...JSON_FAMILY,
  keyFlags: ['RW', 'access', 'update'],
  propagates: portably(asSent),
  isPortable,
});

interface Write extends Pick<CommandSpec, 'usage' | 'arity' | 'summary' | 'handler'> {
  readonly grows: Growth;
  readonly event?: string;
  readonly more?: Partial<Pick<CommandSpec, 'actsAs' | 'complexity' | 'ignoresValues' | 'keys' | 'propagates'>>;
}

const write = (name: string, { event = name, more, ...own }: Write): CommandSpec =>
  command(name, {
    ...own,
    ...more,
    flags: own.grows === 'never' ? ['write'] : ['write', 'denyoom'],
    events: eventThenDel('d', event),
  });

const deletion = (name: string): CommandSpec =>
  write(name, {
    usage: 'key [path]',
    arity: -2,
    grows: 'never',
    event: 'json.del',
    more: { ignoresValues: namesOnlyRoots },
    summary: 'Deletes the values at a path, or the document',
    handler: handlerOf(remove, 3),
  });

export const jsonWrites: readonly CommandSpec[] = [
  write('json.set', {
    usage: 'key path value [NX|XX] [FPHA (FP16|BF16|FP32|FP64)]',
    arity: -4,
    grows: puttingValue,
    more: { ignoresValues: namesOnlyRoots },
    summary: 'Sets the values at a path, or the whole document',
    handler: handlerOf(set, 7),
  }),
  write('json.mset', {
    usage: '(key path value)...',
    arity: -4,
    grows: puttingMany,
    more: {
      ignoresValues: (args) => namesOnlyRoots(args, 3),
      keys: { first: 1, last: -1, step: 3 },
      complexity: 'O(N) where N is the size of all documents',
      propagates: portably(byHandler),
    },
    summary: 'Sets values in several documents',
    handler: handlerOf(setMany),
  }),
  write('json.merge', {
    usage: 'key path value',
    arity: 4,
    grows: puttingValue,
    summary: 'Applies a merge patch to the values at a path',
    handler: handlerOf(mergeAtPath),
  }),
  deletion('json.del'),
  deletion('json.forget'),
  write('json.clear', {
    usage: 'key [path]',
    arity: -2,
    grows: 'never',
    summary: 'Empties the containers at a path, and sets its numbers to 0',
    handler: handlerOf(clear, 3),
  }),
  write('json.numincrby', {
    usage: 'key path value:double',
    arity: 4,
    grows: puttingValue,
    summary: 'Adds to the numbers at a path',
    handler: handlerOf((call) => calculate(call, true)),
  }),
  write('json.nummultby', {
    usage: 'key path value:double',
    arity: 4,
    grows: puttingValue,
    summary: 'Multiplies the numbers at a path',
    handler: handlerOf((call) => calculate(call, false)),
  }),
  write('json.strappend', {
    usage: 'key [path] value',
    arity: -3,
    grows: appendingText,
    summary: 'Appends to the strings at a path',
    handler: handlerOf(appendString, 4),
  }),
  write('json.toggle', {
    usage: 'key [path]',
    arity: -2,
    grows: 'never',
    summary: 'Negates the booleans at a path',
    handler: handlerOf(toggle, 3),
  }),
  write('json.arrappend', {
    usage: 'key path value...',
    arity: -4,
    grows: puttingValuesFrom(3),
    summary: 'Appends values to the arrays at a path',
    handler: handlerOf((call) => insert(call, 3)),
  }),
  write('json.arrinsert', {
    usage: 'key path index:int value...',
    arity: -5,
    grows: puttingValuesFrom(4),
    summary: 'Inserts values into the arrays at a path',
    handler: handlerOf((call) => insert(call, 4, call.integerAt(3))),
  }),
  write('json.arrpop', {
    usage: 'key [path [index:int]]',
    arity: -2,
    grows: 'never',
    summary: 'Removes and returns an element of the arrays at a path',
    handler: handlerOf(pop, 4),
  }),
  write('json.arrtrim', {
    usage: 'key path start:int stop:int',
    arity: 5,
    grows: 'never',
    summary: 'Keeps a range of the arrays at a path',
    handler: handlerOf(trim),
  }),
];
