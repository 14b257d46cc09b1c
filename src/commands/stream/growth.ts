// Bounds on the growth of streams.
import { ValueType } from '../../store/keyspace/types.ts';
import { integerClamped } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated, roundingBytes, SPLIT_BYTES } from '../growth/sizes.ts';
import { findGroup, type OpenGroup } from './groups.ts';
import { copyId, increment, newId } from './ids.ts';
import { GROUP_LAST_ID, GROUP_PENDING } from './layout.ts';
import { parseRead } from './read-options.ts';

/** Memory of a pending entry, with its places in three trees. */
const PENDING_BYTES = 160;
/** Memory of a consumer besides its name. */
const CONSUMER_BYTES = 128;
/** Memory that the trees of a group and a consumer take at once. */
const GROUP_SPLITS_BYTES = 4 * SPLIT_BYTES;
/** Memory of the root, which is larger than that of other types. */
const ROOT_BYTES = 256;
/** Largest COUNT that is taken as it is, to spare a consumer's every read a second search. */
const TRUSTED_COUNT_MAX = 100;

/** Bounds a write that adds a record to one tree, or to a new stream: a group, or a consumer. */
export const addingRecord = (): number => ROOT_BYTES + SPLIT_BYTES;

/** Bounds a receipt of an idempotent add, which is in three trees with its producer. */
export const addingReceipt = (): number => 3 * SPLIT_BYTES;

/** Bounds XADD: the last block moves to the next size, or a new one begins. */
export function addingEntry({ args, settings }: Gauge): number {
  let hasReceipt = false;
  for (let i = 2; i < args.count && !hasReceipt; i++) hasReceipt = args.is(i, 'IDMP') || args.is(i, 'IDMPAUTO');
  const blockBytes = settings['stream-node-max-bytes'] || Infinity;
  return roundingBytes(blockBytes) + addingRecord() + (hasReceipt ? addingReceipt() : 0);
}

/** Bounds XCLAIM and XNACK, which may make each id among their arguments pending. */
export const claimingIds = ({ args }: Gauge): number => GROUP_SPLITS_BYTES + args.count * PENDING_BYTES;

function groupAt(gauge: Gauge, keyAt: number, nameAt: number): OpenGroup | undefined {
  const key = gauge.findOf(ValueType.stream, keyAt);
  return key === 0 ? undefined : findGroup(gauge, key, nameAt);
}

const pendingOf = ({ at, form, own }: OpenGroup): number => form.pending.size(own, at + GROUP_PENDING);

/** Bounds XAUTOCLAIM. Entries that change their consumer may leave trees that keep their nodes. */
export function claimingIdle(gauge: Gauge): number {
  const { args } = gauge;
  const group = groupAt(gauge, 1, 2);
  let count = 100;
  for (let i = 6; i + 1 < args.count; i++) if (args.is(i, 'COUNT')) count = Math.max(0, integerClamped(args, ++i) || 0);
  return group === undefined ? 0 : GROUP_SPLITS_BYTES + Math.min(count, pendingOf(group)) * PENDING_BYTES;
}

const start = newId();

/** Counts the entries that the group has not been given, up to `max`. */
function undelivered(gauge: Gauge, { at, key, own, streams }: OpenGroup, max: number): number {
  if (max <= TRUSTED_COUNT_MAX) return max;
  copyId(own, at + GROUP_LAST_ID, start, 0);
  if (!increment(start)) return 0;
  let count = 0;
  for (const cursor = streams.seek(key, start, false); cursor.valid && count < max; cursor.next()) count++;
  gauge.visit(Steps.entrySearch + count * Steps.element);
  return count;
}

/** Returns the most pending entries that a read of one stream adds or moves. `i`: the position of its id. */
function givenBy(gauge: Gauge, group: OpenGroup, i: number, max: number, claims: boolean, isPending: boolean): number {
  const { args } = gauge;
  const moved = Math.min(max, pendingOf(group));
  // Only the highest id, which has 41 characters, also means new entries.
  const isNew = args.is(i, '>');
  if (!isNew && args.length(i) < 41) return moved;
  return Math.min(max, (claims || !isNew ? moved : 0) + (isPending ? undelivered(gauge, group, max) : 0));
}

/** Bounds XREADGROUP. Each of its streams may get the consumer. */
export function readingGroup(gauge: Gauge): number {
  const { args, old } = gauge;
  const options = parseRead(args, true, { old, hasRedis8Forms: false });
  if (typeof options === 'string') return 0;
  const { claimMs, count, idsAt, isAcknowledged, keysAt } = options;
  const consumerBytes = CONSUMER_BYTES + allocated(args.length(options.groupAt + 1)) + GROUP_SPLITS_BYTES;
  let bytes = 0;
  for (let i = idsAt; i < args.count; i++) {
    const group = groupAt(gauge, i - idsAt + keysAt, options.groupAt);
    if (group === undefined) return 0;
    bytes += consumerBytes + givenBy(gauge, group, i, count || Infinity, claimMs >= 0, !isAcknowledged) * PENDING_BYTES;
  }
  return bytes;
}
