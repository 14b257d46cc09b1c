// Lists and streams count their elements in 32 bits, and could hold more. The counts are prepared, since real values of
// that length take many gigabytes.
import { describe, expect, test } from 'vitest';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { apply, command, machineAt } from '../engine/machine/aged-machine.ts';
import { prepareLengths } from '../old/logs/types.ts';

const LONGEST = 3_000_000_000;
const REFUSED = `-ERR a list or a stream may have ${LONGEST} elements\r\n`;

const run = (machine: Machine, line: string): string => apply(machine, command(...line.split(' ')))[0]!; // at most 6

function withLengths(length: number): Machine {
  const machine = machineAt(1000);
  for (const line of ['RPUSH list a b', 'RPUSH other c', 'XADD stream 1-1 f v']) run(machine, line);
  prepareLengths(machine, length);
  return machine;
}

describe.each([
  'LPUSH list x',
  'RPUSH list x',
  'LPUSHX list x',
  'RPUSHX list x',
  'LINSERT list BEFORE a x',
  'LMOVE other list LEFT RIGHT',
  'RPOPLPUSH other list',
  'BLMOVE other list LEFT RIGHT 0',
  'XADD stream * f v',
])('%s', (line) => {
  test('fills the value, and is then refused without a change', () => {
    const machine = withLengths(LONGEST - 1);
    expect(run(machine, line)).not.toMatch(/^-/);
    run(machine, 'RPUSH other c');
    const digest = machine.keyspace.digest();
    expect(run(machine, line)).toBe(REFUSED);
    expect(machine.keyspace.digest()).toEqual(digest);
  });
});

test('a push of several elements is refused whole, and a full list still rotates', () => {
  expect(run(withLengths(LONGEST - 1), 'RPUSH list x y')).toBe(REFUSED);
  expect(run(withLengths(LONGEST), 'LMOVE list list LEFT RIGHT')).toBe('$1\r\na\r\n');
});
