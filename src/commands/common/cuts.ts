// Makes the error of a budget that cuts a record. Nothing is rolled back, since that would copy whole values. So a cut
// after a write leaves the record half done, and must be loud: its error says so, and every node logs and counts it.
import type { Old } from '../../old/old.ts';

/** Facts about the running command, from its CommandContext. */
interface CutCommand {
  readonly old: Old;
  readonly hasRecordWritten: boolean;
  readonly onCut: ((reason: string) => void) | undefined;
}

/** Reports a cut after a write, and returns the error to reply. */
export function cutError(context: CutCommand, error: string, hasWritten = context.hasRecordWritten): string {
  if (!hasWritten || context.old.silentCuts) return error;
  context.onCut?.(error);
  return `${error} (cut after a write: the writes so far stay)`;
}
