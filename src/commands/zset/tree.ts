// Tree form of a sorted set, named skiplist as in Redis: a B+tree by score and member, and a hash table from member to
// record. Owns the root's words after the header, tree nodes, table pages and member records.
//
// Root, after the header: 5–8 the table (store/memory/linear-hash-table.ts), 9–13 the tree (store/memory/btree.ts).
// Member record, in 32-bit words, native order: 0 hash, 1 descriptor (store/memory/linear-hash-table.ts), 2–3 score (a
// double); [length, only if the descriptor has 0xfff for it]; the member.
//
// What must hold: tree and table have the same records, each in the tree under the score that its record has. No score
// is NaN. A digest covers the member's bytes and its score's bits. Random samples go by rank, so they depend only on
// members and scores. Hot: indexes typed arrays directly.
import type { ByteRanges } from '../../base/byte-ranges.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import {
  DIGEST_BATCH_BYTES,
  DIGEST_ELEMENT_BYTES,
  digestAtOnce,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  ROOT_HEADER_WORDS,
  type ValueKind,
} from '../../store/keyspace/value-kinds.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import type { MemberOrder } from '../../store/memory/btree-nodes.ts';
import { BTree, TREE_WORDS } from '../../store/memory/btree.ts';
import { copyIn } from '../../store/memory/bytes.ts';
import { TREE_PRICE_BYTES } from '../../store/memory/copy-price.ts';
import type { KeyedHash } from '../../store/memory/hash.ts';
import {
  KEY_LENGTH_LONG,
  KEY_LENGTH_SHIFT,
  KEY_WORD_MASK,
  MEMBER_TABLE_WORDS,
  LinearHashTable,
} from '../../store/memory/linear-hash-table.ts';
import { SEGMENT_SHIFT, SEGMENT_WORDS_MASK, UNIT_MASK } from '../../store/memory/segments.ts';

const TABLE = ROOT_HEADER_WORDS;
const TREE = TABLE + MEMBER_TABLE_WORDS;
const ROOT_WORDS = TREE + TREE_WORDS;
const HASH = 0;
const DESCRIPTOR = 1;
/** In 8-byte units. */
const SCORE = 1;
const PLAIN_WORDS = 4;
/** Word near the end of a member of the usual length, which may lie in the record's second cache line. */
const TOUCHED_WORD = PLAIN_WORDS + 4;

/** Access to member records. */
export class ZsetMembers implements MemberOrder {
  readonly #memory: Memory;
  readonly #lanes = new Lanes();

  constructor(memory: Memory) {
    this.#memory = memory;
  }

  create(score: number, hash: number, bytes: Uint8Array, start: number, end: number): Handle {
    const memory = this.#memory;
    const length = end - start;
    const header = length < KEY_LENGTH_LONG ? PLAIN_WORDS : PLAIN_WORDS + 1;
    const handle = memory.allocate(header * 4 + length);
    const words = memory.words[handle >>> SEGMENT_SHIFT]!;
    const word = (handle & UNIT_MASK) << 1;
    words[word + HASH] = hash;
    words[word + DESCRIPTOR] = header | (Math.min(length, KEY_LENGTH_LONG) << KEY_LENGTH_SHIFT);
    if (header > PLAIN_WORDS) words[word + PLAIN_WORDS] = length;
    copyIn(bytes, start, end, memory.bytes[handle >>> SEGMENT_SHIFT]!, words, (word + header) << 2);
    memory.doubles[handle >>> SEGMENT_SHIFT]![(handle & UNIT_MASK) + SCORE] = score;
    return handle;
  }

  free(handle: Handle): void {
    this.#memory.free(handle);
  }

  isEvacuating(handle: Handle): boolean {
    return this.#memory.isEvacuating(handle);
  }

  hash(handle: Handle): number {
    return this.#memory.words[handle >>> SEGMENT_SHIFT]![((handle & UNIT_MASK) << 1) + HASH]! | 0;
  }

  score(handle: Handle): number {
    return this.#memory.doubles[handle >>> SEGMENT_SHIFT]![(handle & UNIT_MASK) + SCORE]!;
  }

  setScore(handle: Handle, score: number): void {
    this.#memory.keep(handle, 8 * SCORE, 8 * SCORE + 8);
    this.#memory.doubles[handle >>> SEGMENT_SHIFT]![(handle & UNIT_MASK) + SCORE] = score;
  }

