// Requests for a read index, on their way through the Raft core.
//
// What must hold:
// - [read-answered-once] Each request is answered at most once.
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';

/** Id of the engine's request, or a callback on this thread, which gets undefined if the request fails. */
type Requester = number | ((index: number | undefined) => void);

export class ReadRequests {
  readonly #raft: RaftNode;
  readonly #link: ConsensusLink;
  readonly #logTimeMs: () => number;
  /** Requesters, by the core's contexts. */
  readonly #waiting = new Map<number, Requester>();
  #next = 1;

  /** Creates the requests. `logTimeMs` returns the time for judging expiry if this node leads. */
  constructor(raft: RaftNode, link: ConsensusLink, logTimeMs: () => number) {
    this.#raft = raft;
    this.#link = link;
    this.#logTimeMs = logTimeMs;
  }

  ask(requester: Requester, nowMs: number): void {
    const context = this.#next++;
    this.#waiting.set(context, requester);
    this.#raft.readIndex(context, nowMs);
  }

  /** Answers a request. `timeMs` is the leader's log time; 0 when this node leads. */
  answer(context: number, index: number, timeMs: number): void {
    const requester = this.#take(context);
    if (typeof requester === 'function') requester(index);
    else if (requester !== undefined)
      this.#link.send({ type: 'read-state', id: requester, index, timeMs: timeMs === 0 ? this.#logTimeMs() : timeMs });
  }

  fail(context: number): void {
    const requester = this.#take(context);
    if (typeof requester === 'function') requester(undefined);
    else if (requester !== undefined) this.#link.send({ type: 'read-failed', id: requester });
  }

  #take(context: number): Requester | undefined {
    const requester = this.#waiting.get(context);
    this.#waiting.delete(context);
    return requester;
  }
}
