// Pool of output buffers in a few sizes, shared by all connections. A buffer is free, in use by one writer, or on its
// way to a socket. Its user gives it back exactly once.
import { assert } from '../base/assert.ts';
import { KiB, MiB } from '../base/limits.ts';

/** Sizes of pooled buffers. Most replies fit the first; a longer one continues in the next size. */
const SIZES: readonly number[] = [4 * KiB, 16 * KiB, 64 * KiB];
export const REPLY_CHUNK_BYTES_MAX = 64 * KiB;
/** Most bytes of free buffers kept of each size. */
const KEPT_BYTES_MAX = 8 * MiB;

const REMEDY = 'ask for less at a time, try again when other replies have left, or give the node more memory';

/** Thrown if a reply would take more memory than one client may have. */
export class ReplyTooLong extends Error {
  override readonly name = 'ReplyTooLong';
}

export class ReplyPool {
  readonly #free: Buffer[][] = SIZES.map(() => []);
  readonly #replyBytesMax: () => number;

  /** `replyBytesMax`: most bytes of one reply. */
  constructor(replyBytesMax = (): number => Infinity) {
    this.#replyBytesMax = replyBytesMax;
  }

  /** Throws ReplyTooLong if a reply may not have so many bytes. */
  allow(bytes: number): void {
    if (bytes <= REPLY_CHUNK_BYTES_MAX) return;
    const bytesMax = this.#replyBytesMax();
    if (bytes > bytesMax) throw new ReplyTooLong(`a reply is longer than ${bytesMax} bytes; ${REMEDY}`);
  }

  /** Returns a buffer with room for `bytesMin` and arbitrary contents. */
  take(bytesMin: number): Buffer {
    for (let i = 0; i < SIZES.length; i++) {
      if (SIZES[i]! >= bytesMin) return this.#free[i]!.pop() ?? Buffer.allocUnsafeSlow(SIZES[i]!);
    }
    return Buffer.allocUnsafeSlow(bytesMin);
  }

  /** Takes back a buffer exactly as `take` returned it. Nothing may refer to its bytes any more. */
  giveBack(buffer: Buffer): void {
    // Long replies would pile up much faster than the garbage collector frees them.
    if (!this.#keep(buffer)) (buffer.buffer as ArrayBuffer).transfer(0);
  }

  /** Takes back a buffer, or any view of it. */
  give(view: Uint8Array): void {
    const memory = view.buffer;
    assert(memory instanceof ArrayBuffer, 'a reply buffer is plain memory');
    this.giveBack(Buffer.from(memory));
  }

  /** Returns false if the pool has no use for the buffer. */
  #keep(buffer: Buffer): boolean {
    const i = SIZES.indexOf(buffer.length);
    if (i < 0) return false;
    const free = this.#free[i]!;
    if (free.length * buffer.length >= KEPT_BYTES_MAX) return false;
    free.push(buffer);
    return true;
  }

  /** Bytes of free buffers, for INFO. */
  get freeBytes(): number {
    return this.#free.reduce((sum, free, i) => sum + free.length * SIZES[i]!, 0);
  }
}
