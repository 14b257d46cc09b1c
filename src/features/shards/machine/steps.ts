// HOLDFAST HANDOVER and HOLDFAST RECEIVE: the records by which slots change their shard. src/features/shards/server/slots sends
// them, and state.ts has the rules.
//
// A shard's leader logs these for itself:
//   HANDOVER SHARD name slots                      the group becomes a shard
//   HANDOVER JOIN name slots                       the same; without keys, its slots are unconfirmed at first
//   HANDOVER BEGIN attempt slots driver
//   HANDOVER CLOSE attempt
//   HANDOVER END attempt outcome RETRY|STOP reason  outcome: the receiver's verdict, or "none"
//   HANDOVER SWEEP                                 deletes some keys of foreign slots
//   HANDOVER SETTLE changes slots                  decides on unconfirmed slots
// A source sends these to the receiver. Each names both, as name@cluster once both have a roster, so neither a wrong
// address nor a restored copy changes anything:
//   HANDOVER TAKE to from attempt slots time
//   RECEIVE to from attempt step KEYS count key... chunk...    deletes `count` keys, and stores those of an RDB file
//   RECEIVE to from attempt step LARGE silence commands count key... chunk...
//                                                              the same, and commands for the staged large keys
//   RECEIVE to from attempt step INSTALL                       makes the staged keys ordinary ones
//   RECEIVE to from attempt step IDS (span entries)...         ids of HOLDFAST ONCE
//   HANDOVER OPEN to from attempt steps time forgotten
//   HANDOVER REFUSE to from attempt                            replies the verdict
import { CLOCK_AHEAD_MS_MAX } from '../../../base/log-clock.ts';
import { stepError, TIME_BEHIND } from '../../../base/refusals/frozen-link.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { keySlot } from '../../../commands/cluster/slots.ts';
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { loadingFile } from '../../../commands/dump/growth.ts';
import { Errors } from '../../../commands/errors.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { staging } from '../../../commands/parts/growth.ts';
import { runStaged } from '../../../commands/parts/hidden.ts';
import { hasKeysIn, type KeysAndPops } from '../../../commands/pops/kept-pops.ts';
import type { Args } from '../../../resp/args.ts';
import { onceOf } from '../../once/machine/records.ts';
import { FOREIGN_KEY, loadKeyFile } from './key-file.ts';
import { SHARDS_ONLY } from './link-commands.ts';
import { isPaired, PAIRED } from './pairing.ts';
import { ownershipOf } from './part.ts';
import { SHARD_NAME } from './record.ts';
import { fence, ROSTER_STEPS, type StepHandler } from './roster-steps.ts';
import { type Outcome, type Ownership, STALE } from './state.ts';

/** Largest difference between the log times of two shards in a move. Keys may expire this much too early. */
const TIMES_APART_MS_MAX = 2 * CLOCK_AHEAD_MS_MAX;
/** The same at the end of an attempt, with room for clocks that drift meanwhile. */
export const ENDS_APART_MS_MAX = 2 * TIMES_APART_MS_MAX;
/** Keys that one sweep examines, and keys that it deletes: a few milliseconds. */
const SWEEP_SCANS_MAX = 32_768;
const SWEEP_KEYS_MAX = 2048;
const REASON_BYTES_MAX = 512;
const OUTCOMES: readonly Outcome[] = ['opened', 'refused', 'unknown'];

/** Argument positions in the steps that a source sends. */
const TO = 3;
const FROM = 4;
const ATTEMPT = 5;

export const slotsAt = (args: Args, i: number): SlotSet | undefined => SlotSet.parse(args.latin1(i));

export function nameAt(args: Args, i: number): string | undefined {
  const name = args.latin1(i);
  return SHARD_NAME.test(name) ? name : undefined;
}

/** Returns an error text if the keys of a group would be out of reach in a shard with these slots. */
export function strandedKeysError(data: KeysAndPops, slots: SlotSet): string | undefined {
  for (let number = 1; number < data.keyspace.databases; number++)
    if (hasKeysIn(data, number)) return `ERR a shard has only database 0, and database ${number} has keys`;
  return hasKeysIn(data, 0) && slots.size < SlotSet.ALL.size
    ? 'ERR a cluster that has keys must begin as a shard with all slots'
    : undefined;
}

/** Returns the name in an argument that has the form name or name@cluster. */
const shardAt = (args: Args, i: number): string => args.latin1(i).split('@', 1)[0]!;

