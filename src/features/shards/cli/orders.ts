// Gives shards their orders to move slots, and watches them. The sources' logs have the orders, so moves go on without
// this process.
//
// What must hold: no order waits for another to be carried out, unless its source answers BUSY, as it does until
// the attempt of a cancelled move has ended.
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { linkCodeOfFault } from '../../../base/refusals/frozen-link.ts';
import { SlotSet } from '../../../base/slot-set.ts';
import { errorOf, type RespAddress, RespClient, textOf } from '../../../client/resp-client.ts';
import { isPassingError } from '../../../commands/errors.ts';
import { PAIRED } from '../machine/pairing.ts';
import { type Move, type OwnershipRecord, parseOwnership } from '../machine/record.ts';
import { type ShardReport, whyShardTooOld } from '../server/report.ts';
import { addressOfMember, askShards } from './reach.ts';
import type { Order } from './rebalance-plan.ts';

const POLL_MS = 100;
const ANSWER_MS_MAX = 10_000;
/** Time for which a shard may give no answer before the command stops watching. */
const SILENCE_MS_MAX = 60_000;

/** Sends a subcommand of HOLDFAST to the named shard. Errors begin with "-". */
export type Ask = (shard: string, ...args: string[]) => Promise<string>;

/** Is called with how many slots of an order have left, and what holds up the rest. */
export type Progress = (order: Order, moved: number, hindrance: string | undefined) => void;

/** Returns the reports of all shards. Refuses a restored copy as the target, since it lists no other shard. */
export async function shardsInService(target: RespAddress): Promise<ShardReport[]> {
  const reports = await askShards(target);
  const copy = reports.find(({ standing }) => standing === 'copy');
  if (copy === undefined) return reports;
  throw new OperationalError('PEER', `--to names a restored copy of shard ${copy.name}; name a shard that serves`);
}

/** Returns true if the shards have a standby, or are one. */
export const hasStandby = (shards: readonly ShardReport[]): boolean =>
  shards.some(({ pairedAs }) => pairedAs !== undefined);

/** Asks the members of a shard in turn, until one answers. */
export const askingMembers =
  (target: RespAddress, shards: readonly ShardReport[]): Ask =>
  async (name, ...args) => {
    // A standby would answer READONLY, which counts as passing.
    if (args[0] !== 'SLOTS' && args[1] !== 'CANCEL' && hasStandby(shards))
      throw new OperationalError('PEER', `nothing was changed: ${PAIRED.replace(/^ERR /, '')}`);
    const involved = args[0] === 'MOVESLOTS' && args.length === 3 ? [name, args[1]] : [];
    const [tooOld] = shards.flatMap((each) => (involved.includes(each.name) && whyShardTooOld(each)) || []);
    if (tooOld !== undefined) throw new OperationalError('PEER', tooOld);
    const shard = shards.find((each) => each.name === name)!;
    const members = shard.members.toSorted((a, b) => Number(b.id === shard.leader) - Number(a.id === shard.leader));
    const untilMs = performance.now() + SILENCE_MS_MAX;
    let error = '';
    for (let tries = 0; performance.now() < untilMs; tries++) {
      try {
        const address = addressOfMember(target, members[tries % members.length]!);
        const reply = await RespClient.during(address, ANSWER_MS_MAX, (client) =>
          client.sendNow(['HOLDFAST', ...args]),
        );
        error = errorOf(reply) ?? '';
        if (!isPassingError(error, ['MOVED', 'READONLY'])) return error === '' ? textOf(reply) : `-${error}`;
      } catch (thrown) {
        error = errorText(thrown);
      }
      await sleep(POLL_MS);
    }
    throw new OperationalError('PEER', `shard ${name} does not answer: ${error}; a move that has begun goes on`);
  };

export const refusal = (shard: string, reply: string): OperationalError =>
  new OperationalError('PEER', `shard ${shard} answered: ${reply.replace(/^-/, '') || 'it is no shard yet'}`);

export async function ownershipOf(ask: Ask, shard: string): Promise<OwnershipRecord> {
  const reply = await ask(shard, 'SLOTS');
  const record = parseOwnership(reply);
  if (record === undefined) throw refusal(shard, reply);
  return record;
}

/** Returns the orders that a shard has yet to carry out, the present one first. */
export const ordersOf = ({ name, move, queued = [] }: OwnershipRecord): Order[] =>
  [...(move === undefined ? [] : [move]), ...queued].map(({ to, slots }) => ({
    from: name,
    to,
    slots: SlotSet.ofText(slots),
  }));

