// What a script has made and replaced again is freed before its end, since its room counts on that (key-sums.ts).
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Tier } from '../../../src/store/tier/tier.ts';
import { apply, command, machineAt } from '../../engine/machine/aged-machine.ts';
import { Witness } from '../pins/witness.ts';
import { MemoryDisk } from '../tier/memory-disk.ts';

type Machine = ReturnType<typeof machineAt>;

const TEXT = 'v'.repeat(9 * KiB);
const ENDS = ["error('x')", 'return 1'];

/** Runs a script, and returns the figure that `measure` had at its end, before the commit or the undo. */
function atEndOf(machine: Machine, script: string, measure: () => number): number {
  const { journal } = machine.keyspace;
  let figure = NaN;
  for (const name of ['commit', 'undo'] as const) {
    const end = journal[name].bind(journal);
    journal[name] = () => {
      figure = measure();
      end();
    };
  }
  apply(machine, command('EVAL', `local r = redis.call ${script}`, 0, TEXT));
  return figure;
}

test.each(
  ENDS.flatMap((end) => [
    ['list', end, "for i = 1, 150 do r('RPUSH', 'k', ARGV[1]) end", "r('LTRIM', 'k', 0, 11)"],
    [
      'sorted set',
      end,
      "for i = 1, 1500 do r('ZADD', 'k', i, i .. ARGV[1]:sub(1, 900)) end",
      "r('ZREMRANGEBYRANK', 'k', 12, -1)",
    ],
  ]),
)('new blocks that are cut out of a pinned %s go at once, before %s', (_, end, fill, trim) => {
  const machine = machineAt(10);
  const { keyspace } = machine;
  apply(machine, command('EVAL', `local r = redis.call ${fill}`, 0, TEXT));
  const digest = keyspace.digest();
  const witness = new Witness(keyspace, keyspace.database(0).find(Buffer.from('k'), 0, 1));
  const script = `for round = 1, 12 do ${fill} ${trim} end ${end}`;
  expect(atEndOf(machine, script, () => keyspace.residentBytes)).toBeLessThan(6 * MiB);
  witness.finish();
  expect(keyspace.digestSlow()).toEqual(keyspace.digest());
  if (end === ENDS[0]) expect(keyspace.digest()).toEqual(digest);
  machine.abandon();
});

test.each(ENDS)('new values that have gone cold and are replaced leave the disk at once, before %s', (end) => {
  const disk = new MemoryDisk();
  const machine = machineAt(10, undefined, { ...DEFINITION, tier: new Tier(disk, 4 * MiB) });
  const { keyspace } = machine;
  const script = `for round = 1, 4 do for i = 1, 1000 do r('SET', i, ARGV[1]) end end ${end}`;
  expect(atEndOf(machine, script, () => keyspace.cold!.extents.liveBytes)).toBeLessThan(1000 * TEXT.length * 1.1);
  expect(keyspace.digestSlow()).toEqual(keyspace.digest());
  apply(machine, command('EVAL', "for i = 1, 1000 do redis.call('DEL', i) end", 0));
  expect([keyspace.cold!.count, keyspace.cold!.extents.liveBytes]).toEqual([0, 0]);
  machine.abandon();
});
