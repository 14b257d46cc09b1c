// Commands on Bloom filters, with the replies and errors of Redis 8.
import { MiB } from '../../../base/limits.ts';
import { integerClamped, spanAt } from '../../../commands/arguments.ts';
import { cutError } from '../../../commands/common/cuts.ts';
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { onlyNewEvent } from '../../../commands/effects/events.ts';
import { asSent, argList } from '../../../commands/effects/propagation.ts';
import { Errors, wrongArity } from '../../../commands/errors.ts';
import { formatGeneral } from '../../../commands/lua/numbers.ts';
import { type CommandSpec, family, ONE_KEY } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import { type Handle, ValueType } from '../../../store/keyspace/types.ts';
import { DEFAULT_RESERVATION, type Insertion, parseInsert, parseReserve } from './arguments.ts';
import type { Chain } from './chain.ts';
import type { BloomFilters } from './filters.ts';
import { inserting, insertingWithOptions, loading, reserving } from './growth.ts';
import { headerOf, shapeOf } from './header.ts';
import { HALVINGS_MAX, newShape, nextSubFilter, Option, type Shape, sizeOf, type SubFilter, sumOf } from './shape.ts';

const notFound = 'ERR not found';
const badData = 'ERR received bad data';
const cannotCreate = 'ERR could not create filter';
const full = 'ERR non scaling filter is full';
const tooLarge = 'ERR Bloom filter exceeds maximum allowed size (proto-max-bulk-len)';
const tooMuchWork = 'ERR too much work on Bloom filters for one command, transaction or script';

/** Longest chunk of BF.SCANDUMP, as in Redis. */
const CHUNK_BYTES_MAX = 16 * MiB;
/** Cursor behind the header. A later one is this plus the bytes of bits up to its chunk's end. */
const HEADER_CURSOR = 1;
/**
 * Prices in scripts: of a bit that is looked at, of a sub-filter's row, and bytes that are hashed or filled in a step.
 */
const PROBE_STEPS = 4;
const ROW_STEPS = 40;
const BYTES_PER_STEP = 4;
/**
 * Prices in probes, which are the units of WorkBudget: of a row that is read, and of one that is created or printed. An
 * item may cost half a million probes on a long chain of sub-filters.
 */
const ROW_PROBES = 10;
const DEAR_ROW_PROBES = 100;
/** Bytes that are hashed, and new ones that are zeroed, in the time of a probe. */
const HASHED_BYTES_PER_PROBE = 8;
const ZEROED_BYTES_PER_PROBE = 256;

const filtersOf = ({ keyspace }: CommandContext): BloomFilters => keyspace.values(ValueType.bloom) as BloomFilters;
const isFilter = ({ keyspace }: CommandContext, key: Handle): boolean => keyspace.type(key) === ValueType.bloom;
const errorOf = (parsed: object | string): string | undefined => (typeof parsed === 'string' ? parsed : undefined);

/** Replies an error and returns undefined if the key is missing or holds another type. */
function chainOrReply(context: CommandContext, key: Handle): Chain | undefined {
  if (key === 0 || !isFilter(context, key)) return void context.reply.error(key === 0 ? notFound : Errors.wrongType);
  const chain = filtersOf(context).open(key);
  context.steps += chain.length * ROW_STEPS;
  return chain;
}

/** Does what `chainOrReply` does, for a command that goes through all rows and has to pay for them. */
function rowsOrReply(context: CommandContext, key: Handle, rowProbes = ROW_PROBES): Chain | undefined {
  const chain = chainOrReply(context, key);
  if (chain === undefined || context.work.begin(context).spend(chain.length * rowProbes)) return chain;
  return void context.reply.error(cutError(context, tooMuchWork));
}

const hashingProbes = (args: Args, i: number): number => Math.ceil(args.length(i) / HASHED_BYTES_PER_PROBE);
const creationProbes = (rows: number, bytes: number): number =>
  rows * DEAR_ROW_PROBES + Math.ceil(bytes / ZEROED_BYTES_PER_PROBE);

function append(context: CommandContext, chain: Chain, subFilter: SubFilter): void {
  chain.append(subFilter);
  context.steps += ROW_STEPS + Math.ceil(subFilter.bytes / BYTES_PER_STEP);
}

/** Creates the key at argument 1 with bits that are all 0. Returns errors as text. */
function create(context: CommandContext, shape: Shape | undefined): Handle | string {
  if (shape === undefined) return cannotCreate;
  const { subFilters } = shape;
  const bytes = sumOf(subFilters, 'bytes');
  if (sizeOf(subFilters.length, bytes) > context.settings['proto-max-bulk-len']) return tooLarge;
  if (!context.work.begin(context).spend(creationProbes(subFilters.length, bytes)))
    return cutError(context, tooMuchWork);
  const filters = filtersOf(context);
  const key = filters.create(context.db, spanAt(context.args, 1));
  const chain = filters.open(key);
  chain.begin(shape.options, shape.expansion);
  for (const subFilter of subFilters) append(context, chain, subFilter);
  context.db.endChange(key);
  context.dirty++;
  return key;
}

