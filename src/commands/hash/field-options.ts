// Options of HEXPIRE's family, HGETEX and HSETEX. Redis 8.8 takes them before and after `FIELDS numfields field…`.
// Redis 8.0 took them only before, and had other error texts: `reply-forms redis-7` keeps those texts.
import type { Args } from '../../resp/args.ts';
import { printed } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { wrongArity } from '../errors.ts';
import { fieldDeadline, fieldsError, TIME_FORMS } from './field-arguments.ts';

const twoLists = 'ERR FIELDS keyword specified multiple times';
const noList = 'ERR missing FIELDS argument';
const notPositive = 'ERR Parameter `numFields` should be greater than 0';
const wrongNumber = 'ERR invalid number of fields';
const oneCondition = 'ERR Only one of FXX or FNX arguments can be specified';
const noTime = 'ERR missing expire time';
const oneTime = (flag: string): string => `ERR Only one of EX, PX, EXAT, PXAT or ${flag} arguments can be specified`;
const unknown = (arg: string): string => `ERR unknown argument: ${arg}`;

const FIELDS_MAX = 2 ** 31 - 1;
const TIMES = ['EX', 'PX', 'EXAT', 'PXAT'] as const;
const DEADLINE_CONDITIONS = ['NX', 'XX', 'GT', 'LT'] as const;
const FIELD_CONDITIONS = ['FXX', 'FNX'] as const;
export type DeadlineCondition = (typeof DEADLINE_CONDITIONS)[number];

export class FieldOptions {
  /** The fields, with their values if they have any, are the arguments [first, end). */
  first = 0;
  end = 0;
  deadlineMs: number | undefined;
  /** PERSIST of HGETEX, or KEEPTTL of HSETEX. */
  hasTimeFlag = false;
  deadlineCondition: DeadlineCondition | undefined;
  fieldCondition: (typeof FIELD_CONDITIONS)[number] | undefined;
}

/** Grammar of one command. `nowMs` is 0 while unknown. */
export interface FieldSyntax {
  /** Returns errors as text. */
  readonly parse: (args: Args, nowMs: number) => FieldOptions | string;
  /** Returns the error of Redis 8.0. Where there is none, `parse` finds the same options as that release. */
  readonly olderError: (args: Args, nowMs: number) => string | undefined;
}

const keywordAt = <Keyword extends string>(args: Args, i: number, keywords: readonly Keyword[]): Keyword | undefined =>
  keywords.find((keyword) => args.is(i, keyword));

const isCount = (count: number): boolean => count >= 1 && count <= FIELDS_MAX;
const errorOf = (outcome: number | string): string | undefined => (typeof outcome === 'string' ? outcome : undefined);

/** Takes the list after the keyword FIELDS at `i`, with `step` arguments for each field. Returns an error text. */
function takeList(args: Args, i: number, step: number, options: FieldOptions, badCount: string): string | undefined {
  const count = args.integer(i + 1);
  if (!isCount(count)) return badCount;
  options.first = i + 2;
  options.end = options.first + step * count;
  return options.end > args.count ? 'ERR wrong number of arguments' : undefined;
}

function parseExpire(args: Args, deadlineMs: number | string): FieldOptions | string {
  if (typeof deadlineMs === 'string') return deadlineMs;
  const options = new FieldOptions();
  options.deadlineMs = deadlineMs;
  let areConditionsMixed = false;
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'FIELDS')) {
      if (options.first !== 0) return twoLists;
      if (i + 2 >= args.count) return 'ERR FIELDS requires at least numfields and one field argument';
      const error = takeList(args, i, 1, options, notPositive);
      if (error !== undefined) return error;
      i = options.end - 1;
    } else {
      const condition = keywordAt(args, i, DEADLINE_CONDITIONS);
      if (condition === undefined) return unknown(printed(args, i));
      options.deadlineCondition ??= condition;
      areConditionsMixed ||= condition !== options.deadlineCondition;
    }
  }
  if (options.first === 0) return noList;
  return areConditionsMixed ? 'ERR Multiple condition flags specified' : options;
}

