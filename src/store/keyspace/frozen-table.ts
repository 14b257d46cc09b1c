// A database as it was at one moment, for a reader that takes long: copy before write, by key. The table calls the
// reader before a key changes or moves to another position, and the reader copies the key if it still needs it.
//
// What must hold: a position that was never passed to `keep` has the key that it had at that moment, unchanged.
import type { KeyspaceContext } from './keyspace-context.ts';
import type { Handle } from './types.ts';

/** Takes a key that is about to change or move. Must not throw, change the keyspace, or use its cursors. */
export type KeepKey = (position: number, h: Handle) => void;

export interface TableSizes {
  readonly number: number;
  readonly size: number;
  readonly volatileSize: number;
}

export class FrozenTable implements TableSizes {
  readonly number: number;
  readonly size: number;
  readonly volatileSize: number;
  readonly #internals: KeyspaceContext;
  /** Words of the table's Dictionary. A flush gives the table new ones, and leaves these as they are. */
  readonly #keys: Uint32Array;
  readonly #keep: KeepKey;
  readonly #detach: () => void;
  /** Bytes of the keys that a flush has left to this table; -1: there was no flush. */
  #heldBytes = -1;
  #isReleased = false;

  /** `detach` ends the table's calls. */
  constructor(sizes: TableSizes, keys: Uint32Array, internals: KeyspaceContext, keep: KeepKey, detach: () => void) {
    this.number = sizes.number;
    this.size = sizes.size;
    this.volatileSize = sizes.volatileSize;
    this.#keys = keys;
    this.#internals = internals;
    this.#keep = keep;
    this.#detach = detach;
    internals.frozenTables++;
  }

  /** Returns the key at a position that was never passed to `keep`. */
  at(position: number): Handle {
    return this.#internals.dictionary.at(this.#keys, 0, position);
  }

  beforeChange(h: Handle): void {
    const position = this.#internals.dictionary.position(h);
    if (position < this.size) this.#keep(position, h);
  }

  /** Takes over the keys of a flush, `bytes` in all, which then need no copy. */
  hold(bytes: number): void {
    this.#detach();
    this.#heldBytes = bytes;
    this.#internals.heldTables++;
    this.#internals.heldTableBytes += bytes;
  }

  /** Ends the copying. May free memory, so it must not run during a change. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    const internals = this.#internals;
    internals.frozenTables--;
    if (this.#heldBytes < 0) return this.#detach();
    internals.heldTables--;
    internals.heldTableBytes -= this.#heldBytes;
    internals.discard(this.#keys, this.#heldBytes);
  }
}
