// Plans of holdfast shards rebalance and drain: examples, and properties of random layouts.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { shareOfSlots, type SlotRange, SLOTS } from '../../src/base/slot-ranges.ts';
import { SlotSet } from '../../src/base/slot-set.ts';
import {
  EVEN_BYTES,
  EVEN_SHARE,
  type Holding,
  type Order,
  planByMemory,
  planBySlots,
  planDrain,
  weightOf,
} from '../../src/features/shards/cli/rebalance-plan.ts';
import { freshSeed } from '../lib/seeds.ts';

const RUNS = Number(process.env['PLAN_RUNS'] ?? 20);

const layout = (shards: Record<string, string>): Holding[] =>
  Object.entries(shards).map(([name, text]) => ({ name, slots: SlotSet.ofText(text) }));
const texts = (orders: readonly Order[]): string[] =>
  orders.map(({ from, to, slots }) => `${from}>${to} ${slots.text}`);
const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);
const spread = (values: readonly number[]): number =>
  values.reduce((a, b) => Math.max(a, b)) - values.reduce((a, b) => Math.min(a, b));

function bytesOf(sizes: Record<number, number>, others = 0): Float64Array {
  return Float64Array.from({ length: SLOTS }, (_, slot) => sizes[slot] ?? others);
}

/** Carries a plan out. Every order must be for slots that its source had at the start, and still has. */
function after(shards: readonly Holding[], orders: readonly Order[]): Holding[] {
  const now = new Map(shards.map(({ name, slots }) => [name, slots]));
  for (const { from, to, slots } of orders) {
    const own = now.get(from)!.common(shards.find(({ name }) => name === from)!.slots);
    expect([slots.without(own).text, slots.isEmpty, from === to]).toEqual(['', false, false]);
    now.set(from, now.get(from)!.without(slots)).set(to, now.get(to)!.with(slots));
  }
  return Array.from(now, ([name, slots]) => ({ name, slots }));
}

/** Returns 2 to 9 shards with scattered ranges. Some have none. */
function anyLayout(random: Prng): Holding[] {
  const ranges = Array.from({ length: random.between(2, 9) }, (): SlotRange[] => []);
  const longest = random.pick([300, 4000, SLOTS]);
  const owners = ranges.slice(random.below(ranges.length));
  for (let first = 0; first < SLOTS;) {
    const last = Math.min(SLOTS - 1, first + random.below(longest));
    random.pick(owners).push([first, last]);
    first = last + 1;
  }
  return random.shuffle(ranges).map((own, i) => ({ name: `s${i}`, slots: SlotSet.of(own) }));
}

