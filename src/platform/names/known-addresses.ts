// Keeps the last good addresses of each name for one thread, so that its dials go on while the resolver is slow or
// down.
//
// What must hold:
// - Every call begins a look-up, or joins the one under way. So a changed address is found by the next dial.
// - The last good addresses stand in only if that look-up is late, or fails without saying that the name is gone.
// - An answer is kept even if all its callers have given up.
// - The addresses of a name that is gone are forgotten, since another machine may get them.
import type { LookupAddress } from 'node:dns';
import type { Clock } from '../../base/interfaces/clock.ts';
import { forgetOldest, keyOf, type Answer, type Query, type Resolve } from './query.ts';

/**
 * Time after which a look-up is late. It must stay well below the time limit of every dial, or a name that resolves
 * slowly would never be reached.
 */
export const PATIENCE_MS = 200;

interface Known {
  readonly addresses: readonly LookupAddress[];
  /** True if the latest look-up has failed. */
  readonly isStale: boolean;
}

/** Look-up under way, with the results for the two methods of the same names. */
interface Lookup {
  readonly current: Promise<Answer>;
  readonly currentOrLast: Promise<Answer>;
}

const isOutage = (answer: Answer): boolean => 'failure' in answer && answer.failure.code !== 'ENOTFOUND';

export class KnownAddresses {
  readonly #resolve: Resolve;
  readonly #clock: Pick<Clock, 'after'>;
  /** Addresses by their query's key, with the least recently answered first. */
  readonly #known = new Map<string, Known>();
  readonly #lookups = new Map<string, Lookup>();

  constructor(resolve: Resolve, clock: Pick<Clock, 'after'>) {
    this.#resolve = resolve;
    this.#clock = clock;
  }

  /** Returns the resolver's answer, however long it takes. */
  readonly current: Resolve = (query) => this.#lookupOf(query).current;

  /** Returns the resolver's answer, or the last good one in its place. */
  readonly currentOrLast: Resolve = (query) => this.#lookupOf(query).currentOrLast;

  /** Returns true if the last good addresses stand in for a look-up that has failed. */
  isStale(query: Query): boolean {
    return this.#known.get(keyOf(query))?.isStale === true;
  }

  #lookupOf(query: Query): Lookup {
    const key = keyOf(query);
    const underWay = this.#lookups.get(key);
    if (underWay !== undefined) return underWay;
    const last = this.#known.get(key)?.addresses;
    const current = this.#resolve(query).then((answer) => {
      this.#lookups.delete(key);
      this.#known.delete(key);
      if ('addresses' in answer) this.#known.set(key, { addresses: answer.addresses, isStale: false });
      else if (last !== undefined && isOutage(answer)) this.#known.set(key, { addresses: last, isStale: true });
      forgetOldest(this.#known);
      return answer;
    });
    const lookup = {
      current,
      currentOrLast: last === undefined ? current : this.#orLast(current, { addresses: last }),
    };
    this.#lookups.set(key, lookup);
    return lookup;
  }

  #orLast(current: Promise<Answer>, last: Answer): Promise<Answer> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(PATIENCE_MS, () => resolve(last));
      void current.then((answer) => {
        timer.cancel();
        resolve(isOutage(answer) ? last : answer);
      });
    });
  }
}
