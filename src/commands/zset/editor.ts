// Changes one sorted set at a time: `open`, then `set` and `remove` members, then `close`. The key is created with its
// first member and deleted with its last. A packed set becomes a tree for good where it does in Redis's zsetAdd: before
// a member that is too long or one too many.
//
// What must hold: between `open` and `close` nothing else is looked up or changed in any database. Members given must
// not lie in the set itself.
import { assert } from '../../base/assert.ts';
import { compareBytes } from '../../base/bytes.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { PackedValue } from '../../store/keyspace/packed.ts';
import { Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { FREED_AT_ONCE_MAX, PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import {
  LISTPACK_EMPTY_BYTES,
  LISTPACK_ENTRY_EXTRA_BYTES_MAX,
  writeEmptyListpack,
} from '../../store/memory/listpack.ts';
import { ZsetLoad } from './load.ts';
import { readScore, SCORE_TEXT_BYTES_MAX, ScoreText } from './score.ts';
import type { ZsetTree } from './tree.ts';

export interface ZsetLimits {
  /** Most members of a packed set. */
  readonly entriesMax: number;
  /** Longest member of a packed set. */
  readonly valueBytesMax: number;
}

export const limitsOf = (settings: ReplicatedSettings): ZsetLimits => ({
  entriesMax: settings['zset-max-listpack-entries'],
  valueBytesMax: settings['zset-max-listpack-value'],
});

const NO_KEY = new Uint8Array(0);

export class ZsetEditor {
  readonly #internals: KeyspaceContext;
  readonly #form: ZsetTree;
  #bulk: ZsetLoad | undefined;
  readonly #packed: PackedValue;
  readonly #text = new ScoreText();
  #db: Database | undefined;
  #handle: Handle = 0;
  #limits: ZsetLimits = { entriesMax: 0, valueBytesMax: 0 };
  #key: Uint8Array = NO_KEY;
  #keyStart = 0;
  #keyEnd = 0;
  #begun = false;
  #isTree = false;
  #expectsTree = false;
  #keepsMinusZeros = false;
  /** Members whose score of −0 the listpack holds as 0. */
  #minusZeros: Set<string> | undefined;
  #size = 0;
  /** Result of `find`: a tree record or listpack position; 0: a new member. */
  #found = 0;
  readonly #foundScore = new Float64Array(1);
  /** Old tree and its size after most members were removed, freed in slices after the change. */
  #left: { readonly root: Uint32Array; readonly bytes: number } | undefined;

  constructor(internals: KeyspaceContext, form: ZsetTree) {
    this.#internals = internals;
    this.#form = form;
    this.#packed = new PackedValue(internals);
  }

  /** Opens a key. `h`: its sorted set; 0: no key. */
  open(db: Database, h: Handle, key: Uint8Array, keyStart: number, keyEnd: number, limits: ZsetLimits): void {
    const { records } = this.#internals;
    this.#db = db;
    this.#handle = h;
    this.#limits = limits;
    this.#key = key;
    this.#keyStart = keyStart;
    this.#keyEnd = keyEnd;
    this.#begun = this.#expectsTree = this.#keepsMinusZeros = false;
    this.#minusZeros = undefined;
    this.#found = 0;
    this.#size = 0;
    this.#isTree = h !== 0 && records.kind(h) !== undefined;
    if (this.#isTree) this.#size = records.rootCount(h);
    else if (h !== 0) this.#size = this.#packed.open(h).count >>> 1;
    this.#load();
  }

  /** Makes a new key a tree, whatever the limits say. */
  beginAsTree(): void {
    assert(this.#handle === 0, 'only a new key has a choice');
    this.#isTree = true;
  }

  /** Makes the first `set` convert to a tree if so many members alone would not fit a listpack, as in Redis 8. */
  expect(count: number): void {
    this.#expectsTree = count > this.#limits.entriesMax;
  }

  /** Keeps scores of −0 if the set becomes a tree before `close`. For new values, whose members are each set once. */
  keepMinusZeros(): void {
    this.#keepsMinusZeros = true;
  }

  get size(): number {
    return this.#size;
  }

  /** Finds the member for the next `set` or `remove`. Returns its score; NaN: none. */
  find(bytes: Uint8Array, start: number, end: number): number {
    this.#found = 0;
    this.#foundScore[0] = NaN;
    if (this.#size === 0) return NaN;
    if (this.#isTree) {
      const { records } = this.#internals;
      this.#found = this.#form.find(records.rootWords(this.#handle), records.rootAt(this.#handle), bytes, start, end);
      if (this.#found !== 0) this.#foundScore[0] = this.#form.members.score(this.#found);
    } else {
      const { list } = this.#packed;
      this.#found = list.find(list.first(), bytes, start, end, 1);
      if (this.#found !== 0) this.#foundScore[0] = readScore(list, list.next(this.#found));
    }
    return this.#foundScore[0];
  }

  /** Sets the score of the member found last, or adds it. */
  set(score: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#found !== 0 && this.#foundScore[0] === score) return;
    const isNew = this.#found === 0;
    if (!this.#isTree && (this.#expectsTree || !(isNew ? this.#fits(end - start) : this.#hasRoom(0)))) {
      this.#toTree();
      // Find it again: the position was one in the listpack.
      if (!isNew) this.find(bytes, start, end);
    }
    this.#begin();
    if (this.#isTree) {
      const { records } = this.#internals;
      const words = records.rootWords(this.#handle);
      const root = records.rootAt(this.#handle);
      if (isNew) this.#form.add(words, root, score, bytes, start, end);
      else this.#form.setScore(words, root, this.#found, score);
    } else {
      if (!isNew) this.#packed.remove(this.#found, 2);
      this.#insertPacked(score, bytes, start, end);
      if (this.#keepsMinusZeros && Object.is(score, -0))
        (this.#minusZeros ??= new Set()).add(latin1Of(bytes, start, end));
    }
    if (isNew) this.#size++;
    this.#found = 0;
  }

  /**
   * Adds one of the `count` members of a new key that began as a tree. Much faster than `find` and `set` if they come in
   * order. Returns false if this or an earlier member is there twice.
   */
  load(score: number, bytes: Uint8Array, start: number, end: number, count: number): boolean {
    this.#begin();
    const { records } = this.#internals;
    const load = (this.#bulk ??= new ZsetLoad(this.#form));
    if (this.#size++ === 0) load.begin(count);
    return load.add(records.rootWords(this.#handle), records.rootAt(this.#handle), score, bytes, start, end);
  }

  /** Removes the member found last. */
  remove(): void {
    assert(this.#found !== 0, 'a member is found before it is removed');
    this.#begin();
    if (this.#isTree) {
      const { records } = this.#internals;
      this.#form.remove(records.rootWords(this.#handle), records.rootAt(this.#handle), this.#found);
    } else this.#packed.remove(this.#found, 2);
    this.#size--;
    this.#found = 0;
  }

  removeRanks(rank: number, count: number): void {
    if (count === 0) return;
    this.#begin();
    if (this.#isTree) this.#removeTreeRanks(rank, count);
    else this.#packed.remove(this.#packed.list.seek(rank * 2), count * 2);
    this.#size -= count;
  }

  /** Ends the change. Returns the key's handle; 0: no key. */
  close(): Handle {
    const db = this.#db!;
    this.#db = undefined;
    this.#key = NO_KEY;
    let h = this.#handle;
    if (!this.#begun) return h;
    const { records } = this.#internals;
    if (this.#isTree) this.#form.save(records.rootWords(h), records.rootAt(h));
    else h = this.#packed.close(db, h);
    if (this.#left !== undefined) records.addRootBytes(h, -this.#left.bytes);
    db.endChange(h);
    if (this.#size === 0) db.remove(h);
    this.#discardLeft(db);
    return this.#size === 0 ? 0 : h;
  }

  #discardLeft(db: Database): void {
    const left = this.#left;
    if (left === undefined) return;
    this.#left = undefined;
    const { records } = this.#internals;
    const h = db.draft(NO_KEY, 0, 0, ValueType.zset, Encoding.skiplist);
    this.#form.hang(left.root, records.rootWords(h), records.rootAt(h));
    records.addRootBytes(h, left.bytes);
    db.releaseCut(h);
  }

  /** Returns whether a further member leaves the set packed. */
  #fits(bytes: number): boolean {
    const { entriesMax, valueBytesMax } = this.#limits;
    return this.#size + 1 <= entriesMax && bytes <= valueBytesMax && this.#hasRoom(bytes);
  }

  /** Returns whether the listpack has room for a member and its score. */
  #hasRoom(bytes: number): boolean {
    const total = this.#handle === 0 ? LISTPACK_EMPTY_BYTES : this.#packed.list.totalBytes;
    return total + bytes + SCORE_TEXT_BYTES_MAX + 2 * LISTPACK_ENTRY_EXTRA_BYTES_MAX <= PACKED_BYTES_MAX;
  }

  #begin(): void {
    if (this.#begun) return;
    this.#begun = true;
    const db = this.#db!;
    if (this.#handle !== 0) {
      db.beginChange(this.#handle);
      return;
    }
    const encoding = this.#isTree ? Encoding.skiplist : Encoding.listpack;
    const bytes = this.#isTree ? 0 : LISTPACK_EMPTY_BYTES;
    this.#handle = db.create(this.#key, this.#keyStart, this.#keyEnd, ValueType.zset, encoding, bytes, bytes);
    if (this.#isTree) this.#load();
    else {
      const { records } = this.#internals;
      records.locate(this.#handle);
      writeEmptyListpack(records.valueBytes, records.valueAt);
      this.#packed.open(this.#handle);
    }
  }

  #toTree(): void {
    this.#isTree = true;
    if (this.#handle === 0) return;
    this.#begin();
    const { records } = this.#internals;
    const { list } = this.#packed;
    records.setLength(this.#handle, list.totalBytes);
    this.#handle = this.#db!.convert(this.#handle, Encoding.skiplist, (_, next) => {
      const words = records.rootWords(next);
      const root = records.rootAt(next);
      this.#form.open(words, root);
      for (let p = list.first(); p !== 0;) {
        const scoreAt = list.next(p);
        const score = readScore(list, scoreAt);
        list.read(p);
        const { valueBytes, valueStart, valueEnd } = list;
        const isMinusZero = this.#minusZeros?.has(latin1Of(valueBytes, valueStart, valueEnd)) === true;
        this.#form.add(words, root, isMinusZero ? -0 : score, valueBytes, valueStart, valueEnd);
        p = list.next(scoreAt);
      }
      this.#form.save(words, root);
    });
  }

  #load(): void {
    if (!this.#isTree || this.#handle === 0) return;
    const { records } = this.#internals;
    this.#form.open(records.rootWords(this.#handle), records.rootAt(this.#handle));
  }

  #insertPacked(score: number, bytes: Uint8Array, start: number, end: number): void {
    const packed = this.#packed;
    const { list } = packed;
    const db = this.#db!;
    let p = list.first();
    while (p !== 0) {
      const scoreAt = list.next(p);
      const other = readScore(list, scoreAt);
      if (other > score) break;
      if (other === score) {
        list.read(p);
        if (compareBytes(list.valueBytes, list.valueStart, list.valueEnd, bytes, start, end) > 0) break;
      }
      p = list.next(scoreAt);
    }
    this.#handle = packed.insert(db, this.#handle, p === 0 ? list.end : p, bytes, start, end);
    this.#text.write(score);
    this.#handle = packed.insert(db, this.#handle, list.after(packed.position), this.#text.bytes, 0, this.#text.end);
  }

  #removeTreeRanks(rank: number, count: number): void {
    const { records } = this.#internals;
    const words = records.rootWords(this.#handle);
    const root = records.rootAt(this.#handle);
    if (count <= FREED_AT_ONCE_MAX || count <= this.#size / 2) {
      for (let i = 0; i < count; i++) this.#form.removeAt(words, root, rank);
      return;
    }
    const { memory, usedBefore } = this.#internals;
    const bytes = records.rootBytes(this.#handle) + memory.usedBytes - usedBefore[0]!;
    this.#left = { root: this.#form.removeMost(words, root, rank, count), bytes };
  }
}
