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
import { assertLocal } from '../../base/assert.ts';
import { KiB, MiB } from '../../base/limits.ts';
import { copyWords } from './bytes.ts';
import type { CopyPrice } from './copy-price.ts';
import { type BlockId, type BlockKeeper, isBigId } from './pin-hooks.ts';
import { NO_ROW, RowIndex } from './row-index.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from './segments.ts';

/** Parts of a block that have a row: all of it, the used length of a buffer of its own, its head, and its pieces. */
const WHOLE = 0;
const USED_LENGTH = 1;
const HEAD = 2;
const FIRST_PIECE = 3;
/** Values of a row: the block is born, or the row says nothing. Any other value is the place of a copy. */
const BORN = 0;
const VOID = 1;
const FIRST_PLACE = 2;

/** Words at a record's beginning that include its positions. These change whenever another record is removed. */
const HEAD_WORDS = 10;
const PIECE_SHIFT = 8;
const PIECE_WORDS = 1 << (PIECE_SHIFT - 2);
/** Copies lie in chunks, since one growing array would need twice their memory. A longer copy has a chunk of its own. */
const CHUNK_SHIFT = 16;
const CHUNK_WORDS = 1 << CHUNK_SHIFT;
const CHUNKS_MAX = 2 ** (32 - CHUNK_SHIFT);
const HELD_MIN = (16 * KiB) / 4;
/** Most room for held blocks that is kept for the next use. */
const RETAINED_HELD_MAX = MiB / 4;

const firstWordOf = (id: BlockId): number => (isBigId(id) ? 0 : (id & UNIT_MASK) << 1);
const offsetOf = (part: number): number => Math.max(0, part - FIRST_PIECE) * PIECE_WORDS;

