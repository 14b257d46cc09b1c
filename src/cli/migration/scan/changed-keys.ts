// Keys of one master that have changed since they were read, as its notifications tell. Each waits here once, however
// often it changes.
import { latin1Of } from '../../../base/latin1.ts';
import { KiB, MiB } from '../../../base/limits.ts';

/** Memory for the names. A comparison of all keys finds the changes that did not fit. */
export const NAMES_BYTES_MAX = 32 * MiB;
const ENTRY_BYTES = 64;
/** Size from which a value rests after it was read: DUMP blocks the source, for a time that grows with the value. */
const RESTING_BYTES_MIN = 1 * MiB;
const REST_BYTES_PER_MS = (100 * KiB) / 1000;

interface Resting {
  readonly db: number;
  /** Name as latin1. */
  readonly name: string;
  readonly untilMs: number;
  isChanged: boolean;
}

export class ChangedKeys {
  /** Names as latin1 by database, the oldest first. No set is empty. */
  readonly #names = new Map<number, Set<string>>();
  readonly #resting = new Map<string, Resting>();
  #bytes = 0;
  /** Changes may have been missed. The import resets this when it begins a comparison. */
  hasGap = false;

  get size(): number {
    return [...this.#names.values()].reduce((sum, { size }) => sum + size, 0);
  }

  add(db: number, key: Uint8Array): void {
    const name = latin1Of(key);
    const resting = this.#resting.get(`${db} ${name}`);
    if (resting === undefined) this.#enqueue(db, name);
    else resting.isChanged = true;
  }

  #enqueue(db: number, name: string): void {
    const names = this.#names.get(db) ?? new Set();
    if (names.has(name)) return;
    if (this.#bytes + ENTRY_BYTES + name.length > NAMES_BYTES_MAX) {
      this.hasGap = true;
      return;
    }
    this.#bytes += ENTRY_BYTES + name.length;
    this.#names.set(db, names.add(name));
  }

  /** Notes that a value of this size was read. Further changes of a large one wait for a while. */
  wasRead(db: number, key: Uint8Array, bytes: number, nowMs: number): void {
    if (bytes < RESTING_BYTES_MIN) return;
    const name = latin1Of(key);
    const isChanged = this.#dequeue(db, name) || this.#resting.get(`${db} ${name}`)?.isChanged === true;
    this.#resting.set(`${db} ${name}`, { db, name, untilMs: nowMs + bytes / REST_BYTES_PER_MS, isChanged });
  }

  #dequeue(db: number, name: string): boolean {
    const names = this.#names.get(db);
    if (names?.delete(name) !== true) return false;
    this.#bytes -= ENTRY_BYTES + name.length;
    if (names.size === 0) this.#names.delete(db);
    return true;
  }

  /** Removes and returns up to `count` keys of one database. The databases take turns. */
  take(count: number, nowMs: number): { readonly db: number; readonly keys: readonly Uint8Array[] } | undefined {
    for (const [id, { db, name, untilMs, isChanged }] of this.#resting) {
      if (untilMs > nowMs) continue;
      this.#resting.delete(id);
      if (isChanged) this.#enqueue(db, name);
    }
    const [first] = this.#names;
    if (first === undefined) return undefined;
    const [db, names] = first;
    const keys: Uint8Array[] = [];
    for (const name of names) {
      this.#dequeue(db, name);
      if (keys.push(Buffer.from(name, 'latin1')) === count) break;
    }
    if (this.#names.delete(db)) this.#names.set(db, names);
    return { db, keys };
  }
}
