// Engine's proposals that are in the log and not yet committed, with the times for INFO.
//
// What must hold:
// - [place-before-loss] The engine is notified of the place of each before it may be lost, or that it is committed.
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { Entry } from '../raft/types.ts';

export interface OwnProposal {
  readonly term: number;
  readonly id: number;
  /** Monotonic time at which consensus accepted the proposal. */
  readonly takenMs: number;
  /** Monotonic time at which it was on this node's disk; Infinity until then. */
  persistedMs: number;
  /** True once the engine knows the proposal's place in the log. */
  isNotified: boolean;
}

export class ProposalIndex {
  readonly #link: ConsensusLink;
  readonly #byIndex = new Map<number, OwnProposal>();

  constructor(link: ConsensusLink) {
    this.#link = link;
  }

  get isEmpty(): boolean {
    return this.#byIndex.size === 0;
  }

  add(index: number, term: number, id: number, takenMs: number): void {
    this.#byIndex.set(index, { term, id, takenMs, persistedMs: Infinity, isNotified: false });
  }

  persisted(entries: readonly Entry[], nowMs: number): void {
    for (const entry of entries) {
      const own = this.#byIndex.get(entry.index);
      if (own !== undefined) own.persistedMs = nowMs;
    }
  }

  /** Removes and returns the proposal behind this committed entry, if there is one. */
  committed(entry: Entry): OwnProposal | undefined {
    const own = this.#byIndex.get(entry.index);
    if (own === undefined) return undefined;
    this.#byIndex.delete(entry.index);
    return own.term === entry.term ? own : undefined;
  }

  /** Forgets proposals up to `index`: the engine will see these entries only in a snapshot. */
  forget(index: number): void {
    for (const at of [...this.#byIndex.keys()]) if (at <= index) this.#byIndex.delete(at);
  }

  /** Tells the engine where its proposals are in the log. Needed only when they may be lost. */
  notifyPlaces(): void {
    for (const [index, own] of this.#byIndex) {
      if (own.isNotified) continue;
      own.isNotified = true;
      this.#link.send({ type: 'appended', id: own.id, term: own.term, index });
    }
  }
}
