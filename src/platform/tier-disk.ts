// Files of a tier in `tier-dir`. They have no name while they are used, so the kernel removes them however the process
// ends. With encryption, their keys exist only in this process.
//
// They bypass the page cache (O_DIRECT) where the file system allows: a second cache would take the memory that the tier
// is there to save, and its write-back would delay the log's syncs.
import { createCipheriv, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { freeBytesOf, LEFT_BY_WRITES, reserveOn } from '../base/disk-reserve.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { TierDisk, TierFile, TierReserve } from '../base/interfaces/tier-disk.ts';
import { KiB, MiB } from '../base/limits.ts';
import { createDirectory, createFile } from './create.ts';
import { freeGradually } from './free-gradually.ts';
import { beginCall, pulse } from './pulse.ts';

const EXTENT_BYTES = MiB;
/** Alignment of offsets and lengths that every disk in use accepts. */
const BLOCK_BYTES = 4096;
const CIPHER_BLOCK_BYTES = 16;
const WASM_PAGE_BYTES = 64 * KiB;
/** Buffers for the calls that do not block, and so the most such calls under way. Most values need a small one. */
const SMALL = { count: 64, bytes: 16 * KiB };
const LARGE = { count: 4, bytes: EXTENT_BYTES };

/** The project's types leave out the browser's, among which this is. */
declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer };
};

const { O_CREAT, O_DIRECT, O_EXCL, O_RDWR } = fs.constants;

/** Returns memory at a page's boundary, as O_DIRECT needs it. Only WebAssembly's is known to begin at one. */
function alignedBytes(length: number): Uint8Array {
  const pages = length / WASM_PAGE_BYTES;
  return new Uint8Array(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer);
}

/** Lends aligned buffers of one size, in the order of the requests. */
class Buffers {
  readonly #free: Uint8Array[];
  readonly #waiting: ((buffer: Uint8Array) => void)[] = [];

  constructor({ count, bytes }: typeof SMALL) {
    const all = alignedBytes(count * bytes);
    this.#free = Array.from({ length: count }, (_, i) => all.subarray(i * bytes, (i + 1) * bytes));
  }

  take(use: (buffer: Uint8Array) => void): void {
    const buffer = this.#free.pop();
    if (buffer === undefined) this.#waiting.push(use);
    else use(buffer);
  }

  giveBack(buffer: Uint8Array): void {
    const use = this.#waiting.shift();
    if (use === undefined) this.#free.push(buffer);
    else use(buffer);
  }
}

export interface TierDiskOptions {
  readonly dir: string;
  readonly isEncrypted: boolean;
  /** Ends the process. */
  readonly fail: (reason: string) => never;
}

export class LocalTierDisk implements TierDisk {
  readonly extentBytes = EXTENT_BYTES;
  /** False if the file system has no direct reads and writes. */
  readonly isDirect: boolean;
  readonly #options: TierDiskOptions;
  readonly #buffers = { small: new Buffers(SMALL), large: new Buffers(LARGE) };

  /** Creates the directory if it is missing. Throws OperationalError unless a file can be made in it. */
  constructor(options: TierDiskOptions) {
    this.#options = options;
    try {
      createDirectory(options.dir, { recursive: true });
      this.isDirect = takesDirect(options.dir);
    } catch (thrown) {
      throw new OperationalError('CONFIG', `tier-dir: ${options.dir} cannot be written: ${errorText(thrown)}`, {
        cause: thrown,
      });
    }
  }

  open(): TierFile {
    const { dir, isEncrypted } = this.#options;
    return new LocalTierFile(openUnnamed(dir, this.isDirect ? O_DIRECT : 0), isEncrypted, this.#buffers);
  }

  /** Leaves at least as much free as clients' writes do, since the log may be on the same disk. */
  roomBytes({ bytes, percent }: TierReserve): number {
    try {
      const disk = fs.statfsSync(this.#options.dir);
      const diskBytes = disk.blocks * disk.bsize;
      const leftBytes = Math.max(bytes, Math.ceil((diskBytes * percent) / 100), reserveOn(diskBytes, LEFT_BY_WRITES));
      return Math.max(0, freeBytesOf(disk) - leftBytes);
    } catch {
      // A directory that has gone has no room. The node says so when the tier is full.
      return 0;
    }
  }

  fail(reason: string): never {
    return this.#options.fail(`the tier in ${this.#options.dir} has failed: ${reason}`);
  }
}

function openUnnamed(dir: string, flags: number): number {
  const file = path.join(dir, `tier-${randomBytes(8).toString('hex')}`);
  try {
    return createFile(file, O_RDWR | O_CREAT | O_EXCL | flags);
  } finally {
    // A file system that refuses O_DIRECT may have created the file all the same.
    fs.rmSync(file, { force: true });
  }
}

function takesDirect(dir: string): boolean {
  try {
    if (O_DIRECT !== undefined) fs.closeSync(openUnnamed(dir, O_DIRECT));
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'EINVAL') throw thrown;
    return false;
  }
  fs.closeSync(openUnnamed(dir, 0));
  return O_DIRECT !== undefined;
}

/** Whole blocks around a range. */
function blocksOf(offset: number, length: number): { readonly from: number; readonly bytes: number } {
  const from = offset - (offset % BLOCK_BYTES);
  return { from, bytes: Math.ceil((offset + length - from) / BLOCK_BYTES) * BLOCK_BYTES };
}

const shortfall = (done: number, wanted: number): Error | undefined =>
  done === wanted ? undefined : new RangeError(`the disk has transferred ${done} of ${wanted} bytes`);

class LocalTierFile implements TierFile {
  readonly #fd: number;
  readonly #key: Uint8Array | undefined;
  readonly #buffers: { readonly small: Buffers; readonly large: Buffers };
  /** Buffers of the blocking calls. The system backs only what is used of them. */
  readonly #readBuffer = alignedBytes(EXTENT_BYTES);
  readonly #writeBuffer = alignedBytes(EXTENT_BYTES);
  /** Number of each extent's last write, which is its nonce: counter mode must never use one twice. */
  readonly #nonces: number[] = [];
  #writes = 0;
  #length = 0;
  /** Calls that may still use the descriptor. */
  #calls = 0;
  #isClosed = false;

