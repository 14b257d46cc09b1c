// Limits the time for clients' input in one turn of the event loop, apply not included: many busy clients, or code not
// yet compiled, would hold up everyone else for tens of milliseconds. Owns the turn's time and the postponed sessions.
//
// What must hold: postponed sessions continue by themselves, once per turn, in order.
import type { Clock } from '../../base/interfaces/clock.ts';

/** Time for input. It may be used twice between two polls of the sockets: for new input, and for input left before. */
const TURN_MS = 4;

export class InputScheduler<Input> {
  readonly #clock: Clock;
  readonly #run: (input: Input) => void;
  readonly #flush: () => void;
  #isOpen = false;
  #untilMs = 0;
  #left: Input[] = [];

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

  /** Postpones an input until after the other sockets' input. */
  leave(input: Input): void {
    this.#left.push(input);
    if (this.#left.length === 1) this.#clock.endOfTurn(this.#goOn);
  }

  readonly #goOn = (): void => {
    const left = this.#left;
    this.#left = [];
    this.#untilMs = this.#clock.monotonicMs() + TURN_MS;
    for (const input of left) this.#run(input);
    this.#flush();
  };
}
