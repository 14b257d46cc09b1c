// Limit on the length of lists and streams. Only these types can hold more elements than their count of 32 bits can
// tell: a small integer takes two bytes in a list, and a stream's blocks can go cold.
import { LIST_LENGTH_MAX } from '../../base/limits.ts';
import type { CommandContext } from '../context.ts';

const tooLong = `ERR a list or a stream may have ${LIST_LENGTH_MAX} elements`;

/** Replies an error, and returns true, if a value may not grow to this length. */
export function refusesLength({ old, reply }: CommandContext, length: number): boolean {
  if (length <= LIST_LENGTH_MAX || old.lengthsAreUnlimited) return false;
  reply.error(tooLong);
  return true;
}
