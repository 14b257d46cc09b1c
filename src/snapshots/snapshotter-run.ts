// Single run of the snapshotter's tasks (snapshotter.ts): from reading the object store until the first task fails.
import { must } from '../base/assert.ts';
import { decodeConfiguration, type ConfigurationAt, type MemberAddress } from '../base/configuration.ts';
import { entryTimeMs, entryIndex, EntryKind, entryKind } from '../base/entry.ts';
import { OperationalError, errorText } from '../base/errors.ts';
import { randomHex } from '../base/interfaces/entropy.ts';
import type { LogFeed } from '../base/interfaces/log-feed.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { PublishedSnapshot, SnapshotterProgress, SnapshotterState } from '../base/interfaces/publisher.ts';
import { Machine } from '../engine/machine/machine.ts';
import { Archiver } from './archiver.ts';
import { type Catalog, hasManifest, manifestKey, readCatalog, segmentChain, snapshotFolder } from './catalog.ts';
import { backoffMs, isStoreTrouble, ChangeSignal, Retries, Stopped } from './change-signal.ts';
import { AwaitedCheckpoint } from './checkpoints.ts';
import { dataOf, keysOf } from './machine-facts.ts';
import { encodeManifest, type SnapshotManifest } from './manifest.ts';
import { paced } from './pacing.ts';
import { applyEntry, ReplayReport, upkeep } from './replay.ts';
import { Retention } from './retention.ts';
import { isCut, lastPlace, SameLog } from './same-log.ts';
import { SnapshotSchedule } from './snapshot-schedule.ts';
import type { SnapshotterOptions, Seed } from './snapshotter-options.ts';
import {
  isSnapshotError,
  loadSnapshot,
  partKeys,
  soundSnapshots,
  writeSnapshot,
  type WrittenSnapshot,
  loadMachine,
  type MachineMaking,
} from './stored-snapshot.ts';

/** Time after which the machine lets sockets and the archive have their turn. */
const SLICE_MS = 20;
const REPORT_MS = 1000;
const POLL_MS = 1000;

/** State that outlives a run. */
export interface RunMemory {
  readonly damaged: Set<string>;
  /** Number of failed snapshots in a row. */
  failures: number;
  notBeforeMs: number;
  /** End of the archive when the log was found to begin only later; -1: never. */
  cutAt: number;
}

/** Snapshot written and loaded again, but not yet confirmed by a later checkpoint record. */
interface Unconfirmed extends WrittenSnapshot {
  readonly key: string;
  /** Data of the machine at the snapshot (dataOf). */
  readonly data: string;
  /** Bytes of log since the previous snapshot. */
  readonly logBytes: number;
}

export class VerificationFailed extends Error {
  override readonly name = 'VerificationFailed';
  readonly folder: string;
  constructor(folder: string, cause: unknown) {
    super(errorText(cause), { cause });
    this.folder = folder;
  }
}

export class SnapshotterRun {
  readonly #options: SnapshotterOptions;
  readonly #memory: RunMemory;
  readonly #signal: ChangeSignal;
  readonly #retries: Retries;
  readonly #report: ReplayReport;
  readonly #schedule: SnapshotSchedule;
  readonly #retention: Retention;
  readonly #members: LogMembers;
  #feed: LogFeed | undefined;
  #archiver: Archiver | undefined;
  #sameLog: SameLog | undefined;
  /**
   * Machine that tails the log; undefined while one is loaded. Nothing else may hold it across an await, or two would
   * be in memory.
   */
  #machine: Machine | undefined;
  #appliedIndex = 0;
  readonly #awaited = new AwaitedCheckpoint();
  #unconfirmed: Unconfirmed | undefined;
  /** Confirmed snapshot that is not known to be published yet. */
  #unpublished: PublishedSnapshot | undefined;
  #publishedIndex = 0;
  #state: SnapshotterState = 'starting';
  #commitIndex = 0;
  #bytesDone = 0;
  #bytesTotal = 0;
  #last = { index: 0, ms: 0, bytes: 0, keys: 0 };
  #fault = '';
  #shortLog = '';
  #late = '';

