// Notes that sockets are not read because too much is on its way to the log, and calls back when that is over.

export class Backpressure {
  readonly #holds: () => boolean;
  readonly #onEnd: () => void;
  #noted = false;

  constructor(holds: () => boolean, onEnd: () => void) {
    this.#holds = holds;
    this.#onEnd = onEnd;
  }

  /** Records that sockets are no longer read because of it. */
  note(): void {
    this.#noted = true;
  }

  check(): void {
    if (!this.#noted || this.#holds()) return;
    this.#noted = false;
    this.#onEnd();
  }
}
