// Parses SWAPDB for its handler, and for the undo, which must know beforehand whether it will fail.
import type { Args } from '../../resp/args.ts';
import { int32 } from '../arguments.ts';
import { Errors } from '../errors.ts';

const invalidFirst = 'ERR invalid first DB index';
const invalidSecond = 'ERR invalid second DB index';

/** Returns the numbers of SWAPDB's databases, or its error. */
export function parseSwapdb(args: Args, databases: number): readonly [number, number] | string {
  const first = int32(args, 1);
  if (typeof first === 'string') return invalidFirst;
  const second = int32(args, 2);
  if (typeof second === 'string') return invalidSecond;
  return Math.min(first, second) < 0 || Math.max(first, second) >= databases ? Errors.invalidDbIndex : [first, second];
}
