// Limits the time for clients' input in one turn of the event loop, apply not included: many busy clients, or code not
// yet compiled, would hold up everyone else for tens of milliseconds. Owns the turn's time and the postponed sessions.
//
// What must hold:
// - Postponed sessions continue by themselves, once per round, in order. A round of thousands takes several turns,
//   between which the sockets are polled.
// - Short requests do not wait for the round. They go first, in order, and leave it at least half of each turn.
import type { Clock } from '../../base/interfaces/clock.ts';

/** Time for input. It may be used twice between two polls of the sockets: for new input, and for input left before. */
const TURN_MS = 4;

export class InputScheduler<Input> {
  readonly #clock: Clock;
  readonly #run: (input: Input) => void;
  readonly #flush: () => void;
  #isOpen = false;
  #untilMs = 0;
  /** Inputs that are still to run in the present round, the next one last, and those that wait for the next round. */
  #round: Input[] = [];
  #left: Input[] = [];
  #short: Input[] = [];
  #isScheduled = false;

  /** `run` continues with an input; `flush` sends a turn's replies. */
  constructor(clock: Clock, run: (input: Input) => void, flush: () => void) {
    this.#clock = clock;
    this.#run = run;
    this.#flush = flush;
  }

  /**
   * Starts the turn's time. All replies leave at its end: a write that wakes a sleeping peer costs more than the write
   * itself, and the first of many wakes a client that has all its connections open.
   */
  open(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.#untilMs = this.#clock.monotonicMs() + TURN_MS;
    this.#clock.endOfTurn(this.#end);
  }

  readonly #end = (): void => {
    this.#isOpen = false;
    this.#flush();
  };

  isOver(nowMs: number): boolean {
    return nowMs >= this.#untilMs;
  }

  /** Postpones an input until after the other sockets' input. `isShort`: it is a short request that has just come. */
  leave(input: Input, isShort: boolean): void {
    (isShort ? this.#short : this.#left).push(input);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.endOfTurn(this.#goOn);
  }

  readonly #goOn = (): void => {
    this.#isScheduled = false;
    const startMs = this.#clock.monotonicMs();
    const endMs = startMs + TURN_MS;
    // Only a round's first turn has time to spare. If each input could use up a turn, a round would take seconds.
    this.#untilMs = this.#round.length === 0 ? endMs : -Infinity;
    if (this.#round.length === 0) [this.#round, this.#left] = [this.#left.reverse(), this.#round];
    this.#runShort(this.#round.length === 0 ? endMs : startMs + TURN_MS / 2);
    while (this.#round.length > 0) {
      this.#run(this.#round.pop()!);
      if (this.#clock.monotonicMs() >= endMs) break;
    }
    if (this.#round.length + this.#left.length + this.#short.length > 0) this.#schedule();
    this.#flush();
  };

  #runShort(endMs: number): void {
    let count = 0;
    while (count < this.#short.length) {
      this.#run(this.#short[count++]!);
      if (this.#clock.monotonicMs() >= endMs) break;
    }
    this.#short.splice(0, count);
  }
}
