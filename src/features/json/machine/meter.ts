// Counts the work on documents, in ticks of about 6 ns. Every loop over a document or an argument spends here, so that
// no record can take so long that it ends the nodes.
import { JsonError, JsonErrors } from './errors.ts';

/** Ticks for a byte that is copied and digested, for one that is parsed or printed, and for a value that is visited. */
export const Ticks = { copied: 1, text: 4, value: 16 } as const;

/** Ticks that are paid together. */
const BATCH_TICKS = 4096;

export class Meter {
  readonly #pay: (ticks: number) => boolean;
  #ticks = 0;

  /** `pay` returns false once the budget is overdrawn. */
  constructor(pay: (ticks: number) => boolean) {
    this.#pay = pay;
  }

  /** Throws if the budget is overdrawn. */
  spend(ticks: number): void {
    this.#ticks += ticks;
    if (this.#ticks >= BATCH_TICKS && !this.settle()) throw new JsonError(JsonErrors.tooMuchWork);
  }

  /** Pays what is owed. Returns false if the budget is overdrawn. */
  settle(): boolean {
    const ticks = this.#ticks;
    this.#ticks = 0;
    return this.#pay(ticks);
  }
}

/** For work that is linear in one document or one text. */
export const UNMETERED = new Meter(() => true);
