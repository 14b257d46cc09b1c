// Subcommands of HOLDFAST for a standby: FOLLOW, PROMOTE and FOLLOWING for operators, PULL and LINK for the other
// cluster, STEP for this one's nodes.
import { must } from '../../../base/assert.ts';
import {
  assignSetting,
  BACKUP_SETTING_NAMES,
  IMPLIED_SETTINGS,
  isBackupSetting,
  isReplicatedSettingValue,
  isSettingAt,
  type ReplicatedSettings,
  settingFromText,
  type SettingValue,
  UNDECIDED,
  YES,
} from '../../../base/replicated-settings.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { replyOutcome, replyOutcomeLater } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { always } from '../../../commands/declaration.ts';
import { DEFINITIONS } from '../../../commands/definitions.ts';
import { noEvents } from '../../../commands/effects/events.ts';
import { changesNoKey } from '../../../commands/effects/propagation.ts';
import { Errors } from '../../../commands/errors.ts';
import { staging } from '../../../commands/parts/growth.ts';
import { hasKeysIn } from '../../../commands/pops/kept-pops.ts';
import { RECORD_CLOCK } from '../../../commands/record-clock.ts';
import { family, type CommandSpec } from '../../../commands/spec.ts';
import { lineName, type Stamp, type Stamps } from '../../../commands/stamps.ts';
import type { Args } from '../../../resp/args.ts';
import type { Reply } from '../../../resp/reply.ts';
import { onceOf } from '../../once/machine/records.ts';
import { whyNoPrimary, whyNoStandby } from '../../shards/machine/pairing.ts';
import { ownershipOf } from '../../shards/machine/part.ts';
import type { Ownership } from '../../shards/machine/state.ts';
import { type PullRequest, STANDBY_API } from './api.ts';
import type { StandbyStep } from './cluster-role.ts';
import { beginIdsOfStep, idsHorizonMs, receiveIds } from './ids.ts';
import { clusterRoleOf } from './part.ts';
import { applyStaged, installStaged } from './staged-copy.ts';
import { ADDRESSES_MAX, addressesFrom, isClusterId, type OtherCluster } from './state.ts';

export const PROMOTE_MS_DEFAULT = 30_000;
export const PROMOTE_MS_MAX = 86_400_000;
/** Highest epoch that another cluster may name: later promotions must still give exact numbers. */
const EPOCH_MAX = 2 ** 48;
/** Longest argument that is read as text. */
const TEXT_BYTES_MAX = 8192;
const BAD_ADDRESSES = `ERR the addresses are up to ${ADDRESSES_MAX} of the form host:port, with commas between them`;
/** The successor knows nothing of kept pops, so their elements could not return there. */
const POPS_KEPT = 'KEPT popped elements are still unconfirmed; new pops wait meanwhile, so ask again';
const SLOTS_CLOSED =
  'ERR another shard of this standby may still have slots of this one: run holdfast standby again, or add INCOMPLETE (--incomplete) to give up their keys';

export const STANDBY_HELP = [
  'FOLLOW <host:port>[,<host:port> ...] [TLS] [FLUSH]',
  '    Make this cluster a standby of that one (for holdfast standby).',
  'FOLLOWING',
  "    This cluster's role towards others, as JSON.",
  'LINK FORGET <cluster-id>',
  '    Forget a standby, or a replaced primary, that is gone for good.',
  'PROMOTE [TIMEOUT <milliseconds> | FORCE [INCOMPLETE] | DETACH [INCOMPLETE]]',
  '    Make this cluster a primary (for holdfast promote).',
];

const textAt = (args: Args, i: number): string => (args.length(i) > TEXT_BYTES_MAX ? ' ' : args.latin1(i));

function hasFlush(args: Args): boolean {
  for (let i = 3; i < args.count; i++) if (args.is(i, 'FLUSH')) return true;
  return false;
}

function handleFollow({ args, reply, server, session, sessionId }: CommandContext): void {
  const addresses = addressesFrom(textAt(args, 2));
  if (addresses === undefined || addresses.length === 0) return reply.error(BAD_ADDRESSES);
  let [isTls, mayDelete] = [false, false];
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'TLS')) isTls = true;
    else if (args.is(i, 'FLUSH')) mayDelete = true;
    else return reply.error(Errors.syntax);
  }
  replyOutcomeLater(session, (done) =>
    server.apis.get(STANDBY_API).begin(sessionId, { addresses, isTls, mayDelete }, done),
  );
}

