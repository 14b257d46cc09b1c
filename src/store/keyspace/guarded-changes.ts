// Passes changes of keys to a listener that must not disturb them. If the listener throws, the change still completes,
// as it does on other nodes.
import type { KeyChanges } from './keyspace-context.ts';
import type { Handle } from './types.ts';

export class GuardedChanges implements KeyChanges {
  readonly #changes: KeyChanges;
  readonly #failed: (thrown: unknown) => void;

  constructor(changes: KeyChanges, failed: (thrown: unknown) => void) {
    this.#changes = changes;
    this.#failed = failed;
  }

  added(db: number, key: Handle): void {
    try {
      this.#changes.added(db, key);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  changed(db: number, key: Handle): void {
    try {
      this.#changes.changed(db, key);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  changedQuietly(db: number, key: Handle): void {
    try {
      this.#changes.changedQuietly?.(db, key);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  retyped(db: number, key: Handle): void {
    try {
      this.#changes.retyped?.(db, key);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  removed(db: number, key: Handle): void {
    try {
      this.#changes.removed(db, key);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  cleared(db: number): void {
    try {
      this.#changes.cleared(db);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  swapped(a: number, b: number): void {
    try {
      this.#changes.swapped(a, b);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }
}
