// Ordered set of (score, member) outside the heap: a B+tree with subtree counts, which finds the position of a key and
// the key at a position in O(log n). Owns its nodes; the caller owns the member records that entries point to.
//
// Order: by score (−0 equals 0, no NaN), then by the member's bytes as memcmp compares them, the shorter first. Members
// are unique. An entry is a score and the handle of the member's record; the tree reads a member's bytes only through
// MemberOrder.
//
// The nodes are in btree-nodes.ts, cursors in btree-cursor.ts, the check of the invariants in btree-check.ts.
//
// What must hold:
// - Every leaf is at the same depth. Entries are in order, in a leaf and from leaf to next leaf.
// - An inner node's first entry and count of each child are true.
// - Every node has its minimum of entries, except the root and the nodes at both ends of a level; an inner root has at
//   least two children. (A full node at an end is split unevenly, so that adding in order leaves full nodes.)
// - The shape depends only on the sequence of insertions and removals. A tree that was loaded has another shape than
//   one that grew, so no reply and no price may show it.
// Hot: indexes typed arrays directly.
import { assertLocal as assert } from '../../base/assert.ts';
import type { Memory } from './allocator.ts';
import { BTreeChecker } from './btree-check.ts';
import type { BTreeCursor } from './btree-cursor.ts';
import { countBelowMember, countBelowScore, hasOneScore, seekRank } from './btree-descents.ts';
import {
  BTreeNodes,
  LEAF_BYTES,
  INNER_BYTES,
  LEAF_MAX,
  INNER_MAX,
  LEAF_MIN,
  INNER_MIN,
  COUNT,
  NEXT,
  PREVIOUS,
  LEAF_SCORES,
  INNER_SCORES,
  LEAF_HANDLES,
  INNER_HANDLES,
  CHILDREN,
  COUNTS,
  sumOf,
  type MemberOrder,
} from './btree-nodes.ts';
import type { Handle } from './segments.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from './segments.ts';

/** Words that store a tree while no BTree has it loaded: root, levels of inner nodes, entries, nodes, leaves. */
export const TREE_WORDS = 5;
/** Most levels of inner nodes that a path has room for. INNER_MIN to this power is more than there are handles. */
const DEPTH_MAX = 12;

/** Path of the current operation from the root down: inner nodes, and the index of the child taken in each. */
const pathNodes = new Uint32Array(DEPTH_MAX);
const pathIndexes = new Int32Array(DEPTH_MAX);

/** Operations on trees; one object serves any number in turn, see `load` and `save`. */
export class BTree {
  readonly #memory: Memory;
  readonly #order: MemberOrder;
  /** Root node; 0 while the tree is empty. */
  #root: Handle = 0;
  /** Levels of inner nodes. */
  #depth = 0;
  #size = 0;
  readonly #nodes: BTreeNodes;
  /** Leaf that `#find` reached. */
  #leaf: Handle = 0;

