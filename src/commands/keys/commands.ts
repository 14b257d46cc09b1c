// Commands on single keys of any type: existence, deletion, names, copies.
import { compareBytes } from '../../base/bytes.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { int32 } from '../arguments.ts';
import { Steps, visitWhole } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Audience, type Propagation } from '../effects/effects.ts';
import { copyEvents, delEvent, moveEvents, renameEvents } from '../effects/events.ts';
import { asDeletions, jointly, wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { copyBytes, indexedBytes } from '../growth/values.ts';
import { allKeysAreAbsent } from '../no-change.ts';
import { ALL_KEYS, family, ONE_KEY, type CommandSpec } from '../spec.ts';

function sameArguments({ args }: Pick<CommandContext, 'args'>, i: number, j: number): boolean {
  return compareBytes(args.bytes, args.start(i), args.end(i), args.bytes, args.start(j), args.end(j)) === 0;
}

/** Returns an error text for a faulty number. */
function databaseAt(context: Pick<CommandContext, 'args' | 'keyspace'>, i: number): Database | string {
  const number = int32(context.args, i);
  if (typeof number === 'string') return number;
  if (number < 0 || number >= context.keyspace.databases) return Errors.invalidDbIndex;
  return context.keyspace.database(number);
}

function handleDel(context: CommandContext): void {
  let deleted = 0;
  for (let i = 1; i < context.args.count; i++) {
    const key = context.lookupWrite(i);
    if (key === 0) continue;
    context.db.remove(key);
    deleted++;
  }
  context.dirty += deleted;
  context.reply.integer(deleted);
}

function handleExists(context: CommandContext): void {
  let found = 0;
  for (let i = 1; i < context.args.count; i++) {
    if (context.lookupPeek(i) !== 0) found++;
  }
  context.reply.integer(found);
}

function handleTouch(context: CommandContext): void {
  let found = 0;
  for (let i = 1; i < context.args.count; i++) {
    const key = context.lookupRead(i);
    if (key === 0) continue;
    found++;
    // CLIENT NO-TOUCH does not hold for this command.
    if (!context.touch) context.use(context.db, key);
  }
  context.reply.integer(found);
}

function handleType(context: CommandContext): void {
  const key = context.lookupPeek(1);
  context.reply.simple(key === 0 ? 'none' : context.keyspace.typeName(key));
}

function handleRename(context: CommandContext, onlyIfAbsent: boolean): void {
  const { args, reply, db } = context;
  const key = context.lookupWrite(1);
  if (key === 0) return reply.error(Errors.noSuchKey);
  if (!sameArguments(context, 1, 2)) {
    const target = context.lookupWrite(2);
    if (target !== 0) {
      if (onlyIfAbsent) return reply.integer(0);
      db.remove(target);
    }
    db.rename(key, args.bytes, args.start(2), args.end(2));
    context.dirty++;
    if (onlyIfAbsent) return reply.integer(1);
  } else if (onlyIfAbsent) return reply.integer(0);
  reply.ok();
}

function handleMove(context: CommandContext): void {
  const { reply, db } = context;
  const target = databaseAt(context, 2);
  if (typeof target === 'string') return reply.error(target);
  if (target === db) return reply.error(Errors.sameObject);
  const key = context.lookupWrite(1);
  if (key === 0 || context.lookupWrite(1, target) !== 0) return reply.integer(0);
  db.moveTo(key, target);
  context.dirty++;
  reply.integer(1);
}

/** Redis cannot copy the values of some modules, so it gets those whole. */
const asCopy: Propagation = (effects, running) => {
  const redisCopies = effects.keyspace.definition(effects.keys.all[0]!.handle).module?.hasCopy !== false;
  wholeKeys(effects, running);
  effects.writeArgs(undefined, running.args, Audience.holdfast | (redisCopies ? Audience.redis : 0));
};

/** Returns errors as text. */
function parseCopy(
  context: Pick<CommandContext, 'args' | 'db' | 'keyspace'>,
): { target: Database; replaces: boolean } | string {
  const { args, db } = context;
  let [target, replaces] = [db, false];
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'REPLACE')) replaces = true;
    else if (args.is(i, 'DB') && i + 1 < args.count) {
      const chosen = databaseAt(context, ++i);
      if (typeof chosen === 'string') return chosen;
      target = chosen;
    } else return Errors.syntax;
  }
  return target === db && sameArguments(context, 1, 2) ? Errors.sameObject : { target, replaces };
}

function copyGrowth(gauge: Gauge): number {
  const [options, key] = [parseCopy(gauge), gauge.find(1)];
  if (typeof options === 'string' || key === 0) return 0;
  if (!options.replaces && gauge.find(2, options.target) !== 0) return 0;
  return gauge.surely(copyBytes(gauge, key)) + indexedBytes(gauge, 2, key, options.target);
}

