// Databases for data that are still arriving from elsewhere. They are machine state like the others, in the digest and
// in snapshots, and share their memory, so that installing moves a handle and no value. No command can select them, and
// expiry and eviction never visit them.
//
// With N visible databases, their numbers are:
//   N to 2N − 1  a staged copy of each visible database
//   2N           values whose parts are arriving, by the ids of their transfers
//   2N + 1       number of parts that each of these has
//
// What must hold: hidden databases are changed only inside `silently`, so no listener learns of them.
import { Database } from './database.ts';
import type { KeyspaceContext } from './keyspace-context.ts';

export class HiddenDatabases {
  readonly #all: Database[];
  readonly #internals: KeyspaceContext;
  readonly #visible: number;
  /** Number of calls of `install`, by which listeners learn that they have missed keys. Local to the node. */
  installs = 0;

  /** Adds the hidden databases to `all`, which has the visible ones. */
  constructor(all: Database[], internals: KeyspaceContext) {
    this.#all = all;
    this.#internals = internals;
    this.#visible = all.length;
    while (all.length < 2 * this.#visible + 2) all.push(new Database(all.length, internals));
  }

  get databases(): readonly Database[] {
    return this.#all.slice(this.#visible);
  }

  get isEmpty(): boolean {
    return this.databases.every(({ size }) => size === 0);
  }

  get parts(): Database {
    return this.#all[2 * this.#visible]!;
  }

  get partCounts(): Database {
    return this.#all[2 * this.#visible + 1]!;
  }

  /** Returns the staged copy of a visible database. */
  staged(number: number): Database {
    return this.#all[this.#visible + number]!;
  }

  /** Runs changes of which no listener is notified. */
  silently<Result>(run: () => Result): Result {
    const internals = this.#internals;
    const { changes } = internals;
    internals.changes = undefined;
    try {
      return run();
    } finally {
      internals.changes = changes;
    }
  }

  /** Runs changes for which the staged databases stand in place of the visible ones. */
  inStaged<Result>(run: () => Result): Result {
    this.#exchange();
    try {
      return this.silently(run);
    } finally {
      this.#exchange();
    }
  }

  /**
   * Makes the staged databases the visible ones, and deletes those that were. Listeners are notified that all were
   * emptied.
   */
  install(): void {
    this.#internals.journal.runFinal(() => this.#install());
  }

  #install(): void {
    this.#exchange();
    this.dropStaged();
    this.installs++;
    // The search for expiring elements may have cleared this, since it does not look here.
    this.#internals.fields.mayHaveDeadlines = true;
    for (let number = 0; number < this.#visible; number++) this.#internals.changes?.cleared(number);
  }

  dropStaged(): void {
    this.silently(() => {
      for (let number = 0; number < this.#visible; number++)
        if (this.staged(number).size > 0) this.staged(number).clear();
    });
  }

  #exchange(): void {
    const all = this.#all;
    for (let number = 0; number < this.#visible; number++) {
      const [visible, staged] = [all[number]!, this.staged(number)];
      all[number] = staged;
      all[this.#visible + number] = visible;
      staged.renumber(number);
      visible.renumber(this.#visible + number);
    }
  }
}
