// Raft log as the core sees it: a persisted part in RaftStorage, then the unstable tail, which is not known to be on
// this disk. Entries below `#offset` are read from storage, the others from the tail.
//
// What must hold:
// - The commit index never goes back; no entry at or below it is ever replaced.
// - persistedIndex = #offset − 1: the log up to there is on this disk, and no write under way will change it. A write
//   counts only below the first index of every later write. So a write that a truncation overtook never counts for the
//   new entries, even if index and term are equal again (the ABA of etcd's asynchronous storage writes).
// - The log begins after its base, whose term is known: storage's, or that of a reset which storage may not show yet.
import { assert } from '../../base/assert.ts';
import { entryTimeMs } from '../../base/entry.ts';
import { heldBytesOf } from '../../base/held-bytes.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { Entry, RaftStorage } from './types.ts';

interface Write {
  readonly first: number;
  readonly last: number;
  readonly lastTerm: number;
}

const memoryOf = (entries: readonly Entry[]): number => entries.reduce((sum, { bytes }) => sum + heldBytesOf(bytes), 0);

export class RaftLog {
  readonly #storage: RaftStorage;
  #tail: Entry[] = [];
  #tailBytes = 0;
  #offset: number;
  /** Last index handed over in a Ready. #offset − 1 ≤ #handed ≤ lastIndex. */
  #handed: number;
  /** Writes not yet reported persisted, in the order in which the disk ends them. */
  #writes: Write[] = [];
  #commit: number;
  #lastTimeMs: number;
  /** Base set by the newest reset. */
  #resetBase: LogBase | undefined;

  constructor(storage: RaftStorage, commit: number) {
    this.#storage = storage;
    this.#offset = storage.lastIndex + 1;
    this.#handed = storage.lastIndex;
    assert(commit <= storage.lastIndex, () => `commit ${commit} is beyond the log's end ${storage.lastIndex}`);
    this.#commit = Math.max(commit, storage.base.index);
    this.#lastTimeMs = storage.base.timeMs;
    if (storage.lastIndex > storage.base.index) {
      const last = storage.entries(storage.lastIndex, storage.lastIndex, 0)[0];
      if (last !== undefined) this.#lastTimeMs = entryTimeMs(last.bytes);
    }
  }

  get base(): LogBase {
    const { base } = this.#storage;
    return this.#resetBase === undefined || this.#resetBase.index <= base.index ? base : this.#resetBase;
  }

  get firstIndex(): number {
    return this.base.index + 1;
  }

  get lastIndex(): number {
    return this.#offset + this.#tail.length - 1;
  }

  get lastTerm(): number {
    return this.term(this.lastIndex) ?? 0;
  }

  get commit(): number {
    return this.#commit;
  }

  get persistedIndex(): number {
    return this.#offset - 1;
  }

  /** Memory of the entries that are not on this disk yet. */
  get unsyncedBytes(): number {
    return this.#tailBytes;
  }

  get lastTimeMs(): number {
    return this.#lastTimeMs;
  }

  term(index: number): number | undefined {
    const { base } = this;
    if (index <= base.index) return index === base.index ? base.term : undefined;
    if (index > this.lastIndex) return undefined;
    return index >= this.#offset ? this.#tail[index - this.#offset]?.term : this.#storage.term(index);
  }

