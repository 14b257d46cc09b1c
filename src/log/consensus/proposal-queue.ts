// Engine's proposals on their way into the log. While leadership is handed over, or too much is uncommitted, the core
// accepts none: they wait here, in order.
//
// What must hold:
// - [refused-is-unlogged] A proposal is refused only if it can never be in the log of its term. It may hold records
//   forwarded by peers, which take them for lost only once another term has begun; a failed handover begins none.
import type { ConsensusLink, EngineMessage } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { ProposalIndex } from './proposal-index.ts';

type Proposal = Extract<EngineMessage, { type: 'propose' }>;

export class ProposalQueue {
  readonly #raft: Pick<RaftNode, 'propose' | 'term'>;
  readonly #link: Pick<ConsensusLink, 'send'>;
  readonly #taken: Pick<ProposalIndex, 'add'>;
  readonly #waiting: Proposal[] = [];

  constructor(
    raft: Pick<RaftNode, 'propose' | 'term'>,
    link: Pick<ConsensusLink, 'send'>,
    taken: Pick<ProposalIndex, 'add'>,
  ) {
    this.#raft = raft;
    this.#link = link;
    this.#taken = taken;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(proposal: Proposal, nowMs: number): void {
    this.#waiting.push(proposal);
    this.proceed(nowMs);
  }

  /** Gives the core all proposals that it accepts now. */
  proceed(nowMs: number): void {
    while (this.#waiting.length > 0) {
      const [{ id, term, entry }] = this.#waiting as [Proposal];
      // A proposal for another term may hold records forwarded to that term's leader, which now count as lost.
      const result = this.#raft.term === term ? this.#raft.propose(entry, nowMs) : 'the term is over';
      if (typeof result === 'string') this.#link.send({ type: 'refused', id, reason: result });
      else if (result.ok) this.#taken.add(result.index, result.term, id, nowMs);
      else if (result.reason === 'not-leader') this.#link.send({ type: 'refused', id, reason: result.reason });
      else return;
      this.#waiting.shift();
    }
  }
}
