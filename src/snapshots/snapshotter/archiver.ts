// Archives the log: stores committed entries as segments, and returns them to readers, the newest segment from memory,
// others from the store.
//
// What must hold:
// - Segments follow one another without a gap: entry n + 1 is never stored before entry n.
// - While the store works, an entry waits hardly longer than the interval.
// - Memory is bounded even if the store fails: a segment being stored, one being filled, and the entry that closes it.
//   `add` makes the log's feed wait.
// - Storing a segment again is harmless: the same entries get the same name.
import { assert } from '../../base/assert.ts';
import { entryIndex, entryTimeMs } from '../../base/entry.ts';
import { HeldQueue } from '../../base/held-bytes.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { SEGMENT_TARGET_BYTES } from '../../base/limits.ts';
import { backoffMs } from '../archive/backoff.ts';
import { segmentKey } from '../archive/catalog.ts';
import { type ArchivedSegment, damageOf, openSegment } from '../archive/stored-segment.ts';
import { encodeSegment, segmentBytes } from '../format/archive-segments.ts';
import { isStoreTrouble, type ChangeSignal, type Retries } from './change-signal.ts';
import type { PolicyKeeper } from './policy-keeper.ts';

export interface ArchiverOptions {
  readonly clusterId: string;
  readonly store: ObjectStore;
  readonly signal: ChangeSignal;
  readonly retries: Retries;
  readonly logger: Logger;
  /** Longest time that an entry may wait before it is stored. */
  readonly intervalMs: number;
  /** Keys of damaged segments. Storing a segment again removes its key. */
  readonly damaged: Set<string>;
  readonly policy?: Pick<PolicyKeeper, 'awaitPolicyFor'> | undefined;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  /** Stored segments that are not applied yet, without a gap. */
  #segments: ArchivedSegment[];
  /** Newest stored segment. */
  last: ArchivedSegment | undefined;
  #lastIndex: number;
  #receivedIndex: number;
  readonly #filling = new HeldQueue<{ readonly bytes: Uint8Array }>();
  /** Entries of the segment that is being stored. */
  #storing: readonly Uint8Array[] = [];
  /** Monotonic clock at the arrival of the first entry in `#filling`. */
  #fillingSinceMs = 0;
  /** Monotonic clock at the arrival of the oldest entry not stored yet; undefined: all are. */
  #oldestMs: number | undefined;
  #lastPutMs = 0;
  #flushTo = 0;
  #newest: { readonly segment: ArchivedSegment; readonly entries: readonly Uint8Array[] } | undefined;

  /** `segments`: those stored behind entry `afterIndex`, without a gap. */
  constructor(options: ArchiverOptions, segments: readonly ArchivedSegment[], afterIndex: number) {
    this.#options = options;
    this.#segments = [...segments];
    this.last = segments.at(-1);
    this.#lastIndex = segments.at(-1)?.lastIndex ?? afterIndex;
    this.#receivedIndex = this.#lastIndex;
  }

  /** Index of the last stored entry. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Index of the last received entry. */
  get receivedIndex(): number {
    return this.#receivedIndex;
  }

  /** Entries that were received and are not stored yet. */
  get unstored(): Uint8Array[] {
    return this.#storing.concat(Array.from(this.#filling, ({ bytes }) => bytes));
  }

  get lagMs(): number {
    return this.#oldestMs === undefined ? 0 : Math.max(0, this.#nowMs - this.#oldestMs);
  }

