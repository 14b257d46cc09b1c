// MEMCACHED: the commands that requests on memcached-port become (src/features/memcached/server). Each is about one key, and
// follows memcached 1.6.18. options.ts has their options, outcomes.ts their replies.
//
// What must hold: no client sees a key between two of these commands in one record, since a cas names a record. So
// they run neither in transactions nor in scripts.
import type { ServerApi, SessionApi } from '../../../commands/api.ts';
import { replyHelp, replyUnknownSubcommand } from '../../../commands/connection/commands.ts';
import type { CommandContext } from '../../../commands/context.ts';
import {
  noEvents,
  removeItemEvents,
  storeItemEvents,
  touchItemEvents,
  vivifyItemEvents,
} from '../../../commands/effects/events.ts';
import { Errors } from '../../../commands/errors.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { family, NO_KEYS, type CommandFlag, type CommandSpec, type Handler } from '../../../commands/spec.ts';
import { lengthAt, moving } from '../../../commands/string/growth.ts';
import { delayFlush, fitsItem, isItem, newCas, setTrailer, trailerOf } from '../../../commands/string/items.ts';
import { isString, stringsOf } from '../../../commands/string/values.ts';
import type { Args } from '../../../resp/args.ts';
import type { Handle } from '../../../store/keyspace/database.ts';
import { ITEM_BYTES_MAX, ItemState, type ItemTrailer } from '../../../store/keyspace/item.ts';
import { NO_EXPIRY } from '../../../store/keyspace/record.ts';
import { ValueType } from '../../../store/keyspace/types.ts';
import { ACTS_AS } from './acts-as.ts';
import {
  deadlineOf,
  letterAt,
  NUMBER_BYTES_MAX,
  numberAt,
  Options,
  parseUnsigned,
  SECONDS_MAX,
  secondsLeft,
} from './options.ts';
import { CREATED, ITEM_FIELDS, Status, WINS } from './outcomes.ts';
import { asItem, asStoredItem, asTouchedItem } from './propagation.ts';

const KEY = 2;
const VALUE = 3;
const NO_BYTES = new Uint8Array(0);

const HELP = [
  'READ, FETCH, VIVIFY, STORE, COUNT, REMOVE, FLAGS, FLUSH, NOOP, STATS, RESETSTAT',
  '    Requests of clients on memcached-port. Applications do not send them here.',
];

/** Returns a handler that first reads the options behind the key, or from argument `first` on. */
const withOptions =
  (allowed: string, run: (context: CommandContext, options: Options) => void, first = KEY + 1): Handler =>
  (context) => {
    const options = Options.of(context.args, first, allowed);
    if (options === undefined) context.reply.error(Errors.syntax);
    else run(context, options);
  };

const isPast = ({ nowMs }: CommandContext, deadlineMs: number): boolean =>
  deadlineMs !== NO_EXPIRY && deadlineMs <= nowMs;

/** Returns the seconds since the key's last access on this node. Call it before the lookup, which is one. */
function idleSeconds({ args, db, keyspace }: CommandContext, { wantsIdle }: Options): number {
  const h = wantsIdle && keyspace.policy === 'lru' ? db.find(args.bytes, args.start(KEY), args.end(KEY)) : 0;
  return h === 0 ? 0 : Math.floor(keyspace.idleMs(h) / 1000);
}

function replyItem(
  { keyspace, reply }: CommandContext,
  h: Handle,
  { flags, cas, state }: ItemTrailer,
  seconds: number,
  idle: number,
  wantsValue: boolean,
): void {
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  reply.array(ITEM_FIELDS);
  reply.integer(state);
  reply.integer(flags);
  reply.integer(cas);
  reply.integer(seconds);
  reply.integer(end - start);
  reply.integer(idle);
  reply.bulk(bytes, start, wantsValue ? end : start);
}