/** Throws if slots of the order have gone to a third shard, or are about to. */
function demandNoRival({ from, to, slots }: Order, record: OwnershipRecord): void {
  const check = (other: Move<SlotSet>, verb: string): void => {
    const common = slots.common(other.slots);
    if (other.to !== to && !common.isEmpty)
      throw new OperationalError('PEER', `shard ${from} ${verb} the slots ${common.text} to ${other.to}, not to ${to}`);
  };
  for (const other of ordersOf(record)) check(other, 'is moving');
  for (const other of record.given) check({ to: other.to, slots: SlotSet.ofText(other.slots) }, 'has given');
}

/** Turns the source's last fault into words for the operator. A receiver takes from one shard at a time. */
function hindranceOf({ fault: error }: OwnershipRecord): string | undefined {
  if (error === undefined) return undefined;
  return linkCodeOfFault(error) === 'taking' ? 'waits for its turn' : `the last attempt failed: ${error}`;
}

/** The orders of one shard. */
class SourceShard {
  readonly #ask: Ask;
  readonly #name: string;
  readonly #orders: readonly Order[];
  /** Orders that the shard's log has had. One that is gone from there was cancelled or has failed for good. */
  readonly #taken: Set<Order>;
  /** Slots for which an order was refused. */
  readonly #refused = new Set<string>();

  constructor(ask: Ask, name: string, orders: readonly Order[], areTaken: boolean) {
    this.#ask = ask;
    this.#name = name;
    this.#orders = orders;
    this.#taken = new Set(areTaken ? orders : []);
  }

  /** Gives the orders that the shard lacks. Returns true once all slots have left and their keys are deleted. */
  async advance(progress: Progress): Promise<boolean> {
    const record = await ownershipOf(this.#ask, this.#name);
    const owned = SlotSet.ofText(record.owned);
    for (const order of this.#orders) demandNoRival(order, record);
    const busy = new Set<Order>();
    for (const order of this.#orders) {
      const missing = ordersOf(record).reduce((left, { slots }) => left.without(slots), order.slots.common(owned));
      if (missing.isEmpty) this.#taken.add(order);
      else if (!this.#taken.has(order)) {
        if (!(await this.#give(order, missing))) busy.add(order);
      } else if (record.giving === undefined) {
        const why = record.fault ?? 'its order is gone';
        throw new OperationalError('PEER', `shard ${this.#name} keeps the slots ${missing.text}: ${why}`);
      }
    }
    for (const order of this.#orders) {
      const moved = order.slots.without(owned).size;
      const isPresent = record.move?.to === order.to && moved < order.slots.size;
      const ownHindrance = isPresent ? hindranceOf(record) : undefined;
      progress(order, moved, busy.has(order) ? `${this.#name} is busy, and gets this order later` : ownHindrance);
    }
    return record.strays === undefined && this.#orders.every(({ slots }) => slots.common(owned).isEmpty);
  }

  /** Returns false if the shard is busy. */
  async #give(order: Order, slots: SlotSet): Promise<boolean> {
    const reply = await this.#ask(this.#name, 'MOVESLOTS', order.to, slots.text);
    if (reply.startsWith('-BUSY ')) return false;
    if (reply === 'OK') this.#taken.add(order);
    // An earlier try whose reply was lost may have moved the slots already, so only a second refusal counts.
    else if (this.#refused.has(slots.text)) throw refusal(this.#name, reply);
    else this.#refused.add(slots.text);
    return true;
  }
}

async function watch(ask: Ask, orders: readonly Order[], progress: Progress, areTaken: boolean): Promise<void> {
  const faults: unknown[] = [];
  const track = async (name: string): Promise<void> => {
    const own = orders.filter(({ from }) => from === name);
    const source = new SourceShard(ask, name, own, areTaken);
    try {
      while (!(await source.advance(progress)) && faults.length === 0) await sleep(POLL_MS);
    } catch (thrown) {
      faults.push(thrown);
    }
  };
  await Promise.all(Array.from(new Set(orders.map(({ from }) => from)), track));
  if (faults.length > 0) throw faults[0];
}

/** Gives the orders to all sources at once, and waits until they are carried out. A fault ends only the waiting. */
export const carryOut = (ask: Ask, orders: readonly Order[], progress: Progress): Promise<void> =>
  watch(ask, orders, progress, false);

/** Waits for orders that the shards have already. It never gives one again, so a cancelled move stays cancelled. */
export const waitFor = (ask: Ask, orders: readonly Order[], progress: Progress): Promise<void> =>
  watch(ask, orders, progress, true);
