// Sizes the budget of a record's scripts. The scripts share their steps, since a record must end in time. Each has
// bytes of its own, since it keeps nothing when it ends.
//
//   steps     script-steps-max; after the record's first write, AFTER_WRITE_FACTOR times as many
//   bytes     script-bytes-max, and at most script-bytes-ceiling
import { MiB } from '../../base/limits.ts';
import { AFTER_WRITE_FACTOR } from '../../base/record-budgets.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import { cutError } from '../common/cuts.ts';
import type { CommandContext } from '../context.ts';
import { type Budget, type BudgetError, COLLECTED_BYTES_PER_STEP } from '../lua/budget.ts';

/** Returns the steps that the first write adds. The sum must stay exact. */
function moreSteps({ 'script-steps-max': steps }: ReplicatedSettings): number {
  return Math.min((AFTER_WRITE_FACTOR - 1) * steps, Number.MAX_SAFE_INTEGER - steps);
}

/** Returns the part of `script-bytes-max` that the ceiling withholds. */
export function withheldBytes({
  'script-bytes-max': bytes,
  'script-bytes-ceiling': ceiling,
}: ReplicatedSettings): number {
  return ceiling === 0 ? 0 : Math.max(0, bytes - ceiling);
}

/** Returns the bytes that the first write adds. Only a script that cannot be undone gets any. */
function moreBytes({ old, settings }: CommandContext): number {
  return old.failedScriptsKeepWrites ? withheldBytes(settings) : 0;
}

/** Returns the most bytes that a script may have now. */
export function bytesMaxOf({ isRaised }: Budget, context: CommandContext): number {
  const { settings } = context;
  return settings['script-bytes-max'] - withheldBytes(settings) + (isRaised ? moreBytes(context) : 0);
}

export function raiseForWrite(budget: Budget, context: CommandContext): void {
  budget.raise(moreSteps(context.settings), moreBytes(context));
}

/** Undoes `raiseForWrite`, after a write command that has changed nothing. */
export function lowerAgain(budget: Budget, context: CommandContext): void {
  budget.lower(moreSteps(context.settings), moreBytes(context));
}

/** Prepares the record's budget for its next script. */
export function renewForScript(budget: Budget, context: CommandContext): void {
  const { old } = context;
  if (!budget.isRaised && context.hasRecordWritten && !old.budgetsStayAfterWrite) raiseForWrite(budget, context);
  if (old.scriptsShareBytes) return;
  const bytes = bytesMaxOf(budget, context);
  // The time for collecting garbage is bounded by bytes, so fresh ones must cost steps.
  const usedBytes = Math.max(0, bytes - Math.max(0, budget.bytes));
  budget.steps -= Math.floor(usedBytes / COLLECTED_BYTES_PER_STEP);
  budget.renew(bytes);
}

/** Returns the error for a script that has used up its record's budget. */
export function budgetError(
  context: CommandContext,
  { budget, undoBytes }: { readonly budget: Budget; readonly undoBytes: number },
  { message }: BudgetError,
): string {
  const bytesMax = bytesMaxOf(budget, context);
  if (budget.bytes < 0 && undoBytes > bytesMax / 2)
    return `ERR ${message} (mostly for the old values that an undo needs: write in smaller batches, or raise script-bytes-max)`;
  if (budget.bytes >= 0 || bytesMax === context.settings['script-bytes-max'])
    return cutError(context, `ERR ${message}`);
  const until = moreBytes(context) > 0 ? ' until its first write' : '';
  return `ERR ${message} (${Math.floor(bytesMax / MiB)} MiB${until}: the smallest member has no more to spare)`;
}
