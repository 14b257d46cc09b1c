// Pins of large values. A pinned value can be read, slice by slice, as it was at the pin, while commands change, rename
// or delete it. The pin has a copy of the key's record, and KeptBlocks has the blocks that have changed since.
//
// What must hold:
// - While a pinned value changes, it is the memory's `keeper`. Its type calls `keep` before it writes to a block that
//   readers use, and `old` on each handle that a reader takes out of a block.
// - A record that is deleted, and blocks that are freed without a copy, are held until the value's last pin ends.
// - A pinned value does not go cold, but a stream's blocks do. A value that is cold already needs only a copy of its
//   record and a hold on its stub, since its bytes never change.
// - Pins are local to the node: they change no outcome, and no `memoryUsage`.
import { assert } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';
import { BIG_BYTES, type Memory } from '../memory/allocator.ts';
import { type BlockFile, BlockStore, KeptBlocks } from '../memory/kept-blocks.ts';
import type { BlockId, BlockKeeper } from '../memory/pin-hooks.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import type { Stub } from '../tier/stubs.ts';
import type { Records } from './record.ts';
import type { Handle } from './types.ts';

/**
 * Memory from which a value is pinned. A smaller one is copied whole, in a few milliseconds at most, and need not be held
 * if it is deleted. A change also copies this much of the blocks that it frees, and holds further ones.
 */
const PINNED_BYTES_MIN = MiB;
const BATCH_BLOCKS = 1024;

export interface Pin {
  /** Runs one slice of the reader, between two commands. See `KeptBlocks.read`. */
  read<Result>(slice: (h: Handle) => Result): Result;
  /** May free memory, so it must not run during a change or a slice. */
  release(): void;
}

/** Blocks that wait to be freed. */
interface Batch {
  readonly blocks: Uint32Array;
  count: number;
}

class PinnedValue implements BlockKeeper {
  readonly readers: KeptBlocks[] = [];
  readonly heldRecords: Handle[] = [];
  readonly heldBlocks: Batch[] = [];
  readonly heldStubs: Stub[] = [];
  /** Bytes of freed blocks that the present change may still copy. */
  budget = 0;
  /** Present record of the key. */
  record: Handle;
  readonly #byRecord: Map<Handle, PinnedValue>;
  readonly #memory: Memory;

  constructor(record: Handle, byRecord: Map<Handle, PinnedValue>, memory: Memory) {
    this.record = record;
    this.#memory = memory;
    this.#byRecord = byRecord.set(record, this);
  }

  /** Follows the key to another record; 0: the key no longer has this value. */
  moveTo(record: Handle): void {
    const before = this.record;
    this.#memory.journal?.onUndo(() => this.moveTo(this.readers.length > 0 ? before : 0));
    this.#byRecord.delete(before);
    this.record = record;
    if (record !== 0) this.#byRecord.set(record, this);
  }

  born(id: BlockId): void {
    for (const reader of this.readers) reader.born(id);
  }

  keep(id: BlockId, from: number, to: number): void {
    for (const reader of this.readers) reader.keep(id, from, to);
  }

  holdsStub(stub: Stub): boolean {
    return this.readers.length > 0 && this.heldStubs.push(stub) > 0;
  }

  needs(id: BlockId): boolean {
    return this.#freedBytes(id) > 0;
  }

  /** Notes that a block is freed. Returns how many of its bytes the readers lack. */
  #freedBytes(id: BlockId): number {
    // Each pin has a copy of the record.
    if (id === this.record) {
      this.moveTo(0);
      return 0;
    }
    let bytes = 0;
    for (const reader of this.readers) bytes += reader.missingBytes(id);
    return bytes;
  }

  holds(id: BlockId): boolean {
    const bytes = this.#freedBytes(id);
    if (bytes === 0) return false;
    if (bytes <= this.budget) {
      this.budget -= bytes;
      this.keep(id, 0, Infinity);
      return false;
    }
    let batch = this.heldBlocks.at(-1);
    if (batch === undefined || batch.count === BATCH_BLOCKS)
      this.heldBlocks.push((batch = { blocks: new Uint32Array(BATCH_BLOCKS), count: 0 }));
    batch.blocks[batch.count++] = id;
    return true;
  }
}

