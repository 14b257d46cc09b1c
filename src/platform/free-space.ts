// Keeps a growing file out of the space that is reserved for the log on the same disk.
import fs from 'node:fs';
import { freeBytesOf, reserveOn, type Reserve } from '../base/disk-reserve.ts';
import { MiB } from '../base/limits.ts';

/** Most bytes written between two looks at the disk: others write to it too. */
const UNCHECKED_BYTES_MAX = 4 * MiB;

export class FreeSpace {
  readonly #dir: string;
  readonly #leave: Reserve;
  #uncheckedBytes = 0;

  constructor(dir: string, leave: Reserve) {
    this.#dir = dir;
    this.#leave = leave;
  }

  /** Counts `bytes` as written, or returns why they don't fit. */
  take(bytes: number): string | undefined {
    if (bytes > this.#uncheckedBytes) {
      const disk = fs.statfsSync(this.#dir);
      const free = freeBytesOf(disk);
      const reserved = reserveOn(disk.blocks * disk.bsize, this.#leave);
      if (free - bytes < reserved)
        return `has ${Math.round(free / MiB)} MiB left, and the last ${Math.round(reserved / MiB)} MiB are reserved for the log`;
      this.#uncheckedBytes = Math.min(free - reserved, bytes + UNCHECKED_BYTES_MAX);
    }
    this.#uncheckedBytes -= bytes;
    return undefined;
  }
}
