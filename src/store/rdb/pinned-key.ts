// One large key as it was at one moment, for a reader that sends it elsewhere while commands go on. Unlike a snapshot,
// such a copy is never loaded again for a check, so the reader checks it here.
import { assert } from '../../base/assert.ts';
import type { OpenSpill, SpillFile } from '../../base/interfaces/spill-file.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { Pin } from '../keyspace/pins.ts';
import type { Handle } from '../keyspace/types.ts';
import { Spill } from './spill.ts';

/** Spill file that is opened at its first bytes, and goes on in memory once the disk has no room. */
class OverflowingSpill implements SpillFile {
  #open: OpenSpill | undefined;
  #file: SpillFile | undefined;
  #bytes = 0;
  /** Chunks behind those in the file, each with its offset. */
  readonly #chunks: { readonly from: number; readonly bytes: Uint8Array }[] = [];

  constructor(open: OpenSpill | undefined) {
    this.#open = open;
  }

  append(bytes: Uint8Array): void {
    if (!this.#appendToFile(bytes)) this.#chunks.push({ from: this.#bytes, bytes: bytes.slice() });
    this.#bytes += bytes.length;
  }

  #appendToFile(bytes: Uint8Array): boolean {
    if (this.#open === undefined) return false;
    try {
      (this.#file ??= this.#open()).append(bytes);
      return true;
    } catch {
      // The copy goes on. Its changed blocks take no more memory than the value.
      this.#open = undefined;
      return false;
    }
  }

  read(target: Uint8Array, from: number): void {
    const chunks = this.#chunks;
    let at = Math.max(0, Math.min(target.length, (chunks[0]?.from ?? Infinity) - from));
    if (at > 0) this.#file!.read(target.subarray(0, at), from);
    for (let i = this.#chunkAt(from + at); at < target.length; i++) {
      const start = from + at - chunks[i]!.from;
      const part = chunks[i]!.bytes.subarray(start, start + target.length - at);
      target.set(part, at);
      at += part.length;
    }
  }

  /** Returns the last chunk that begins at or before this offset. */
  #chunkAt(offset: number): number {
    let [low, high] = [0, this.#chunks.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#chunks[middle]!.from <= offset) low = middle;
      else high = middle;
    }
    return low;
  }

  close(): void {
    this.#file?.close();
    this.#chunks.length = 0;
  }
}

export class PinnedKey {
  readonly #keyspace: Keyspace;
  readonly #spill: Spill;
  readonly #pin: Pin;

  /** Must be made between two commands, and closed in the end. Without `openSpill`, changed blocks wait in memory. */
  constructor(keyspace: Keyspace, h: Handle, openSpill: OpenSpill | undefined) {
    this.#keyspace = keyspace;
    this.#spill = new Spill(new OverflowingSpill(openSpill));
    this.#pin = keyspace.pins.pin(h, keyspace.pins.keptIn(this.#spill));
  }

  /** Runs one slice of the reader. `h` is the same in every slice; no other handle or cursor outlasts one. */
  read<Result>(slice: (h: Handle) => Result): Result {
    this.#spill.check();
    return this.#pin.read(slice);
  }

  /**
   * Digests the value again once it has been read, and throws if a change has reached it. Each slice must run in
   * `read`. Strings and packed values need no check, since the call that takes them out of the digest also keeps them.
   */
  *check(h: Handle, sliceBytes: number): Generator<void, void, void> {
    const batches = this.#keyspace.hasOwnDigest(h);
    for (let bytes = 0; ;) {
      const batch = batches.next();
      if (batch.done === true) return assert(batch.value, 'a pinned value has the digest that it had at the pin');
      bytes += batch.value;
      if (bytes < sliceBytes) continue;
      bytes = 0;
      yield;
    }
  }

  close(): void {
    this.#pin.release();
    this.#spill.close();
  }
}
