// Visits every key once, in slices between which commands go on. Goes from the end of each database's dense order to
// its beginning.
//
// What must hold: a reader gets each key once, whole or by the commands that create it. A key is `known` once it was
// visited, or at once if it was created after the walk began. Changes of known keys must be sent. Changes of other keys
// must not, since the visit will find them.
import type { Handle } from '../../store/keyspace/database.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';

interface Progress {
  /** Number of the database when the walk began. */
  readonly number: number;
  /** Keys at positions below this are not known, except those in `moved`. */
  left: number;
  /** Known keys that were moved below `left` when others were deleted. */
  readonly moved: Set<string>;
}

export class KeyWalk implements KeyChanges {
  readonly #keyspace: Keyspace;
  /** Indexed by the databases' current numbers. */
  readonly #progress: Progress[];

  constructor(keyspace: Keyspace, hasKeys = true) {
    this.#keyspace = keyspace;
    this.#progress = Array.from({ length: keyspace.databases }, (_, number) => ({
      number,
      left: hasKeys ? keyspace.database(number).size : 0,
      moved: new Set<string>(),
    }));
  }

  /** Returns the number of a database that has keys left; −1: the walk has ended. */
  nextDatabase(): number {
    return this.#progress.findIndex(({ left }) => left > 0);
  }

  /** Returns the number that the database had when the walk began. */
  firstNumberOf(db: number): number {
    return this.#progress[db]!.number;
  }

  /** Visits the database's next key; 0: none is left. */
  nextKey(db: number): Handle {
    const progress = this.#progress[db]!;
    const database = this.#keyspace.database(db);
    while (progress.left > 0) {
      const h = database.at(--progress.left);
      if (progress.moved.size === 0 || !progress.moved.delete(this.#keyspace.keyText(h))) return h;
    }
    return 0;
  }

  isKnown(db: number, h: Handle): boolean {
    const { left, moved } = this.#progress[db]!;
    return this.#keyspace.position(h) >= left || (moved.size > 0 && moved.has(this.#keyspace.keyText(h)));
  }

  // --- KeyChanges

  added(): void {}

  changed(): void {}

  /** The last key of the order will move to the removed key's position. */
  removed(db: number, h: Handle): void {
    const keyspace = this.#keyspace;
    const progress = this.#progress[db]!;
    const place = keyspace.position(h);
    if (place >= progress.left) return;
    const database = keyspace.database(db);
    const last = database.size - 1;
    if (keyspace.journal.isOpen) this.#restoreOnUndo(progress, [h, database.at(last)]);
    if (progress.moved.size > 0) progress.moved.delete(keyspace.keyText(h));
    if (last < progress.left) progress.left = last;
    else progress.moved.add(keyspace.keyText(database.at(last)));
  }

  /** An undo puts the keys back at their positions, so the progress must be the earlier one too. */
  #restoreOnUndo(progress: Progress, keys: readonly Handle[]): void {
    const { left, moved } = progress;
    const names = keys.map((h) => this.#keyspace.keyText(h));
    const known = names.filter((name) => moved.has(name));
    this.#keyspace.journal.onUndo(() => {
      progress.left = left;
      for (const name of names) moved.delete(name);
      for (const name of known) moved.add(name);
    });
  }

  cleared(db: number): void {
    const progress = this.#progress[db]!;
    progress.left = 0;
    progress.moved.clear();
  }

  swapped(a: number, b: number): void {
    [this.#progress[a], this.#progress[b]] = [this.#progress[b]!, this.#progress[a]!];
  }
}
