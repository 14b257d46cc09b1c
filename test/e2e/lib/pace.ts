// Throttles a load while the test waits for something else. Clients that write as fast as they can would take the
// processor from a node that starts or a command that runs, and leave much more data to compare in the end.
import { pause } from './until.ts';

const BEAT_MS = 50;
/** Full speed lasts this long after a wait, so that the fault which follows it meets many writes in flight. */
const AFTERMATH_MS = 250;

export class Pace {
  #waits = 0;
  #fullUntilMs = 0;
  #beat: Promise<void> | undefined;

  /** Keeps the load at full speed until `wait` has settled. */
  async full<T>(wait: Promise<T>): Promise<T> {
    this.#waits++;
    try {
      return await wait;
    } finally {
      this.#waits--;
      this.#fullUntilMs = performance.now() + AFTERMATH_MS;
    }
  }

  /** Resolves when a client may take its next turn. Throttled clients all go on the same beat, and so share fsyncs. */
  async turn(): Promise<void> {
    if (this.#waits > 0 || performance.now() < this.#fullUntilMs) return;
    await (this.#beat ??= pause(BEAT_MS).then(() => (this.#beat = undefined)));
  }
}
