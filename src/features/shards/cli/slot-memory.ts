// Finds out how much memory the keys of each slot take.
import { errorText, OperationalError } from '../../../base/errors.ts';
import { SLOTS } from '../../../base/slot-ranges.ts';
import type { SlotSet } from '../../../base/slot-set.ts';
import { fieldsOf } from '../../../cli/members-command.ts';
import { type RespAddress, RespClient, textOf } from '../../../client/resp-client.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { ShardReport } from '../server/report.ts';
import { addressOfMember } from './reach.ts';
import { slotsIn } from './rebalance-plan.ts';

/** The node passes over all its keys before it answers. */
const ANSWER_MS_MAX = 120_000;

export interface Owner {
  readonly report: ShardReport;
  readonly slots: SlotSet;
}

const itemsOf = (reply: RespValue): readonly RespValue[] => (reply.kind === 'array' ? reply.items : []);

/** Reads one metric from a reply of CLUSTER SLOT-STATS. */
function metricOf(reply: RespValue, metric: string): Float64Array {
  const values = new Float64Array(SLOTS);
  for (const [slot, fields] of itemsOf(reply).map(itemsOf))
    values[Number(textOf(slot!))] = Number(textOf(fieldsOf(fields!).get(metric)!));
  return values;
}

const measureAt = async (client: RespClient): Promise<Float64Array> =>
  metricOf(await client.ask('CLUSTER', 'SLOT-STATS', 'ORDERBY', 'memory-bytes'), 'memory-bytes');

/** Asks a follower if there is one, since the node serves nobody meanwhile and clients use the leader. */
async function measureShard(target: RespAddress, owner: Owner): Promise<Float64Array> {
  const { name, leader, members } = owner.report;
  const followers = members.filter(({ id, health }) => id !== leader && health === 'online');
  const leaderLast = [
    ...followers.sort((a, b) => b.matchIndex - a.matchIndex),
    ...members.filter(({ id }) => id === leader),
  ];
  let error: unknown;
  for (const member of leaderLast) {
    try {
      const address = addressOfMember(target, member);
      return await RespClient.during(address, ANSWER_MS_MAX, measureAt);
    } catch (thrown) {
      error = thrown;
    }
  }
  throw new OperationalError('PEER', `shard ${name} does not report the memory of its slots: ${errorText(error)}`, {
    cause: error,
  });
}

/** Takes each slot's value from the list of its owner. */
function merged(owners: readonly Owner[], lists: readonly Float64Array[]): Float64Array {
  const bytes = new Float64Array(SLOTS);
  owners.forEach(({ slots }, i) => slotsIn(slots).forEach((slot) => (bytes[slot] = lists[i]![slot]!)));
  return bytes;
}

export const measureSlots = async (target: RespAddress, owners: readonly Owner[]): Promise<Float64Array> =>
  merged(owners, await Promise.all(owners.map((owner) => measureShard(target, owner))));

/** Assumes that the slots of a shard are equally large, which costs the shards nothing. */
export function estimateSlots(owners: readonly Owner[]): Float64Array {
  const evenly = ({ report, slots }: Owner): Float64Array =>
    new Float64Array(SLOTS).fill(report.keys === 0 ? 0 : report.usedBytes / slots.size);
  return merged(owners, owners.map(evenly));
}
