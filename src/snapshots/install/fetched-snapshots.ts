// Fetches snapshots from peers into the data directory's folder `fetched/`, if no object store here has them. Continues
// interrupted fetches, and removes what is no longer needed. A copy of a peer's data (peer-copy.ts) is kept there too,
// with a manifest that this node makes.
//
//   fetched/INDEX-SHA/manifest       same bytes as in the object store; INDEX has 16 digits, SHA the first 16 of the
//                                    manifest's SHA-256
//   fetched/INDEX-SHA/state, data    parts of the snapshot; shorter while they are fetched (format:
//                                    src/log/disk/data-files.ts)
//   fetched/INDEX-SHA/restore.json   written last: without it the fetch is incomplete (format:
//                                    src/snapshots/format/restore-files.ts)
//
// Invariants:
// - restore.json exists only if every file is on disk with the length and SHA-256 that follow from the reference.
// - One snapshot is fetched at a time. A complete one is removed only when a later one is complete, or the log begins
//   behind a later one.
// - A snapshot that could not be loaded is summed again before it counts as fetched. Damaged parts are fetched again.
import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { must } from '../../base/assert.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import {
  NEWEST_SNAPSHOT,
  SNAPSHOT_CHUNK_BYTES_MAX,
  type Chunk,
  type ChunkPart,
  type ChunkReader,
} from '../../base/interfaces/snapshot-chunks.ts';
import { MiB } from '../../base/limits.ts';
import { decodeNewest, namedManifest, type ManifestReference } from '../../engine/snapshot-reference.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import { createDirectory, writeFileAside } from '../../platform/create.ts';
import { syncPathAside } from '../../platform/fsync.ts';
import { assertNamed, partOf, type SnapshotSource } from '../archive/stored-snapshot.ts';
import { decodeManifest, encodeManifest, MANIFEST_BYTES_MAX, type SnapshotManifest } from '../format/manifest.ts';
import { encodeRestoreMeta, type RestoreMeta } from '../format/restore-files.ts';
import { PeerCopy } from './peer-copy.ts';
import { filesOf, metaFile, removeSnapshotFolder, usableMeta } from './snapshot-files.ts';

const FOLDER = 'fetched';
const MANIFEST = 'manifest';
const PARTS = ['state', 'data'] as const;
const REPORT_MS = 5000;
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 10_000;
/** Consecutive failures without a chunk after which a fetch is given up. Its files stay for the next one. */
const ATTEMPTS = 6;
/** Attempts to fetch a whole part or the manifest before the snapshot is given up. */
const WHOLE_ATTEMPTS = 3;

export interface FetchedOptions {
  /** Data directory. */
  readonly dir: string;
  readonly clusterId: string;
  readonly files: DataFiles;
  /** Undefined if there are no peers to ask. */
  readonly chunks: ChunkReader | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface FetchedSnapshot {
  readonly folder: string;
  readonly meta: RestoreMeta;
}

export interface FetchedNow extends FetchedSnapshot {
  readonly manifest: SnapshotManifest;
  readonly manifestBytes: Uint8Array;
}

export class FetchedSnapshots {
  readonly #options: FetchedOptions;
  readonly #root: string;
  readonly #puller = randomBytes(32).toString('hex');
  #last: Promise<unknown> = Promise.resolve();
  /** Snapshots that could not be loaded. */
  readonly #suspect = new Set<string>();

  constructor(options: FetchedOptions) {
    this.#options = options;
    this.#root = path.join(options.dir, FOLDER);
  }

  get canFetch(): boolean {
    return this.#options.chunks?.hasPeers === true;
  }

  /** Returns the complete snapshots. */
  list(): FetchedSnapshot[] {
    const found: FetchedSnapshot[] = [];
    for (const folder of this.#folders()) {
      const meta = this.#metaIn(folder);
      if (meta !== undefined) found.push({ folder, meta });
    }
    return found;
  }

