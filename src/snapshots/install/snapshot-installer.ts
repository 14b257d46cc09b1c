// Finds and loads snapshots for a serving node: from `restore/` and `fetched/` in its data directory
// (src/snapshots/format/restore-files.ts, fetched-snapshots.ts), the object store, or peers. Builds the machine in
// slices, so that the present one goes on serving. Continues interrupted downloads. If no sound snapshot is found, it
// gets the data another way (src/snapshots/restore/recovery.ts).
//
// What must hold: a snapshot counts only if its length, SHA-256, CRCs and digest are those of the manifest. The
// SHA-256 of its RDB file may have been compared before a restart (verified-snapshot.ts).
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { ByteSums } from '../../base/interfaces/byte-sums.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { readObject, type ObjectStore } from '../../base/interfaces/object-store.ts';
import {
  NEWEST_SNAPSHOT,
  type ChunkAnswer,
  type ChunkReader,
  type ChunkRequest,
} from '../../base/interfaces/snapshot-chunks.ts';
import type { Job } from '../../base/job.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, Machine, type MachineReport } from '../../engine/machine/machine.ts';
import type { MakeRoom, SnapshotInstaller } from '../../engine/snapshot-install.ts';
import { isUnstored, namedManifest, unstoredReference } from '../../engine/snapshot-reference.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import { RdbStrings } from '../../store/rdb/strings.ts';
import { backoffMs } from '../archive/backoff.ts';
import { manifestKeyOf, readCatalog } from '../archive/catalog.ts';
import { readAhead } from '../archive/read-ahead.ts';
import {
  assertNamed,
  isSnapshotError,
  partOf,
  soundSnapshots,
  type SnapshotFacts,
  type SnapshotSource,
} from '../archive/stored-snapshot.ts';
import { SnapshotRestore } from '../format/machine-snapshot.ts';
import { decodeManifest, MANIFEST_BYTES_MAX, type SnapshotManifest, type SnapshotPart } from '../format/manifest.ts';
import { RestoreFile, type RestoreMeta } from '../format/restore-files.ts';
import { awaited, finished } from '../restore/promised-jobs.ts';
import type { Archive } from '../restore/rebuild.ts';
import { type Recovered, Recovery, type Room } from '../restore/recovery.ts';
import { segmentReader } from '../restore/sources.ts';
import { LocalSums } from './byte-sums.ts';
import { FetchedSnapshots, type FetchedNow, type FetchedSnapshot } from './fetched-snapshots.ts';
import { GivenSnapshots, type GivenPlace } from './given-snapshots.ts';
import { restoredOffer } from './restored-offer.ts';
import { filesOf, removeSnapshotFolder, usableMeta } from './snapshot-files.ts';
import { VerifiedSnapshot } from './verified-snapshot.ts';

/** Time for loading in one turn of the event loop. */
const SLICE_MS = 4;
const CHUNK_BYTES = 32 * KiB;
const REPORT_MS = 5000;
const STORE_SILENCE_MS = 10_000;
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

export interface InstallerOptions {
  readonly dir: string;
  readonly clusterId: string;
  readonly files: DataFiles;
  /** Undefined without an object store. */
  readonly openStore: (() => Promise<ObjectStore>) | undefined;
  /** Only this node's snapshotter writes to the store, so others' snapshots never appear there. */
  readonly isOwnStore?: boolean;
  /** Undefined without peers. */
  readonly chunks?: ChunkReader | undefined;
  readonly definition: MachineDefinition;
  readonly report: MachineReport;
  readonly accessClockMs: () => number;
  readonly discard?: (bytes: Uint8Array) => void;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns true if there is no memory for a snapshot with an RDB file of this size beside the present data. */
  readonly mustDrop?: (fileBytes: number) => boolean;
  /** Last entry that crashes this node alone, and must not be replayed. */
  readonly fatalIndex?: number;
  /** Asks all members for a snapshot behind this index. The request may be lost. */
  readonly replace?: (index: number) => void;
  /** Called with the size of each RDB file that was loaded, and the time that this took. */
  readonly onLoaded?: (bytes: number, ms: number) => void;
  /** Returns true while the node applies its old log, which may name snapshots that retention has deleted since. */
  readonly isReplaying?: () => boolean;
  /** Computes the checksums of an RDB file; undefined: this thread does. */
  readonly sums?: (wantsHash: boolean) => ByteSums;
}