/** Returns the shard that begins an attempt with this HANDOVER; undefined for any other step. */
export const sourceOfTake = (args: Args): string | undefined =>
  args.count > FROM && args.is(2, 'TAKE') ? shardAt(args, FROM) : undefined;

function becomeShard(context: CommandContext): string | void {
  const { args } = context;
  const ownership = ownershipOf(context);
  const [name, slots] = [nameAt(args, 3), slotsAt(args, 4)];
  if (name === undefined || slots === undefined) return Errors.syntax;
  if (ownership.isSharded) return `ERR this cluster is shard ${ownership.name} already`;
  const error = strandedKeysError(context, slots);
  if (error !== undefined) return error;
  // Earlier ids name no slot, so they could not move with their keys.
  onceOf(context).ids.forgetBefore(Infinity);
  // Keys are never given up for another shard's claim.
  const isNew = args.is(2, 'JOIN') && !hasKeysIn(context, 0);
  const asksFirst = isNew && !slots.isEmpty;
  if (!context.old.shardHasNoRoster) [ownership.sinceMs, ownership.roster.isNew] = [context.logTimeMs, isNew];
  ownership.becomeShard(name, asksFirst ? SlotSet.NONE : slots);
  if (asksFirst) return ownership.claim(slots);
}

function begin(context: CommandContext): string | void {
  const { args } = context;
  const ownership = ownershipOf(context);
  const [attempt, slots] = [args.integer(3), slotsAt(args, 4)];
  if (!(attempt > 0) || slots === undefined) return Errors.syntax;
  ownership.begin(attempt, slots, args.latin1(5));
}

function end(context: CommandContext): void {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const outcome = OUTCOMES.find((keyword) => keyword === args.latin1(4));
  const failure = { text: args.latin1(6).slice(0, REASON_BYTES_MAX), isFinal: args.is(5, 'STOP') };
  ownership.end(args.integer(3), outcome, failure, logTimeMs);
}

/**
 * Walks the order of keys from its end, which is the same on every node. A removal moves the last key into the hole, so
 * no key that is still to be examined gets behind the walk.
 */
function sweep(context: CommandContext): void {
  const { keyspace } = context;
  const ownership = ownershipOf(context);
  if (ownership.strays === undefined) return;
  const { slots, left } = ownership.strays;
  const db = keyspace.database(0);
  let position = Math.min(left, db.size);
  const stop = Math.max(0, position - SWEEP_SCANS_MAX);
  for (let deleted = 0; position > stop && deleted < SWEEP_KEYS_MAX;) {
    const key = db.at(--position);
    const { bytes, start, end } = keyspace.keySpan(key);
    if (!slots.has(keySlot(bytes, start, end))) continue;
    db.remove(key);
    deleted++;
    context.dirty++;
  }
  ownership.swept(position);
}

function settle(context: CommandContext): string | void {
  const { args } = context;
  const ownership = ownershipOf(context);
  const lost = slotsAt(args, 4);
  if (lost === undefined) return Errors.syntax;
  ownership.settleUnconfirmed(args.integer(3), lost);
}

function timesApart(context: CommandContext, sourceMs: number): string {
  const { logTimeMs } = context;
  const ownership = ownershipOf(context);
  const apartMs = Math.abs(sourceMs - logTimeMs);
  return `TRYAGAIN the time of shard ${ownership.name} is ${apartMs} ms ${sourceMs > logTimeMs ? 'behind' : 'ahead of'} the giver's, and may differ by ${TIMES_APART_MS_MAX}; check the clocks`;
}

function take(context: CommandContext): string | void {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const [slots, sourceMs] = [slotsAt(args, 6), args.integer(7)];
  if (slots === undefined || !(sourceMs >= 0)) return Errors.syntax;
  if (Math.abs(sourceMs - logTimeMs) > TIMES_APART_MS_MAX) return timesApart(context, sourceMs);
  return ownership.receive(shardAt(args, FROM), args.integer(ATTEMPT), slots);
}

function open(context: CommandContext): string | void {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const [steps, closedMs, forgottenMs] = [args.integer(6), args.integer(7), args.integer(8)];
  if (!(closedMs >= 0 && forgottenMs >= 0)) return Errors.syntax;
  if (!ownership.isTaking(shardAt(args, FROM), args.integer(ATTEMPT)) || ownership.taking?.steps !== steps)
    return STALE;
  if (closedMs - logTimeMs > TIMES_APART_MS_MAX) return timesApart(context, closedMs);
  // A key that had expired on the source must not be alive here.
  if (closedMs > logTimeMs) {
    ownership.wantedTimeMs = closedMs;
    return TIME_BEHIND;
  }
  onceOf(context).ids.refuseBefore(forgottenMs);
  ownership.openTaking(!context.old.verdictForgetsOpened);
}