function replyCreated(context: CommandContext, shape: Shape | undefined): void {
  const created = create(context, shape);
  replyOutcome(context.reply, typeof created === 'string' ? created : undefined);
}

function handleReserve(context: CommandContext): void {
  const reservation = parseReserve(context.args);
  if (typeof reservation === 'string') return context.reply.error(reservation);
  const key = context.lookupWrite(1);
  if (key !== 0) return context.reply.error(isFilter(context, key) ? 'ERR item exists' : Errors.wrongType);
  replyCreated(context, newShape(reservation));
}

/** Returns the sub-filter that a full chain needs for one more item, or why it can't have one. */
function growthOf({ settings }: CommandContext, chain: Chain): SubFilter | string {
  const { length, options } = chain;
  if ((options & Option.nonScaling) !== 0) return full;
  const next = nextSubFilter(chain.subFilter(length - 1), options, chain.expansion);
  if (next === undefined || length === HALVINGS_MAX) return 'ERR problem inserting into filter';
  return sizeOf(length + 1, chain.bytes + next.bytes) > settings['proto-max-bulk-len'] ? tooLarge : next;
}

function chargeItems(context: CommandContext, chain: Chain, first: number): void {
  const { args } = context;
  const bytes = args.end(args.count - 1) - args.start(first);
  context.steps += chain.probes * PROBE_STEPS + Math.ceil(bytes / BYTES_PER_STEP);
}

/**
 * Adds the items from argument `first` on and replies for each, up to one for which the budget has no room. The caller
 * has paid for hashing the first. Returns how many replies that were.
 */
function addItems(context: CommandContext, key: Handle, chain: Chain, first: number): number {
  const { args, db, reply, work } = context;
  /** Position of the last item that was added, or 0. */
  let added = 0;
  let refusal: string | undefined;
  let i = first;
  /** Probes of the chain that the budget has paid. */
  let paid = 0;
  for (; i < args.count && refusal !== full && refusal !== tooMuchWork; i++) {
    const isAfforded = i === first || work.spend(chain.probes - paid + hashingProbes(args, i));
    paid = chain.probes;
    if (!isAfforded) {
      refusal = tooMuchWork;
      reply.error(cutError(context, refusal, added !== 0 || context.hasRecordWritten));
      continue;
    }
    if (chain.has(args.bytes, args.start(i), args.end(i))) {
      reply.boolean(false);
      continue;
    }
    const growth = refusal ?? (chain.isFull ? growthOf(context, chain) : undefined);
    if (typeof growth === 'string') {
      refusal = growth;
      // Redis propagates commands whose items it has refused too. That is no fault of an import.
      if (context.isImported && refusal !== tooLarge) reply.boolean(false);
      else reply.error(refusal);
      continue;
    }
    if (added === 0) {
      db.beginChange(key);
      work.raise(context);
    }
    if (growth !== undefined) {
      append(context, chain, growth);
      work.spend(creationProbes(1, growth.bytes));
    }
    chain.addLast();
    added = i;
    reply.boolean(true);
  }
  work.spend(chain.probes - paid);
  chargeItems(context, chain, first);
  if (added === 0) return i - first;
  db.endChange(key);
  context.dirty++;
  // Replicas get no refused item: they have no limit of size, and they count an error as a lost change.
  if (refusal !== undefined) context.effects?.addFor(context, key, argList(args, 0, added + 1));
  return i - first;
}

function insert(context: CommandContext, { reservation, first }: Insertion, repliesArray: boolean): void {
  const { args, reply } = context;
  // A filter that is created gets its first item, so that the propagated command makes the same one.
  if (!context.work.begin(context).spend(hashingProbes(args, first)))
    return reply.error(cutError(context, tooMuchWork));
  const found = context.lookupWrite(1);
  const key = found === 0 && reservation !== undefined ? create(context, newShape(reservation)) : found;
  if (typeof key === 'string') return reply.error(key);
  const chain = chainOrReply(context, key);
  if (chain === undefined) return;
  if (!repliesArray) return void addItems(context, key, chain, first);
  const arrayAt = reply.beginArray();
  reply.endArray(arrayAt, addItems(context, key, chain, first));
}

const WITH_DEFAULTS: Insertion = { reservation: DEFAULT_RESERVATION, first: 2 };

function handleInsert(context: CommandContext): void {
  const insertion = parseInsert(context.args);
  if (typeof insertion === 'string') context.reply.error(insertion);
  else insert(context, insertion, true);
}

