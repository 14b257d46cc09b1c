// Spill file in a data directory. It has no name while it is used, so the kernel removes it however the process ends.
// With encryption, its key exists only in this process.
import { createCipheriv, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Reserve } from '../base/disk-reserve.ts';
import type { SpillFile } from '../base/interfaces/spill-file.ts';
import { MiB } from '../base/limits.ts';
import { createFile } from './create.ts';
import { freeGradually } from './free-gradually.ts';
import { FreeSpace } from './free-space.ts';
import { pulse } from './pulse.ts';
import { writeAll } from './write-all.ts';

const NAME = 'snapshot.spill';
/** Bytes after which a sync begins. The kernel would write all at once, and the log's syncs would wait for that. */
const SYNC_BYTES = MiB;
const BLOCK_BYTES = 16;

export interface SpillOptions {
  readonly dir: string;
  readonly isEncrypted: boolean;
  /** Space that is left to the log. */
  readonly leave: Reserve;
}

export class DiskSpill implements SpillFile {
  readonly #dir: string;
  readonly #space: FreeSpace;
  readonly #key: Uint8Array | undefined;
  readonly #fd: number;
  #length = 0;
  #syncedLength = 0;
  #isSyncing = false;
  #isClosed = false;
  #syncFailure: Error | null = null;

  constructor(options: SpillOptions) {
    this.#dir = options.dir;
    this.#space = new FreeSpace(options.dir, options.leave);
    this.#key = options.isEncrypted ? randomBytes(32) : undefined;
    const file = path.join(options.dir, NAME);
    this.#fd = createFile(file, 'w+');
    fs.unlinkSync(file);
  }

  append(bytes: Uint8Array): void {
    const shortage = this.#space.take(bytes.length);
    if (shortage !== undefined) throw new RangeError(`${this.#dir} ${shortage}; free some space`);
    const stored = this.#crypt(bytes, this.#length);
    writeAll(this.#fd, stored, this.#length);
    pulse();
    this.#length += stored.length;
    this.#sync();
  }

  #sync(): void {
    if (this.#isSyncing || this.#length - this.#syncedLength < SYNC_BYTES) return;
    this.#isSyncing = true;
    this.#syncedLength = this.#length;
    fs.fdatasync(this.#fd, (failure) => {
      this.#syncFailure ??= failure;
      this.#isSyncing = false;
      if (this.#isClosed) this.#free();
      else this.#sync();
    });
  }

  read(target: Uint8Array, from: number): void {
    if (this.#syncFailure !== null) throw this.#syncFailure;
    for (let at = 0; at < target.length;) {
      const read = fs.readSync(this.#fd, target, at, target.length - at, from + at);
      pulse();
      if (read === 0) throw new RangeError(`it ends at byte ${from + at}, before ${from + target.length}`);
      at += read;
    }
    if (this.#key !== undefined) target.set(this.#crypt(target, from));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (!this.#isSyncing) this.#free();
  }

  /** A failure loses nothing: the content is no longer needed, and closing frees what truncating has left. */
  #free(): void {
    const close = (): void => fs.close(this.#fd, () => undefined);
    freeGradually(this.#length, (length) => promisify(fs.ftruncate)(this.#fd, length)).then(close, close);
  }

  /** Counter mode, so that any range can be read. The snapshot's digest detects changed bytes. */
  #crypt(bytes: Uint8Array, offset: number): Uint8Array {
    if (this.#key === undefined) return bytes;
    const counter = Buffer.alloc(BLOCK_BYTES);
    counter.writeUIntBE(Math.floor(offset / BLOCK_BYTES), BLOCK_BYTES - 6, 6);
    const cipher = createCipheriv('aes-256-ctr', this.#key, counter);
    cipher.update(new Uint8Array(offset % BLOCK_BYTES));
    return cipher.update(bytes);
  }
}
