// View that reads a sorted set in either form. It is valid until the next change of any key. Each view has its own
// position, so several may be open. Positions are ranks: ranges by score or member are first converted (`countBelow…`).
//
// What must hold: a packed set is a listpack of member, score, member, score… in the tree's order (tree.ts).
import { assert } from '../../base/assert.ts';
import { type ByteRanges, SLICES_MAX } from '../../base/byte-ranges.ts';
import { compareBytes } from '../../base/bytes.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { scanPlaceOf } from '../../store/memory/linear-hash-table.ts';
import { Listpack } from '../../store/memory/listpack.ts';
import { sortedOrder } from '../sort/order.ts';
import { readScore } from './score.ts';
import type { ZsetTree } from './tree.ts';

/** Buffer of `gather`. */
const handles = new Uint32Array(SLICES_MAX);

export class ZsetView {
  /** Current member: memberBytes[memberStart, memberEnd). In a packed set valid until the next `load` or find. */
  memberBytes: Uint8Array = new Uint8Array(0);
  memberStart = 0;
  memberEnd = 0;
  readonly #internals: KeyspaceContext;
  readonly #form: ZsetTree;
  readonly #list = new Listpack();
  readonly #cursor = new BTreeCursor();
  #handle: Handle = 0;
  #isTree = false;
  #size = 0;
  /** Entry of the current member in a listpack, or 0. */
  #at = 0;

  constructor(internals: KeyspaceContext, form: ZsetTree) {
    this.#internals = internals;
    this.#form = form;
  }

  /** Opens a set; 0: an empty one. */
  open(h: Handle): void {
    const { records } = this.#internals;
    this.#handle = h;
    this.#isTree = false;
    this.#size = 0;
    if (h === 0) return;
    this.#isTree = records.kind(h) !== undefined;
    if (this.#isTree) {
      this.#size = records.rootCount(h);
      return;
    }
    records.locate(h);
    this.#list.open(records.valueBytes, records.valueAt, records.length(h));
    this.#size = this.#list.count >>> 1;
  }

  get size(): number {
    return this.#size;
  }

  /** True if ranks and ranges cost O(log n); a listpack is walked. */
  get isTree(): boolean {
    return this.#isTree;
  }

