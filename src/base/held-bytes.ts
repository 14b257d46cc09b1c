// Memory of bytes that wait in a queue or a cache. Their length says little about it: the objects around 100 bytes take
// several times as much, and a view keeps the whole buffer behind it. So whatever has a limit in bytes uses one of
// these three, and test/tidy/held-bytes.test.ts finds the queues that do not:
// - `HeldQueue` holds items, and counts their objects and the buffers that they keep.
// - `PackedBytes` copies a stream of small pieces into blocks, so that the length is the cost.
// - `heldBytesOf` prices one item, for counts that are kept elsewhere.
//
// These figures are local to a node. No outcome of apply may depend on them.
import { arbitraryBytes } from './bytes.ts';
import { KiB } from './limits.ts';

/** Memory of a typed array, and of a small object that refers to it. */
const VIEW_BYTES = 200;
/** Memory of an ArrayBuffer beside its contents, in V8's heap and outside it. */
const BUFFER_BYTES = 400;
/** Memory of an item with a buffer of its own, beside its bytes. */
export const ITEM_BYTES = VIEW_BYTES + BUFFER_BYTES;

const BLOCK_BYTES = 16 * KiB;
const NO_ROOM = new Uint8Array(0);

/** Returns the memory of an item that has these bytes in a buffer of their own. */
export const heldBytesOf = (bytes: Uint8Array): number => bytes.length + ITEM_BYTES;

/** Item of a `HeldQueue`. */
interface Held {
  readonly bytes: Uint8Array;
}

/** Returns the memory that an item adds to its neighbour in a queue. A buffer that they share counts once. */
function addedBytes({ bytes: { buffer } }: Held, neighbour: Held | undefined): number {
  return buffer === neighbour?.bytes.buffer ? VIEW_BYTES : ITEM_BYTES + buffer.byteLength;
}

/** Queue that knows the memory of its items. Their buffers must not be detached while they are in it. */
export class HeldQueue<Item extends Held> {
  /** Slots before `#head` are undefined, so that removed items can be freed. */
  #items: (Item | undefined)[] = [];
  #head = 0;
  #heldBytes = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  get last(): Item | undefined {
    return this.#items.at(-1);
  }

  /** Returns the item at this distance from the first. */
  at(place: number): Item | undefined {
    return this.#items[this.#head + place];
  }

  *[Symbol.iterator](): Generator<Item> {
    for (let place = 0; place < this.length; place++) yield this.at(place)!;
  }

  push(item: Item): void {
    this.#heldBytes += addedBytes(item, this.last);
    this.#items.push(item);
  }

  shift(): Item | undefined {
    const item = this.first;
    if (item === undefined) return undefined;
    this.#items[this.#head++] = undefined;
    this.#heldBytes -= addedBytes(item, this.first);
    // Compact the array once the dead part outweighs the live one: amortised O(1).
    if (this.#head > 1024 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes the newest items until `length` are left. */
  truncate(length: number): void {
    while (this.length > length) {
      const item = this.#items.pop()!;
      this.#heldBytes -= addedBytes(item, this.last);
    }
  }
}

/** Stream of bytes in blocks, for pieces whose boundaries do not matter. */
export class PackedBytes {
  #blocks: Uint8Array[] = [];
  /** Part of the newest block that is not in `#blocks`; its first `#used` bytes are written. */
  #room: Uint8Array = NO_ROOM;
  #used = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Appends a copy of bytes[0, end). */
  copy(bytes: Uint8Array, end = bytes.length): void {
    for (let at = 0; at < end;) {
      if (this.#used === this.#room.length) {
        this.#seal();
        this.#room = arbitraryBytes(BLOCK_BYTES);
      }
      const count = Math.min(end - at, this.#room.length - this.#used);
      this.#room.set(count === bytes.length ? bytes : bytes.subarray(at, at + count), this.#used);
      this.#used += count;
      at += count;
    }
    this.#length += end;
  }

  /** Appends bytes that never change. Large ones are not copied. */
  keep(bytes: Uint8Array): void {
    if (bytes.length < BLOCK_BYTES) return this.copy(bytes);
    this.#seal();
    this.#blocks.push(bytes);
    this.#length += bytes.length;
  }

  /** Removes and returns all bytes. */
  take(): Uint8Array[] {
    this.#seal();
    const blocks = this.#blocks;
    this.#blocks = [];
    this.#room = NO_ROOM;
    this.#length = 0;
    return blocks;
  }

  #seal(): void {
    if (this.#used === 0) return;
    this.#blocks.push(this.#room.subarray(0, this.#used));
    this.#room = this.#room.subarray(this.#used);
    this.#used = 0;
  }
}
