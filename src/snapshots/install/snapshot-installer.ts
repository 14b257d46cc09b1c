// Gets a serving node its data: chooses a snapshot on its disk or in the object store (snapshot-places.ts), or fetches
// one from a peer, and has it loaded (snapshot-loader.ts). If no sound snapshot is found, or the store is away, it gets
// the data another way (src/snapshots/restore/recovery.ts).
//
// What must hold: a node that waits for its store keeps waiting until it has the data from elsewhere on its disk. So a
// slow store is still enough when no peer has data.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import {
  NEWEST_SNAPSHOT,
  type ChunkAnswer,
  type ChunkReader,
  type ChunkRequest,
} from '../../base/interfaces/snapshot-chunks.ts';
import type { Job } from '../../base/job.ts';
import type { LogBase } from '../../base/log-base.ts';
import { Machine, type MachineReport } from '../../engine/machine/machine.ts';
import type { AppliedLoad } from '../../engine/replay-shortcut.ts';
import { inStartOrder, type MakeRoom, type SnapshotInstaller } from '../../engine/snapshot-install.ts';
import { isUnstored, unstoredReference } from '../../engine/snapshot-reference.ts';
import { backoffMs } from '../archive/backoff.ts';
import { readCatalog } from '../archive/catalog.ts';
import { isSnapshotError, partOf } from '../archive/stored-snapshot.ts';
import type { SnapshotManifest } from '../format/manifest.ts';
import type { RestoreMeta } from '../format/restore-files.ts';
import { awaited, finished } from '../restore/promised-jobs.ts';
import type { Archive } from '../restore/rebuild.ts';
import { type Recovered, Recovery, type Room } from '../restore/recovery.ts';
import { segmentReader } from '../restore/sources.ts';
import type { AppliedSnapshots } from './applied-snapshots.ts';
import { FetchedSnapshots, type FetchedNow } from './fetched-snapshots.ts';
import { GivenSnapshots } from './given-snapshots.ts';
import { restoredOffer } from './restored-offer.ts';
import { removeSnapshotFolder } from './snapshot-files.ts';
import { breather, type LoaderOptions, type OnBytes, SnapshotLoader } from './snapshot-loader.ts';
import { type Candidate, type Listed, listed, type PlacesOptions, SnapshotPlaces } from './snapshot-places.ts';
import { StoreSearch } from './store-search.ts';
import { StoreWatch } from './store-watch.ts';

/** Failed searches for a published snapshot that are all logged, and interval for later ones. */
const CONFIRM_FAILURES_LOGGED = 3;
const CONFIRM_LOG_EVERY = 20;
/** Failed searches, or failed attempts to start from an unreachable store, after which a peer is asked. */
const FETCH_AFTER_FAILURES = 3;
/** Consecutive failures without a byte after which a download for consensus is given up. */
const ATTEMPTS = 6;
/** Longest pause of a member that waits for the others' data, and its attempts between two lines in the log. */
const SKIP_PAUSE_MS_MAX = 5000;
const SKIP_LOG_EVERY = 12;
/** Least time between two replacements. If the fault is this node's, each would fail too, and they would fill the store. */
const REPLACE_EVERY_MS = 24 * 3_600_000;

export interface InstallerOptions extends PlacesOptions, LoaderOptions {
  /** Only this node's snapshotter writes to the store, so others' snapshots never appear there. */
  readonly isOwnStore?: boolean;
  /** Undefined without peers. */
  readonly chunks?: ChunkReader | undefined;
  readonly report: MachineReport;
  /** Without it, a node whose log is whole replays all of it. */
  readonly applied?: AppliedSnapshots;
  /** Returns true if there is no memory for a snapshot with an RDB file of this size beside the present data. */
  readonly mustDrop?: (fileBytes: number) => boolean;
  /** Last entry that crashes this node alone, and must not be replayed. */
  readonly fatalIndex?: number;
  /** Asks all members for a snapshot behind this index. The request may be lost. */
  readonly replace?: (index: number) => void;
  /** Returns true while the node applies its old log, which may name snapshots that retention has deleted since. */
  readonly isReplaying?: () => boolean;
}

