// Single run of the snapshotter's tasks (snapshotter.ts): from reading the object store until the first task fails.
import { must } from '../../base/assert.ts';
import { entryIndex, entryTimeMs } from '../../base/entry.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import type { LogFeed } from '../../base/interfaces/log-feed.ts';
import type { ByteSource } from '../../base/interfaces/object-store.ts';
import {
  type PublishedSnapshot,
  RESTART_REST_FACTOR,
  type SnapshotterProgress,
  type SnapshotterState,
  STOP_REPORT_MS,
} from '../../base/interfaces/publisher.ts';
import { backoffMs } from '../archive/backoff.ts';
import { readRecentCatalog } from '../archive/catalog-ends.ts';
import {
  type Catalog,
  hasManifest,
  INTERIM_FLAG,
  manifestKey,
  readCatalog,
  SCHEDULED_FLAG,
  segmentChain,
  snapshotFolder,
} from '../archive/catalog.ts';
import {
  assertSameFile,
  isSnapshotError,
  partKeys,
  soundSnapshots,
  sourceOf,
  writeSnapshot,
  type WrittenSnapshot,
} from '../archive/stored-snapshot.ts';
import { encodeManifest, type SnapshotManifest } from '../format/manifest.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { Archiver } from './archiver.ts';
import { BackupWatch } from './backup-watch.ts';
import { isStoreTrouble, ChangeSignal, Retries, Stopped } from './change-signal.ts';
import { AwaitedCheckpoint, LATE_MS } from './checkpoints.ts';
import { LogMembers } from './log-members.ts';
import { NodeMaker } from './node-maker.ts';
import { paced } from './pacing.ts';
import { FAILURES_MAX, NodeFailed } from './puller.ts';
import { ReplayMaker } from './replay-maker.ts';
import { Retention } from './retention.ts';
import { isCut, lastPlace, SameLog } from './same-log.ts';
import type { SnapshotMaker, Verdict } from './snapshot-maker.ts';
import { SnapshotSchedule } from './snapshot-schedule.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';
import type { TurnTaking } from './turn-taking.ts';
import { Watchdog } from './watchdog.ts';

/** Time after which the machine lets sockets and the archive have their turn. */
const SLICE_MS = 20;
const REPORT_MS = 1000;
/** Time without a snapshot after a takeover. Idle snapshotters take over together, and must first hear of each other. */
const TAKEOVER_MS = 3 * REPORT_MS;
const POLL_MS = 1000;
/** Longest pause before another node is asked for the snapshot. */
const QUICK_MS_MAX = 1000;

/** State that outlives a run. */
export interface RunMemory {
  readonly damaged: Set<string>;
  /** Number of failed snapshots in a row. */
  failures: number;
  notBeforeMs: number;
  /** See SnapshotSchedule. */
  restedMs: number;
  /** Reason why snapshots keep failing their verification; empty: they don't. */
  fault: string;
  /** End of the archive when the log was found to begin only later; -1: never. */
  cutAt: number;
  /** Index of the newest published snapshot that the nodes have named; 0: none. */
  publishedIndex: number;
  /** Failed attempts in a row of each node to write a snapshot. */
  readonly nodeFailures: Map<string, number>;
}