interface Candidate {
  readonly facts: SnapshotFacts;
  readonly from: string;
  readonly source: SnapshotSource;
  /** Returns what peers need to fetch it; absent for `restore/`, which is offered only when a peer asks. */
  readonly forPeers?: () => Promise<readonly [manifest: Uint8Array, place: GivenPlace]>;
  /** Called after an attempt to load. */
  readonly tried?: (isLoaded: boolean) => void;
}

/** Restore of a snapshot that the leader has offered. */
interface Install {
  readonly makeRoom: MakeRoom;
  isDropped: boolean;
  /** Set once it has been read. */
  manifest?: SnapshotManifest;
}

export class StoredSnapshots implements SnapshotInstaller {
  readonly #options: InstallerOptions;
  readonly #fetched: FetchedSnapshots;
  readonly #verified: VerifiedSnapshot;
  readonly #given = new GivenSnapshots();
  #store: ObjectStore | undefined;
  /** Facts of `restore/` once this process has loaded it: it is sound and may be offered to peers. */
  #restored: RestoreMeta | undefined;
  #offering: Promise<void> | undefined;
  #loaded: SnapshotReference | undefined;
  /** Index of a state that was rebuilt or copied, until the store has a snapshot from there on; 0: none. */
  #rebuiltIndex = 0;
  /** Last snapshot that this node has asked to replace, and the monotonic time of its first request. */
  #replaced = { index: 0, atMs: -Infinity };

  constructor(options: InstallerOptions) {
    this.#options = options;
    this.#fetched = new FetchedSnapshots({ ...options, chunks: options.chunks });
    this.#verified = new VerifiedSnapshot(options.dir, options.logger);
  }

  loaded(): SnapshotReference | undefined {
    return this.#loaded;
  }

  chunk(request: ChunkRequest, done: (answer: ChunkAnswer) => void): void {
    this.#chunk(request).then(done, (thrown: unknown) => done({ absent: errorText(thrown) }));
  }