/** Restore of a snapshot that the leader has offered. */
interface Install {
  readonly makeRoom: MakeRoom;
  isDropped: boolean;
  /** Set once it has been read. */
  manifest?: SnapshotManifest;
}

/** Outcome of loading one snapshot after another. */
interface Attempts {
  readonly machine: Machine | undefined;
  readonly isStoreDown: boolean;
  /** Newest snapshot that is complete, and has failed to load; 0: none. */
  readonly damagedIndex: number;
}

const isUnreachable = (thrown: unknown): boolean =>
  thrown instanceof OperationalError && thrown.code === 'OBJECT_STORE_UNREACHABLE';

const isStoreFailure = (thrown: unknown): boolean =>
  isUnreachable(thrown) || (thrown instanceof OperationalError && thrown.code === 'OBJECT_STORE_REFUSED');

export class StoredSnapshots implements SnapshotInstaller {
  readonly #options: InstallerOptions;
  readonly #fetched: FetchedSnapshots;
  readonly #places: SnapshotPlaces;
  readonly #loader: SnapshotLoader;
  readonly #given = new GivenSnapshots();
  #offering: Promise<void> | undefined;
  #loaded: SnapshotReference | undefined;
  /** Index of a state that was rebuilt or copied, until the store has a snapshot from there on; 0: none. */
  #rebuiltIndex = 0;
  /** Snapshots on this disk that have failed to load. */
  readonly #unloadable = new Set<string>();
  /** True if the store has failed the last snapshot that a leader offered. */
  #hasStoreFailed = false;
  /** Watch of the latest search for a snapshot. */
  #watch: StoreWatch | undefined;
  /** True during the pause after an attempt to start that has failed because of the store. */
  #retriesStore = false;
  hasFoundNone = false;
  /** Last snapshot that this node has asked to replace, and the monotonic time of its first request. */
  #replaced = { index: 0, atMs: -Infinity };

  constructor(options: InstallerOptions) {
    this.#options = options;
    this.#fetched = new FetchedSnapshots({ ...options, chunks: options.chunks });
    this.#places = new SnapshotPlaces(options, this.#fetched);
    this.#loader = new SnapshotLoader(options);
  }

  get waitsForStore(): boolean {
    return this.#retriesStore || this.#watch?.isSilent === true;
  }

  loaded(): SnapshotReference | undefined {
    return this.#loaded;
  }

  chunk(request: ChunkRequest, done: (answer: ChunkAnswer) => void): void {
    this.#chunk(request).then(done, (thrown: unknown) => done({ absent: errorText(thrown) }));
  }

