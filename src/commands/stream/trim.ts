// Trims the stream at argument 1 within a change, and propagates that.
//
// What must hold:
// - A receiver keeps the same entries, whatever its blocks. What `~` and ACKED trim depends on the blocks, so no trim
//   is propagated as it was sent.
// - Another cluster with the same blocks keeps and drops the same ones, even those without a live entry, which XINFO
//   STREAM counts.
// - In a stream from Redis or from an older log, a live entry may follow a deleted one with a higher id
//   (Streams.purgeAbove). Where no threshold then tells what was trimmed, another cluster gets the whole key. Only
//   for such a stream must it have the same blocks, which the replicated settings see to.
import type { Handle } from '../../store/keyspace/database.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { ALL_BUT_HOLDFAST, Audience, type Arg } from '../effects/effects.ts';
import { compareIds, ID_MIN, type Id, increment, isZeroId, newId } from './ids.ts';
import { type Policy, References } from './references.ts';
import type { Trim } from './streams.ts';
import { idText, streamsOf } from './values.ts';

function raiseTo(highest: Id, id: Id): void {
  if (compareIds(id, 0, highest, 0) > 0) highest.set(id);
}

/** Returns the threshold that reaches this id, and none above it. */
function thresholdThrough(id: Id): Arg[] {
  const next = id.slice();
  return increment(next) ? ['MINID', idText(next, 0)] : ['MAXLEN', 0];
}

/**
 * Trims by KEEPREF, and returns how many entries it deleted. With the id and fields of a new `entry`, propagates XADD.
 */
export function trimKeepingReferences(context: CommandContext, key: Handle, trim: Trim, entry?: () => Arg[]): number {
  const { args, effects, keyspace } = context;
  const streams = streamsOf(keyspace);
  let dropped = ID_MIN;
  const noteDrop = (lastId: Id): void => {
    if (compareIds(lastId, 0, dropped, 0) > 0) dropped = lastId.slice();
  };
  const deleted = streams.trim(trim, effects && noteDrop);
  // Most entries go with their block.
  context.visit(deleted * Steps.packedEntry);
  if (effects === undefined) return deleted;
  const add = (threshold: Arg[], audience?: number): void =>
    effects.add(context, [entry ? 'XADD' : 'XTRIM', args.view(1), ...threshold, ...(entry?.() ?? [])], audience);
  const length = streams.count(key);
  const byLength = entry && deleted === 0 ? [] : ['MAXLEN', '=', length];
  const minId = trim.isApproximate ? undefined : trim.minId;
  if ((minId === undefined && !trim.isApproximate) || (deleted === 0 && isZeroId(dropped, 0))) {
    add(byLength);
    return deleted;
  }
  add(byLength, ALL_BUT_HOLDFAST);
  // An emptied block goes even if it reaches the threshold. Another cluster drops it only by a higher one.
  const bound = minId && (isZeroId(dropped, 0) || compareIds(dropped, 0, minId, 0) < 0) ? minId : undefined;
  const first = streams.seek(key, ID_MIN, false);
  if (first.valid && (bound ? compareIds(first.id, 0, bound, 0) < 0 : compareIds(first.id, 0, dropped, 0) <= 0))
    effects.addWhole(context, key, Audience.holdfast);
  else {
    // MINID treats blocks without live entries as this trim did. MAXLEN settles the entries where blocks differ.
    add(bound ? ['MINID', idText(bound, 0)] : thresholdThrough(dropped), Audience.holdfast);
    effects.add(context, ['XTRIM', args.view(1), 'MAXLEN', '=', length], Audience.holdfast);
  }
  return deleted;
}

/**
 * Trims by DELREF or ACKED, and returns how many entries it deleted. Replicas get commands of Redis 7.0: XDEL for
 * entries behind one that stays, and XTRIM for those before. Another cluster gets the policy, since XDEL would raise
 * its max-deleted-entry-id.
 */
export function trimByPolicy(context: CommandContext, key: Handle, trim: Trim, policy: Policy): number {
  const { args, effects, keyspace } = context;
  const streams = streamsOf(keyspace);
  const references = new References(context, key, policy);
  let [hasKept, isInOrder] = [false, true];
  // Highest ids: of the entries that the trim has reached, of the live ones among them, and of all that it has removed.
  const [reached, judged, removed] = [newId(), newId(), newId()];
  const deleted = streams.trim(trim, (lastId) => raiseTo(removed, lastId), {
    keepsFrom: (id) => {
      context.visit(Steps.lookup);
      raiseTo(reached, id);
      return references.keepsFrom(id);
    },
    admits: (id) => {
      isInOrder &&= compareIds(id, 0, reached, 0) === 0;
      judged.set(id);
      const isAdmitted = references.admits(id);
      if (!isAdmitted) hasKept = true;
      else if (hasKept) effects?.add(context, ['XDEL', args.view(1), idText(id, 0)], ALL_BUT_HOLDFAST);
      if (isAdmitted) raiseTo(removed, id);
      return isAdmitted;
    },
  });
  if (effects === undefined || isZeroId(removed, 0)) return deleted;
  if (deleted > 0) effects.add(context, ['XTRIM', args.view(1), 'MAXLEN', '=', streams.count(key)], ALL_BUT_HOLDFAST);
  const next = increment(judged) ? streams.seek(key, judged, false) : undefined;
  if (!isInOrder || (next?.valid === true && compareIds(next.id, 0, removed, 0) <= 0))
    effects.addWhole(context, key, Audience.holdfast);
  else effects.add(context, ['XTRIM', args.view(1), ...thresholdThrough(removed), policy], Audience.holdfast);
  return deleted;
}
