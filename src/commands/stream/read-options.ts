// Arguments of XREAD and XREADGROUP.
import { TODAY } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { integerClamped } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';

export const unbalanced = "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.";
const unbalancedRead =
  "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified.";
const unbalancedGroup =
  "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified.";
const noGroup = 'ERR Missing GROUP option for XREADGROUP';
const groupOfRead = 'ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.';
const noackOfRead = 'ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.';
const claimOfRead = 'ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.';
const timeoutNoInteger = 'ERR timeout is not an integer or out of range';
const timeoutNegative = 'ERR timeout is negative';

export interface ReadOptions {
  /** Time to wait; 0: for ever; −1: don't wait. */
  blockMs: number;
  /** Most entries of each stream; 0: all. */
  count: number;
  /** Idle time from which pending entries are claimed; −1: none are. */
  claimMs: number;
  isAcknowledged: boolean;
  /** Position of the group, which the consumer follows; 0: none. */
  groupAt: number;
  /** Positions of the first key and the first id. */
  keysAt: number;
  idsAt: number;
}

type Dialect = Pick<CommandContext, 'old' | 'hasRedis8Forms'>;
const AT_GATE: Dialect = { old: TODAY, hasRedis8Forms: false };

/** Returns errors as text. */
export function parseRead(
  args: Args,
  hasGroup: boolean,
  { hasRedis8Forms, old }: Dialect = AT_GATE,
): ReadOptions | string {
  const options: ReadOptions = {
    blockMs: -1,
    count: 0,
    claimMs: -1,
    isAcknowledged: false,
    groupAt: 0,
    keysAt: 0,
    idsAt: 0,
  };
  for (let i = 1; i < args.count && options.keysAt === 0; i++) {
    const more = args.count - 1 - i;
    if (more > 0 && args.is(i, 'BLOCK')) {
      options.blockMs = integerClamped(args, ++i);
      if (Number.isNaN(options.blockMs)) return timeoutNoInteger;
      if (options.blockMs < 0) return timeoutNegative;
    } else if (more > 0 && args.is(i, 'COUNT')) {
      options.count = Math.max(0, integerClamped(args, ++i));
      if (Number.isNaN(options.count)) return Errors.notInteger;
    } else if (more > 0 && args.is(i, 'CLAIM') && !old.xreadgroupLacksClaim) {
      if (!hasGroup) return claimOfRead;
      options.claimMs = integerClamped(args, ++i);
      if (Number.isNaN(options.claimMs)) return 'ERR min-idle-time is not an integer or out of range';
      if (options.claimMs < 0) return 'ERR min-idle-time must be a positive integer';
    } else if (more > 0 && args.is(i, 'STREAMS')) {
      if (more % 2 !== 0) return !hasRedis8Forms ? unbalanced : hasGroup ? unbalancedGroup : unbalancedRead;
      options.keysAt = i + 1;
      options.idsAt = i + 1 + more / 2;
    } else if (more > 1 && args.is(i, 'GROUP')) {
      if (!hasGroup) return groupOfRead;
      options.groupAt = i + 1;
      i += 2;
    } else if (args.is(i, 'NOACK')) {
      if (!hasGroup) return noackOfRead;
      options.isAcknowledged = true;
    } else return Errors.syntax;
  }
  if (options.keysAt === 0) return Errors.syntax;
  return hasGroup && options.groupAt === 0 ? noGroup : options;
}

/** Pushes the positions of the keys, as far as the arguments are valid. */
export function pushStreams(args: Args, push: (position: number) => void): void {
  for (let i = 1; i < args.count; i++) {
    if (args.is(i, 'BLOCK') || args.is(i, 'COUNT') || args.is(i, 'CLAIM')) i++;
    else if (args.is(i, 'GROUP')) i += 2;
    else if (args.is(i, 'STREAMS')) {
      const end = i + 1 + Math.floor((args.count - 1 - i) / 2);
      for (let position = i + 1; position < end; position++) push(position);
      return;
    } else if (!args.is(i, 'NOACK')) return;
  }
}

export function isSign(args: Args, i: number, sign: '$' | '>' | '+'): boolean {
  return args.length(i) === 1 && args.bytes[args.start(i)] === sign.charCodeAt(0);
}

/** Returns whether the command may wait. */
export function readWaits(args: Args, isGroup: boolean): boolean {
  const options = parseRead(args, isGroup);
  return typeof options !== 'string' && options.blockMs >= 0;
}
