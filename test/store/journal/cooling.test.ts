// A long script makes room for its data by cooling values that it has not touched.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Tier } from '../../../src/store/tier/tier.ts';
import { apply, command, machineAt } from '../../engine/machine/aged-machine.ts';
import { MemoryDisk } from '../tier/memory-disk.ts';

const MEMORY_BYTES = 4 * MiB;
const TEXT = 'v'.repeat(8 * KiB);
/** A list never goes cold. */
const GROW = "for i = 1, 400 do redis.call('RPUSH', 'list', ARGV[1]) end";

test.each([
  ['strings', (i: number) => ['SET', i, TEXT], (i: number) => ['GET', i]],
  ['hashes', (i: number) => ['HSET', i, 'f', TEXT], (i: number) => ['HGET', i, 'f']],
])('older %s go cold while a script grows, and are whole after an undo', (_, write, read) => {
  const machine = machineAt(10, undefined, { ...DEFINITION, tier: new Tier(new MemoryDisk(), MEMORY_BYTES) });
  const run = (args: ReadonlyArray<string | number>): string => apply(machine, command(...args))[0]!;
  const keys = Array.from({ length: 400 }, (_key, i) => i);
  for (const i of keys) run(write(i));
  const digest = machine.keyspace.digest();
  // The deletion changes the place of another key, and the second one meets a key that has gone cold meanwhile.
  expect(run(['EVAL', `redis.call('DEL', 0) ${GROW} redis.call('DEL', 5) error('x')`, 0, TEXT])).toContain('undone');
  expect(machine.keyspace.digest()).toEqual(digest);
  expect(keys.filter((i) => !run(['EVAL', 'return redis.call(unpack(ARGV))', 0, ...read(i)]).includes(TEXT))).toEqual(
    [],
  );
  for (const i of keys) run(write(i));
  run(['EVAL', GROW, 0, TEXT]);
  expect(machine.keyspace.residentBytes).toBeLessThan(1.25 * MEMORY_BYTES);
  machine.abandon();
});
