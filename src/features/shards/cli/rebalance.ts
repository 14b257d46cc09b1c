// Runs `holdfast shards rebalance` and `holdfast shards drain`.
//
// What must hold: a plan is made only while no slots move, and while every slot has exactly one shard.
import { setTimeout as sleep } from 'node:timers/promises';
import { OperationalError } from '../../../base/errors.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { fieldsOf } from '../../../cli/members-command.ts';
import { type RespAddress, RespClient, textOf } from '../../../client/resp-client.ts';
import { takeFlag, takeOption } from '../../../platform/options.ts';
import { print, sizeText, tableText } from '../../../platform/terminal.ts';
import { PAIRED_ADVICE } from '../machine/pairing.ts';
import type { ShardReport } from '../server/report.ts';
import { briefly, slotProblems } from './list.ts';
import { showingProgress } from './move-progress.ts';
import {
  type Ask,
  askingMembers,
  carryOut,
  hasStandby,
  ordersOf,
  ownershipOf,
  shardsInService,
  waitFor,
} from './orders.ts';
import { takeOnlyTarget, unknownShard, wrongUse } from './reach.ts';
import { type Holding, type Order, planByMemory, planBySlots, planDrain, weightOf } from './rebalance-plan.ts';
import { estimateSlots, measureSlots, type Owner } from './slot-memory.ts';

/** Looks at the shards before a fault counts: a move may just be ending, a leader be elected, or a shard be joining. */
const CHECKS = 25;
const POLL_MS = 200;
const ANSWER_MS_MAX = 10_000;

interface Request {
  readonly target: RespAddress;
  readonly isByMemory: boolean;
  readonly isApplied: boolean;
  /** Shards that are to give all their slots away; none for a rebalance. */
  readonly leaving: readonly string[];
}

interface Survey {
  readonly ask: Ask;
  readonly shards: ReadonlyArray<Holding & Owner>;
  readonly underWay: readonly Order[];
}

/** Returns the shards that take part. A drain does not need those that have neither slots nor a leader. */
function takingPart(reports: readonly ShardReport[], leaving: readonly string[]): ShardReport[] {
  const unknown = leaving.find((name) => !reports.some((report) => report.name === name));
  if (unknown !== undefined) throw unknownShard(unknown, reports);
  return reports.filter(({ leader, slots }) => leader !== 0 || slots.length > 0 || leaving.length === 0);
}

/** Returns a text if no plan can be made now. */
async function surveyOnce({ target, leaving }: Request): Promise<Survey | string> {
  const all = takingPart(await shardsInService(target), leaving);
  const reports = all.filter(({ leader }) => leader !== 0);
  const ask = askingMembers(target, reports);
  const records = await Promise.all(reports.map(({ name }) => ownershipOf(ask, name)));
  const shards = reports.map((report, i) => ({ name: report.name, report, slots: SlotSet.ofText(records[i]!.owned) }));
  const underWay = records.flatMap(ordersOf);
  if (underWay.length > 0) return { ask, shards, underWay };
  const silent = all.find(({ leader }) => leader === 0);
  if (silent !== undefined) return `shard ${silent.name} has no leader that answers`;
  const closed = records.find(({ owned, open }) => owned !== open);
  if (closed !== undefined) return `shard ${closed.name} has closed slots, and waits for another shard`;
  return slotProblems(shards.flatMap(({ slots }) => slots.ranges))[0] ?? { ask, shards, underWay };
}

async function survey(request: Request): Promise<Survey> {
  for (let attempt = 1; ; attempt++) {
    const found = await surveyOnce(request);
    if (typeof found !== 'string') return found;
    if (attempt === CHECKS) throw new OperationalError('PEER', `${found}; fix that first`);
    await sleep(POLL_MS);
  }
}

function plan({ leaving, isByMemory }: Request, shards: readonly Holding[], bytes: Float64Array): Order[] {
  if (leaving.length === 0) return isByMemory ? planByMemory(shards, bytes) : planBySlots(shards);
  if (shards.every(({ name }) => leaving.includes(name)))
    throw wrongUse(`no shard would be left to take the slots of ${leaving.join(', ')}`);
  return planDrain(shards, leaving, isByMemory ? bytes : undefined);
}

function printOrders(orders: readonly Order[], memory: (slots: SlotSet) => string): void {
  const rows = orders.map(({ from, to, slots }) => [
    from,
    to,
    String(slots.size),
    memory(slots),
    briefly(slots.ranges),
  ]);
  print(tableText([['from', 'to', 'slots', 'memory', 'ranges'], ...rows]));
}