/** Closes the slots only once no pop of theirs is kept: its element could return neither here nor at the receiver. */
function close(context: CommandContext): undefined {
  const { args, keptPops, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const { giving } = ownership;
  if (giving?.attempt === args.integer(3) && keptPops?.drains(logTimeMs, giving.slots) !== false)
    ownership.close(giving.attempt);
}

const OWN_STEPS: ReadonlyMap<string, readonly [argCount: number, step: StepHandler]> = new Map([
  ['SHARD', [5, becomeShard]],
  ['JOIN', [5, becomeShard]],
  ['BEGIN', [6, begin]],
  ['CLOSE', [4, close]],
  ['END', [7, end]],
  ['SWEEP', [3, sweep]],
  ['SETTLE', [5, settle]],
]);

/**
 * Returns an error text unless a shard sent the step, and its arguments from `at` on are this shard's name, another name
 * and an attempt. A forged step could open a slot twice.
 */
function addressError(context: CommandContext, at: number): string | undefined {
  const { args, isFromLink, isOwnRecord, old } = context;
  const ownership = ownershipOf(context);
  const [to = '', from = ''] = [at, at + 1].map((i) => (old.shardHasNoRoster ? args.latin1(i) : shardAt(args, i)));
  if (!SHARD_NAME.test(to) || !SHARD_NAME.test(from) || from === to || !(args.integer(at + 2) > 0))
    return Errors.syntax;
  if (!ownership.isSharded) return `TRYAGAIN the cluster at the address of shard ${to} is no shard yet`;
  if (!isFromLink && !isOwnRecord) return SHARDS_ONLY;
  if (to !== ownership.name) return `TRYAGAIN the address of shard ${to} leads to shard ${ownership.name}`;
  if (isOwnRecord) return undefined;
  if (ownership.standing !== undefined || ownership.roster.isNew)
    return `TRYAGAIN the cluster at the address of shard ${to} does not serve as that shard`;
  const [source, receiver] = addressesOf(ownership, from);
  return args.latin1(at) === receiver && args.latin1(at + 1) === source
    ? undefined
    : `TRYAGAIN shards ${to} and ${from} do not agree yet which clusters they are`;
}

/** Returns the arguments that name another shard and this one in the steps between them. */
export function addressesOf({ name, roster }: Ownership, other: string): [other: string, own: string] {
  const holder = roster.holderOf(other);
  return holder === undefined ? [other, name] : [`${other}@${holder}`, `${name}@${roster.id}`];
}

/** Returns true for the steps that a paired shard still takes. They change no key, and take no slot from it. */
function isHarmless(args: Args): boolean {
  const verb = args.latin1(2);
  if (verb === 'SETTLE') return args.count === 5 && args.length(4) === 0;
  return ['IDENTIFY', 'LEARN', 'ABSENT', 'REFUSE'].includes(verb);
}

export function handover(context: CommandContext): void {
  const { args, reply } = context;
  if (isPaired(context.role, context.old) && !isHarmless(args)) return reply.error(PAIRED);
  const ownership = ownershipOf(context);
  const verb = args.latin1(2);
  const hasRoster = ownership.isSharded && !context.old.shardHasNoRoster;
  if (hasRoster && verb === 'FENCE' && args.count === 6) return replyOutcome(reply, fence(context));
  const [argCount, step] = OWN_STEPS.get(verb) ?? (hasRoster ? ROSTER_STEPS.get(verb) : undefined) ?? [];
  if (step !== undefined && !context.isOwnRecord) return reply.error(`ERR only a shard's leader logs HANDOVER ${verb}`);
  if (step !== undefined && args.count === argCount) return replyOutcome(reply, step(context) ?? undefined);
  const wanted = verb === 'TAKE' ? 8 : verb === 'OPEN' ? 9 : verb === 'REFUSE' ? 6 : 0;
  const error = args.count === wanted ? addressError(context, TO) : Errors.syntax;
  if (error !== undefined) reply.error(error);
  else if (verb === 'REFUSE') reply.simple(ownership.refuse(shardAt(args, FROM), args.integer(ATTEMPT)));
  else replyOutcome(reply, (verb === 'TAKE' ? take : open)(context) ?? undefined);
}

/** Position behind the kind in HOLDFAST RECEIVE. */
const FIRST_ITEM = 7;

/** Returns the position of the file, behind the counted names of deleted keys; 0 if there is none. */
function fileAtOf(args: Args, countAt: number): number {
  const fileAt = countAt + 1 + (args.count > countAt ? args.integer(countAt) : NaN);
  return fileAt > countAt && fileAt < args.count ? fileAt : 0;
}

function receiveKeys(context: CommandContext, slots: SlotSet, countAt: number): string | undefined {
  const { args, keyspace } = context;
  const db = keyspace.database(0);
  const fileAt = fileAtOf(args, countAt);
  if (fileAt === 0) return Errors.syntax;
  for (let i = countAt + 1; i < fileAt; i++) {
    if (!slots.has(keySlot(args.bytes, args.start(i), args.end(i)))) return FOREIGN_KEY;
    const key = db.find(args.bytes, args.start(i), args.end(i));
    if (key === 0) continue;
    db.remove(key);
    context.dirty++;
  }
  return loadKeyFile(context, fileAt, slots);
}

function receiveLarge(context: CommandContext, slots: SlotSet): string | undefined {
  const { args } = context;
  const ownership = ownershipOf(context);
  if (args.count < FIRST_ITEM + 2 || !(args.integer(FIRST_ITEM) >= 0)) return Errors.syntax;
  ownership.announcedSilenceMs = args.integer(FIRST_ITEM);
  return runStaged(context, args.view(FIRST_ITEM + 1)) ?? receiveKeys(context, slots, FIRST_ITEM + 2);
}

/** Bounds HOLDFAST RECEIVE. Ids are carried, and an install moves what has arrived already. */
export function receiveGrowth(gauge: Gauge): number {
  const { args } = gauge;
  const isLarge = args.is(6, 'LARGE');
  const countAt = isLarge ? FIRST_ITEM + 2 : FIRST_ITEM;
  if (!(isLarge || args.is(6, 'KEYS')) || args.count < countAt) return 0;
  const fileAt = fileAtOf(args, countAt);
  return (isLarge ? staging(gauge, args.view(FIRST_ITEM + 1)) : 0) + (fileAt === 0 ? 0 : loadingFile(gauge, fileAt));
}

function installLarge(context: CommandContext, slots: SlotSet): string | undefined {
  const { keyspace } = context;
  const [staged, db] = [keyspace.hidden.staged(0), keyspace.database(0)];
  while (staged.size > 0) {
    const h = staged.at(staged.size - 1);
    const name = Buffer.from(keyspace.keyText(h), 'latin1');
    if (!slots.has(keySlot(name, 0, name.length))) return FOREIGN_KEY;
    const old = db.find(name, 0, name.length);
    if (old !== 0) db.remove(old);
    keyspace.hidden.silently(() => staged.detach(h));
    db.takeIn(h, name, 0, name.length, keyspace.expiryMs(h));
    context.dirty++;
  }
  return undefined;
}

function receiveIds(context: CommandContext): string | undefined {
  const { args } = context;
  if ((args.count - FIRST_ITEM) % 2 !== 0) return Errors.syntax;
  for (let i = FIRST_ITEM; i < args.count; i += 2) {
    const span = args.integer(i);
    const error = span >= 0 ? onceOf(context).ids.adopt(span, args.view(i + 1)) : Errors.syntax;
    if (error !== undefined) return error;
  }
  return undefined;
}

export function receive(context: CommandContext): void {
  const { args, reply } = context;
  const ownership = ownershipOf(context);
  const misaddressed = addressError(context, 2);
  if (misaddressed !== undefined) return reply.error(misaddressed);
  const { taking } = ownership;
  const step = args.integer(5);
  if (taking === undefined || !ownership.isTaking(shardAt(args, 3), args.integer(4)) || !(step <= taking.steps + 1))
    return reply.error(STALE);
  if (step <= taking.steps) return reply.ok();
  // The step counts first, and a failed one ends the attempt: it may have left some of its keys.
  ownership.stepped();
  let error: string | undefined = Errors.syntax;
  try {
    if (args.is(6, 'KEYS')) error = receiveKeys(context, taking.slots, FIRST_ITEM);
    else if (args.is(6, 'IDS')) error = receiveIds(context);
    else if (!context.old.moveTakesNoParts) {
      if (args.is(6, 'LARGE')) error = receiveLarge(context, taking.slots);
      else if (args.is(6, 'INSTALL')) error = installLarge(context, taking.slots);
    }
  } finally {
    if (error !== undefined) ownership.refuseTaking();
  }
  replyOutcome(reply, error && stepError(error));
}
