// Arguments shared by commands on field deadlines, with the rules and error texts of Redis 8.0.
import type { Args } from '../../resp/args.ts';
import { Errors, invalidExpire } from '../errors.ts';

export const FIELD_DEADLINE_MS_MAX = 2 ** 46 - 1;

const noFields = 'ERR Mandatory argument FIELDS is missing or not at the right position';
const wrongCount = 'ERR The `numfields` parameter must match the number of arguments';
const negativeTime = 'ERR invalid expire time, must be >= 0';

/**
 * Checks `FIELDS numfields field …` at argument `i`, which must end the command. `notPositive`: error text for a count
 * below 1.
 */
export function fieldsError(
  args: Args,
  i: number,
  notPositive = 'ERR Number of fields must be a positive integer',
): string | undefined {
  if (i + 1 >= args.count || !args.is(i, 'FIELDS')) return noFields;
  const count = args.integer64(i + 1);
  if (count === undefined || count < 1n) return notPositive;
  return count === BigInt(args.count - i - 2) ? undefined : wrongCount;
}

interface TimeForm {
  readonly unitMs: number;
  /** True for a point in time, false for a duration. */
  readonly isMoment: boolean;
}

const SECONDS: TimeForm = { unitMs: 1000, isMoment: false };
const MILLISECONDS: TimeForm = { unitMs: 1, isMoment: false };
const UNIX_SECONDS: TimeForm = { unitMs: 1000, isMoment: true };
const UNIX_MILLISECONDS: TimeForm = { unitMs: 1, isMoment: true };

/** Forms by command, or by the option in front of the time. */
export const TIME_FORMS: Readonly<Record<string, TimeForm>> = {
  hexpire: SECONDS,
  hpexpire: MILLISECONDS,
  hexpireat: UNIX_SECONDS,
  hpexpireat: UNIX_MILLISECONDS,
  EX: SECONDS,
  PX: MILLISECONDS,
  EXAT: UNIX_SECONDS,
  PXAT: UNIX_MILLISECONDS,
};

/** Returns milliseconds or an error text. `nowMs`: 0 while unknown. */
export function fieldDeadline(
  args: Args,
  i: number,
  { unitMs, isMoment }: TimeForm,
  nowMs: number,
  command: string,
): number | string {
  const value = args.integer64(i);
  if (value === undefined) return Errors.notInteger;
  if (value < 0n) return negativeTime;
  const when = value * BigInt(unitMs) + BigInt(isMoment ? 0 : nowMs);
  return when > FIELD_DEADLINE_MS_MAX ? invalidExpire(command) : Number(when);
}