  source({ folder }: FetchedSnapshot): SnapshotSource {
    return filesOf(path.join(folder, 'state'), path.join(folder, 'data'), this.#options.files);
  }

  manifestBytes({ folder }: FetchedSnapshot): Promise<Uint8Array> {
    return fs.promises.readFile(path.join(folder, MANIFEST));
  }

  /** Removes what a log that begins behind `index` does not need, complete or not. */
  removeBefore(index: number): void {
    this.#removeUpTo(index - 1, () => true);
  }

  /** The next fetch checks the bytes of a snapshot that could not be loaded. */
  markSuspect({ folder }: FetchedSnapshot): void {
    this.#suspect.add(folder);
  }

  /** Returns a peer's newest snapshot that ends at entry `index` or later. */
  newest(index: number): Promise<SnapshotReference> {
    return this.#inTurn(() => this.#newest(index));
  }

  /**
   * Fetches the snapshot from any peer, unless it is on this disk. After a failure its files stay for the next time.
   * Older ones are removed; with `keepsOldest` all but the one that the log continues.
   */
  fetch(snapshot: SnapshotReference, keepsOldest = false): Promise<FetchedNow> {
    return this.#inTurn(() => this.#fetch(snapshot, keepsOldest));
  }

  /** Stores a copy of a peer's data at entry `index` or later. After a failure nothing of it stays. */
  copy(index: number): Promise<FetchedNow> {
    return this.#inTurn(() => this.#copy(index));
  }

  async #copy(indexMin: number): Promise<FetchedNow> {
    const chunks = must(this.#options.chunks, 'peers must be configured');
    const copy = new PeerCopy({ ...this.#options, chunks, puller: this.#puller });
    let folder: string | undefined;
    try {
      const head = await copy.begin(indexMin);
      this.#removeUpTo(head.index, (one) => this.#metaIn(one) === undefined);
      // The manifest's checksum, and so the folder's name, is known only at the end.
      folder = this.#folderOf(head.index, '0'.repeat(16));
      createDirectory(folder, { recursive: true });
      const manifest = await copy.write(folder, head);
      const manifestBytes = encodeManifest(manifest);
      await writeFileAside(path.join(folder, MANIFEST), manifestBytes);
      const named = this.#folderOf(head.index, createHash('sha256').update(manifestBytes).digest('hex'));
      await fs.promises.rename(folder, named);
      folder = named;
      const { clusterId, index, term, timeMs, digest } = manifest;
      const meta: RestoreMeta = { clusterId, index, term, timeMs, digest };
      await this.#complete(folder, meta);
      return { folder, meta, manifest, manifestBytes };
    } catch (thrown) {
      if (folder !== undefined) removeSnapshotFolder(folder);
      throw thrown;
    } finally {
      chunks.close();
    }
  }

  #folderOf(index: number, sha256: string): string {
    return path.join(this.#root, `${String(index).padStart(16, '0')}-${sha256.slice(0, 16)}`);
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const running = this.#last.then(task);
    this.#last = running.catch(() => undefined);
    return running;
  }

  async #newest(index: number): Promise<SnapshotReference> {
    const chunks = must(this.#options.chunks, 'peers must be configured');
    try {
      for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
        const snapshot = decodeNewest((await chunks.read(NEWEST_SNAPSHOT)).bytes);
        if (snapshot !== undefined && snapshot.index >= index) return snapshot;
        chunks.distrust();
      }
    } finally {
      chunks.close();
    }
    throw new OperationalError('OBJECT_NOT_FOUND', `no peer has a snapshot at entry ${index} or later`);
  }

  async #fetch(snapshot: SnapshotReference, keepsOldest: boolean): Promise<FetchedNow> {
    const { clusterId, logger, clock, chunks } = this.#options;
    const named = namedManifest(snapshot.reference);
    const folder = this.#folderOf(snapshot.index, named.sha256);
    const startedMs = clock.monotonicMs();
    this.#removeUpTo(snapshot.index, (one) => one !== folder && this.#metaIn(one) === undefined);
    createDirectory(folder, { recursive: true });
    try {
      const manifestBytes = await this.#manifest(folder, named);
      const manifest = decodeManifest(manifestBytes, named.key);
      assertNamed(manifest, named.key, { ...snapshot, clusterId });
      const { index, term, timeMs, digest } = manifest;
      const meta: RestoreMeta = { clusterId, index, term, timeMs, digest };
      if (this.#suspect.has(folder) && !(await this.#isWhole(folder, manifest)))
        fs.rmSync(metaFile(folder), { force: true });
      this.#suspect.delete(folder);
      if (this.#metaIn(folder) === undefined) {
        for (const part of PARTS) await this.#part(folder, named, part, manifest);
        await this.#complete(folder, meta);
        const seconds = Number(((clock.monotonicMs() - startedMs) / 1000).toFixed(1));
        logger.info({ index, folder, seconds }, 'a snapshot was fetched from a peer and verified');
      }
      const [kept] = keepsOldest ? this.list().sort((a, b) => a.meta.index - b.meta.index) : [];
      this.#removeUpTo(index, (one) => one !== folder && one !== kept?.folder);
      return { folder, meta, manifest, manifestBytes };
    } finally {
      chunks?.close();
    }
  }

  async #manifest(folder: string, named: ManifestReference): Promise<Uint8Array> {
    const file = path.join(folder, MANIFEST);
    const isRight = (bytes: Uint8Array): boolean => createHash('sha256').update(bytes).digest('hex') === named.sha256;
    // Ignore the reason: a peer has it too.
    const here = await fs.promises.readFile(file).catch(() => undefined);
    if (here !== undefined && isRight(here)) return here;
    for (let attempt = 1; ; attempt++) {
      const chunks: Uint8Array[] = [];
      let have = 0;
      for (let total = 1; have < total;) {
        const chunk = await this.#read(named, MANIFEST, have, SNAPSHOT_CHUNK_BYTES_MAX, (bytes) =>
          bytes > MANIFEST_BYTES_MAX ? `${named.key} is not a manifest: it has ${bytes} bytes` : undefined,
        );
        total = chunk.totalBytes;
        chunks.push(chunk.bytes);
        have += chunk.bytes.length;
      }
      const bytes = Buffer.concat(chunks);
      if (isRight(bytes)) {
        await writeFileAside(file, bytes);
        return bytes;
      }
      this.#distrust(named.key, attempt);
    }
  }

