// Computes ByteSums on the caller's own thread.
import { createHash, type Hash } from 'node:crypto';
import { Crc64 } from '../../base/crc64.ts';
import type { ByteSums, FileStrings, Sums } from '../../base/interfaces/byte-sums.ts';

/** Length of the CRC at the end of an RDB file, which does not cover itself. */
const TRAILER_BYTES = 8;

export class LocalSums implements ByteSums {
  readonly #hash: Hash | undefined;
  readonly #crc = new Crc64();
  #bytes = 0;
  /** Last bytes received: they may be the file's CRC, so they are not summed yet. */
  #rest = new Uint8Array(0);
  readonly #strings: FileStrings;

  constructor(strings: FileStrings, wantsHash = true) {
    this.#hash = wantsHash ? createHash('sha256') : undefined;
    this.#strings = strings;
  }

  add(chunk: Uint8Array): Promise<void> {
    this.addNow(chunk);
    return Promise.resolve();
  }

  addNow(chunk: Uint8Array): void {
    const rest = this.#rest;
    this.#hash?.update(chunk);
    this.#strings.feed(chunk);
    this.#bytes += chunk.length;
    const summed = Math.max(0, rest.length + chunk.length - TRAILER_BYTES);
    const ofRest = Math.min(rest.length, summed);
    this.#crc.update(rest, 0, ofRest);
    this.#crc.update(chunk, 0, summed - ofRest);
    const next = new Uint8Array(rest.length + chunk.length - summed);
    next.set(rest.subarray(ofRest));
    next.set(chunk.subarray(summed - ofRest), rest.length - ofRest);
    this.#rest = next;
  }

  finish(): Promise<Sums> {
    return Promise.resolve(this.finishNow());
  }

  finishNow(): Sums {
    return {
      bytes: this.#bytes,
      sha256: this.#hash?.digest('hex'),
      crc64: this.#crc.text(),
      strings: this.#strings.sums(),
    };
  }

  close(): void {}
}
