// Defaults of the budgets that end a runaway record, and the processor time that such a record may take until then.
import { assert } from './assert.ts';
import { RECORD_WORK_MAX } from './limits.ts';

/** Factor by which a record's steps and work grow with its first write: long batches that write are common. */
export const AFTER_WRITE_FACTOR = 4;
/** Default of `script-steps-max`. */
export const SCRIPT_STEPS_DEFAULT = 500_000_000;
/** Steps of a script, and units of WorkBudget, that a slow machine does in a second. */
const STEPS_PER_SECOND = 50_000_000;
const WORK_PER_SECOND = 5_000_000;
/** Default of `record-seconds-max`. */
export const RECORD_SECONDS_DEFAULT = 120;

/** Returns twice the time of a record that uses up all its steps and work: `record-seconds-max` must not end it. */
export const recordSecondsNeeded = (stepsMax: number): number =>
  Math.ceil(2 * AFTER_WRITE_FACTOR * (stepsMax / STEPS_PER_SECOND + RECORD_WORK_MAX / WORK_PER_SECOND));

assert(
  RECORD_SECONDS_DEFAULT >= recordSecondsNeeded(SCRIPT_STEPS_DEFAULT),
  'a budget must end a runaway long before the nodes take it for a poison record',
);
