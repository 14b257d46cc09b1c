// Sorted set under construction outside the JavaScript heap, for unions, intersections and differences: a record in
// tree form that belongs to no database. Once finished, a view can read it; then it becomes a key's value (`keep`) or
// is dropped. Only one exists at a time.
//
// All members are added in the same way:
// - `add`: each once, with its final score.
// - `put`: scores may still change at no cost, since the members are only in a table until `sort`.
//
// What must hold: the draft has its own tree object, so views of other sets keep their positions. Nothing else
// allocates memory between `begin` and the end.
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { type WorkingLimit, WorkingMemory } from '../common/working-memory.ts';
import { ZSET_MEMBER_BYTES } from '../growth/sizes.ts';
import { ZsetTree } from './tree.ts';

const NO_WORDS = new Uint32Array(0);
/** Memory of a member's place in the tree, which `sort` takes for each member that was put. */
const SORTED_BYTES = 24;

export class ZsetDraft {
  readonly #internals: KeyspaceContext;
  readonly #form: ZsetTree;
  #db: Database | undefined;
  #handle: Handle = 0;
  #words: Uint32Array = NO_WORDS;
  #root = 0;
  /** Used memory at the start; -1: finished. */
  #usedBefore = -1;
  #working = new WorkingMemory(undefined);
  #workingBytes = 0;
  /** Longest member. */
  bytesMax = 0;
  size = 0;

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.#form = new ZsetTree(internals.memory, internals.hasher);
  }

  /** Starts an empty set, with its future key. With `limit`, `add` and `put` may throw ReadTooLarge. */
  begin(db: Database, key: Uint8Array, keyStart: number, keyEnd: number, limit?: WorkingLimit): void {
    const { records, memory } = this.#internals;
    this.#db = db;
    this.#handle = db.draft(key, keyStart, keyEnd, ValueType.zset, Encoding.skiplist);
    this.#words = records.rootWords(this.#handle);
    this.#root = records.rootAt(this.#handle);
    this.#form.open(this.#words, this.#root);
    this.#usedBefore = memory.usedBytes;
    this.#working = new WorkingMemory(limit);
    this.#workingBytes = 0;
    this.size = 0;
    this.bytesMax = 0;
  }

  /** Requires a new member. */
  add(score: number, bytes: Uint8Array, start: number, end: number): void {
    this.#form.add(this.#words, this.#root, score, bytes, start, end);
    this.#count(end - start, 0);
  }

  /** Returns the record of a member that was put, or 0. */
  find(bytes: Uint8Array, start: number, end: number): Handle {
    return this.#form.find(this.#words, this.#root, bytes, start, end);
  }

  score(found: Handle): number {
    return this.#form.members.score(found);
  }

  /** Changes the score of a found member. */
  change(found: Handle, score: number): void {
    this.#form.members.setScore(found, score);
  }

  /** Requires a new member. */
  put(score: number, bytes: Uint8Array, start: number, end: number): void {
    this.#form.put(this.#words, this.#root, score, bytes, start, end);
    this.#count(end - start, this.size * SORTED_BYTES);
  }

  /** Orders the members that were put. */
  sort(): void {
    this.#form.sort(this.#words, this.#root);
  }

  /** Returns the set's handle for a view. */
  finish(): Handle {
    const { records, memory } = this.#internals;
    this.#form.save(this.#words, this.#root);
    records.addRootBytes(this.#handle, memory.usedBytes - this.#usedBefore);
    this.#usedBefore = -1;
    return this.#handle;
  }

  /** Makes the draft the value of its key, which must be missing. */
  keep(): void {
    this.#db!.adopt(this.#end());
  }

  /** Frees the draft, unless it was kept. Must follow `begin` in any case: no draft may outlast an undo. */
  drop(): void {
    if (this.#handle !== 0) this.#db!.release(this.#end());
  }

  #end(): Handle {
    if (this.#usedBefore >= 0) this.finish();
    const h = this.#handle;
    this.#handle = 0;
    this.#words = NO_WORDS;
    return h;
  }

  #count(bytes: number, comingBytes: number): void {
    this.size++;
    if (bytes > this.bytesMax) this.bytesMax = bytes;
    this.#workingBytes += bytes + ZSET_MEMBER_BYTES;
    this.#working.need(this.#workingBytes, comingBytes);
  }
}
