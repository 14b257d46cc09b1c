// Asks the other shards whether they have slots that are unconfirmed here, as after a restore.
//
// What must hold: unconfirmed slots open only if there was a moment at which no other shard had them, none had slots
// closed for a move, and all agreed which clusters are the shards. Every shard is asked twice; equal answers show that
// all of them held at one moment. Of two shards that have the same unconfirmed slot, one gives it up, and the other
// opens it only after that.
import type { Job } from '../../../../base/job.ts';
import { SlotSet } from '../../../../base/slot-set.ts';
import type { JobHost } from '../../../../server/links/jobs.ts';
import { disputedName, holderOf, NOBODY } from '../../machine/lines.ts';
import { type OwnershipRecord, parseOwnership } from '../../machine/record.ts';
import { presentIn, standingIn } from '../../machine/roster.ts';
import type { Ownership } from '../../machine/state.ts';
import { askShard, logHandover } from './job-steps.ts';
import type { ShardNetwork } from './shard-options.ts';

/** Returns why the slots must stay unconfirmed for now, or undefined after a step was logged. */
export function* askOthers(server: JobHost, network: ShardNetwork, ownership: Ownership): Job<string | undefined> {
  const { changes, unconfirmed, name, roster } = ownership;
  const known = network.names();
  if (unconfirmed === undefined) return undefined;
  if (known === undefined || roster.isNew) return 'the other shards are not known yet; check shard-seeds';
  const own = ownership.record!;
  const names = new Set([...known.filter((other) => !roster.absent.includes(other)), ...presentIn(own)]);
  for (const other of names) if (other === name || roster.holderOf(other) === NOBODY) names.delete(other);
  const first = yield* collect(network, own, names);
  if (typeof first === 'string') return first;
  const second = yield* collect(network, own, names);
  if (typeof second === 'string') return second;
  const moving = second.find((other, i) => other.changes !== first[i]?.changes || other.giving?.isClosed === true);
  if (moving !== undefined) return `shard ${moving.name} is moving slots`;

  let lost = SlotSet.NONE;
  let rival: string | undefined;
  for (const other of second) {
    const shared = unconfirmed.slots.common(SlotSet.ofText(other.owned));
    const { sinceMs = Infinity, slots = '' } = other.doubt ?? {};
    const isOlder = sinceMs < unconfirmed.sinceMs || (sinceMs === unconfirmed.sinceMs && other.name > name);
    const kept = isOlder ? shared.common(SlotSet.ofText(slots)) : SlotSet.NONE;
    if (!kept.isEmpty) rival = other.name;
    // A standby has the slots of its primary, whatever a shard says that is yet to copy its own.
    if (!shared.isEmpty && server.engine.machine.role.isPaired)
      return `shard ${other.name} still has the slots ${shared.text}, until it begins a copy of its primary too`;
    lost = lost.with(shared.without(kept));
  }
  if (lost.isEmpty && rival !== undefined) return `shard ${rival} has yet to give up its older copy of some slots`;
  yield* logHandover(server, 'SETTLE', changes, lost.text);
  return undefined;
}

/** Asks each shard in `names`, to which it adds those that the answers name. Returns errors as text. */
function* collect(network: ShardNetwork, own: OwnershipRecord, names: Set<string>): Job<OwnershipRecord[] | string> {
  const records: OwnershipRecord[] = [];
  for (const name of names) {
    const reply = yield* askShard(network, name, ['SLOTS']);
    const record = parseOwnership(reply);
    if (record?.name !== name) return `shard ${name} does not answer: ${reply.slice(0, 200)}`;
    const error = disagreement(own, record);
    if (error !== undefined) return error;
    records.push(record);
    const more = names.size === records.length ? records.flatMap(presentIn) : [];
    for (const other of more) if (other !== own.name && holderOf(own.lines ?? [], other) !== NOBODY) names.add(other);
  }
  return records;
}

/** A shard that still takes another cluster for one of the shards could accept slots from it. */
function disagreement(own: OwnershipRecord, other: OwnershipRecord): string | undefined {
  if (standingIn(other) !== undefined) return `the cluster that answers for shard ${other.name} does not serve as it`;
  if (own.id === undefined || (other.id === undefined && !presentIn(own).includes(other.name))) return undefined;
  const disputed =
    other.absent?.includes(own.name) === true ? own.name : disputedName(own.lines ?? [], other.lines ?? []);
  return disputed && `shard ${other.name} does not agree yet which cluster is shard ${disputed}`;
}
