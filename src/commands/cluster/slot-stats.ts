// CLUSTER SLOT-STATS: the keys of each slot and, with cluster-slot-stats-enabled, what this node's clients spend on it.
import type { Args } from '../../resp/args.ts';
import { replyFields } from '../common/reply-forms.ts';
import { replyWrongForm } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { INVALID_SLOT, keySlot, slotAt, SLOTS } from './slots.ts';

const KEY_COUNT = 'key-count';
/** Shown only where the order is by it, since it makes the pass over all keys slower. */
const MEMORY_BYTES = 'memory-bytes';

type Selection =
  | { readonly first: number; readonly last: number }
  | { readonly metric: string; readonly limit: number; readonly isAscending: boolean };

function parseRange(args: Args): Selection | string {
  const [first, last] = [slotAt(args, 3), slotAt(args, 4)];
  if (first === undefined || last === undefined) return INVALID_SLOT;
  return first > last ? `ERR Start slot number ${first} is greater than end slot number ${last}` : { first, last };
}

function parseOrder(args: Args, metrics: readonly string[]): Selection | string {
  const metric = metrics.find((name) => args.is(3, name.toUpperCase()));
  if (metric === undefined) return 'ERR Unrecognized sort metric for ORDERBY.';
  let limit: number | undefined;
  let isAscending: boolean | undefined;
  for (let i = 4; i < args.count; i++) {
    let isRepeated: boolean;
    if (args.is(i, 'LIMIT') && i + 1 < args.count) {
      isRepeated = limit !== undefined;
      limit = args.integer(++i);
      if (!(limit >= 1 && limit <= SLOTS))
        return `ERR Limit has to lie in between 1 and ${SLOTS} (maximum number of slots).`;
    } else if (args.is(i, 'ASC') || args.is(i, 'DESC')) {
      isRepeated = isAscending !== undefined;
      isAscending = args.is(i, 'ASC');
    } else {
      return Errors.syntax;
    }
    if (isRepeated) return 'ERR Multiple filters of the same type are disallowed.';
  }
  return { metric, limit: limit ?? SLOTS, isAscending: isAscending ?? false };
}

/** Goes through all keys: counters by slot would cost every write a CRC of its key. */
function keyMetrics({ db, keyspace }: CommandContext, withMemory: boolean): Array<readonly [string, Float64Array]> {
  const [counts, sizes] = [new Float64Array(SLOTS), new Float64Array(SLOTS)];
  for (let position = 0; position < db.size; position++) {
    const key = db.at(position);
    const { bytes, start, end } = keyspace.keySpan(key);
    const slot = keySlot(bytes, start, end);
    counts[slot]!++;
    if (withMemory) sizes[slot]! += keyspace.memoryUsage(key);
  }
  return [[KEY_COUNT, counts], ...(withMemory ? [[MEMORY_BYTES, sizes] as const] : [])];
}

/** Slots with equal values come in ascending order, in both directions. */
function slotsOf(selection: Selection, metrics: ReadonlyMap<string, Float64Array>): number[] {
  const all = Array.from({ length: SLOTS }, (_, slot) => slot);
  if ('first' in selection) return all.slice(selection.first, selection.last + 1);
  const values = metrics.get(selection.metric)!;
  const sign = selection.isAscending ? 1 : -1;
  return all.sort((a, b) => sign * (values[a]! - values[b]!)).slice(0, selection.limit);
}

export function slotStats(context: CommandContext): void {
  const { args, reply, server } = context;
  const usage = server.watching.slotUsage.metrics;
  let selection: Selection | string;
  if (args.count === 5 && args.is(2, 'SLOTSRANGE')) selection = parseRange(args);
  else if (args.is(2, 'ORDERBY')) selection = parseOrder(args, [KEY_COUNT, MEMORY_BYTES, ...usage.keys()]);
  else return replyWrongForm(context);
  if (typeof selection === 'string') return reply.error(selection);
  const metrics = [...keyMetrics(context, 'metric' in selection && selection.metric === MEMORY_BYTES), ...usage];
  const slots = slotsOf(selection, new Map(metrics));
  reply.array(slots.length);
  for (const slot of slots) {
    reply.array(2);
    reply.integer(slot);
    replyFields(
      reply,
      metrics.map(([name, values]) => [name, Math.floor(values[slot]!)]),
    );
  }
}
