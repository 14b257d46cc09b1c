// Calls by which the allocator lets a value be read as it was at an earlier moment, while commands change it.
// kept-blocks.ts has the old bytes, and src/store/keyspace/pins.ts decides which values need them.
import { type Handle, SEGMENT_SHIFT } from './segments.ts';

/** Handle of a block, or number of a buffer of its own. They never collide, since no block lies in segment 0. */
export type BlockId = number;

export const isBigId = (id: BlockId): boolean => id >>> SEGMENT_SHIFT === 0;

/** Range of bytes that is valid until the next change, or the end of a reader's slice. */
export interface BlockBytes {
  bytes: Uint8Array;
  start: number;
  end: number;
}

/** Watches the change of a pinned value. No method may throw. */
export interface BlockKeeper {
  /** Reports a new block, which no reader needs. */
  born(id: BlockId): void;
  /** Reports bytes [from, to) of a block that are about to change. */
  keep(id: BlockId, from: number, to: number): void;
  /** Reports a block that is about to be freed. Returns true if it must stay as it is, until `Memory.freeHeld`. */
  holds(id: BlockId): boolean;
  /** Reports a block that a journal is about to hold. Returns true if `holds` must be asked before it is freed. */
  needs(id: BlockId): boolean;
  /**
   * Takes over a hold on a cold block that the value no longer has (src/store/tier/cold-values.ts). Returns false if
   * the pin has ended.
   */
  holdsStub(stub: number): boolean;
}

/** Gives a reader the blocks as they were, during one of its slices. */
export interface PastBlocks {
  /** Returns the handle itself if the block is unchanged, otherwise that of a copy. */
  old(h: Handle): Handle;
  /** Returns false, and leaves `span` alone, if bytes [from, to) of the block are unchanged. */
  oldRange(id: BlockId, from: number, to: number, span: BlockBytes): boolean;
  /** True once the slice has loaded so many copies that it should end. */
  readonly isFull: boolean;
}
