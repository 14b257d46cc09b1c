// Runs `holdfast shards replace`, `remove` and `forget`, which change the cluster that has a shard's name. Each gives
// one order, and returns once all shards have logged the change. All may be repeated.
import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../../../base/errors.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import type { RespAddress } from '../../../client/resp-client.ts';
import { takeFlag, takeOption, takeWaitMs } from '../../../platform/options.ts';
import { print } from '../../../platform/terminal.ts';
import { areRelated, holderOf, NOBODY } from '../machine/lines.ts';
import { idOf, type ShardReport } from '../server/report.ts';
import { askingMembers, ownershipOf, refusal } from './orders.ts';
import { askReports, askShards, takeOnlyTarget, unknownShard, wrongUse } from './reach.ts';

const POLL_MS = 100;
const WAIT_SECONDS_DEFAULT = 60;

const failure = (text: string): OperationalError => new OperationalError('PEER', text);

async function order(target: RespAddress, shard: ShardReport, ...args: string[]): Promise<void> {
  const reply = await askingMembers(target, [shard])(shard.name, ...args);
  if (reply !== 'OK') throw refusal(shard.name, reply);
}

/** Asks until `obstacle` returns undefined. Returns the last obstacle if the time is up. */
async function lastObstacle(waitMs: number, obstacle: () => Promise<string | undefined>): Promise<string | undefined> {
  for (const untilMs = performance.now() + waitMs; ; await pause(POLL_MS)) {
    const text = await obstacle();
    if (text === undefined || performance.now() >= untilMs) return text;
  }
}

const orphansOf = (shards: readonly ShardReport[]): SlotSet =>
  shards.reduce((left, { slots }) => left.without(SlotSet.of(slots)), SlotSet.ALL);

/** Returns the id of the cluster that has the name of `own`, once `own` has caught up with the running shards. */
async function predecessorOf(target: RespAddress, waitMs: number): Promise<string> {
  let id: string | undefined;
  const obstacle = await lastObstacle(waitMs, async () => {
    const [own, ...listed] = await askReports(target);
    const { name, lines = [], outsiders = [] } = own!;
    const running = [...listed, ...outsiders].filter(({ leader, standing }) => leader !== 0 && standing === undefined);
    const namesake = running.find((other) => other.name === name);
    id = holderOf(lines, name) ?? (namesake && idOf(namesake)) ?? own!.predecessor;
    const behind = running.find((other) => (holderOf(other.lines ?? [], name) ?? id) !== id);
    if (behind !== undefined)
      return `shard ${behind.name} names another cluster as shard ${name}; if all shards were restored since this copy's backup, use a later backup`;
    return id === undefined ? `this cluster has reached no shard that knows ${name}; check shard-seeds` : undefined;
  });
  if (obstacle !== undefined) throw failure(`nothing was changed: ${obstacle}`);
  return id!;
}

export async function replaceShard(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const [isForced, waitMs] = [takeFlag(rest, 'force'), takeWaitMs(rest, WAIT_SECONDS_DEFAULT)];
  const target = await takeOnlyTarget(rest, 'replace');
  const ownReport = async (): Promise<ShardReport> => (await askReports(target))[0]!;
  const own = await ownReport();
  const { name } = own;
  const rival = own.outsiders?.find((other) => other.name === name && other.standing === undefined);
  if (own.standing === undefined && rival !== undefined && !areRelated(own.lines ?? [], rival.lines ?? []))
    throw failure(
      `nothing was replaced: this cluster serves in another set of shards than the cluster ${idOf(rival)}; restore it anew`,
    );
  if (own.standing !== undefined) {
    const old = await predecessorOf(target, waitMs);
    await order(target, own, 'REPLACESHARD', old === NOBODY ? 'none' : old, ...(isForced ? ['FORCE'] : []));
    const unfenced = await lastObstacle(waitMs, async () => {
      const { standing, waiting } = await ownReport();
      return standing && waiting;
    });
    if (unfenced !== undefined) {
      await order(target, own, 'REPLACESHARD', 'CANCEL');
      throw failure(`the order was withdrawn: ${unfenced}. If that cluster is lost, use --force`);
    }
    print(`the cluster ${idOf(own)} is now shard ${name}. Writes that its backup lacks are not served any more.`);
    if (old !== NOBODY) print(await oldClusterText(target, old));
  }
  if (own.standing === undefined) print(`this cluster is shard ${name} already, so nothing was replaced`);
  const closed = await lastObstacle(waitMs, async () => (await ownReport()).waiting);
  if (closed !== undefined) throw failure(`the slots of ${name} are still closed: ${closed}. They open by themselves`);
  print(`shard ${name} serves its slots`);
  const orphans = orphansOf(await askShards(target));
  if (!orphans.isEmpty)
    print(`no shard has the slots ${orphans.text}, which came after the backup; HOLDFAST TAKESLOTS takes them, empty`);
}

async function oldClusterText(target: RespAddress, id: string): Promise<string> {
  const isFenced = async (): Promise<boolean> =>
    (await askReports(target))[0]!.outsiders?.some((one) => idOf(one) === id && one.standing !== undefined) === true;
  const unfenced = await lastObstacle(2000, async () => ((await isFenced()) ? undefined : ''));
  return unfenced === undefined
    ? `the cluster ${id} is fenced, and keeps its data; stop it when you no longer need them`
    : `the cluster ${id} is not known to be fenced: if it runs, it takes writes until it learns of this, and those are lost. Keep clients away from there.`;
}

