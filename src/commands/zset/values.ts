// Helpers of the sorted-set commands.
import { ByteRanges, SLICES_MAX } from '../../base/byte-ranges.ts';
import { MiB } from '../../base/limits.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { addingBytes } from '../growth/values.ts';
import { limitsOf, type ZsetEditor, type ZsetLimits } from './editor.ts';
import type { ZsetView } from './view.ts';
import type { Zsets } from './zsets.ts';

/** Longest member that fits in a memory block with its score. */
export const MEMBER_BYTES_MAX = 31 * MiB;
export const memberTooLong = 'ERR member of a sorted set exceeds 31 MiB';
export const positiveRange = 'ERR value is out of range, must be positive';

export function zsetsOf(keyspace: Keyspace): Zsets {
  return keyspace.values(ValueType.zset) as Zsets;
}

/** Returns whether the value, of any type, is a sorted set with a score of −0. */
export const hasMinusZero = (keyspace: Keyspace, h: Handle): boolean =>
  keyspace.type(h) === ValueType.zset && zsetsOf(keyspace).hasMinusZero(h);

/** Replies WRONGTYPE if the key holds another type. */
export function isZset(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.zset) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

/** Returns the sorted set at argument `i`, empty for a missing key. Replies WRONGTYPE if it is none. */
export function readZset(context: CommandContext, i: number): ZsetView | undefined {
  const key = context.lookupRead(i);
  if (key !== 0 && !isZset(context, key)) return undefined;
  const { view } = zsetsOf(context.keyspace);
  view.open(key);
  return view;
}

/** Bounds adding so many members to the sorted set at argument 1. */
export function addingMembers(gauge: Gauge, added: number): number {
  const { settings } = gauge;
  const [entriesMax, valueBytesMax] = [settings['zset-max-listpack-entries'], settings['zset-max-listpack-value']];
  return addingBytes(gauge, ValueType.zset, gauge.findOf(ValueType.zset, 1), added, entriesMax, valueBytesMax);
}

/** Returns the sorted set at argument `i` for a bound, empty if there is none. */
export function gaugedZset(gauge: Gauge, i: number): ZsetView {
  const view = zsetsOf(gauge.keyspace).newView();
  view.open(gauge.findOf(ValueType.zset, i));
  return view;
}

export const zsetLimits = ({ settings }: CommandContext): ZsetLimits => limitsOf(settings);

/** Opens the editor on argument `i`. `h`: the sorted set there, or 0. */
export function editZset(context: CommandContext, i: number, h: Handle): ZsetEditor {
  const { args, db, keyspace } = context;
  const { editor } = zsetsOf(keyspace);
  editor.open(db, h, args.bytes, args.start(i), args.end(i), zsetLimits(context));
  return editor;
}

export function replyMember(context: CommandContext, view: ZsetView): void {
  view.load();
  context.reply.bulk(view.memberBytes, view.memberStart, view.memberEnd);
}

/** Begins an array of members with scores: nested pairs in RESP3, flat in RESP2. */
export function replyPairsHead(context: CommandContext, count: number): void {
  context.reply.array(context.reply.protocol === 3 ? count : count * 2);
}

/** Replies the current member and score in such an array. */
export function replyPair(context: CommandContext, view: ZsetView): void {
  if (context.reply.protocol === 3) context.reply.array(2);
  replyMember(context, view);
  context.reply.double(view.score, context);
}

const members = new ByteRanges();
const scores = new Float64Array(SLICES_MAX);

/** Replies members from the view's position on, or backwards. */
export function replyMembers(
  context: CommandContext,
  view: ZsetView,
  count: number,
  withScores: boolean,
  backwards: boolean,
): void {
  const { reply } = context;
  if (withScores) replyPairsHead(context, count);
  else reply.array(count);
  if (view.isTree) return replyGathered(context, view, count, withScores, backwards);
  for (let n = 0; n < count; n++) {
    if (withScores) replyPair(context, view);
    else replyMember(context, view);
    if (backwards) view.previous();
    else view.next();
  }
}

/** Replies members of a tree, without the array's head. */
function replyGathered(
  context: CommandContext,
  view: ZsetView,
  count: number,
  withScores: boolean,
  backwards: boolean,
): void {
  const { reply } = context;
  for (let left = count; left > 0; left -= members.count) {
    view.gather(members, scores, left, backwards);
    if (!withScores) {
      reply.bulks(members);
      continue;
    }
    for (let i = 0; i < members.count; i++) {
      if (reply.protocol === 3) reply.array(2);
      reply.bulk(members.bytes[members.where[i]!]!, members.starts[i]!, members.ends[i]!);
      reply.double(scores[i]!, context);
    }
  }
}

/**
 * Detaches the key at argument 1 to make place for a result, and counts the change. The caller releases the old record
 * after reading the sources, since it may be one.
 */
export function clearPlace(context: CommandContext, isFilled: boolean): Handle {
  const old = context.lookupWrite(1);
  if (old !== 0) context.db.detach(old);
  if (old !== 0 || isFilled) context.dirty++;
  return old;
}
