// Process of a snapshotter in a seeded run (faulty-cluster.ts): the real Snapshotter, behind a clock, a store and
// connections that are slow, fail, and go silent when the process is killed.
import { OperationalError } from '../../src/base/errors.ts';
import type { Clock } from '../../src/base/interfaces/clock.ts';
import type { FeedBatch, LogFeed } from '../../src/base/interfaces/log-feed.ts';
import type { ByteSource, ObjectStore, PutOptions, PutResult } from '../../src/base/interfaces/object-store.ts';
import type { Publisher } from '../../src/base/interfaces/publisher.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { SnapshotNodes } from '../../src/snapshots/snapshotter/puller.ts';

/** Parts of the outside that can be unreachable for a while. */
export const PARTS = ['store', 'feed', 'leader', 'members'] as const;
type Part = (typeof PARTS)[number];

export interface Weather {
  readonly clock: Clock;
  readonly random: Prng;
  /** Chance that a request fails, before or after it has had its effect. */
  readonly failureChance: number;
  /** Chance that the bytes of a snapshot change on their way. */
  readonly damageChance: number;
  /** Longest usual time of a request. */
  readonly slowMs: number;
}

export class FaultyProcess {
  isKilled = false;
  /** Monotonic time until which this process does not reach each part. */
  readonly cutUntilMs: Record<Part, number> = { store: 0, feed: 0, leader: 0, members: 0 };
  readonly clock: Clock;
  readonly #weather: Weather;

  constructor(weather: Weather) {
    this.#weather = weather;
    const { clock } = weather;
    const after: Clock['after'] = (ms, callback) => clock.after(ms, () => void (this.isKilled || callback()));
    this.clock = {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      after,
      endOfTurn: (callback) => void after(0, callback),
    };
  }

  #delay(clock: Clock): Promise<void> {
    const { random, slowMs } = this.#weather;
    return new Promise((resolve) => clock.after(random.unit() * slowMs * (random.chance(0.02) ? 20 : 1), resolve));
  }

  #isCut(part: Part): boolean {
    return this.clock.monotonicMs() < this.cutUntilMs[part];
  }

  #mayFail(part: Part): void {
    if (this.#isCut(part) || this.#weather.random.chance(this.#weather.failureChance))
      throw new OperationalError(part === 'store' ? 'OBJECT_STORE_UNREACHABLE' : 'PEER', `no answer from the ${part}`);
  }

  /** Sends a request. A request that has left takes effect even if the process is killed meanwhile. */
  async #request<T>(part: Part, effect: () => Promise<T>): Promise<T> {
    await this.#delay(this.clock);
    this.#mayFail(part);
    await this.#delay(this.#weather.clock);
    const result = await effect().finally(() => this.#delay(this.clock));
    this.#mayFail(part);
    return result;
  }

  #mayDamage(bytes: Uint8Array): Uint8Array {
    const { random, damageChance } = this.#weather;
    if (bytes.length === 0 || !random.chance(damageChance)) return bytes;
    const damaged = Uint8Array.from(bytes);
    damaged[random.below(bytes.length)]! ^= 1;
    return damaged;
  }

  store(inner: ObjectStore): ObjectStore {
    const put = async (key: string, source: ByteSource, options?: PutOptions): Promise<PutResult> => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of source) chunks.push(Uint8Array.from(chunk));
      return this.#request('store', async () => {
        const result = await inner.put(key, chunks, options);
        if (key.endsWith('/data.rdb')) await inner.put(key, [this.#mayDamage(Buffer.concat(chunks))]);
        return result;
      });
    };
    return {
      location: inner.location,
      put,
      get: (key, options) => this.#request('store', () => inner.get(key, options)),
      head: (key) => this.#request('store', () => inner.head(key)),
      list: (prefix, options) => this.#request('store', () => inner.list(prefix, options)),
      delete: (key) => this.#request('store', () => inner.delete(key)),
      removeLeftovers: (olderThanMs) => this.#request('store', () => inner.removeLeftovers(olderThanMs)),
      close: () => undefined,
    };
  }

  publisher(inner: Publisher): Publisher {
    return {
      publish: (snapshot) => this.#request('leader', () => inner.publish(snapshot)),
      report: (progress) => this.#request('leader', () => inner.report(progress)),
    };
  }

  nodes(inner: SnapshotNodes): SnapshotNodes {
    const open: SnapshotNodes['open'] = (name) => {
      const reader = inner.open(name);
      return {
        ...reader,
        read: async (request) => {
          const chunk = await this.#request('members', () => reader.read(request));
          return request.part === 'manifest' ? chunk : { ...chunk, bytes: this.#mayDamage(chunk.bytes) };
        },
      };
    };
    return { ...inner, open };
  }

  /** A feed never fails for a lost member: it waits for another one. */
  feed(inner: LogFeed): LogFeed {
    return {
      ...inner,
      entries: (from) => this.#delayed(inner.entries(from)),
      status: () => (this.#isCut('feed') ? undefined : inner.status()),
    };
  }

  async *#delayed(batches: AsyncIterable<FeedBatch>): AsyncGenerator<FeedBatch> {
    for await (const batch of batches) {
      do await this.#delay(this.clock);
      while (this.#isCut('feed'));
      yield batch;
    }
  }
}