  matches(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /**
   * Returns true when a log that ends with `term` at `index` is at least as up to date as this one (Raft thesis 3.6.1).
   */
  isUpToDate(index: number, term: number): boolean {
    const lastTerm = this.lastTerm;
    return term > lastTerm || (term === lastTerm && index >= this.lastIndex);
  }

  /** Returns entries [from, to], which must be in the log: at least one, and as many as fit `bytesMax`. */
  entries(from: number, to: number, bytesMax: number): readonly Entry[] {
    assert(
      from >= this.firstIndex && from <= to && to <= this.lastIndex,
      () => `entries [${from}, ${to}] are not in the log [${this.firstIndex}, ${this.lastIndex}]`,
    );
    const taken: Entry[] = [];
    let bytes = 0;
    if (from < this.#offset) {
      const end = Math.min(to, this.#offset - 1);
      for (const entry of this.#storage.entries(from, end, bytesMax)) {
        taken.push(entry);
        bytes += entry.bytes.length;
      }
      if (taken.length < end - from + 1) return taken;
    }
    for (let index = from + taken.length; index <= to; index++) {
      const entry = this.#tail[index - this.#offset]!;
      bytes += entry.bytes.length;
      if (taken.length > 0 && bytes > bytesMax) break;
      taken.push(entry);
    }
    return taken;
  }

  /** Appends consecutive entries, replacing everything from entries[0].index on. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index <= this.lastIndex + 1, () => `entry ${first.index} leaves a gap after ${this.lastIndex}`);
    assert(
      first.index > this.#commit,
      () => `entry ${first.index} would replace a committed one (commit ${this.#commit})`,
    );
    if (first.index <= this.lastIndex) {
      this.#offset = Math.min(this.#offset, first.index);
      this.#tailBytes -= memoryOf(this.#tail.splice(first.index - this.#offset));
    }
    this.#handed = Math.min(this.#handed, first.index - 1);
    for (const entry of entries) this.#tail.push(entry);
    this.#tailBytes += memoryOf(entries);
    this.#lastTimeMs = entryTimeMs(entries[entries.length - 1]!.bytes);
  }

  /** Empties the log, which then begins after `base`. Writes still under way no longer count. */
  reset(base: LogBase): void {
    assert(base.index > this.#commit, () => `a log with commit ${this.#commit} is reset to ${base.index}`);
    this.#resetBase = base;
    this.#tail = [];
    this.#tailBytes = 0;
    this.#offset = base.index + 1;
    this.#handed = base.index;
    this.#commit = base.index;
    this.#lastTimeMs = base.timeMs;
  }

  /** Returns the position in `entries` of the first entry that the log lacks, or −1. */
  findConflict(entries: readonly Entry[]): number {
    return entries.findIndex((entry) => !this.matches(entry.index, entry.term));
  }

  /**
   * Finds the largest index ≤ `index` whose term is ≤ `term`: above it, a log that has `term` at its end can't agree
   * with this one. Both sides of a refused append use it to skip a whole run of terms in a round trip (etcd: log.go).
   */
  findConflictByTerm(index: number, term: number): { index: number; term: number } {
    for (let at = index; at >= this.base.index; at--) {
      const own = this.term(at);
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: Math.min(index, this.base.index), term: 0 };
  }

  /** Returns true when the commit index advanced. */
  commitTo(index: number): boolean {
    if (index <= this.#commit) return false;
    assert(index <= this.lastIndex, () => `commit ${index} is beyond the log's end ${this.lastIndex}`);
    this.#commit = index;
    return true;
  }

  get hasEntriesToHand(): boolean {
    return this.#handed < this.lastIndex;
  }

  /** Returns the entries for a Ready; their write is now under way. */
  handOver(): readonly Entry[] {
    const entries = this.#tail.slice(this.#handed + 1 - this.#offset);
    const last = entries[entries.length - 1];
    if (last === undefined) return entries;
    this.#writes.push({ first: this.#handed + 1, last: last.index, lastTerm: last.term });
    this.#handed = last.index;
    return entries;
  }

  /**
   * Records that the write ending with this entry, and every earlier one, is on disk. Ignores unknown writes. Returns
   * true when persistedIndex advanced.
   */
  persisted(term: number, index: number): boolean {
    const at = this.#writes.findIndex((write) => write.last === index && write.lastTerm === term);
    if (at < 0) return false;
    this.#writes.splice(0, at + 1);
    let upTo = Math.min(index, this.#handed);
    for (const later of this.#writes) upTo = Math.min(upTo, later.first - 1);
    if (upTo < this.#offset) return false;
    this.#tailBytes -= memoryOf(this.#tail.splice(0, upTo + 1 - this.#offset));
    this.#offset = upTo + 1;
    return true;
  }
}
