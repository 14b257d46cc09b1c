// Scores and ranges in arguments.
import { exactStrtod, isBlank, strtod, textEnd } from '../../base/strtod.ts';
import type { Args } from '../../resp/args.ts';
import { integerClamped } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import type { ZsetView } from './view.ts';

/** Part of CommandContext that a search in a sorted set needs. A Gauge has it too. */
export type Searcher = Pick<CommandContext, 'args' | 'old' | 'visit'>;

export const notFloatRange = 'ERR min or max is not a float';
export const notLexRange = 'ERR min or max not valid string range item';

/** Returns a score, or NaN. As in Redis: no spaces, no overflow or underflow, no nan. */
export function parseScore(args: Args, i: number): number {
  const quick = args.integer(i);
  return Number.isNaN(quick) ? exactStrtod(args.bytes, args.start(i), args.end(i)) : quick;
}

export interface ScoreRange {
  readonly min: number;
  readonly max: number;
  readonly minExclusive: boolean;
  readonly maxExclusive: boolean;
}

/**
 * Parses an end of a range as laxly as Redis (strtod): leading spaces, an empty text as 0, an end at NUL, overflow to
 * infinity.
 */
function rangeEnd(args: Args, i: number, exclusive: boolean): number {
  const { bytes } = args;
  let at = args.start(i) + (exclusive ? 1 : 0);
  const end = textEnd(bytes, at, args.end(i));
  if (at === end) return 0;
  while (at < end && isBlank(bytes[at]!)) at++;
  return strtod(bytes, at, end);
}

const OPEN = 0x28;
const BRACKET = 0x5b;
const PLUS = 0x2b;
const MINUS = 0x2d;

const beginsWith = (args: Args, i: number, c: number): boolean => args.length(i) > 0 && args.bytes[args.start(i)] === c;

/** Returns undefined if an end is no float. */
export function parseScoreRange(args: Args, minAt: number, maxAt: number): ScoreRange | undefined {
  const minExclusive = beginsWith(args, minAt, OPEN);
  const maxExclusive = beginsWith(args, maxAt, OPEN);
  const quickMin = args.integer(minAt);
  const quickMax = args.integer(maxAt);
  const min = Number.isNaN(quickMin) ? rangeEnd(args, minAt, minExclusive) : quickMin;
  const max = Number.isNaN(quickMax) ? rangeEnd(args, maxAt, maxExclusive) : quickMax;
  if (Number.isNaN(min) || Number.isNaN(max)) return undefined;
  return { min, max, minExclusive, maxExclusive };
}

/** Range of members. The positions are those of its ends. */
export interface LexRange {
  readonly minAt: number;
  readonly maxAt: number;
}

/** Returns undefined unless each end is + or - or begins with ( or [. */
export function parseLexRange(args: Args, minAt: number, maxAt: number): LexRange | undefined {
  return isLexEnd(args, minAt) && isLexEnd(args, maxAt) ? { minAt, maxAt } : undefined;
}

function isLexEnd(args: Args, i: number): boolean {
  if (beginsWith(args, i, OPEN) || beginsWith(args, i, BRACKET)) return true;
  return args.length(i) === 1 && (beginsWith(args, i, PLUS) || beginsWith(args, i, MINUS));
}

/** Ranks [from, to). */
export interface RankRange {
  from: number;
  to: number;
}

export function ranksByScore(view: ZsetView, range: ScoreRange): RankRange {
  const from = view.countBelowScore(range.min, range.minExclusive);
  return { from, to: Math.max(from, view.countBelowScore(range.max, !range.maxExclusive)) };
}

/** Counts the members before the end of a range at argument `i`, from rank `from` on. */
function countBelowEnd(context: Searcher, view: ZsetView, i: number, inclusive: boolean, from: number): number {
  const { args } = context;
  const start = args.start(i) + 1;
  // Redis leaves the result unspecified if scores differ, but every node must have the same, whatever its tree's shape.
  if (!context.old.lexRangeByTreeShape && view.isTreeOfSeveralScores) {
    const probes = 32 - Math.clz32(view.size);
    context.visit(probes * Steps.lookup);
    return view.countBelowMemberByRank(args.bytes, start, args.end(i), inclusive, from);
  }
  return view.countBelowMember(args.bytes, start, args.end(i), inclusive, from);
}

export function ranksByLex(context: Searcher, view: ZsetView, { minAt, maxAt }: LexRange): RankRange {
  const { args } = context;
  if (beginsWith(args, minAt, PLUS) || beginsWith(args, maxAt, MINUS)) return { from: 0, to: 0 };
  const from = beginsWith(args, minAt, MINUS)
    ? 0
    : countBelowEnd(context, view, minAt, beginsWith(args, minAt, OPEN), 0);
  const to = beginsWith(args, maxAt, PLUS)
    ? view.size
    : countBelowEnd(context, view, maxAt, !beginsWith(args, maxAt, OPEN), from);
  return { from, to: Math.max(from, to) };
}

/** Converts Redis's start and end, both inclusive, negative from the end. */
export function ranksByIndex(size: number, start: number, end: number): RankRange {
  const from = Math.max(0, start < 0 ? start + size : start);
  const last = Math.min(size - 1, end < 0 ? end + size : end);
  return from > last || from >= size ? { from: 0, to: 0 } : { from, to: last + 1 };
}

/** Returns a C long from `min` on, or the error text. */
export function longFrom(args: Args, i: number, min: number, error: string): number | string {
  const value = integerClamped(args, i);
  return Number.isNaN(value) || value < min ? error : value;
}