/** Snapshot that is written and verified, but not yet confirmed by a later checkpoint record. */
interface Unconfirmed extends WrittenSnapshot {
  readonly key: string;
  readonly keys: number;
  /** Text for the data at the snapshot (SnapshotMaker.data). */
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

/** Signals that another snapshotter does the work, which is no fault. */
export class Relieved extends Error {
  override readonly name = 'Relieved';
}

export class SnapshotterRun {
  readonly #options: SnapshotterOptions;
  readonly #memory: RunMemory;
  readonly #signal: ChangeSignal;
  readonly #retries: Retries;
  readonly #maker: SnapshotMaker;
  readonly #turns: TurnTaking | undefined;
  readonly #schedule: SnapshotSchedule;
  readonly #retention: Retention;
  readonly #members: LogMembers;
  readonly #watchdog: Watchdog;
  #feed: LogFeed | undefined;
  #archiver: Archiver | undefined;
  #backup: BackupWatch | undefined;
  #sameLog: SameLog | undefined;
  #appliedIndex = 0;
  readonly #awaited = new AwaitedCheckpoint();
  /** Id of the snapshot that is being made. */
  #attempt = '';
  /** True if that snapshot was begun only to shorten a restart. */
  #isInterim = false;
  /** Stored snapshot that this run has started from. */
  #first: WrittenSnapshot | undefined;
  /** True if this run has started from a seed. Its archive then restores nothing before its first snapshot. */
  #isSeeded = false;
  #unconfirmed: Unconfirmed | undefined;
  /** Other snapshotter that this one leaves the work to, once it has finished its snapshot. */
  #worker: string | undefined;
  /** Confirmed snapshot that is not known to be published yet. */
  #unpublished: PublishedSnapshot | undefined;
  #publishedIndex = 0;
  #state: SnapshotterState = 'idle';
  #commitIndex = 0;
  #bytesDone = 0;
  #bytesTotal = 0;
  #last = { index: 0, ms: 0, bytes: 0 };
  #fault: string;
  #shortLog = '';
  #late = '';
  /** Reason why publishing has failed for long, or empty. */
  #publishFault = '';
  /** Times in a row that no node could begin a snapshot, and the last reason. */
  #refusals = { count: 0, reason: '' };

