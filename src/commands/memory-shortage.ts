// Says which commands a lack of memory refuses. The gate, the leader's filter and scripts all judge by this.
import type { Old } from '../old/old.ts';
import type { CommandDeclaration } from './declaration.ts';
import { Errors } from './errors.ts';

/** Returns whether a lack of memory refuses the command. Without full segments it is above maxmemory or the ceiling. */
export const isRefusedForMemory = ({ flags, onlyMoves }: CommandDeclaration, areSegmentsFull: boolean): boolean =>
  flags.includes('denyoom') && (areSegmentsFull || onlyMoves !== true);

/** Returns the error for a script's first write, which has the flag `denyoom`, in a record that is short of memory. */
export function scriptMemoryError(
  { areSegmentsFull, old }: { readonly areSegmentsFull: boolean; readonly old: Old },
  spec: CommandDeclaration,
): string | undefined {
  if (old.scriptMovesNeedMemory) return Errors.oom;
  if (areSegmentsFull) return Errors.segmentsFull;
  return isRefusedForMemory(spec, false) ? Errors.oom : undefined;
}