/** Returns the slots of a shard that can be paired; undefined for any other cluster. */
function shardOf(context: CommandContext): Ownership | undefined {
  const ownership = ownershipOf(context);
  return ownership.isSharded && !context.old.shardsDoNotPair ? ownership : undefined;
}

function promote(context: CommandContext): string | undefined {
  const { args } = context;
  const clusterRole = clusterRoleOf(context);
  const mayBeIncomplete = args.count === 4 && args.is(3, 'INCOMPLETE');
  // As a primary it would give those slots up, with their keys, to a shard that has no copy of them.
  if (clusterRole.state.role.kind === 'follower' && shardOf(context)?.unconfirmed !== undefined && !mayBeIncomplete)
    return SLOTS_CLOSED;
  if (args.count === 2) return clusterRole.wishPromotion(PROMOTE_MS_DEFAULT);
  if (args.count === 4 && args.is(2, 'TIMEOUT')) {
    const timeoutMs = args.integer(3);
    return timeoutMs >= 0 && timeoutMs <= PROMOTE_MS_MAX ? clusterRole.wishPromotion(timeoutMs) : Errors.notInteger;
  }
  if (args.count !== 3 && !mayBeIncomplete) return Errors.syntax;
  if (args.is(2, 'FORCE')) return clusterRole.promote('forced', mayBeIncomplete);
  return args.is(2, 'DETACH') ? clusterRole.promote('detached', mayBeIncomplete) : Errors.syntax;
}

function pullRequestOf(args: Args): PullRequest | undefined {
  if (args.count === 3) return args.is(2, 'COPY') ? 'copy' : args.is(2, 'MORE') ? 'more' : undefined;
  if (args.count !== 5 || !args.is(2, 'FROM')) return undefined;
  const [index, record] = [args.integer(3), args.integer(4)];
  return index >= 0 && record >= 0 ? { index, record } : undefined;
}

function pull({ args, nowMs, reply, server, sessionId }: CommandContext): void {
  const request = pullRequestOf(args);
  const pages = request === undefined ? Errors.syntax : server.apis.get(STANDBY_API).pull(sessionId, request, nowMs);
  if (typeof pages === 'string') return reply.error(pages);
  reply.array(2 * pages.length);
  for (const { head, commands } of pages) {
    reply.bulkText(JSON.stringify(head));
    replyJoined(reply, commands);
  }
}

/** Writes the chunks as one string. Joining them first would cost the primary two large allocations a page. */
function replyJoined(reply: Reply, chunks: readonly Uint8Array[]): void {
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  if (reply.raw === undefined) return reply.bulk(Buffer.concat(chunks), 0, length);
  const [head, end] = [Buffer.from(`$${length}\r\n`), Buffer.from('\r\n')];
  for (const bytes of [head, ...chunks, end]) reply.raw(bytes, 0, bytes.length);
}

/** Returns the arguments by which LINK names a cluster. */
export const clusterArgs = ({ id, isTls, addresses }: OtherCluster): string[] => [
  id,
  isTls ? 'TLS' : 'PLAIN',
  addresses.join(),
];

function join(context: CommandContext, standby: OtherCluster): string | undefined {
  const [clusterRole, shard] = [clusterRoleOf(context), shardOf(context)];
  const obstacle = shard === undefined || clusterRole.isPaired ? undefined : whyNoPrimary(shard);
  return obstacle === undefined ? clusterRole.join(standby) : `TRYAGAIN ${obstacle}`;
}