  async #chunk(request: ChunkRequest): Promise<ChunkAnswer> {
    if (
      request.manifestKey === NEWEST_SNAPSHOT.manifestKey &&
      this.#given.isEmpty &&
      this.#places.restored !== undefined
    ) {
      // A peer may give up before all is summed; its next request finds it done.
      this.#offering ??= this.#offerRestored(this.#places.restored);
      await this.#offering;
    }
    return this.#given.chunk(request);
  }

  async #offerRestored(meta: RestoreMeta): Promise<void> {
    const { snapshot, manifest, manifestBytes, place } = await restoredOffer(
      this.#options.dir,
      meta,
      this.#options.files,
    );
    if (this.#given.isEmpty) this.#given.note(snapshot, manifest, manifestBytes, place);
  }

  /** Throws OperationalError if the log begins behind `base` and no source can have the snapshot. */
  assertCanStart(base: LogBase, hasPeers: boolean): void {
    const { openStore, isOwnStore, dir, clusterId } = this.#options;
    // The node's own folder has nothing of this cluster: the operator probably forgot to name the store.
    const hasStore =
      openStore !== undefined &&
      (isOwnStore !== true || fs.existsSync(path.join(dir, 'objects', `cluster-${clusterId}`)));
    if (base.index === 0 || hasPeers || hasStore || this.#places.local(base.index).length > 0) return;
    throw new OperationalError(
      'CONFIG',
      `object-store: the log in ${this.#options.dir} begins after entry ${base.index}, and the earlier data is ` +
        'in a snapshot in the object store; set object-store as on the other nodes',
    );
  }

  start(base: LogBase, done: (machine: Machine) => void, appliedIndex = Infinity): void {
    const { logger } = this.#options;
    this.#places.tidy(() => this.#fetched.removeBefore(base.index));
    const attempt = async (failures: number): Promise<void> => {
      try {
        const machine = await this.#newest(base, appliedIndex, failures);
        if (this.#rebuiltIndex === 0) this.#places.tidy(() => this.#places.removeRestored(base));
        this.hasFoundNone = false;
        done(machine);
      } catch (thrown) {
        this.hasFoundNone = !this.#retriesStore;
        const seconds = backoffMs(failures) / 1000;
        logger.error(
          { reason: errorText(thrown), seconds },
          'this node needs a snapshot to start, and has no usable one yet; it retries, and serves nothing ' +
            'until then',
        );
        this.#options.clock.after(seconds * 1000, () => void attempt(failures + 1));
      }
    };
    void attempt(1);
  }

  loadApplied(done: (result: Machine | string) => void): AppliedLoad | undefined {
    const { applied, clock, mustDrop } = this.#options;
    const noted = applied?.list() ?? [];
    const index = noted[0]?.index;
    if (index === undefined) return undefined;
    const watch = new StoreWatch(clock);
    let restBytes = 0;
    const load = {
      index,
      bytes: 0,
      isShortOfMemory: () => restBytes > 0 && mustDrop?.(restBytes) === true,
      cancel: () => watch.interrupt(new OperationalError('SNAPSHOT', 'the snapshot is no longer needed')),
    };
    const onBytes: OnBytes = (bytes, totalBytes) => {
      watch.throwIfInterrupted();
      [load.bytes, restBytes] = [bytes, totalBytes - bytes];
    };
    const stored = noted.map((snapshot): Listed => {
      const open = async (): Promise<Candidate> =>
        this.#places.storedCandidate(await watch.call(() => this.#places.manifestOf(snapshot)), ATTEMPTS, watch);
      return { index: snapshot.index, from: `the snapshot at entry ${snapshot.index}`, open };
    });
    const local = this.#places.local(0).filter(({ facts }) => facts.index <= index);
    const errors: string[] = [];
    void this.#firstLoaded(inStartOrder([...local.map(listed), ...stored]), errors, onBytes).then(({ machine }) => {
      if (watch.isInterrupted) machine?.abandon();
      else done(machine ?? errors.join('; '));
    });
    return load;
  }

  skipTo({ index }: LogBase, mayCopy: () => boolean, done: (machine: Machine) => void): void {
    const { clock, logger } = this.#options;
    const attempt = async (failures: number): Promise<void> => {
      const errors: string[] = [];
      const machine = await this.#ofOthers(index, mayCopy, errors);
      this.hasFoundNone = machine === undefined && !this.waitsForStore;
      if (machine !== undefined) return done(machine);
      if (failures % SKIP_LOG_EVERY === 0)
        logger.warn({ index, reason: errors.join('; ') }, 'the other members have not given this node their data yet');
      clock.after(Math.min(SKIP_PAUSE_MS_MAX, backoffMs(failures)), () => void attempt(failures + 1));
    };
    void attempt(1);
  }

  /** Leaves the older snapshots on this disk in place: if no member can give its data, a recovery needs them. */
  async #ofOthers(index: number, mayCopy: () => boolean, errors: string[]): Promise<Machine | undefined> {
    const failed = (thrown: unknown): undefined => void errors.push(errorText(thrown));
    const { machine, isStoreDown, copy } = await this.#search(index, Infinity, mayCopy, errors);
    if (machine !== undefined || !this.#fetched.canFetch) return machine;
    const fetched = (): Promise<Machine | undefined> =>
      this.#fetched
        .newest(index)
        .then(async (snapshot) => this.#load(this.#places.fetchedCandidate(await this.#fetch(snapshot, true))))
        .catch(failed);
    const copied = async (): Promise<Machine | undefined> =>
      copy !== undefined || mayCopy()
        ? this.#recovered(awaited(this.#copy(index, undefined, copy))).catch(failed)
        : undefined;
    // The peers read their snapshots from the store too.
    return isStoreDown ? ((await copied()) ?? fetched()) : ((await fetched()) ?? copied());
  }

  restore(snapshot: SnapshotReference, done: (result: Machine | string) => void, makeRoom: MakeRoom): void {
    this.#offered(snapshot, { makeRoom, isDropped: false }).then(done, (thrown: unknown) => done(errorText(thrown)));
  }

  async #offered(snapshot: SnapshotReference, install: Install): Promise<Machine> {
    const errors: string[] = [];
    let isPeerFailure = false;
    const hadStoreFailed = this.#hasStoreFailed;
    this.#hasStoreFailed = false;
    const search = this.#newSearch(snapshot.index, () => true);
    try {
      if (!isUnstored(snapshot.reference)) {
        const machine = await search.run(() => this.#named(snapshot, install, search.watch));
        search.dropCopy();
        return machine;
      }
      errors.push('the leader has no sound snapshot to offer');
      // The rebuild would wait for a silent store for ever. It reports any other failure of the store itself.
      await search
        .run(() => this.#places.stored(snapshot.index, search.watch))
        .catch(() => search.watch.throwIfInterrupted());
      search.dropCopy();
    } catch (thrown) {
      this.#hasStoreFailed = isStoreFailure(thrown);
      // The leader repeats its offer, so a single failure need not cost a peer a copy.
      if (this.#hasStoreFailed && (hadStoreFailed || search.copy !== undefined)) {
        errors.push(errorText(thrown));
        const copied = await this.#withoutStore(snapshot.index, search.copy, errors, install);
        if (copied !== undefined) return copied;
        throw new OperationalError('SNAPSHOT', errors.join('; '));
      }
      search.dropCopy();
      // While a member is down, peers that lack the snapshot or give a damaged one cause PEER: not all could be asked.
      isPeerFailure = thrown instanceof OperationalError && thrown.code === 'PEER';
      if (isSnapshotError(thrown)) this.#replace(snapshot.index);
      else if (!isPeerFailure) throw thrown;
      errors.push(errorText(thrown));
    }
    // A short log may make large data, by scripts for example.
    const offeredBytes = install.manifest === undefined ? 0 : partOf(install.manifest, 'data').bytes;
    const room: Room = {
      isShort: (fileBytes) => this.#isShort(Math.max(fileBytes, offeredBytes), install),
      make: () => awaited(this.#drop(install)),
    };
    const recovery = this.#recovery(await this.#places.openStore(), this.#fetched.canFetch, errors, install);
    const machine = await this.#recovered(recovery.forOffer(snapshot, room, install.manifest?.digest));
    if (machine === undefined) throw new OperationalError('SNAPSHOT', errors.join('; '));
    // Asking sooner would spend the day's replacement on every cut of the network.
    if (isPeerFailure) this.#replace(snapshot.index);
    return machine;
  }

  /** Asks for a replacement, or repeats the last request if that is recent. */
  #replace(index: number): void {
    const atMs = this.#options.clock.monotonicMs();
    if (atMs - this.#replaced.atMs >= REPLACE_EVERY_MS) this.#replaced = { index, atMs };
    this.#options.replace?.(this.#replaced.index);
  }

  empty(report: MachineReport = this.#options.report): Machine {
    const { definition, accessClockMs, discard } = this.#options;
    return new Machine(definition, report, accessClockMs, { discard });
  }

  confirm(wanted: () => SnapshotReference, done: (found: SnapshotReference, isInStore: boolean) => void): void {
    const { openStore, logger, clock, applied } = this.#options;
    if (openStore === undefined && !this.#fetched.canFetch) {
      // Only a warning, since peers may be added.
      logger.warn(
        { index: wanted().index },
        'a snapshot is published, but this node has no object store: its log is not compacted, and grows; set ' +
          'object-store as on the other nodes',
      );
    }
    const check = async (failures: number): Promise<void> => {
      const snapshot = wanted();
      applied?.notePublished(snapshot);
      const reason = await this.#missing(snapshot, failures);
      if (reason === undefined) {
        applied?.noteFound(snapshot);
        if (snapshot.index >= this.#rebuiltIndex) this.#rebuiltIndex = 0;
        const isInStore = this.#options.isOwnStore !== true && this.#given.isInStore(snapshot);
        // An older copy of a peer's data may take the space that the log needs.
        if (isInStore) this.#places.tidy(() => this.#fetched.removeBefore(snapshot.index));
        done(snapshot, isInStore);
        return;
      }
      const seconds = backoffMs(failures) / 1000;
      const isLogged = failures <= CONFIRM_FAILURES_LOGGED || failures % CONFIRM_LOG_EVERY === 0;
      // The state of a snapshot names only the one before it, which retention may have deleted since.
      const isOutdated = wanted() !== snapshot || snapshot.index < (this.#loaded?.index ?? 0);
      const isMissed = !isOutdated && this.#options.isReplaying?.() !== true;
      // Until the next scheduled snapshot, every restart and every member that is behind would have to rebuild too.
      if (isMissed && this.#rebuiltIndex > 0) this.#replace(snapshot.index);
      if (isMissed && isLogged)
        logger.warn(
          { index: snapshot.index, reason, seconds },
          "a published snapshot is missing from this node's object store: its log is not compacted, and grows " +
            'until the snapshot is found',
        );
      clock.after(seconds * 1000, () => void check(failures + 1));
    };
    void check(1);
  }

  /** Returns why this node could not start from the snapshot, as far as a quick check tells. */
  async #missing(snapshot: SnapshotReference, failures: number): Promise<string | undefined> {
    const { openStore, isOwnStore } = this.#options;
    try {
      const reason = await this.#missingInStore(snapshot);
      if (typeof reason !== 'object') return reason;
      // This node has a later snapshot already, perhaps from its start.
      if (this.#fetched.list().some(({ meta }) => meta.index > snapshot.index)) return undefined;
      // A snapshot may still be on its way into a shared store.
      if (openStore !== undefined && isOwnStore !== true && failures <= FETCH_AFTER_FAILURES) return reason.elsewhere;
      await this.#fetch(snapshot);
      return undefined;
    } catch (thrown) {
      return errorText(thrown);
    }
  }

  async #missingInStore(snapshot: SnapshotReference): Promise<string | { readonly elsewhere: string } | undefined> {
    try {
      const { store, manifest, manifestBytes } = await this.#places.manifestOf(snapshot);
      for (const { key, bytes } of [partOf(manifest, 'data'), partOf(manifest, 'state')]) {
        const found = (await store.head(key))?.bytes;
        if (found !== bytes) return `${key} has ${found ?? 'no'} bytes, not ${bytes}`;
      }
      this.#given.note(snapshot, manifest, manifestBytes, { store });
      return undefined;
    } catch (thrown) {
      return this.#isElsewhere(thrown) ? { elsewhere: errorText(thrown) } : errorText(thrown);
    }
  }

  async #newest(base: LogBase, appliedIndex: number, failures: number): Promise<Machine> {
    this.#retriesStore = false;
    const errors: string[] = [];
    const found = await this.#search(base.index, appliedIndex, () => true, errors);
    const { isStoreDown, damagedIndex } = found;
    const loaded =
      found.machine ?? (isStoreDown ? await this.#withoutStore(base.index, found.copy, errors) : undefined);
    if (loaded !== undefined) return loaded;
    // The peers read their snapshots from the store too, unless they have them on their disks.
    if (this.#fetched.canFetch && (!isStoreDown || failures > FETCH_AFTER_FAILURES)) {
      try {
        return await this.#newestOfPeers(base, errors);
      } catch (thrown) {
        errors.push(`from a peer: ${errorText(thrown)}`);
      }
    }
    if (!isStoreDown) {
      // The peers were asked for a new snapshot, which they can often make without this node.
      const mayCopy = this.#fetched.canFetch && failures > FETCH_AFTER_FAILURES;
      const recovery = this.#recovery(await this.#places.openStore(), mayCopy, errors);
      const machine = await this.#recovered(recovery.forStart(base));
      if (machine !== undefined && damagedIndex > 0) this.#replace(damagedIndex);
      if (machine !== undefined) return machine;
    }
    this.#retriesStore = isStoreDown;
    throw new OperationalError(
      'SNAPSHOT',
      `no snapshot at entry ${base.index} or later can be loaded: ${errors.join('; ') || 'there is none'}`,
    );
  }

  #newSearch(index: number, mayCopy: () => boolean, hasOwn?: () => boolean): StoreSearch {
    const search = new StoreSearch({ ...this.#options, fetched: this.#fetched, index, mayCopy, hasOwn });
    this.#watch = search.watch;
    return search;
  }

  /** Loads a snapshot of entry `indexMin` or later from this disk or the store. See `inStartOrder`. */
  async #search(
    indexMin: number,
    appliedIndex: number,
    mayCopy: () => boolean,
    errors: string[],
  ): Promise<Attempts & { readonly copy: FetchedNow | undefined }> {
    const local = this.#places.local(indexMin);
    const search = this.#newSearch(indexMin, mayCopy, () => local.some(({ from }) => !this.#unloadable.has(from)));
    const attempts = await search.run(async () => {
      const stored = await this.#places
        .stored(indexMin, search.watch)
        .catch((thrown: unknown) => void errors.push(errorText(thrown)));
      const all = inStartOrder([...local.map(listed), ...(stored ?? [])], appliedIndex);
      const tried = await this.#firstLoaded(all, errors);
      return { ...tried, isStoreDown: tried.isStoreDown || stored === undefined || search.watch.isInterrupted };
    });
    if (attempts.machine === undefined) for (const { from } of local) this.#unloadable.add(from);
    else search.dropCopy();
    return { ...attempts, copy: search.copy };
  }

  async #firstLoaded(snapshots: readonly Listed[], errors: string[], onBytes?: OnBytes): Promise<Attempts> {
    let isStoreDown = false;
    let damagedIndex = 0;
    for (const snapshot of snapshots) {
      // Each stored snapshot would fail in the same way, and only after the store's own retries.
      if (isStoreDown && !snapshot.isLocal) continue;
      let candidate: Candidate | undefined;
      try {
        candidate = await snapshot.open();
        return { machine: await this.#load(candidate, this.#options.report, onBytes), isStoreDown, damagedIndex };
      } catch (thrown) {
        errors.push(`${snapshot.from}: ${errorText(thrown)}`);
        if (candidate === undefined ? !isSnapshotError(thrown) : isUnreachable(thrown)) isStoreDown = true;
        else if (candidate !== undefined) damagedIndex = Math.max(damagedIndex, snapshot.index);
      }
    }
    return { machine: undefined, isStoreDown, damagedIndex };
  }

  /** Loads a copy of a peer's data while the store is away. `ready`: a copy that is on this disk already. */
  async #withoutStore(
    index: number,
    ready: FetchedNow | undefined,
    errors: string[],
    install?: Install,
  ): Promise<Machine | undefined> {
    if (!this.#fetched.canFetch) return undefined;
    try {
      const machine = await this.#recovered(awaited(this.#copy(index, install, ready)));
      this.#options.logger.warn(
        { index: machine?.appliedIndex, reason: errors.join('; ') },
        "the object store is away, so this node has copied a peer's data",
      );
      return machine;
    } catch (thrown) {
      errors.push(`from a peer's memory: ${errorText(thrown)}`);
      return undefined;
    }
  }

  async #newestOfPeers({ index }: LogBase, errors: readonly string[]): Promise<Machine> {
    const snapshot = await this.#fetched.newest(index).catch((thrown: unknown) => {
      // The log's base does not move during a start, so this request needs no daily limit.
      this.#options.replace?.(index);
      throw thrown;
    });
    this.#options.logger.warn(
      { index: snapshot.index, reason: errors.join('; ') },
      'the snapshot that this node starts from is damaged or missing: fetching it from a peer',
    );
    return this.#fetchAndLoad(snapshot).catch((thrown: unknown) => {
      // A system error, such as a full disk here, would hit a new snapshot too.
      if (thrown instanceof OperationalError) this.#replace(snapshot.index);
      throw thrown;
    });
  }

  #recovery(store: ObjectStore | undefined, mayCopy: boolean, errors: string[], install?: Install): Recovery {
    const { logger, report, fatalIndex = 0 } = this.#options;
    const archive = store && this.#archive(store, install === undefined ? Infinity : ATTEMPTS);
    const copy = mayCopy ? (index: number) => awaited(this.#copy(index, install)) : undefined;
    return new Recovery({ archive, copy, logger, report, fatalIndex }, errors);
  }

  async #recovered(job: Job<Recovered | undefined>): Promise<Machine | undefined> {
    const recovered = await finished(job);
    if (recovered === undefined) return undefined;
    this.#loaded = recovered.offer;
    this.#rebuiltIndex = recovered.offer.index;
    return recovered.machine;
  }

  #archive(store: ObjectStore, attempts: number): Archive {
    const restored = this.#places.restoredCandidate();
    const load = async (manifest: SnapshotManifest | undefined, report: MachineReport): Promise<Machine> => {
      const start =
        manifest === undefined
          ? restored
          : this.#places.storedCandidate({ store, manifest }, attempts, new StoreWatch(this.#options.clock));
      return start === undefined ? this.empty(report) : this.#load(start, report);
    };
    return {
      originIndex: restored?.facts.index ?? 0,
      catalog: () => awaited(readCatalog(store, this.#options.clusterId)),
      load: (manifest, report) => awaited(load(manifest, report)),
      read: segmentReader(store, this.#options.clusterId, breather(this.#options.clock)),
    };
  }

  async #copy(index: number, install: Install | undefined, ready?: FetchedNow): Promise<Recovered> {
    const copy = ready ?? (await this.#fetched.copy(index));
    try {
      const candidate = this.#places.fetchedCandidate(copy);
      if (install !== undefined) await this.#makeRoomFor(candidate, copy.manifest, install);
      const machine = await this.#load(candidate);
      return { machine, offer: this.#given.noteFound(copy.manifestBytes, this.#places.fetchedPlace(copy)) };
    } catch (thrown) {
      // No peer has these bytes to mend the copy with, and the log must not be compacted behind it.
      if (isSnapshotError(thrown)) this.#places.tidy(() => removeSnapshotFolder(copy.folder));
      throw thrown;
    }
  }

  async #named(snapshot: SnapshotReference, install: Install, watch: StoreWatch): Promise<Machine> {
    const prepare = async (candidate: Candidate, manifest: SnapshotManifest): Promise<Candidate> => {
      install.manifest = manifest;
      await this.#makeRoomFor(candidate, manifest, install);
      return candidate;
    };
    try {
      const stored = await watch.call(() => this.#places.manifestOf(snapshot));
      const candidate = { ...this.#places.storedCandidate(stored, ATTEMPTS, watch), from: stored.key };
      return await this.#load(await prepare(candidate, stored.manifest));
    } catch (thrown) {
      if (!this.#isElsewhere(thrown)) throw thrown;
      this.#options.logger.info(
        { index: snapshot.index, reason: errorText(thrown) },
        'this node has no object store that holds the snapshot: fetching it from a peer',
      );
    }
    // Dropped data are rebuilt from the older snapshot if this one can't be loaded.
    const fetched = await this.#fetch(snapshot, true);
    return this.#load(await prepare(this.#places.fetchedCandidate(fetched), fetched.manifest));
  }

  /** Drops the present data if memory is short, but only for a snapshot whose files are sound. */
  async #makeRoomFor({ source, from, tried }: Candidate, manifest: SnapshotManifest, install: Install): Promise<void> {
    const [data, state] = [partOf(manifest, 'data'), partOf(manifest, 'state')];
    if (!this.#isShort(data.bytes, install)) return;
    for (const [part, read] of [
      [state, async () => [await source.sidecar()]],
      [data, () => source.rdb()],
    ] as const) {
      const hash = createHash('sha256');
      for await (const chunk of await read()) hash.update(chunk);
      if (hash.digest('hex') === part.sha256) continue;
      tried?.(false);
      throw new OperationalError(
        'OBJECT_DAMAGED',
        `the ${part.name} of ${from} does not match the SHA-256 in its manifest`,
      );
    }
    await this.#drop(install);
  }

  #isShort(fileBytes: number, { isDropped }: Install): boolean {
    return !isDropped && this.#options.mustDrop?.(fileBytes) === true;
  }

  async #drop(install: Install): Promise<void> {
    install.isDropped = await new Promise<boolean>(install.makeRoom);
    if (install.isDropped) return;
    throw new OperationalError('LIMIT', 'this node has no memory for it beside its data, and keeps those for now');
  }

  async #fetchAndLoad(snapshot: SnapshotReference): Promise<Machine> {
    return this.#load(this.#places.fetchedCandidate(await this.#fetch(snapshot)));
  }

  /** Returns whether a peer may have the snapshot, which is missing here. */
  #isElsewhere(thrown: unknown): boolean {
    if (!this.#fetched.canFetch) return false;
    return (
      this.#options.openStore === undefined ||
      (thrown instanceof OperationalError && ['OBJECT_NOT_FOUND', 'ENCRYPTION_KEY'].includes(thrown.code))
    );
  }

  async #fetch(snapshot: SnapshotReference, keepsOldest = false): Promise<FetchedNow> {
    const fetched = await this.#fetched.fetch(snapshot, keepsOldest);
    this.#given.note(snapshot, fetched.manifest, fetched.manifestBytes, this.#places.fetchedPlace(fetched));
    return fetched;
  }

  async #load(candidate: Candidate, report: MachineReport = this.#options.report, onBytes?: OnBytes): Promise<Machine> {
    let isLoaded = false;
    this.hasFoundNone = false;
    try {
      const machine = await this.#loader.load(candidate, report, onBytes);
      isLoaded = true;
      this.#loaded = await this.#giveToPeers(candidate);
      return machine;
    } finally {
      candidate.tried?.(isLoaded);
    }
  }

  async #giveToPeers({ forPeers, from, facts }: Candidate): Promise<SnapshotReference | undefined> {
    if (forPeers === undefined) return undefined;
    try {
      const [manifestBytes, place] = await forPeers();
      return this.#given.noteFound(manifestBytes, place);
    } catch (thrown) {
      this.#options.logger.warn({ from, reason: errorText(thrown) }, 'the loaded snapshot cannot be given to peers');
      return { index: facts.index, term: facts.term, reference: unstoredReference(facts.digest) };
    }
  }
}
