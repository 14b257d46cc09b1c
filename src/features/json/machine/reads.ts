// Commands that read JSON documents.
import { KiB } from '../../../base/limits.ts';
import { WorkingMemory } from '../../../commands/common/working-memory.ts';
import { replyHelp, replyUnknownSubcommand } from '../../../commands/connection/commands.ts';
import { type CommandSpec, family, NO_KEYS } from '../../../commands/spec.ts';
import type { Reply } from '../../../resp/reply.ts';
import { ARRAY, type Call, handlerOf, isWanted, JSON_FAMILY, OBJECT, STRING, type Wanted } from './call.ts';
import { areEqual } from './compare.ts';
import { JSON_TYPE } from './documents.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { Ticks } from './meter.ts';
import {
  CONTAINER_HEAD_BYTES,
  countAt,
  elementAt,
  endOf,
  integerAt,
  isContainer,
  Kind,
  kindAt,
  textAt,
  type Value,
} from './packed.ts';
import { LEGACY_ROOT, type Path } from './path.ts';
import { COMPACT, type Layout, Printer } from './print.ts';

const LAYOUT_BYTES_MAX = 1 * KiB;
const TYPE_NAMES = ['null', 'boolean', 'boolean', 'number', 'string', 'array', 'object'];
const ANY: Wanted = { kinds: Object.values(Kind), name: 'a value' };

function documentAt(call: Call, i: number): Value | undefined {
  const key = call.checked(call.context.lookupRead(i));
  return key === 0 ? undefined : call.documents.open(key);
}

/** Prints all matches as an array, or only the first. Returns false if there is no first. */
function printMatches(call: Call, printer: Printer, document: Value, path: Path, isFirstOnly: boolean): boolean {
  const matches = call.matches.find(document, path, call.meter);
  if (isFirstOnly) {
    if (matches.count > 0) printer.value(document.bytes, matches.at(matches.first));
    return matches.count > 0;
  }
  printer.matches(document.bytes, matches);
  return true;
}

/** Returns the layout of JSON.GET, and the positions of its paths. Options may stand anywhere. */
function optionsOfGet({ context: { args }, meter }: Call): { layout: Layout; places: number[] } {
  let layout = COMPACT;
  const places: number[] = [];
  for (let i = 2; i < args.count; i++) {
    meter.spend(16 * Ticks.value);
    const option = (['indent', 'newline', 'space'] as const).find((name) => args.is(i, name.toUpperCase()));
    if (option !== undefined && i + 1 < args.count) {
      if (args.length(++i) > LAYOUT_BYTES_MAX)
        throw new JsonError(`LIMIT ${option.toUpperCase()} may have ${LAYOUT_BYTES_MAX} bytes`);
      layout = { ...layout, [option]: args.latin1(i) };
    } else if (!args.is(i, 'NOESCAPE')) places.push(i);
  }
  return { layout, places };
}

function get(call: Call): void {
  const { args, reply } = call.context;
  const { layout, places } = optionsOfGet(call);
  const document = documentAt(call, 1);
  if (document === undefined) return reply.null();
  const printer = new Printer(call.text, call.meter, layout, new WorkingMemory(call.context.workingLimit));
  const isLegacy = places.every((i) => args.length(i) === 0 || args.bytes[args.start(i)] !== 0x24);
  const print = (path: Path): void => {
    if (!printMatches(call, printer, document, path, isLegacy)) throw new JsonError(JsonErrors.noPath);
  };
  if (places.length <= 1) print(places.length === 0 ? LEGACY_ROOT : call.pathAt(places[0]!));
  else {
    printer.begin(Kind.object);
    for (const i of places) {
      const path = call.pathAt(i);
      printer.member(args.bytes, args.start(i), args.end(i));
      print(path);
    }
    printer.end(Kind.object);
  }
  reply.bulk(call.text.bytes, 0, call.text.length);
}

/** Replies null for a key of another type, as MGET does. */
function getMany(call: Call): void {
  const { context, text } = call;
  const { args, keyspace, reply } = context;
  const path = call.pathAt(args.count - 1);
  const printer = new Printer(text, call.meter, COMPACT, new WorkingMemory(context.workingLimit));
  const ends = new Uint32Array(args.count - 1);
  for (let i = 1; i < args.count - 1; i++) {
    const key = context.lookupRead(i);
    if (key !== 0 && keyspace.type(key) === JSON_TYPE)
      printMatches(call, printer, call.documents.open(key), path, path.isLegacy);
    ends[i] = text.length;
  }
  reply.array(args.count - 2);
  for (let i = 1; i < ends.length; i++) {
    if (ends[i] === ends[i - 1]) reply.null();
    else reply.bulk(text.bytes, ends[i - 1]!, ends[i]!);
  }
}