export function expireSyntax(command: string): FieldSyntax {
  const deadline = (args: Args, nowMs: number): number | string =>
    fieldDeadline(args, 2, TIME_FORMS[command]!, nowMs, command);
  return {
    parse: (args, nowMs) => parseExpire(args, deadline(args, nowMs)),
    olderError: (args, nowMs) =>
      errorOf(deadline(args, nowMs)) ??
      fieldsError(args, keywordAt(args, 3, DEADLINE_CONDITIONS) === undefined ? 3 : 4, notPositive),
  };
}

type Combined = 'hgetex' | 'hsetex';

/** Takes the option at `i`. Returns the position after it, an error text, or undefined for another argument. */
function takeOption(
  args: Args,
  i: number,
  command: Combined,
  nowMs: number,
  options: FieldOptions,
): number | string | undefined {
  const flag = command === 'hsetex' ? 'KEEPTTL' : 'PERSIST';
  const time = keywordAt(args, i, TIMES);
  if (time === undefined && !args.is(i, flag)) {
    const condition = command === 'hsetex' ? keywordAt(args, i, FIELD_CONDITIONS) : undefined;
    if (condition === undefined) return undefined;
    if (options.fieldCondition !== undefined) return oneCondition;
    options.fieldCondition = condition;
    return i + 1;
  }
  if (options.hasTimeFlag || options.deadlineMs !== undefined) return oneTime(flag);
  if (time === undefined) {
    options.hasTimeFlag = true;
    return i + 1;
  }
  if (i + 1 === args.count) return noTime;
  const deadlineMs = fieldDeadline(args, i + 1, TIME_FORMS[time]!, nowMs, command);
  if (typeof deadlineMs === 'string') return deadlineMs;
  options.deadlineMs = deadlineMs;
  return i + 2;
}

function parseCombined(args: Args, command: Combined, nowMs: number): FieldOptions | string {
  const options = new FieldOptions();
  for (let i = 2; i < args.count;) {
    const isList = args.is(i, 'FIELDS');
    if (isList && options.first !== 0) return twoLists;
    if (isList && i + 1 === args.count) return wrongArity(command);
    const next = isList
      ? (takeList(args, i, command === 'hsetex' ? 2 : 1, options, wrongNumber) ?? options.end)
      : (takeOption(args, i, command, nowMs, options) ?? unknown(printed(args, i)));
    if (typeof next === 'string') return next;
    i = next;
  }
  return options.first === 0 ? noList : options;
}

export const GETEX_SYNTAX: FieldSyntax = {
  parse: (args, nowMs) => parseCombined(args, 'hgetex', nowMs),
  olderError: (args, nowMs) => {
    const next = takeOption(args, 2, 'hgetex', nowMs, new FieldOptions()) ?? 2;
    return typeof next === 'string' ? next : fieldsError(args, next);
  },
};

export const SETEX_SYNTAX: FieldSyntax = {
  parse: (args, nowMs) => parseCombined(args, 'hsetex', nowMs),
  olderError: (args, nowMs) => {
    const options = new FieldOptions();
    let i = 2;
    while (i < args.count && !args.is(i, 'FIELDS')) {
      const next = takeOption(args, i, 'hsetex', nowMs, options) ?? unknown(args.latin1(i).slice(0, 128));
      if (typeof next === 'string') return next;
      i = next;
    }
    if (i + 3 >= args.count) return wrongArity('hsetex');
    const count = args.integer(i + 1);
    if (!isCount(count)) return wrongNumber;
    return 2 * count === args.count - i - 2 ? undefined : wrongArity('hsetex');
  },
};

/** Parses the running command. Returns errors as text. */
export function parseFieldOptions(context: CommandContext, { parse, olderError }: FieldSyntax): FieldOptions | string {
  const { args, nowMs } = context;
  const options = parse(args, nowMs);
  const holds = typeof options === 'string' ? context.hasRedis8Forms : !context.old.fieldOptionsMustComeFirst;
  return holds ? options : (olderError(args, nowMs) ?? options);
}
