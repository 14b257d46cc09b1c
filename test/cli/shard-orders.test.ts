// Giving and watching orders to move slots, against stand-ins for shards that move only when a test says so.
import { expect, test } from 'vitest';
import { SlotSet } from '../../src/base/slot-set.ts';
import { progressLines } from '../../src/features/shards/cli/move-progress.ts';
import { cancelAt } from '../../src/features/shards/cli/move.ts';
import { type Ask, carryOut, waitFor } from '../../src/features/shards/cli/orders.ts';
import type { Order } from '../../src/features/shards/cli/rebalance-plan.ts';
import type { UnconfirmedSlots, Move } from '../../src/features/shards/machine/record.ts';

class Shard {
  owned: SlotSet;
  orders: Move<string>[] = [];
  given: Move<string>[] = [];
  fault: string | undefined;
  doubt: UnconfirmedSlots<string> | undefined;
  claimed: string | undefined;
  /** False while the attempt of a cancelled move has not ended. */
  queues = true;
  readonly sent: string[] = [];

  constructor(slots: string) {
    this.owned = SlotSet.ofText(slots);
  }

  answer(name: string, args: readonly string[]): string {
    const [subcommand, to = '', slots = ''] = args;
    const { owned, given, fault, doubt, claimed } = this;
    const [move, ...queued] = this.orders;
    const state = { name, owned: owned.text, open: owned.text, changes: 0, lastAttempt: 0, verdicts: [] };
    if (subcommand === 'SLOTS')
      return JSON.stringify({ ...state, given, fault, doubt, claimed, move, ...(queued.length > 0 && { queued }) });
    this.sent.push(args.join(' '));
    if (to === 'CANCEL') return 'OK';
    if (move !== undefined && !this.queues) return `-BUSY shard ${name} is still moving slots to shard ${move.to}`;
    if (to === name) return `-ERR shard ${name} cannot move slots to itself`;
    this.orders.push({ to, slots });
    return 'OK';
  }

  finishOrder(): void {
    const order = this.orders.shift()!;
    this.owned = this.owned.without(SlotSet.ofText(order.slots));
    this.given.push(order);
  }
}

const askOf =
  (shards: Record<string, Shard>): Ask =>
  (name, ...args) =>
    Promise.resolve(shards[name]!.answer(name, args));
const order = (from: string, to: string, slots: string): Order => ({ from, to, slots: SlotSet.ofText(slots) });
const ignore = (): void => undefined;

test('all sources have all their orders before any slot has moved', async () => {
  const [a, b] = [new Shard('0-99'), new Shard('100-199')];
  const lines: string[] = [];
  const orders = [order('a', 'c', '0-9'), order('a', 'd', '10-19'), order('b', 'd', '100')];
  const done = carryOut(
    askOf({ a, b }),
    orders,
    progressLines((line) => lines.push(line)),
  );
  await expect.poll(() => [a.orders.length, b.orders.length]).toEqual([2, 1]);
  for (const shard of [a, a, b]) shard.finishOrder();
  await done;
  expect([a.sent, b.sent]).toEqual([['MOVESLOTS c 0-9', 'MOVESLOTS d 10-19'], ['MOVESLOTS d 100']]);
  expect(lines.filter((line) => line.startsWith('a to c'))).toEqual([
    'a to c: 0 of 10 slots',
    'a to c: 10 of 10 slots',
  ]);
});

test('a source that does not answer keeps no other from its order', async () => {
  const b = new Shard('100-199');
  let giveUp: (fault: Error) => void = ignore;
  const silence = new Promise<string>((_, reject) => (giveUp = reject));
  const ask: Ask = (name, ...args) => (name === 'a' ? silence : Promise.resolve(b.answer(name, args)));
  const done = carryOut(ask, [order('a', 'c', '0'), order('b', 'c', '100')], ignore);
  await expect.poll(() => b.orders.length).toBe(1);
  giveUp(new Error('shard a does not answer'));
  await expect(done).rejects.toThrow('shard a does not answer');
});