/** Returns 1 for each item from argument 2 on that the chain may have; undefined if the budget has no room for all. */
function findItems(context: CommandContext, chain: Chain): Uint8Array | undefined {
  const { args } = context;
  const work = context.work.begin(context);
  const found = new Uint8Array(args.count - 2);
  let i = 2;
  for (; i < args.count && work.spend(hashingProbes(args, i)); i++) {
    const before = chain.probes;
    found[i - 2] = Number(chain.has(args.bytes, args.start(i), args.end(i)));
    work.spend(chain.probes - before);
  }
  chargeItems(context, chain, 2);
  return i === args.count ? found : undefined;
}

/** A key of another type has no items, and is no error, as in Redis. */
function exists(context: CommandContext, repliesArray: boolean): void {
  const { args, reply } = context;
  const key = context.lookupRead(1);
  const hasItems = key !== 0 && isFilter(context, key);
  const found = hasItems ? findItems(context, filtersOf(context).open(key)) : new Uint8Array(args.count - 2);
  if (found === undefined) return reply.error(cutError(context, tooMuchWork));
  if (repliesArray) reply.array(found.length);
  for (const flag of found) reply.boolean(flag === 1);
}

function handleCard(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) return context.reply.integer(0);
  const chain = rowsOrReply(context, key);
  if (chain !== undefined) context.reply.integer(sumOf(chain.shape.subFilters, 'items'));
}

const INFO_FIELDS: ReadonlyArray<readonly [option: string, title: string, value: (shape: Shape) => number | null]> = [
  ['CAPACITY', 'Capacity', ({ subFilters }) => sumOf(subFilters, 'capacity')],
  ['SIZE', 'Size', ({ subFilters }) => sizeOf(subFilters.length, sumOf(subFilters, 'bytes'))],
  ['FILTERS', 'Number of filters', ({ subFilters }) => subFilters.length],
  ['ITEMS', 'Number of items inserted', ({ subFilters }) => sumOf(subFilters, 'items')],
  ['EXPANSION', 'Expansion rate', ({ options, expansion }) => ((options & Option.nonScaling) === 0 ? expansion : null)],
];

function handleInfo(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count > 3) return reply.error(wrongArity('bf.info'));
  const shape = rowsOrReply(context, context.lookupRead(1))?.shape;
  if (shape === undefined) return;
  const fields = args.count === 2 ? INFO_FIELDS : INFO_FIELDS.filter(([option]) => args.is(2, option));
  if (fields.length === 0) return reply.error('Invalid information value');
  const hasTitles = args.count === 2 || reply.protocol === 3;
  if (hasTitles) reply.map(fields.length);
  else reply.array(1);
  for (const [, title, valueOf] of fields) {
    const value = valueOf(shape);
    if (hasTitles) reply.simple(title);
    if (value === null) reply.null();
    else reply.integer(value);
  }
}

function handleDebug(context: CommandContext): void {
  const { reply } = context;
  const subFilters = rowsOrReply(context, context.lookupRead(1), DEAR_ROW_PROBES)?.shape.subFilters;
  if (subFilters === undefined) return;
  reply.array(1 + subFilters.length);
  reply.bulkText(`size:${sumOf(subFilters, 'items')}`);
  for (const { bytes, hashes, capacity, items, errorRate } of subFilters)
    reply.bulkText(
      `bytes:${bytes} bits:${bytes * 8} hashes:${hashes} hashwidth:64 capacity:${capacity} size:${items} ` +
        `ratio:${formatGeneral(errorRate, 6, false)}`,
    );
}

function handleScandump(context: CommandContext): void {
  const { args, reply } = context;
  const chain = rowsOrReply(context, context.lookupRead(1));
  if (chain === undefined) return;
  const cursor = integerClamped(args, 2);
  if (Number.isNaN(cursor)) return reply.error('Second argument must be numeric');
  reply.array(2);
  if (cursor === 0) {
    const header = headerOf(chain.shape);
    reply.integer(HEADER_CURSOR);
    return reply.bulk(header, 0, header.length);
  }
  const place = chain.find(cursor - HEADER_CURSOR);
  if (place === undefined) {
    reply.integer(0);
    return reply.bulkText('');
  }
  const { bytes, start, end } = chain.bitsOf(place.subFilter);
  const from = start + place.offset;
  const to = Math.min(end, from + CHUNK_BYTES_MAX);
  reply.integer(cursor + to - from);
  reply.bulk(bytes, from, to);
}