function forRandomLayouts(check: (shards: Holding[], random: Prng) => void): void {
  for (let run = 0; run < RUNS; run++) {
    const seed = freshSeed();
    const random = new Prng(seed);
    try {
      check(anyLayout(random), random);
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  }
}

test('a third shard gets one range from each of two', () => {
  expect(texts(planBySlots(layout({ a: '0-8191', b: '8192-16383', c: '' })))).toEqual([
    'a>c 5462-8191',
    'b>c 8192-10922',
  ]);
});

test('shards that differ by one slot stay as they are, whichever has more', () => {
  expect(planBySlots(layout({ a: '0-5460', b: '5461-10921', c: '10922-16383' }))).toEqual([]);
  expect(planBySlots(layout({ a: '0-16383' }))).toEqual([]);
});

test('by slots: the result is even, and no plan moves fewer slots', () => {
  forRandomLayouts((shards) => {
    const orders = planBySlots(shards);
    const result = after(shards, orders);
    expect(spread(result.map(({ slots }) => slots.size))).toBeLessThanOrEqual(1);
    // Every shard must come down to the share, except for those that may keep one slot of the remainder.
    const share = Math.floor(SLOTS / shards.length);
    const surpluses = shards.map(({ slots }) => slots.size - share).filter((surplus) => surplus > 0);
    const fewest = sum(surpluses) - Math.min(surpluses.length, SLOTS % shards.length);
    expect(sum(orders.map(({ slots }) => slots.size))).toBe(fewest);
    expect(orders.length).toBeLessThan(shards.length);
    expect(planBySlots(result)).toEqual([]);
  });
});

test('by memory: a small difference, or none, moves nothing', () => {
  const shards = layout({ a: '0-8191', b: '8192-16383' });
  expect(planByMemory(shards, bytesOf({}))).toEqual([]);
  expect(planByMemory(shards, bytesOf({ 1: 30 * KiB, 2: 30 * KiB }))).toEqual([]);
  expect(planByMemory(shards, bytesOf({ 1: 300 * MiB }, MiB))).toEqual([]);
});

test('by memory: a slot that is larger than the mean stays, and the other shards are evened out', () => {
  const shards = layout({ a: '0-99', b: '100-199', c: '200-16383' });
  const bytes = bytesOf({ 50: 100 * MiB, 60: 2 * MiB, 100: 2 * MiB, 110: 2 * MiB, 120: 2 * MiB });
  const result = after(shards, planByMemory(shards, bytes));
  expect(result.map(({ slots }) => weightOf(slots, bytes) / MiB)).toEqual([100, 4, 4]);
  expect(result[0]!.slots.has(50)).toBe(true);
});

test('by memory: a shard joins sixty others, and each gives it one range', () => {
  const shards = Array.from({ length: 61 }, (_, i) => ({
    name: `s${i}`,
    slots: i === 60 ? SlotSet.NONE : SlotSet.of([shareOfSlots(i, 60)]),
  }));
  const bytes = bytesOf({}, MiB);
  const orders = planByMemory(shards, bytes);
  expect(spread(after(shards, orders).map(({ slots }) => slots.size))).toBeLessThanOrEqual((EVEN_SHARE * SLOTS) / 61);
  expect(orders.filter(({ slots }) => slots.ranges.length > 1)).toEqual([]);
});

test('by memory: with small slots the result is even, and only the surplus moves', () => {
  forRandomLayouts((shards, random) => {
    const [largest, usedShare] = [random.pick([4 * KiB, 4 * MiB]), random.pick([0.5, 1])];
    const bytes = bytesOf({}).map(() => (random.chance(usedShare) ? random.below(largest) : 0));
    const loads = shards.map(({ slots }) => weightOf(slots, bytes));
    const mean = sum(loads) / loads.length;
    const orders = planByMemory(shards, bytes);
    const result = after(shards, orders);
    expect(spread(result.map(({ slots }) => weightOf(slots, bytes)))).toBeLessThanOrEqual(
      Math.max(EVEN_SHARE * mean, EVEN_BYTES),
    );
    expect(sum(orders.map(({ slots }) => weightOf(slots, bytes)))).toBeLessThanOrEqual(
      sum(loads.map((load) => Math.max(0, load - mean))),
    );
  });
});

test('by memory: with a few huge slots the shards get no less even, and a second plan is empty', () => {
  forRandomLayouts((shards, random) => {
    const bytes = bytesOf({}, random.pick([0, 100, 10 * KiB]));
    for (let left = random.below(30); left > 0; left--) bytes[random.below(SLOTS)] = random.below(500 * MiB);
    const spreadOf = (all: readonly Holding[]): number => spread(all.map(({ slots }) => weightOf(slots, bytes)));
    const result = after(shards, planByMemory(shards, bytes));
    expect(spreadOf(result)).toBeLessThanOrEqual(spreadOf(shards));
    const tolerance = Math.max((EVEN_SHARE * weightOf(SlotSet.ALL, bytes)) / shards.length, EVEN_BYTES);
    expect(spreadOf(result)).toBeLessThanOrEqual(bytes.reduce((a, b) => Math.max(a, b)) + tolerance);
    expect(planByMemory(result, bytes)).toEqual([]);
  });
});

test('a drain fills the emptiest shards, and leaves a full one alone', () => {
  const shards = layout({ a: '0-999', b: '1000-1099', c: '1100-1399', d: '1400-16383' });
  expect(texts(planDrain(shards, ['a']))).toEqual(['a>b 0-599', 'a>c 600-999']);
});

test('a drain by memory also gives away slots without keys', () => {
  const shards = layout({ a: '0-99', b: '100-199', c: '200-16383' });
  expect(texts(planDrain(shards, ['a'], bytesOf({ 150: MiB })))).toEqual(['a>c 0-99']);
});

test('a drain empties the named shards, moves nothing else, and ends as even as that allows', () => {
  forRandomLayouts((shards, random) => {
    const leaving = shards.slice(random.between(1, shards.length - 1)).map(({ name }) => name);
    const largest = random.pick([0, MiB]);
    const bytes = largest === 0 ? undefined : bytesOf({}).map(() => random.below(largest));
    const orders = planDrain(shards, leaving, bytes);
    expect(orders.filter(({ from, to }) => !leaving.includes(from) || leaving.includes(to))).toEqual([]);
    const result = after(shards, orders);
    expect(result.filter(({ name, slots }) => leaving.includes(name) && !slots.isEmpty)).toEqual([]);
    const load = ({ slots }: Holding): number => slots.size + (bytes === undefined ? 0 : weightOf(slots, bytes));
    const lowest = result.reduce((low, one) => (leaving.includes(one.name) ? low : Math.min(low, load(one))), Infinity);
    for (const receiver of result.filter(({ name }) => orders.some(({ to }) => to === name)))
      expect(load(receiver) - lowest).toBeLessThanOrEqual(2 * largest + 1);
    expect(planDrain(result, leaving, bytes)).toEqual([]);
  });
});
