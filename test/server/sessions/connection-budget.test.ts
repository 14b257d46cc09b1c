// The budget of all connections, without sessions.
import { expect, test } from 'vitest';
import { GiB, KiB, MiB } from '../../../src/base/limits.ts';
import { allowanceBytesOf, budgetBytesOf, ceilingBytesOf, neededBytes } from '../../../src/base/memory-needs.ts';
import { Prng } from '../../../src/base/prng.ts';
import { ConnectionBudget, Holding } from '../../../src/server/sessions/connection-budget.ts';
import { freshSeed } from '../../lib/seeds.ts';

function budgetOf(bytes: number): ConnectionBudget {
  const budget = new ConnectionBudget();
  budget.resize(bytes, 1);
  return budget;
}

const holding = (): Holding => new Holding(() => undefined);

test.each([400 * MiB, GiB, 8 * GiB, 100 * GiB])(
  'the formula includes the budget under a limit of %i bytes, and the allowances of maxclients fit into it',
  (limit) => {
    for (const clients of [10_000, 30_000]) {
      const ceiling = ceilingBytesOf(limit, 'none', 0, clients);
      const budget = budgetBytesOf(limit, ceiling, 0, 'none', clients);
      expect(1.1 * ceiling + 224 * MiB + budget).toBeLessThanOrEqual(limit);
      expect(3 * clients * allowanceBytesOf(budget, clients)).toBeLessThanOrEqual(budget);
      expect(neededBytes(ceiling, 'none')).toBeLessThanOrEqual(limit);
      expect(budgetBytesOf(limit, 0, 0, 'none', clients)).toBeGreaterThan(budget + ceiling / 2);
    }
  },
);

test('large reservations are granted in turn, and do not delay a small one', () => {
  const budget = budgetOf(16 * MiB);
  const woken: number[] = [];
  const large = [0, 1, 2].map((i) => new Holding(() => woken.push(i)));
  expect(large.map((one) => budget.reserve(one, 9 * MiB))).toEqual(['granted', 'waits', 'waits']);
  expect([budget.reserve(holding(), 100 * KiB), budget.waiting]).toEqual(['granted', 2]);
  budget.release(large[0]!);
  expect(budget.reserve(large[0]!, 9 * MiB)).toBe('waits');
  for (const i of [1, 2]) budget.release(large[i]!);
  expect(woken).toEqual([1, 2, 0]);
});

test('a reservation that can never fit is refused, also if the limit falls while it waits', () => {
  const budget = budgetOf(160 * MiB);
  expect(budget.reserve(holding(), 101 * MiB)).toBe('refused');
  let wakes = 0;
  const [first, second] = [holding(), new Holding(() => wakes++)];
  expect([budget.reserve(first, 100 * MiB), budget.reserve(second, 100 * MiB)]).toEqual(['granted', 'waits']);
  budget.resize(16 * MiB, 1);
  budget.release(first);
  expect([wakes, budget.reserve(second, 100 * MiB)]).toEqual([1, 'refused']);
});

test('replies make way for the reservation that waits for them', () => {
  const budget = budgetOf(16 * MiB);
  const [reader, writer] = [holding(), holding()];
  budget.count(reader, 0, 7 * MiB);
  expect([budget.hasRoomForReplies, budget.reserve(writer, 10 * MiB), budget.isUsed]).toEqual([true, 'waits', true]);
  budget.count(reader, 0, 5 * MiB);
  expect([writer.reservedBytes, budget.waiting]).toEqual([10 * MiB, 0]);
});

test('commands whose length shows bit by bit all finish, within the limit', () => {
  const seed = freshSeed();
  const prng = new Prng(seed);
  for (let round = 0; round < 50; round++) {
    const budget = budgetOf(16 * MiB);
    const senders = new Set(
      Array.from({ length: 1 + prng.below(60) }, () => ({
        holding: holding(),
        totalBytes: 1 + prng.below(prng.below(2) === 0 ? budget.commandBytesMax : 300 * KiB),
        wantedBytes: 0,
      })),
    );
    while (senders.size > 0) {
      const readable = [...senders].filter((sender) => sender.holding.wantedBytes === 0);
      expect(readable.length, `deadlock with seed ${seed}`).toBeGreaterThan(0);
      const sender = readable[prng.below(readable.length)]!;
      budget.count(sender.holding, sender.wantedBytes, 0);
      if (sender.wantedBytes === sender.totalBytes) {
        budget.count(sender.holding, 0, 0);
        budget.release(sender.holding);
        senders.delete(sender);
        continue;
      }
      sender.wantedBytes = Math.min(sender.totalBytes, sender.wantedBytes + 1 + prng.below(sender.totalBytes));
      budget.reserve(sender.holding, sender.wantedBytes);
      expect(budget.usedBytes, `seed ${seed}`).toBeLessThanOrEqual(budget.limitBytes);
    }
    expect([budget.usedBytes, budget.sharedBytes, budget.waiting]).toEqual([0, 0, 0]);
  }
});