interface Inquiry {
  readonly wanted: Wanted;
  /** Returns a number for a match, and may throw. By default the match's position. */
  readonly measure?: (bytes: Uint8Array, at: number) => number;
  /** Replies for a match. By default the number. */
  readonly write?: (reply: Reply, bytes: Uint8Array, measured: number) => void;
  /** A legacy path without a match gets null instead of an error. */
  readonly mayMiss?: boolean;
}

/** Replies for the first match of a legacy path; otherwise for all, with null for those of another kind. */
function inquire(call: Call, { wanted, measure, write, mayMiss }: Inquiry, keyAt = 1): void {
  const { reply } = call.context;
  const path = call.pathAt(keyAt + 1);
  const document = documentAt(call, keyAt);
  if (document === undefined) return reply.null();
  const { bytes } = document;
  const matches = call.matches.find(document, path, call.meter);
  if (path.isLegacy && matches.count === 0 && mayMiss === true) return reply.null();
  const first = path.isLegacy ? call.firstWanted(bytes, wanted) : matches.first;
  const results = new Float64Array(path.isLegacy ? 1 : matches.count).map((_, i) => {
    const at = matches.at(first + i);
    return isWanted(wanted, bytes, at) ? (measure?.(bytes, at) ?? at) : NaN;
  });
  if (!path.isLegacy) reply.array(results.length);
  for (const result of results) {
    if (Number.isNaN(result)) reply.null();
    else if (write === undefined) reply.integer(result);
    else write(reply, bytes, result);
  }
}

/** Returns a `measure` that pays for going through each match. */
const wholeValues =
  ({ context, meter }: Call, measure = (_bytes: Uint8Array, at: number): number => at) =>
  (bytes: Uint8Array, at: number): number => {
    if (context.old.jsonReadsPayForBytes) meter.spend((endOf(bytes, at) - at) * Ticks.value);
    else walk(bytes, at, () => meter.spend(Ticks.value));
    return measure(bytes, at);
  };

/** Returns a `measure` that pays for the members of each match, without their values. */
function ownMembers(call: Call): NonNullable<Inquiry['measure']> {
  if (call.context.old.jsonReadsPayForBytes) return wholeValues(call);
  return (bytes, at) => {
    call.meter.spend(countAt(bytes, at) * Ticks.value);
    return at;
  };
}

/** Calls `visit` for a value and all in it, in the order of the text, with the number of containers above each. */
function walk(bytes: Uint8Array, from: number, visit: (at: number, level: number, isName: boolean) => void): void {
  const open: number[] = [];
  let at = from;
  do {
    if (open.length > 0 && kindAt(bytes, open.at(-1)!) === Kind.object) {
      visit(at, open.length, true);
      at = endOf(bytes, at);
    }
    visit(at, open.length, false);
    if (isContainer(bytes, at)) open.push(at);
    at = isContainer(bytes, at) ? at + CONTAINER_HEAD_BYTES : endOf(bytes, at);
    while (open.length > 0 && at === endOf(bytes, open.at(-1)!)) open.pop();
  } while (open.length > 0);
}

function typeName(bytes: Uint8Array, at: number): string {
  const kind = kindAt(bytes, at);
  return kind === Kind.number && integerAt(bytes, at) !== undefined ? 'integer' : TYPE_NAMES[kind]!;
}

function type(call: Call): void {
  const { reply } = call.context;
  const path = call.pathAt(2);
  const document = documentAt(call, 1);
  const matches = document && call.matches.find(document, path, call.meter);
  // RedisJSON wraps this reply in RESP3, and clients unwrap it.
  if (reply.protocol === 3) reply.array(1);
  if (matches === undefined || (path.isLegacy && matches.count === 0)) return reply.null();
  if (!path.isLegacy) reply.array(matches.count);
  for (let i = 0; i < (path.isLegacy ? 1 : matches.count); i++)
    reply.bulkText(typeName(document!.bytes, matches.at(matches.first + i)));
}

function writeNames(reply: Reply, bytes: Uint8Array, object: number): void {
  reply.array(countAt(bytes, object));
  for (
    let at = object + CONTAINER_HEAD_BYTES, end = endOf(bytes, object);
    at < end;
    at = endOf(bytes, endOf(bytes, at))
  )
    reply.bulk(bytes, textAt(bytes, at), endOf(bytes, at));
}

function writeResp(reply: Reply, bytes: Uint8Array, from: number): void {
  walk(bytes, from, (at) => {
    const kind = kindAt(bytes, at);
    const integer = kind === Kind.number ? integerAt(bytes, at) : undefined;
    if (kind >= Kind.array) {
      reply.array(1 + countAt(bytes, at) * (kind === Kind.array ? 1 : 2));
      reply.simple(kind === Kind.array ? '[' : '{');
    } else if (integer !== undefined) reply.bigInteger(integer);
    else if (kind >= Kind.number) reply.bulk(bytes, textAt(bytes, at), endOf(bytes, at));
    else if (kind === Kind.null) reply.null();
    else reply.simple(String(kind === Kind.true));
  });
}