const slotsAfter = ({ name, slots }: Holding, orders: readonly Order[]): SlotSet =>
  orders.reduce((now, order) => (order.to === name ? now.with(order.slots) : now.without(order.slots)), slots);

/** Warns of receivers that the plan would fill beyond maxmemory, which is the same on all shards. */
async function warnOfFull(target: RespAddress, receivers: readonly Holding[], bytes: Float64Array): Promise<void> {
  const reply = await RespClient.during(target, ANSWER_MS_MAX, (client) => client.ask('CONFIG', 'GET', 'maxmemory'));
  const limit = Number(textOf(fieldsOf(reply).get('maxmemory')!));
  for (const { name, slots } of receivers)
    if (limit > 0 && weightOf(slots, bytes) > limit)
      print(`warning: shard ${name} would exceed maxmemory, ${sizeText(limit)}: it will evict keys, or end the move`);
}

/** Returns whether the shards are as the request wants them. */
async function reshard(request: Request): Promise<boolean> {
  const { target, isApplied, isByMemory } = request;
  const memoryIn = (bytes: Float64Array, isMeasured: boolean) => (slots: SlotSet) => {
    const size = Math.round(weightOf(slots, bytes));
    return `${isMeasured || size === 0 ? '' : '~'}${sizeText(size)}`;
  };
  let found = await survey(request);
  for (; found.underWay.length > 0; found = await survey(request)) {
    const { ask, shards, underWay } = found;
    print('these moves are under way:');
    printOrders(underWay, memoryIn(estimateSlots(shards), false));
    if (!isApplied) {
      print(
        'no plan is made until they end; add --apply to watch them, or end them with holdfast shards move --cancel',
      );
      return false;
    }
    await showingProgress(underWay, (progress) => waitFor(ask, underWay, progress));
  }

  const { ask, shards } = found;
  const bytes = isByMemory ? await measureSlots(target, shards) : estimateSlots(shards);
  const orders = plan(request, shards, bytes);
  if (orders.length === 0) return true;
  const memory = memoryIn(bytes, isByMemory);
  const after = shards.map((shard) => ({ name: shard.name, slots: slotsAfter(shard, orders) }));
  const rows = shards.map(({ name, slots }, i) => [
    name,
    `${slots.size} -> ${after[i]!.slots.size}`,
    `${memory(slots)} -> ${memory(after[i]!.slots)}`,
  ]);
  print(`${tableText([['shard', 'slots', 'memory'], ...rows])}\n`);
  printOrders(orders, memory);
  const receivers = after.filter(({ name }) => orders.some(({ to }) => to === name));
  await warnOfFull(target, receivers, bytes);
  if (isApplied) await showingProgress(orders, (progress) => carryOut(ask, orders, progress));
  else if (hasStandby(shards.map(({ report }) => report)))
    print(`nothing was changed; slots cannot move while there is a standby: ${PAIRED_ADVICE}`);
  else print('nothing was changed; add --apply to carry this out');
  return isApplied;
}

async function requestOf(args: readonly string[], verb: 'rebalance' | 'drain'): Promise<Request> {
  const rest = [...args];
  const firstOption = rest.findIndex((arg) => arg.startsWith('--'));
  const leaving = verb === 'drain' ? rest.splice(0, firstOption < 0 ? rest.length : firstOption) : [];
  if (verb === 'drain' && leaving.length === 0) throw wrongUse('shards drain needs the NAME of a shard');
  const [isApplied, by = 'slots'] = [takeFlag(rest, 'apply'), takeOption(rest, 'by')];
  if (by !== 'slots' && by !== 'memory') throw wrongUse(`--by ${by}: expected slots or memory`);
  return { target: await takeOnlyTarget(rest, verb), isByMemory: by === 'memory', isApplied, leaving };
}

export async function rebalanceShards(args: readonly string[]): Promise<void> {
  const request = await requestOf(args, 'rebalance');
  if (await reshard(request))
    print(request.isByMemory ? 'memory is as even as whole slots allow' : 'the slots are spread evenly');
}

export async function drainShards(args: readonly string[]): Promise<void> {
  const request = await requestOf(args, 'drain');
  if (await reshard(request))
    for (const name of request.leaving) print(`shard ${name} has no slots; holdfast shards remove ${name} removes it`);
}
