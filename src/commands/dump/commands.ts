// Commands DUMP and RESTORE: values as bytes that Redis understands too.
import type { Args } from '../../resp/args.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { RDB_VERSION } from '../../store/rdb/format.ts';
import { footerError, payloadVersion, portableVersionOf } from '../../store/rdb/payload-footer.ts';
import { integerClamped } from '../arguments.ts';
import { Steps, visitWhole } from '../common/visits.ts';
import { WorkingMemory } from '../common/working-memory.ts';
import type { CommandContext } from '../context.ts';
import { ALL_BUT_HOLDFAST, Audience } from '../effects/effects.ts';
import { hasKeyword, restoreEvents } from '../effects/events.ts';
import { outcome, argList } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { isDatedHash } from '../hash/values.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { RdbStream } from '../stream/layout.ts';
import { settingsKeepingForm } from '../zset/zsets.ts';
import { withLongBacklens, withShortBacklens } from './ambiguous-payloads.ts';
import { restoring } from './growth.ts';
import { payloadForAnyServer, PayloadReader, payloadOf } from './payload.ts';

const busyKey = 'BUSYKEY Target key name already exists.';
const invalidTtl = 'ERR Invalid TTL value, must be >= 0';
const FREQUENCY_MAX = 255;
/** Steps of a script for beginning to write a payload, and to read one into a keyspace of its own. */
const DUMP_STEPS = 150;
const RESTORE_STEPS = 4000;

function handleDump(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) return context.reply.null();
  const working = new WorkingMemory(context.workingLimit);
  const payload = context.old.dumpIsStoredForm
    ? payloadOf(context.keyspace, key, 'stored', working)
    : payloadForAnyServer(context.keyspace, key, 'portable', working);
  // The payload was made of parts, and the reply is a third copy.
  working.need(2 * payload.length, payload.length);
  visitWhole(context, key);
  context.visit(DUMP_STEPS + payload.length * Steps.hashedByte);
  context.reply.bulk(payload, 0, payload.length);
}

interface Options {
  readonly replaces: boolean;
  readonly isAbsolute: boolean;
  /** -1: not given. */
  readonly idleSeconds: number;
  readonly frequency: number;
}

/** Returns errors as text. */
function parseOptions(args: Args): Options | string {
  let replaces = false;
  let isAbsolute = false;
  let idleSeconds = -1;
  let frequency = -1;
  for (let i = 4; i < args.count; i++) {
    const hasNext = i + 1 < args.count;
    if (args.is(i, 'REPLACE')) replaces = true;
    else if (args.is(i, 'ABSTTL')) isAbsolute = true;
    else if (args.is(i, 'IDLETIME') && hasNext && frequency === -1) {
      idleSeconds = integerClamped(args, ++i);
      if (Number.isNaN(idleSeconds)) return Errors.notInteger;
      if (idleSeconds < 0) return 'ERR Invalid IDLETIME value, must be >= 0';
    } else if (args.is(i, 'FREQ') && hasNext && idleSeconds === -1) {
      frequency = integerClamped(args, ++i);
      if (Number.isNaN(frequency)) return Errors.notInteger;
      if (frequency < 0 || frequency > FREQUENCY_MAX) return 'ERR Invalid FREQ value, must be >= 0 and <= 255';
    } else return Errors.syntax;
  }
  return { replaces, isAbsolute, idleSeconds, frequency };
}

const payloads = new PayloadReader();