/** `stop` is exclusive, and 0 stands for the end. */
function indexOf(call: Call): void {
  const value = call.valuesAt(3);
  const [start, stop] = [call.integerAt(4, 0), call.integerAt(5, 0)];
  const measure = (bytes: Uint8Array, array: number): number => {
    const count = countAt(bytes, array);
    const bounded = (index: number): number => Math.max(0, Math.min(count, index < 0 ? count + index : index));
    const [from, to] = [bounded(start), stop === 0 ? count : bounded(stop)];
    call.meter.spend(from * Ticks.text);
    for (let i = from, at = elementAt(bytes, array, from); i < to; i++, at = endOf(bytes, at))
      if (areEqual(bytes, at, value, 0, call.meter)) return i;
    return -1;
  };
  inquire(call, { wanted: ARRAY, measure });
}

function fieldsIn(bytes: Uint8Array, from: number): number {
  let fields = 0;
  walk(bytes, from, (_at, level, isName) => void (fields += Number(level > 0 && !isName)));
  return isContainer(bytes, from) ? fields : 1;
}

function depthOf(bytes: Uint8Array, from: number): number {
  let depth = 0;
  walk(bytes, from, (_at, level) => void (depth = Math.max(depth, level)));
  return depth;
}

const read = family({ ...JSON_FAMILY, flags: ['readonly'], keyFlags: ['RO', 'access'], repliesAlike: true });

const inquiry = (name: string, summary: string, of: (call: Call) => Inquiry): CommandSpec =>
  read(name, { usage: 'key [path]', arity: -2, summary, handler: handlerOf((call) => inquire(call, of(call)), 3) });

const debugInquiry = (
  name: string,
  summary: string,
  of: (call: Call) => NonNullable<Inquiry['measure']>,
): CommandSpec =>
  read(name, {
    usage: 'key [path]',
    arity: -3,
    keys: { first: 2, last: 2, step: 1 },
    summary,
    handler: handlerOf((call) => inquire(call, { wanted: ANY, measure: of(call) }, 2), 4),
  });

const DEBUG_HELP = [
  'DEPTH <key> [<path>]',
  '    The number of levels below the value.',
  'FIELDS <key> [<path>]',
  '    The number of members and elements in the value, on all levels.',
  'MEMORY <key> [<path>]',
  '    The bytes that the value takes.',
];

const WITHOUT_KEY = { keys: NO_KEYS, keyFlags: [], complexity: 'O(1)' } as const;

export const jsonReads: readonly CommandSpec[] = [
  read('json.get', {
    usage: 'key [INDENT indent] [NEWLINE newline] [SPACE space] [path...]',
    arity: -2,
    summary: 'Returns the values at paths of a document as JSON',
    handler: handlerOf(get),
  }),
  read('json.mget', {
    usage: 'key... path',
    arity: -3,
    keys: { first: 1, last: -2, step: 1 },
    summary: 'Returns the values at a path of several documents as JSON',
    complexity: 'O(N) where N is the size of all documents',
    handler: handlerOf(getMany),
  }),
  read('json.type', {
    usage: 'key [path]',
    arity: -2,
    summary: 'Returns the types of the values at a path',
    handler: handlerOf(type, 3),
  }),
  read('json.arrindex', {
    usage: 'key path value [start:int [stop:int]]',
    arity: -4,
    summary: 'Returns the first index of a value in the arrays at a path',
    handler: handlerOf(indexOf, 6),
  }),
  inquiry('json.strlen', 'Returns the lengths of the strings at a path', () => ({
    wanted: STRING,
    measure: (bytes, at) => endOf(bytes, at) - textAt(bytes, at),
  })),
  inquiry('json.arrlen', 'Returns the lengths of the arrays at a path', () => ({ wanted: ARRAY, measure: countAt })),
  inquiry('json.objlen', 'Returns the sizes of the objects at a path', () => ({ wanted: OBJECT, measure: countAt })),
  inquiry('json.objkeys', 'Returns the names in the objects at a path', (call) => ({
    wanted: OBJECT,
    measure: ownMembers(call),
    write: writeNames,
    mayMiss: true,
  })),
  inquiry('json.resp', 'Returns the values at a path in RESP', (call) => ({
    wanted: ANY,
    measure: wholeValues(call),
    write: writeResp,
  })),
  read('json.debug', {
    ...WITHOUT_KEY,
    arity: -2,
    flags: [],
    summary: 'Commands that describe a document',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      debugInquiry('depth', 'Returns the depth of the values at a path', (call) => wholeValues(call, depthOf)),
      debugInquiry('fields', 'Counts the members and elements at a path', (call) => wholeValues(call, fieldsIn)),
      debugInquiry('memory', 'Returns the bytes of the values at a path', () => (bytes, at) => endOf(bytes, at) - at),
      read('help', {
        ...WITHOUT_KEY,
        arity: 2,
        flags: ['loading', 'stale'],
        summary: 'The subcommands of JSON.DEBUG',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'json.debug', DEBUG_HELP),
      }),
    ],
  }),
];
