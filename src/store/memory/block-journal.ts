// Journal of the blocks of a Memory, by which all their changes since one moment can be undone: one level of the
// keyspace's journal (src/store/keyspace/journal.ts). The allocator reports to it while it is `Memory.journal`.
//
// A block that is allocated after that moment is *born*: it needs no copy, and is freed at once. An older block is
// copied before its first write, whole or piece by piece, and is only held when it is freed.
//
// What must hold:
// - No older block is freed for good before the end, so each copy still has its block to go back to.
// - Copies may overlap. They go back newest first, so the oldest bytes win.
// - A pin gets a freed block only at the commit, since an undo would have to take it away again.
// Hot: indexes typed arrays directly.
import { KiB, MiB } from '../../base/limits.ts';
import { copyWords } from './bytes.ts';
import { type BlockId, type BlockKeeper, isBigId } from './pin-hooks.ts';
import { NO_ROW, RowIndex } from './row-index.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from './segments.ts';

/** Parts of a block that have a row: all of it, the used length of a buffer of its own, and from there on its pieces. */
const WHOLE = 0;
const USED_LENGTH = 1;
const FIRST_PIECE = 2;
/** Values of a row: the block is born, or was born and freed again. Any other value is the place of a copy. */
const BORN = 0;
const GONE = 1;
const FIRST_PLACE = 2;

const PIECE_SHIFT = 8;
const PIECE_WORDS = 1 << (PIECE_SHIFT - 2);
const COPIES_WORDS_MIN = (16 * KiB) / 4;
/** Most room for copies that is kept for the next use. */
const RETAINED_WORDS_MAX = MiB / 4;

const firstWordOf = (id: BlockId): number => (isBigId(id) ? 0 : (id & UNIT_MASK) << 1);
const offsetOf = (part: number): number => (part === WHOLE ? 0 : (part - FIRST_PIECE) * PIECE_WORDS);

/** Part of Memory (allocator.ts) that is used here. */
interface JournaledMemory {
  readonly words: readonly Uint32Array[];
  readonly bigWords: readonly Uint32Array[];
  keeper: BlockKeeper | undefined;
  discard(bytes: Uint8Array): void;
  bytesOf(id: BlockId): number;
  usableBytes(id: BlockId): number;
  setBigUsedBytes(number: BlockId, bytes: number): void;
  unhold(id: BlockId): void;
  freeHeld(id: BlockId): void;
  freeAny(id: BlockId): void;
}

export class BlockJournal {
  /** False until a key changes. Streams keep the records that they read too, which a mere reader should not pay for. */
  isKeeping = false;
  /** Bytes of the born blocks that are in use. */
  bornBytes = 0;
  readonly #memory: JournaledMemory;
  readonly #rows = new RowIndex();
  /** Copies, each its number of words and then these. */
  #copies = new Uint32Array(COPIES_WORDS_MIN);
  #copiesEnd = FIRST_PLACE;
  /** Blocks that were freed, and are held. */
  #held = new Uint32Array(COPIES_WORDS_MIN);
  #heldCount = 0;
  /** Pins that need a held block. */
  readonly #keeperOf = new Map<BlockId, BlockKeeper>();
  readonly #undoActions: (() => void)[] = [];
  readonly #commitActions: (() => void)[] = [];

  constructor(memory: JournaledMemory) {
    this.#memory = memory;
  }

  /** Registers what an undo must do besides restoring blocks. Actions run afterwards, the newest first. */
  onUndo(action: () => void): void {
    this.#undoActions.push(action);
  }

  /** Puts off an action until the changes are final. */
  onCommit(action: () => void): void {
    this.#commitActions.push(action);
  }

  isBorn(id: BlockId): boolean {
    return this.#stateOf(id) === BORN;
  }

  /** True if the block is born, or has been kept whole. */
  covers(id: BlockId): boolean {
    return this.#stateOf(id) !== GONE;
  }

