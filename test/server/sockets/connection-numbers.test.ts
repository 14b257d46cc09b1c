// An I/O thread names its connections by 32 bits, which last ten days at 5,000 new connections a second.
import { expect, test } from 'vitest';
import { nextConnectionNumber } from '../../../src/server/sockets/io-frames.ts';

test('a new connection never gets the number of one that has stayed open through a whole round', () => {
  const open = new Set([1, 2, 4, -(2 ** 31)]);
  const after = (last: number): number => nextConnectionNumber(last, (number) => open.has(number));
  expect([0, 3, 2 ** 31 - 1].map(after)).toEqual([3, 5, -(2 ** 31) + 1]);
});