export interface PinsOwner {
  /** Frees a record and its value, perhaps bit by bit. */
  discardRecord(h: Handle): void;
  /** Is called before blocks are added to those that `freeReleased` frees. */
  willDiscard(): void;
}

export class Pins {
  /** Memory from which readers pin a value. Lower in the simulation, which has few data. */
  bytesMin = PINNED_BYTES_MIN;
  /** Number of pinned values, with deleted ones. */
  count = 0;
  /** Memory of the records that are held, with their values. */
  heldBytes = 0;
  readonly #memory: Memory;
  readonly #records: Records;
  readonly #owner: PinsOwner;
  readonly #byRecord = new Map<Handle, PinnedValue>();
  /** Value whose change began last, if it is pinned. */
  #changed: PinnedValue | undefined;
  /** Blocks that were held for pins which have ended. */
  #released: Batch[] = [];
  /** Number of records from `holdCold`. */
  #coldRecords = 0;
  #isAbandoned = false;

  constructor(records: Records, owner: PinsOwner) {
    this.#memory = records.memory;
    this.#records = records;
    this.#owner = owner;
  }

  /** True while a reader needs memory that may belong to no key. */
  get isHolding(): boolean {
    return this.count > 0 || this.#coldRecords > 0;
  }

  has(h: Handle): boolean {
    return this.count > 0 && this.#byRecord.has(h);
  }

  /** Returns a record, in no table, that has the cold key as it is now, until `releaseCold`. Reads nothing. */
  holdCold(h: Handle): Handle {
    const records = this.#records;
    records.cold!.hold(records.stub(h));
    this.#coldRecords++;
    const held = this.#memory.unjournaled(() => records.relocate(h));
    this.heldBytes += this.#memory.usableBytes(held);
    return held;
  }

