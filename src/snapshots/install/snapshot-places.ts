// Knows where a node's snapshots lie, and opens their files: `restore/` and `fetched/` in its data directory
// (src/snapshots/format/restore-files.ts, fetched-snapshots.ts), and the object store. Continues interrupted downloads.
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { readObject, type GetOptions, type ListOptions, type ObjectStore } from '../../base/interfaces/object-store.ts';
import type { LogBase } from '../../base/log-base.ts';
import { namedManifest } from '../../engine/snapshot-reference.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import { backoffMs } from '../archive/backoff.ts';
import { clusterFolder, manifestKeyOf } from '../archive/catalog.ts';
import { assertNamed, partOf, type SnapshotSource } from '../archive/stored-snapshot.ts';
import { decodeManifest, MANIFEST_BYTES_MAX, type SnapshotManifest, type SnapshotPart } from '../format/manifest.ts';
import { RestoreFile, type RestoreMeta } from '../format/restore-files.ts';
import type { FetchedSnapshot, FetchedSnapshots } from './fetched-snapshots.ts';
import type { GivenPlace } from './given-snapshots.ts';
import { filesOf, removeSnapshotFolder, usableMeta } from './snapshot-files.ts';
import type { Loadable } from './snapshot-loader.ts';
import type { StoreWatch } from './store-watch.ts';
import { VerifiedSnapshot } from './verified-snapshot.ts';

const MANIFEST_KEY = /\/(\d{16})-[0-9a-f]+\/manifest\.json$/;

export interface PlacesOptions {
  readonly dir: string;
  readonly clusterId: string;
  readonly files: DataFiles;
  /** Undefined without an object store. */
  readonly openStore: (() => Promise<ObjectStore>) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface Candidate extends Loadable {
  /** Returns what peers need to fetch it; absent for `restore/`, which is offered only when a peer asks. */
  readonly forPeers?: () => Promise<readonly [manifest: Uint8Array, place: GivenPlace]>;
  /** Called after an attempt to load. */
  readonly tried?: (isLoaded: boolean) => void;
}

/** Snapshot of which only the name is known so far. */
export interface Listed {
  readonly index: number;
  readonly from: string;
  /** True if the snapshot is in the data directory. */
  readonly isLocal?: boolean;
  /** Reads the manifest, if it is in the store. Throws OperationalError if the snapshot is incomplete. */
  open(): Promise<Candidate>;
}

/** Lists a snapshot that is in the data directory. */
export const listed = (candidate: Candidate): Listed => ({
  index: candidate.facts.index,
  from: candidate.from,
  isLocal: true,
  open: () => Promise.resolve(candidate),
});

export interface StoredManifest {
  readonly store: ObjectStore;
  readonly manifest: SnapshotManifest;
  /** Undefined if the manifest is from the catalog, which does not keep them. */
  readonly manifestBytes?: Uint8Array;
}

export class SnapshotPlaces {
  readonly #options: PlacesOptions;
  readonly #fetched: FetchedSnapshots;
  readonly #verified: VerifiedSnapshot;
  #store: ObjectStore | undefined;
  /** Facts of `restore/` once this process has loaded it: it is sound and may be offered to peers. */
  restored: RestoreMeta | undefined;

  constructor(options: PlacesOptions, fetched: FetchedSnapshots) {
    this.#options = options;
    this.#fetched = fetched;
    this.#verified = new VerifiedSnapshot(options.dir, options.logger);
  }