function handleLoadchunk(context: CommandContext): void {
  const { args, db, reply } = context;
  const cursor = integerClamped(args, 2);
  if (Number.isNaN(cursor)) return reply.error('ERR Second argument must be numeric');
  const key = context.lookupWrite(1);
  if (key === 0 && cursor === HEADER_CURSOR) {
    const shape = shapeOf(args.view(3));
    return shape === undefined ? reply.error(badData) : replyCreated(context, shape);
  }
  const chain = rowsOrReply(context, key);
  if (chain === undefined) return;
  const length = args.length(3);
  if (cursor <= 0 || cursor < length) return reply.error(badData);
  const place = chain.find(cursor - length - HEADER_CURSOR);
  if (place === undefined) return reply.error('ERR invalid offset - no link found');
  if (place.offset + length > chain.subFilter(place.subFilter).bytes)
    return reply.error('ERR invalid chunk - Too big for current filter');
  if (!context.work.spend(hashingProbes(args, 3))) return reply.error(cutError(context, tooMuchWork));
  if (length > 0) {
    db.beginChange(key);
    chain.overwrite(place.subFilter, place.offset, spanAt(args, 3));
    db.endChange(key);
    context.dirty++;
    context.steps += Math.ceil(length / BYTES_PER_STEP);
  }
  reply.ok();
}

const shared = { group: 'bf', categories: ['bloom'], keys: ONE_KEY, since: '8.0.0' } as const;
const write = family({
  ...shared,
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'insert'],
  propagates: asSent,
  events: onlyNewEvent,
});
const read = family({ ...shared, flags: ['readonly', 'fast'], keyFlags: ['RO', 'access'], repliesAlike: true });

const PER_ITEM = 'O(K) for each item, where K is the number of hashes of all sub-filters';
const PER_SUB_FILTER = 'O(N) where N is the number of sub-filters';

export const bloomCommands: readonly CommandSpec[] = [
  write('bf.reserve', {
    usage: 'key error_rate:double capacity:int [EXPANSION expansion:int] [NONSCALING]',
    arity: -4,
    categories: ['bloom', 'fast'],
    validate: (args) => errorOf(parseReserve(args)),
    summary: 'Creates an empty Bloom filter',
    grows: reserving,
    handler: handleReserve,
  }),
  write('bf.add', {
    usage: 'key item',
    arity: 3,
    summary: 'Adds an item to a Bloom filter, which is created if it is missing',
    complexity: PER_ITEM,
    grows: (gauge) => inserting(gauge, WITH_DEFAULTS),
    handler: (context) => insert(context, WITH_DEFAULTS, false),
  }),
  write('bf.madd', {
    usage: 'key item...',
    arity: -3,
    summary: 'Adds items to a Bloom filter, which is created if it is missing',
    complexity: PER_ITEM,
    grows: (gauge) => inserting(gauge, WITH_DEFAULTS),
    handler: (context) => insert(context, WITH_DEFAULTS, true),
  }),
  write('bf.insert', {
    usage:
      'key [CAPACITY capacity:int] [ERROR error:double] [EXPANSION expansion:int] [NOCREATE] [NONSCALING] ITEMS item...',
    arity: -4,
    validate: (args) => errorOf(parseInsert(args)),
    summary: 'Adds items to a Bloom filter, which is created with these options if it is missing',
    complexity: PER_ITEM,
    grows: insertingWithOptions,
    handler: handleInsert,
  }),
  write('bf.loadchunk', {
    usage: 'key iterator:int data',
    arity: 4,
    keyFlags: ['RW', 'update'],
    summary: 'Restores a chunk of a Bloom filter that BF.SCANDUMP returned',
    complexity: 'O(N) where N is the size of the chunk',
    grows: (gauge) => loading(gauge, HEADER_CURSOR),
    handler: handleLoadchunk,
  }),
  read('bf.exists', {
    usage: 'key item',
    arity: 3,
    summary: 'Returns whether an item may have been added to a Bloom filter',
    complexity: PER_ITEM,
    handler: (context) => exists(context, false),
  }),
  read('bf.mexists', {
    usage: 'key item...',
    arity: -3,
    summary: 'Returns for each item whether it may have been added to a Bloom filter',
    complexity: PER_ITEM,
    handler: (context) => exists(context, true),
  }),
  read('bf.card', {
    usage: 'key',
    arity: 2,
    summary: 'Returns the number of items that were added to a Bloom filter',
    complexity: PER_SUB_FILTER,
    handler: handleCard,
  }),
  read('bf.info', {
    usage: 'key [CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION]',
    arity: -2,
    summary: 'Returns capacity, size and contents of a Bloom filter',
    complexity: PER_SUB_FILTER,
    handler: handleInfo,
  }),
  read('bf.debug', {
    usage: 'key',
    arity: 2,
    summary: 'Describes each sub-filter of a Bloom filter',
    complexity: PER_SUB_FILTER,
    handler: handleDebug,
  }),
  read('bf.scandump', {
    usage: 'key iterator:int',
    arity: 3,
    summary: 'Returns the next chunk of a Bloom filter, for BF.LOADCHUNK',
    complexity: 'O(N) where N is the size of the chunk',
    handler: handleScandump,
  }),
];
