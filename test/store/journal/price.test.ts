// The journal's price covers the memory that it takes, is not far above it, and is the same on every node.
import { expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { OVERDRAFT } from '../../../src/commands/growth/room.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { apply, command, machineAt } from '../../engine/machine/aged-machine.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { type ArgList, KINDS } from '../large-kinds.ts';
import { eagerTier } from '../tier/memory-disk.ts';

const each = <Item>(count: number, one: (i: number) => Item): Item[] => Array.from({ length: count }, (_, i) => one(i));
const [MEDIUM, LONG] = ['m'.repeat(KiB), 'l'.repeat(100 * KiB)];

function run(machine: Machine, commands: readonly ArgList[]): void {
  for (const args of commands) apply(machine, command(...(args as readonly (string | number)[])));
}

function made(commands: readonly ArgList[], definition = DEFINITION): Machine {
  const machine = machineAt(10, undefined, definition);
  run(machine, commands);
  return machine;
}

function priceOf(machine: Machine, writes: readonly ArgList[]): number {
  const { journal } = machine.keyspace;
  journal.begin();
  run(machine, writes);
  journal.commit();
  return journal.priceBytes;
}

/** Commands that make values, and writes that copy or move some megabytes of them. */
const REWRITES: Record<string, readonly [make: ArgList[], writes: ArgList[]]> = {
  'APPEND to many strings': [each(30, (i) => ['SET', i, LONG]), each(30, (i) => ['APPEND', i, 'x'])],
  'RPUSH to many lists': [each(400, (i) => ['RPUSH', i, ...each(6, () => MEDIUM)]), each(400, (i) => ['RPUSH', i, 1])],
  'LPOP of long elements': [each(30, () => ['RPUSH', 'k', LONG]), each(29, () => ['LPOP', 'k'])],
  'one LREM': [[['RPUSH', 'k', ...each(6000, (i) => (i % 2 ? MEDIUM : 'x'))]], [['LREM', 'k', 0, 'x']]],
  'one HEXPIRE': [
    each(30, (i) => ['HSET', 'k', i, LONG]),
    [['HEXPIRE', 'k', 1000, 'FIELDS', 30, ...each(30, (i) => i)]],
  ],
  'one XDEL': [
    each(2000, (i) => ['XADD', 'k', `${i + 1}-1`, 'f', MEDIUM]),
    [['XDEL', 'k', ...each(660, (i) => `${3 * i + 1}-1`)]],
  ],
  'one ZADD': [
    [['ZADD', 'k', ...each(20_000, (i) => [i, i]).flat()]],
    [['ZADD', 'k', ...each(20_000, (i) => [i + 0.5, i]).flat()]],
  ],
  'one BF.MADD': [[['BF.RESERVE', 'k', 0.001, 1_000_000]], [['BF.MADD', 'k', ...each(2000, (i) => i)]]],
  'many lists under one name': [
    [['SET', 'k', 1], ...each(400, (i) => ['RPUSH', i, ...each(6, () => MEDIUM)])],
    [
      ['INCR', 'k'],
      ...each(400, (i) => [
        ['RENAME', i, 'k'],
        ['RPUSH', 'k', 1],
        ['RENAME', 'k', i],
      ]).flat(),
    ],
  ],
};

test.each(Object.entries(REWRITES))(
  'the price of %s covers the copies and the moved blocks',
  { timeout: 60_000 },
  (_, [make, writes]) => {
    const allocate = vi.spyOn(Memory.prototype, 'allocate');
    onTestFinished(() => allocate.mockRestore());
    const machine = made([['SET', 'first', 1]]);
    const memory = allocate.mock.contexts.at(-1) as Memory;
    allocate.mockRestore();
    run(machine, make);
    const { journal } = machine.keyspace;
    const [usedBytes, discard] = [memory.usedBytes, vi.spyOn(memory, 'discard')];
    journal.begin();
    run(machine, writes);
    // Removed elements are held too, but they took that memory before.
    const movedBytes = memory.heldBytes - Math.max(0, usedBytes - memory.usedBytes);
    journal.commit();
    // The journal gives back all chunks of copies but the first, which stands for the unused part of the last.
    const realBytes = discard.mock.calls.reduce((sum, [chunk]) => sum + chunk.length, movedBytes);
    expect(realBytes).toBeGreaterThan(MiB / 2);
    // The allocator rounds blocks up, and long copies leave parts of their chunks untouched.
    expect(realBytes / journal.priceBytes).toBeLessThan(1.3);
    expect(realBytes / journal.priceBytes).toBeGreaterThan(0.25);
  },
);

test('pushes and pops of a long list cost little more than its ends', () => {
  const machine = made([['RPUSH', 'k', ...each(50_000, () => 'an element of a queue')]]);
  expect(
    priceOf(
      machine,
      each(1000, () => ['LMOVE', 'k', 'k', 'LEFT', 'RIGHT']),
    ),
  ).toBeLessThan(200 * KiB);
});

test.each([0, 100, -100])(
  'LREM with the count %i waits for room before it rewrites a large list',
  (count) => {
    const machine = made([['RPUSH', 'k', 'only once']]);
    const long = 'l'.repeat(MiB);
    run(
      machine,
      each(80, () => ['RPUSH', 'k', 'x', long]),
    );
    const accounts = [{ scope: OVERDRAFT, roomBytes: 8 * MiB, slackBytes: 0, spentBytes: 0 }];
    machine.room.grant({ basis: 0, answeredIndex: 1, accounts });
    const remove = (element: string): string[] =>
      apply(machine, command('EVAL', "return redis.call('LREM', 'k', unpack(ARGV))", 0, count, element));
    expect(remove('only once')).toEqual([':1\r\n']);
    expect(remove('x')).not.toEqual([':80\r\n']);
    expect(machine.room.isGrantOwed).toBe(true);
  },
  60_000,
);

test.each(Object.entries(KINDS))(
  'writes to a %s have one price, also after a reload and on a tier',
  { timeout: 60_000 },
  (_, kind) => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const [grown, tiered] = [made(kind.make), made(kind.make, { ...DEFINITION, tier: eagerTier() })];
    for (let round = 1; round <= 8; round++) {
      const writes = each(5, () => random.pick(kind.writes(random, round)));
      const [price, ...others] = [restored(snapshotOf(grown)), grown, tiered].map((machine) =>
        priceOf(machine, writes),
      );
      expect(others, `seed ${seed}`).toEqual([price, price]);
    }
  },
);
