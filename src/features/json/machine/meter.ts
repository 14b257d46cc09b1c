// Counts the work on documents, in ticks of about 6 ns. Every loop over a document or an argument spends here, so that
// no record can take so long that it ends the nodes.
import { JsonError, JsonErrors } from './errors.ts';

/** Ticks for a byte that is compared, for one that is printed or hashed, and for a value that is visited. */
export const Ticks = { compared: 1, text: 4, value: 16 } as const;

/** Prices that depend on the machine version. */
export interface Prices {
  /** Ticks for a byte that is copied, for one that is digested too, and for one that is parsed. */
  readonly copied: number;
  readonly digested: number;
  readonly parsed: number;
  /** Most members of an object whose names the parser compares in pairs, which is cheaper than a table. */
  readonly pairedNamesMax: number;
}

export const PRICES: Prices = { copied: 1 / 32, digested: 0.5, parsed: 1, pairedNamesMax: 8 };
/** Prices of the old behaviour `dearJsonBytes`. */
export const OLDER_PRICES: Prices = { copied: 1, digested: 1, parsed: 4, pairedNamesMax: 0 };

/** Ticks that are paid together. */
const BATCH_TICKS = 4096;

export class Meter {
  readonly prices: Prices;
  readonly #pay: (ticks: number) => boolean;
  #ticks = 0;

  /** `pay` returns false once the budget is overdrawn. */
  constructor(pay: (ticks: number) => boolean, prices = PRICES) {
    this.prices = prices;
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
