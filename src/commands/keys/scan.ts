// KEYS, SCAN and RANDOMKEY, and the cursors of HSCAN and SSCAN. Expired keys are skipped. KEYS and SCAN report them and
// run again once they are deleted; RANDOMKEY only if it finds no live key.
//
// SCAN, HSCAN and SSCAN follow the order of the hash table, which inserts and removals do not change: an element that
// exists from the first call to the last is returned once. Scripts must find the same on every node, so there they
// follow the dense order from its end, and the cursor is the number of positions left. What must hold there: an element
// that exists all the time is returned. It is, because an unvisited element never moves above the cursor: a removal
// moves the last element into the hole, and if that one is unvisited, the whole order is below the cursor, and so is
// the hole.
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { isMatchAll } from '../common/glob.ts';
import { Steps, visitMatch } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandSpec } from '../spec.ts';

export const invalidCursor = 'ERR invalid cursor';
const SCAN_COUNT_DEFAULT = 10;
/** First cursor that means a place in a hash table's order; such cursors end at twice this value. */
const TABLE_CURSORS = 2 ** 32;
/** Random tries before RANDOMKEY searches from a random position on. */
const RANDOM_TRIES_MAX = 100;

/** Parses a cursor as strtoul does, limited to 2^53 − 1, which is beyond every position. NaN if it is invalid. */
export function parseCursor({ args, hasRedis8Forms }: CommandContext, i: number): number {
  const value = args.integer(i);
  if (value >= 0) return value;
  if (args.length(i) > 32) return NaN;
  // Redis 8 refuses these. Some libraries begin a scan with an empty cursor, so the old forms still take them.
  if (hasRedis8Forms && (args.length(i) === 0 || integerClamped(args, i) < 0)) return NaN;
  const given = hasRedis8Forms ? args.latin1(i).replace(/^[ \t-\r]+(?=[\d+-])/, '') : args.latin1(i);
  const text = /^([+-]?)(\d*)$/.exec(given);
  if (text === null || (text[1] !== '' && text[2] === '')) return NaN;
  const magnitude = BigInt(text[2] ?? '');
  if (magnitude >= 1n << 64n) return NaN;
  // strtoul takes a minus sign and wraps around.
  const cursor = text[1] === '-' ? BigInt.asUintN(64, -magnitude) : magnitude;
  return cursor > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(cursor);
}

/** Returns the place in the hash table's order, or undefined if the cursor counts positions. */
function placeInTable({ isInScript }: CommandContext, cursor: number): number | undefined {
  if (isInScript || (cursor > 0 && cursor < TABLE_CURSORS)) return undefined;
  return cursor === 0 ? 0 : Math.min(cursor - TABLE_CURSORS, TABLE_CURSORS);
}

const tableCursor = (place: number): number => (place === 0 ? 0 : TABLE_CURSORS + place);

/** Elements of hashes or sets. A packed value returns all in one call, as in Redis. */
interface Elements {
  count(key: Handle): number;
  walk(key: Handle, position: number): void;
  next(): boolean;
  /** Follows `LinearHashTable.scan`. Not for packed values. */
  scan(key: Handle, from: number, count: number, visit?: (position: number) => void): number;
}

/**
 * Writes the reply of HSCAN or SSCAN. `replyElement` replies the current element if it matches, and returns the number
 * of replies written.
 */
export function replyElements(
  context: CommandContext,
  elements: Elements,
  key: Handle,
  isPacked: boolean,
  cursor: number,
  wanted: number,
  replyElement: () => number,
): void {
  const { reply } = context;
  const place = isPacked ? undefined : placeInTable(context, cursor);
  let count = 0;
  reply.array(2);
  if (place !== undefined) {
    reply.bulkInteger(tableCursor(elements.scan(key, place, wanted)));
    const arrayAt = reply.beginArray();
    elements.scan(key, place, wanted, (position) => {
      elements.walk(key, position);
      elements.next();
      count += replyElement();
    });
    return reply.endArray(arrayAt, count);
  }
  const size = elements.count(key);
  const from = cursor === 0 || isPacked ? size : Math.min(cursor, size);
  const to = isPacked ? 0 : Math.max(0, from - wanted);
  reply.bulkInteger(to);
  const arrayAt = reply.beginArray();
  context.visit((from - to) * Steps.element);
  // Order within a call does not matter.
  elements.walk(key, to);
  for (let left = from - to; left > 0 && elements.next(); left--) count += replyElement();
  reply.endArray(arrayAt, count);
}

/** Reports an expired key: the answer waits until the log has deleted it. */
function reportExpired(context: CommandContext, key: Handle): void {
  if (context.mode !== 'read') return;
  if (context.db.isExpired(key, context.logTimeMs)) context.onGone?.(context.db, key);
  else context.noteExpired(context.db, key);
}

function replyKeyName(context: CommandContext, key: Handle): void {
  const span = context.keyspace.keySpan(key);
  context.reply.bulk(span.bytes, span.start, span.end);
}

function nameMatches(context: CommandContext, key: Handle, i: number): boolean {
  const span = context.keyspace.keySpan(key);
  return visitMatch(context, i, span.bytes, span.start, span.end);
}

function handleKeys(context: CommandContext): void {
  const { args, reply, db, nowMs } = context;
  const all = isMatchAll(args.bytes, args.start(1), args.end(1));
  const arrayAt = reply.beginArray();
  let count = 0;
  context.visit(db.size * Steps.element);
  for (let position = 0; position < db.size; position++) {
    const key = db.at(position);
    if ((!all && !nameMatches(context, key, 1)) || context.slots.isForeignKey(context.keyspace, key)) continue;
    if (db.isExpired(key, nowMs)) {
      reportExpired(context, key);
      continue;
    }
    replyKeyName(context, key);
    count++;
  }
  reply.endArray(arrayAt, count);
}