  /** Memory of the member, which is bytes(handle)[start(handle), end(handle)). */
  bytes(handle: Handle): Uint8Array {
    return this.#memory.bytes[handle >>> SEGMENT_SHIFT]!;
  }

  start(handle: Handle): number {
    const word = (handle & UNIT_MASK) << 1;
    return (word + (this.#memory.words[handle >>> SEGMENT_SHIFT]![word + DESCRIPTOR]! & KEY_WORD_MASK)) << 2;
  }

  end(handle: Handle): number {
    return this.start(handle) + memberLength(this.#memory.words[handle >>> SEGMENT_SHIFT]!, (handle & UNIT_MASK) << 1);
  }

  /** Fills `slices` with the members' places. */
  locate(handles: Uint32Array, count: number, slices: ByteRanges): void {
    const { words: allWords } = this.#memory;
    const { where, starts, ends } = slices;
    slices.bytes = this.#memory.bytes;
    slices.words = allWords;
    slices.count = count;
    // Nothing in this loop waits for a read, so the cache misses overlap. Storing the sum keeps it from being dropped.
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const words = allWords[handles[i]! >>> SEGMENT_SHIFT]!;
      const word = (handles[i]! & UNIT_MASK) << 1;
      sum ^= words[word]! ^ words[(word + TOUCHED_WORD) & SEGMENT_WORDS_MASK]!;
    }
    starts[0] = sum;
    for (let i = 0; i < count; i++) {
      const handle = handles[i]!;
      const words = allWords[handle >>> SEGMENT_SHIFT]!;
      const word = (handle & UNIT_MASK) << 1;
      const start = (word + (words[word + DESCRIPTOR]! & KEY_WORD_MASK)) << 2;
      where[i] = handle >>> SEGMENT_SHIFT;
      starts[i] = start;
      ends[i] = start + memberLength(words, word);
    }
  }

  compare(handle: Handle, bytes: Uint8Array, start: number, end: number): number {
    const own = this.#memory.bytes[handle >>> SEGMENT_SHIFT]!;
    const words = this.#memory.words[handle >>> SEGMENT_SHIFT]!;
    const word = (handle & UNIT_MASK) << 1;
    let at = (word + (words[word + DESCRIPTOR]! & KEY_WORD_MASK)) << 2;
    const length = memberLength(words, word);
    const stop = start + Math.min(length, end - start);
    for (let i = start; i < stop; i++, at++) {
      const difference = own[at]! - bytes[i]!;
      if (difference !== 0) return difference;
    }
    return length - (end - start);
  }

  /** Reuses one object. */
  digest(handle: Handle): Lanes {
    const words = this.#memory.words[handle >>> SEGMENT_SHIFT]!;
    const word = (handle & UNIT_MASK) << 1;
    const length = memberLength(words, word);
    const lanes = this.#lanes;
    lanes.seed(0xa4093822, 0x299f31d0);
    lanes.word(words[word + 2 * SCORE]!);
    lanes.word(words[word + 2 * SCORE + 1]!);
    lanes.bytes(words, word + (words[word + DESCRIPTOR]! & KEY_WORD_MASK), length);
    lanes.close(length);
    return lanes;
  }
}

/** Storage of sorted sets in tree form. Works on one at a time: `open` before, `save` after a change. */
export class ZsetTree implements ValueKind {
  readonly rootBytes = ROOT_WORDS * 4;
  readonly members: ZsetMembers;
  readonly tree: BTree;
  readonly #memory: Memory;
  readonly #table: LinearHashTable;
  readonly #hasher: KeyedHash;
  readonly #cursor = new BTreeCursor();
  readonly #free = (handle: Handle): void => this.members.free(handle);

  constructor(memory: Memory, hasher: KeyedHash) {
    this.#memory = memory;
    this.members = new ZsetMembers(memory);
    this.tree = new BTree(memory, this.members);
    this.#table = new LinearHashTable(memory, DESCRIPTOR);
    this.#hasher = hasher;
  }

  open(words: Uint32Array, root: number): void {
    this.tree.load(words, root + TREE);
  }

  save(words: Uint32Array, root: number): void {
    this.tree.save(words, root + TREE);
    words[root + ROOT_COUNT] = this.tree.size;
  }

  /** Returns a member's record, or 0. */
  find(words: Uint32Array, root: number, bytes: Uint8Array, start: number, end: number): Handle {
    return this.#table.find(words, root + TABLE, this.#hasher.hash(bytes, start, end), bytes, start, end);
  }

  /** Visits members in the order of the table (`LinearHashTable.scan`). */
  scan(words: Uint32Array, root: number, from: number, count: number, visit?: (handle: Handle) => void): number {
    return this.#table.scan(words, root + TABLE, from, count, visit);
  }

  /** Adds a new member. The value at `root` must be open. */
  add(words: Uint32Array, root: number, score: number, bytes: Uint8Array, start: number, end: number): void {
    const handle = this.createMember(words, root, score, bytes, start, end);
    this.#table.insert(words, root + TABLE, handle);
    this.tree.insert(score, handle, bytes, start, end);
  }

  /** Makes the record of a member, and adds it to the digest. The caller puts it into the table and the tree. */
  createMember(words: Uint32Array, root: number, score: number, bytes: Uint8Array, start: number, end: number): Handle {
    const handle = this.members.create(score, this.#hasher.hash(bytes, start, end), bytes, start, end);
    this.#count(words, root, handle, 1);
    return handle;
  }

  /** Adds members of the tree to the table. `expected`: their final number. Returns false if one is there twice. */
  index(words: Uint32Array, root: number, handles: Uint32Array, expected: number): boolean {
    const isSound = this.#table.insertMany(words, root + TABLE, handles, expected);
    if (this.tree.size === expected) this.#table.trim(words, root + TABLE);
    return isSound;
  }

  /** Adds a member to the table only. Its record's score may change until `sort` builds the tree. */
  put(words: Uint32Array, root: number, score: number, bytes: Uint8Array, start: number, end: number): void {
    this.#table.insert(
      words,
      root + TABLE,
      this.members.create(score, this.#hasher.hash(bytes, start, end), bytes, start, end),
    );
  }

  /** Builds the open, empty tree from the table. */
  sort(words: Uint32Array, root: number): void {
    const { members, tree } = this;
    this.#table.scan(words, root + TABLE, 0, Infinity, (handle) => {
      tree.insert(members.score(handle), handle, members.bytes(handle), members.start(handle), members.end(handle));
      this.#count(words, root, handle, 1);
    });
  }

  setScore(words: Uint32Array, root: number, handle: Handle, score: number): void {
    const { members } = this;
    this.#count(words, root, handle, -1);
    this.tree.changeScore(
      members.score(handle),
      score,
      members.bytes(handle),
      members.start(handle),
      members.end(handle),
    );
    members.setScore(handle, score);
    this.#count(words, root, handle, 1);
  }

  remove(words: Uint32Array, root: number, handle: Handle): void {
    const { members } = this;
    this.#count(words, root, handle, -1);
    this.#table.remove(words, root + TABLE, handle);
    this.tree.remove(members.score(handle), members.bytes(handle), members.start(handle), members.end(handle));
    members.free(handle);
  }

  removeAt(words: Uint32Array, root: number, rank: number): void {
    this.tree.seek(this.#cursor, rank);
    this.remove(words, root, this.#cursor.handle);
  }

  *digestElements(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    const { members, tree } = this;
    const cursor = this.#cursor;
    for (let rank = 0; ;) {
      let bytes = 0;
      this.open(words, root);
      for (tree.seek(cursor, rank); cursor.valid && bytes < DIGEST_BATCH_BYTES; cursor.next(), rank++) {
        const { handle } = cursor;
        const lanes = members.digest(handle);
        sum.seed(sum.low + lanes.low, sum.high + lanes.high);
        bytes += DIGEST_ELEMENT_BYTES + members.end(handle) - members.start(handle);
      }
      if (bytes === 0) return;
      yield bytes;
    }
  }

  copy(sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    this.#take(sourceWords, source + TREE, 0, Infinity, words, root);
    this.save(words, root);
  }

  /**
   * Removes members by copying the others, so the cost depends on what stays. Returns the old root without its header,
   * for `hang`.
   */
  removeMost(words: Uint32Array, root: number, rank: number, count: number): Uint32Array {
    this.save(words, root);
    const old = words.slice(root + TABLE, root + ROOT_WORDS);
    words.fill(0, root + TABLE, root + ROOT_WORDS);
    this.#take(old, TREE - TABLE, 0, rank, words, root);
    this.save(words, root);
    this.#take(old, TREE - TABLE, rank + count, Infinity, words, root);
    this.save(words, root);
    const digest = new Lanes();
    digestAtOnce(this, words, root, digest);
    words[root + ROOT_DIGEST_LOW] = digest.low;
    words[root + ROOT_DIGEST_HIGH] = digest.high;
    return old;
  }

  /** Attaches the result of `removeMost` to another root, to be freed. */
  hang(old: Uint32Array, words: Uint32Array, root: number): void {
    words.set(old, root + TABLE);
    this.open(words, root);
    this.save(words, root);
  }

  /**
   * Appends copies of the members with ranks [from, to) of another tree to the value at `root`, and leaves that open.
   */
  #take(treeWords: Uint32Array, tree: number, from: number, to: number, words: Uint32Array, root: number): void {
    const { members } = this;
    const cursor = this.#cursor;
    this.tree.load(treeWords, tree);
    let left = Math.min(to, this.tree.size) - from;
    this.tree.seek(cursor, from);
    this.open(words, root);
    for (; left > 0; left--, cursor.next()) {
      const { handle } = cursor;
      const bytes = members.bytes(handle);
      const start = members.start(handle);
      const end = members.end(handle);
      const copy = members.create(members.score(handle), members.hash(handle), bytes, start, end);
      this.#memory.journal?.price.add(COPIED_MEMBER_BYTES + end - start, end - start);
      this.#table.insert(words, root + TABLE, copy);
      this.tree.insert(members.score(handle), copy, bytes, start, end);
    }
  }

  /** Frees in the tree's order: records of sets that were copied, loaded or stored whole lie that way in memory. */
  freeSome(words: Uint32Array, root: number, budget: number): number {
    // Members that were never sorted are only in the table.
    if (words[root + ROOT_COUNT] === 0) return this.#table.freeSome(words, root + TABLE, budget, this.#free);
    this.tree.load(words, root + TREE);
    const left = this.tree.freeStep(budget, this.#free);
    this.tree.save(words, root + TREE);
    return left === 0 ? 0 : this.#table.freeSome(words, root + TABLE, left);
  }

  /** The cursor is a rank. */
  evacuate(words: Uint32Array, root: number, cursor: number, budget: number): number {
    const { tree } = this;
    this.open(words, root);
    let rank = Math.max(0, cursor);
    for (let left = budget; left > 0 && rank < tree.size; left -= LEAF_STRIDE) {
      tree.evacuate(rank);
      this.#evacuateRecords(words, root, rank);
      rank += LEAF_STRIDE;
    }
    tree.save(words, root + TREE);
    return rank < tree.size ? rank : 0;
  }

  /** Moves LEAF_STEP records from `rank` on, and the table pages that lead to them. */
  #evacuateRecords(words: Uint32Array, root: number, rank: number): void {
    const { members, tree } = this;
    const cursor = this.#cursor;
    tree.seek(cursor, rank);
    for (let i = 0; i < LEAF_STRIDE && cursor.valid; i++, cursor.next()) {
      const { handle } = cursor;
      this.#table.evacuate(words, root + TABLE, rank + i);
      if (!members.isEvacuating(handle)) continue;
      const score = members.score(handle);
      const next = members.create(
        score,
        members.hash(handle),
        members.bytes(handle),
        members.start(handle),
        members.end(handle),
      );
      this.#table.replace(words, root + TABLE, handle, next);
      tree.replaceHandle(score, handle, next, members.bytes(next), members.start(next), members.end(next));
      members.free(handle);
    }
  }

  #count(words: Uint32Array, root: number, handle: Handle, sign: 1 | -1): void {
    this.#memory.journal?.price.add(TREE_PRICE_BYTES);
    const lanes = this.members.digest(handle);
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * lanes.low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * lanes.high;
  }
}

/** Stride between ranks that reaches every leaf: only the outermost have fewer members. */
const LEAF_STRIDE = 14;
/** Memory of a copied member without its text, while a journal holds the original. */
const COPIED_MEMBER_BYTES = 128;

function memberLength(words: Uint32Array, word: number): number {
  const descriptor = words[word + DESCRIPTOR]!;
  const length = (descriptor >>> KEY_LENGTH_SHIFT) & KEY_LENGTH_LONG;
  return length === KEY_LENGTH_LONG ? words[word + PLAIN_WORDS]! : length;
}
