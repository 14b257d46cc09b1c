// Commands on whole strings: GET, SET, MGET, MSET and variants. Hot paths index the argument offsets directly and
// create no strings.
import type { Args } from '../../resp/args.ts';
import { type Handle, ValueType } from '../../store/keyspace/types.ts';
import {
  deadlineError,
  integerClamped,
  keptDeadline,
  parseStringOptions,
  setComparison,
  positiveDeadline,
  SPAN_BASE_MS_MAX,
  stringOptions,
} from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import {
  delEvent,
  eventOrDel,
  hasKeyword,
  plainSetEvents,
  setAndExpireEvents,
  setEvents,
  setManyEvents,
} from '../effects/events.ts';
import { asDeadline, asDeletion, jointly } from '../effects/propagation.ts';
import { Errors, wrongArity } from '../errors.ts';
import { firstKeyIsAbsent, firstKeyIsLive, lockIsTaken } from '../no-change.ts';
import { ALL_KEYS, NO_KEYS, family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { compare } from './comparisons.ts';
import { asSet, asString } from './propagation.ts';
import { expireAtOnce, isString, replyString, setTo } from './values.ts';

const validateDeadline = (
  args: Args,
  i: number,
  unitMs: number,
  absolute: boolean,
  command: string,
): string | undefined => deadlineError(positiveDeadline(args, i, unitMs, absolute ? 0 : SPAN_BASE_MS_MAX), command);

function handleSet(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count === 3) {
    setTo(context, 2, -1);
    reply.ok();
    return;
  }
  if (!parseStringOptions(args, 3, 'set')) return reply.error(Errors.syntax);
  const options = stringOptions;
  if (options.comparison !== undefined && context.old.setLacksComparisons) return reply.error(Errors.syntax);
  let expiryMs = -1;
  if (options.expireAt !== 0) {
    expiryMs = positiveDeadline(args, options.expireAt, options.unitMs, options.absolute ? 0 : context.nowMs);
    const error = deadlineError(expiryMs, 'set', context.old);
    if (error !== undefined) return reply.error(error);
    expiryMs = keptDeadline(expiryMs);
  }
  // The gate can't refuse this: Redis 8.8 takes such a command, and sends it to an import as it is.
  const hasTwoConditions = options.comparison !== undefined && (options.nx || options.xx);
  if (hasTwoConditions && !context.isImported && !context.old.setTakesNxAfterComparison)
    return reply.error(Errors.syntax);
  const key = options.get ? context.lookupWriteCounted(1) : context.lookupWrite(1);
  if (options.get && key !== 0 && !isString(context, key)) return;
  const isMet = meetsConditions(context, key);
  if (typeof isMet === 'string') return reply.error(isMet);
  if (options.get && key !== 0) replyString(context, key);
  else if (options.get || !isMet) reply.null();
  if (!isMet) return;
  if (options.keepTtl && key !== 0) expiryMs = context.keyspace.expiryMs(key);
  if (options.absolute && expiryMs <= context.overMs && !context.old.setStoresExpiredKey) expireAtOnce(context, key);
  else setTo(context, 2, expiryMs);
  if (!options.get) reply.ok();
}

/** Returns whether SET's parsed options let it write the key, or an error text. A missing key equals nothing. */
function meetsConditions(context: CommandContext, key: Handle): boolean | string {
  const { nx, xx, comparison, comparedAt } = stringOptions;
  if (key === 0) return !xx && comparison?.wantsEqual !== true;
  if (nx || comparison === undefined) return !nx;
  if (context.keyspace.type(key) !== ValueType.string) return Errors.wrongType;
  return compare(context, key, comparison, comparedAt);
}

function validateSet(args: Args): string | undefined {
  if (args.count === 3) return undefined;
  if (!parseStringOptions(args, 3, 'set')) return Errors.syntax;
  const { expireAt, unitMs, absolute } = stringOptions;
  return expireAt === 0 ? undefined : validateDeadline(args, expireAt, unitMs, absolute, 'set');
}

function handleSetWithTtl(context: CommandContext, unitMs: number, name: string): void {
  const expiryMs = positiveDeadline(context.args, 2, unitMs, context.nowMs);
  const error = deadlineError(expiryMs, name, context.old);
  if (error !== undefined) return context.reply.error(error);
  setTo(context, 3, keptDeadline(expiryMs));
  context.reply.ok();
}

function handleSetnx(context: CommandContext): void {
  if (context.lookupWrite(1) !== 0) return context.reply.integer(0);
  setTo(context, 2, -1);
  context.reply.integer(1);
}

function handleGet(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) return context.reply.null();
  if (isString(context, key)) replyString(context, key);
}

function handleGetset(context: CommandContext): void {
  const key = context.lookupWriteCounted(1);
  if (key === 0) context.reply.null();
  else if (!isString(context, key)) return;
  else replyString(context, key);
  setTo(context, 2, -1);
}