function read(context: CommandContext, options: Options): void {
  const { keyspace, nowMs, reply } = context;
  const idle = idleSeconds(context, options);
  const h = options.isPeek ? context.lookupPeek(KEY) : context.lookupRead(KEY);
  if (h === 0 || keyspace.type(h) !== ValueType.string) return reply.simple(Status.notFound);
  const seconds = secondsLeft(keyspace.expiryMs(h), nowMs);
  replyItem(context, h, trailerOf(keyspace, h, options.wantsCas), seconds, idle, options.wantsValue);
}

interface Lifetime {
  readonly deadlineMs: number;
  /** Seconds left where the option t stands. */
  readonly seconds: number;
  /** Fewer seconds are left than the option R names. */
  readonly endsSoon: boolean;
}

/** Applies the options T, N, R and t in their order, as memcached does. `h` is 0 for a key that is created. */
function lifetimeOf({ args, keyspace, nowMs }: CommandContext, h: Handle): Lifetime {
  let deadlineMs = h === 0 ? NO_EXPIRY : keyspace.expiryMs(h);
  let seconds = -1;
  let endsSoon = false;
  for (let i = KEY + 1; i < args.count; i++) {
    const letter = letterAt(args, i);
    if (letter === 'T' || (letter === 'N' && h === 0)) deadlineMs = deadlineOf(numberAt(args, i), nowMs);
    else if (letter === 't') seconds = secondsLeft(deadlineMs, nowMs);
    else if (letter === 'R' && deadlineMs !== NO_EXPIRY)
      endsSoon = secondsLeft(deadlineMs, nowMs) < secondsLeft(deadlineOf(numberAt(args, i), nowMs), nowMs);
  }
  return { deadlineMs, seconds, endsSoon };
}

/** Stores bytes[start, end) under the command's key with a new cas. Returns the key's handle. */
function put(
  context: CommandContext,
  bytes: Uint8Array,
  start: number,
  end: number,
  { flags, state }: Omit<ItemTrailer, 'cas'>,
  deadlineMs: number,
): Handle {
  const { args, db } = context;
  const trailer = { flags, cas: newCas(context), state };
  context.dirty++;
  return db.setItem(args.bytes, args.start(KEY), args.end(KEY), bytes, start, end, trailer, deadlineMs);
}

/** Sets the key's deadline, or deletes the key if that has passed. */
function expireAt(context: CommandContext, h: Handle, deadlineMs: number): void {
  if (isPast(context, deadlineMs)) context.db.remove(h);
  else if (deadlineMs !== context.keyspace.expiryMs(h)) context.db.setExpiry(h, deadlineMs);
  else return;
  context.dirty++;
}

function fetch(context: CommandContext, options: Options): void {
  const { db, keyspace, reply } = context;
  const idle = idleSeconds(context, options);
  const found = context.lookupWrite(KEY);
  if (found === 0 ? !options.creates : keyspace.type(found) !== ValueType.string) return reply.simple(Status.notFound);
  const { deadlineMs, seconds, endsSoon } = lifetimeOf(context, found);
  let h = found === 0 ? put(context, NO_BYTES, 0, 0, { flags: 0, state: 0 }, deadlineMs) : found;
  const { flags, cas, state } = trailerOf(keyspace, h, options.wantsCas || endsSoon);
  const isOutdated = found === 0 || endsSoon || (state & ItemState.stale) !== 0;
  const wins = options.mayWin && isOutdated && (state & ItemState.won) === 0 && fitsItem(keyspace, h);
  replyItem(context, h, { flags, cas, state: state | (wins ? WINS : 0) }, seconds, idle, options.wantsValue);
  const after = state | (wins ? ItemState.won : 0) | (options.isPeek ? 0 : ItemState.fetched);
  // An ordinary string stays one unless it needs the state `won`.
  if (after !== state && (wins || isItem(keyspace, h)))
    h = db.unwatched(() => setTrailer(keyspace, db, h, { flags, cas, state: after }));
  expireAt(context, h, deadlineMs);
}

/** Modes: Set, add (E), Replace, Append, Prepend, and Compare with the option C. */
const STORE_MODES = ['', 'S', 'E', 'R', 'A', 'P', 'C'];

