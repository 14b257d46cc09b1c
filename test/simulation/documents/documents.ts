// Adds documents and searches to a run of one or several clusters. It draws from random streams of its own.
//
// Once the faults stop, every node must answer searches on both indexes, and all clusters have the same definitions.
import { Prng } from '../../../src/base/prng.ts';
import { start as startSearch } from '../../../src/features/search/server/service.ts';
import type { StartService } from '../../../src/server/host.ts';
import { SERVICES } from '../../lib/features.ts';
import type { World } from '../clusters/caller.ts';
import type { ClusterPart, RunOptions } from '../simulator.ts';
import { SearchChecker } from './checker.ts';
import { type DocumentWorld, Searcher, Writer } from './clients.ts';

type ClusterHooks = Omit<ClusterPart, 'scheduler' | 'trace'>;

/** A field with more vectors gets cells. */
const EXACT_VECTORS_MAX = 3;

export class Documents implements DocumentWorld {
  readonly checker = new SearchChecker();
  readonly hasShards: boolean;
  readonly keyCount: number;
  readonly #world: World;
  readonly #seed: number;
  readonly #prng: Prng;
  readonly #clients: Array<Writer | Searcher> = [];

  constructor(world: World, { seed, shards = false }: RunOptions) {
    this.#world = world;
    this.#seed = seed;
    this.#prng = new Prng(seed, 60);
    this.hasShards = shards;
    this.keyCount = this.#prng.pick([2, 6, 12]);
  }

  get scheduler(): World['scheduler'] {
    return this.#world.scheduler;
  }

  get clusters(): World['clusters'] {
    return this.#world.clusters;
  }

  get isCalm(): boolean {
    return this.#world.isCalm;
  }

  trace(text: string): void {
    this.#world.trace(text);
  }

  /** Shows a cluster's log to the checker, and makes its slices so short that writes come between them. */
  watched(name: string, part: ClusterHooks): ClusterHooks {
    return {
      ...part,
      committed: (entry) => {
        this.checker.committed(name, entry, this.scheduler.nowMs);
        part.committed(entry);
      },
      serverOptions: (life) => {
        const options = part.serverOptions(life);
        const unitsPerMs = this.#prng.pick([10, 40, 200]);
        const slicing: StartService = (server) => startSearch(server, unitsPerMs, EXACT_VECTORS_MAX);
        const services = (options.services ?? SERVICES).map((start) => (start === startSearch ? slicing : start));
        return { ...options, services };
      },
    };
  }

  #add<Client extends Writer | Searcher>(Kind: new (world: this, name: string, prng: Prng) => Client): Client {
    const { length } = this.#clients;
    const client = new Kind(this, `d${length}`, new Prng(this.#seed, 200 + length));
    this.#clients.push(client);
    return client;
  }

  start(): void {
    const [thinkMs, gapMs] = [this.#prng.between(3, 20), this.#prng.between(200, 2000)];
    for (let i = 0; i < 3; i++) {
      const [writer, searcher] = [this.#add(Writer), this.#add(Searcher)];
      writer.start(writer.write(thinkMs));
      searcher.start(searcher.search(thinkMs));
    }
    const definer = this.#add(Writer);
    definer.start(definer.redefine(gapMs));
    const setter = this.#add(Writer);
    setter.start(setter.approximate(gapMs));
  }

  get isIdle(): boolean {
    return this.#clients.every(({ isBusy }) => !isBusy);
  }

  /** `until` runs the simulation until a condition holds. */
  finish(until: (what: string, condition: () => boolean) => void): void {
    until('the clients of documents have their answers', () => this.isIdle);
    const [definer, searcher] = [this.#add(Writer), this.#add(Searcher)];
    searcher.start(searcher.searchEverywhere());
    until('every node answers searches', () => {
      // A drop whose client gave up may take effect only now.
      if (!definer.isBusy && searcher.isBusy) definer.start(definer.define());
      return this.isIdle;
    });
    const definitionsOf = (name: string): string => [...this.checker.logOf(name).now.definitions].sort().join();
    until('the definitions are equal', () => new Set(Array.from(this.clusters.keys(), definitionsOf)).size === 1);
  }
}
