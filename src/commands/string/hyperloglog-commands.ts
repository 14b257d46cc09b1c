// Commands PFADD, PFCOUNT, PFMERGE, PFDEBUG, PFSELFTEST.
//
// What must hold: PFCOUNT is a read. Unlike Redis, it never stores the count.
import type { Handle } from '../../store/keyspace/database.ts';
import { printed } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel, noEvents } from '../effects/events.ts';
import { asSent, wholeKeys } from '../effects/propagation.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated, roundingBytes } from '../growth/sizes.ts';
import { ALL_KEYS, family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { lengthAt } from './growth.ts';
import { estimate } from './hyperloglog-estimate.ts';
import { selfTestError } from './hyperloglog-self-test.ts';
import {
  corrupted,
  countRegisters,
  DENSE_BYTES,
  fitsSparse,
  HyperLogLog,
  REGISTERS,
  SPARSE_BYTES_MAX,
  VALUES,
} from './hyperloglog.ts';
import { isString, stringsOf } from './values.ts';

const work = new HyperLogLog();
const registers = new Uint8Array(REGISTERS);
const counts = new Uint32Array(VALUES);

/** Loads the value of a key; 0: an empty one. Replies an error if it is no HyperLogLog. */
function load(context: CommandContext, key: Handle): boolean {
  if (key === 0) {
    work.clear();
    return true;
  }
  if (!isString(context, key)) return false;
  const { bytes, start, end } = stringsOf(context.keyspace).span(key);
  context.visit((end - start) * Steps.copiedByte);
  const error = work.load(bytes, start, end);
  if (error !== undefined) context.reply.error(error);
  return error === undefined;
}

/** Stores the value at argument `i` and keeps the deadline. Writes only changed bytes if the length is the same. */
function store({ args, db, keyspace }: CommandContext, i: number, key: Handle): void {
  const { bytes, length, changedFrom, changedTo } = work;
  if (key !== 0 && stringsOf(keyspace).length(key) === length) {
    db.setRange(key, changedFrom, bytes, changedFrom, changedTo);
    return;
  }
  db.setStringRaw(args.bytes, args.start(i), args.end(i), bytes, 0, length, key === 0 ? -1 : keyspace.expiryMs(key));
}

/** Bytes of an empty sparse value, and the most that an element adds to one. */
const EMPTY_BYTES = 18;
const SPLIT_RUN_BYTES = 5;

function pfaddGrowth(gauge: Gauge): number {
  const { args, settings } = gauge;
  const before = lengthAt(gauge, 1);
  const after = Math.max(before, EMPTY_BYTES) + args.count * SPLIT_RUN_BYTES;
  let staysSparse = after <= settings['hll-sparse-max-bytes'];
  for (let i = 2; staysSparse && i < args.count; i++) staysSparse = fitsSparse(args.bytes, args.start(i), args.end(i));
  return staysSparse || before >= DENSE_BYTES ? roundingBytes(after) : allocated(DENSE_BYTES) - before;
}

function handlePfadd(context: CommandContext): void {
  const { args, reply, settings } = context;
  const key = context.lookupWrite(1);
  if (!load(context, key)) return;
  let changes = key === 0 ? 1 : 0;
  for (let i = 2; i < args.count; i++) {
    if (work.isSparse) context.visit(work.length * Steps.scannedByte);
    const isChanged = work.add(args.bytes, args.start(i), args.end(i), settings['hll-sparse-max-bytes']);
    if (isChanged === undefined) return reply.error(corrupted);
    if (isChanged) changes++;
  }
  if (changes > 0) {
    work.forgetCached();
    store(context, 1, key);
  }
  context.dirty += changes;
  reply.integer(changes > 0 ? 1 : 0);
}

/** Loads the union of all keys from argument 1 on. Replies an error if one is no HyperLogLog. */
function unite(context: CommandContext): { isAnyDense: boolean } | undefined {
  let isAnyDense = false;
  registers.fill(0);
  for (let i = 1; i < context.args.count; i++) {
    if (!load(context, context.lookupRead(i)) || !readRegisters(context)) return undefined;
    isAnyDense ||= !work.isSparse;
  }
  context.visit(REGISTERS * Steps.scannedByte);
  return { isAnyDense };
}

/** Merges the loaded value into `registers`. Replies an error if it is corrupted. */
function readRegisters(context: CommandContext): boolean {
  context.visit(work.length * Steps.matchedByte);
  if (work.readInto(registers)) return true;
  context.reply.error(corrupted);
  return false;
}

function handlePfcount(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count > 2) {
    if (unite(context) === undefined) return;
    countRegisters(registers, counts);
    return reply.bigInteger(estimate(counts));
  }
  if (!load(context, context.lookupRead(1))) return;
  const { cached } = work;
  if (cached !== undefined) return reply.bigInteger(cached);
  context.visit(work.length * Steps.matchedByte);
  if (work.count(counts)) reply.bigInteger(estimate(counts));
  else reply.error(corrupted);
}

