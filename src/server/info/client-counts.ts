// Running counts of this node's connections, for INFO. They describe the present, so CONFIG RESETSTAT keeps them.

/** Figures that only a walk over all connections and waiters finds. */
export interface ClientCensus {
  readonly takenMs: number;
  /** Largest buffers of the open connections. */
  readonly maxInputBuffer: number;
  readonly maxOutputBuffer: number;
  /** Memory of all connections. */
  readonly bytes: number;
  /** Clients that have sent something lately. */
  readonly active: number;
  readonly blockingKeys: number;
  /** Keys whose deletion ends a wait (XREADGROUP). */
  readonly groupBlockingKeys: number;
}

export class ClientCounts {
  /** Connections by the number of their I/O thread; 0: the engine thread. */
  readonly #byThread: number[] = [];
  /** Number of connections that watch each key. */
  readonly #watchersByKey = new Map<string, number>();
  /** Connections that watch a key. */
  watching = 0;
  /** Last census, which client-figures.ts takes and reuses. */
  census: ClientCensus | undefined;

  /** Counts a connection that has opened (1) or closed (-1). */
  add(thread: number, change: 1 | -1): void {
    this.#byThread[thread] = this.ofThread(thread) + change;
  }

  ofThread(thread: number): number {
    return this.#byThread[thread] ?? 0;
  }

  get watchedKeys(): number {
    return this.#watchersByKey.size;
  }

  /** Counts a key that a connection has begun to watch. `isFirst`: it watched none before. */
  watched(name: string, isFirst: boolean): void {
    if (isFirst) this.watching++;
    this.#watchersByKey.set(name, (this.#watchersByKey.get(name) ?? 0) + 1);
  }

  /** Takes back all keys of a connection that has watched some. */
  unwatched(names: Iterable<string>): void {
    this.watching--;
    for (const name of names) {
      const watchers = this.#watchersByKey.get(name)! - 1;
      if (watchers === 0) this.#watchersByKey.delete(name);
      else this.#watchersByKey.set(name, watchers);
    }
  }
}
