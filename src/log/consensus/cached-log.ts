// Log as Raft reads it: the log store, with its newest entries cached for replication and apply. Owns the cache; the
// store stays the truth.
//
// What must hold:
// - [cache-is-suffix] The cache is a suffix of the log [first cached, lastIndex], without gaps.
// - [cache-counts-memory] The cache's limit counts all memory that its entries keep, however small they are.
// - [recycled-when-unused] An entry's memory is recycled (`discard`) only once the entry is on disk, out of the cache,
//   and was never given to a peer or an observer.
import { assert, must } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { EntryKind, entryIndex, entryKind, entryTerm } from '../../base/entry.ts';
import { HeldQueue } from '../../base/held-bytes.ts';
import type { HardState, LogAppend, LogStore } from '../../base/interfaces/log-store.ts';
import { LOG_CACHE_ALONE_BYTES, LOG_CACHE_BYTES } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { LogPlace } from '../../base/log-place.ts';
import { describeRecord, recordAt, type RecordDescription } from '../../base/record-envelope.ts';
import type { Entry, RaftStorage } from '../raft/types.ts';
import { PoisonRefusals } from './poison-refusals.ts';

/** Members that entries may be sent to; a part of RaftNode. */
export interface Company {
  readonly isSingleVoter: boolean;
  readonly configuration: { readonly members: readonly unknown[] };
}

export class CachedLog implements RaftStorage {
  readonly #store: LogStore;
  readonly #company: () => Company;
  readonly #discard: (bytes: Uint8Array) => void;
  readonly #leadsRarely: boolean;
  readonly refusals: PoisonRefusals;
  /** Entries [first cached, lastIndex]. */
  readonly #cache = new HeldQueue<Entry>();
  /** Index up to which the store has written the log. */
  #persistedIndex = 0;
  /** Index up to which others may hold entries. */
  #sharedIndex = 0;
  #resetsInFlight = 0;

  /**
   * Calls `company` at each append. `discard` recycles an entry's memory at once. `leadsRarely`: the cache is small, since
   * it serves no followers.
   */
  constructor(store: LogStore, company: () => Company, discard: (bytes: Uint8Array) => void, leadsRarely = false) {
    this.#leadsRarely = leadsRarely;
    this.#store = store;
    this.#company = company;
    this.#discard = discard;
    this.refusals = new PoisonRefusals(store);
  }

  get hardState(): HardState {
    return this.#store.hardState;
  }

  get base(): LogBase {
    return this.#store.base;
  }

  get firstIndex(): number {
    return this.#store.firstIndex;
  }

  get lastIndex(): number {
    return this.#store.lastIndex;
  }

  term(index: number): number | undefined {
    return this.#store.term(index);
  }

  entries(from: number, to: number, bytesMax: number): readonly Entry[] {
    const entries = this.peek(from, to, bytesMax);
    this.#share(entries);
    return entries;
  }

  /** Returns entries like `entries`, for callers that keep none of them. */
  peek(from: number, to: number, bytesMax: number): readonly Entry[] {
    const entries = this.#stored(from, to, bytesMax);
    return this.refusals.isEmpty ? entries : entries.map((entry) => this.refusals.effective(entry));
  }

  /** Describes the record at this place, refused or not; undefined if it is not in the log. */
  describe({ index, record }: LogPlace): RecordDescription | undefined {
    const entry = index < this.firstIndex || index > this.lastIndex ? undefined : this.#stored(index, index, 1)[0];
    const found = entry?.kind === EntryKind.commands ? recordAt(entry.bytes, record) : undefined;
    return found && describeRecord(found);
  }

