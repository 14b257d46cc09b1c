// Plans which slots move to which shards. Plans are functions of their input alone.
//
// What must hold: a slot moves at most once, and a plan for the result of a plan is empty.
import { KiB } from '../../../base/limits.ts';
import { type SlotRange, SLOTS } from '../../../base/slot-ranges.ts';
import { SlotSet } from '../../../base/slot-set.ts';

export interface Holding {
  readonly name: string;
  readonly slots: SlotSet;
}

export interface Order {
  readonly from: string;
  readonly to: string;
  readonly slots: SlotSet;
}

/** Two shards count as even if their memory differs by at most this share of the mean, or by EVEN_BYTES. */
export const EVEN_SHARE = 0.05;
export const EVEN_BYTES = 64 * KiB;

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** Returns the slots of a set in ascending order. */
export const slotsIn = ({ ranges }: SlotSet): number[] =>
  ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i));

export const weightOf = (slots: SlotSet, weights: Float64Array): number =>
  sum(slotsIn(slots).map((slot) => weights[slot]!));

/** Owners of the slots while a plan is made. Shards are named by their place in the list. */
class Layout {
  readonly #shards: readonly Holding[];
  readonly #weights: Float64Array;
  readonly #owners = new Int32Array(SLOTS).fill(-1);
  readonly loads: number[];