export interface ScanOptions {
  count: number;
  /** Argument position, or 0. */
  pattern: number;
  /** Argument position, or 0. */
  type: number;
  /** NOVALUES or NOSCORES: the reply has only fields or members. */
  namesOnly: boolean;
}

export type ScanCommand = 'SCAN' | 'HSCAN' | 'SSCAN' | 'ZSCAN';

/** Options that leave values out of the reply, each with the one command that takes it. */
const NAMES_ONLY = [
  { keyword: 'NOVALUES', owner: 'HSCAN' },
  { keyword: 'NOSCORES', owner: 'ZSCAN' },
] as const;

/** Parses the options after the cursor. Returns an error text for a fault. */
export function parseScanOptions(args: Args, command: ScanCommand, old: Old): ScanOptions | string {
  const options: ScanOptions = { count: SCAN_COUNT_DEFAULT, pattern: 0, type: 0, namesOnly: false };
  for (let i = command === 'SCAN' ? 2 : 3; i < args.count; i++) {
    const flag = old.scansLackNamesOnly ? undefined : NAMES_ONLY.find(({ keyword }) => args.is(i, keyword));
    if (flag !== undefined) {
      if (flag.owner !== command) return `ERR ${flag.keyword} option can only be used in ${flag.owner}`;
      options.namesOnly = true;
    } else if (i + 1 === args.count) return Errors.syntax;
    else if (args.is(i, 'COUNT')) {
      options.count = integerClamped(args, ++i);
      if (Number.isNaN(options.count)) return Errors.notInteger;
      if (options.count < 1) return Errors.syntax;
    } else if (args.is(i, 'MATCH')) {
      i++;
      options.pattern = isMatchAll(args.bytes, args.start(i), args.end(i)) ? 0 : i;
    } else if (command === 'SCAN' && args.is(i, 'TYPE')) options.type = ++i;
    else return Errors.syntax;
  }
  return options;
}

function handleScan(context: CommandContext): void {
  const { args, reply, db, keyspace } = context;
  const nowMs = context.old.importedScanHidesExpiredKeys ? context.nowMs : context.overMs;
  const cursor = parseCursor(context, 1);
  if (Number.isNaN(cursor)) return reply.error(invalidCursor);
  const options = parseScanOptions(args, 'SCAN', context.old);
  if (typeof options === 'string') return reply.error(options);
  let count = 0;
  const visit = (position: number): void => {
    const key = db.at(position);
    if (options.pattern !== 0 && !nameMatches(context, key, options.pattern)) return;
    if (context.slots.isForeignKey(context.keyspace, key)) return;
    if (db.isExpired(key, nowMs)) return reportExpired(context, key);
    if (options.type !== 0 && !args.is(options.type, keyspace.typeName(key).toUpperCase())) return;
    replyKeyName(context, key);
    count++;
  };
  reply.array(2);
  const place = placeInTable(context, cursor);
  if (place !== undefined) {
    // The cursor stands before the elements in the reply, so the scan runs twice.
    reply.bulkInteger(tableCursor(db.scan(place, options.count)));
    const arrayAt = reply.beginArray();
    db.scan(place, options.count, visit);
    return reply.endArray(arrayAt, count);
  }
  const from = cursor === 0 ? db.size : Math.min(cursor, db.size);
  const to = Math.max(0, from - options.count);
  reply.bulkInteger(to);
  const arrayAt = reply.beginArray();
  context.visit((from - to) * Steps.element);
  for (let position = from - 1; position >= to; position--) visit(position);
  reply.endArray(arrayAt, count);
}

function handleRandomkey(context: CommandContext): void {
  const key = randomKey(context);
  if (key === 0) context.reply.null();
  else replyKeyName(context, key);
}

function randomKey(context: CommandContext): Handle {
  const { db, nowMs, random } = context;
  const { size } = db;
  if (size === 0) return 0;
  const isLive = (key: Handle): boolean => {
    context.visit(Steps.element);
    return !db.isExpired(key, nowMs) && !context.slots.isForeignKey(context.keyspace, key);
  };
  for (let tries = 0; tries < RANDOM_TRIES_MAX; tries++) {
    const key = db.at(random.below(size));
    if (isLive(key)) return key;
  }
  // Nearly all keys have expired and wait for deletion: take the first live one from a random position on.
  const start = random.below(size);
  for (let visited = 0; visited < size; visited++) {
    const key = db.at((start + visited) % size);
    if (isLive(key)) return key;
  }
  for (let position = 0; position < size; position++)
    if (db.isExpired(db.at(position), nowMs)) reportExpired(context, db.at(position));
  return 0;
}

const command = family({ group: 'generic', flags: ['readonly'], reach: 'list' });

export const scanCommands: readonly CommandSpec[] = [
  command('keys', {
    usage: 'pattern',
    arity: 2,
    categories: ['keyspace', 'dangerous'],
    since: '1.0.0',
    summary: 'Returns the names of all keys that match a pattern',
    complexity: 'O(N) where N is the number of keys in the database',
    handler: handleKeys,
  }),
  command('randomkey', {
    arity: 1,
    categories: ['keyspace'],
    since: '1.0.0',
    summary: 'Returns the name of a random key',
    handler: handleRandomkey,
  }),
  command('scan', {
    usage: 'cursor [MATCH pattern] [COUNT count] [TYPE type]',
    arity: -2,
    categories: ['keyspace'],
    since: '2.8.0',
    summary: 'Returns the names of keys, some at a time',
    complexity: 'O(1) for a call, O(N) for the whole walk',
    handler: handleScan,
  }),
];
