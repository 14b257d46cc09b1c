// Set under construction outside the JavaScript heap, for unions and differences: a record in table form that belongs
// to no database. It becomes a key's value (`Sets.keep`) or is dropped. Only one exists at a time.
//
// What must hold: nothing else allocates memory between `begin` and `finish`.
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { Int64 } from '../../store/memory/integer.ts';

const NOTHING = new Uint8Array(0);

export class SetDraft {
  handle: Handle = 0;
  /** Longest member ever added, even if it was removed again. */
  longestBytes = 0;
  isOfIntegers = true;
  readonly #internals: KeyspaceContext;
  readonly #int = new Int64();
  #db: Database | undefined;
  #words: Uint32Array = new Uint32Array(0);
  #root = 0;
  #usedBefore = 0;

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
  }

  /** Starts an empty set, with its future key. */
  begin(db: Database, key: Uint8Array, start: number, end: number): void {
    const { records, memory } = this.#internals;
    this.#db = db;
    this.handle = db.draft(key, start, end, ValueType.set, Encoding.hashtable);
    this.#words = records.rootWords(this.handle);
    this.#root = records.rootAt(this.handle);
    this.#usedBefore = memory.usedBytes;
    this.longestBytes = 0;
    this.isOfIntegers = true;
  }

  /** Returns false for a member that the set has. */
  add(member: Uint8Array, start: number, end: number): boolean {
    const isNew = this.#internals.fields.set(this.#words, this.#root, member, start, end, NOTHING, 0, 0);
    if (end - start > this.longestBytes) this.longestBytes = end - start;
    this.isOfIntegers &&= this.#int.parse(member, start, end);
    return isNew;
  }

  /** Ignores a member that the set lacks. */
  remove(member: Uint8Array, start: number, end: number): void {
    const { fields } = this.#internals;
    const record = fields.find(this.#words, this.#root, member, start, end);
    if (record !== 0) fields.remove(this.#words, this.#root, record);
  }

  /** Makes the set readable by its handle. */
  finish(): void {
    const { records, memory } = this.#internals;
    records.addRootBytes(this.handle, memory.usedBytes - this.#usedBefore);
  }

  /** Makes the draft the value of its key, which must be missing. */
  keep(): void {
    this.#db!.adopt(this.handle);
    this.handle = 0;
  }

  /** Frees the draft, unless it was kept. Must follow `begin` in any case: no draft may outlast an undo. */
  drop(): void {
    if (this.handle !== 0) this.#db!.release(this.handle);
    this.handle = 0;
  }
}