  constructor(shards: readonly Holding[], weights: Float64Array) {
    this.#shards = shards;
    this.#weights = weights;
    shards.forEach(({ slots }, shard) => slots.ranges.forEach(([a, b]) => this.#owners.fill(shard, a, b + 1)));
    this.loads = shards.map(({ slots }) => weightOf(slots, weights));
  }

  /** Returns the places of the shards, the one with the highest load first. */
  get heaviestFirst(): number[] {
    return [...this.loads.keys()].sort((a, b) => this.loads[b]! - this.loads[a]!);
  }

  /** Returns the source's slots, beginning at the end that touches the receiver's, so that ranges stay few. */
  offer(source: number, receiver: number): number[] {
    const slots: number[] = [];
    for (let slot = 0; slot < SLOTS; slot++) if (this.#owners[slot] === source) slots.push(slot);
    return this.#owners[(slots[0] ?? 0) - 1] === receiver ? slots : slots.reverse();
  }

  move(slots: readonly number[], receiver: number): void {
    for (const slot of slots) {
      this.loads[this.#owners[slot]!]! -= this.#weights[slot]!;
      this.loads[receiver]! += this.#weights[slot]!;
      this.#owners[slot] = receiver;
    }
  }

  /** Returns one order for each pair of shards between which slots have moved. */
  get orders(): Order[] {
    return this.#shards.flatMap(({ name: from, slots }) => {
      const byOwner = this.#shards.map((): SlotRange[] => []);
      for (const slot of slotsIn(slots)) byOwner[this.#owners[slot]!]!.push([slot, slot]);
      return this.#shards
        .map(({ name: to }, shard) => ({ from, to, slots: SlotSet.of(byOwner[shard]!) }))
        .filter((order) => order.to !== from && !order.slots.isEmpty);
    });
  }
}

/** Makes the shards' numbers of slots differ by at most one. No plan does that by moving fewer slots. */
export function planBySlots(shards: readonly Holding[]): Order[] {
  const layout = new Layout(shards, new Float64Array(SLOTS).fill(1));
  const { loads, heaviestFirst: places } = layout;
  const total = sum(loads);
  // The remainder stays with the shards that have most.
  const surplus = (shard: number): number =>
    loads[shard]! - Math.floor(total / shards.length) - Number(places.indexOf(shard) < total % shards.length);
  for (const source of places)
    for (const receiver of places.toReversed()) {
      const count = Math.min(surplus(source), -surplus(receiver));
      if (count > 0) layout.move(layout.offer(source, receiver).slice(0, count), receiver);
    }
  return layout.orders;
}

/**
 * Picks offered slots of at most `wanted` bytes, and passes over those that are too large. It stops within `slack` of
 * the aim, since the last bytes would be scattered slots. Empty slots go along only between two picked ones.
 */
function pick(offer: readonly number[], bytes: Float64Array, wanted: number, slack: number): number[] {
  const picked: number[] = [];
  let [left, runEnd] = [wanted, -1];
  for (let i = 0; i < offer.length && left > slack; i++) {
    const size = bytes[offer[i]!]!;
    if (size > left) runEnd = -1;
    if (size === 0 || size > left) continue;
    for (let next = runEnd < 0 ? i : runEnd + 1; next <= i; next++) picked.push(offer[next]!);
    [left, runEnd] = [left - size, i];
  }
  return picked;
}

/** Returns slots whose move narrows a gap that slots too large for the mean have left; none if the gain is small. */
function pickForGap(offer: readonly number[], bytes: Float64Array, gap: number, tolerance: number): number[] {
  const miss = (slots: readonly number[]): number => Math.abs(gap - 2 * sum(slots.map((slot) => bytes[slot]!)));
  const nearest = offer.reduce((a, b) => (Math.abs(gap - 2 * bytes[b]!) < Math.abs(gap - 2 * bytes[a]!) ? b : a));
  const several = pick(offer, bytes, gap / 2, tolerance / 8);
  const best = miss([nearest]) < miss(several) ? [nearest] : several;
  return miss(best) <= gap - tolerance / 2 ? best : [];
}

/**
 * Evens out memory as far as whole slots allow. `bytes`: the memory of each slot. Shards above the mean give to those
 * below it, and no more than their surplus, so no byte moves in vain unless single slots are larger than the tolerance.
 * Every move lowers the sum of the squares of the loads, so the plan ends.
 */
export function planByMemory(shards: readonly Holding[], bytes: Float64Array): Order[] {
  const layout = new Layout(shards, bytes);
  const { loads } = layout;
  const mean = sum(loads) / shards.length;
  const tolerance = Math.max(EVEN_SHARE * mean, EVEN_BYTES);
  // The receiver must end within the tolerance even if all other shards stop short.
  const slack = tolerance / (2 * shards.length);
  const tryMove = (choose: (source: number, receiver: number) => number[]): boolean => {
    const places = layout.heaviestFirst;
    for (const source of places)
      for (const receiver of places.toReversed()) {
        const slots = loads[source]! - loads[receiver]! > tolerance ? choose(source, receiver) : [];
        layout.move(slots, receiver);
        if (slots.length > 0) return true;
      }
    return false;
  };
  const towardsMean = (source: number, receiver: number): number[] => {
    const wanted = Math.min(loads[source]! - mean, mean - loads[receiver]!);
    return wanted > slack ? pick(layout.offer(source, receiver), bytes, wanted, slack) : [];
  };
  const narrowing = (source: number, receiver: number): number[] =>
    pickForGap(layout.offer(source, receiver), bytes, loads[source]! - loads[receiver]!, tolerance);
  while (tryMove(towardsMean) || tryMove(narrowing));
  return layout.orders;
}

/**
 * Gives all slots of the `leaving` shards to the others, and fills the emptiest of those to one level. No other slot
 * moves. Without `bytes` it counts slots. At least one shard must stay.
 */
export function planDrain(shards: readonly Holding[], leaving: readonly string[], bytes?: Float64Array): Order[] {
  // The extra byte spreads empty slots too.
  const weights = Float64Array.from({ length: SLOTS }, (_, slot) => 1 + (bytes?.[slot] ?? 0));
  const layout = new Layout(shards, weights);
  const loads = [...layout.loads];
  const leaves = (shard: number): boolean => leaving.includes(shards[shard]!.name);
  const slots = shards.flatMap((holding, shard) => (leaves(shard) ? slotsIn(holding.slots) : []));
  const drained = sum(slots.map((slot) => weights[slot]!));
  const receivers = layout.heaviestFirst.filter((shard) => !leaves(shard));
  const level = (): number => (drained + sum(receivers.map((shard) => loads[shard]!))) / receivers.length;
  while (loads[receivers[0]!]! > level()) receivers.shift();
  receivers.sort((a, b) => a - b);

  let [next, given, due] = [0, 0, 0];
  for (const receiver of receivers) {
    const first = next;
    due += level() - loads[receiver]!;
    // A slot goes to the shard in whose share its middle lies.
    while (next < slots.length && given + weights[slots[next]!]! / 2 <= due) given += weights[slots[next++]!]!;
    layout.move(slots.slice(first, next), receiver);
  }
  return layout.orders;
}