/** Syntax: FORGET id | JOIN cluster | FENCE cluster epoch | YIELD cluster epoch time. */
function link(context: CommandContext): string | undefined {
  const { args } = context;
  const clusterRole = clusterRoleOf(context);
  const id = textAt(args, 3);
  if (args.count === 4 && args.is(2, 'FORGET')) return clusterRole.forget(id);
  if (args.count < 6 || !isClusterId(id) || !(args.is(4, 'TLS') || args.is(4, 'PLAIN'))) return Errors.syntax;
  const addresses = addressesFrom(textAt(args, 5));
  if (addresses === undefined) return BAD_ADDRESSES;
  const cluster = { id, addresses, isTls: args.is(4, 'TLS'), learns: true, ...(shardOf(context) && { isShard: true }) };
  if (args.count === 6) return args.is(2, 'JOIN') ? join(context, cluster) : Errors.syntax;
  const epoch = args.integer(6);
  if (!(epoch >= 0 && epoch <= EPOCH_MAX)) return Errors.notInteger;
  if (args.count === 7) return args.is(2, 'FENCE') ? clusterRole.fence(cluster, epoch) : Errors.syntax;
  if (args.count !== 8 || !args.is(2, 'YIELD')) return Errors.syntax;
  if (!(args.integer(7) >= 0)) return Errors.notInteger;
  if (cluster.isShard === true && !clusterRole.isPaired) return 'ERR this shard has no standby';
  if (epoch === clusterRole.state.epoch && context.keptPops?.drains(context.logTimeMs) === false) return POPS_KEPT;
  return clusterRole.yieldTo(cluster, epoch, args.integer(7));
}

function pairsFrom(args: Args, from: number): Array<[string, string]> {
  const count = (args.count - from) >> 1;
  return Array.from({ length: count }, (_, i) => [args.latin1(from + 2 * i), args.latin1(from + 2 * i + 1)]);
}

function hasKeys(context: CommandContext): boolean {
  for (let number = 0; number < context.keyspace.databases; number++) if (hasKeysIn(context, number)) return true;
  return false;
}

function becomeStandby(context: CommandContext): string | undefined {
  const { args } = context;
  const primary = JSON.parse(args.latin1(3)) as OtherCluster;
  const shard = shardOf(context);
  if ((shard !== undefined) !== (primary.isShard === true)) return 'ERR this cluster has just become a shard';
  // A shard that was fenced during a move cannot finish it. Its copy ends the move.
  const obstacle = shard && clusterRoleOf(context).state.role.kind === 'primary' ? whyNoStandby(shard) : undefined;
  if (obstacle !== undefined) return `ERR ${obstacle}`;
  return clusterRoleOf(context).becomeStandby(primary, hasKeys(context), args.count > 4);
}

/** A standby keeps its own retention. Its backup has the primary's data, so it takes encryption unless it has chosen. */
const takes = (own: ReplicatedSettings, name: string, value: SettingValue): boolean =>
  !isBackupSetting(name) || (name === 'backup-encryption' && value === YES && own[name] === UNDECIDED);

const isOfBackup = ({ kind, name }: Stamp): boolean =>
  BACKUP_SETTING_NAMES.some(
    (setting) => (kind === 'setting' && name === setting) || (kind === 'line' && name === lineName('setting', setting)),
  );

/** Takes the primary's stamps, except those of the backup's settings: they would make the standby's own edits late. */
function adoptStamps(stamps: Stamps, sent: readonly Stamp[], areAll: boolean): void {
  const kept = areAll ? [...stamps].filter(isOfBackup) : [];
  stamps.adopt([...kept, ...sent.filter((stamp) => !isOfBackup(stamp))], areAll);
}

/**
 * Syntax: steps json | FOLLOW json [FLUSH] | PROBLEM text; in a step also USERS ALL|SOME (name rules)…, SETTINGS
 * (name value)…, DEFINITIONS (name text)…, STAMPS ALL|SOME json and IDS …. Only nodes write these, so their form is not
 * checked.
 */
