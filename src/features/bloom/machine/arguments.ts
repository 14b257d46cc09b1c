// Arguments of BF.RESERVE and BF.INSERT. The parsers are as lax as those of Redis 8: replicas and live imports get
// these commands propagated verbatim, so the same arguments must make the same filter. Errors are returned as text.
import { exactStrtod } from '../../../base/strtod.ts';
import { integerClamped } from '../../../commands/arguments.ts';
import { wrongArity } from '../../../commands/errors.ts';
import type { Args } from '../../../resp/args.ts';
import type { Reservation } from './shape.ts';

/** Defaults of Redis 8, for filters that BF.ADD creates. */
export const DEFAULT_RESERVATION: Reservation = { errorRate: 0.01, capacity: 100, expansion: 2, isScaling: true };

/** Higher error rates are lowered to this one. */
const ERROR_RATE_MAX = 0.25;
const CAPACITY_MAX = 2 ** 30;
const EXPANSION_MAX = 32_768;
const RESERVE_ARGS_MAX = 7;

const rateAt = (args: Args, i: number): number => exactStrtod(args.bytes, args.start(i), args.end(i));
const isErrorRate = (value: number): boolean => value > 0 && value < 1;
const isCapacity = (value: number): boolean => value >= 1 && value <= CAPACITY_MAX;
const isExpansion = (value: number): boolean => value >= 0 && value <= EXPANSION_MAX;

/** Returns the first position of the keyword, or 0. A key of that name counts too, as in Redis. */
function positionOf(args: Args, keyword: string): number {
  for (let i = 1; i < args.count; i++) if (args.is(i, keyword)) return i;
  return 0;
}

export function parseReserve(args: Args): Reservation | string {
  if (args.count > RESERVE_ARGS_MAX) return wrongArity('bf.reserve');
  const errorRate = rateAt(args, 2);
  if (Number.isNaN(errorRate)) return 'ERR bad error rate';
  if (!isErrorRate(errorRate)) return 'ERR error rate must be in the range (0.000000, 1.000000)';
  const capacity = integerClamped(args, 3);
  if (Number.isNaN(capacity)) return 'ERR bad capacity';
  if (!isCapacity(capacity)) return `ERR capacity must be in the range [1, ${CAPACITY_MAX}]`;
  const mayScale = positionOf(args, 'NONSCALING') === 0;
  const at = positionOf(args, 'EXPANSION');
  if (at + 1 === args.count) return 'ERR no expansion';
  const expansion = at === 0 ? DEFAULT_RESERVATION.expansion : integerClamped(args, at + 1);
  if (Number.isNaN(expansion)) return 'ERR bad expansion';
  if (at !== 0 && expansion !== 0 && !mayScale) return 'Nonscaling filters cannot expand';
  if (!isExpansion(expansion)) return `ERR expansion must be in the range [0, ${EXPANSION_MAX}]`;
  return { errorRate: Math.min(errorRate, ERROR_RATE_MAX), capacity, expansion, isScaling: mayScale && expansion > 0 };
}

export interface Insertion {
  /** Filter to create for a missing key; undefined with NOCREATE. */
  readonly reservation: Reservation | undefined;
  /** Position of the first item. */
  readonly first: number;
}

/** Names an option of BF.INSERT by as few of its letters as Redis looks at. */
function optionAt(args: Args, i: number): string | undefined {
  const start = args.start(i);
  const letter = (n: number): string =>
    n < args.length(i) ? String.fromCharCode(args.bytes[start + n]!).toLowerCase() : '';
  if (letter(0) === 'e') return letter(1) === 'r' ? 'error' : 'expansion';
  if (letter(0) === 'n') return letter(2) === 'c' ? 'nocreate' : 'nonscaling';
  if (letter(0) === 'c') return 'capacity';
  return letter(0) === 'i' ? 'items' : undefined;
}

export function parseInsert(args: Args): Insertion | string {
  let { errorRate, capacity, expansion, isScaling } = DEFAULT_RESERVATION;
  let creates = true;
  for (let i = 2; i < args.count; i++) {
    const option = optionAt(args, i);
    if (option === undefined) return 'Unknown argument received';
    if (option === 'nocreate') creates = false;
    else if (option === 'nonscaling') isScaling = false;
    else if (++i === args.count) break;
    else if (option === 'items') {
      const reservation = { errorRate, capacity, expansion, isScaling: isScaling && expansion > 0 };
      return { reservation: creates ? reservation : undefined, first: i };
    } else if (option === 'error') {
      const asked = rateAt(args, i);
      if (!isErrorRate(asked)) return 'Bad error rate';
      errorRate = Math.min(asked, ERROR_RATE_MAX);
    } else if (option === 'capacity') {
      capacity = args.integer(i);
      if (!isCapacity(capacity)) return 'Bad capacity';
    } else {
      expansion = args.integer(i);
      if (!isExpansion(expansion)) return 'Bad expansion';
    }
  }
  return wrongArity('bf.insert');
}
