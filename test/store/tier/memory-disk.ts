// A tier's disk in memory, as mean as a real one may be: a call takes effect only when it completes, and the bytes of a
// read are overwritten as soon as they are no longer promised.
import { assert, LocalFault } from '../../../src/base/assert.ts';
import type { TierDisk, TierFile } from '../../../src/base/interfaces/tier-disk.ts';
import { Tier } from '../../../src/store/tier/tier.ts';

const GARBAGE = 0xdb;

export class TierFailed extends LocalFault {}

/** Returns undefined if a disk fails meanwhile, which has ended its node. */
export function unlessTierFails<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (thrown) {
    if (thrown instanceof TierFailed) return undefined;
    throw thrown;
  }
}

export class MemoryDisk implements TierDisk {
  readonly extentBytes: number;
  /** Size of the disk. */
  bytesMax = Infinity;
  /** Faults: writes fail; the disk drops writes and says nothing; reads fail; reads have every byte wrong. */
  fault: 'write error' | 'lost writes' | 'read error' | 'damage' | undefined;
  /** Calls that have not completed yet, unless `later` is replaced. */
  readonly pending: (() => void)[] = [];
  later = (complete: () => void): void => void this.pending.push(complete);
  /** Ends the process. */
  exit: (reason: string) => void = () => undefined;
  readonly files = new Set<Map<number, Uint8Array>>();

  constructor(extentBytes = 4096) {
    this.extentBytes = extentBytes;
  }

  get usedBytes(): number {
    return [...this.files].reduce((sum, extents) => sum + extents.size * this.extentBytes, 0);
  }

  /** Completes all calls, and those that they make. */
  settle(): void {
    while (this.pending.length > 0) this.pending.shift()!();
  }

  roomBytes(): number {
    return Math.max(0, this.bytesMax - this.usedBytes);
  }

  fail(reason: string): never {
    this.exit(reason);
    throw new TierFailed(reason);
  }

  open(): TierFile {
    const extents = new Map<number, Uint8Array>();
    this.files.add(extents);
    let last: Uint8Array = new Uint8Array(0);
    return {
      write: (offset, bytes, done) => this.later(() => done(this.#write(extents, offset, bytes))),
      writeNow: (offset, bytes) => {
        const failure = this.#write(extents, offset, bytes);
        if (failure !== undefined) throw failure;
      },
      read: (offset, length, done) =>
        this.later(() => {
          const result = this.#read(extents, offset, length);
          done(result);
          if (!(result instanceof Error)) result.fill(GARBAGE);
        }),
      readNow: (offset, length) => {
        last.fill(GARBAGE);
        const result = this.#read(extents, offset, length);
        if (result instanceof Error) throw result;
        return (last = result);
      },
      truncate: (length, done) =>
        this.later(() => {
          for (const offset of extents.keys()) if (offset >= length) extents.delete(offset);
          done();
        }),
      close: () => void this.files.delete(extents),
    };
  }

  #write(extents: Map<number, Uint8Array>, offset: number, bytes: Uint8Array): Error | undefined {
    assert(offset % this.extentBytes === 0 && bytes.length === this.extentBytes, 'a write covers one extent');
    if (this.fault === 'write error') return new Error('EIO: i/o error, write');
    if (!extents.has(offset) && this.roomBytes() < bytes.length) return new Error('ENOSPC: no space left on device');
    if (this.fault !== 'lost writes') extents.set(offset, bytes.slice());
    return undefined;
  }

  #read(extents: Map<number, Uint8Array>, offset: number, length: number): Uint8Array | Error {
    const at = offset % this.extentBytes;
    assert(at + length <= this.extentBytes, 'a read lies in one extent');
    if (this.fault === 'read error') return new Error('EIO: i/o error, read');
    const bytes = (extents.get(offset - at) ?? new Uint8Array(this.extentBytes)).slice(at, at + length);
    return this.fault === 'damage' ? bytes.map((byte) => byte ^ 1) : bytes;
  }
}

/** Returns a tier that takes every value before each command. */
export function eagerTier(disk = new MemoryDisk()): Tier {
  return Object.assign(new Tier(disk, 1 << 20), { coolsAll: true });
}