function takeName(args: readonly string[], verb: string): [name: string, args: string[]] {
  const [name, ...rest] = args;
  if (name === undefined || name.startsWith('--')) throw wrongUse(`shards ${verb} needs the NAME of a shard`);
  return [name, rest];
}

const isRemovedIn = ({ lines = [] }: ShardReport, name: string): boolean => holderOf(lines, name) === NOBODY;

/** Returns the shard; undefined if it is removed, or on the roster but long silent. */
function shardNamed(shards: readonly ShardReport[], name: string): ShardReport | undefined {
  const shard = shards.find((each) => each.name === name);
  if (shard !== undefined || shards.some(({ lines = [] }) => holderOf(lines, name) !== undefined)) return shard;
  throw unknownShard(name, shards);
}

async function untilAllKnow(target: RespAddress, name: string, waitMs: number): Promise<void> {
  const obstacle = await lastObstacle(waitMs, async () => {
    const behind = (await askShards(target)).find((shard) => shard.lines !== undefined && !isRemovedIn(shard, name));
    return behind && `shard ${behind.name} has not logged it yet, and will once it reaches another shard`;
  });
  if (obstacle !== undefined) throw failure(`shard ${name} is removed, but ${obstacle}`);
}

export async function removeShard(args: readonly string[]): Promise<void> {
  const [name, rest] = takeName(args, 'remove');
  const waitMs = takeWaitMs(rest, WAIT_SECONDS_DEFAULT);
  const target = await takeOnlyTarget(rest, 'remove');
  const shards = await askShards(target);
  const shard = shardNamed(shards, name);
  if (!shards.some((each) => isRemovedIn(each, name))) {
    if (shard === undefined || shard.leader === 0)
      throw failure(`shard ${name} has no leader that answers; start it, or see holdfast shards forget ${name}`);
    if (shard.slots.length > 0) throw failure(`shard ${name} still has slots; run holdfast shards drain ${name} first`);
    await order(target, shard, 'REMOVESHARD', name);
  }
  await untilAllKnow(target, name, waitMs);
  print(`shard ${name} is removed; stop its nodes, and delete their directories before the name is used again`);
}

/** Returns the slots that none of these shards is known to serve. */
async function notOpenIn(target: RespAddress, shards: readonly ShardReport[]): Promise<SlotSet> {
  const ask = askingMembers(target, shards);
  const records = await Promise.all(
    shards.filter(({ leader }) => leader !== 0).map(({ name }) => ownershipOf(ask, name)),
  );
  return records.reduce((left, { open }) => left.without(SlotSet.ofText(open)), SlotSet.ALL);
}

export async function forgetShard(args: readonly string[]): Promise<void> {
  const [name, rest] = takeName(args, 'forget');
  const [isForced, into, waitMs] = [
    takeFlag(rest, 'force'),
    takeOption(rest, 'into'),
    takeWaitMs(rest, WAIT_SECONDS_DEFAULT),
  ];
  const target = await takeOnlyTarget(rest, 'forget');
  const shards = await askShards(target);
  if ((shardNamed(shards, name)?.leader ?? 0) !== 0)
    throw failure(`shard ${name} answers; use holdfast shards drain and holdfast shards remove`);
  const others = shards.filter((each) => each.name !== name);
  const heir = others.find((each) => each.name === (into ?? each.name) && each.leader !== 0);
  if (heir === undefined) throw failure(`no other shard${into === undefined ? '' : ` named '${into}'`} answers`);
  const orphans = orphansOf(others);
  // The lost shard may have opened slots that their source still counts as its own.
  const unsure = await notOpenIn(target, others);
  const fate =
    into === undefined
      ? `no shard serves them until a restore of ${name} takes its place, or --into SHARD takes them, empty`
      : `shard ${into} serves them, empty`;
  if (!unsure.isEmpty && !isForced)
    throw failure(
      `nothing was changed. Forgetting ${name} gives up its keys in the slots ${unsure.text}. Where no other shard has them, ${fate}. If ${name} ` +
        'still runs, it takes writes until it learns of this, and those are lost. Add --force to go on, or restore it ' +
        'and run holdfast shards replace',
    );
  await order(target, heir, 'REMOVESHARD', name, 'FORCE');
  await untilAllKnow(target, name, waitMs);
  if (into !== undefined && !orphans.isEmpty) {
    await order(target, heir, 'TAKESLOTS', orphans.text);
    const closed = await lastObstacle(waitMs, async () => {
      const now = (await askShards(target)).find((each) => each.name === into);
      return orphans.without(SlotSet.of(now?.slots ?? [])).isEmpty ? now?.waiting : 'another shard has some of them';
    });
    if (closed !== undefined)
      throw failure(`shard ${name} is forgotten, but ${into} has not opened its slots: ${closed}`);
  }
  print(`shard ${name} is forgotten${orphans.isEmpty ? '' : `. It had the slots ${orphans.text}: ${fate}`}`);
}