function handleGetdel(context: CommandContext): void {
  const key = context.lookupWriteCounted(1);
  if (key === 0) return context.reply.null();
  if (!isString(context, key)) return;
  replyString(context, key);
  context.db.remove(key);
  context.dirty++;
}

function handleGetex(context: CommandContext): void {
  const { args, reply, db } = context;
  if (!parseStringOptions(args, 2, 'getex')) return reply.error(Errors.syntax);
  const { expireAt, unitMs, absolute, persist } = stringOptions;
  const key = context.lookupWriteCounted(1);
  if (key === 0) return reply.null();
  if (!isString(context, key)) return;
  let expiryMs = -1;
  if (expireAt !== 0) {
    expiryMs = positiveDeadline(args, expireAt, unitMs, absolute ? 0 : context.nowMs);
    const error = deadlineError(expiryMs, 'getex', context.old);
    if (error !== undefined) return reply.error(error);
    expiryMs = keptDeadline(expiryMs);
  }
  replyString(context, key);
  if (expireAt !== 0) {
    if (absolute && expiryMs <= context.overMs) db.remove(key);
    else db.setExpiry(key, expiryMs);
    context.dirty++;
  } else if (persist && context.keyspace.expiryMs(key) !== -1) {
    db.setExpiry(key, -1);
    context.dirty++;
  }
}

function handleMget(context: CommandContext): void {
  const { args, reply } = context;
  const { count } = args;
  reply.array(count - 1);
  for (let i = 1; i < count; i++) {
    const key = context.lookupRead(i);
    if (key === 0 || context.keyspace.type(key) !== ValueType.string) reply.null();
    else replyString(context, key);
  }
}

function setPairs(context: CommandContext): void {
  const { args, db } = context;
  const { bytes, starts, ends, count } = args;
  for (let i = 1; i < count; i += 2) {
    db.setString(bytes, starts[i]!, ends[i]!, bytes, starts[i + 1]!, ends[i + 1]!, -1);
  }
  context.dirty += (count - 1) / 2;
}

function handleMset(context: CommandContext): void {
  if (context.args.count % 2 === 0) return context.reply.error(wrongArity('mset'));
  setPairs(context);
  context.reply.ok();
}

function handleMsetnx(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count % 2 === 0) return reply.error(wrongArity('msetnx'));
  for (let i = 1; i < args.count; i += 2) {
    if (context.lookupWrite(i) !== 0) return reply.integer(0);
  }
  setPairs(context);
  reply.integer(1);
}

const INT32_MAX = 0x7fff_ffff;

/** Returns the position after MSETEX's pairs and fills `stringOptions`, or returns an error text. */
function parseMsetex(args: Args): number | string {
  const pairs = integerClamped(args, 1);
  if (!(pairs >= 1 && pairs <= INT32_MAX)) return 'ERR invalid numkeys value';
  const end = 2 + 2 * pairs;
  if (end > args.count) return 'ERR wrong number of key-value pairs';
  return parseStringOptions(args, end, 'msetex') ? end : Errors.syntax;
}

function validateMsetex(args: Args): string | undefined {
  const end = parseMsetex(args);
  if (typeof end === 'string') return end;
  const { expireAt, unitMs, absolute } = stringOptions;
  return expireAt === 0 ? undefined : validateDeadline(args, expireAt, unitMs, absolute, 'msetex');
}

function handleMsetex(context: CommandContext): void {
  const { args, reply, db, keyspace } = context;
  const end = parseMsetex(args);
  if (typeof end === 'string') return reply.error(end);
  const { nx, xx, keepTtl, expireAt, unitMs, absolute } = stringOptions;
  const askedMs = expireAt === 0 ? -1 : positiveDeadline(args, expireAt, unitMs, absolute ? 0 : context.nowMs);
  const error = deadlineError(askedMs, 'msetex');
  if (error !== undefined) return reply.error(error);
  for (let i = 2; (nx || xx) && i < end; i += 2) if ((context.lookupWrite(i) !== 0) === nx) return reply.integer(0);
  const { bytes, starts, ends } = args;
  for (let i = 2; i < end; i += 2) {
    const old = keepTtl ? context.lookupWrite(i) : 0;
    const expiryMs = old === 0 ? askedMs : keyspace.expiryMs(old);
    db.setString(bytes, starts[i]!, ends[i]!, bytes, starts[i + 1]!, ends[i + 1]!, expiryMs);
    context.dirty++;
  }
  reply.integer(1);
}

function setKeyFlags(args: Args): readonly string[] {
  for (let i = 3; i < args.count; i++) if (args.is(i, 'GET')) return ['RW', 'access', 'update'];
  return [setComparison(args) === undefined ? 'OW' : 'RW', 'update'];
}

const command = family({ group: 'string', categories: ['string'], keys: ONE_KEY });