function store(context: CommandContext, options: Options): void {
  const { args, keyspace, nowMs, reply } = context;
  const { mode, flags, cas = 0 } = options;
  if (!STORE_MODES.includes(mode)) return reply.error(Errors.syntax);
  if (args.length(VALUE) > ITEM_BYTES_MAX) return reply.error(`ERR an item has at most ${ITEM_BYTES_MAX} bytes`);
  const h = context.lookupWrite(KEY);
  let deadlineMs = deadlineOf(options.exptime ?? 0, nowMs);
  let state = 0;
  if (mode === 'E') {
    if (h !== 0) return reply.simple(Status.notStored);
  } else if (mode !== '' && mode !== 'S') {
    if (h === 0) return reply.simple(mode === 'C' ? Status.notFound : Status.notStored);
    if (!isString(context, h)) return;
    const old = trailerOf(keyspace, h, cas !== 0);
    const matches = cas !== 0 && cas === old.cas;
    if (mode === 'A' || mode === 'P')
      return matches || cas === 0 ? extend(context, h, old.flags, mode) : reply.simple(Status.exists);
    if (mode === 'C' && !matches) {
      if (!options.invalidates || cas === 0 || cas > old.cas) return reply.simple(Status.exists);
      deadlineMs = keyspace.expiryMs(h);
      state = ItemState.stale | (old.state & ItemState.won);
    }
  }
  if (!isPast(context, deadlineMs))
    put(context, args.bytes, args.start(VALUE), args.end(VALUE), { flags, state }, deadlineMs);
  else if (h !== 0) expireAt(context, h, deadlineMs);
  reply.integer(newCas(context));
}

function extend(context: CommandContext, h: Handle, flags: number, mode: 'A' | 'P'): void {
  const { args, db, keyspace, reply } = context;
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  if (end - start + args.length(VALUE) > ITEM_BYTES_MAX) return reply.simple(Status.notStored);
  const cas = newCas(context);
  if (mode === 'A' && isItem(keyspace, h)) {
    db.appendToItem(h, args.bytes, args.start(VALUE), args.end(VALUE), { flags, cas, state: 0 });
    context.dirty++;
  } else {
    const old = bytes.subarray(start, end);
    const joined = Buffer.concat(mode === 'A' ? [old, args.view(VALUE)] : [args.view(VALUE), old]);
    put(context, joined, 0, joined.length, { flags, state: 0 }, keyspace.expiryMs(h));
  }
  reply.integer(cas);
}

function counterIn({ keyspace }: CommandContext, h: Handle): bigint | undefined {
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  const head = Buffer.from(bytes.buffer, bytes.byteOffset + start, Math.min(end - start, NUMBER_BYTES_MAX));
  // The number must end within the head of a longer value.
  return parseUnsigned(head.toString('latin1') + (end - start > NUMBER_BYTES_MAX ? '…' : ''));
}

/** Modes: Increment, which wraps at 2^64, and Decrement, which stops at 0. */
function count(context: CommandContext, { mode, cas = 0, creates, delta, initial }: Options): void {
  const { keyspace, reply } = context;
  if (mode !== 'I' && mode !== 'D') return reply.error(Errors.syntax);
  const found = context.lookupWrite(KEY);
  let value = initial;
  let flags = 0;
  if (found !== 0) {
    if (!isString(context, found)) return;
    const old = trailerOf(keyspace, found, cas !== 0);
    if (cas !== 0 && cas !== old.cas && stringsOf(keyspace).length(found) > 0) return reply.simple(Status.exists);
    const before = counterIn(context, found);
    if (before === undefined) return reply.simple(Status.notNumber);
    value = mode === 'I' ? BigInt.asUintN(64, before + delta) : before > delta ? before - delta : 0n;
    flags = old.flags;
  } else if (!creates) return reply.simple(Status.notFound);
  const { deadlineMs, seconds } = lifetimeOf(context, found);
  const text = Buffer.from(String(value), 'latin1');
  const h = put(context, text, 0, text.length, { flags, state: 0 }, deadlineMs);
  replyItem(context, h, { ...trailerOf(keyspace, h, true), state: found === 0 ? CREATED : 0 }, seconds, 0, true);
  expireAt(context, h, deadlineMs);
}

