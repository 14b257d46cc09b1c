// Says which commands a lack of memory refuses. The gate, the leader's filter and scripts all judge by this.
import type { Old } from '../old/old.ts';
import type { CommandDeclaration } from './declaration.ts';
import { Errors } from './errors.ts';

/** Returns whether a lack of memory refuses the command. Without full segments it is above maxmemory or the ceiling. */
export const isRefusedForMemory = ({ flags, onlyMoves }: CommandDeclaration, areSegmentsFull: boolean): boolean =>
  flags.includes('denyoom') && (areSegmentsFull || onlyMoves !== true);

/** Fields of CommandContext that a script's error depends on. */
interface Shortage {
  readonly areSegmentsFull: boolean;
  readonly old: Old;
  readonly room: { isCeilingTightest(db: number): boolean } | undefined;
  readonly db: { readonly number: number };
}

/**
 * Returns Redis's error for a script, followed by the real limit if that is the ceiling. A script can store the text, so
 * it follows from the last grant alone. Logs without grants keep Redis's words.
 */
export const withRealLimit = (error: string, { areSegmentsFull, db, room }: Shortage): string =>
  !areSegmentsFull && room?.isCeilingTightest(db.number) === true
    ? `${error} (the limit here is the memory ceiling: delete data, or raise memory-limit)`
    : error;

/** Returns the error for a script's first write, which has the flag `denyoom`, in a record that is short of memory. */
export function scriptMemoryError(context: Shortage, spec: CommandDeclaration): string | undefined {
  const { areSegmentsFull, old } = context;
  if (old.scriptMovesNeedMemory) return Errors.oom;
  if (areSegmentsFull) return Errors.segmentsFull;
  return isRefusedForMemory(spec, false) ? withRealLimit(Errors.oom, context) : undefined;
}
