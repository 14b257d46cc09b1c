// The cas of an item is made of the log index, which grows beyond the bits that a cas has.
import { expect, test } from 'vitest';
import { trailerOf } from '../../../src/commands/string/items.ts';
import { apply, command, machineAt } from '../../engine/machine/aged-machine.ts';

const HASHED_CAS_FROM = 2 ** 52;
const KEYS = ['a', 'b', 'c'];

/** Stores three items in each of the entries around `edge`, and returns their cas values. */
function casAround(edge: number): number[] {
  const machine = machineAt(edge - 3);
  const { keyspace } = machine;
  return Array.from({ length: 5 }).flatMap(() => {
    const replies = apply(machine, ...KEYS.map((key) => command('MEMCACHED', 'STORE', key, 'v'))); // at most 3
    return KEYS.map((key, i) => {
      const { cas } = trailerOf(keyspace, keyspace.database(0).find(Buffer.from(key), 0, 1), true);
      expect(replies[i]).toBe(`:${cas}\r\n`);
      return cas;
    });
  });
}

test.each([2 ** 36, 2 ** 37, 2 ** 40])(
  'around entry %d each write has a cas of its own, and none is a hash',
  (edge) => {
    const all = casAround(edge);
    expect(new Set(all).size).toBe(all.length);
    expect(all.filter((cas) => cas <= 0 || cas >= HASHED_CAS_FROM)).toEqual([]);
  },
);
