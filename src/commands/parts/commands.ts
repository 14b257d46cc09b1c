// HOLDFAST PART and HOLDFAST INSTALL, by which a large value arrives from another cluster or from `holdfast import`.
// The parts are joined in a hidden database, under an id that the sender chooses. INSTALL gives the value its key.
//
// What must hold: a value is installed only with every one of its parts, each added once and in order.
import { Args } from '../../resp/args.ts';
import { KEY_BYTES_MAX, NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { ByteSpan } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { replyOutcome } from '../common/reply-forms.ts';
import type { CommandContext } from '../context.ts';
import { type ActsAs, always } from '../declaration.ts';
import { noEvents, restoreEvents } from '../effects/events.ts';
import { changesNoKey, wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { carriedBytes } from '../growth/sizes.ts';
import { indexedBytes } from '../growth/values.ts';
import { settingDeadlines } from '../hash/growth.ts';
import { family, type CommandSpec } from '../spec.ts';
import { claimingIds } from '../stream/growth.ts';
import { STREAM_VERBS } from '../stream/parts.ts';
import { stringsOf } from '../string/values.ts';
import { addPart } from './add.ts';
import { aside, dropValue } from './hidden.ts';

export const PARTS_HELP = [
  'PART <key> <id> <number> <verb> [<arg> ...]',
  '    Add to a large value that stays hidden (for holdfast import and other clusters).',
  'INSTALL <key> <id> <parts> <unix-time-milliseconds | -1>',
  '    Make that value the key, with this deadline. Drops it if it has other parts.',
];

/** Time after a client's last part from which a checkpoint deletes its parts. */
export const PARTS_IDLE_MS = 600_000;
const ID_BYTES_MAX = 128;
const PARTS_MISSING = 'ERR earlier parts of this value are missing: send it again from part 0';

/** Argument positions. */
const KEY = 2;
const ID = 3;
const NUMBER = 4;
const VERB = 5;
const DEADLINE = 5;

const idOf = (args: Args): ByteSpan => ({ bytes: args.bytes, start: args.start(ID), end: args.end(ID) });

const hasVerb =
  (verbs: readonly string[]) =>
  (args: Args): boolean =>
    verbs.some((verb) => args.is(VERB, verb));

function partsSoFar({ args, keyspace }: CommandContext): number {
  const h = keyspace.hidden.partCounts.find(args.bytes, args.start(ID), args.end(ID));
  return h === 0 ? 0 : stringsOf(keyspace).integer(h);
}

/** Keeps clients from another cluster's parts: its ids can be guessed, and its keys may be outside their rights. */
function ownerError(context: CommandContext): string | undefined {
  const { args, keyspace } = context;
  const h = keyspace.hidden.partCounts.find(args.bytes, args.start(ID), args.end(ID));
  const isForeign = h !== 0 && keyspace.expiryMs(h) === NO_EXPIRY && !context.isFromCluster;
  return isForeign ? 'ERR another cluster is sending a value with this id' : undefined;
}

/** Returns the part as a command whose key is the id. */
function asCommand(args: Args): Args {
  const command = new Args();
  command.reset(args.bytes);
  for (const i of [VERB, ID]) command.push(args.start(i), args.end(i));
  for (let i = VERB + 1; i < args.count; i++) command.push(args.start(i), args.end(i));
  return command;
}

function part(context: CommandContext): string | undefined {
  const { args, keyspace } = context;
  const { hidden } = keyspace;
  const number = args.integer(NUMBER);
  if (!(number >= 0) || args.length(ID) > ID_BYTES_MAX) return Errors.syntax;
  if (number === 0) dropValue(keyspace, idOf(args));
  if (number !== partsSoFar(context)) return PARTS_MISSING;
  // Another cluster's transfer ends by a record (Machine.endTransfer). A client may just go away.
  const deadlineMs = context.isFromCluster ? NO_EXPIRY : context.nowMs + PARTS_IDLE_MS;
  return hidden.silently(() => {
    hidden.partCounts.setInteger(args.bytes, args.start(ID), args.end(ID), number + 1, deadlineMs);
    const error = aside(context, asCommand(args), () => {
      context.db = hidden.parts;
      return addPart(context);
    });
    if (error !== undefined) dropValue(keyspace, idOf(args));
    return error;
  });
}

/** Bounds a part by the command of its verb. The other verbs add deadlines, or records to the trees of a stream. */
function partGrowth(gauge: Gauge): number {
  const { args, keyspace } = gauge;
  const command = asCommand(args);
  const { parts } = keyspace.hidden;
  if (args.is(VERB, 'DEADLINES')) return gauge.measureAs(settingDeadlines, command, parts);
  if (hasVerb(STREAM_VERBS)(args)) return claimingIds(gauge);
  // A part of a feature's type has many elements, where its command has one.
  const type = keyspace.types.find(({ partCommand }) => partCommand !== undefined && args.is(VERB, partCommand));
  const moreBytes = type === undefined ? 0 : (type.footprint.bytesPerByte - 1) * carriedBytes(args);
  const isWrite = type !== undefined || hasVerb(['APPEND', 'HSET', 'RPUSH', 'SADD', 'ZADD'])(args);
  return isWrite ? moreBytes + Math.max(0, gauge.measureInner(command, parts) - carriedBytes(command)) : 0;
}

function install(context: CommandContext): string | undefined {
  const { args, db, keyspace } = context;
  const { hidden } = keyspace;
  const deadlineMs = args.integer(DEADLINE);
  if (!(deadlineMs >= NO_EXPIRY) || args.length(KEY) > KEY_BYTES_MAX) return Errors.syntax;
  const h = hidden.parts.find(args.bytes, args.start(ID), args.end(ID));
  if (h === 0 || args.integer(NUMBER) !== partsSoFar(context)) {
    dropValue(keyspace, idOf(args));
    return PARTS_MISSING;
  }
  const old = context.lookupWrite(KEY);
  if (old !== 0) db.remove(old);
  if (deadlineMs === NO_EXPIRY || deadlineMs >= context.overMs) {
    hidden.silently(() => hidden.parts.detach(h));
    db.takeIn(h, args.bytes, args.start(KEY), args.end(KEY), deadlineMs);
  }
  dropValue(keyspace, idOf(args));
  context.dirty++;
  return undefined;
}

const partCommandsOf = (types: readonly ValueTypeDefinition[]): ActsAs =>
  Object.fromEntries(
    types.flatMap(({ partCommand }) =>
      partCommand === undefined ? [] : [[partCommand.toLowerCase(), hasVerb([partCommand])]],
    ),
  );

// The categories are not RESTORE's: a user who may import small values by HSET and the like may import large ones.
const command = family({
  group: 'holdfast',
  since: '0.1.0',
  keys: { first: KEY, last: KEY, step: 1 },
  keyFlags: ['OW', 'update'],
  categories: ['keyspace', 'write'],
});

export const partSubcommands = (types: readonly ValueTypeDefinition[]): readonly CommandSpec[] => [
  command('part', {
    usage: 'key id number:int verb [arg...]',
    arity: -6,
    flags: ['write', 'denyoom', 'noscript', 'skip_monitor'],
    actsAs: {
      append: hasVerb(['APPEND']),
      ...partCommandsOf(types),
      hpexpireat: hasVerb(['DEADLINES']),
      hset: hasVerb(['HSET']),
      rpush: hasVerb(['RPUSH']),
      sadd: hasVerb(['SADD']),
      xadd: hasVerb(STREAM_VERBS),
      zadd: hasVerb(['ZADD']),
    },
    summary: 'Adds a part to a large value that stays hidden',
    complexity: 'O(N) where N is the size of the part',
    grows: partGrowth,
    propagates: changesNoKey,
    events: noEvents,
    handler: (context) => replyOutcome(context.reply, ownerError(context) ?? part(context)),
  }),
  command('install', {
    usage: 'key id parts:int deadline:int',
    arity: 6,
    flags: ['write', 'noscript'],
    actsAs: { del: always },
    summary: 'Makes a key of a value whose parts have arrived',
    grows: (gauge) => indexedBytes(gauge, KEY, gauge.find(ID, gauge.keyspace.hidden.parts)),
    propagates: wholeKeys,
    events: restoreEvents,
    handler: (context) => replyOutcome(context.reply, ownerError(context) ?? install(context)),
  }),
];