export const stringCommands: readonly CommandSpec[] = [
  command('get', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '1.0.0',
    summary: 'Returns the string at a key',
    handler: handleGet,
  }),

  command('getdel', {
    usage: 'key',
    arity: 2,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'delete'],
    since: '6.2.0',
    summary: 'Returns the string at a key and deletes the key',
    grows: 'never',
    propagates: asDeletion,
    events: delEvent,
    changesNothing: firstKeyIsAbsent,
    handler: handleGetdel,
  }),

  command('getex', {
    usage: 'key [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST]',
    arity: -2,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    since: '6.2.0',
    summary: 'Returns the string at a key and sets or removes its deadline',
    validate: (args) => (parseStringOptions(args, 2, 'getex') ? undefined : Errors.syntax),
    grows: 'carried',
    propagates: asDeadline,
    events: eventOrDel('g', (args) => (hasKeyword(args, 2, 'PERSIST') ? 'persist' : 'expire')),
    handler: handleGetex,
  }),

  command('getset', {
    usage: 'key value',
    arity: 3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    since: '1.0.0',
    summary: 'Sets a key and returns the string that it held',
    grows: 'carried',
    propagates: asString,
    events: plainSetEvents,
    handler: handleGetset,
  }),

  command('mget', {
    usage: 'key...',
    arity: -2,
    flags: ['readonly', 'fast'],
    keys: ALL_KEYS,
    keyFlags: ['RO', 'access'],
    since: '1.0.0',
    summary: 'Returns the strings at several keys',
    complexity: 'O(N) where N is the number of keys',
    handler: handleMget,
  }),

  command('mset', {
    usage: '(key value)...',
    arity: -3,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: -1, step: 2 },
    keyFlags: ['OW', 'update'],
    since: '1.0.1',
    summary: 'Sets several keys',
    complexity: 'O(N) where N is the number of keys',
    validate: (args) => (args.count % 2 === 0 ? wrongArity('mset') : undefined),
    grows: 'carried',
    propagates: jointly(asString),
    events: setManyEvents,
    handler: handleMset,
  }),

  command('msetex', {
    usage:
      'numkeys (key value)... [NX|XX] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]',
    arity: -4,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: NO_KEYS,
    keysCountedAt: 1,
    countedStep: 2,
    keyFlags: ['OW', 'update'],
    since: '8.4.0',
    summary: 'Sets several keys with one deadline, all or none',
    complexity: 'O(N) where N is the number of keys',
    validate: validateMsetex,
    grows: 'carried',
    propagates: asString,
    events: setManyEvents,
    handler: handleMsetex,
  }),

  command('msetnx', {
    usage: '(key value)...',
    arity: -3,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: -1, step: 2 },
    keyFlags: ['OW', 'insert'],
    since: '1.0.1',
    summary: 'Sets several keys, only if none of them exists',
    complexity: 'O(N) where N is the number of keys',
    validate: (args) => (args.count % 2 === 0 ? wrongArity('msetnx') : undefined),
    grows: 'carried',
    propagates: jointly(asString),
    events: setManyEvents,
    handler: handleMsetnx,
  }),

  command('psetex', {
    usage: 'key milliseconds value',
    arity: 4,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update'],
    since: '2.6.0',
    summary: 'Sets a key with a time to live in milliseconds',
    validate: (args) => validateDeadline(args, 2, 1, false, 'psetex'),
    grows: 'carried',
    propagates: asString,
    events: setAndExpireEvents,
    handler: (context) => handleSetWithTtl(context, 1, 'psetex'),
  }),

  command('set', {
    usage:
      'key value [NX|XX|IFEQ old-value|IFNE old-value|IFDEQ digest|IFDNE digest] [GET] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]',
    arity: -3,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'access', 'update', 'variable_flags'],
    keyFlagsFrom: setKeyFlags,
    since: '1.0.0',
    summary: 'Sets a key, whatever it held',
    validate: validateSet,
    grows: 'carried',
    propagates: asSet,
    events: setEvents,
    changesNothing: lockIsTaken,
    handler: handleSet,
  }),

  command('setex', {
    usage: 'key seconds value',
    arity: 4,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update'],
    since: '2.0.0',
    summary: 'Sets a key with a time to live in seconds',
    validate: (args) => validateDeadline(args, 2, 1000, false, 'setex'),
    grows: 'carried',
    propagates: asString,
    events: setAndExpireEvents,
    handler: (context) => handleSetWithTtl(context, 1000, 'setex'),
  }),

  command('setnx', {
    usage: 'key value',
    arity: 3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['OW', 'insert'],
    since: '1.0.0',
    summary: 'Sets a key, only if it does not exist',
    grows: 'carried',
    propagates: asString,
    events: plainSetEvents,
    changesNothing: firstKeyIsLive,
    handler: handleSetnx,
  }),
];