  /** Returns the refused records as they stand on disk. */
  refusedRecords(): Uint8Array[] {
    const kept = this.refusals.all.filter(({ index, record }) => index >= this.firstIndex && Number.isInteger(record));
    return kept.flatMap(({ index, record }) => {
      const found = recordAt(must(this.#stored(index, index, 1)[0]).bytes, record);
      return found === undefined ? [] : [copyBytes(found)];
    });
  }

  #stored(from: number, to: number, bytesMax: number): readonly Entry[] {
    if (!this.#has(from)) return this.#store.read(from, to, bytesMax).map(entryOf);
    const first = must(this.#cache.first);
    const result: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= to; index++) {
      const entry = this.#cache.at(index - first.index);
      if (entry === undefined) break;
      bytes += entry.bytes.length;
      if (result.length > 0 && bytes > bytesMax) break;
      result.push(entry);
    }
    return result;
  }

  /** Returns false when the entry must be read from disk, or does not exist. */
  #has(index: number): boolean {
    const first = this.#cache.first;
    return first !== undefined && index >= first.index;
  }

  append(append: LogAppend, entries: readonly Entry[], done: (error?: Error) => void): void {
    if (entries.length > 0) {
      const { index } = must(entries[0]);
      this.#cut(index);
      const before = this.#cache.last?.index ?? index - 1;
      assert(before === index - 1, () => `[cache-is-suffix] entry ${index} is cached after entry ${before}`);
      for (const entry of entries) this.#cache.push(entry);
      this.#evict();
    }
    this.#shareWithMembers(entries);
    this.#store.append(append, (error) => {
      if (error === undefined && entries.length > 0) this.#persistedIndex = must(entries.at(-1)).index;
      // The core could hand out the entries until now, and a member may have joined meanwhile.
      this.#shareWithMembers(entries);
      done(error);
    });
  }

  /** Lets the store drop entries up to `to`. Cached ones are evicted later. */
  cut(to: number): void {
    this.#store.cut(to);
  }

  reset(
    base: LogBase,
    hardState: HardState,
    done: (error?: Error) => void,
    meta?: ReadonlyMap<string, Uint8Array>,
  ): void {
    this.#cache.truncate(0);
    this.#resetsInFlight++;
    const written = (error?: Error): void => {
      if (error === undefined) this.#resetsInFlight--;
      done(error);
    };
    this.#store.reset(base, hardState, written, meta);
  }

  /** True while the disk may still have the log from before a reset. */
  get isResetting(): boolean {
    return this.#resetsInFlight > 0;
  }

  cutKeeping(bytes: number): number {
    return this.#store.cutKeeping(bytes);
  }

  behind(index: number): number {
    return this.#store.behind(index);
  }

  sizeBytes(): number {
    return this.#store.sizeBytes();
  }

  /** Marks entries as shared if there are other members: unsent messages to them may hold these buffers. */
  #shareWithMembers(entries: readonly Entry[]): void {
    if (this.#company().configuration.members.length !== 1) this.#share(entries);
  }

  #share(entries: readonly Entry[]): void {
    this.#sharedIndex = Math.max(this.#sharedIndex, entries.at(-1)?.index ?? 0);
  }

  /** Removes cached entries from `index` on, and all of them if `index` does not follow the cache. */
  #cut(index: number): void {
    const first = this.#cache.first;
    if (first === undefined) return;
    const keep = index - first.index;
    this.#cache.truncate(keep < 0 || keep > this.#cache.length ? 0 : keep);
  }

  #evict(): void {
    const bytesMax = this.#leadsRarely || this.#company().isSingleVoter ? LOG_CACHE_ALONE_BYTES : LOG_CACHE_BYTES;
    while (this.#cache.heldBytes > bytesMax && this.#cache.length > 1) {
      const { index, kind, bytes } = must(this.#cache.shift());
      const isOurs = index > this.#sharedIndex && index <= this.#persistedIndex;
      // Entries of other kinds are rare and not recycled: decoded values may still point into their bytes.
      if (isOurs && kind === EntryKind.commands) this.#discard(bytes);
    }
  }
}

export function entryOf(bytes: Uint8Array): Entry {
  return { term: entryTerm(bytes), index: entryIndex(bytes), kind: entryKind(bytes), bytes };
}