const renameGrowth = (gauge: Gauge): number => indexedBytes(gauge, 2, gauge.find(1));

function moveGrowth(gauge: Gauge): number {
  const target = databaseAt(gauge, 2);
  return typeof target === 'string' ? 0 : indexedBytes(gauge, 1, gauge.find(1), target);
}

function handleCopy(context: CommandContext): void {
  const { args, reply, db } = context;
  const options = parseCopy(context);
  if (typeof options === 'string') return reply.error(options);
  const { target, replaces } = options;
  const key = context.lookupWriteCounted(1);
  if (key === 0) return reply.integer(0);
  const old = context.lookupWrite(2, target);
  if (old !== 0) {
    if (!replaces) return reply.integer(0);
    context.visit((context.keyspace.packedLength(old) ?? 0) * Steps.digestedByte);
    target.remove(old);
  }
  visitWhole(context, key);
  db.copyTo(key, target, args.bytes, args.start(2), args.end(2));
  context.dirty++;
  reply.integer(1);
}

const command = family({ group: 'generic', categories: ['keyspace'], since: '1.0.0' });

export const keyCommands: readonly CommandSpec[] = [
  command('copy', {
    usage: 'source:key destination:key [DB destination-db:int] [REPLACE]',
    arity: -3,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RO', 'access', '/', 'OW', 'update'],
    since: '6.2.0',
    summary: 'Copies the value of a key to another key',
    complexity: 'O(N) where N is the number of elements; O(1) for strings',
    grows: copyGrowth,
    propagates: asCopy,
    events: copyEvents,
    handler: handleCopy,
  }),
  command('del', {
    usage: 'key...',
    arity: -2,
    flags: ['write'],
    keys: ALL_KEYS,
    keyFlags: ['RM', 'delete'],
    summary: 'Deletes keys',
    complexity: 'O(N) where N is the number of keys, plus the elements of each',
    grows: 'never',
    propagates: asDeletions,
    events: delEvent,
    changesNothing: allKeysAreAbsent,
    handler: handleDel,
  }),
  command('unlink', {
    usage: 'key...',
    arity: -2,
    flags: ['write', 'fast'],
    keys: ALL_KEYS,
    keyFlags: ['RM', 'delete'],
    since: '4.0.0',
    summary: 'Deletes keys, as DEL does',
    complexity: 'O(N) where N is the number of keys',
    grows: 'never',
    propagates: asDeletions,
    events: delEvent,
    changesNothing: allKeysAreAbsent,
    handler: handleDel,
  }),
  command('exists', {
    usage: 'key...',
    arity: -2,
    ignoresValues: true,
    flags: ['readonly', 'fast'],
    keys: ALL_KEYS,
    keyFlags: ['RO'],
    summary: 'Counts those of the keys that exist',
    complexity: 'O(N) where N is the number of keys',
    handler: handleExists,
  }),
  command('touch', {
    usage: 'key...',
    arity: -2,
    ignoresValues: true,
    flags: ['readonly', 'fast'],
    keys: ALL_KEYS,
    keyFlags: ['RO'],
    since: '3.2.1',
    summary: 'Counts those of the keys that exist and renews their access times',
    complexity: 'O(N) where N is the number of keys',
    handler: handleTouch,
  }),
  command('type', {
    usage: 'key',
    arity: 2,
    ignoresValues: true,
    flags: ['readonly', 'fast'],
    keys: ONE_KEY,
    keyFlags: ['RO'],
    summary: 'Returns the type of the value at a key',
    handler: handleType,
  }),
  command('rename', {
    usage: 'key newkey:key',
    arity: 3,
    flags: ['write'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'OW', 'update'],
    summary: 'Gives a key another name, in place of what had it',
    grows: renameGrowth,
    propagates: jointly(wholeKeys),
    events: renameEvents,
    handler: (context) => handleRename(context, false),
  }),
  command('renamenx', {
    usage: 'key newkey:key',
    arity: 3,
    flags: ['write', 'fast'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'OW', 'insert'],
    summary: 'Gives a key another name, only if no key has it',
    grows: renameGrowth,
    propagates: jointly(wholeKeys),
    events: renameEvents,
    handler: (context) => handleRename(context, true),
  }),
  command('move', {
    usage: 'key db:int',
    arity: 3,
    ignoresValues: true,
    flags: ['write', 'fast'],
    keys: ONE_KEY,
    keyFlags: ['RW', 'access', 'update'],
    summary: 'Moves a key to another database',
    grows: moveGrowth,
    propagates: jointly(wholeKeys),
    events: moveEvents,
    handler: handleMove,
  }),
];
