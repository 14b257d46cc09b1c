// Requests for a read index, on their way through the Raft core. Owns the timer that widens a narrow round.
//
// What must hold:
// - [read-answered-once] Each request is answered at most once.
// - [no-wait-for-one] No read waits for one silent follower for more than twice NARROW_ROUND_MS, while others could answer.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { ConsensusOptions } from './consensus-options.ts';

/** Time for a bare quorum to answer a round, before all members are asked. */
export const NARROW_ROUND_MS = 3;

/** Id of the engine's request, or a callback on this thread, which gets undefined if the request fails. */
type Requester = number | ((index: number | undefined) => void);

export class ReadRequests {
  readonly #raft: RaftNode;
  readonly #link: ConsensusLink;
  readonly #clock: Clock;
  /** Runs an input through the core, then everything that follows from it. */
  readonly #guard: (input: () => void) => void;
  readonly #logTimeMs: () => number;
  /** Requesters, by the core's contexts. */
  readonly #waiting = new Map<number, Requester>();
  #next = 1;
  /** Narrow round that was under way when the timer began; 0 while no timer runs. */
  #timedRound = 0;

  /** Creates the requests. `logTimeMs` returns the time for judging expiry if this node leads. */
  constructor(
    raft: RaftNode,
    { link, clock }: ConsensusOptions,
    guard: (input: () => void) => void,
    logTimeMs: () => number,
  ) {
    this.#clock = clock;
    this.#guard = guard;
    this.#raft = raft;
    this.#link = link;
    this.#logTimeMs = logTimeMs;
  }

  ask(requester: Requester, nowMs: number): void {
    const context = this.#next++;
    this.#waiting.set(context, requester);
    this.#raft.readIndex(context, nowMs);
  }

  /** Starts the timer if a narrow round is under way. One timer serves many rounds, since nearly all end long before it. */
  timeRound(): void {
    if (this.#timedRound !== 0) return;
    this.#timedRound = this.#raft.narrowRound;
    if (this.#timedRound !== 0) this.#clock.after(NARROW_ROUND_MS, this.#timeIsUp);
  }

  readonly #timeIsUp = (): void => {
    const isLate = this.#raft.narrowRound === this.#timedRound;
    this.#timedRound = 0;
    if (isLate) this.#guard(() => this.#raft.widenRound(this.#clock.monotonicMs()));
    else this.timeRound();
  };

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
