// Keeps the best documents of a search in order. Ties go by key, so every node has the same order.
//
// What must hold: the ranking has all documents that were offered, not dropped, and come before `#cutoff`.
import { MiB } from '../../../../base/limits.ts';
import { type HasFree, ReadTooLarge, WorkingMemory } from '../../../../commands/common/working-memory.ts';
import { BTreeCursor } from '../../../../store/memory/btree-cursor.ts';
import { BTree } from '../../../../store/memory/btree.ts';
import { SearchError } from '../../machine/arg-reader.ts';
import type { Index } from '../index/index.ts';
import { NO_BYTES, type Ordinal, TREE_UNITS } from '../index/store.ts';

/** Place in an order: by `rank`, then by `text`, then by key. */
export interface Ranked {
  readonly rank: number;
  readonly text: string;
  readonly key: string;
}

export const compare = <Value extends number | bigint | string>(a: Value, b: Value): number =>
  a < b ? -1 : Number(a > b);

/** `rank` is negated already for a descending order. */
export const compareRanked = (a: Ranked, b: Ranked, isDescending: boolean): number =>
  compare(a.rank, b.rank) || compare(a.text, b.text) * (isDescending ? -1 : 1) || compare(a.key, b.key);

export const HELD_BYTES_MAX = 256 * MiB;

/** Heap that the results of all running searches take. */
export class HeldBytes {
  #bytes = 0;
  readonly #working: WorkingMemory;

  constructor(hasFree: HasFree) {
    this.#working = new WorkingMemory(hasFree);
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    if (bytes > 0) this.check(0);
    else if (bytes < 0) this.#working.shrinkTo(this.#bytes);
  }

  /** Throws unless there is room for more. */
  check(bytes: number): void {
    if (this.#bytes + bytes > HELD_BYTES_MAX)
      throw new SearchError(
        `ERR the results of the running searches exceed ${HELD_BYTES_MAX / MiB} MiB: ask for fewer`,
      );
    if (!this.#working.fits(this.#bytes + bytes)) throw new SearchError(`ERR ${new ReadTooLarge().message}`);
  }
}

export interface Entry<Payload> extends Ranked {
  readonly ordinal: Ordinal;
  readonly payload: Payload;
  /** Heap that the entry takes. */
  readonly bytes: number;
}

/** Heap of an entry without its texts. */
export const ENTRY_BYTES = 160;
/** Entries that `between` takes out at a time. */
const TAKEN_ENTRIES = 64;

export class Ranking<Payload> {
  readonly #index: Index;
  readonly #capacity: number;
  readonly #isDescending: boolean;
  readonly #held: HeldBytes;
  readonly #tree: BTree;
  readonly #cursor = new BTreeCursor();
  /** Entries by ordinal, in several maps, since one would take long to grow. */
  readonly #entries: Array<Map<Ordinal, Entry<Payload>> | undefined> = [];
  /** Entry that the tree compares its own with. */
  #sought: Ranked | undefined;
  /** Best entry that had no room. */
  #cutoff: Ranked | undefined;
  #bytes = 0;

  constructor(index: Index, capacity: number, isDescending: boolean, held: HeldBytes) {
    this.#index = index;
    this.#capacity = capacity;
    this.#isDescending = isDescending;
    this.#held = held;
    this.#tree = new BTree(index.store.memory, {
      compare: (ordinal) => compareRanked(this.#entryOf(ordinal)!, this.#sought!, isDescending),
    });
  }

  get size(): number {
    return this.#tree.size;
  }

  /** Documents of a higher rank are not wanted. */
  get rankMax(): number {
    return this.#cutoff?.rank ?? Infinity;
  }

  /** Returns whether the first `count` documents are here, or all that there are. */
  hasFirst(count: number): boolean {
    return this.#cutoff === undefined || this.size >= count;
  }

  has(entry: Entry<Payload>): boolean {
    return this.#entryOf(entry.ordinal) === entry;
  }

  includes(ordinal: Ordinal): boolean {
    return this.#entryOf(ordinal) !== undefined;
  }

  #entryOf(ordinal: Ordinal): Entry<Payload> | undefined {
    return this.#entries[ordinal >>> 16]?.get(ordinal);
  }

  /** Returns whether `offer` would keep the document. */
  wants(ordinal: Ordinal, rank: number, text: string): boolean {
    const cutoff = this.#cutoff;
    if (cutoff === undefined || rank !== cutoff.rank) return rank <= this.rankMax;
    if (text !== cutoff.text) return text < cutoff.text !== this.#isDescending;
    return this.#index.keys.compare(ordinal, cutoff.key) < 0;
  }

  offer(ordinal: Ordinal, rank: number, text: string, payload: Payload, payloadBytes = 0): void {
    if (!this.wants(ordinal, rank, text)) return;
    const key = this.#index.keys.nameOf(ordinal);
    const entry = { ordinal, rank, text, key, payload, bytes: ENTRY_BYTES + key.length + text.length + payloadBytes };
    this.#count(entry.bytes);
    this.#sought = entry;
    this.#tree.insert(rank, ordinal, NO_BYTES, 0, 0);
    (this.#entries[ordinal >>> 16] ??= new Map()).set(ordinal, entry);
    this.#index.store.pace.spend(2 * TREE_UNITS);
    if (this.size <= this.#capacity) return;
    const [last] = this.slice(this.#capacity, 1);
    this.#cutoff = last;
    this.drop(last!.ordinal);
  }

  drop(ordinal: Ordinal): void {
    const entry = this.#entryOf(ordinal);
    if (entry === undefined) return;
    this.#sought = entry;
    this.#tree.remove(entry.rank, NO_BYTES, 0, 0);
    this.#entries[ordinal >>> 16]!.delete(ordinal);
    this.#count(-entry.bytes);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#held.add(bytes);
  }

  slice(offset: number, count: number): Array<Entry<Payload>> {
    const cursor = this.#cursor;
    const entries: Array<Entry<Payload>> = [];
    for (this.#tree.seek(cursor, offset); cursor.valid && entries.length < count; cursor.next())
      entries.push(this.#entryOf(cursor.handle)!);
    return entries;
  }

  /** Goes through the places [from, to). If the ranking changes meanwhile, it may skip entries or give dropped ones. */
  *between(from: number, to: number): Generator<Entry<Payload>> {
    for (let at = from; at < Math.min(to, this.size); at += TAKEN_ENTRIES)
      yield* this.slice(at, Math.min(TAKEN_ENTRIES, to - at));
  }

  close(): void {
    this.#count(-this.#bytes);
    if (!this.#index.store.isAbandoned) this.#tree.freeStep(Infinity);
  }
}
