// Makes the error of a budget that cuts a command. A script or transaction is then undone (src/commands/undo.ts). A
// single command with many items, and a record of an old log, stay half done, which must be loud: the error says so, and
// every node logs and counts it.
import type { Old } from '../../old/old.ts';
import type { Undo } from '../undo.ts';

/** Facts about the running command, from its CommandContext. */
interface CutCommand {
  readonly old: Old;
  readonly undo: Undo | undefined;
  readonly isLocalRead: boolean;
  readonly hasRecordWritten: boolean;
  readonly onCut: ((reason: string) => void) | undefined;
}

/** Ends the script or transaction that may have written. Returns false if there is none, or if other nodes go on. */
export function cutsLevels({ isLocalRead, undo }: CutCommand, error: string): boolean {
  if (undo === undefined || undo.depth === 0 || isLocalRead) return false;
  undo.cut ??= error;
  return true;
}

/** Reports a cut, and returns the error to reply. */
export function cutError(context: CutCommand, error: string, hasWritten = context.hasRecordWritten): string {
  if (cutsLevels(context, error) || !hasWritten || context.old.silentCuts) return error;
  context.onCut?.(error);
  return `${error} (cut after a write: the writes so far stay)`;
}
