// Runs `holdfast shards move`.
import { OperationalError } from '../../../base/errors.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import type { RespAddress } from '../../../client/resp-client.ts';
import { takeFlag, takeOption } from '../../../platform/options.ts';
import { print } from '../../../platform/terminal.ts';
import type { ShardReport } from '../server/report.ts';
import { progressLines, showingProgress } from './move-progress.ts';
import { type Ask, askingMembers, carryOut, ordersOf, ownershipOf, refusal, shardsInService } from './orders.ts';
import { askShards, takeOnlyTarget, unknownShard, wrongUse } from './reach.ts';
import type { Order } from './rebalance-plan.ts';

/** Looks at the slots before one counts as nobody's: reports are of different moments, so a moving slot may be in none. */
const CHECKS = 3;

/** Slots that the receiver still has get no order, so an earlier order would take them away unnoticed. */
function demandNoneLeaving({ moves = [], name }: ShardReport, slots: SlotSet): void {
  for (const move of moves) {
    const leaving = slots.common(SlotSet.of(move.slots));
    if (!leaving.isEmpty)
      throw new OperationalError(
        'PEER',
        `shard ${name} is moving the slots ${leaving.text} to shard ${move.to}; run holdfast shards move --cancel first`,
      );
  }
}

/** Finds the shards that have the slots, and returns an order for each. */
async function ordersFor(target: RespAddress, into: string, slots: SlotSet): Promise<{ ask: Ask; orders: Order[] }> {
  for (let attempt = 1; ; attempt++) {
    const shards = await shardsInService(target);
    const receiver = shards.find(({ name }) => name === into);
    if (receiver === undefined) throw unknownShard(into, shards);
    demandNoneLeaving(receiver, slots);
    const parts = shards.map((shard) => ({ from: shard.name, to: into, slots: slots.common(SlotSet.of(shard.slots)) }));
    const nobodys = parts.reduce((left, part) => left.without(part.slots), slots);
    const orders = parts.filter((part) => part.from !== into && !part.slots.isEmpty);
    if (nobodys.isEmpty) return { ask: askingMembers(target, shards), orders };
    if (attempt === CHECKS)
      throw new OperationalError(
        'PEER',
        `no shard has the slots ${nobodys.text}; HOLDFAST TAKESLOTS on a shard takes them, without keys`,
      );
  }
}

/** Moves slots to the shard `into`, from whichever shards have them. `report` gets lines of progress. */
export async function moveSlots(
  target: RespAddress,
  into: string,
  slots: SlotSet,
  report: (line: string) => void = () => undefined,
): Promise<void> {
  const { ask, orders } = await ordersFor(target, into, slots);
  await carryOut(ask, orders, progressLines(report));
}

/** Ends a shard's moves, and its claim to slots that it takes without keys. Returns a line for each. */
export async function cancelAt(ask: Ask, shard: string): Promise<string[]> {
  const record = await ownershipOf(ask, shard);
  const cancel = async (subcommand: string): Promise<void> => {
    const reply = await ask(shard, subcommand, 'CANCEL');
    if (reply !== 'OK') throw refusal(shard, reply);
  };
  const lines = ordersOf(record).map(
    ({ to }) => `cancelled the move from ${shard} to ${to}; slots that have left stay there`,
  );
  if (lines.length > 0) await cancel('MOVESLOTS');
  if (record.claimed === undefined) return lines;
  await cancel('TAKESLOTS');
  return [...lines, `cancelled the claim of ${shard} to the slots ${record.claimed}`];
}

async function cancelMoves(target: RespAddress): Promise<void> {
  const shards = await askShards(target);
  const silent = shards.filter(({ leader }) => leader === 0);
  for (const { name } of silent) print(`shard ${name} has no leader that answers, and was not asked`);
  const ask = askingMembers(target, shards);
  // A shard that refuses must not keep the others moving.
  const outcomes = await Promise.allSettled(
    shards.filter(({ leader }) => leader !== 0).map(({ name }) => cancelAt(ask, name)),
  );
  const lines = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []));
  for (const line of lines) print(line);
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  if (lines.length === 0) print('no move was cancelled');
  const sources = silent.flatMap(({ moves = [], name }) => (moves.length > 0 ? name : []));
  if (sources.length > 0)
    throw new OperationalError(
      'PEER',
      `shard ${sources.join(', ')} goes on with its moves when it has a leader; cancel again then`,
    );
}

export async function moveCommand(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const cancels = takeFlag(rest, 'cancel');
  const [into, text] = [takeOption(rest, 'into'), takeOption(rest, 'slots')];
  const target = await takeOnlyTarget(rest, 'move');
  if (cancels && into === undefined && text === undefined) return cancelMoves(target);
  if (cancels || into === undefined || text === undefined)
    throw wrongUse('shards move needs --slots and --into, or --cancel alone');
  const slots = SlotSet.parse(text);
  if (slots === undefined || slots.isEmpty)
    throw wrongUse(`--slots ${text}: expected numbers from 0 to 16383 or ranges of them, such as 0-99,200`);
  const { ask, orders } = await ordersFor(target, into, slots);
  await showingProgress(orders, (progress) => carryOut(ask, orders, progress));
  print(`shard ${into} has the slots ${slots.text}`);
}
