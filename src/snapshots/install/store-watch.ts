// Watches the calls that one search for a snapshot makes to the object store. A call to a frozen mount never returns,
// and cannot be cancelled, so the search must be able to notice the silence and to leave the call behind.
import type { Clock, Timer } from '../../base/interfaces/clock.ts';

/** Time after which the store counts as silent, and the interval of further notices. */
const SILENCE_MS = 3000;

export class StoreWatch {
  readonly #clock: Clock;
  readonly #onSilence: () => boolean;
  /** Functions that reject the calls under way, and whether each call has been silent. */
  readonly #waiting = new Map<(error: Error) => void, boolean>();
  #interruption: Error | undefined;

  /** `onSilence` returns true if it wants another notice should the silence last. */
  constructor(clock: Clock, onSilence: () => boolean = () => false) {
    this.#clock = clock;
    this.#onSilence = onSilence;
  }

  get isInterrupted(): boolean {
    return this.#interruption !== undefined;
  }

  /** True while a call for which `onSilence` was called has no answer. */
  get isSilent(): boolean {
    return [...this.#waiting.values()].includes(true);
  }

  /** Makes the calls under way, and all later ones, fail with this error. */
  interrupt(error: Error): void {
    this.#interruption = error;
    for (const reject of this.#waiting.keys()) reject(error);
  }

  throwIfInterrupted(): void {
    if (this.#interruption !== undefined) throw this.#interruption;
  }

  async call<Result>(begin: () => Promise<Result>): Promise<Result> {
    this.throwIfInterrupted();
    let timer: Timer | undefined;
    let fail: (error: Error) => void = () => {};
    const notice = (): void => {
      timer = this.#clock.after(SILENCE_MS, () => {
        this.#waiting.set(fail, true);
        if (this.#onSilence()) notice();
      });
    };
    notice();
    try {
      // Promise.race with one promise for the interruption would keep every chunk until the search ends.
      return await new Promise<Result>((resolve, reject) => {
        this.#waiting.set((fail = reject), false);
        begin().then(resolve, reject);
      });
    } finally {
      this.#waiting.delete(fail);
      timer?.cancel();
    }
  }

  /** Watches the wait for each chunk. */
  async *chunks(source: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      for (let next; (next = await this.call(() => source.next())).done !== true;) yield next.value;
    } finally {
      // The source closes only once its pending read has ended, and an error of closing changes nothing.
      source.return(undefined).catch(() => {});
    }
  }
}