  async #part(
    folder: string,
    named: ManifestReference,
    part: (typeof PARTS)[number],
    manifest: SnapshotManifest,
  ): Promise<void> {
    const file = path.join(folder, part);
    const { bytes, sha256 } = partOf(manifest, part);
    for (let attempt = 1; ; attempt++) {
      await this.#fill(file, named, part, bytes);
      if ((await this.#sha256Of(file)) === sha256) return;
      await fs.promises.rm(file);
      this.#distrust(`${part} of ${named.key}`, attempt);
    }
  }

  #distrust(what: string, attempt: number): void {
    if (attempt >= WHOLE_ATTEMPTS)
      throw new OperationalError('OBJECT_DAMAGED', `${what} has the wrong SHA-256, whichever peer it is fetched from`);
    this.#options.logger.error(
      { what },
      'snapshot data from a peer has the wrong SHA-256: fetching it again, from another peer if possible',
    );
    this.#options.chunks?.distrust();
  }

  async #fill(file: string, named: ManifestReference, part: ChunkPart, total: number): Promise<void> {
    const { clock, logger, files } = this.#options;
    const growing = await files.grow(file, total);
    try {
      if (growing.have > 0 && growing.have < total)
        logger.info(
          { part, megabytes: Math.round(growing.have / MiB), of: Math.round(total / MiB) },
          'resuming the fetch of a snapshot from a peer',
        );
      let reportedMs = clock.monotonicMs();
      while (growing.have < total) {
        const { bytes } = await this.#read(
          named,
          part,
          growing.have,
          Math.min(SNAPSHOT_CHUNK_BYTES_MAX, total - growing.have),
          (said) =>
            said !== total
              ? `${part} of ${named.key} has ${said} bytes at a peer, where the manifest says ${total}`
              : undefined,
        );
        await growing.append(bytes);
        if (clock.monotonicMs() - reportedMs < REPORT_MS) continue;
        reportedMs = clock.monotonicMs();
        logger.info(
          { part, megabytes: Math.round(growing.have / MiB), of: Math.round(total / MiB) },
          'fetching a snapshot from a peer',
        );
      }
      await growing.finish();
    } finally {
      await growing.close();
    }
  }

  /** Asks peers repeatedly for one chunk. `error` judges the whole part's length that a peer reports. */
  async #read(
    named: ManifestReference,
    part: ChunkPart,
    from: number,
    bytesMax: number,
    error: (totalBytes: number) => string | undefined,
  ): Promise<Chunk> {
    const { clock, logger } = this.#options;
    const chunks = must(this.#options.chunks, 'peers must be configured');
    for (let failures = 1; ; failures++) {
      try {
        const chunk = await chunks.read({ manifestKey: named.key, manifestSha256: named.sha256, part, from, bytesMax });
        const wrong = error(chunk.totalBytes);
        if (wrong === undefined) return chunk;
        chunks.distrust();
        throw new OperationalError('PEER', wrong);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError) || thrown.code !== 'PEER' || failures >= ATTEMPTS) throw thrown;
        logger.warn(
          { part, from, reason: errorText(thrown) },
          'the fetch of a snapshot from a peer was interrupted; it will resume',
        );
        await new Promise<void>(
          (resolve) => void clock.after(Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** (failures - 1)), resolve),
        );
      }
    }
  }

  /** Puts the files and then restore.json durably on disk. */
  async #complete(folder: string, meta: RestoreMeta): Promise<void> {
    const file = metaFile(folder);
    await writeFileAside(`${file}.tmp`, encodeRestoreMeta(meta), { flush: true });
    await syncPathAside(path.join(folder, MANIFEST));
    await fs.promises.rename(`${file}.tmp`, file);
    for (const each of [folder, this.#root, this.#options.dir]) await syncPathAside(each);
  }

  #removeUpTo(index: number, which: (folder: string) => boolean): void {
    for (const folder of this.#folders()) {
      // The log may begin behind a later snapshot, so that one stays.
      if (!(Number(path.basename(folder).split('-')[0]) > index) && which(folder)) removeSnapshotFolder(folder);
    }
  }

  /** Returns none if they can't be listed: there are other places to start from. */
  #folders(): string[] {
    try {
      return fs.readdirSync(this.#root).map((name) => path.join(this.#root, name));
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT')
        this.#options.logger.error(
          { folder: this.#root, reason: errorText(thrown) },
          'a snapshot on this disk cannot be read: it is ignored',
        );
      return [];
    }
  }

  #metaIn(folder: string): RestoreMeta | undefined {
    return usableMeta(folder, this.#options.clusterId, this.#options.logger);
  }

  /** Returns undefined if the file is missing or damaged. */
  async #sha256Of(file: string): Promise<string | undefined> {
    const hash = createHash('sha256');
    try {
      for await (const chunk of this.#options.files.read(file)) hash.update(chunk);
    } catch (thrown) {
      if (
        thrown instanceof OperationalError ||
        ['ENOENT', 'EIO'].includes((thrown as NodeJS.ErrnoException).code ?? '')
      )
        return undefined;
      throw thrown;
    }
    return hash.digest('hex');
  }

  async #isWhole(folder: string, manifest: SnapshotManifest): Promise<boolean> {
    for (const part of PARTS)
      if ((await this.#sha256Of(path.join(folder, part))) !== partOf(manifest, part).sha256) return false;
    return true;
  }
}
