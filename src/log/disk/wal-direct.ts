// Writes at the end of a file past the page cache (O_DIRECT with O_DSYNC): one copy in memory, and one request that is
// on disk when it returns. A write with an fdatasync needs two of each (54 kB: 170 µs against 138, and 70 µs of CPU
// against 54). Owns an aligned buffer, and its own descriptor for the file last written. Other descriptors see the
// written bytes.
//
// What must hold:
// - Whole blocks are written. The last one is padded with zeros; the next write repeats its beginning unchanged, so
//   that even a torn block holds the acknowledged bytes, as with the page cache.
// - If the system does not support this (`open` returns undefined, or `write` false), nothing was written: the caller
//   writes as usual.
import * as fs from 'node:fs';
import { assert } from '../../base/assert.ts';
import { KiB } from '../../base/limits.ts';
import { isOutOfDescriptors } from '../../platform/open-files.ts';

/** Alignment of offsets and lengths that every disk in use accepts. */
export const DIRECT_BLOCK_BYTES = 4096;
/** Longest direct write. Longer ones would save little, and the buffer stays allocated. */
const WRITE_BYTES_MAX = 512 * KiB;
/** Alignment of buffers' addresses. */
const ADDRESS_STRIDE_BYTES = 16;

const { O_DIRECT, O_DSYNC, O_RDONLY, O_RDWR } = fs.constants;

/** Returns memory that O_DIRECT accepts for this file, found by trial reads of its first block, or undefined. */
export function alignedFor(path: string, bytes: number): Uint8Array<ArrayBuffer> | undefined {
  if (O_DIRECT === undefined) return undefined;
  const memory = new ArrayBuffer(bytes + DIRECT_BLOCK_BYTES);
  let fd: number;
  try {
    fd = fs.openSync(path, O_RDONLY | O_DIRECT);
  } catch (thrown) {
    if (isRefusal(thrown)) return undefined;
    throw thrown;
  }
  try {
    for (let from = 0; from < DIRECT_BLOCK_BYTES; from += ADDRESS_STRIDE_BYTES) {
      try {
        fs.readSync(fd, new Uint8Array(memory, from, DIRECT_BLOCK_BYTES), 0, DIRECT_BLOCK_BYTES, 0);
      } catch (thrown) {
        if (isRefusal(thrown)) continue;
        throw thrown;
      }
      const aligned = new Uint8Array(memory, from, bytes);
      aligned.fill(0, 0, Math.min(bytes, DIRECT_BLOCK_BYTES));
      return aligned;
    }
    return undefined;
  } finally {
    fs.closeSync(fd);
  }
}

export class DirectWriter {
  readonly #buffer: Uint8Array;
  /** Descriptor for the file at #path; -1 before the first write. */
  #fd = -1;
  #path = '';
  /** End of the last write to the file; the buffer begins with that block, up to there. -1: it does not. */
  #end = -1;

  /** Opens a writer. `path` is a file with at least a block, on the file system that will be written to. */
  static open(path: string): DirectWriter | undefined {
    const buffer = alignedFor(path, WRITE_BYTES_MAX);
    return buffer === undefined ? undefined : new DirectWriter(buffer);
  }

  private constructor(buffer: Uint8Array) {
    this.#buffer = buffer;
  }

  /**
   * Writes `parts` at `at`, and zeros to the end of the block that holds `end`, where the next write begins; on disk
   * when it returns. Other writes to that block must end where the next one begins. Returns false, and writes nothing,
   * if the parts are too long or the system refuses.
   */
  write(path: string, parts: readonly Uint8Array[], at: number, end: number): boolean {
    const buffer = this.#buffer;
    const before = at % DIRECT_BLOCK_BYTES;
    const start = at - before;
    const total = Math.ceil((end - start) / DIRECT_BLOCK_BYTES) * DIRECT_BLOCK_BYTES;
    if (total > buffer.length || !this.#turnTo(path)) return false;
    if (before > 0 && this.#end !== at) readWhole(path, buffer.subarray(0, before), start);
    this.#end = -1;
    let to = before;
    for (const part of parts) {
      buffer.set(part, to);
      to += part.length;
    }
    assert(to <= end - start, () => `${to - before} bytes from ${at} must end at ${end}`);
    buffer.fill(0, to, total);
    let written: number;
    try {
      written = fs.writeSync(this.#fd, buffer, 0, total, start);
    } catch (thrown) {
      if (isRefusal(thrown)) return false;
      throw thrown;
    }
    if (written !== total) throw new Error(`${path}: ${written} of ${total} bytes were written at ${start}`);
    const lastBlock = end - start - (end % DIRECT_BLOCK_BYTES);
    buffer.copyWithin(0, lastBlock, end - start);
    this.#end = end;
    return true;
  }

  close(): void {
    if (this.#fd !== -1) fs.closeSync(this.#fd);
    this.#fd = -1;
    this.#path = '';
    this.#end = -1;
  }

  #turnTo(path: string): boolean {
    if (path === this.#path) return true;
    this.close();
    try {
      this.#fd = fs.openSync(path, O_RDWR | O_DIRECT | O_DSYNC);
    } catch (thrown) {
      if (isRefusal(thrown) || isOutOfDescriptors(thrown)) return false;
      throw thrown;
    }
    this.#path = path;
    return true;
  }
}

function readWhole(path: string, bytes: Uint8Array, at: number): void {
  const fd = fs.openSync(path, 'r');
  try {
    const read = fs.readSync(fd, bytes, 0, bytes.length, at);
    if (read !== bytes.length)
      throw new Error(`${path}: the file ends at ${at + read}, before the end of the written data`);
  } finally {
    fs.closeSync(fd);
  }
}

/** Returns true for errors of file systems without direct writes, and of disks that need another alignment. */
export function isRefusal(thrown: unknown): boolean {
  const code = thrown instanceof Error ? (thrown as NodeJS.ErrnoException).code : undefined;
  return code === 'EINVAL' || code === 'ENOTSUP' || code === 'ENOSYS';
}
