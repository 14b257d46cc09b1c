// Which cluster has each shard's name, and where this cluster stands among them: machine state.
// docs/protocols.md#the-roster-of-shards describes the rules.
//
// What must hold: without force, a line grows beyond a cluster only in that cluster's own log. That record is its fence,
// so no other shard can hear of a successor while the cluster still serves.
import { holderOf, holdersOf, type Line, lineOf, merged, NOBODY } from './lines.ts';
import type { Copy, Replacing, RosterRecord, Standing } from './record.ts';

export function standingIn({
  name,
  id,
  lines = [],
  copy,
}: RosterRecord & { readonly name: string }): Standing | undefined {
  if (copy !== undefined) return 'copy';
  const holder = holderOf(lines, name);
  return holder === undefined || holder === id ? undefined : holder === NOBODY ? 'removed' : 'replaced';
}

/** Returns the shards that must be asked before a slot opens. */
export const presentIn = ({ absent = [], lines = [] }: RosterRecord): string[] =>
  holdersOf(lines).flatMap(({ name }) => (absent.includes(name) ? [] : name));

export class Roster {
  /** Id of this cluster; undefined until its leader has logged it. */
  id: string | undefined;
  lines: readonly Line[] = [];
  /** Shards without slots that have long been silent. They are not waited for. Each shard keeps its own list. */
  absent: readonly string[] = [];
  /** This cluster must hear of the other shards before it adds itself to a line. */
  isNew = false;
  copy: Copy | undefined;
  replacing: Replacing | undefined;

  holderOf(name: string): string | undefined {
    return holderOf(this.lines, name);
  }

  /** Returns why this cluster may not act as the shard `name`, or undefined. */
  standing(name: string): Standing | undefined {
    return standingIn({ name, id: this.id, lines: this.lines, copy: this.copy });
  }

  /** Returns the line of `name` with one more holder. */
  continued(name: string, id: string): Line {
    return { name, ids: [...(lineOf(this.lines, name)?.ids ?? []), id] };
  }

  /** Takes the lines that are news. `own`: the name of this shard. */
  learn(own: string, lines: readonly Line[]): void {
    const before = this.lines;
    this.lines = merged(before, lines);
    if (this.isNew && (this.holderOf(own) ?? NOBODY) === NOBODY)
      this.lines = merged(this.lines, [this.continued(own, this.id!)]);
    this.absent = this.absent.filter((name) => lineOf(before, name) === lineOf(this.lines, name));
    const holder = this.holderOf(own);
    if (holder === this.id) [this.isNew, this.copy] = [false, undefined];
    // An order names the cluster that it replaces, and is void for any other.
    if (holder !== holderOf(before, own) && holder !== this.replacing?.id) this.replacing = undefined;
  }

  /** Begins a new set of shards, which has nothing to do with the one that the backups are of. */
  regroup(lines: readonly Line[]): void {
    this.lines = merged([], lines);
    [this.absent, this.copy, this.isNew] = [[], undefined, false];
  }

  setAbsent(name: string, isAbsent: boolean): void {
    this.absent = [...this.absent.filter((other) => other !== name), ...(isAbsent ? [name] : [])];
  }

  restored({ names, of }: Copy): void {
    [this.id, this.isNew, this.replacing] = [undefined, false, undefined];
    this.copy = { names, of };
  }

  /** Leaves out empty fields, so that a state without a roster keeps the digest that older releases give it. */
  get record(): RosterRecord {
    const { id, lines, absent, isNew, copy, replacing } = this;
    return {
      id,
      lines: lines.length === 0 ? undefined : lines,
      absent: absent.length === 0 ? undefined : absent,
      isNew: isNew || undefined,
      copy,
      replacing,
    };
  }

  restore({ id, lines = [], absent = [], isNew = false, copy, replacing }: RosterRecord): void {
    Object.assign(this, { id, lines, absent, isNew, copy, replacing });
  }
}
