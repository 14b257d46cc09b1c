// Commands SORT and SORT_RO: the elements of a list, set or sorted set in order, or what other keys hold for them.
import { MiB } from '../../base/limits.ts';
import { exactStrtod, isBlank, textEnd } from '../../base/strtod.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type ByteSpan, ValueType } from '../../store/keyspace/types.ts';
import { mayReadAll } from '../acl/denials.ts';
import { integerClamped } from '../arguments.ts';
import { changeSteps, lookupSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents } from '../effects/events.ts';
import { wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { type Gauge, UNBOUNDED_BYTES } from '../growth/gauge.ts';
import { listBytes } from '../list/growth.ts';
import { ELEMENT_BYTES_MAX } from '../list/reader.ts';
import { blockFill, elementTooLong, listsOf } from '../list/values.ts';
import { setsOf } from '../set/values.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { zsetsOf } from '../zset/values.ts';
import { sortedOrder } from './order.ts';
import { type KeyReader, Pattern, Patterns } from './pattern.ts';
import { Texts } from './texts.ts';

const notNumbers = "ERR One or more scores can't be converted into double";
const NO_BREAK_SPACE = 0xa0;
/** Steps of a script for the buffers of a sort. */
const SORT_STEPS = 200;
/** Working memory for each element, beside its text. */
const SORTED_ELEMENT_BYTES = 64;
/** Bytes of BY's values, beyond that much for each element, that are copied without a search for equal elements. */
const REPEATED_BYTES_MAX = 4 * MiB;

const SORTED: ReadonlySet<ValueType> = new Set([ValueType.list, ValueType.set, ValueType.zset]);

interface Query {
  /** Pattern to sort by; undefined: sort by the elements. */
  readonly by: Pattern | undefined;
  /** False if BY has no `*`, which keeps the elements' own order. */
  readonly isSorted: boolean;
  readonly isAlpha: boolean;
  readonly isDescending: boolean;
  readonly offset: number;
  /** Most elements to return; negative: all. */
  readonly count: number;
  readonly gets: Patterns;
  /** Position of the destination key; 0: reply the result. */
  readonly storeAt: number;
}

/** Returns errors as text. */
function parse(args: Args, mayStore: boolean): Query | string {
  let by: Pattern | undefined;
  let isAlpha = false;
  let isDescending = false;
  let offset = 0;
  let count = -1;
  const gets = new Patterns(args);
  let storeAt = 0;
  for (let i = 2; i < args.count; i++) {
    const left = args.count - i - 1;
    if (args.is(i, 'ASC')) isDescending = false;
    else if (args.is(i, 'DESC')) isDescending = true;
    else if (args.is(i, 'ALPHA')) isAlpha = true;
    else if (args.is(i, 'LIMIT') && left >= 2) {
      offset = integerClamped(args, ++i);
      count = integerClamped(args, ++i);
      if (Number.isNaN(offset) || Number.isNaN(count)) return Errors.notInteger;
    } else if (mayStore && args.is(i, 'STORE') && left >= 1) storeAt = ++i;
    else if (args.is(i, 'BY') && left >= 1) by = new Pattern(args, ++i);
    else if (args.is(i, 'GET') && left >= 1) gets.add(++i);
    else return Errors.syntax;
  }
  return { by, isSorted: by === undefined || by.hasPlace, isAlpha, isDescending, offset, count, gets, storeAt };
}

/** Returns the position of the last STORE's destination; 0: none. Other arguments may be invalid. */
function storeKeyAt(args: Args): number {
  let at = 0;
  for (let i = 2; i < args.count; i++) {
    if (args.is(i, 'LIMIT')) i += 2;
    else if (args.is(i, 'BY') || args.is(i, 'GET')) i++;
    else if (args.is(i, 'STORE') && i + 1 < args.count) at = ++i;
  }
  return at;
}

/** Applies LIMIT to `size` elements. */
function rangeOf({ offset, count }: Query, size: number): { from: number; to: number } {
  const from = Math.min(Math.max(offset, 0), size);
  return { from, to: count < 0 ? size : Math.min(from + count, size) };
}

/** Visits elements [from, to) in the value's own order, or backwards for lists and sorted sets. */
function walk(
  keyspace: Keyspace,
  key: Handle,
  from: number,
  to: number,
  isBackwards: boolean,
  add: (element: ByteSpan) => void,
): void {
  if (from === to) return;
  const type = keyspace.type(key);
  if (type === ValueType.list) {
    const lists = listsOf(keyspace);
    lists.seek(key, isBackwards ? -1 - from : from);
    for (let left = to - from; left > 0; left--) {
      add(lists.element());
      if (isBackwards) lists.previous();
      else lists.next();
    }
  } else if (type === ValueType.set) {
    const sets = setsOf(keyspace);
    sets.walk(key, from);
    for (let left = to - from; left > 0 && sets.next(); left--) add(sets.member());
  } else {
    const { view } = zsetsOf(keyspace);
    view.open(key);
    for (let rank = from; rank < to; rank++) {
      if (rank === from || isBackwards) view.seek(isBackwards ? view.size - 1 - rank : rank);
      else view.next();
      view.load();
      add({ bytes: view.memberBytes, start: view.memberStart, end: view.memberEnd });
    }
  }
}

/** Copies the elements that `walk` visits. */
function gather(context: KeyReader, key: Handle, from: number, to: number, isBackwards: boolean): Texts {
  const texts = new Texts(to - from, context.workingLimit);
  walk(context.keyspace, key, from, to, isBackwards, ({ bytes, start, end }) => {
    context.visit(Steps.lookup + (end - start) * Steps.copiedByte);
    texts.add(bytes, start, end);
  });
  return texts;
}

function sizeOf({ keyspace }: Pick<CommandContext, 'keyspace'>, key: Handle): number {
  if (key === 0) return 0;
  return keyspace.values(keyspace.type(key)).count(key);
}

/**
 * Parses a number like C's strtod, with leading blanks and an empty text as 0, but counts 0xA0 as a blank too. Redis
 * 8.8 takes only what is a score. Programs may rely on the lax reading, so the forms choose.
 */
function numberFrom(context: CommandContext, { bytes, start, end }: ByteSpan): number {
  if (context.hasRedis8Forms) return exactStrtod(bytes, start, end);
  const stop = textEnd(bytes, start, end);
  if (start === stop) return 0;
  let at = start;
  while (at < stop && (isBlank(bytes[at]!) || bytes[at] === NO_BREAK_SPACE)) at++;
  return exactStrtod(bytes, at, stop);
}

/** Returns the order of the texts, and counts the comparisons. */
function sorted(context: CommandContext, texts: Texts, compare: (a: number, b: number) => number): Uint32Array {
  const order = sortedOrder(texts.count, compare);
  context.visit(
    SORT_STEPS + 2 * texts.count * (32 - Math.clz32(texts.count)) + texts.comparedBytes * Steps.scannedByte,
  );
  return order;
}

/** Sorts by number, equal ones by their bytes. Returns undefined if an element has no number. */
function byNumber(
  context: CommandContext,
  elements: Texts,
  by: Pattern | undefined,
  sign: number,
): Uint32Array | undefined {
  const numbers = new Float64Array(elements.count);
  for (let i = 0; i < elements.count; i++) {
    const element = elements.at(i);
    const value = by === undefined ? element : by.valueFor(context, element);
    if (value !== undefined) context.visit(lookupSteps(value.end - value.start));
    numbers[i] = value === undefined ? 0 : numberFrom(context, value);
    if (Number.isNaN(numbers[i])) return undefined;
  }
  return sorted(context, elements, (a, b) => {
    const [x, y] = [numbers[a]!, numbers[b]!];
    return sign * (x < y ? -1 : x > y ? 1 : elements.compare(a, b));
  });
}

/** Returns, for each element, the position of the first one that equals it. */
function firstEquals(elements: Texts): Uint32Array {
  const firsts = new Uint32Array(elements.count);
  let first = -1;
  for (const at of sortedOrder(elements.count, (a, b) => elements.compare(a, b))) {
    if (first < 0 || elements.compare(first, at) !== 0) first = at;
    firsts[at] = first;
  }
  return firsts;
}

/** Sorts by text. Elements without one come first. */
function byText(context: CommandContext, elements: Texts, by: Pattern | undefined, sign: number): Uint32Array {
  if (by === undefined) return sorted(context, elements, (a, b) => sign * elements.compare(a, b));
  const texts = new Texts(elements.count, context.workingLimit);
  const isThere = new Uint8Array(elements.count);
  let firsts: Uint32Array | undefined;
  for (let i = 0; i < elements.count; i++) {
    const { bytes, start, end } = by.valueFor(context, elements.at(i)) ?? { bytes: isThere, start: 0, end: 0 };
    isThere[i] = bytes === isThere ? 0 : 1;
    context.visit((end - start) * Steps.copiedByte);
    // A list may name one long value any number of times.
    if (texts.copiedBytes > REPEATED_BYTES_MAX + elements.count * SORTED_ELEMENT_BYTES)
      firsts ??= firstEquals(elements);
    if (firsts !== undefined && firsts[i]! < i) texts.repeat(firsts[i]!);
    else texts.add(bytes, start, end);
  }
  return sorted(context, texts, (a, b) => sign * (isThere[a]! - isThere[b]! || texts.compare(a, b)));
}

/** Returns undefined if an element has no number. */
function orderOf(
  context: CommandContext,
  elements: Texts,
  { by, isAlpha, isDescending }: Query,
): Uint32Array | undefined {
  const sign = isDescending ? -1 : 1;
  return isAlpha ? byText(context, elements, by, sign) : byNumber(context, elements, by, sign);
}

/** Returns the option whose pattern may name keys outside the slot. */
function leavingOption({ by, gets }: Query, slot: number): string | undefined {
  if (by?.staysIn(slot) === false) return 'BY';
  for (let i = 0; i < gets.count; i++) if (!gets.at(i).staysIn(slot)) return 'GET';
  return undefined;
}

function handle(context: CommandContext, mayStore: boolean): void {
  const { args, reply, keyspace } = context;
  const asked = parse(args, mayStore);
  if (typeof asked === 'string') return reply.error(asked);
  const unnamed = asked.by?.hasPlace === true ? 'BY' : asked.gets.count > 0 ? 'GET' : undefined;
  if (unnamed !== undefined && !mayReadAll(context))
    return reply.error(`ERR ${unnamed} option of SORT denied due to insufficient ACL permissions.`);
  const leaving = context.slots.isPartial ? leavingOption(asked, context.slot) : undefined;
  if (leaving !== undefined)
    return reply.error(
      `ERR ${leaving} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`,
    );
  const key = context.lookupRead(1);
  const type = key === 0 ? ValueType.list : keyspace.type(key);
  if (!SORTED.has(type)) return reply.error(Errors.wrongType);
  // A set's own order means nothing: sort results that are stored or go to a script.
  const hasNoOrder = type === ValueType.set && (asked.storeAt !== 0 || context.isInScript) && !asked.isSorted;
  const query: Query = hasNoOrder ? { ...asked, by: undefined, isSorted: true, isAlpha: true } : asked;
  const size = sizeOf(context, key);
  const { from, to } = rangeOf(query, size);
  const elements = query.isSorted
    ? gather(context, key, 0, size, false)
    : gather(context, key, from, to, query.isDescending);
  const wanted = query.isSorted
    ? orderOf(context, elements, query)?.subarray(from, to)
    : Uint32Array.from({ length: to - from }, (_, i) => i);
  if (wanted === undefined) return reply.error(notNumbers);
  const visit = (take: (value: ByteSpan | undefined) => void): void => {
    for (const at of wanted) {
      if (query.gets.count === 0) take(elements.at(at));
      for (let i = 0; i < query.gets.count; i++) take(query.gets.at(i).valueFor(context, elements.at(at)));
    }
  };
  if (query.storeAt !== 0) return store(context, query.storeAt, visit);
  reply.array(wanted.length * Math.max(1, query.gets.count));
  visit((value) => (value === undefined ? reply.null() : reply.bulk(value.bytes, value.start, value.end)));
}

/** Stores the result as a list at argument `at`, replacing the old value. */
function store(
  context: CommandContext,
  at: number,
  visit: (take: (value: ByteSpan | undefined) => void) => void,
): void {
  const { args, db, reply } = context;
  // Copy first: the result may come from the value that it replaces.
  const result = new Texts();
  let isTooLong = false;
  visit((value) => {
    const { bytes, start, end } = value ?? { bytes: args.bytes, start: 0, end: 0 };
    context.visit(changeSteps(end - start));
    isTooLong ||= end - start > ELEMENT_BYTES_MAX;
    if (!isTooLong) result.add(bytes, start, end);
  });
  if (isTooLong) return reply.error(elementTooLong);
  const old = context.lookupWrite(at);
  if (old !== 0) db.remove(old);
  if (result.count > 0) {
    const lists = listsOf(context.keyspace);
    const h = lists.create(db, args.bytes, args.start(at), args.end(at), blockFill(context));
    for (let i = 0; i < result.count; i++) {
      const { bytes, start, end } = result.at(i);
      lists.push(false, bytes, start, end);
    }
    lists.end(db, h);
  }
  context.dirty += result.count > 0 ? result.count : old !== 0 ? 1 : 0;
  reply.integer(result.count);
}

/** Most values of GET patterns that a bound looks up, which takes seconds. */
const GAUGED_VALUES_MAX = 2 ** 25;
/** Most working memory for each byte of Texts, whose newest piece may be as large as all before it. */
const TEXTS_FACTOR = 3;

/** Returns a reader that counts no hit and touches no key. An expired field counts with its value. */
const readerOf = (gauge: Gauge): KeyReader => ({
  keyspace: gauge.keyspace,
  isInScript: false,
  workingLimit: undefined,
  lookupReadOf: (bytes, start, end) => gauge.findNamed(bytes, start, end),
  hasRunOut: () => false,
  visit: () => undefined,
});

/** Bounds SORT with STORE without sorting: LIMIT may pick the elements with the longest values. */
function storeGrowth(gauge: Gauge): number {
  const { args, keyspace, settings } = gauge;
  const [query, key] = [parse(args, true), gauge.find(1)];
  if (typeof query === 'string' || query.storeAt === 0 || key === 0 || !SORTED.has(keyspace.type(key))) return 0;
  const { by, gets, isAlpha, isDescending } = query;
  const size = sizeOf(gauge, key);
  const { from, to } = rangeOf(query, size);
  const isWhole = query.isSorted || keyspace.type(key) === ValueType.set;
  const walked = isWhole ? size : to - from;
  if (from < to && walked * gets.count > GAUGED_VALUES_MAX) return UNBOUNDED_BYTES;
  gauge.visit(walked * Steps.element);
  const reader = readerOf(gauge);
  const lengthFor = (pattern: Pattern, element: ByteSpan): number => {
    gauge.visit(lookupSteps(element.end - element.start));
    const value = pattern.valueFor(reader, element);
    return value === undefined ? 0 : value.end - value.start;
  };
  let [copiedBytes, allBytes, longestRowBytes] = [0, 0, 0];
  const add = (element: ByteSpan): void => {
    const length = element.end - element.start;
    let rowBytes = gets.count === 0 ? length : 0;
    for (let i = 0; i < gets.count && from < to; i++) rowBytes += lengthFor(gets.at(i), element);
    copiedBytes += length + (isAlpha && by !== undefined ? lengthFor(by, element) : 0);
    allBytes += rowBytes;
    longestRowBytes = Math.max(longestRowBytes, rowBytes);
  };
  const [first, end, isBackwards] = isWhole ? [0, size, false] : [from, to, isDescending];
  // A pattern drops the copies of cold values, so it may not run during a walk through one.
  const elements = keyspace.isCold(key) ? gather(reader, key, first, end, isBackwards) : undefined;
  if (elements === undefined) walk(keyspace, key, first, end, isBackwards, add);
  else for (let i = 0; i < elements.count; i++) add(elements.at(i));
  const [count, textBytes] = [(to - from) * Math.max(1, gets.count), Math.min(allBytes, (to - from) * longestRowBytes)];
  gauge.borrow(TEXTS_FACTOR * (copiedBytes + textBytes) + (walked + count) * SORTED_ELEMENT_BYTES);
  return gauge.surely(listBytes(count, textBytes, settings['list-max-listpack-size']));
}

const command = family({
  group: 'generic',
  categories: ['set', 'sortedset', 'list', 'dangerous'],
  keys: ONE_KEY,
  complexity: 'O(N+M*log(M)) with N elements in the value and M returned',
});

export const sortCommands: readonly CommandSpec[] = [
  command('sort', {
    usage: 'key [BY pattern] [LIMIT offset:int count] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination:key]',
    arity: -2,
    flags: ['write', 'denyoom', 'movablekeys'],
    keysFrom: (args, push) => {
      push(1);
      const at = storeKeyAt(args);
      if (at !== 0) push(at);
    },
    // The second entry is for the keys of BY and GET, which no argument names.
    keyFlags: ['RO', 'access', '/', 'RO', 'access', '/', 'OW', 'update'],
    keyFlagsFrom: (_, ordinal) => (ordinal === 0 ? ['RO', 'access'] : ['OW', 'update']),
    since: '1.0.0',
    summary: 'Returns the elements of a list, a set or a sorted set in order, or stores them',
    readsWhen: (args) => storeKeyAt(args) === 0,
    validate: (args) => {
      const query = parse(args, true);
      return typeof query === 'string' ? query : undefined;
    },
    grows: storeGrowth,
    propagates: wholeKeys,
    events: storeEvents('l', 'sortstore'),
    handler: (context) => handle(context, true),
  }),
  command('sort_ro', {
    usage: 'key [BY pattern] [LIMIT offset:int count] [GET pattern]... [ASC|DESC] [ALPHA]',
    arity: -2,
    flags: ['readonly', 'movablekeys'],
    keyFlags: ['RO', 'access', '/', 'RO', 'access'],
    since: '7.0.0',
    summary: 'Returns the elements of a list, a set or a sorted set in order',
    handler: (context) => handle(context, false),
  }),
];