function handlePfmerge(context: CommandContext): void {
  const union = unite(context);
  if (union === undefined) return;
  const key = context.lookupWrite(1);
  if (!load(context, key)) return;
  let isDense = union.isAnyDense;
  // Raise registers one by one: stored runs depend on the order of changes.
  for (let i = 0; i < REGISTERS && !isDense; i++) {
    if (registers[i]! > 0) {
      context.visit(work.length * Steps.scannedByte);
      work.raise(i, registers[i]!, context.settings['hll-sparse-max-bytes']);
    }
    isDense = !work.isSparse;
  }
  if (isDense) work.writeDense(registers);
  work.forgetCached();
  store(context, 1, key);
  context.dirty++;
  context.reply.ok();
}

/** Replies an error if the value is corrupted. */
function makeDense(context: CommandContext, key: Handle): boolean {
  if (!work.isSparse) return true;
  if (!work.toDense()) {
    context.reply.error(corrupted);
    return false;
  }
  store(context, 2, key);
  context.dirty++;
  return true;
}

function handlePfdebug(context: CommandContext): void {
  const { args, reply } = context;
  const key = context.lookupWrite(2);
  if (key === 0) return reply.error('ERR The specified key does not exist');
  if (!load(context, key)) return;
  const { isSparse } = work;
  if (args.is(1, 'GETREG')) {
    if (!makeDense(context, key)) return;
    registers.fill(0);
    work.readInto(registers);
    reply.array(REGISTERS);
    for (const value of registers) reply.integer(value);
  } else if (args.is(1, 'DECODE')) {
    if (isSparse) reply.bulkText(work.describeRuns());
    else reply.error('ERR HLL encoding is not sparse');
  } else if (args.is(1, 'ENCODING')) reply.simple(isSparse ? 'sparse' : 'dense');
  else if (args.is(1, 'TODENSE')) {
    if (makeDense(context, key)) reply.integer(isSparse ? 1 : 0);
  } else reply.error(`ERR Unknown PFDEBUG subcommand '${printed(args, 1)}'`);
}

function handlePfselftest({ reply }: CommandContext): void {
  const error = selfTestError();
  if (error === undefined) reply.ok();
  else reply.error(`TESTFAILED ${error}`);
}

const command = family({ group: 'hyperloglog', categories: ['hyperloglog'], since: '2.8.9' });

export const hyperLogLogCommands: readonly CommandSpec[] = [
  command('pfadd', {
    usage: 'key [element...]',
    arity: -2,
    flags: ['write', 'denyoom', 'fast'],
    keys: ONE_KEY,
    keyFlags: ['RW', 'insert'],
    summary: 'Adds elements to a HyperLogLog, made if there is none',
    complexity: 'O(1) for each element',
    grows: pfaddGrowth,
    propagates: asSent,
    events: eventThenDel('$', 'pfadd'),
    handler: handlePfadd,
  }),
  command('pfcount', {
    usage: 'key...',
    arity: -2,
    flags: ['readonly', 'may_replicate'],
    keys: ALL_KEYS,
    keyFlags: ['RW', 'access'],
    summary: 'Estimates how many elements were added to HyperLogLogs, or to any of them',
    complexity: 'O(N) where N is the number of keys',
    handler: handlePfcount,
  }),
  command('pfmerge', {
    usage: 'destkey:key [sourcekey:key...]',
    arity: -2,
    flags: ['write', 'denyoom'],
    keys: ALL_KEYS,
    keyFlags: ['RW', 'access', 'insert', '/', 'RO', 'access'],
    summary: 'Merges HyperLogLogs into one',
    complexity: 'O(N) where N is the number of keys',
    grows: () => allocated(SPARSE_BYTES_MAX),
    propagates: wholeKeys,
    events: eventThenDel('$', 'pfadd'),
    handler: handlePfmerge,
  }),
  command('pfdebug', {
    usage: 'subcommand key',
    arity: 3,
    flags: ['write', 'denyoom', 'admin'],
    keys: { first: 2, last: 2, step: 1 },
    keyFlags: ['RW', 'access'],
    summary: 'Shows how a HyperLogLog is kept, or makes it dense',
    grows: () => allocated(SPARSE_BYTES_MAX),
    propagates: wholeKeys,
    events: noEvents,
    handler: handlePfdebug,
  }),
  command('pfselftest', {
    arity: 1,
    flags: ['admin'],
    summary: 'Tests registers and estimates of HyperLogLogs',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: handlePfselftest,
  }),
];