  /** Must not run during a change. */
  releaseCold(held: Handle): void {
    if (this.#isAbandoned) return;
    const records = this.#records;
    records.cold!.letGo(records.stub(held));
    this.#coldRecords--;
    this.heldBytes -= this.#memory.usableBytes(held);
    this.#memory.unjournaled(() => this.#memory.free(held));
  }

  /** Returns a pin for a record from `holdCold`, which the pin releases. */
  pinHeld(held: Handle): Pin {
    const [cold, stub] = [this.#records.cold!, this.#records.stub(held)];
    let state: 'waiting' | 'reading' | 'released' = 'waiting';
    return {
      read: (slice) => {
        assert(state !== 'released' && !this.#isAbandoned, 'a value is read while it is pinned');
        if (state === 'waiting') cold.beginReading(stub);
        state = 'reading';
        return slice(held);
      },
      release: () => {
        if (state === 'reading' && !this.#isAbandoned) cold.endReading(stub);
        if (state !== 'released') this.releaseCold(held);
        state = 'released';
      },
    };
  }

  isLarge(h: Handle): boolean {
    return this.#records.memoryUsage(h) >= this.bytesMin;
  }

  /** Returns room for the old blocks of any number of pins. */
  keptIn(file: BlockFile): BlockStore {
    return new BlockStore(this.#memory, file);
  }

  /** Pins a key as it is now. It may be about to change, but must not be in the middle of a change. */
  pin(h: Handle, store: BlockStore): Pin {
    if (this.#records.isCold(h)) return this.pinHeld(this.holdCold(h));
    const memory = this.#memory;
    const kept = new KeptBlocks(memory, store);
    const value = this.#byRecord.get(h) ?? new PinnedValue(h, this.#byRecord, memory);
    if (value.readers.push(kept) === 1) this.count++;
    const [bytes, start] = [memory.bytes[h >>> SEGMENT_SHIFT]!, (h & UNIT_MASK) << 3];
    const record = bytes.slice(start, start + memory.usableBytes(h));
    let isReleased = false;
    return {
      read: (slice) => {
        assert(!isReleased && !this.#isAbandoned, 'a value is read while it is pinned');
        return kept.read(record, slice);
      },
      release: () => {
        if (isReleased) return;
        isReleased = true;
        value.readers.splice(value.readers.indexOf(kept), 1);
        if (value.readers.length === 0 && !this.#isAbandoned) memory.unjournaled(() => this.#end(value));
      },
    };
  }

  #end(value: PinnedValue): void {
    value.moveTo(0);
    this.count--;
    if (this.#changed === value) this.#changed = this.#memory.keeper = undefined;
    for (const h of value.heldRecords) {
      this.heldBytes -= this.#records.memoryUsage(h);
      this.#owner.discardRecord(h);
    }
    for (const stub of value.heldStubs) this.#records.cold!.letGo(stub);
    this.#owner.willDiscard();
    for (const batch of value.heldBlocks) this.#released.push(batch);
  }

  /** Ends all pins without freeing anything, since the whole memory is given back. */
  abandon(): void {
    this.#isAbandoned = true;
    this.count = this.heldBytes = this.#coldRecords = 0;
    this.reset();
  }

  /** Forgets the blocks that wait to be freed, since the memory is reset. */
  reset(): void {
    this.#released = [];
  }

  // Calls of the key table.

  /** Makes the value the memory's keeper, if it is pinned. The end of the change removes the keeper. */
  beginChange(h: Handle): void {
    const value = (this.#changed = this.#memory.keeper = this.#byRecord.get(h));
    if (value !== undefined) value.budget = this.bytesMin + value.readers.length * this.#flatBytes(h);
  }

  /**
   * Returns the size of a value that is one block, or 0. It is copied when it goes, since taking it out of the digest
   * costs as much. A full cache would have no room to hold all that it evicts.
   */
  #flatBytes(h: Handle): number {
    const records = this.#records;
    return records.isExternal(h) && records.length(h) <= BIG_BYTES ? this.#memory.usableBytes(records.external(h)) : 0;
  }

  /** Reports that a value has moved to another record. */
  moved(h: Handle, next: Handle): void {
    if (this.count > 0) this.#byRecord.get(h)?.moveTo(next);
  }

  /** Reports a record without a key, from which hang blocks that the last change has cut out of its value. */
  holdsCut(h: Handle): boolean {
    const value = this.#changed;
    const memory = this.#memory;
    const { journal } = memory;
    if (value === undefined || journal === undefined) return this.#hold(value, h);
    if (this.#records.memoryUsage(h) > journal.bornBytes) {
      journal.onCommit(() => (value.readers.length > 0 ? this.#hold(value, h) : this.#owner.discardRecord(h)));
      return true;
    }
    // The blocks may all be new, and a script's room counts on their being freed. The journal holds the others.
    memory.keeper = value;
    this.#records.free(h);
    memory.keeper = undefined;
    return true;
  }

  /** Reports a removed key that is about to be freed. Like `holdsCut`, returns true if it must not be. */
  holdsRemoved(h: Handle): boolean {
    const value = this.count === 0 ? undefined : this.#byRecord.get(h);
    if (value === undefined) return false;
    value.moveTo(0);
    if (this.#flatBytes(h) === 0) return this.#hold(value, h);
    value.keep(this.#records.external(h), 0, Infinity);
    return false;
  }

  #hold(value: PinnedValue | undefined, h: Handle): boolean {
    if (value === undefined) return false;
    value.heldRecords.push(h);
    this.heldBytes += this.#records.memoryUsage(h);
    return true;
  }

  get hasReleased(): boolean {
    return this.#released.length > 0;
  }

  /** Frees up to `budget` blocks that are no longer held. Returns the budget left. */
  freeReleased(budget: number): number {
    let left = budget;
    for (; left > 0 && this.hasReleased; left--) {
      const batch = this.#released.at(-1)!;
      this.#memory.freeHeld(batch.blocks[--batch.count]!);
      if (batch.count === 0) this.#released.pop();
    }
    return left;
  }
}
