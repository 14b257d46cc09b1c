// Decides when each look-up of the process goes to the system's resolver.
//
// libuv runs two look-ups at a time for all threads together, and keeps the other half of its pool for files. A look-up
// cannot be cancelled. So a name that fails slowly, as that of a stopped container may, must not be able to take both
// places, or to fill the queue before them.
//
// What must hold:
// - Each query has at most one look-up, waiting or running. Later callers share its answer.
// - Names whose last look-up failed slowly take turns, so together they hold one place. All other names go to libuv at
//   once. That includes names that failed quickly: a member that is being created must not wait behind a dead one.
// - Only a name's first slow look-up can therefore take the second place, since nothing tells beforehand that it will
//   be slow. Once it has run for SLOW_FAILURE_MS, no slow name begins its turn beside it.
import type { Clock } from '../../base/interfaces/clock.ts';
import { forgetOldest, keyOf, NAMES_MAX, type Answer, type Query, type Resolve } from './query.ts';

/** Duration from which a failure is slow: the shortest time for which a resolver waits for a name server. */
export const SLOW_FAILURE_MS = 1000;

export class LookupQueue {
  readonly #system: Resolve;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Look-ups that wait or run, by their query's key. */
  readonly #pending = new Map<string, Promise<Answer>>();
  /** Look-ups that libuv has, each with the time at which it began. */
  readonly #running = new Map<Promise<Answer>, number>();
  /** Names whose last look-up failed slowly. */
  readonly #slow = new Set<string>();
  /** Look-up of a slow name that was queued last. The next one begins when it has ended. */
  #lastSlow: Promise<unknown> = Promise.resolve();

  constructor(system: Resolve, clock: Pick<Clock, 'monotonicMs'>) {
    this.#system = system;
    this.#clock = clock;
  }

  readonly resolve: Resolve = (query) => {
    const key = keyOf(query);
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending;
    if (this.#pending.size >= NAMES_MAX) {
      const message = `${query.name} was not looked up, because ${NAMES_MAX} other names wait for an answer`;
      return Promise.resolve({ failure: { code: 'EAI_AGAIN', message } });
    }
    const isSlow = this.#slow.has(query.name);
    const answer = isSlow ? this.#runInTurn(query, this.#lastSlow) : this.#run(query);
    if (isSlow) this.#lastSlow = answer;
    this.#pending.set(key, answer);
    return answer;
  };

  async #runInTurn(query: Query, before: Promise<unknown>): Promise<Answer> {
    await before;
    const nowMs = this.#clock.monotonicMs();
    await Promise.all([...this.#running].flatMap(([run, sinceMs]) => (nowMs - sinceMs >= SLOW_FAILURE_MS ? run : [])));
    return this.#run(query);
  }

  async #run(query: Query): Promise<Answer> {
    const startedMs = this.#clock.monotonicMs();
    const run = this.#system(query);
    this.#running.set(run, startedMs);
    const answer = await run;
    this.#running.delete(run);
    this.#pending.delete(keyOf(query));
    this.#slow.delete(query.name);
    if ('failure' in answer && this.#clock.monotonicMs() - startedMs >= SLOW_FAILURE_MS) this.#slow.add(query.name);
    forgetOldest(this.#slow);
    return answer;
  }
}