  constructor(fd: number, isEncrypted: boolean, buffers: { readonly small: Buffers; readonly large: Buffers }) {
    this.#fd = fd;
    this.#key = isEncrypted ? randomBytes(32) : undefined;
    this.#buffers = buffers;
  }

  write(offset: number, bytes: Uint8Array, done: (failure: Error | undefined) => void): void {
    const { large } = this.#buffers;
    this.#calls++;
    large.take((buffer) => {
      this.#stage(offset, bytes, buffer);
      const endCall = beginCall();
      fs.write(this.#fd, buffer, 0, bytes.length, offset, (failure, written) => {
        endCall();
        large.giveBack(buffer);
        this.#ended();
        done(failure ?? shortfall(written, bytes.length));
      });
    });
  }

  writeNow(offset: number, bytes: Uint8Array): void {
    this.#stage(offset, bytes, this.#writeBuffer);
    const failure = shortfall(fs.writeSync(this.#fd, this.#writeBuffer, 0, bytes.length, offset), bytes.length);
    pulse();
    if (failure !== undefined) throw failure;
  }

  #stage(offset: number, bytes: Uint8Array, buffer: Uint8Array): void {
    this.#length = Math.max(this.#length, offset + bytes.length);
    if (this.#key !== undefined) this.#nonces[offset / EXTENT_BYTES] = ++this.#writes;
    buffer.set(this.#crypt(bytes, offset));
  }

  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    const { from, bytes } = blocksOf(offset, length);
    const buffers = bytes <= SMALL.bytes ? this.#buffers.small : this.#buffers.large;
    this.#calls++;
    buffers.take((buffer) => {
      const endCall = beginCall();
      fs.read(this.#fd, buffer, 0, bytes, from, (failure, read) => {
        endCall();
        const wanted = buffer.subarray(offset - from, offset - from + length);
        done(failure ?? shortfall(read, bytes) ?? this.#crypt(wanted, offset));
        buffers.giveBack(buffer);
        this.#ended();
      });
    });
  }

  readNow(offset: number, length: number): Uint8Array {
    const { from, bytes } = blocksOf(offset, length);
    const failure = shortfall(fs.readSync(this.#fd, this.#readBuffer, 0, bytes, from), bytes);
    pulse();
    if (failure !== undefined) throw failure;
    return this.#crypt(this.#readBuffer.subarray(offset - from, offset - from + length), offset);
  }

  truncate(length: number, done: () => void): void {
    this.#calls++;
    this.#length = length;
    fs.ftruncate(this.#fd, length, () => {
      this.#ended();
      done();
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#calls === 0) this.#free();
  }

  #ended(): void {
    if (--this.#calls === 0 && this.#isClosed) this.#free();
  }

  /** A failure loses nothing: the content is no longer needed, and closing frees what truncating has left. */
  #free(): void {
    const close = (): void => fs.close(this.#fd, () => undefined);
    freeGradually(this.#length, (length) => promisify(fs.ftruncate)(this.#fd, length)).then(close, close);
  }

  /** Uses counter mode, so that any range can be read that begins at a cipher's block. Checksums detect changed bytes. */
  #crypt(bytes: Uint8Array, offset: number): Uint8Array {
    if (this.#key === undefined) return bytes;
    const counter = Buffer.alloc(CIPHER_BLOCK_BYTES);
    counter.writeUIntBE(this.#nonces[Math.floor(offset / EXTENT_BYTES)]!, 0, 6);
    counter.writeUInt32BE((offset % EXTENT_BYTES) / CIPHER_BLOCK_BYTES, CIPHER_BLOCK_BYTES - 4);
    const { buffer, byteOffset } = createCipheriv('aes-256-ctr', this.#key, counter).update(bytes);
    // A Buffer among the plain arrays would slow down the code that reads them.
    return new Uint8Array(buffer, byteOffset, bytes.length);
  }
}