  /** Returns NaN if there is no such member. */
  scoreOf(bytes: Uint8Array, start: number, end: number): number {
    if (this.#size === 0) return NaN;
    if (this.#isTree) {
      const handle = this.#find(bytes, start, end);
      return handle === 0 ? NaN : this.#form.members.score(handle);
    }
    const list = this.#list;
    const p = list.find(list.first(), bytes, start, end, 1);
    return p === 0 ? NaN : readScore(list, list.next(p));
  }

  /** Returns -1 if there is no such member. */
  rankOf(bytes: Uint8Array, start: number, end: number): number {
    if (this.#size === 0) return -1;
    if (this.#isTree) {
      const handle = this.#find(bytes, start, end);
      if (handle === 0) return -1;
      this.#load();
      return this.#form.tree.rank(this.#form.members.score(handle), bytes, start, end);
    }
    const list = this.#list;
    const p = list.find(list.first(), bytes, start, end, 1);
    if (p === 0) return -1;
    let rank = 0;
    for (let q = list.first(); q !== p; q = list.next(list.next(q))) rank++;
    return rank;
  }

  /** Counts members below `score`, and with `inclusive` those at it. */
  countBelowScore(score: number, inclusive: boolean): number {
    if (this.#size === 0) return 0;
    if (this.#isTree) {
      this.#load();
      return this.#form.tree.countBelowScore(score, inclusive);
    }
    const list = this.#list;
    let count = 0;
    for (let p = list.first(); p !== 0;) {
      const scoreAt = list.next(p);
      const s = readScore(list, scoreAt);
      if (inclusive ? s > score : s >= score) break;
      count++;
      p = list.next(scoreAt);
    }
    return count;
  }

  /** True for a tree whose scores differ, in which `countBelowMember` depends on the shape. */
  get isTreeOfSeveralScores(): boolean {
    if (!this.#isTree) return false;
    this.#load();
    return !this.#form.tree.hasOneScore;
  }

  /**
   * Counts members before this one; with `inclusive`, up to it. The count is right only if the members are in order, as
   * they are with equal scores. `from`: rank to start at, not above the result.
   */
  countBelowMember(bytes: Uint8Array, start: number, end: number, inclusive: boolean, from = 0): number {
    if (this.#size === 0) return 0;
    if (this.#isTree) {
      this.#load();
      return this.#form.tree.countBelowMember(bytes, start, end, inclusive);
    }
    let rank = from;
    for (this.seek(from); this.valid; this.next()) {
      this.load();
      const order = compareBytes(this.memberBytes, this.memberStart, this.memberEnd, bytes, start, end);
      if (inclusive ? order > 0 : order >= 0) break;
      rank++;
    }
    return rank;
  }

  /**
   * Does what `countBelowMember` does, by a binary search over the ranks. If the members are out of order, the result
   * still follows from their sequence alone.
   */
  countBelowMemberByRank(bytes: Uint8Array, start: number, end: number, inclusive: boolean, from: number): number {
    let low = from;
    let high = this.#size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.seek(middle);
      this.load();
      const order = compareBytes(this.memberBytes, this.memberStart, this.memberEnd, bytes, start, end);
      if (inclusive ? order > 0 : order >= 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Moves to the member at `rank`, or to none. */
  seek(rank: number): void {
    this.#at = 0;
    if (this.#isTree) {
      this.#load();
      this.#form.tree.seek(this.#cursor, rank);
    } else if (rank >= 0 && rank < this.#size) this.#at = this.#list.seek(rank * 2);
  }

  get valid(): boolean {
    return this.#isTree ? this.#cursor.valid : this.#at !== 0;
  }

  next(): void {
    if (this.#isTree) this.#cursor.next();
    else this.#at = this.#list.next(this.#list.next(this.#at));
  }

  previous(): void {
    if (this.#isTree) this.#cursor.previous();
    else {
      const before = this.#list.previous(this.#at);
      this.#at = before === 0 ? 0 : this.#list.previous(before);
    }
  }

  /** Finds the current member's bytes. */
  load(): void {
    if (this.#isTree) this.#loadRecord(this.#cursor.handle);
    else this.#loadPacked(this.#at);
  }

  #loadPacked(at: number): void {
    const list = this.#list;
    list.read(at);
    this.memberBytes = list.valueBytes;
    this.memberStart = list.valueStart;
    this.memberEnd = list.valueEnd;
  }

  /** Score of the current member. In a packed set, invalidates what `load` found. */
  get score(): number {
    return this.#isTree ? this.#cursor.score : readScore(this.#list, this.#list.next(this.#at));
  }

  /**
   * Fills `members` and `scores` from the current position on, or backwards, and moves past them. Only for trees: a
   * listpack doesn't have every member as text.
   */
  gather(members: ByteRanges, scores: Float64Array, count: number, backwards: boolean): void {
    assert(this.#isTree, 'members are gathered of a tree');
    const found = this.#cursor.take(handles, scores, Math.min(count, SLICES_MAX), backwards);
    this.#form.members.locate(handles, found, members);
  }

  /**
   * Fills `entries` and `scores` from the current position on, and moves past them. Returns how many. Entries are valid
   * for `loadEntry` and `scoreOfEntry` until the next change of any key.
   */
  take(entries: Uint32Array, scores: Float64Array, count: number): number {
    const most = Math.min(count, entries.length);
    if (this.#isTree) return this.#cursor.take(entries, scores, most, false);
    let found = 0;
    for (; found < most && this.valid; this.next()) {
      entries[found] = this.#at;
      scores[found++] = this.score;
    }
    return found;
  }

  /** Finds a member's bytes by its entry. */
  loadEntry(entry: number): void {
    if (this.#isTree) this.#loadRecord(entry);
    else this.#loadPacked(entry);
  }

  scoreOfEntry(entry: number): number {
    return this.#isTree ? this.#form.members.score(entry) : readScore(this.#list, this.#list.next(entry));
  }

  /**
   * Visits about `count` members for ZSCAN, each loaded; a packed set whole. Returns the next cursor, 0 at the end.
   * Without `visit` only computes the cursor.
   */
  scan(cursor: number, count: number, visit?: (score: number) => void): number {
    if (!this.#isTree) {
      if (visit === undefined) return 0;
      for (this.seek(0); this.valid; this.next()) {
        const { score } = this;
        this.load();
        visit(score);
      }
      return 0;
    }
    if (cursor >= 2 ** 32) return 0;
    const { records } = this.#internals;
    const h = this.#handle;
    const words = records.rootWords(h);
    const root = records.rootAt(h);
    if (visit === undefined) return this.#form.scan(words, root, cursor, count);
    return this.#form.scan(words, root, cursor, count, (handle) => {
      this.#loadRecord(handle);
      visit(this.#form.members.score(handle));
    });
  }

  /**
   * Returns the members that `scan` visits in a tree, as entries, and the next cursor, both the same on every node.
   * Which members those are follows from their hashes. But the order and the cursor of `scan` also depend on how the
   * table is divided into pages, which differs between nodes.
   */
  page(cursor: number, count: number): { readonly entries: Uint32Array; readonly cursor: number } {
    const { records } = this.#internals;
    const { members } = this.#form;
    const [words, root] = [records.rootWords(this.#handle), records.rootAt(this.#handle)];
    let found = new Uint32Array(Math.min(count, SLICES_MAX));
    let size = 0;
    const add = (handle: Handle): void => {
      if (size === found.length) {
        const more = new Uint32Array(2 * size);
        more.set(found);
        found = more;
      }
      found[size++] = handle;
    };
    if (cursor < 2 ** 32) this.#form.scan(words, root, cursor, count, add);
    const places = found.slice(0, size).map((handle) => scanPlaceOf(members.hash(handle)));
    const byBytes = (a: Handle, b: Handle): number =>
      members.compare(a, members.bytes(b), members.start(b), members.end(b));
    const order = sortedOrder(size, (a, b) => places[a]! - places[b]! || byBytes(found[a]!, found[b]!));
    const next = size < count ? 0 : (places[order[size - 1]!]! + 1) % 2 ** 32;
    return { entries: order.map((i) => found[i]!), cursor: next };
  }

  #find(bytes: Uint8Array, start: number, end: number): Handle {
    const { records } = this.#internals;
    return this.#form.find(records.rootWords(this.#handle), records.rootAt(this.#handle), bytes, start, end);
  }

  #loadRecord(handle: Handle): void {
    const { members } = this.#form;
    this.memberBytes = members.bytes(handle);
    this.memberStart = members.start(handle);
    this.memberEnd = members.end(handle);
  }

  #load(): void {
    const { records } = this.#internals;
    this.#form.open(records.rootWords(this.#handle), records.rootAt(this.#handle));
  }
}