function step(context: CommandContext): string | undefined {
  const { args, logTimeMs, old, settings, users } = context;
  if (!context.isOwnRecord) return 'ERR HOLDFAST STEP is for the nodes themselves';
  const clusterRole = clusterRoleOf(context);
  const ids = old.standbyGetsNoIds ? undefined : onceOf(context).receiving;
  if (ids !== undefined && args.is(2, 'IDS')) return receiveIds(ids, args);
  const horizonMs = (): number => idsHorizonMs({ role: clusterRole.state.role, logTimeMs, settings });
  if (args.is(2, 'FOLLOW')) return becomeStandby(context);
  if (args.is(2, 'PROBLEM')) clusterRole.noteProblem(args.latin1(3));
  else if (args.is(2, 'STAGED')) return applyStaged(context, args.view(3));
  else if (args.is(2, 'INSTALL')) installStaged(context);
  else if (args.is(2, 'USERS')) must(users, 'the machine has users').adopt(pairsFrom(args, 4), args.is(3, 'ALL'));
  else if (args.is(2, 'STAMPS')) adoptStamps(context.stamps, JSON.parse(args.latin1(4)) as Stamp[], args.is(3, 'ALL'));
  else if (args.is(2, 'DEFINITIONS') && !old.standbyTakesNoDefinitions)
    for (const [name, text] of pairsFrom(args, 3)) context.parts.get(DEFINITIONS).put(name, text || undefined);
  else if (args.is(2, 'SETTINGS')) {
    const sent = pairsFrom(args, 3).map(([name, text]) => [name, settingFromText(name, text)] as const);
    for (const [name, value] of [...IMPLIED_SETTINGS, ...sent])
      if (
        isSettingAt(old.version, name) &&
        isReplicatedSettingValue(old.version, name, value) &&
        takes(settings, name, value)
      )
        assignSetting(settings, name, value);
    // A longer retention lets the primary accept ids from further ahead.
    if (ids?.lacksSome === true) ids.mayLackBefore(horizonMs());
  } else {
    const change = JSON.parse(args.latin1(3)) as StandbyStep;
    const refusal = clusterRole.step(args.integer(2), change);
    if (refusal !== undefined) return refusal;
    if (ids !== undefined) beginIdsOfStep(ids, change, horizonMs());
    if (change.kind === 'page' && !old.standbyIgnoresPrimaryTime)
      context.parts.get(RECORD_CLOCK).raiseTo(change.head.timeUs ?? 0);
    if (change.kind === 'copy') context.parts.get(DEFINITIONS).clear();
    if (change.kind === 'copy' && change.slots !== undefined)
      shardOf(context)?.adopt(SlotSet.ofText(change.slots), logTimeMs);
    context.isImported = true;
    context.onStepError = (text) => {
      // A write may have been applied without the id behind it.
      if (change.kind !== 'staged') ids?.mayLackBefore(horizonMs());
      clusterRole.stepFailed(text);
    };
  }
  return undefined;
}

// The flags `write` and `readonly` are left out: they would give these commands to users with @write or @read.
const command = family({
  group: 'holdfast',
  since: '0.1.0',
  insideExec: 'refuse',
  flags: ['admin', 'noscript', 'no_multi'],
});

export const standbySubcommands: readonly CommandSpec[] = [
  command('follow', {
    usage: 'addresses [TLS] [FLUSH]',
    arity: -3,
    // A standby takes the users of its primary.
    actsAs: { replicaof: always, 'acl|setuser': always, flushall: hasFlush },
    summary: 'Makes this cluster a standby of another',
    outsideLog: { concerns: 'cluster', catchesUp: false },
    handler: handleFollow,
  }),
  command('following', {
    arity: 2,
    class: 'read',
    summary: 'Returns the role of this cluster, such as primary or standby, as JSON',
    handler: ({ nowMs, reply, server, sessionId }) =>
      reply.bulkText(JSON.stringify(server.apis.get(STANDBY_API).report(sessionId, nowMs))),
  }),
  command('link', {
    usage: 'action cluster [arg...]',
    arity: -4,
    class: 'write',
    essential: true,
    summary: 'Notifies this cluster of a standby or a successor',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: (context) => replyOutcome(context.reply, link(context)),
  }),
  command('promote', {
    usage: '[TIMEOUT milliseconds|FORCE|DETACH] [INCOMPLETE]',
    arity: -2,
    class: 'write',
    essential: true,
    summary: 'Makes this cluster a primary',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: (context) => replyOutcome(context.reply, promote(context)),
  }),
  command('pull', {
    usage: '(FROM index:int record:int|COPY|MORE)',
    arity: -3,
    class: 'read',
    actsAs: { sync: always, psync: always },
    summary: 'The next commands for a standby of this cluster',
    complexity: 'O(N) where N is the size of the reply',
    handler: pull,
  }),
  command('step', {
    usage: 'action [arg...]',
    arity: -3,
    class: 'write',
    essential: true,
    summary: "Moves a follower on in its primary's log",
    secretsFrom: (args, push) => {
      if (args.is(2, 'USERS') || args.is(2, 'IDS')) for (let i = 4; i < args.count; i++) push(i);
      if (args.is(2, 'STAGED')) push(3);
    },
    grows: (gauge) => (gauge.args.count > 3 && gauge.args.is(2, 'STAGED') ? staging(gauge, gauge.args.view(3)) : 0),
    propagates: changesNoKey,
    events: noEvents,
    handler: (context) => replyOutcome(context.reply, step(context)),
  }),
];
