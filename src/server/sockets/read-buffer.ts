// Buffer that all connections of a thread read into. libuv, or an I/O thread's ring, fills it and calls back at once.
import { ALLOWANCE_BYTES_MAX } from '../../base/memory-needs.ts';

/** Longest view that is kept for reuse. */
const VIEWS_KEPT = 1024;

export class ReadBuffer {
  readonly bytes = Buffer.allocUnsafeSlow(ALLOWANCE_BYTES_MAX);
  readonly #views: (Uint8Array | undefined)[] = new Array<undefined>(VIEWS_KEPT + 1).fill(undefined);

  /** Returns a view of the first bytes. Requests have few lengths, and a kept view is cheaper than a new one. */
  first(length: number): Uint8Array {
    const { buffer } = this.bytes;
    if (length > VIEWS_KEPT) return new Uint8Array(buffer, 0, length);
    return (this.#views[length] ??= new Uint8Array(buffer, 0, length));
  }
}
