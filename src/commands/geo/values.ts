// Places, units and distances in arguments and replies.
import { withoutEnd } from '../../base/trim-end.ts';
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { parseScore } from '../zset/arguments.ts';
import { LATITUDE_MAX, LONGITUDE_MAX, type Place } from './cells.ts';

/** Metres per unit. */
const UNITS = { M: 1, KM: 1000, FT: 0.3048, MI: 1609.34 } as const;
const UNIT_NAMES = Object.keys(UNITS) as (keyof typeof UNITS)[];
/** Decimals that Redis 7.0 prints. */
const PLACE_DIGITS = 17;

/** Formats like printf's %f. */
function sixDigits(value: number): string {
  if (!Number.isFinite(value)) return value < 0 ? '-inf' : 'inf';
  return Number.isSafeInteger(Math.trunc(value)) ? value.toFixed(6) : `${BigInt(value)}.000000`;
}

/** Returns errors as text. */
export function parsePlace(args: Args, i: number, place: Place): string | undefined {
  const longitude = parseScore(args, i);
  const latitude = parseScore(args, i + 1);
  if (Number.isNaN(longitude) || Number.isNaN(latitude)) return Errors.notFloat;
  if (Math.abs(longitude) > LONGITUDE_MAX || Math.abs(latitude) > LATITUDE_MAX) {
    return `ERR invalid longitude,latitude pair ${sixDigits(longitude)},${sixDigits(latitude)}`;
  }
  place.longitude = longitude;
  place.latitude = latitude;
  return undefined;
}

/** Returns errors as text. */
export function parseUnit(args: Args, i: number, into: { unitM: number }): string | undefined {
  const name = UNIT_NAMES.find((each) => args.is(i, each));
  if (name === undefined) return 'ERR unsupported unit provided. please use M, KM, FT, MI';
  into.unitM = UNITS[name];
  return undefined;
}

/** Replies four decimals; halves round to the even digit. */
export function replyDistance(reply: Reply, distance: number): void {
  const scaled = distance * 10_000;
  let whole = Math.floor(scaled);
  const rest = scaled - whole;
  if (rest > 0.5 || (rest === 0.5 && whole % 2 === 1)) whole++;
  const digits = String(whole).padStart(5, '0');
  reply.bulkText(`${digits.slice(0, -4)}.${digits.slice(-4)}`);
}

function replyDegrees(context: CommandContext, degrees: number): void {
  const { reply } = context;
  if (context.hasRedis8Forms) return reply.double(degrees, context);
  const text = withoutEnd(withoutEnd(degrees.toFixed(PLACE_DIGITS), '0'), '.');
  reply.doubleText(text === '-0' ? '0' : text);
}

export function replyPlace(context: CommandContext, { longitude, latitude }: Place): void {
  context.reply.array(2);
  replyDegrees(context, longitude);
  replyDegrees(context, latitude);
}