/** Action at a journal's end. Its argument saves a closure, of which a script on cold keys would make millions. */
type Action = (argument: number) => void;
const NO_ACTION: Action = () => undefined;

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
  /** Price of all open levels, to which a type reports each element that it changes. */
  readonly price: CopyPrice;
  readonly #memory: JournaledMemory;
  readonly #rows = new RowIndex();
  /** Copies, each its number of words and then these. A place has the chunk's number above CHUNK_SHIFT. */
  readonly #chunks = [new Uint32Array(CHUNK_WORDS)];
  #chunkEnd = FIRST_PLACE;
  /** Blocks that were freed, and are held. */
  #held = new Uint32Array(HELD_MIN);
  #heldCount = 0;
  /** Pins that need a held block. */
  readonly #keeperOf = new Map<BlockId, BlockKeeper>();
  /** Actions, each followed by its argument. */
  readonly #undoActions: (Action | number)[] = [];
  readonly #commitActions: (Action | number)[] = [];
  /** Places in `#undoActions` of the stubs that this level has made. */
  readonly #bornStubs = new Map<number, number>();

  constructor(memory: JournaledMemory, price: CopyPrice) {
    this.#memory = memory;
    this.price = price;
  }

  /** Registers what an undo must do besides restoring blocks. Actions run afterwards, the newest first. */
  onUndo(action: Action, argument = 0): void {
    this.#undoActions.push(action, argument);
  }

  /** Registers the undo of a value that has gone to the tier. */
  onUndoOfStub(action: Action, stub: number): void {
    this.#bornStubs.set(stub, this.#undoActions.length);
    this.onUndo(action, stub);
  }

  /** Returns true if this level has made the stub. An undo then leaves it alone, so it may be freed at once. */
  forgetsStub(stub: number): boolean {
    const at = this.#bornStubs.get(stub);
    if (at !== undefined) this.#undoActions[at] = NO_ACTION;
    return this.#bornStubs.delete(stub);
  }

  /** Puts off an action until the changes are final. */
  onCommit(action: Action, argument = 0): void {
    this.#commitActions.push(action, argument);
  }

  isBorn(id: BlockId): boolean {
    return this.#stateOf(id) === BORN;
  }

  /** True if the block is born, or has been kept whole. */
  covers(id: BlockId): boolean {
    return this.#stateOf(id) !== VOID;
  }

  /** True if an undo would free this record, or write to it. */
  hasRowOf(record: BlockId): boolean {
    return this.covers(record) || this.#rows.find(record, HEAD) !== NO_ROW;
  }

  #stateOf(id: BlockId): number {
    const row = this.#rows.find(id, WHOLE);
    return row === NO_ROW ? VOID : this.#rows.value(row);
  }

  // Reports of the allocator.

  born(id: BlockId): void {
    this.#rows.setValue(this.#rows.ensure(id, WHOLE, BORN), BORN);
    this.bornBytes += this.#memory.bytesOf(id);
  }

  keepWhole(id: BlockId): void {
    if (this.isKeeping) this.#keepPart(id, WHOLE, Infinity);
  }

  /** Copies at least bytes [from, to) of the block, unless it has them. */
  keep(id: BlockId, from: number, to: number): void {
    if (!this.isKeeping || this.covers(id)) return;
    if (to <= 4 * HEAD_WORDS) return this.#keepPart(id, HEAD, HEAD_WORDS);
    for (let piece = from >>> PIECE_SHIFT; piece * PIECE_WORDS * 4 < to; piece++)
      this.#keepPart(id, FIRST_PIECE + piece, PIECE_WORDS);
  }

  #keepPart(id: BlockId, part: number, wordsMax: number): void {
    const row = this.#rows.ensure(id, part, VOID);
    if (this.#rows.value(row) !== VOID) return;
    const count = Math.min(wordsMax, this.#lengthOf(id) - offsetOf(part));
    if (count > 0) this.#rows.setValue(row, this.#copy(this.#wordsOf(id), firstWordOf(id) + offsetOf(part), count));
  }

  /** Reports a buffer of its own, of which `usedBytes` count so far, and more will. */
  grows(number: BlockId, usedBytes: number): void {
    if (!this.isBorn(number)) this.#rows.ensure(number, USED_LENGTH, usedBytes);
  }

  /** Reports a block that is about to be freed, and the pin that needs it. Returns true if it must stay as it is. */
  holds(id: BlockId, keeper: BlockKeeper | undefined): boolean {
    const row = this.#rows.find(id, WHOLE);
    if (keeper !== undefined) this.#keeperOf.set(id, keeper);
    else if (row !== NO_ROW && this.#rows.value(row) === BORN) {
      this.#rows.setValue(row, VOID);
      this.bornBytes -= this.#memory.bytesOf(id);
      return false;
    }
    if (this.#heldCount === this.#held.length) {
      const held = this.#held;
      this.#held = new Uint32Array(2 * held.length);
      this.#held.set(held);
    }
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
    const chunks = this.#chunks;
    if (this.#chunkEnd + 1 + count > CHUNK_WORDS) {
      assertLocal(chunks.length < CHUNKS_MAX, 'the copies of a journal have places of 32 bits');
      chunks.push(new Uint32Array(Math.max(CHUNK_WORDS, 1 + count)));
      this.#chunkEnd = 0;
    }
    const chunk = chunks[chunks.length - 1]!;
    const at = this.#chunkEnd;
    chunk[at] = count;
    copyWords(source, from, chunk, at + 1, count);
    this.#chunkEnd += 1 + count;
    return (chunks.length - 1) * CHUNK_WORDS + at;
  }

  // Ends. Each needs a Memory without a journal or a keeper, and leaves this journal empty.

  undo(): void {
    const memory = this.#memory;
    const rows = this.#rows;
    for (let i = 0; i < this.#heldCount; i++) memory.unhold(this.#held[i]!);
    for (let row = rows.count - 1; row >= 0; row--) {
      const [id, part, value] = [rows.id(row), rows.part(row), rows.value(row)];
      if (part === USED_LENGTH) memory.setBigUsedBytes(id, value);
      else if (value === BORN) memory.freeAny(id);
      else if (value !== VOID) {
        const [chunk, at] = [this.#chunks[value >>> CHUNK_SHIFT]!, value % CHUNK_WORDS];
        copyWords(chunk, at + 1, this.#wordsOf(id), firstWordOf(id) + offsetOf(part), chunk[at]!);
      }
    }
    for (let i = this.#undoActions.length - 2; i >= 0; i -= 2) runAction(this.#undoActions, i);
    this.#clear();
  }

  commit(): void {
    const memory = this.#memory;
    for (let i = 0; i < this.#heldCount; i++) {
      memory.keeper = this.#keeperOfHeld(i);
      memory.freeHeld(this.#held[i]!);
    }
    memory.keeper = undefined;
    for (let i = 0; i < this.#commitActions.length; i += 2) runAction(this.#commitActions, i);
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
      else if (value !== VOID && !outer.covers(id))
        outer.#takeCopy(id, part, this.#chunks[value >>> CHUNK_SHIFT]!, value % CHUNK_WORDS);
    }
    for (let i = 0; i < this.#heldCount; i++)
      if (!outer.holds(this.#held[i]!, this.#keeperOfHeld(i))) this.#memory.freeHeld(this.#held[i]!);
    for (const action of this.#undoActions) outer.#undoActions.push(action);
    for (const action of this.#commitActions) outer.#commitActions.push(action);
    this.#clear();
  }

  #takeCopy(id: BlockId, part: number, chunk: Uint32Array, at: number): void {
    const row = this.#rows.ensure(id, part, VOID);
    if (this.#rows.value(row) === VOID) this.#rows.setValue(row, this.#copy(chunk, at + 1, chunk[at]!));
  }

  #keeperOfHeld(i: number): BlockKeeper | undefined {
    return this.#keeperOf.size === 0 ? undefined : this.#keeperOf.get(this.#held[i]!);
  }

  #clear(): void {
    this.isKeeping = false;
    this.bornBytes = this.#heldCount = 0;
    this.#rows.clear();
    this.#chunkEnd = FIRST_PLACE;
    while (this.#chunks.length > 1) this.#memory.discard(new Uint8Array(this.#chunks.pop()!.buffer));
    if (this.#held.length > RETAINED_HELD_MAX) this.#held = new Uint32Array(HELD_MIN);
    if (this.#keeperOf.size > 0) this.#keeperOf.clear();
    if (this.#bornStubs.size > 0) this.#bornStubs.clear();
    if (this.#undoActions.length > 0) this.#undoActions.length = 0;
    if (this.#commitActions.length > 0) this.#commitActions.length = 0;
  }
}

function runAction(actions: readonly (Action | number)[], i: number): void {
  (actions[i] as Action)(actions[i + 1] as number);
}