  #stateOf(id: BlockId): number {
    const row = this.#rows.find(id, WHOLE);
    return row === NO_ROW ? GONE : this.#rows.value(row);
  }

  #setState(id: BlockId, state: number): void {
    const row = this.#rows.find(id, WHOLE);
    if (row === NO_ROW) this.#rows.add(id, WHOLE, state);
    else this.#rows.setValue(row, state);
  }

  // Reports of the allocator.

  born(id: BlockId): void {
    this.#setState(id, BORN);
    this.bornBytes += this.#memory.bytesOf(id);
  }

  keepWhole(id: BlockId): void {
    if (!this.isKeeping || this.covers(id)) return;
    this.#setState(id, this.#copy(this.#wordsOf(id), firstWordOf(id), this.#lengthOf(id)));
  }

  /** Copies at least bytes [from, to) of the block, unless it has them. */
  keep(id: BlockId, from: number, to: number): void {
    if (!this.isKeeping || this.covers(id)) return;
    for (let piece = from >>> PIECE_SHIFT; piece * PIECE_WORDS * 4 < to; piece++) {
      if (this.#rows.find(id, FIRST_PIECE + piece) !== NO_ROW) continue;
      const count = Math.min(PIECE_WORDS, this.#lengthOf(id) - piece * PIECE_WORDS);
      if (count <= 0) return;
      const place = this.#copy(this.#wordsOf(id), firstWordOf(id) + piece * PIECE_WORDS, count);
      this.#rows.add(id, FIRST_PIECE + piece, place);
    }
  }

  /** Reports a buffer of its own, of which `usedBytes` count so far, and more will. */
  grows(number: BlockId, usedBytes: number): void {
    if (this.isBorn(number) || this.#rows.find(number, USED_LENGTH) !== NO_ROW) return;
    this.#rows.add(number, USED_LENGTH, usedBytes);
  }

  /** Reports a block that is about to be freed, and the pin that needs it. Returns true if it must stay as it is. */
  holds(id: BlockId, keeper: BlockKeeper | undefined): boolean {
    if (keeper !== undefined) this.#keeperOf.set(id, keeper);
    else if (this.isBorn(id)) {
      this.#setState(id, GONE);
      this.bornBytes -= this.#memory.bytesOf(id);
      return false;
    }
    if (this.#heldCount === this.#held.length) this.#held = enlarged(this.#held, this.#heldCount + 1);
    this.#held[this.#heldCount++] = id;
    return true;
  }

  #wordsOf(id: BlockId): Uint32Array {
    return isBigId(id) ? this.#memory.bigWords[id]! : this.#memory.words[id >>> SEGMENT_SHIFT]!;
  }

  /** Returns the block's length in words. */
  #lengthOf(id: BlockId): number {
    return isBigId(id) ? this.#memory.bigWords[id]!.length : this.#memory.usableBytes(id) >>> 2;
  }

  /** Returns the place of the copy. */
  #copy(source: Uint32Array, from: number, count: number): number {
    const place = this.#copiesEnd;
    this.#copiesEnd += 1 + count;
    if (this.#copiesEnd > this.#copies.length) this.#replaceCopies(enlarged(this.#copies, this.#copiesEnd));
    this.#copies[place] = count;
    copyWords(source, from, this.#copies, place + 1, count);
    return place;
  }

  #replaceCopies(copies: Uint32Array<ArrayBuffer>): void {
    this.#memory.discard(new Uint8Array(this.#copies.buffer));
    this.#copies = copies;
  }

  // Ends. Each needs a Memory without a journal or a keeper, and leaves this journal empty.

  undo(): void {
    const memory = this.#memory;
    const rows = this.#rows;
    const copies = this.#copies;
    for (let i = 0; i < this.#heldCount; i++) memory.unhold(this.#held[i]!);
    for (let row = rows.count - 1; row >= 0; row--) {
      const [id, part, value] = [rows.id(row), rows.part(row), rows.value(row)];
      if (part === USED_LENGTH) memory.setBigUsedBytes(id, value);
      else if (value === BORN) memory.freeAny(id);
      else if (value !== GONE)
        copyWords(copies, value + 1, this.#wordsOf(id), firstWordOf(id) + offsetOf(part), copies[value]!);
    }
    for (let i = this.#undoActions.length - 1; i >= 0; i--) this.#undoActions[i]!();
    this.#clear();
  }

  commit(): void {
    const memory = this.#memory;
    for (let i = 0; i < this.#heldCount; i++) {
      memory.keeper = this.#keeperOfHeld(i);
      memory.freeHeld(this.#held[i]!);
    }
    memory.keeper = undefined;
    for (let i = 0; i < this.#commitActions.length; i++) this.#commitActions[i]!();
    this.#clear();
  }

  /** Passes all changes on to a journal that began earlier, as if they had been reported there. */
  joinInto(outer: BlockJournal): void {
    const rows = this.#rows;
    outer.isKeeping ||= this.isKeeping;
    for (let row = 0; row < rows.count; row++) {
      const [id, part, value] = [rows.id(row), rows.part(row), rows.value(row)];
      if (part === USED_LENGTH) outer.grows(id, value);
      else if (value === BORN) outer.born(id);
      else if (value !== GONE && !outer.covers(id)) outer.#takeCopy(id, part, this.#copies, value);
    }
    for (let i = 0; i < this.#heldCount; i++)
      if (!outer.holds(this.#held[i]!, this.#keeperOfHeld(i))) this.#memory.freeHeld(this.#held[i]!);
    for (const action of this.#undoActions) outer.onUndo(action);
    for (const action of this.#commitActions) outer.onCommit(action);
    this.#clear();
  }

  #takeCopy(id: BlockId, part: number, copies: Uint32Array, place: number): void {
    if (part === WHOLE) this.#setState(id, this.#copy(copies, place + 1, copies[place]!));
    else if (this.#rows.find(id, part) === NO_ROW)
      this.#rows.add(id, part, this.#copy(copies, place + 1, copies[place]!));
  }

  #keeperOfHeld(i: number): BlockKeeper | undefined {
    return this.#keeperOf.size === 0 ? undefined : this.#keeperOf.get(this.#held[i]!);
  }

  #clear(): void {
    this.isKeeping = false;
    this.bornBytes = this.#heldCount = 0;
    this.#rows.clear();
    this.#copiesEnd = FIRST_PLACE;
    if (this.#copies.length > RETAINED_WORDS_MAX) this.#replaceCopies(new Uint32Array(COPIES_WORDS_MIN));
    if (this.#held.length > RETAINED_WORDS_MAX) this.#held = new Uint32Array(COPIES_WORDS_MIN);
    if (this.#keeperOf.size > 0) this.#keeperOf.clear();
    if (this.#undoActions.length > 0) this.#undoActions.length = 0;
    if (this.#commitActions.length > 0) this.#commitActions.length = 0;
  }
}

/** Returns the words in an array of at least `length`. */
function enlarged(words: Uint32Array, length: number): Uint32Array<ArrayBuffer> {
  const more = new Uint32Array(Math.max(length, 2 * words.length));
  more.set(words);
  return more;
}