/** Gives a string that fits an item these flags and this state, and a new cas. Listeners take it for a new value. */
function renew(context: CommandContext, h: Handle, flags: number, state: number): Handle {
  const { db, keyspace } = context;
  const trailer = { flags, cas: newCas(context), state };
  return isItem(keyspace, h) ? db.appendToItem(h, NO_BYTES, 0, 0, trailer) : setTrailer(keyspace, db, h, trailer);
}

function remove(context: CommandContext, { cas, exptime, invalidates }: Options): void {
  const { db, keyspace, nowMs, reply } = context;
  const h = context.lookupWrite(KEY);
  if (h === 0) return reply.simple(Status.notFound);
  if ((cas !== undefined || invalidates) && !isString(context, h)) return;
  if (cas !== undefined && (cas === 0 || cas !== trailerOf(keyspace, h, true).cas)) return reply.simple(Status.exists);
  context.dirty++;
  if (invalidates && fitsItem(keyspace, h)) {
    const { flags, state } = trailerOf(keyspace, h, false);
    const renewed = renew(context, h, flags, ItemState.stale | (state & ItemState.fetched));
    if (exptime !== undefined) expireAt(context, renewed, deadlineOf(exptime, nowMs));
  } else db.remove(h);
  reply.ok();
}

/** Gives a string flags, and with I the state `stale`, in a cluster that has got the value from another one. */
function setFlags(context: CommandContext, { flags, invalidates }: Options): void {
  const { keyspace, reply } = context;
  const h = context.lookupWrite(KEY);
  if (h === 0 || keyspace.type(h) !== ValueType.string || !fitsItem(keyspace, h)) return reply.simple(Status.notFound);
  renew(context, h, flags, invalidates ? ItemState.stale : 0);
  context.dirty++;
  reply.ok();
}

/** Bounds a change of an item, or of a string that becomes one. Either may move to a longer block. */
function itemGrowth(gauge: Gauge): number {
  const length = lengthAt(gauge, KEY);
  return moving(gauge, 2 * length, length);
}

function flush(context: CommandContext): void {
  const { args, db, nowMs, reply } = context;
  const exptime = args.integer(2);
  if (!(exptime > 0 && exptime <= SECONDS_MAX)) return reply.error(Errors.outOfRange);
  delayFlush(db, deadlineOf(exptime, nowMs));
  context.dirty++;
  reply.ok();
}

/** Keeps FLUSH in memcached-database. The client's node checks that, since an older log lacks the setting. */
function flushForLog(args: Args, server: ServerApi, _users: unknown, session: SessionApi): readonly string[] | string {
  const database = server.config.get(['memcached-database'])[0]?.[1];
  if (String(session.db) !== database)
    return `ERR MEMCACHED FLUSH is only for memcached-database, which is ${database}`;
  return Number.isNaN(args.integer(2)) ? Errors.outOfRange : ['MEMCACHED', 'FLUSH', args.latin1(2)];
}

const ALONE: readonly CommandFlag[] = ['noscript', 'no_multi'];
const shared = { group: 'memcached', since: '0.1.0' };
const command = family({
  ...shared,
  usage: 'key [option...]',
  arity: -3,
  insideExec: 'refuse',
  categories: ['string'],
  keys: { first: KEY, last: KEY, step: 1 },
});

/** Requests that the port answers itself. Their command keeps the reply's place, and checks the user's rights. */
const placeholder = family({
  group: shared.group,
  since: shared.since,
  arity: 2,
  ahead: true,
  handler: ({ reply }: CommandContext) => reply.ok(),
});
const ANY_TIME: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast', 'skip_monitor'];