  constructor(options: SnapshotterOptions, memory: RunMemory, turns: TurnTaking | undefined) {
    const { logger, clock, rules, nodes } = options;
    this.#options = options;
    this.#memory = memory;
    this.#signal = new ChangeSignal(clock);
    this.#retries = new Retries(this.#signal, logger);
    this.#maker =
      nodes === undefined ? new ReplayMaker(options) : new NodeMaker(options, nodes, this.#signal, memory.nodeFailures);
    this.#turns = turns;
    this.#watchdog = new Watchdog(logger);
    this.#fault = memory.fault;
    this.#schedule = new SnapshotSchedule(rules);
    this.#schedule.notBeforeMs = memory.notBeforeMs;
    this.#schedule.restedMs = memory.restedMs;
    this.#members = new LogMembers(options.membersChanged ?? (() => {}));
    this.#retention = new Retention({ ...options, signal: this.#signal, rules: rules.retention });
  }

  /** Last archived index; -1 before the store was read. */
  get archivedIndex(): number {
    return this.#archiver?.lastIndex ?? -1;
  }

  /** Entries that this run has received and not archived. */
  get unarchived(): readonly Uint8Array[] {
    return this.#archiver?.unstored ?? [];
  }

  /** See SnapshotterProgress. */
  get #restorableIndex(): number | undefined {
    if (this.#state === 'idle' || this.#options.rules.isOwnStore === true) return undefined;
    return this.#sameLog?.proven === true && (!this.#isSeeded || this.#last.index > 0) ? this.archivedIndex : 0;
  }

  stop(): void {
    this.#signal.stop();
    this.#feed?.close();
  }

  progress(): SnapshotterProgress {
    const { fault: error } = this.#retries;
    const refusal = this.#refusals.count > this.#quickRetries ? this.#refusals.reason : '';
    const state = this.#watchdog.isStalled ? 'stalled' : this.#state;
    return {
      state: this.#state === 'following' && error !== '' ? 'waiting for the object store' : state,
      appliedIndex: this.#appliedIndex,
      archivedIndex: Math.max(0, this.archivedIndex),
      commitIndex: this.#commitIndex,
      // Others leave the work to one that names a segment, so it must have reached the log.
      segmentIndex: this.#sameLog?.proven === true ? (this.#archiver?.last?.firstIndex ?? 0) : 0,
      rank: this.#options.identity?.rank ?? 0,
      archiveLagMs: Math.round(this.#archiver?.lagMs ?? 0),
      bytesDone: this.#bytesDone,
      bytesTotal: this.#bytesTotal,
      logBytes: this.#schedule.logBytes,
      checkpointBehind: this.#awaited.behind,
      wantedIndex: this.#schedule.wantedIndex,
      snapshotIndex: this.#last.index,
      snapshotMs: this.#last.ms,
      snapshotBytes: this.#last.bytes,
      fault:
        error || this.#shortLog || this.#late || this.#publishFault || this.#watchdog.fault || refusal || this.#fault,
      backup: this.#backup?.state,
      restorableIndex: this.#restorableIndex,
    };
  }

  /** Runs all tasks. Rejects with the error of the first that fails; with Stopped after `stop`. */
  async run(isTakeover: boolean): Promise<void> {
    this.#state = 'starting';
    try {
      await this.#runAll([() => this.#reportProgress(), () => this.#main(isTakeover)]);
    } finally {
      this.#maker.close();
    }
  }

  async #main(isTakeover: boolean): Promise<void> {
    await this.#options.policy?.admit(this.#signal, this.#retries);
    await this.#begin();
    // The stored objects say nothing about the entries up to a seed.
    if (this.#isSeeded) await this.#options.policy?.awaitPolicyAt(this.#appliedIndex, this.#signal);
    const schedule = this.#schedule;
    if (isTakeover) schedule.notBeforeMs = Math.max(schedule.notBeforeMs, this.#options.clock.wallMs() + TAKEOVER_MS);
    const archiver = must(this.#archiver);
    const backup = (this.#backup = new BackupWatch(this.#options, this.#signal, archiver, this.#retention));
    await this.#runAll([
      () => this.#pump(archiver),
      () => archiver.run(),
      () => this.#tail(archiver),
      () => this.#checkFirst(),
      () => this.#publish(),
      () => this.#retention.run(() => (this.#sameLog?.proven === true ? this.#publishedIndex : 0)),
      ...(this.#options.rules.isOwnStore === true ? [] : [() => backup.run()]),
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
    const catalog = await this.#restore();
    const { place } = this.#maker;
    const segments = catalog.segments.filter(({ key }) => !this.#memory.damaged.has(key));
    const chain = segmentChain(segments, place.index);
    this.#archiver = new Archiver(
      {
        clusterId,
        store,
        signal: this.#signal,
        retries: this.#retries,
        logger,
        intervalMs: rules.archiveIntervalMs,
        damaged: this.#memory.damaged,
        policy: this.#options.policy,
      },
      chain.segments,
      place.index,
    );
    this.#sameLog = new SameLog(
      await this.#retries.run('finding the end of the archive', () => lastPlace(store, chain.segments, place)),
    );
    this.#counting(0, 0);
    this.#note();
    this.#state = 'following';
    logger.info(
      { snapshotIndex: this.#last.index, archivedIndex: this.#archiver.lastIndex, store: store.location },
      'tailing the log',
    );
  }

  /** Returns the catalog, at least from the loaded snapshot on. Older objects are listed only if the newest won't do. */
  async #restore(): Promise<Catalog> {
    const { store, clusterId } = this.#options;
    const { cutAt, damaged, publishedIndex } = this.#memory;
    const list = (read: () => Promise<Catalog>): Promise<Catalog> =>
      this.#retries.run('listing the object store', read);
    const recent = await list(() => readRecentCatalog(store, clusterId, publishedIndex));
    const isEnough = reachOf(recent) > cutAt && !recent.segments.some(({ key }) => damaged.has(key));
    if (isEnough && (await this.#loadStored(recent.snapshots))) return recent;
    const catalog = soundSnapshots(recent).length === 0 ? recent : await list(() => readCatalog(store, clusterId));
    // The store may end before the log begins, if a snapshotter with another store has cut the log meanwhile.
    if (reachOf(catalog) <= cutAt && (await this.#loadSeed())) return catalog;
    const tried = new Set(isEnough ? recent.snapshots.map(({ folder }) => folder) : []);
    if (!(await this.#loadStored(catalog.snapshots.filter(({ folder }) => !tried.has(folder))))) await this.#loadSeed();
    return catalog;
  }

  /** Begins from the newest of these snapshots that can be loaded, if there is one. */
  async #loadStored(snapshots: Catalog['snapshots']): Promise<boolean> {
    const { store, logger, verified } = this.#options;
    for (const { folder, fault: error, objects } of snapshots) {
      if (error !== undefined && hasManifest({ folder, objects }))
        logger.error({ folder, reason: error }, 'a snapshot in the object store cannot be used');
    }
    for (const { manifest, folder } of soundSnapshots({ snapshots })) {
      try {
        await this.#retries.run(`loading ${folder}`, () =>
          this.#maker.start(sourceOf(store, manifest, verified?.names(manifest)), manifest, this.#counting),
        );
        this.#noteSnapshot(manifest, this.#maker.data(), 0);
        this.#first = { manifest, folder };
        return true;
      } catch (thrown) {
        if (!isSnapshotError(thrown)) throw thrown;
        logger.error(
          { folder, reason: thrown.message },
          'a snapshot in the object store cannot be loaded: trying an older one',
        );
      }
    }
    return false;
  }

  /**
   * Begins from the first readable seed that ends behind `cutAt`, if there is one. Seeds are snapshots outside the
   * object store, for a snapshotter whose store has none that the log continues.
   */
  async #loadSeed(): Promise<boolean> {
    const { logger, seeds } = this.#options;
    for (const seed of (await seeds?.()) ?? []) {
      if (seed.index <= this.#memory.cutAt) continue;
      try {
        await this.#maker.start(seed.source, seed, this.#counting);
        // The store has nothing of this state yet, so a snapshot is due at once.
        this.#schedule.begin(0, 0, '', 0);
        this.#isSeeded = true;
        return true;
      } catch (thrown) {
        logger.error(
          { index: seed.index, reason: errorText(thrown) },
          'a snapshot on this disk cannot be read: it is ignored',
        );
      }
    }
    return false;
  }

  readonly #counting = (bytes: number, total: number): void => {
    this.#bytesDone = bytes;
    this.#bytesTotal = total;
  };

  #noteSnapshot(manifest: SnapshotManifest, data: string, logBytes: number): void {
    const { index, createdMs: ms } = manifest;
    this.#last = { index, ms, bytes: bytesOf(manifest) };
    this.#schedule.begin(index, ms, data, logBytes);
    this.#schedule.snapshotBytes = this.#last.bytes;
  }

  #note(): void {
    const { place, publishedIndex, configuration } = this.#maker;
    this.#appliedIndex = place.index;
    this.#publishedIndex = Math.max(this.#publishedIndex, publishedIndex);
    this.#members.know(configuration);
  }

  // Tasks of the run.

  /**
   * Has the snapshot of the start published, in case an earlier run ended before that, or replaced if it is damaged.
   * The archive does not wait for this: reading a large snapshot takes minutes.
   */
  async #checkFirst(): Promise<never> {
    if (this.#first !== undefined) {
      const { manifest, folder } = this.#first;
      const isSound = this.#maker.startsWithData || (await this.#isSound(this.#first));
      const hash = this.#options.sha256(encodeManifest(manifest));
      if (isSound) this.#options.verified?.set(manifest);
      if (isSound) this.#unpublished ??= publishedForm(manifest, `${folder}manifest.json`, hash);
      else if (this.#last.index === manifest.index) this.#schedule.begin(0, 0, '', this.#schedule.logBytes);
      this.#signal.fire();
    }
    for (;;) await this.#signal.wait();
  }

  /** Checks the file's SHA-256, or its CRC if this node has hashed it. It was loaded before it got its manifest. */
  async #isSound({ manifest, folder }: WrittenSnapshot): Promise<boolean> {
    const { store, logger, verified } = this.#options;
    const wasHashed = verified?.names(manifest) === true;
    const check = (): void => this.#signal.check();
    try {
      await this.#retries.run(`checking ${folder}`, async () => {
        const source = sourceOf(store, manifest, wasHashed);
        if (wasHashed) await assertSameFile(source, decodeSidecar(await source.sidecar()), check);
        else for await (const _chunk of await source.rdb()) check();
      });
      return true;
    } catch (thrown) {
      if (!isSnapshotError(thrown)) throw thrown;
      logger.error({ folder, reason: thrown.message }, 'a snapshot in the object store cannot be used');
      return false;
    }
  }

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
      for (;;) await this.#advance(archiver);
    } catch (thrown) {
      // Above all if the log contradicts it: otherwise each new run would leave one more.
      if (this.#unconfirmed !== undefined && thrown instanceof OperationalError)
        await this.#discard(this.#unconfirmed.folder);
      throw thrown;
    }
  }

  /** Takes archived entries, and makes a due snapshot at the next checkpoint. */
  async #advance(archiver: Archiver): Promise<void> {
    const unconfirmed = this.#unconfirmed;
    if (this.#worker !== undefined && unconfirmed === undefined && this.#unpublished === undefined)
      throw new Relieved(this.#worker);
    this.#dropStaleRefusals(archiver);
    const verdict = this.#verdict;
    if (verdict !== undefined) await this.#decide(must(unconfirmed), verdict);
    else if (this.#isToBeWritten) await this.#withRest(() => this.#makeSnapshot(archiver));
    else if (this.#awaited.behind === 0 && this.#isSnapshotDue(archiver)) await this.#prepare(archiver);
    else if (archiver.lastIndex > this.#appliedIndex) await this.#apply(archiver);
    else if (this.#maker.upkeep()) await this.#signal.turn();
    else await this.#signal.wait(POLL_MS);
  }

  async #prepare(archiver: Archiver): Promise<void> {
    this.#attempt = randomHex(this.#options.entropy, 16);
    this.#isInterim = this.#schedule.isInterim(this.#options.clock.wallMs(), () => this.#maker.data());
    try {
      this.#await(archiver, await this.#maker.prepare(this.#attempt, archiver.receivedIndex));
      this.#refusals = { count: 0, reason: '' };
    } catch (thrown) {
      if (!(thrown instanceof NodeFailed)) throw thrown;
      this.#askAgainSoon(thrown.message);
    }
  }

  /**
   * Notes that no node could begin. Asking costs little, so the pause stays short: after a long one, the fault of a
   * node that was still starting would fail a SAVE that it now accepts.
   */
  #askAgainSoon(reason: string): void {
    const { clock, logger } = this.#options;
    const waitMs = Math.min(QUICK_MS_MAX, backoffMs(this.#refusals.count + 1));
    if (reason !== this.#refusals.reason)
      logger.warn({ reason, seconds: Math.round(waitMs / 1000) }, 'a snapshot failed; will retry');
    this.#refusals = { count: this.#refusals.count + 1, reason };
    this.#schedule.notBeforeMs = clock.wallMs() + waitMs;
  }

  /** Ends the fault that no node can begin if no snapshot is due any more, since no new attempt would end it. */
  #dropStaleRefusals(archiver: Archiver): void {
    if (this.#refusals.count === 0 || this.#schedule.awaitedIndex > 0) return;
    // A snapshot is not due during the pause between attempts either, nor while entries wait to be taken.
    const mayBegin =
      this.#options.clock.wallMs() >= this.#schedule.notBeforeMs && archiver.lastIndex === this.#appliedIndex;
    if (mayBegin && !this.#isSnapshotDue(archiver)) this.#refusals = { count: 0, reason: '' };
  }

  /** Asks the leader for a checkpoint behind this entry, and all that have arrived. */
  #await(archiver: Archiver, index: number): void {
    this.#awaited.ask(Math.max(index, archiver.receivedIndex));
    this.#signal.fire();
  }

  get #isToBeWritten(): boolean {
    return this.#awaited.behind > 0 && this.#unconfirmed === undefined && this.#maker.isReady;
  }

  get #verdict(): Verdict | undefined {
    return this.#unconfirmed && this.#maker.verdict(this.#unconfirmed.manifest);
  }

  #isSnapshotDue(archiver: Archiver): boolean {
    const maker = this.#maker;
    const isCaughtUp = archiver.lastIndex === this.#appliedIndex;
    return (
      maker.isBootstrapped &&
      this.#schedule.isDue(this.#options.clock.wallMs(), this.#appliedIndex, isCaughtUp, () => maker.data())
    );
  }

  async #apply(archiver: Archiver): Promise<void> {
    const { clock } = this.#options;
    let sliceMs = clock.monotonicMs();
    for await (const entry of archiver.read(this.#appliedIndex + 1)) {
      this.#maker.take(entry);
      this.#schedule.logBegan(entryTimeMs(entry));
      if (entryIndex(entry) > (this.#unconfirmed?.manifest.index ?? 0)) this.#schedule.logBytes += entry.length;
      this.#note();
      if (this.#verdict !== undefined || this.#isToBeWritten) break;
      if (clock.monotonicMs() - sliceMs < SLICE_MS) continue;
      this.#maker.upkeep();
      await this.#signal.turn();
      sliceMs = clock.monotonicMs();
    }
    this.#signal.fire();
  }

  /** Earns the rest before an interim snapshot. The nodes keep it after a published one, but don't see failed ones. */
  async #withRest(attempt: () => Promise<void>): Promise<void> {
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    try {
      await attempt();
    } finally {
      this.#memory.restedMs = clock.wallMs() + RESTART_REST_FACTOR * (clock.monotonicMs() - beganMs);
      this.#schedule.restedMs = this.#memory.restedMs;
    }
  }

  async #makeSnapshot(archiver: Archiver): Promise<void> {
    const { clock, logger } = this.#options;
    const beganMs = clock.monotonicMs();
    const written = await this.#write(archiver);
    if (written === undefined) return this.#awaited.end();
    const writtenMs = clock.monotonicMs();
    const { keys, manifest, folder } = (this.#unconfirmed = await this.#verify(written));
    logger.info(
      {
        index: manifest.index,
        keys,
        bytes: bytesOf(manifest),
        writeMs: Math.round(writtenMs - beganMs),
        verifyMs: Math.round(clock.monotonicMs() - writtenMs),
        folder,
      },
      'a snapshot was written and verified',
    );
  }

  /** Writes a snapshot. undefined: the store or the node failed, and the snapshot is tried again later. */
  async #write(archiver: Archiver): Promise<WrittenSnapshot | undefined> {
    const { store, clusterId, release, policy, clock, rules } = this.#options;
    const attempt = this.#attempt;
    let folder: string | undefined;
    this.#state = 'writing';
    try {
      const createdMs = clock.wallMs();
      const content = await this.#maker.open(createdMs);
      // Ask now for the checkpoint that confirms it: it may come during the write.
      this.#await(archiver, content.head.index);
      await policy?.awaitPolicyAt(content.head.index, this.#signal);
      const encryptionKeyId = policy?.encrypts === false ? null : this.#options.encryptionKeyId;
      const origin = { clusterId, attempt, release, encryptionKeyId, createdMs };
      folder = snapshotFolder(clusterId, content.head.index, attempt);
      const total = this.#last.bytes;
      const rdb = (): ByteSource =>
        paced(content.rdb(), rules.bytesPerSecond, this.#signal, (bytes) =>
          this.#counting(bytes, bytes < total ? total : 0),
        );
      const written = await writeSnapshot(store, { ...content, rdb }, origin);
      this.#signal.check();
      return written;
    } catch (thrown) {
      if (folder !== undefined && isFailedCheck(thrown)) throw await this.#rejected(folder, thrown);
      if (!isStoreTrouble(thrown) && !(thrown instanceof NodeFailed)) throw thrown;
      this.#postpone(errorText(thrown), thrown instanceof NodeFailed ? this.#quickRetries : 0);
      if (folder !== undefined) await this.#discard(folder);
      return undefined;
    } finally {
      this.#counting(0, 0);
      this.#state = 'following';
    }
  }

  /** Failures of nodes in a row that are no fault yet: all followers have their tries before the leader gets one. */
  get #quickRetries(): number {
    return FAILURES_MAX * (this.#options.nodes?.names().length ?? 0);
  }

  /** The first `quickRetries` failures in a row are tried again soon, and fail no SAVE. */
  #postpone(reason: string, quickRetries = 0): void {
    const { clock, logger } = this.#options;
    const isQuick = ++this.#memory.failures <= quickRetries;
    const { failures } = this.#memory;
    const waitMs = isQuick ? Math.min(QUICK_MS_MAX, backoffMs(failures)) : backoffMs(failures - quickRetries + 3);
    this.#memory.notBeforeMs = clock.wallMs() + waitMs;
    this.#schedule.notBeforeMs = this.#memory.notBeforeMs;
    logger.warn({ reason, seconds: Math.round(waitMs / 1000) }, 'a snapshot failed; will retry');
    if (!isQuick) this.#fault = reason;
  }

  /** Removes objects without a manifest. If this fails, retention does it later. */
  async #discard(folder: string): Promise<void> {
    for (const key of partKeys(folder)) {
      await this.#options.store.delete(key).catch((thrown: unknown) => {
        if (!(thrown instanceof OperationalError)) throw thrown;
      });
    }
  }

  async #verify({ manifest, folder }: WrittenSnapshot): Promise<Unconfirmed> {
    const { store, clusterId } = this.#options;
    this.#state = 'verifying';
    try {
      // The put has hashed the file.
      const keys = await this.#retries.run('reading the new snapshot again', () =>
        this.#maker.verify(sourceOf(store, manifest, true), manifest, this.#counting),
      );
      const key = manifestKey(clusterId, manifest.index, this.#attempt);
      return { manifest, folder, keys, key, data: this.#maker.data(), logBytes: this.#schedule.logBytes };
    } catch (thrown) {
      throw isFailedCheck(thrown) ? await this.#rejected(folder, thrown) : thrown;
    } finally {
      this.#counting(0, 0);
    }
  }

  async #rejected(folder: string, cause: unknown): Promise<VerificationFailed> {
    await this.#discard(folder);
    return new VerificationFailed(folder, cause);
  }

  /** Stores the manifest if the log has confirmed the digest; otherwise discards the snapshot. */
  async #decide({ manifest, folder, key, data, logBytes }: Unconfirmed, verdict: Verdict): Promise<void> {
    const { store, sha256, logger } = this.#options;
    const { index, digest } = manifest;
    this.#awaited.end();
    this.#unconfirmed = undefined;
    if (verdict.kind === 'confirmed') {
      const checkpoint = verdict.checkpointIndex;
      const flags = this.#isInterim ? [SCHEDULED_FLAG, INTERIM_FLAG] : [SCHEDULED_FLAG];
      for (const flag of this.#schedule.isAskedFor(index) ? [] : flags)
        await this.#retries.run('marking the snapshot', () => store.put(folder + flag, []));
      const bytes = encodeManifest(manifest);
      const hash = sha256(bytes);
      await this.#retries.run('storing the manifest', () =>
        store.put(key, [bytes], { bytes: bytes.length, sha256: hash }),
      );
      this.#options.verified?.set(manifest);
      this.#noteSnapshot(manifest, data, this.#schedule.logBytes - logBytes);
      this.#unpublished = publishedForm(manifest, key, hash);
      this.#memory.failures = 0;
      this.#fault = '';
      this.#memory.fault = '';
      logger.info({ index, checkpoint, digest }, 'a checkpoint of the log confirms the snapshot');
    } else {
      this.#postpone(verdict.reason);
      await this.#discard(folder);
    }
    this.#state = 'following';
    this.#signal.fire();
  }

  async #publish(): Promise<void> {
    const { publisher, logger, clock } = this.#options;
    for (let firstFailedMs: number | undefined; ;) {
      const snapshot = this.#unpublished;
      if (snapshot === undefined || snapshot.index <= this.#publishedIndex || this.#sameLog?.proven !== true) {
        if (snapshot !== undefined && snapshot.index <= this.#publishedIndex) this.#unpublished = undefined;
        firstFailedMs = undefined;
        this.#publishFault = '';
        await this.#signal.wait();
        continue;
      }
      try {
        const outcome = await publisher.publish(snapshot);
        firstFailedMs = undefined;
        this.#publishFault = '';
        if (this.#unpublished === snapshot) this.#unpublished = undefined;
        this.#publishedIndex = Math.max(this.#publishedIndex, snapshot.index);
        if (outcome === 'published')
          logger.info({ index: snapshot.index, manifest: snapshot.manifestKey }, 'snapshot published');
        this.#signal.fire();
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        if (firstFailedMs === undefined) {
          firstFailedMs = clock.monotonicMs();
          logger.warn(
            { index: snapshot.index, reason: thrown.message },
            'a snapshot cannot be published now; will retry',
          );
        } else if (clock.monotonicMs() - firstFailedMs >= LATE_MS)
          this.#publishFault = `the snapshot cannot be published: ${thrown.message}`;
        // No backoff: the fault is reported until an attempt succeeds, and would fail new requests meanwhile.
        await this.#signal.sleep(POLL_MS);
      }
    }
  }

  /** See Watchdog.check. The archive does not count: it may grow while the snapshot hangs. */
  get #position(): string | undefined {
    const isDue = this.#schedule.wantedIndex > 0 || this.#state === 'writing' || this.#state === 'verifying';
    return isDue ? `${this.#attempt} ${this.#state} ${this.#bytesDone} ${this.#appliedIndex}` : undefined;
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
      this.#watchdog.check(beganMs, this.#feed !== undefined && this.#feed.status() === undefined, this.#position);
      const progress = this.progress();
      let pauseMs = REPORT_MS;
      try {
        const orders = await publisher.report(progress);
        this.#worker = await this.#turns?.worker(orders.others ?? [], false);
        this.#schedule.order(orders);
        this.#archiver?.flush(Math.max(this.#schedule.awaitedIndex, orders.archiveIndex ?? 0));
        if (orders.archiveIndex !== undefined) pauseMs = STOP_REPORT_MS;
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
      }
      // Report a new request for a checkpoint at once.
      for (
        let leftMs = pauseMs;
        leftMs > 0 && this.#awaited.behind === progress.checkpointBehind;
        leftMs = beganMs + pauseMs - clock.monotonicMs()
      )
        await this.#signal.wait(leftMs);
    }
  }
}

/** Returns true if a new snapshot is damaged, or there is no memory to check it. */
function isFailedCheck(thrown: unknown): boolean {
  return isSnapshotError(thrown) || (thrown instanceof OperationalError && thrown.code === 'LIMIT');
}

function bytesOf({ parts }: SnapshotManifest): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

function publishedForm({ index, term, digest }: SnapshotManifest, key: string, sha256: string): PublishedSnapshot {
  return { index, term, manifestKey: key, manifestSha256: sha256, digest };
}

/** Returns the last index that the store leads to. */
function reachOf(catalog: Catalog): number {
  return segmentChain(catalog.segments, soundSnapshots(catalog)[0]?.index ?? 0).lastIndex;
}