  async #chunk(request: ChunkRequest): Promise<ChunkAnswer> {
    if (request.manifestKey === NEWEST_SNAPSHOT.manifestKey && this.#given.isEmpty && this.#restored !== undefined) {
      // A peer may give up before all is summed; its next request finds it done.
      this.#offering ??= this.#offerRestored(this.#restored);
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
    if (base.index === 0 || hasPeers || hasStore || this.#local(base.index).length > 0) return;
    throw new OperationalError(
      'CONFIG',
      `object-store: the log in ${this.#options.dir} begins after entry ${base.index}, and the earlier data is ` +
        'in a snapshot in the object store; set object-store as on the other nodes',
    );
  }

  start(base: LogBase, done: (machine: Machine) => void): void {
    const { logger } = this.#options;
    this.#tidy(() => this.#fetched.removeBefore(base.index));
    const attempt = async (failures: number): Promise<void> => {
      try {
        const machine = await this.#newest(base, failures);
        if (this.#rebuiltIndex === 0) this.#tidy(() => this.#removeRestored(base));
        done(machine);
      } catch (thrown) {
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

  skipTo({ index }: LogBase, mayCopy: () => boolean, done: (machine: Machine) => void): void {
    const { clock, logger } = this.#options;
    const attempt = async (failures: number): Promise<void> => {
      const errors: string[] = [];
      const machine = await this.#ofOthers(index, mayCopy, errors);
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
    const stored = await this.#firstLoaded(await this.#candidates(index, errors), errors);
    if (stored !== undefined || !this.#fetched.canFetch) return stored;
    const fetched = await this.#fetched
      .newest(index)
      .then(async (snapshot) => this.#load(this.#fetchedCandidate(await this.#fetch(snapshot, true))))
      .catch(failed);
    return fetched ?? (mayCopy() ? this.#recovered(awaited(this.#copy(index, undefined))).catch(failed) : undefined);
  }

  restore(snapshot: SnapshotReference, done: (result: Machine | string) => void, makeRoom: MakeRoom): void {
    this.#offered(snapshot, { makeRoom, isDropped: false }).then(done, (thrown: unknown) => done(errorText(thrown)));
  }

  async #offered(snapshot: SnapshotReference, install: Install): Promise<Machine> {
    const errors: string[] = [];
    let isPeerFailure = false;
    try {
      if (!isUnstored(snapshot.reference)) return await this.#named(snapshot, install);
      errors.push('the leader has no sound snapshot to offer');
    } catch (thrown) {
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
    const recovery = this.#recovery(await this.#openStore(), this.#fetched.canFetch, errors, install);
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
    const { openStore, logger, clock } = this.#options;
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
      const reason = await this.#missing(snapshot, failures);
      if (reason === undefined) {
        if (snapshot.index >= this.#rebuiltIndex) this.#rebuiltIndex = 0;
        const isInStore = this.#options.isOwnStore !== true && this.#given.isInStore(snapshot);
        // An older copy of a peer's data may take the space that the log needs.
        if (isInStore) this.#tidy(() => this.#fetched.removeBefore(snapshot.index));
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
      const { store, manifest, manifestBytes } = await this.#manifestOf(snapshot);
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

  async #newest(base: LogBase, failures: number): Promise<Machine> {
    const errors: string[] = [];
    const candidates = await this.#candidates(base.index, errors);
    const isStoreDown = errors.length > 0;
    const loaded = await this.#firstLoaded(candidates, errors);
    if (loaded !== undefined) return loaded;
    // A shared store may be back soon.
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
      const machine = await this.#recovered(this.#recovery(this.#store, mayCopy, errors).forStart(base));
      if (machine !== undefined && candidates[0] !== undefined) this.#replace(candidates[0].facts.index);
      if (machine !== undefined) return machine;
    }
    throw new OperationalError(
      'SNAPSHOT',
      `no snapshot at entry ${base.index} or later can be loaded: ${errors.join('; ') || 'there is none'}`,
    );
  }

  async #firstLoaded(candidates: readonly Candidate[], errors: string[]): Promise<Machine | undefined> {
    for (const candidate of candidates) {
      try {
        return await this.#load(candidate);
      } catch (thrown) {
        errors.push(`${candidate.from}: ${errorText(thrown)}`);
      }
    }
    return undefined;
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
    const restored = this.#restoredCandidate();
    const load = async (manifest: SnapshotManifest | undefined, report: MachineReport): Promise<Machine> => {
      const start = manifest === undefined ? restored : this.#storedCandidate(store, manifest, attempts);
      return start === undefined ? this.empty(report) : this.#load(start, report);
    };
    return {
      originIndex: restored?.facts.index ?? 0,
      catalog: () => awaited(readCatalog(store, this.#options.clusterId)),
      load: (manifest, report) => awaited(load(manifest, report)),
      read: segmentReader(store, this.#options.clusterId, this.#breather()),
    };
  }

  /** Returns a function that lets the event loop have its turn, once a slice of time has passed since the last. */
  #breather(): () => Promise<void> {
    const { clock } = this.#options;
    let sliceMs = clock.monotonicMs();
    return async () => {
      if (clock.monotonicMs() - sliceMs < SLICE_MS) return;
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
      sliceMs = clock.monotonicMs();
    };
  }

  async #copy(index: number, install: Install | undefined): Promise<Recovered> {
    const copy = await this.#fetched.copy(index);
    try {
      const candidate = this.#fetchedCandidate(copy);
      if (install !== undefined) await this.#makeRoomFor(candidate, copy.manifest, install);
      const machine = await this.#load(candidate);
      return { machine, offer: this.#given.noteFound(copy.manifestBytes, this.#fetchedPlace(copy)) };
    } catch (thrown) {
      // No peer has these bytes to mend the copy with, and the log must not be compacted behind it.
      if (isSnapshotError(thrown)) this.#tidy(() => removeSnapshotFolder(copy.folder));
      throw thrown;
    }
  }

  /** Returns the newest first; of two at one index, the one on this disk. */
  async #candidates(indexMin: number, errors: string[]): Promise<Candidate[]> {
    const found = this.#local(indexMin);
    // A call to a mount that hangs never fails, and the node would only say that it applies its log.
    const warning = this.#options.clock.after(STORE_SILENCE_MS, () =>
      this.#options.logger.warn({}, 'the object store does not answer, and this node waits for a snapshot from it'),
    );
    try {
      const store = await this.#openStore();
      const catalog = store === undefined ? undefined : await readCatalog(store, this.#options.clusterId);
      for (const { manifest } of catalog === undefined ? [] : soundSnapshots(catalog)) {
        if (manifest.index >= indexMin) found.push(this.#storedCandidate(store!, manifest, Infinity));
      }
    } catch (thrown) {
      errors.push(errorText(thrown));
    }
    warning.cancel();
    return found.sort((a, b) => b.facts.index - a.facts.index);
  }

  async #named(snapshot: SnapshotReference, install: Install): Promise<Machine> {
    const prepare = async (candidate: Candidate, manifest: SnapshotManifest): Promise<Candidate> => {
      install.manifest = manifest;
      await this.#makeRoomFor(candidate, manifest, install);
      return candidate;
    };
    try {
      const { store, manifest, key } = await this.#manifestOf(snapshot);
      return await this.#load(
        await prepare({ ...this.#storedCandidate(store, manifest, ATTEMPTS), from: key }, manifest),
      );
    } catch (thrown) {
      if (!this.#isElsewhere(thrown)) throw thrown;
      this.#options.logger.info(
        { index: snapshot.index, reason: errorText(thrown) },
        'this node has no object store that holds the snapshot: fetching it from a peer',
      );
    }
    // Dropped data are rebuilt from the older snapshot if this one can't be loaded.
    const fetched = await this.#fetch(snapshot, true);
    return this.#load(await prepare(this.#fetchedCandidate(fetched), fetched.manifest));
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
    return this.#load(this.#fetchedCandidate(await this.#fetch(snapshot)));
  }

  #storedCandidate(store: ObjectStore, manifest: SnapshotManifest, attempts: number): Candidate {
    const key = manifestKeyOf(manifest);
    return {
      facts: manifest,
      from: key.slice(0, key.lastIndexOf('/') + 1),
      source: this.#objects(store, manifest, attempts),
      forPeers: async () => [await readObject(store, key), { store }],
      tried: (isLoaded) => {
        if (isLoaded) this.#verified.set(manifest);
      },
    };
  }

  #fetchedPlace({ folder }: FetchedSnapshot): GivenPlace {
    return { state: path.join(folder, 'state'), data: path.join(folder, 'data'), files: this.#options.files };
  }

  #fetchedCandidate(one: FetchedSnapshot): Candidate {
    const tried = (isLoaded: boolean): void => {
      if (isLoaded) this.#tidy(() => this.#fetched.removeBefore(one.meta.index));
      else this.#fetched.markSuspect(one);
    };
    return {
      facts: one.meta,
      from: one.folder,
      source: this.#fetched.source(one),
      tried,
      forPeers: async () => [await this.#fetched.manifestBytes(one), this.#fetchedPlace(one)],
    };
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
    this.#given.note(snapshot, fetched.manifest, fetched.manifestBytes, this.#fetchedPlace(fetched));
    return fetched;
  }

  /** Checks that the manifest is what the reference says. */
  async #manifestOf({ index, term, reference }: SnapshotReference): Promise<{
    store: ObjectStore;
    manifest: SnapshotManifest;
    manifestBytes: Uint8Array;
    key: string;
  }> {
    const { key, sha256 } = namedManifest(reference);
    const store = await this.#openStore();
    if (store === undefined)
      throw new OperationalError('CONFIG', 'object-store: not set on this node; set it as on the other nodes');
    const bytes = (await store.head(key))?.bytes;
    if (bytes !== undefined && bytes > MANIFEST_BYTES_MAX)
      throw new OperationalError('SNAPSHOT', `${key} is not a manifest: it has ${bytes} bytes`);
    const manifestBytes = await readObject(store, key, { sha256 });
    const manifest = decodeManifest(manifestBytes, key);
    assertNamed(manifest, key, { index, term, clusterId: this.#options.clusterId });
    return { store, manifest, manifestBytes, key };
  }

  async #load(candidate: Candidate, report: MachineReport = this.#options.report): Promise<Machine> {
    const wantsHash = candidate.source.sha256 !== undefined;
    const sums = this.#options.sums?.(wantsHash) ?? new LocalSums(new RdbStrings(), wantsHash);
    let isLoaded = false;
    try {
      const machine = await this.#loadSumming(candidate, sums, report);
      isLoaded = true;
      this.#loaded = await this.#giveToPeers(candidate);
      return machine;
    } finally {
      sums.close();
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

  async #loadSumming(candidate: Candidate, sums: ByteSums, report: MachineReport): Promise<Machine> {
    const { definition, accessClockMs, discard } = this.#options;
    const restore = new SnapshotRestore(definition, report, accessClockMs, await candidate.source.sidecar(), {
      isSummedElsewhere: true,
      discard,
    });
    try {
      return await this.#fill(restore, candidate, sums);
    } catch (thrown) {
      // The next attempt may need this memory before the garbage collector frees it.
      restore.abandon();
      throw thrown;
    }
  }

  async #fill(restore: SnapshotRestore, { facts, from, source }: Candidate, sums: ByteSums): Promise<Machine> {
    const { clock, logger } = this.#options;
    const startedMs = clock.monotonicMs();
    const breathe = this.#breather();
    logger.info({ from, index: facts.index, megabytes: Math.round(restore.bytes / MiB) }, 'loading a snapshot');
    let bytes = 0;
    let reportedMs = startedMs;
    for await (const chunk of readAhead(await source.rdb())) {
      await sums.add(chunk);
      for (let at = 0; at < chunk.length; at += CHUNK_BYTES) {
        restore.feed(chunk.subarray(at, at + CHUNK_BYTES));
        await breathe();
      }
      bytes += chunk.length;
      if (clock.monotonicMs() - reportedMs < REPORT_MS) continue;
      reportedMs = clock.monotonicMs();
      logger.info(
        { percent: Math.floor((100 * bytes) / Math.max(1, restore.bytes)), megabytes: Math.round(bytes / MiB) },
        'loading a snapshot',
      );
    }
    const { sha256, ...fileSums } = await sums.finish();
    if (source.sha256 !== undefined && source.sha256 !== sha256)
      throw new OperationalError(
        'OBJECT_DAMAGED',
        `the RDB file of ${from} does not match the SHA-256 in its manifest`,
      );
    const slices = restore.endInSlices(fileSums);
    let next = slices.next();
    for (; next.done !== true; next = slices.next()) await breathe();
    const machine = next.value;
    const own: SnapshotFacts = {
      index: machine.appliedIndex,
      term: machine.appliedTerm,
      digest: digestText(machine.digest()),
    };
    for (const name of ['index', 'term', 'digest'] as const) {
      if (own[name] !== facts[name])
        throw new OperationalError('SNAPSHOT', `${from} has ${name} ${own[name]} once loaded, not ${facts[name]}`);
    }
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    this.#options.onLoaded?.(bytes, 1000 * seconds);
    logger.info(
      {
        index: own.index,
        megabytes: Math.round(bytes / MiB),
        seconds: Number(seconds.toFixed(1)),
        megabytesPerSecond: Math.round(bytes / MiB / seconds),
      },
      'the snapshot is loaded',
    );
    return machine;
  }

  async #openStore(): Promise<ObjectStore | undefined> {
    this.#store ??= await this.#options.openStore?.();
    return this.#store;
  }

  /** Returns the snapshots on this disk from which the log continues. */
  #local(indexMin: number): Candidate[] {
    const restored = this.#restoredCandidate();
    const found = this.#fetched.list().map((one) => this.#fetchedCandidate(one));
    if (restored !== undefined) found.unshift(restored);
    return found.filter(({ facts }) => facts.index >= indexMin);
  }

  #restoredCandidate(): Candidate | undefined {
    const facts = this.#readLocalMeta();
    const tried = (isLoaded: boolean): void => {
      if (isLoaded) this.#restored = facts;
    };
    return facts && { facts, from: path.join(this.#options.dir, RestoreFile.folder), source: this.#files(), tried };
  }

  #readLocalMeta(): RestoreMeta | undefined {
    const { dir, clusterId, logger } = this.#options;
    return usableMeta(path.join(dir, RestoreFile.folder), clusterId, logger);
  }

  #tidy(remove: () => void): void {
    try {
      remove();
    } catch (thrown) {
      this.#options.logger.warn({ reason: errorText(thrown) }, 'an obsolete snapshot cannot be removed from this disk');
    }
  }

  /** Removes `restore/` if it is from before the log. Until a later snapshot has loaded, it may be the only sound one. */
  #removeRestored(base: LogBase): void {
    const { dir, logger } = this.#options;
    const index = this.#readLocalMeta()?.index;
    if (index === undefined || index >= base.index) return;
    const folder = path.join(dir, RestoreFile.folder);
    this.#restored = undefined;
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

  #objects(store: ObjectStore, manifest: SnapshotManifest, attempts: number): SnapshotSource {
    const [data, state] = [partOf(manifest, 'data'), partOf(manifest, 'state')];
    return {
      sidecar: () => readObject(store, state.key, { bytes: state.bytes, sha256: state.sha256 }),
      rdb: () => this.#download(store, data, attempts),
      ...(!this.#verified.names(manifest) && { sha256: data.sha256 }),
    };
  }

  /** Continues after a failure when the store is back. */
  async *#download(store: ObjectStore, part: SnapshotPart, attempts: number): AsyncGenerator<Uint8Array> {
    const { clock, logger } = this.#options;
    let bytes = 0;
    for (let failures = 0; bytes < part.bytes;) {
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
