// Access to the small records of a stream: groups, consumers, pending entries, producers and receipts (layout.ts).
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { copyIn } from '../../store/memory/bytes.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';
import { NAME_LENGTH } from './layout.ts';
import type { FindRecord, FindTree } from './trees.ts';

export class RecordForm {
  readonly memory: Memory;
  protected readonly free = (handle: Handle): void => this.memory.free(handle);

  constructor(memory: Memory) {
    this.memory = memory;
  }

  // Place of any record: the view that holds it, and the index of its first word.

  /** Keeps the record for pins and undo, since every write to it needs this view. So call it after the change has begun. */
  words(handle: Handle): Uint32Array {
    this.memory.keep(handle);
    return this.memory.words[handle >>> SEGMENT_SHIFT]!;
  }

  at(handle: Handle): number {
    return (handle & UNIT_MASK) << 1;
  }

  bytes(handle: Handle): Uint8Array {
    return this.memory.bytes[handle >>> SEGMENT_SHIFT]!;
  }

  /** Returns the tree at this word of a record. */
  treeIn(findOwner: FindRecord, word: number): FindTree {
    return () => {
      const owner = findOwner();
      return { words: this.words(owner), at: this.at(owner) + word };
    };
  }

  /** Returns the name that follows a record's `headWords` words. */
  nameOf(handle: Handle, headWords: number): ByteSpan {
    const start = (this.at(handle) + headWords) << 2;
    return { bytes: this.bytes(handle), start, end: start + this.words(handle)[this.at(handle) + NAME_LENGTH]! };
  }

  /** Makes a record with a name and zeros. */
  protected newNamed(headWords: number, bytes: Uint8Array, start: number, end: number): Handle {
    const handle = this.memory.allocate(headWords * 4 + end - start);
    const words = this.words(handle);
    const at = this.at(handle);
    words.fill(0, at, at + headWords);
    words[at + NAME_LENGTH] = end - start;
    copyIn(bytes, start, end, this.bytes(handle), words, (at + headWords) << 2);
    return handle;
  }
}