test('a shard that is busy gets its order when it is free', async () => {
  const a = Object.assign(new Shard('0-99'), { queues: false });
  const lines: string[] = [];
  const done = carryOut(
    askOf({ a }),
    [order('a', 'b', '0'), order('a', 'c', '1')],
    progressLines((line) => lines.push(line)),
  );
  await expect.poll(() => lines).toContain('a to c: 0 of 1 slots; a is busy, and gets this order later');
  a.finishOrder();
  await expect.poll(() => a.orders).toEqual([{ to: 'c', slots: '1' }]);
  a.finishOrder();
  await done;
});

test('a second run orders only the slots that have neither left nor been ordered', async () => {
  const a = Object.assign(new Shard('5-99'), { orders: [{ to: 'b', slots: '5-9' }] });
  const done = carryOut(askOf({ a }), [order('a', 'b', '0-19')], ignore);
  await expect.poll(() => a.sent).toEqual(['MOVESLOTS b 10-19']);
  a.finishOrder();
  a.finishOrder();
  await done;
});

test('a cancelled move is not ordered again', async () => {
  const a = new Shard('0-99');
  const done = carryOut(askOf({ a }), [order('a', 'b', '0-9')], ignore);
  await expect.poll(() => a.orders.length).toBe(1);
  Object.assign(a, { orders: [], fault: 'the move was cancelled' });
  const error = 'shard a keeps the slots 0-9: the move was cancelled';
  await expect(done).rejects.toThrow(error);
  await expect(waitFor(askOf({ a }), [order('a', 'b', '0-9')], ignore)).rejects.toThrow(error);
  expect(a.sent).toHaveLength(1);
});

test('slots that go to a third shard are an error, before and after they have left', async () => {
  const a = Object.assign(new Shard('0-99'), { orders: [{ to: 'c', slots: '0-9' }] });
  const move = (): Promise<void> => carryOut(askOf({ a }), [order('a', 'b', '5-9')], ignore);
  await expect(move()).rejects.toThrow('shard a is moving the slots 5-9 to c, not to b');
  a.finishOrder();
  await expect(move()).rejects.toThrow('shard a has given the slots 5-9 to c, not to b');
  expect(a.sent).toEqual([]);
});

test("a shard's refusal ends the command", async () => {
  await expect(carryOut(askOf({ a: new Shard('0') }), [order('a', 'a', '0')], ignore)).rejects.toThrow(
    'shard a answered: ERR shard a cannot move slots to itself',
  );
});

test('--cancel ends all orders and a claim without keys, but not the unconfirmed slots of a restored shard', async () => {
  const orders = ['b', 'c'].map((to, slot) => ({ to, slots: String(slot) }));
  const a = Object.assign(new Shard('0-9'), { orders, doubt: { slots: '7', sinceMs: 0 }, claimed: '7' });
  const restored = Object.assign(new Shard('10'), { doubt: { slots: '10', sinceMs: 1_700_000_000_000 } });
  const ask = askOf({ a, restored });
  expect(await cancelAt(ask, 'a')).toEqual([
    'cancelled the move from a to b; slots that have left stay there',
    'cancelled the move from a to c; slots that have left stay there',
    'cancelled the claim of a to the slots 7',
  ]);
  expect(await cancelAt(ask, 'restored')).toEqual([]);
  expect([a.sent, restored.sent]).toEqual([['MOVESLOTS CANCEL', 'TAKESLOTS CANCEL'], []]);
});

test.each([
  ['TRYAGAIN [taking] in other words', 'waits for its turn'],
  ['ERR [unsupported] shard b is taking slots from shard c', 'the last attempt failed'],
])('progress is told by the code of a fault, and not by its sentence: %s', async (error, expected) => {
  const a = Object.assign(new Shard('0-99'), { orders: [{ to: 'b', slots: '0' }], fault: `shard b: ${error}` });
  const hindrances: Array<string | undefined> = [];
  await waitFor(askOf({ a }), [order('a', 'b', '0')], (_order, moved, hindrance) => {
    if (moved === 0) a.finishOrder();
    hindrances.push(hindrance);
  });
  expect(hindrances[0]).toContain(expected);
});
