// Other nodes' answers to the PUBSUB commands of one transaction. EXEC cannot wait for other nodes while it runs, so
// they are asked just before. This node's own subscribers are counted when the command runs.
import type { PubSubApi, CountsOrError, SubscriptionQuery } from '../../commands/api.ts';

const keyOf = ({ kind, names, glob }: SubscriptionQuery): string => JSON.stringify([kind, names, glob]);

export class QueuedCounts {
  readonly #answers = new Map<string, CountsOrError>();
  readonly #asked: number;

  /** Calls `done` when all answers are there, possibly at once. */
  constructor(pubsub: PubSubApi, queries: readonly SubscriptionQuery[], done: () => void) {
    const distinct = new Map(queries.map((query) => [keyOf(query), query]));
    this.#asked = distinct.size;
    for (const [key, query] of distinct)
      pubsub.countOthers(query, (counts) => {
        this.#answers.set(key, counts);
        if (this.isComplete) done();
      });
  }

  get isComplete(): boolean {
    return this.#answers.size === this.#asked;
  }

  of(query: SubscriptionQuery): CountsOrError | undefined {
    return this.#answers.get(keyOf(query));
  }
}
