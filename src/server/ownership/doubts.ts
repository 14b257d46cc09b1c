// Asks the other shards whether they have slots that this one doubts, as after a restore.
//
// What must hold: doubted slots open only if there was a moment at which no other shard had them, and none had slots
// closed for a move. Every shard is asked twice; equal answers show that all of them held at one moment. Of two shards
// that doubt the same slot, one gives it up, and the other opens it only after that.
import type { Job } from '../../base/job.ts';
import { type OwnershipRecord, parseOwnership } from '../../commands/ownership/record.ts';
import { SlotSet } from '../../commands/ownership/slot-set.ts';
import type { Ownership } from '../../commands/ownership/state.ts';
import type { Errands } from './errands.ts';

/** Returns why the doubt cannot be ended now, or undefined after a step was logged. */
export function* askOthers(ownership: Ownership, errands: Errands): Job<string | undefined> {
  const { changes, doubt, name } = ownership;
  const known = errands.link.names();
  if (doubt === undefined) return undefined;
  if (known === undefined) return 'the other shards are not known yet';
  const names = new Set(known);
  const first = yield* collect(errands, name, names);
  if (typeof first === 'string') return first;
  const second = yield* collect(errands, name, names);
  if (typeof second === 'string') return second;
  const moving = second.find((other, i) => other.changes !== first[i]?.changes || other.giving?.isClosed === true);
  if (moving !== undefined) return `shard ${moving.name} is moving slots`;

  let lost = SlotSet.NONE;
  let rival: string | undefined;
  for (const other of second) {
    const shared = doubt.slots.common(SlotSet.ofText(other.owned));
    const { sinceMs = Infinity, slots = '' } = other.doubt ?? {};
    const isOlder = sinceMs < doubt.sinceMs || (sinceMs === doubt.sinceMs && other.name > name);
    const kept = isOlder ? shared.common(SlotSet.ofText(slots)) : SlotSet.NONE;
    if (!kept.isEmpty) rival = other.name;
    lost = lost.with(shared.without(kept));
  }
  if (lost.isEmpty && rival !== undefined) return `shard ${rival} has yet to give up its older copy of some slots`;
  yield* errands.log('SETTLE', changes, lost.text);
  return undefined;
}

/** Asks each shard in `names`, to which it adds those that others have given slots to. Returns errors as text. */
function* collect(errands: Errands, own: string, names: Set<string>): Job<OwnershipRecord[] | string> {
  const records: OwnershipRecord[] = [];
  for (const name of names) {
    const reply = yield* errands.ask(name, ['SLOTS']);
    const record = parseOwnership(reply);
    if (record?.name !== name) return `shard ${name} does not answer: ${reply.slice(0, 200)}`;
    records.push(record);
    if (names.size === records.length) addReceivers(records, own, names);
  }
  return records;
}

/** Adds the last receivers of slots that no answer has, since the list of names may lack a shard. */
function addReceivers(records: readonly OwnershipRecord[], own: string, names: Set<string>): void {
  const owned = records.reduce((all, record) => all.with(SlotSet.ofText(record.owned)), SlotSet.NONE);
  for (const { to, slots } of records.flatMap(({ given }) => given))
    if (to !== own && !SlotSet.ofText(slots).without(owned).isEmpty) names.add(to);
}