  /** Lists the store's snapshots from this entry on. Reads neither older names nor any manifest. */
  async stored(indexMin: number, watch: StoreWatch): Promise<Listed[]> {
    const store = await watch.call(() => this.openStore());
    if (store === undefined) return [];
    const prefix = `${clusterFolder(this.#options.clusterId)}snapshots/`;
    const keys = new Set<string>();
    for (let after: string | undefined = prefix + String(indexMin).padStart(16, '0'); after !== undefined;) {
      const options: ListOptions = { after };
      const page = await watch.call(() => store.list(prefix, options));
      for (const { key } of page.objects) keys.add(key);
      after = page.next;
    }
    const open = async (key: string, index: number): Promise<Candidate> => {
      const manifestBytes = await watch.call(() => readManifest(store, key));
      const manifest = decodeManifest(manifestBytes, key);
      assertNamed(manifest, key, { clusterId: this.#options.clusterId, index, term: manifest.term });
      const missing = manifest.parts.find((part) => !keys.has(part.key));
      if (missing !== undefined) throw new OperationalError('OBJECT_NOT_FOUND', `${missing.key} is missing`);
      return this.storedCandidate({ store, manifest, manifestBytes }, Infinity, watch);
    };
    return [...keys].flatMap((key) => {
      const index = Number(MANIFEST_KEY.exec(key)?.[1]);
      return index >= indexMin ? [{ index, from: folderOf(key), open: () => open(key, index) }] : [];
    });
  }

  /** `attempts`: consecutive failures without a byte after which the download is given up. */
  storedCandidate({ store, manifest, manifestBytes }: StoredManifest, attempts: number, watch: StoreWatch): Candidate {
    const key = manifestKeyOf(manifest);
    const [data, state] = [partOf(manifest, 'data'), partOf(manifest, 'state')];
    return {
      facts: manifest,
      from: folderOf(key),
      source: {
        sidecar: () => watch.call(() => readObject(store, state.key, { bytes: state.bytes, sha256: state.sha256 })),
        rdb: () => watch.chunks(this.#download(store, data, attempts, watch)),
        ...(!this.#verified.names(manifest) && { sha256: data.sha256 }),
      },
      forPeers: async () => [manifestBytes ?? (await readObject(store, key)), { store }],
      tried: (isLoaded) => {
        if (isLoaded) this.#verified.set(manifest);
      },
    };
  }

  fetchedPlace({ folder }: FetchedSnapshot): GivenPlace {
    return { state: path.join(folder, 'state'), data: path.join(folder, 'data'), files: this.#options.files };
  }

  fetchedCandidate(one: FetchedSnapshot): Candidate {
    const tried = (isLoaded: boolean): void => {
      if (isLoaded) this.tidy(() => this.#fetched.removeBefore(one.meta.index));
      else this.#fetched.markSuspect(one);
    };
    return {
      facts: one.meta,
      from: one.folder,
      source: this.#fetched.source(one),
      tried,
      forPeers: async () => [await this.#fetched.manifestBytes(one), this.fetchedPlace(one)],
    };
  }

  /** Checks that the manifest is what the reference says. */
  async manifestOf({ index, term, reference }: SnapshotReference): Promise<{
    store: ObjectStore;
    manifest: SnapshotManifest;
    manifestBytes: Uint8Array;
    key: string;
  }> {
    const { key, sha256 } = namedManifest(reference);
    const store = await this.openStore();
    if (store === undefined)
      throw new OperationalError('CONFIG', 'object-store: not set on this node; set it as on the other nodes');
    const manifestBytes = await readManifest(store, key, { sha256 });
    const manifest = decodeManifest(manifestBytes, key);
    assertNamed(manifest, key, { index, term, clusterId: this.#options.clusterId });
    return { store, manifest, manifestBytes, key };
  }

  async openStore(): Promise<ObjectStore | undefined> {
    this.#store ??= await this.#options.openStore?.();
    return this.#store;
  }

  /** Returns the snapshots on this disk from which the log continues. */
  local(indexMin: number): Candidate[] {
    const restored = this.restoredCandidate();
    const found = this.#fetched.list().map((one) => this.fetchedCandidate(one));
    if (restored !== undefined) found.unshift(restored);
    return found.filter(({ facts }) => facts.index >= indexMin);
  }

  restoredCandidate(): Candidate | undefined {
    const facts = this.#readLocalMeta();
    const tried = (isLoaded: boolean): void => {
      if (isLoaded) this.restored = facts;
    };
    return facts && { facts, from: path.join(this.#options.dir, RestoreFile.folder), source: this.#files(), tried };
  }

  #readLocalMeta(): RestoreMeta | undefined {
    const { dir, clusterId, logger } = this.#options;
    return usableMeta(path.join(dir, RestoreFile.folder), clusterId, logger);
  }

  tidy(remove: () => void): void {
    try {
      remove();
    } catch (thrown) {
      this.#options.logger.warn({ reason: errorText(thrown) }, 'an obsolete snapshot cannot be removed from this disk');
    }
  }

  /** Removes `restore/` if it is from before the log. Until a later snapshot has loaded, it may be the only sound one. */
  removeRestored(base: LogBase): void {
    const { dir, logger } = this.#options;
    const index = this.#readLocalMeta()?.index;
    if (index === undefined || index >= base.index) return;
    const folder = path.join(dir, RestoreFile.folder);
    this.restored = undefined;
    removeSnapshotFolder(folder);
    logger.info(
      { folder },
      'the snapshot that this node was restored from is removed: the log begins after a later one',
    );
  }

  #files(): SnapshotSource {
    const { dir, files } = this.#options;
    return filesOf(path.join(dir, RestoreFile.sidecar), path.join(dir, RestoreFile.rdb), files);
  }

  /** Continues after a failure when the store is back. */
  async *#download(
    store: ObjectStore,
    part: SnapshotPart,
    attempts: number,
    watch: StoreWatch,
  ): AsyncGenerator<Uint8Array> {
    const { clock, logger } = this.#options;
    let bytes = 0;
    for (let failures = 0; bytes < part.bytes;) {
      watch.throwIfInterrupted();
      try {
        for await (const chunk of await store.get(part.key, { range: { from: bytes, to: part.bytes } })) {
          bytes += chunk.length;
          failures = 0;
          yield chunk;
        }
        if (bytes < part.bytes)
          throw new OperationalError('OBJECT_DAMAGED', `${part.key} ends after ${bytes} bytes of ${part.bytes}`);
      } catch (thrown) {
        failures++;
        if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_STORE_UNREACHABLE' || failures >= attempts)
          throw thrown;
        logger.warn(
          { object: part.key, bytes, of: part.bytes, reason: errorText(thrown) },
          'the download of a snapshot was interrupted; it will resume',
        );
        await new Promise<void>((resolve) => void clock.after(backoffMs(failures), resolve));
      }
    }
  }
}

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf('/') + 1);

async function readManifest(store: ObjectStore, key: string, options?: GetOptions): Promise<Uint8Array> {
  const bytes = (await store.head(key))?.bytes;
  if (bytes !== undefined && bytes > MANIFEST_BYTES_MAX)
    throw new OperationalError('SNAPSHOT', `${key} is not a manifest: it has ${bytes} bytes`);
  return readObject(store, key, options);
}
