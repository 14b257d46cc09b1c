// Remembers in the data directory the last stored snapshot whose RDB file this node or its snapshotter has hashed, so
// that a restart need not hash it again. Length, CRC-64 and digest still show later damage.
//
// Format of `verified-snapshot`: the SHA-256 of the manifest, in hex. Any other content names no snapshot, so the file
// needs neither a sync nor a lock.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { writeFile } from '../../platform/create.ts';
import type { VerifiedNote } from '../archive/stored-snapshot.ts';
import { encodeManifest, type SnapshotManifest } from '../format/manifest.ts';

const nameOf = (manifest: SnapshotManifest): string =>
  createHash('sha256').update(encodeManifest(manifest)).digest('hex');

export class VerifiedSnapshot implements VerifiedNote {
  readonly #file: string;
  readonly #logger: Logger;

  constructor(dir: string, logger: Logger) {
    this.#file = path.join(dir, 'verified-snapshot');
    this.#logger = logger;
  }

  names(manifest: SnapshotManifest): boolean {
    try {
      return fs.readFileSync(this.#file, 'latin1') === nameOf(manifest);
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') this.#warn(thrown);
      return false;
    }
  }

  set(manifest: SnapshotManifest): void {
    try {
      writeFile(this.#file, nameOf(manifest));
    } catch (thrown) {
      this.#warn(thrown);
    }
  }

  #warn(thrown: unknown): void {
    this.#logger.warn({ reason: errorText(thrown) }, 'the note of the verified snapshot cannot be used');
  }
}
