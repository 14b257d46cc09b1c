// Remembers in the data directory the newest snapshots whose publication this node has applied. A restart learns from
// it, without a replay or a listing of the store, which snapshot belongs to this very log.
//
// Format of `applied-snapshots`: lines of text. The first is the directory's incarnation. Each further one is a
// snapshot with its index and term (src/engine/snapshot-reference.ts), the newest first. The file is not synced: an
// outdated or damaged one only makes the replay longer.
import fs from 'node:fs';
import path from 'node:path';
import { errorText } from '../../base/errors.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { decodeNewest, encodeNewest } from '../../engine/snapshot-reference.ts';
import { writeFile } from '../../platform/create.ts';

export interface AppliedSnapshotsOptions {
  readonly dir: string;
  readonly incarnation: string;
  /** Last entry of the log at this start. */
  readonly lastIndex: number;
  readonly logger: Logger;
}

export class AppliedSnapshots {
  readonly #options: AppliedSnapshotsOptions;
  readonly #file: string;
  #published: SnapshotReference | undefined;
  /** Newest snapshot that this node has also found. It stands in for a publication that is false, or not fetched yet. */
  #found: SnapshotReference | undefined;

  constructor(options: AppliedSnapshotsOptions) {
    this.#options = options;
    this.#file = path.join(options.dir, 'applied-snapshots');
    const noted = this.#read();
    // A log that has lost its end may get other entries at the same indexes.
    const kept = noted.filter(({ index }) => index <= options.lastIndex);
    [this.#published, this.#found] = [kept[0], kept.at(-1)];
    if (kept.length < noted.length) this.#write();
  }

  /** Returns at most two snapshots, the newest first. */
  list(): SnapshotReference[] {
    const [published, found] = [this.#published, this.#found];
    if (published === undefined) return [];
    return found === undefined || found.index === published.index ? [published] : [published, found];
  }

  notePublished(snapshot: SnapshotReference): void {
    if (snapshot.index <= (this.#published?.index ?? 0)) return;
    this.#published = snapshot;
    this.#write();
  }

  /** Notes that a snapshot which was given to `notePublished` is in the store or on this disk. */
  noteFound(snapshot: SnapshotReference): void {
    if (snapshot.index <= (this.#found?.index ?? 0)) return;
    this.#found = snapshot;
    this.#write();
  }

  #read(): SnapshotReference[] {
    try {
      const [incarnation, ...lines] = fs.readFileSync(this.#file, 'utf8').split('\n');
      return incarnation === this.#options.incarnation
        ? lines.flatMap((line) => decodeNewest(Buffer.from(line)) ?? [])
        : [];
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') this.#warn(thrown);
      return [];
    }
  }

  #write(): void {
    const lines = this.list().map((snapshot) => Buffer.from(encodeNewest(snapshot)).toString());
    try {
      writeFile(`${this.#file}.tmp`, [this.#options.incarnation, ...lines, ''].join('\n'));
      fs.renameSync(`${this.#file}.tmp`, this.#file);
    } catch (thrown) {
      this.#warn(thrown);
    }
  }

  #warn(thrown: unknown): void {
    this.#options.logger.warn({ reason: errorText(thrown) }, 'the note of the applied snapshots cannot be used');
  }
}
