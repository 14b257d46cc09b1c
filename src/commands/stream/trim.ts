// Trims the stream at argument 1 within a change, and propagates that.
//
// How much `~` trims depends on the blocks, which may differ on a receiver, so every propagated trim is exact. Another
// cluster with the same blocks must also keep and drop the same ones, even those without a live entry: XINFO STREAM
// counts them.
import type { Handle } from '../../store/keyspace/database.ts';
import type { CommandContext } from '../context.ts';
import { ALL_BUT_HOLDFAST, Audience, type Word } from '../effects/effects.ts';
import { type Policy, References } from './references.ts';
import type { Trim } from './streams.ts';
import { idText, streamsOf } from './values.ts';

const thresholdOf = ({ lengthMax, minId }: Trim): Word[] =>
  minId === undefined ? ['MAXLEN', lengthMax] : ['MINID', idText(minId, 0)];

/** Trims by KEEPREF, and returns how many entries it deleted. With the id and fields of a new `entry`, propagates XADD. */
export function trimKeepingReferences(context: CommandContext, key: Handle, trim: Trim, entry?: () => Word[]): number {
  const { args, effects, keyspace } = context;
  const streams = streamsOf(keyspace);
  const blocks = streams.blockCount(key);
  const deleted = streams.trim(trim);
  if (effects === undefined) return deleted;
  const add = (threshold: Word[], audience?: number): void =>
    effects.add(context, [entry ? 'XADD' : 'XTRIM', args.view(1), ...threshold, ...(entry?.() ?? [])], audience);
  const byLength = entry && deleted === 0 ? [] : ['MAXLEN', '=', streams.count(key)];
  if (trim.minId !== undefined && !trim.isApproximate) {
    // MINID can leave a block without live entries, which MAXLEN would drop.
    add(byLength, ALL_BUT_HOLDFAST);
    add(thresholdOf(trim), Audience.holdfast);
    return deleted;
  }
  add(byLength);
  // `~` goes on over blocks without live entries, where MAXLEN stops.
  if (trim.isApproximate && streams.blockCount(key) < blocks)
    effects.add(context, ['XTRIM', args.view(1), 'MINID', idText(streams.lowestId(key), 0)], Audience.holdfast);
  return deleted;
}

/**
 * Trims by DELREF or ACKED, and returns how many entries it deleted. Replicas get commands of Redis 7.0: XDEL for
 * entries behind one that stays, and XTRIM for those before. Another cluster gets the policy, since XDEL would raise its
 * max-deleted-entry-id.
 */
export function trimByPolicy(context: CommandContext, key: Handle, trim: Trim, policy: Policy): number {
  const { args, effects, keyspace } = context;
  const streams = streamsOf(keyspace);
  const references = new References(context, key, policy);
  const blocks = streams.blockCount(key);
  let hasKept = false;
  let exact = trim;
  const deleted = streams.trim(trim, {
    keepsFrom: (id) => references.keepsFrom(id),
    admits: (id) => {
      const isAdmitted = references.admits(id);
      if (!isAdmitted) hasKept = true;
      else if (hasKept) effects?.add(context, ['XDEL', args.view(1), idText(id, 0)], ALL_BUT_HOLDFAST);
      return isAdmitted;
    },
    limitedAt: (minId) => (exact = { ...trim, minId }),
  });
  if (deleted > 0 || streams.blockCount(key) < blocks)
    effects?.add(context, ['XTRIM', args.view(1), ...thresholdOf(exact), policy], Audience.holdfast);
  if (deleted > 0) effects?.add(context, ['XTRIM', args.view(1), 'MAXLEN', '=', streams.count(key)], ALL_BUT_HOLDFAST);
  return deleted;
}
