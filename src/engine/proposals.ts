// Entries that this node has proposed as leader, with their bytes for apply, until they are applied or known to be
// lost. What must hold: an entry that may still be committed stays here until it is applied, even if its clients have
// been told UNCERTAIN.
import { must } from '../base/assert.ts';
import { entryRecordCount } from '../base/entry.ts';

export interface Proposal {
  readonly id: number;
  /** Entry as built, with an unsealed header, for apply once it is committed. */
  readonly entry: Uint8Array;
  /** Monotonic time at which the entry's batch opened. */
  readonly openedMs: number;
  readonly proposedMs: number;
  /** Term and index in the log; 0 until consensus tells them, when the entry may be lost. */
  term: number;
  index: number;
  /** Time at which the entry's clients are told UNCERTAIN; Infinity once they have been. */
  deadlineMs: number;
}

export class Proposals {
  readonly #byId = new Map<number, Proposal>();
  readonly #byIndex = new Map<number, Proposal>();
  /** Bytes of entries under way that clients wait for. */
  bytes = 0;
  /** Number of records in these entries. */
  records = 0;
  /** Entries whose clients were told UNCERTAIN and that may still be committed. */
  #givenUp = 0;

  get size(): number {
    return this.#byId.size;
  }

  /** True when clients have waited in vain for a proposal, so that nothing seems to get into the log. */
  get areStuck(): boolean {
    return this.#givenUp > 0;
  }

  add(id: number, entry: Uint8Array, openedMs: number, proposedMs: number, deadlineMs: number): void {
    this.#byId.set(id, { id, entry, openedMs, proposedMs, term: 0, index: 0, deadlineMs });
    this.bytes += entry.length;
    this.records += entryRecordCount(entry);
  }

  /** Records a proposal's place in our log. Returns our proposal of an earlier term that had that place and is lost. */
  appended(id: number, term: number, index: number): Proposal | undefined {
    const proposal = must(this.#byId.get(id), 'an appended proposal must be known');
    proposal.term = term;
    proposal.index = index;
    const before = this.#byIndex.get(index);
    if (before !== undefined) this.drop(before);
    this.#byIndex.set(index, proposal);
    return before;
  }

  /** Removes and returns a proposal that the log did not take. */
  refused(id: number): Proposal {
    const proposal = must(this.#byId.get(id), 'a refused proposal must be known');
    this.drop(proposal);
    return proposal;
  }

  /** Removes and returns a committed proposal. */
  take(id: number): Proposal {
    const proposal = must(this.#byId.get(id), 'a committed proposal must be known');
    this.drop(proposal);
    return proposal;
  }

  entry(id: number): Uint8Array {
    return must(this.#byId.get(id), 'a committed proposal must be known').entry;
  }

  at(index: number): Proposal | undefined {
    return this.#byIndex.get(index);
  }

  drop(proposal: Proposal): void {
    this.#byId.delete(proposal.id);
    if (this.#byIndex.get(proposal.index) === proposal) this.#byIndex.delete(proposal.index);
    if (proposal.deadlineMs === Infinity) this.#givenUp--;
    else this.#answered(proposal);
  }

  #answered({ entry }: Proposal): void {
    this.bytes -= entry.length;
    this.records -= entryRecordCount(entry);
  }

  /** Lets clients wait no longer than until `atMs`, after a loss of leadership. */
  limitDeadlines(atMs: number): void {
    for (const proposal of this.#byId.values()) {
      if (proposal.deadlineMs !== Infinity) proposal.deadlineMs = Math.min(proposal.deadlineMs, atMs);
    }
  }

  /** Returns proposals whose clients have waited long enough. They stay here, as the entry may still be committed. */
  late(nowMs: number): Proposal[] {
    const late = [...this.#byId.values()].filter(({ deadlineMs }) => deadlineMs !== Infinity && deadlineMs <= nowMs);
    for (const proposal of late) {
      proposal.deadlineMs = Infinity;
      this.#answered(proposal);
      this.#givenUp++;
    }
    return late;
  }

  /** Removes and returns proposals up to `index`: a snapshot stands for these entries, or for others in their place. */
  takeUpTo(index: number): Proposal[] {
    const passed = [...this.#byId.values()].filter((proposal) => proposal.term !== 0 && proposal.index <= index);
    for (const proposal of passed) this.drop(proposal);
    return passed;
  }

  /**
   * Removes and returns proposals of terms before `term`, an entry of which is applied: they can't be in the log after
   * it.
   */
  takeBefore(term: number): Proposal[] {
    const lost = [...this.#byId.values()].filter((proposal) => proposal.term !== 0 && proposal.term < term);
    for (const proposal of lost) this.drop(proposal);
    return lost;
  }
}
