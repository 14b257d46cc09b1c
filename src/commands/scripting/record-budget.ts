// Sizes the budget of a record's scripts. The scripts share their steps, since a record must end in time. Each has
// bytes of its own, since it keeps nothing when it ends.
//
//             until the record's first write                       after it
//   steps     script-steps-max                                     AFTER_WRITE_FACTOR times as many
//   bytes     script-bytes-max, and at most script-bytes-ceiling   script-bytes-max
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

/** Returns the bytes that the ceiling withholds until the first write. */
function moreBytes({ 'script-bytes-max': bytes, 'script-bytes-ceiling': ceiling }: ReplicatedSettings): number {
  return ceiling === 0 ? 0 : Math.max(0, bytes - ceiling);
}

/** Returns the most bytes that a script may have now. */
export function bytesMaxOf({ isRaised }: Budget, settings: ReplicatedSettings): number {
  return settings['script-bytes-max'] - (isRaised ? 0 : moreBytes(settings));
}

export function raiseForWrite(budget: Budget, settings: ReplicatedSettings): void {
  budget.raise(moreSteps(settings), moreBytes(settings));
}

/** Undoes `raiseForWrite`, after a write command that has changed nothing. */
export function lowerAgain(budget: Budget, settings: ReplicatedSettings): void {
  budget.lower(moreSteps(settings), moreBytes(settings));
}

/** Prepares the record's budget for its next script. */
export function renewForScript(budget: Budget, context: CommandContext): void {
  const { old, settings } = context;
  if (!budget.isRaised && context.hasRecordWritten && !old.budgetsStayAfterWrite) raiseForWrite(budget, settings);
  if (old.scriptsShareBytes) return;
  const bytes = bytesMaxOf(budget, settings);
  // The time for collecting garbage is bounded by bytes, so fresh ones must cost steps.
  const usedBytes = Math.max(0, bytes - Math.max(0, budget.bytes));
  budget.steps -= Math.floor(usedBytes / COLLECTED_BYTES_PER_STEP);
  budget.renew(bytes);
}

/** Returns the error for a script that has used up its record's budget. */
export function budgetError(context: CommandContext, budget: Budget, { message }: BudgetError): string {
  const { settings } = context;
  if (budget.bytes >= 0 || budget.isRaised || moreBytes(settings) === 0) return cutError(context, `ERR ${message}`);
  const ceilingMiB = Math.floor(settings['script-bytes-ceiling'] / MiB);
  return `ERR ${message} (${ceilingMiB} MiB until its first write: the smallest member has no more to spare)`;
}