  constructor(options: SnapshotterOptions, memory: RunMemory) {
    const { store, clusterId, logger, clock, rules } = options;
    this.#options = options;
    this.#memory = memory;
    this.#signal = new ChangeSignal(clock);
    this.#retries = new Retries(this.#signal, logger);
    this.#report = new ReplayReport(logger);
    this.#schedule = new SnapshotSchedule(rules);
    this.#schedule.notBeforeMs = memory.notBeforeMs;
    this.#members = new LogMembers(options.membersChanged ?? (() => {}));
    this.#retention = new Retention({ store, clusterId, logger, clock, signal: this.#signal, rules: rules.retention });
  }

  /** Last archived index; -1 before the store was read. */
  get archivedIndex(): number {
    return this.#archiver?.lastIndex ?? -1;
  }

  stop(): void {
    this.#signal.stop();
    this.#feed?.close();
  }

  progress(): SnapshotterProgress {
    const { fault: error } = this.#retries;
    return {
      state: this.#state === 'following' && error !== '' ? 'waiting for the object store' : this.#state,
      appliedIndex: this.#appliedIndex,
      archivedIndex: Math.max(0, this.archivedIndex),
      commitIndex: this.#commitIndex,
      archiveLagMs: Math.round(this.#archiver?.lagMs ?? 0),
      bytesDone: this.#bytesDone,
      bytesTotal: this.#bytesTotal,
      logBytes: this.#schedule.logBytes,
      checkpointBehind: this.#awaited.behind,
      snapshotIndex: this.#last.index,
      snapshotMs: this.#last.ms,
      snapshotBytes: this.#last.bytes,
      snapshotKeys: this.#last.keys,
      fault: error || this.#shortLog || this.#late || this.#fault,
    };
  }

  /** Runs all tasks. Rejects with the error of the first that fails; with Stopped after `stop`. */
  async run(): Promise<void> {
    await this.#runAll([() => this.#reportProgress(), () => this.#main()]);
  }

  async #main(): Promise<void> {
    await this.#begin();
    const archiver = must(this.#archiver);
    await this.#runAll([
      () => this.#pump(archiver),
      () => archiver.run(),
      () => this.#tail(archiver),
      () => this.#publish(),
      () => this.#retention.run(() => (this.#sameLog?.proven === true ? this.#publishedIndex : 0)),
    ]);
  }

  /** Runs tasks until one fails, stops and awaits the others, and throws the first error. */
  async #runAll(tasks: ReadonlyArray<() => Promise<void>>): Promise<void> {
    let first: { readonly thrown: unknown } | undefined;
    const guarded = tasks.map(async (task) => {
      try {
        await task();
        first ??= { thrown: new Stopped('a task has ended') };
      } catch (thrown) {
        // Stopped is only a consequence: another task's error is the reason.
        if (first === undefined || first.thrown instanceof Stopped) first = { thrown };
      }
      this.stop();
    });
    await Promise.all(guarded);
    throw must(first).thrown;
  }

  // Start: load the newest sound snapshot, and find the archived log behind it.

  async #begin(): Promise<void> {
    const { store, clusterId, logger, rules } = this.#options;
    const catalog = await this.#retries.run('listing the object store', () => readCatalog(store, clusterId));
    const machine = await this.#restore(catalog);
    const segments = catalog.segments.filter(({ key }) => !this.#memory.damaged.has(key));
    const chain = segmentChain(segments, machine.appliedIndex);
    this.#archiver = new Archiver(
      {
        clusterId,
        store,
        signal: this.#signal,
        retries: this.#retries,
        logger,
        intervalMs: rules.archiveIntervalMs,
        damaged: this.#memory.damaged,
      },
      chain.segments,
      machine.appliedIndex,
    );
    this.#sameLog = new SameLog(
      await this.#retries.run('finding the end of the archive', () => lastPlace(store, chain.segments, machine)),
    );
    this.#take(machine);
    this.#state = 'following';
    logger.info(
      { snapshotIndex: this.#last.index, archivedIndex: this.#archiver.lastIndex, store: store.location },
      'tailing the log',
    );
  }

  async #restore(catalog: Catalog): Promise<Machine> {
    const { store, logger, definition, sha256 } = this.#options;
    const making = { definition, report: this.#report };
    // The store may end before the log begins, if a snapshotter with another store has cut the log meanwhile.
    const beyond = reachOf(catalog) <= this.#memory.cutAt ? await this.#loadSeed() : undefined;
    if (beyond !== undefined) return beyond;
    for (const { folder, fault: error, objects } of catalog.snapshots) {
      if (error !== undefined && hasManifest({ folder, objects }))
        logger.error({ folder, reason: error }, 'a snapshot in the object store cannot be used');
    }
    for (const { manifest, folder } of soundSnapshots(catalog)) {
      try {
        const machine = await this.#retries.run(`loading ${folder}`, () =>
          loadSnapshot(store, manifest, making, this.#counting),
        );
        this.#noteSnapshot(manifest, keysOf(machine), dataOf(machine), 0);
        this.#unpublished = publishedForm(manifest, `${folder}manifest.json`, sha256(encodeManifest(manifest)));
        return machine;
      } catch (thrown) {
        if (!isSnapshotError(thrown)) throw thrown;
        logger.error(
          { folder, reason: thrown.message },
          'a snapshot in the object store cannot be loaded: trying an older one',
        );
      }
    }
    return (await this.#loadSeed()) ?? new Machine(definition, this.#report, () => 0);
  }

  /** Loads a snapshot from outside the store that ends behind `cutAt`, if there is one. */
  async #loadSeed(): Promise<Machine | undefined> {
    const { logger, definition, seeds } = this.#options;
    const machine = await loadSeed(
      (await seeds?.()) ?? [],
      this.#memory.cutAt,
      { definition, report: this.#report },
      logger,
      this.#counting,
    );
    // The store has nothing of this state yet, so a snapshot is due at once.
    if (machine !== undefined) this.#schedule.begin(0, 0, '', 0);
    return machine;
  }

  readonly #counting = (bytes: number, total: number): void => {
    this.#bytesDone = bytes;
    this.#bytesTotal = total;
  };

  #noteSnapshot(manifest: SnapshotManifest, keys: number, data: string, logBytes: number): void {
    const { index, createdMs: ms } = manifest;
    this.#last = { index, ms, bytes: bytesOf(manifest), keys };
    this.#schedule.begin(index, ms, data, logBytes);
  }

  #take(machine: Machine): void {
    this.#machine = machine;
    this.#counting(0, 0);
    this.#note(machine);
  }

  #note(machine: Machine): void {
    this.#appliedIndex = machine.appliedIndex;
    this.#publishedIndex = Math.max(this.#publishedIndex, machine.publishing.index);
    this.#members.know(machine.configuration);
  }

  // Tasks of the run.

  async #pump(archiver: Archiver): Promise<void> {
    const feed = this.#options.openFeed();
    this.#feed = feed;
    this.#signal.check();
    const sameLog = must(this.#sameLog);
    await sameLog.prove(feed, `the backup in ${this.#options.store.location} of cluster ${this.#options.clusterId}`);
    if (!sameLog.proven) return;
    this.#members.prove();
    this.#signal.fire();
    try {
      for await (const { entries, commitIndex } of feed.entries(archiver.receivedIndex + 1)) {
        this.#commitIndex = Math.max(this.#commitIndex, commitIndex);
        this.#members.seen(entries);
        await archiver.add(entries);
        archiver.flush(this.#awaited.seen(entries));
      }
    } catch (thrown) {
      if (!isCut(thrown)) throw thrown;
      const { store, clusterId } = this.#options;
      throw new OperationalError(
        'LOG_CUT',
        `${errorText(thrown)}; the backup in ${store.location} of cluster ${clusterId} ends at entry ` +
          `${archiver.receivedIndex}, so the entries in between are missing. Check that this is the object store ` +
          `that the cluster has used so far. To move to a new store, first copy cluster-${clusterId}/ from the ` +
          'old one into it',
        { cause: thrown },
      );
    }
  }

  async #tail(archiver: Archiver): Promise<void> {
    try {
      for (;;) await this.#step(archiver);
    } catch (thrown) {
      // Above all if the log contradicts it: otherwise each new run would leave one more.
      if (this.#unconfirmed !== undefined && thrown instanceof OperationalError)
        await this.#discard(this.#unconfirmed.folder);
      throw thrown;
    }
  }

  /** Applies archived entries, and makes a due snapshot at the next checkpoint. */
  async #step(archiver: Archiver): Promise<void> {
    const machine = must(this.#machine);
    if (this.#unconfirmed === undefined && this.#awaited.behind === 0 && this.#isSnapshotDue(archiver))
      this.#await(archiver);
    if (this.#isDecided(machine)) await this.#decide(must(this.#unconfirmed), machine);
    else if (this.#isToBeCut(machine)) await this.#makeSnapshot(archiver);
    else if (archiver.lastIndex > this.#appliedIndex) await this.#apply(archiver);
    else if (upkeep(machine)) await this.#signal.turn();
    else await this.#signal.wait(POLL_MS);
  }

  /** Asks the leader for a checkpoint behind all known entries. */
  #await(archiver: Archiver): void {
    this.#awaited.ask(archiver.receivedIndex);
    this.#signal.fire();
  }

  /** Returns true if a snapshot is due and the machine is at a checkpoint, whose digest the next record will hold. */
  #isToBeCut(machine: Machine): boolean {
    return (
      this.#awaited.behind > 0 &&
      this.#unconfirmed === undefined &&
      machine.appliedIndex > this.#schedule.index &&
      machine.isAtCheckpoint
    );
  }

  /** Returns true once a later checkpoint record has come. */
  #isDecided(machine: Machine): boolean {
    return this.#unconfirmed !== undefined && machine.lastCheckpointIndex > this.#unconfirmed.manifest.index;
  }

  #isSnapshotDue(archiver: Archiver): boolean {
    const machine = must(this.#machine);
    const isCaughtUp = archiver.lastIndex === machine.appliedIndex;
    return (
      machine.bootstrapped &&
      this.#schedule.isDue(this.#options.clock.wallMs(), machine.appliedIndex, isCaughtUp, () => dataOf(machine))
    );
  }

  async #apply(archiver: Archiver): Promise<void> {
    const { clock, store } = this.#options;
    const machine = must(this.#machine);
    let sliceMs = clock.monotonicMs();
    for await (const entry of archiver.read(machine.appliedIndex + 1)) {
      applyEntry(machine, entry, store.location);
      this.#report.check();
      this.#schedule.logBegan(entryTimeMs(entry));
      this.#schedule.logBytes += entry.length;
      this.#note(machine);
      if (this.#isDecided(machine) || this.#isToBeCut(machine)) break;
      if (clock.monotonicMs() - sliceMs < SLICE_MS) continue;
      upkeep(machine);
      await this.#signal.turn();
      sliceMs = clock.monotonicMs();
    }
    this.#signal.fire();
  }

  async #makeSnapshot(archiver: Archiver): Promise<void> {
    const { clock, logger } = this.#options;
    const attempt = this.#attempt();
    const beganMs = clock.monotonicMs();
    // Ask now for the checkpoint that confirms it: it may come during the write.
    this.#await(archiver);
    const written = await this.#write(attempt);
    if (written === undefined) return this.#awaited.end();
    const writtenMs = clock.monotonicMs();
    await this.#verify(written, attempt);
    const { keys, manifest } = written;
    logger.info(
      {
        index: manifest.index,
        keys,
        bytes: bytesOf(manifest),
        writeMs: Math.round(writtenMs - beganMs),
        verifyMs: Math.round(clock.monotonicMs() - writtenMs),
        folder: written.folder,
      },
      'a snapshot was written and verified',
    );
  }

  #attempt(): string {
    return randomHex(this.#options.entropy, 16);
  }

  /** Writes a snapshot. undefined: the store failed, and the snapshot is tried again later. */
  async #write(attempt: string): Promise<WrittenSnapshot | undefined> {
    const { store, clusterId, release, encryptionKeyId, clock } = this.#options;
    const machine = must(this.#machine);
    const folder = snapshotFolder(clusterId, machine.appliedIndex, attempt);
    this.#state = 'writing';
    try {
      const origin = { clusterId, attempt, release, encryptionKeyId, createdMs: clock.wallMs() };
      const total = this.#last.bytes;
      const written = await writeSnapshot(
        store,
        machine,
        origin,
        (bytes) => this.#counting(bytes, Math.max(bytes, total)),
        (chunks) => paced(chunks, this.#signal),
      );
      this.#signal.check();
      return written;
    } catch (thrown) {
      if (!isStoreTrouble(thrown)) throw thrown;
      this.#postpone(errorText(thrown));
      await this.#discard(folder);
      return undefined;
    } finally {
      this.#counting(0, 0);
      this.#state = 'following';
    }
  }

  #postpone(reason: string): void {
    const { clock, logger } = this.#options;
    const waitMs = backoffMs(++this.#memory.failures + 3);
    this.#memory.notBeforeMs = clock.wallMs() + waitMs;
    this.#schedule.notBeforeMs = this.#memory.notBeforeMs;
    logger.warn({ reason, seconds: Math.round(waitMs / 1000) }, 'a snapshot failed; will retry');
    this.#fault = reason;
  }

  /** Removes objects without a manifest. If this fails, retention does it later. */
  async #discard(folder: string): Promise<void> {
    for (const key of partKeys(folder)) {
      await this.#options.store.delete(key).catch((thrown: unknown) => {
        if (!(thrown instanceof OperationalError)) throw thrown;
      });
    }
  }

  /** Loads the written snapshot, whose machine replaces the one that wrote it. */
  async #verify({ manifest, folder, keys }: WrittenSnapshot, attempt: string): Promise<void> {
    const { store, definition, clusterId } = this.#options;
    const making = { definition, report: this.#report };
    // The garbage collector would keep the old copy until the new one is loaded, and the machine has room for only one.
    must(this.#machine).keyspace.abandon();
    this.#machine = undefined;
    this.#state = 'verifying';
    let machine: Machine;
    try {
      machine = await this.#retries.run('loading the new snapshot again', () =>
        loadSnapshot(store, manifest, making, this.#counting),
      );
    } catch (thrown) {
      if (!isSnapshotError(thrown)) throw thrown;
      await this.#discard(folder);
      throw new VerificationFailed(folder, thrown);
    }
    this.#unconfirmed = {
      manifest,
      folder,
      keys,
      key: manifestKey(clusterId, manifest.index, attempt),
      data: dataOf(machine),
      logBytes: this.#schedule.logBytes,
    };
    this.#take(machine);
  }

  /** Stores the manifest if the log has confirmed the digest; otherwise discards the snapshot. */
  async #decide(
    { manifest, folder, keys, key, data, logBytes }: Unconfirmed,
    { confirmedIndex, lastCheckpointIndex: checkpoint }: Machine,
  ): Promise<void> {
    const { store, sha256, logger } = this.#options;
    const { index, digest } = manifest;
    this.#awaited.end();
    this.#unconfirmed = undefined;
    if (confirmedIndex === index) {
      const bytes = encodeManifest(manifest);
      const hash = sha256(bytes);
      await this.#retries.run('storing the manifest', () =>
        store.put(key, [bytes], { bytes: bytes.length, sha256: hash }),
      );
      this.#noteSnapshot(manifest, keys, data, this.#schedule.logBytes - logBytes);
      this.#unpublished = publishedForm(manifest, key, hash);
      this.#memory.failures = 0;
      this.#fault = '';
      logger.info({ index, checkpoint, digest }, 'a checkpoint of the log confirms the snapshot');
    } else {
      this.#postpone(
        `the log checkpoint at entry ${checkpoint} does not cover the one at entry ${index}, which can happen ` +
          'after a leader change; the snapshot is not confirmed',
      );
      await this.#discard(folder);
    }
    this.#state = 'following';
    this.#signal.fire();
  }

  async #publish(): Promise<void> {
    const { publisher, logger } = this.#options;
    for (let failures = 0; ;) {
      const snapshot = this.#unpublished;
      if (snapshot === undefined || snapshot.index <= this.#publishedIndex || this.#sameLog?.proven !== true) {
        await this.#signal.wait();
        continue;
      }
      this.#report.check();
      try {
        const outcome = await publisher.publish(snapshot);
        failures = 0;
        if (this.#unpublished === snapshot) this.#unpublished = undefined;
        this.#publishedIndex = Math.max(this.#publishedIndex, snapshot.index);
        if (outcome === 'published')
          logger.info({ index: snapshot.index, manifest: snapshot.manifestKey }, 'snapshot published');
        this.#signal.fire();
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        if (++failures === 1)
          logger.warn(
            { index: snapshot.index, reason: thrown.message },
            'a snapshot cannot be published now; will retry',
          );
        await this.#signal.sleep(backoffMs(failures));
      }
    }
  }

  /** Reports progress to the leader, and takes its orders. */
  async #reportProgress(): Promise<void> {
    const { publisher, logger, clock } = this.#options;
    for (;;) {
      const beganMs = clock.monotonicMs();
      const shortLog = this.#sameLog?.shortLog(this.#feed?.status(), clock.monotonicMs()) ?? '';
      if (shortLog !== '' && this.#shortLog === '')
        logger.error({ reason: shortLog }, 'the archive does not belong to this log');
      this.#shortLog = shortLog;
      const late = this.#awaited.errorOf(this.#appliedIndex, beganMs);
      if (late !== '' && this.#late === '') logger.warn({ reason: late }, 'a snapshot waits for the log');
      this.#late = late;
      const progress = this.progress();
      try {
        this.#schedule.order(await publisher.report(progress));
        this.#archiver?.flush(this.#schedule.wantedIndex);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
      }
      // Report a new request for a checkpoint at once.
      for (
        let leftMs = REPORT_MS;
        leftMs > 0 && this.#awaited.behind === progress.checkpointBehind;
        leftMs = beganMs + REPORT_MS - clock.monotonicMs()
      )
        await this.#signal.wait(leftMs);
    }
  }
}