function handleRestore(context: CommandContext): void {
  const { args, db, keyspace, old, reply } = context;
  const { bytes } = args;
  const isCopy = !old.restoreReformsCopiedZsets && (context.isImported || context.isFromLink || context.isOwnRecord);
  const settings = isCopy ? settingsKeepingForm(context.settings, bytes[args.start(3)]) : context.settings;
  const options = parseOptions(args);
  if (typeof options === 'string') return reply.error(options);
  const existing = context.lookupWrite(1);
  if (existing !== 0 && !options.replaces) return reply.error(busyKey);
  const ttlMs = integerClamped(args, 2);
  if (Number.isNaN(ttlMs)) return reply.error(Errors.notInteger);
  if (ttlMs < 0) return reply.error(invalidTtl);
  const [start, end] = [args.start(3), args.end(3)];
  context.visit(RESTORE_STEPS + (end - start) * 2 * Steps.hashedByte);
  const deadlineMs =
    ttlMs === 0 || options.isAbsolute ? ttlMs : Math.min(ttlMs + context.nowMs, Number.MAX_SAFE_INTEGER);
  const error =
    footerError(bytes, start, end, 1, old) ??
    payloads.read(bytes, start, end, { keyspace, settings, old }, (from, h) => {
      if (existing !== 0) db.remove(existing);
      if (deadlineMs !== 0 && deadlineMs <= context.overMs) return;
      const type = from.type(h);
      keyspace
        .values(type)
        .adopt(db, { bytes, start: args.start(1), end: args.end(1) }, from.values(type), h, settings, old);
    });
  if (error !== undefined) return reply.error(error);
  const restored = db.find(bytes, args.start(1), args.end(1));
  if (restored !== 0) {
    if (context.paysForVisits)
      context.visit(keyspace.values(keyspace.type(restored)).count(restored) * 2 * Steps.change);
    const h = deadlineMs === 0 ? restored : db.setExpiry(restored, deadlineMs);
    if (keyspace.policy === 'lfu' && options.frequency >= 0) keyspace.setLfuFrequency(h, options.frequency);
    if (keyspace.policy !== 'lfu' && options.idleSeconds >= 0) keyspace.setIdleSeconds(h, options.idleSeconds);
  } else keyspace.expiredKeys++;
  if (restored !== 0 || existing !== 0) context.dirty++;
  reply.ok();
}

/** Makes the deadline absolute. A payload that Redis 7.0 or Valkey may not know goes only to other clusters. */
const asRestore = outcome((effects, key, { args }) => {
  const { keyspace } = effects;
  const rdbType = args.bytes[args.start(3)];
  const version = payloadVersion(args.bytes, args.end(3));
  const isNewer =
    version > RDB_VERSION ||
    isDatedHash(keyspace, key.handle) ||
    rdbType === RdbStream.version4 ||
    rdbType === RdbStream.version5;
  const deadlineMs = Math.max(0, keyspace.expiryMs(key.handle));
  const absolute = deadlineMs === 0 || hasKeyword(args, 4, 'ABSTTL') ? [] : ['ABSTTL'];
  // Most servers misread short backlens, and another cluster may not take them yet.
  if (effects.audience !== 0 && withLongBacklens(args.view(3)) !== undefined) return effects.writeWhole(key);
  if (isNewer) effects.writeWhole(key, ALL_BUT_HOLDFAST);
  // A replica may misread the long backlens of this payload.
  else if ((effects.audience & Audience.redis) !== 0 && withShortBacklens(args.view(3)) !== undefined)
    effects.writeWhole(key, Audience.redis);
  // Another cluster may not take the payload's version yet. It would keep a sorted set in the payload's form, which may
  // not be the one that the value has here.
  if (version !== portableVersionOf(version) || keyspace.type(key.handle) === ValueType.zset)
    effects.writeWhole(key, Audience.holdfast);
  effects.write(key, [...argList(args, 0, 2), deadlineMs, ...argList(args, 3), ...absolute]);
});

const command = family({
  group: 'generic',
  keys: ONE_KEY,
  since: '2.6.0',
  complexity: 'O(N) where N is the size of the value',
});

export const dumpCommands: readonly CommandSpec[] = [
  command('dump', {
    usage: 'key',
    arity: 2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    categories: ['keyspace'],
    summary: "Returns a value as bytes that RESTORE takes, Redis's too",
    handler: handleDump,
  }),
  command('restore', {
    usage: 'key ttl:int serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency:int]',
    arity: -4,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update'],
    categories: ['keyspace', 'dangerous'],
    summary: "Makes a key of what DUMP gave, Redis's too",
    grows: (gauge) => (gauge.find(1) === 0 || hasKeyword(gauge.args, 4, 'REPLACE') ? restoring(gauge) : 0),
    propagates: asRestore,
    events: restoreEvents,
    handler: handleRestore,
  }),
];