  constructor(memory: Memory, order: MemberOrder) {
    this.#memory = memory;
    this.#order = order;
    this.#nodes = new BTreeNodes(memory);
  }

  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#nodes.leaves * LEAF_BYTES + (this.#nodes.nodes - this.#nodes.leaves) * INNER_BYTES;
  }

  /** Loads the tree stored in these TREE_WORDS words; zeros are an empty tree. */
  load(words: Uint32Array, at: number): void {
    this.#root = words[at]!;
    this.#depth = words[at + 1]!;
    this.#size = words[at + 2]!;
    this.#nodes.nodes = words[at + 3]!;
    this.#nodes.leaves = words[at + 4]!;
  }

  save(words: Uint32Array, at: number): void {
    words[at] = this.#root;
    words[at + 1] = this.#depth;
    words[at + 2] = this.#size;
    words[at + 3] = this.#nodes.nodes;
    words[at + 4] = this.#nodes.leaves;
  }

  /** Adds an entry. The member, bytes[start, end), must not be in the tree. */
  insert(score: number, handle: Handle, bytes: Uint8Array, start: number, end: number): void {
    if (this.#root === 0) {
      this.#root = this.#nodes.newLeaf(0, 0);
      this.#depth = 0;
    }
    this.#insertAt(this.#findToChange(score, bytes, start, end), score, handle);
  }

  /**
   * Adds entries that are in order and follow all others, a leaf at a time. The tree gets the shape that `insert` would
   * give it. It must be new, so that none is pinned, and not empty.
   */
  appendAll(handles: Uint32Array, scores: Float64Array, count: number): void {
    const { words, doubles } = this.#memory;
    for (let i = 0; i < count;) {
      const leaf = this.#findLastLeaf();
      const own = words[leaf >>> SEGMENT_SHIFT]!;
      const word = (leaf & UNIT_MASK) << 1;
      const used = own[word + COUNT]!;
      const added = Math.min(LEAF_MAX - used, count - i);
      if (added === 0) {
        this.#insertAt(used, scores[i]!, handles[i++]!);
        continue;
      }
      const ownScores = doubles[leaf >>> SEGMENT_SHIFT]!;
      for (let at = used; at < used + added; at++, i++) {
        ownScores[(leaf & UNIT_MASK) + LEAF_SCORES + at] = scores[i]!;
        own[word + LEAF_HANDLES + at] = handles[i]!;
      }
      own[word + COUNT] = used + added;
      this.#addToCounts(added);
      this.#size += added;
    }
  }

  /** Sets `#leaf` and the path. */
  #findLastLeaf(): Handle {
    let node = this.#root;
    for (let level = 0; level < this.#depth; level++) {
      const own = this.#memory.words[node >>> SEGMENT_SHIFT]!;
      const word = (node & UNIT_MASK) << 1;
      pathNodes[level] = node;
      pathIndexes[level] = own[word + COUNT]! - 1;
      node = own[word + CHILDREN + own[word + COUNT]! - 1]!;
    }
    return (this.#leaf = node);
  }

  /** Adds an entry at `at` of `#leaf`. The path must lead there. */
  #insertAt(at: number, score: number, handle: Handle): void {
    this.#addToCounts(1);
    this.#size++;
    const leaf = this.#leaf;
    const count = this.#memory.words[leaf >>> SEGMENT_SHIFT]![((leaf & UNIT_MASK) << 1) + COUNT]!;
    if (count === LEAF_MAX) {
      this.#splitLeaf(at, score, handle);
      return;
    }
    this.#nodes.putInLeaf(leaf, at, score, handle);
    if (at === 0) this.#setFirst(this.#depth, score, handle);
  }

  /** Removes an entry, which must be in the tree, and returns its handle. */
  remove(score: number, bytes: Uint8Array, start: number, end: number): Handle {
    const at = this.#findToChange(score, bytes, start, end);
    const handle = this.#expectAt(at, bytes, start, end);
    this.#removeFound(at);
    return handle;
  }

  /** Changes the score of a member, which must have `oldScore`. */
  changeScore(oldScore: number, score: number, bytes: Uint8Array, start: number, end: number): void {
    const at = this.#findToChange(oldScore, bytes, start, end);
    const handle = this.#expectAt(at, bytes, start, end);
    if (this.#staysAt(at, score, bytes, start, end)) {
      this.#memory.doubles[this.#leaf >>> SEGMENT_SHIFT]![(this.#leaf & UNIT_MASK) + LEAF_SCORES + at] = score;
      if (at === 0) this.#setFirst(this.#depth, score, handle);
      return;
    }
    this.#removeFound(at);
    this.insert(score, handle, bytes, start, end);
  }

  /** Updates the entry of a member whose record has moved from `handle` to `next`. Only `next` must be readable. */
  replaceHandle(score: number, handle: Handle, next: Handle, bytes: Uint8Array, start: number, end: number): void {
    const at = this.#findToChange(score, bytes, start, end);
    const leaf = this.#leaf;
    const words = this.#memory.words[leaf >>> SEGMENT_SHIFT]!;
    const word = ((leaf & UNIT_MASK) << 1) + LEAF_HANDLES + at;
    assert(words[word] === handle, () => `record ${handle} is in the tree`);
    words[word] = next;
    if (at === 0) this.#setFirst(this.#depth, score, next);
  }

  /** Returns the number of entries before (score, bytes[start, end)). */
  rank(score: number, bytes: Uint8Array, start: number, end: number): number {
    if (this.#root === 0) return 0;
    const at = this.#find(score, bytes, start, end);
    return this.#countBefore() + at;
  }

  /** Returns the number of entries with a score below `score`, or also equal to it if `inclusive`. */
  countBelowScore(score: number, inclusive: boolean): number {
    return countBelowScore(this.#memory, this.#root, this.#depth, score, inclusive);
  }

  /** True if all entries have the same score, so that they are in the order of their members. */
  get hasOneScore(): boolean {
    return this.#root === 0 || hasOneScore(this.#memory, this.#root, this.#depth);
  }

  /**
   * Returns the number of entries with a member before bytes[start, end), or also equal to it if `inclusive`. Without
   * `hasOneScore` the result depends on the tree's shape.
   */
  countBelowMember(bytes: Uint8Array, start: number, end: number, inclusive: boolean): number {
    return countBelowMember(this.#memory, this.#order, this.#root, this.#depth, bytes, start, end, inclusive);
  }

  /** Puts the cursor on the entry at `rank`, or on none if there is no such entry. */
  seek(cursor: BTreeCursor, rank: number): void {
    if (rank < 0 || rank >= this.#size) cursor.place(this.#memory, 0, 0);
    else seekRank(this.#memory, this.#root, this.#depth, cursor, rank);
  }

  /**
   * Puts the cursor on the first entry not before the key, or with `isBefore` on the last one before it; on none if
   * there is none.
   */
  seekKey(cursor: BTreeCursor, score: number, bytes: Uint8Array, start: number, end: number, isBefore: boolean): void {
    const at = this.#root === 0 ? 0 : this.#find(score, bytes, start, end);
    if (this.#root === 0) cursor.place(this.#memory, 0, 0);
    else if (isBefore) cursor.placeBefore(this.#memory, this.#leaf, at);
    else cursor.placeAt(this.#memory, this.#leaf, at);
  }

  /**
   * Frees nodes from the end on, and with `free` their records: up to `budget` of both. Returns the budget left. Once
   * begun, the tree may not be used otherwise.
   */
  freeStep(budget: number, free?: (handle: Handle) => void): number {
    this.#size = 0;
    if (this.#root === 0) return budget;
    const left = this.#nodes.freeSome(this.#root, this.#depth, budget, free);
    if (this.#nodes.nodes > 0) return left;
    this.#root = 0;
    this.#depth = 0;
    return left;
  }

  /**
   * Moves the nodes on the way to `rank` out of segments being evacuated, and returns their bytes. A call for each
   * leaf's first rank moves every node.
   */
  evacuate(rank: number): number {
    const memory = this.#memory;
    let moved = 0;
    if (rank >= this.#size) return 0;
    let node = this.#root;
    let rest = rank;
    for (let level = 0; level <= this.#depth; level++) {
      if (memory.isEvacuating(node)) {
        node = this.#moveNode(node, level);
        moved += level === this.#depth ? LEAF_BYTES : INNER_BYTES;
      }
      if (level === this.#depth) break;
      const words = memory.words[node >>> SEGMENT_SHIFT]!;
      const word = (node & UNIT_MASK) << 1;
      let i = 0;
      while (rest >= words[word + COUNTS + i]!) rest -= words[word + COUNTS + i++]!;
      pathNodes[level] = node;
      pathIndexes[level] = i;
      node = words[word + CHILDREN + i]!;
    }
    return moved;
  }

  /** Asserts every invariant. For tests: reads the whole tree. */
  check(): void {
    const checker = new BTreeChecker(this.#memory);
    if (this.#root !== 0) checker.node(this.#root, this.#depth, true, true);
    assert(checker.entries === this.#size, () => `${checker.entries} entries in a tree that says ${this.#size}`);
    assert(
      checker.nodes === this.#nodes.nodes,
      () => `${checker.nodes} nodes in a tree that says ${this.#nodes.nodes}`,
    );
    assert(
      checker.leaves === this.#nodes.leaves,
      () => `${checker.leaves} leaves in a tree that says ${this.#nodes.leaves}`,
    );
  }

  /** Does what `#find` does, and keeps the nodes of the path. */
  #findToChange(score: number, bytes: Uint8Array, start: number, end: number): number {
    const at = this.#find(score, bytes, start, end);
    const memory = this.#memory;
    if (memory.keeper === undefined && memory.journal === undefined) return at;
    for (let level = 0; level < this.#depth; level++) memory.keep(pathNodes[level]!);
    memory.keep(this.#leaf);
    return at;
  }

  /** Fills the path to the key's leaf. Returns the position in `#leaf` of the first entry not before the key. */
  #find(score: number, bytes: Uint8Array, start: number, end: number): number {
    const memory = this.#memory;
    const order = this.#order;
    const depth = this.#depth;
    let node = this.#root;
    for (let level = 0; level < depth; level++) {
      const words = memory.words[node >>> SEGMENT_SHIFT]!;
      const doubles = memory.doubles[node >>> SEGMENT_SHIFT]!;
      const word = (node & UNIT_MASK) << 1;
      const scores = (node & UNIT_MASK) + INNER_SCORES;
      // Finds the last child whose first entry is not after the key, or else the first child.
      let low = 0;
      let high = words[word + COUNT]!;
      while (high - low > 1) {
        const middle = (low + high) >>> 1;
        const s = doubles[scores + middle]!;
        if (s < score || (s === score && order.compare(words[word + INNER_HANDLES + middle]!, bytes, start, end) <= 0))
          low = middle;
        else high = middle;
      }
      pathNodes[level] = node;
      pathIndexes[level] = low;
      node = words[word + CHILDREN + low]!;
    }
    this.#leaf = node;
    const words = memory.words[node >>> SEGMENT_SHIFT]!;
    const doubles = memory.doubles[node >>> SEGMENT_SHIFT]!;
    const handles = ((node & UNIT_MASK) << 1) + LEAF_HANDLES;
    const scores = (node & UNIT_MASK) + LEAF_SCORES;
    let low = 0;
    let high = words[((node & UNIT_MASK) << 1) + COUNT]!;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const s = doubles[scores + middle]!;
      if (s < score || (s === score && order.compare(words[handles + middle]!, bytes, start, end) < 0))
        low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the handle at `at` of `#leaf`, whose member must be bytes[start, end). */
  #expectAt(at: number, bytes: Uint8Array, start: number, end: number): Handle {
    const leaf = this.#leaf;
    assert(leaf !== 0 && this.#root !== 0, 'a member to be found is in a tree that is not empty');
    const words = this.#memory.words[leaf >>> SEGMENT_SHIFT]!;
    const word = (leaf & UNIT_MASK) << 1;
    assert(at < words[word + COUNT]!, 'a member to be found is in the tree');
    const handle = words[word + LEAF_HANDLES + at]!;
    assert(this.#order.compare(handle, bytes, start, end) === 0, 'a member to be found is in the tree');
    return handle;
  }

  /** Returns true if the entry at `at` of `#leaf` would keep its place with this score. */
  #staysAt(at: number, score: number, bytes: Uint8Array, start: number, end: number): boolean {
    const leaf = this.#leaf;
    const words = this.#memory.words[leaf >>> SEGMENT_SHIFT]!;
    const doubles = this.#memory.doubles[leaf >>> SEGMENT_SHIFT]!;
    const word = (leaf & UNIT_MASK) << 1;
    const scores = (leaf & UNIT_MASK) + LEAF_SCORES;
    if (at === 0) {
      if (words[word + PREVIOUS] !== 0) return false;
    } else {
      const s = doubles[scores + at - 1]!;
      if (
        s > score ||
        (s === score && this.#order.compare(words[word + LEAF_HANDLES + at - 1]!, bytes, start, end) > 0)
      )
        return false;
    }
    if (at + 1 === words[word + COUNT]!) return words[word + NEXT] === 0;
    const s = doubles[scores + at + 1]!;
    return (
      s > score || (s === score && this.#order.compare(words[word + LEAF_HANDLES + at + 1]!, bytes, start, end) > 0)
    );
  }

  #countBefore(): number {
    let total = 0;
    for (let level = 0; level < this.#depth; level++) {
      const node = pathNodes[level]!;
      total += sumOf(
        this.#memory.words[node >>> SEGMENT_SHIFT]!,
        ((node & UNIT_MASK) << 1) + COUNTS,
        pathIndexes[level]!,
      );
    }
    return total;
  }

  #addToCounts(by: number): void {
    for (let level = 0; level < this.#depth; level++) {
      const node = pathNodes[level]!;
      this.#memory.words[node >>> SEGMENT_SHIFT]![((node & UNIT_MASK) << 1) + COUNTS + pathIndexes[level]!]! += by;
    }
  }

  /**
   * Updates the first entry in the nodes above, as far up as the changed node is in the first child. `level` is the
   * changed node's depth.
   */
  #setFirst(level: number, score: number, handle: Handle): void {
    for (let above = level - 1; above >= 0; above--) {
      const node = pathNodes[above]!;
      const i = pathIndexes[above]!;
      this.#memory.doubles[node >>> SEGMENT_SHIFT]![(node & UNIT_MASK) + INNER_SCORES + i] = score;
      this.#memory.words[node >>> SEGMENT_SHIFT]![((node & UNIT_MASK) << 1) + INNER_HANDLES + i] = handle;
      if (i > 0) return;
    }
  }

  /** Splits `#leaf`, which is full, and adds an entry at `at`. The counts above must include the new entry already. */
  #splitLeaf(at: number, score: number, handle: Handle): void {
    const { words: allWords } = this.#memory;
    const leaf = this.#leaf;
    const word = (leaf & UNIT_MASK) << 1;
    const next = allWords[leaf >>> SEGMENT_SHIFT]![word + NEXT]!;
    const isLast = next === 0;
    const isFirst = allWords[leaf >>> SEGMENT_SHIFT]![word + PREVIOUS] === 0;
    let keep = (LEAF_MAX + 1) >>> 1;
    if (isLast && at === LEAF_MAX) keep = LEAF_MAX;
    else if (isFirst && at === 0) keep = 0;
    else if (at < keep) keep--;
    const right = this.#nodes.newLeaf(leaf, next);
    this.#nodes.moveEntries(leaf, keep, right, 0, LEAF_MAX - keep);
    if (at <= keep && !(at === keep && keep === LEAF_MAX)) this.#nodes.putInLeaf(leaf, at, score, handle);
    else this.#nodes.putInLeaf(right, at - keep, score, handle);
    if (at === 0) this.#setFirst(this.#depth, score, handle);
    this.#addSibling(this.#depth, leaf, right);
  }

  /** Adds `right` to the parent. `right` was split off `left`, which is at depth `level` of the path. */
  #addSibling(level: number, left: Handle, right: Handle): void {
    const memory = this.#memory;
    if (level === 0) {
      const root = this.#nodes.newInner();
      this.#nodes.putChild(root, 0, left, this.#depth === 0);
      this.#nodes.putChild(root, 1, right, this.#depth === 0);
      assert(this.#depth + 1 < DEPTH_MAX, 'a tree is no deeper than a path');
      this.#root = root;
      this.#depth++;
      return;
    }
    const parent = pathNodes[level - 1]!;
    const at = pathIndexes[level - 1]! + 1;
    const isLeaf = level === this.#depth;
    const words = memory.words[parent >>> SEGMENT_SHIFT]!;
    const word = (parent & UNIT_MASK) << 1;
    words[word + COUNTS + at - 1] = this.#nodes.countOf(left, isLeaf);
    if (words[word + COUNT]! < INNER_MAX) {
      this.#nodes.putChild(parent, at, right, isLeaf);
      return;
    }
    let keep = (INNER_MAX + 1) >>> 1;
    if (at === INNER_MAX && this.#isLastOfLevel(level - 1)) keep = INNER_MAX;
    else if (at === 1 && this.#isFirstOfLevel(level - 1)) keep = 1;
    const sibling = this.#nodes.newInner();
    this.#nodes.moveChildren(parent, keep, sibling, 0, INNER_MAX - keep);
    if (at <= keep && keep < INNER_MAX) this.#nodes.putChild(parent, at, right, isLeaf);
    else this.#nodes.putChild(sibling, at - keep, right, isLeaf);
    this.#addSibling(level - 1, parent, sibling);
  }

  #isLastOfLevel(level: number): boolean {
    for (let above = level - 1; above >= 0; above--) {
      const node = pathNodes[above]!;
      if (pathIndexes[above]! + 1 !== this.#memory.words[node >>> SEGMENT_SHIFT]![((node & UNIT_MASK) << 1) + COUNT]!)
        return false;
    }
    return true;
  }

  #isFirstOfLevel(level: number): boolean {
    for (let above = level - 1; above >= 0; above--) if (pathIndexes[above] !== 0) return false;
    return true;
  }

  /** Removes the entry at `at` of `#leaf`. The path must lead there. */
  #removeFound(at: number): void {
    const memory = this.#memory;
    const leaf = this.#leaf;
    this.#addToCounts(-1);
    this.#size--;
    const words = memory.words[leaf >>> SEGMENT_SHIFT]!;
    const doubles = memory.doubles[leaf >>> SEGMENT_SHIFT]!;
    const word = (leaf & UNIT_MASK) << 1;
    const scores = (leaf & UNIT_MASK) + LEAF_SCORES;
    const count = words[word + COUNT]! - 1;
    for (let i = at; i < count; i++) {
      doubles[scores + i] = doubles[scores + i + 1]!;
      words[word + LEAF_HANDLES + i] = words[word + LEAF_HANDLES + i + 1]!;
    }
    words[word + COUNT] = count;
    if (at === 0 && count > 0) this.#setFirst(this.#depth, doubles[scores]!, words[word + LEAF_HANDLES]!);
    if (count < LEAF_MIN) this.#refill(this.#depth, leaf);
  }

  /**
   * Joins a node that has few entries with a neighbour under the same parent, or shares entries evenly. `level` is its
   * depth in the path.
   */
  #refill(level: number, node: Handle): void {
    const memory = this.#memory;
    const isLeaf = level === this.#depth;
    const own = memory.words[node >>> SEGMENT_SHIFT]![((node & UNIT_MASK) << 1) + COUNT]!;
    if (level === 0) {
      if (own === 0) {
        this.#root = 0;
        if (isLeaf) this.#nodes.freeLeaf(node);
        else this.#nodes.freeInner(node);
        this.#depth = 0;
      } else this.#lowerRoot();
      return;
    }
    const parent = pathNodes[level - 1]!;
    const parentWords = memory.words[parent >>> SEGMENT_SHIFT]!;
    const parentWord = (parent & UNIT_MASK) << 1;
    const index = pathIndexes[level - 1]!;
    const leftAt = index > 0 ? index - 1 : 0;
    if (parentWords[parentWord + COUNT]! === 1) {
      // An only child, at an end of its level, is freed once it is empty.
      if (own > 0) return;
      if (isLeaf) this.#nodes.freeLeaf(node);
      else this.#nodes.freeInner(node);
      this.#nodes.removeChild(parent, 0);
      this.#refill(level - 1, parent);
      return;
    }
    const left = parentWords[parentWord + CHILDREN + leftAt]!;
    const right = parentWords[parentWord + CHILDREN + leftAt + 1]!;
    const leftCount = memory.words[left >>> SEGMENT_SHIFT]![((left & UNIT_MASK) << 1) + COUNT]!;
    const rightCount = memory.words[right >>> SEGMENT_SHIFT]![((right & UNIT_MASK) << 1) + COUNT]!;
    const total = leftCount + rightCount;
    const max = isLeaf ? LEAF_MAX : INNER_MAX;
    const leftWanted = total <= max ? total : total >>> 1;
    if (leftWanted > leftCount) this.#nodes.move(isLeaf, right, 0, left, leftCount, leftWanted - leftCount);
    else this.#nodes.move(isLeaf, left, leftWanted, right, 0, leftCount - leftWanted);
    this.#nodes.describe(parent, leftAt, isLeaf);
    // The first entry changes only if the first child was empty.
    if (leftAt === 0) {
      const first = memory.doubles[parent >>> SEGMENT_SHIFT]![(parent & UNIT_MASK) + INNER_SCORES]!;
      this.#setFirst(level - 1, first, parentWords[parentWord + INNER_HANDLES]!);
    }
    if (leftWanted < total) {
      this.#nodes.describe(parent, leftAt + 1, isLeaf);
      return;
    }
    if (isLeaf) this.#nodes.freeLeaf(right);
    else this.#nodes.freeInner(right);
    this.#nodes.removeChild(parent, leftAt + 1);
    if (parentWords[parentWord + COUNT]! < INNER_MIN) this.#refill(level - 1, parent);
  }

  /** Replaces an inner root that has one child by that child. */
  #lowerRoot(): void {
    while (this.#depth > 0) {
      const root = this.#root;
      const words = this.#memory.words[root >>> SEGMENT_SHIFT]!;
      const word = (root & UNIT_MASK) << 1;
      if (words[word + COUNT]! > 1) return;
      this.#root = words[word + CHILDREN]!;
      this.#depth--;
      this.#nodes.freeInner(root);
    }
  }

  /** Moves a node at depth `level` of the path to another block. */
  #moveNode(node: Handle, level: number): Handle {
    const memory = this.#memory;
    const isLeaf = level === this.#depth;
    const bytes = isLeaf ? LEAF_BYTES : INNER_BYTES;
    const next = memory.allocate(bytes);
    const from = (node & UNIT_MASK) << 3;
    memory.bytes[next >>> SEGMENT_SHIFT]!.set(
      memory.bytes[node >>> SEGMENT_SHIFT]!.subarray(from, from + bytes),
      (next & UNIT_MASK) << 3,
    );
    if (level === 0) this.#root = next;
    else {
      const parent = pathNodes[level - 1]!;
      memory.words[parent >>> SEGMENT_SHIFT]![((parent & UNIT_MASK) << 1) + CHILDREN + pathIndexes[level - 1]!] = next;
    }
    if (isLeaf) {
      const words = memory.words[next >>> SEGMENT_SHIFT]!;
      const word = (next & UNIT_MASK) << 1;
      if (words[word + NEXT] !== 0) this.#nodes.link(words[word + NEXT]!, PREVIOUS, next);
      if (words[word + PREVIOUS] !== 0) this.#nodes.link(words[word + PREVIOUS]!, NEXT, next);
    }
    memory.free(node);
    return next;
  }
}
