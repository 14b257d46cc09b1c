// Pending entries that XREADGROUP CLAIM takes: released ones in the order of their release, then the others from the
// longest idle on. Entries that the stream has deleted stay pending and are passed over, as in Redis.
import type { Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import type { OpenGroup } from './groups.ts';
import { copyId, newId } from './ids.ts';
import { GROUP_BY_TIME, GROUP_RELEASED } from './layout.ts';

/** Visits existing entries last delivered up to `untilMs`, while `visit` returns true. The group must not change. */
function eachIdle(context: CommandContext, group: OpenGroup, untilMs: number, visit: (entry: Handle) => boolean): void {
  const { at, form, key, own, streams } = group;
  const cursor = new BTreeCursor();
  const id = newId();
  for (const queue of [GROUP_RELEASED, GROUP_BY_TIME]) {
    for (form.queues.seekRank(own, at + queue, 0, cursor); cursor.valid; cursor.next()) {
      const entry = cursor.handle;
      if (form.timeOf(entry) > untilMs) return;
      copyId(form.words(entry), form.at(entry), id, 0);
      context.visit(Steps.entrySearch);
      if (streams.has(key, id) && !visit(entry)) return;
    }
  }
}

/** Returns the time from which an entry can be claimed; Infinity if none is pending. */
export function claimableFromMs(context: CommandContext, group: OpenGroup, claimMs: number): number {
  let fromMs = Infinity;
  eachIdle(context, group, Infinity, (entry) => {
    fromMs = group.form.timeOf(entry) + claimMs;
    return false;
  });
  return fromMs;
}

/**
 * Returns up to `count` entries last delivered up to `untilMs`. They are listed first, since claiming reorders them.
 */
export function idleEntries(context: CommandContext, group: OpenGroup, untilMs: number, count: number): Uint32Array {
  const { at, form, handle, own } = group;
  const candidates = form.releasedCount(handle) + form.queues.countUpTo(own, at + GROUP_BY_TIME, untilMs);
  const entries = new Uint32Array(Math.min(count, candidates));
  let found = 0;
  eachIdle(context, group, untilMs, (entry) => {
    entries[found++] = entry;
    return found < entries.length;
  });
  return entries.subarray(0, found);
}