function bytesOf({ parts }: SnapshotManifest): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

function publishedForm({ index, term, digest }: SnapshotManifest, key: string, sha256: string): PublishedSnapshot {
  return { index, term, manifestKey: key, manifestSha256: sha256, digest };
}

/**
 * Loads the first readable seed that ends behind entry `behind`. Seeds are snapshots outside the object store, for a
 * snapshotter whose store has none that the log continues.
 */
async function loadSeed(
  seeds: readonly Seed[],
  behind: number,
  making: MachineMaking,
  logger: Logger,
  onBytes: (bytes: number, total: number) => void,
): Promise<Machine | undefined> {
  for (const seed of seeds) {
    if (seed.index <= behind) continue;
    try {
      return await loadMachine(seed.source, seed, making, onBytes);
    } catch (thrown) {
      logger.error(
        { index: seed.index, reason: errorText(thrown) },
        'a snapshot on this disk cannot be read: it is ignored',
      );
    }
  }
  return undefined;
}

/** Returns the last index that the store leads to. */
function reachOf(catalog: Catalog): number {
  return segmentChain(catalog.segments, soundSnapshots(catalog)[0]?.index ?? 0).lastIndex;
}

/**
 * Tracks the cluster's members by the log, since they may change after the snapshotter was configured.
 *
 * What must hold: members are reported only once the log is proven to be the archive's (same-log.ts). An archive of
 * another cluster with the same id names other members, and their log would match it.
 */
class LogMembers {
  readonly #reportProgress: (members: readonly MemberAddress[]) => void;
  #newest: ConfigurationAt | undefined;
  #isProven = false;

  constructor(report: (members: readonly MemberAddress[]) => void) {
    this.#reportProgress = report;
  }

  /** Takes a configuration; undefined: the members never changed. */
  know(at: ConfigurationAt | undefined): void {
    if (at === undefined || at.index <= (this.#newest?.index ?? 0)) return;
    this.#newest = at;
    if (this.#isProven) this.#reportProgress(at.configuration.members);
  }

  /** Takes committed entries on arrival, long before they are applied. */
  seen(entries: readonly Uint8Array[]): void {
    for (const entry of entries) {
      if (entryKind(entry) !== EntryKind.membership) continue;
      const configuration = decodeConfiguration(EntryKind.membership, entry);
      if (configuration !== undefined) this.know({ index: entryIndex(entry), configuration });
    }
  }

  /** Marks the log as the archive's, and begins to report members. */
  prove(): void {
    this.#isProven = true;
    if (this.#newest !== undefined) this.#reportProgress(this.#newest.configuration.members);
  }
}