export const memcachedCommand: CommandSpec = family(shared)('memcached', {
  arity: -2,
  summary: 'Requests of memcached clients',
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    command('read', {
      actsAs: ACTS_AS.read,
      flags: ['readonly', 'fast', ...ALONE],
      keyFlags: ['RO', 'access'],
      summary: 'Returns a string with its flags and cas',
      handler: withOptions('vclu', read),
    }),
    command('fetch', {
      actsAs: ACTS_AS.fetch,
      flags: ['write', 'fast', ...ALONE],
      keyFlags: ['RW', 'access', 'update'],
      summary: 'Returns a string with its flags and cas, and changes its deadline or marks',
      grows: itemGrowth,
      propagates: asTouchedItem,
      events: touchItemEvents,
      handler: withOptions('vclutTRW', fetch),
    }),
    command('vivify', {
      actsAs: ACTS_AS.vivify,
      flags: ['write', 'denyoom', 'fast', ...ALONE],
      keyFlags: ['RW', 'access', 'update'],
      summary: 'Does what FETCH does, and creates a missing key',
      grows: itemGrowth,
      propagates: asTouchedItem,
      events: vivifyItemEvents,
      handler: withOptions('vclutTRWN', fetch),
    }),
    command('store', {
      actsAs: ACTS_AS.store,
      usage: 'key value [option...]',
      arity: -4,
      flags: ['write', 'denyoom', ...ALONE],
      keyFlags: ['RW', 'update'],
      summary: 'Stores a string with flags',
      grows: itemGrowth,
      propagates: asStoredItem,
      events: storeItemEvents('set'),
      handler: withOptions('MFTCI', store, VALUE + 1),
    }),
    command('count', {
      actsAs: ACTS_AS.count,
      flags: ['write', 'denyoom', 'fast', ...ALONE],
      keyFlags: ['RW', 'access', 'update'],
      summary: 'Changes an unsigned counter',
      grows: itemGrowth,
      propagates: asItem,
      events: storeItemEvents('incrby'),
      handler: withOptions('MDJCNTt', count),
    }),
    command('remove', {
      actsAs: ACTS_AS.remove,
      flags: ['write', 'fast', ...ALONE],
      categories: ['keyspace'],
      keyFlags: ['RM', 'delete'],
      summary: 'Deletes a key, or marks it stale',
      grows: itemGrowth,
      propagates: asTouchedItem,
      events: removeItemEvents,
      handler: withOptions('CIT', remove),
    }),
    command('flags', {
      actsAs: ACTS_AS.flags,
      flags: ['write', ...ALONE],
      keyFlags: ['RW', 'update'],
      summary: 'Sets the flags of a string',
      grows: itemGrowth,
      propagates: asTouchedItem,
      events: noEvents,
      handler: withOptions('FI', setFlags),
    }),
    command('flush', {
      actsAs: ACTS_AS.flush,
      usage: 'exptime:int',
      arity: 3,
      flags: ['write', ...ALONE],
      categories: ['keyspace', 'dangerous'],
      keys: NO_KEYS,
      summary: 'Has the database emptied later',
      forLog: flushForLog,
      grows: 'carried',
      propagates: asItem,
      events: noEvents,
      handler: flush,
    }),
    placeholder('noop', {
      flags: [...ANY_TIME, 'no_auth'],
      categories: ['connection'],
      summary: 'Keeps the place of a reply that needs no data',
      outsideLog: { concerns: 'connection', catchesUp: false },
    }),
    placeholder('stats', {
      flags: ANY_TIME,
      categories: ['read'],
      actsAs: ACTS_AS.stats,
      summary: 'Checks the right to the statistics of memcached-port',
      outsideLog: { concerns: 'node', catchesUp: false },
    }),
    placeholder('resetstat', {
      flags: [...ANY_TIME, 'admin'],
      actsAs: ACTS_AS.resetstat,
      summary: 'Checks the right to reset the statistics of memcached-port',
      outsideLog: { concerns: 'node', catchesUp: false },
    }),
    family(shared)('help', {
      arity: 2,
      flags: ['noscript', 'loading', 'stale'],
      summary: 'The subcommands of MEMCACHED',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'memcached', HELP),
    }),
  ],
});