  get #nowMs(): number {
    return this.#options.signal.clock.monotonicMs();
  }

  /** Takes the next entries, which must not change any more. Resolves once there is room for more. */
  async add(entries: readonly Uint8Array[]): Promise<void> {
    const { signal } = this.#options;
    for (const entry of entries) {
      while (this.#filling.heldBytes >= SEGMENT_TARGET_BYTES) await signal.wait();
      assert(
        entryIndex(entry) === this.#receivedIndex + 1,
        () => `entry ${entryIndex(entry)} does not follow ${this.#receivedIndex}`,
      );
      if (this.#filling.length === 0) this.#fillingSinceMs = this.#nowMs;
      this.#oldestMs ??= this.#nowMs;
      this.#filling.push({ bytes: entry });
      this.#receivedIndex++;
    }
    signal.fire();
  }

  /** Stores entries up to this index without waiting for the interval, also those still to come. */
  flush(toIndex: number): void {
    this.#flushTo = Math.max(this.#flushTo, toIndex);
    this.#options.signal.fire();
  }

  async run(): Promise<never> {
    const { signal } = this.#options;
    for (;;) {
      const waitMs = this.#waitMs();
      if (waitMs > 0) await signal.wait(waitMs);
      else await this.#storeSegment();
    }
  }

  #waitMs(): number {
    if (this.#filling.length === 0) return Infinity;
    if (this.#filling.heldBytes >= SEGMENT_TARGET_BYTES || this.#lastIndex < this.#flushTo) return 0;
    const { intervalMs } = this.#options;
    // Leave time for storing, too.
    const allowedMs = intervalMs - Math.min(intervalMs / 2, this.#lastPutMs);
    return this.#fillingSinceMs + allowedMs - this.#nowMs;
  }

  async #storeSegment(): Promise<void> {
    const { clusterId, store, retries, signal, logger, policy } = this.#options;
    const entries = (this.#storing = this.unstored);
    const sinceMs = this.#fillingSinceMs;
    this.#filling.truncate(0);
    signal.fire();
    const [firstIndex, lastIndex] = [this.#lastIndex + 1, this.#lastIndex + entries.length];
    const segment = { key: segmentKey(clusterId, firstIndex, lastIndex), firstIndex, lastIndex };
    const bytes = segmentBytes(entries);
    if (policy !== undefined) await policy.awaitPolicyFor(entries, signal);
    let begunMs = sinceMs;
    await retries.run(`archiving log entries ${firstIndex} to ${lastIndex}`, () => {
      begunMs = this.#nowMs;
      return store.put(segment.key, encodeSegment(clusterId, entries), { bytes });
    });
    this.#lastPutMs = this.#nowMs - begunMs;
    this.#options.damaged.delete(segment.key);
    this.#segments.push(segment);
    this.last = segment;
    this.#newest = { segment, entries };
    this.#storing = [];
    this.#lastIndex = lastIndex;
    this.#oldestMs = this.#filling.length === 0 ? undefined : this.#fillingSinceMs;
    logger.debug({ firstIndex, lastIndex, bytes, ms: Math.round(this.#lastPutMs) }, 'log archived');
    signal.fire();
  }

  /** Log time of the newest stored entry; undefined if only the store knows it. */
  get lastTimeMs(): number | undefined {
    const last = this.#newest?.entries.at(-1);
    return last === undefined ? undefined : entryTimeMs(last);
  }

  /** Yields stored entries from `from` to the end of its segment. Only the newest segment is whole in memory. */
  async *read(from: number): AsyncGenerator<Uint8Array> {
    const at = this.#segments.findIndex(({ lastIndex }) => lastIndex >= from);
    const segment = this.#segments[at];
    assert(
      segment !== undefined && segment.firstIndex <= from,
      () => `entry ${from} is in the archive, which ends at ${this.#lastIndex}`,
    );
    this.#segments.splice(0, at);
    if (this.#newest?.segment === segment) {
      yield* this.#newest.entries.slice(from - segment.firstIndex);
      return;
    }
    yield* this.#readStored(segment, from);
  }

  /** Opens the segment again if the store breaks off in the middle. */
  async *#readStored(segment: ArchivedSegment, from: number): AsyncGenerator<Uint8Array> {
    const { store, retries, signal } = this.#options;
    let next = from;
    for (let failures = 1; next <= segment.lastIndex; failures++) {
      const entries = await retries.run(`reading ${segment.key}`, () => this.#open(store, segment));
      try {
        for (;;) {
          const result = await entries.next();
          if (result.done === true) return;
          if (entryIndex(result.value) < next) continue;
          next++;
          yield result.value;
        }
      } catch (thrown) {
        if (!isStoreTrouble(thrown)) throw damageOf(segment.key, thrown);
        await signal.sleep(backoffMs(failures));
      } finally {
        await entries.return?.();
      }
    }
  }

  async #open(store: ObjectStore, segment: ArchivedSegment): Promise<AsyncIterator<Uint8Array>> {
    try {
      return await openSegment(store, this.#options.clusterId, segment);
    } catch (thrown) {
      throw damageOf(segment.key, thrown);
    }
  }
}
