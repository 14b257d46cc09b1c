// Decides whether restored copies may go on as a set of shards of their own, without an operator's command.
//
// What must hold: they do so only if every shard has a copy among them, and no cluster answers that still serves as one
// of the shards.
import type { SlotSet } from '../../../../base/slot-set.ts';
import { holderOf, type Line } from '../../machine/lines.ts';
import { ownedByAny, type OwnershipRecord, receiversBeyond } from '../../machine/record.ts';
import { presentIn, standingIn } from '../../machine/roster.ts';

/** Knowledge that a copy has of other clusters. */
export interface Surroundings {
  /** States of the clusters that answer, and of those among them that descend from the same shards as the copy. */
  readonly all: readonly OwnershipRecord[];
  readonly related: readonly OwnershipRecord[];
  /** True if a shard that the copies descend from may still run. */
  readonly mayAnyRun: boolean;
  /** Names of known clusters that do not answer, and are not on the copy's roster. */
  readonly later: readonly string[];
}

/** Returns the lines of the new set, or why there is none yet. */
export function regrouped(
  own: OwnershipRecord,
  { all, related, mayAnyRun, later }: Surroundings,
): readonly Line[] | string {
  const first = all.find(({ lines = [] }) => holderOf(lines, own.name) === own.id);
  if (first !== undefined) return first.lines!;
  if (mayAnyRun || related.some((record) => standingIn(record) === undefined)) return 'the original shards still run';
  const copies = [own, ...related.filter(({ copy, id }) => copy !== undefined && id !== undefined)];
  const twice = copies.find(({ name }, i) => copies.findIndex((other) => other.name === name) !== i);
  if (twice !== undefined) return `there are two copies of shard ${twice.name}`;
  const ordered = copies.find(({ replacing }) => replacing !== undefined);
  if (ordered !== undefined) return `the copy of shard ${ordered.name} is replacing its original`;
  const kept = ownedByAny(copies);
  const missing = copies
    .flatMap((copy) => namesKnownTo(copy, kept))
    .concat(later)
    .find((name) => !copies.some((copy) => copy.name === name));
  if (missing !== undefined) return `neither shard ${missing} nor a copy of it answers`;
  return copies.map(({ name, id }) => ({ name, ids: [id!] }));
}

/** Returns the shards that there were at the moment of a copy. `kept`: the slots that any of the copies has. */
function namesKnownTo(record: OwnershipRecord, kept: SlotSet): readonly string[] {
  const { copy, lines } = record;
  if (copy?.names !== undefined) return copy.names;
  if (lines !== undefined) return presentIn(record);
  // A backup from before there were rosters names only the shards that it gave slots to.
  return receiversBeyond(record, kept);
}
