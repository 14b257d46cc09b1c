// Tracks what this node knows of snapshots (SnapshotApi): the published one, from the log; the last report of each
// snapshotter; clients that wait for a snapshot. The snapshotter makes them, in its own process.
//
// What must hold:
// - A request is answered only by a published snapshot with everything that was applied here when it was made.
// - A request is not in the log. The snapshotter's reports spread it to all nodes, so that it outlives the one that
//   took it.
import { type BackupPolicy, type Objection, OBJECTIONS } from '../base/backup-policy.ts';
import { type BackupState, backupStateFrom } from '../base/backup-state.ts';
import { isCount } from '../base/checks.ts';
import { greatest } from '../base/extremes.ts';
import type { SnapshotNeeds, SnapshotWish } from '../base/interfaces/link.ts';
import type { OtherSnapshotter, SnapshotterOrders, SnapshotterProgress } from '../base/interfaces/publisher.ts';
import { printable } from '../base/quoted.ts';
import type { SnapshotApi } from '../commands/api.ts';
import type { PublishedRecord } from '../commands/holdfast/publishing.ts';
import { saveInProgress } from '../commands/holdfast/snapshots.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { backupFacts, type BackupInfo, backupInfo } from './backup-facts.ts';
import { COUNT, NOTHING, type Topic } from './peer-topics.ts';
import type { RestartCost } from './restart-cost.ts';

/** Silence after which a snapshotter counts as gone. */
export const SNAPSHOTTER_SILENT_MS = 30_000;
/** Time beyond that silence in which the leader starts another snapshotter. An open request waits for it. */
export const SUCCESSOR_MS = 10_000;
/** Age up to which a report counts as the present state. Its sender may have ended, and must not hold up SAVE. */
const FRESH_MS_MAX = 5000;
/** Silence after which a stopping node no longer waits for a snapshotter, which reports every second. */
const STOP_SILENT_MS = 3000;
/** A request fails without a leader after this many election timeouts, and no sooner than after this time. */
const LEADERLESS_ELECTIONS = 10;
const LEADERLESS_MS_MIN = 10_000;
/** Time for which a fault must last, from a request on, to fail it. */
export const SAVE_ERROR_AFTER_MS = 3000;
/** Topic with which a member has a snapshot replaced. No snapshotter reaches it while its client ports are closed. */
export const REPLACE_TOPIC: Topic<number, null> = { name: 'replace-snapshot', question: COUNT, answer: NOTHING };
/** Pause before a snapshot that only a minority's disks need, as a multiple of the time that the last one took. */
const UNHURRIED_SAVES = 10;
/** Time after a publication in which members fetch the snapshot and delete an older one, beyond two such times. */
const SETTLE_MS = 5000;
/** Interval of counting changes for rdb_changes_since_last_save, and counts kept. */
const COUNT_EVERY_MS = 1000;
const COUNTS_MAX = 4096;

export interface SnapshotsHost {
  readonly machine: () => Machine;
  readonly hasObjectStore: boolean;
  readonly startedAtMs: number;
  readonly monotonicMs: () => number;
  readonly hasLeader: () => boolean;
  readonly isLoading?: () => boolean;
  readonly electionTimeoutMs: () => number;
  /** See SnapshotterOrders. */
  readonly logBytesMax: () => number;
  readonly policy?: () => BackupPolicy;
  readonly wish?: () => SnapshotWish | undefined;
  readonly restartCost?: Pick<RestartCost, 'isSnapshotDue' | 'replayMs' | 'restartMs'>;
}

const REPORTERS_MAX = 16;

interface ReceivedReport {
  readonly report: SnapshotterProgress;
  /** Monotonic. */
  readonly atMs: number;
  readonly session: number | undefined;
}

/** State of the archive, for a node that stops. */
export interface ArchiveState {
  /** See SnapshotterProgress. */
  readonly restorableIndex: number;
  /** True if a snapshotter that follows `archiveIndex` has just reported. */
  readonly takesOrders: boolean;
  readonly fault: string;
}

interface Waiter {
  readonly session: number;
  readonly index: number;
  readonly done: (error: string | undefined) => void;
}

export interface SnapshotInfo {
  readonly lastSaveMs: number;
  readonly changes: number;
  readonly saving: boolean;
  readonly lastOk: boolean;
  /** Seconds; −1: none. */
  readonly lastSaveSeconds: number;
  readonly currentSaveSeconds: number;
  readonly index: number;
  readonly timeMs: number;
  readonly snapshotterState: string;
  /** Seconds; −1: unknown. */
  readonly archiveLagSeconds: number;
  readonly backup: BackupInfo;
  /** Expected time to start, load the published snapshot and replay the log behind it; and that of the replay. */
  readonly restartSeconds: number;
  readonly replaySeconds: number;
}

export class Snapshots implements SnapshotApi {
  readonly #host: SnapshotsHost;
  /** Last reports by snapshotter. */
  readonly #received = new Map<string, ReceivedReport>();
  readonly #startedMs: number;
  /** Monotonic time of the last report without a fault, or of the start. */
  #tendedMs: number;
  /** Monotonic time at which this node was last seen loading. Until then no snapshotter may be able to reach it. */
  #loadedMs: number;
  /** Name of the snapshotter that runs beside this node, if one does. */
  ownSnapshotter: string | undefined;
  /** See SnapshotterOrders. */
  archiveIndex: number | undefined;
  /** Log index that the newest request wants in a snapshot; 0: no open request. */
  #wantedIndex = 0;
  /**
   * Monotonic time of that request, or of the last look that found no fault; undefined once the request has failed.
   * The snapshotter then still tries to fulfil it.
   */
  #soundAtMs: number | undefined;
  /** Entry behind a snapshot that a member cannot load, until a snapshot with it is published; else 0. */
  #replacingIndex = 0;
  /** Entry that a snapshot for the disks' sake is to include, until one is published; else 0. */
  #dueIndex = 0;
  #waiters: Waiter[] = [];
  /** Start of the snapshot being made; −1: none. */
  #savingSinceMs = -1;
  #lastSaveSeconds = -1;
  /**
   * Count of changes at some log indexes, in order. They tell how many changes followed a snapshot, and how old the
   * first unarchived entry is.
   */
  #counts: { readonly index: number; readonly dirty: number; readonly atMs: number }[] = [];
  #countedMs = -Infinity;
  #publishedSeen = 0;
  /** Monotonic. */
  #publishedSeenMs = -Infinity;
  #dirtyAtSave = 0;
  /** Fault with which a request has failed, until a published snapshot fulfils it; or empty. */
  #saveFault = '';
  /** Monotonic time since which no leader is known; Infinity while one is. */
  #leaderlessSinceMs = Infinity;
  /** Last known state of the backup. It stays while a snapshotter restarts, so that an alert on it does not end. */
  #backup: BackupState | undefined;

  constructor(host: SnapshotsHost) {
    this.#host = host;
    this.#startedMs = this.#tendedMs = this.#loadedMs = host.monotonicMs();
  }

  get published(): PublishedRecord | undefined {
    return this.#host.machine().publishing.newest;
  }

  get lastSaveMs(): number {
    return this.published?.timeMs ?? this.#host.startedAtMs;
  }

  get facts(): ReadonlyArray<readonly [string, string | number]> {
    const report = this.#report;
    const state: readonly [string, string] = ['state', this.#state()];
    if (report === undefined) return [state];
    return [
      state,
      ['silent-ms', Math.round(this.#silentMs())],
      ['applied-index', report.appliedIndex],
      ['archived-index', report.archivedIndex],
      ['archive-lag-ms', Math.round(report.archiveLagMs)],
      ['verified-index', report.snapshotIndex],
      ['bytes-done', report.bytesDone],
      ['bytes-total', report.bytesTotal],
      ['fault', this.#fault],
      ...backupFacts(this.#backup),
    ];
  }

  request(): string | undefined {
    if (!this.#host.hasObjectStore) {
      return (
        'ERR no object store is configured, so no snapshot can be made: set object-store on every node and ' +
        'restart it; acknowledged writes are safe in the replicated log'
      );
    }
    if (this.#silentMs() > SNAPSHOTTER_SILENT_MS) {
      return 'ERR no snapshotter reports to this node: check its log, or start one with holdfast snapshotter';
    }
    this.#settle();
    if (this.#saving) return saveInProgress;
    this.#want(this.#host.machine().seenIndex);
    this.#noteSaving();
    return undefined;
  }

  /** Asks for a snapshot behind this one, which a member needs and cannot load. */
  replace(index: number): void {
    if (Number.isInteger(index) && index < this.#host.machine().seenIndex)
      this.#replacingIndex = Math.max(this.#replacingIndex, index + 1);
  }

  #want(index: number): void {
    this.#wantedIndex = index;
    this.#soundAtMs = this.#host.monotonicMs();
  }

  whenPublished(session: number, done: (error: string | undefined) => void): void {
    this.#waiters.push({ session, index: this.#wantedIndex, done });
  }

  report(json: string, session?: number): string | undefined {
    const received = reportFrom(json);
    if (received === undefined) return undefined;
    // Settle first: a snapshot that is published by now is older than this report.
    this.#settle();
    this.#received.set(received.name, { report: received.report, atMs: this.#host.monotonicMs(), session });
    if (received.report.fault === '') this.#tendedMs = this.#host.monotonicMs();
    if (this.#received.size > REPORTERS_MAX) this.#forgetOldest();
    this.#noteBackup();
    const { wantedIndex } = received.report;
    // A false report must not ask for entries that may never come.
    if (wantedIndex > this.#wantedIndex && wantedIndex <= this.#host.machine().seenIndex) this.#want(wantedIndex);
    this.#settle();
    const others = [...this.#received].flatMap(([name, other]) =>
      name === received.name ? [] : this.#told(name, other),
    );
    const publishedIndex = this.#host.machine().publishing.index;
    const orders: SnapshotterOrders = {
      snapshotIndexMin: Math.max(this.#wantedIndex, this.#replacingIndex),
      ...this.#due,
      logBytesMax: this.#host.logBytesMax(),
      policy: this.#host.policy?.(),
      ...(publishedIndex > 0 && { publishedIndex }),
      ...(others.length > 0 && { others }),
      ...(this.archiveIndex !== undefined && { archiveIndex: this.archiveIndex }),
    };
    return JSON.stringify(orders);
  }

  /**
   * Any snapshot after the published one shortens a restart. An order for a later entry could come while that snapshot
   * is being written, and would start another right behind it.
   */
  get #due(): Pick<SnapshotterOrders, 'dueIndex' | 'isForRestart'> {
    if (this.#dueIndex > 0) return { dueIndex: this.#dueIndex };
    if (this.#host.restartCost?.isSnapshotDue() !== true) return {};
    return { dueIndex: this.#host.machine().publishing.index + 1, isForRestart: true };
  }

  /** Prefers this node's snapshotter: where nodes have different stores, all snapshotters work. */
  #noteBackup(): void {
    const own = this.ownSnapshotter === undefined ? undefined : this.#received.get(this.ownSnapshotter);
    const ofOwn = own !== undefined && !this.#isSilent(own) ? own.report.backup : undefined;
    this.#backup = ofOwn ?? this.#report?.backup ?? this.#backup;
  }

  /** Furthest archive of any snapshotter. It stands in for that of one that is still starting. */
  get #archivedIndex(): number {
    const reports = [...this.#received.values()].map(({ report }) => report);
    return greatest(
      reports.flatMap(({ segmentIndex, archivedIndex }) => (segmentIndex > 0 ? archivedIndex : [])),
      0,
    );
  }

  /**
   * Returns the state of the archive. `ownName`: the snapshotter beside this node. The others count only while that one
   * idles, since they may have another store.
   */
  archiveState(ownName: string | undefined): ArchiveState {
    const own = ownName === undefined ? undefined : this.#received.get(ownName);
    const countsOthers = ownName === undefined || (own !== undefined && own.report.restorableIndex === undefined);
    const counted = [...this.#received.values()].filter((received) => countsOthers || received === own);
    const recent = counted.filter(({ atMs }) => this.#host.monotonicMs() - atMs <= STOP_SILENT_MS);
    return {
      restorableIndex: greatest(
        // Release 0.17.1 names only the end of its archive. One without a rank works on a node's own folder.
        counted.map(
          ({ report }) =>
            report.restorableIndex ?? (report.segmentIndex > 0 && report.rank > 0 ? report.archivedIndex : 0),
        ),
        0,
      ),
      takesOrders: recent.some(({ report }) => report.restorableIndex !== undefined),
      fault: recent.find(({ report }) => report.fault !== '')?.report.fault ?? '',
    };
  }

  /** Returns the names of the snapshotters that have this objection. */
  objectors(objection: Objection): string[] {
    return [...this.#received]
      .flatMap(([name, received]) => (this.#isFresh(received) && received.report.objection === objection ? name : []))
      .sort();
  }

  /** True if a snapshotter has just reported that the backup has encrypted objects. */
  get isEncrypted(): boolean {
    return this.#received.values().some((received) => this.#isFresh(received) && received.report.isEncrypted === true);
  }

  /** True if a snapshotter that is not silent has no keys, and has not heard that it needs some. */
  get mayStorePlain(): boolean {
    return this.#received
      .values()
      .some((received) => !this.#isSilent(received) && received.report.mayStorePlain === true);
  }

  /** Returns whether a snapshotter has sent its last report on this connection. */
  isReporter(session: number): boolean {
    return this.#received.values().some((received) => received.session === session);
  }

  /** Returns what other snapshotters learn of this one. */
  #told(name: string, received: ReceivedReport): OtherSnapshotter {
    const { rank, state, fault: error, segmentIndex: firstIndex, archivedIndex: lastIndex } = received.report;
    return {
      name,
      rank,
      isWorking: state !== 'idle' && error === '' && rank > 0,
      silentMs: Math.round(this.#host.monotonicMs() - received.atMs),
      lagMs: Math.round(this.#unarchivedMs(firstIndex > 0 ? lastIndex : this.#archivedIndex)),
      ...(firstIndex > 0 && { segment: { firstIndex, lastIndex } }),
    };
  }

  /**
   * Returns whether a snapshotter waits for a checkpoint record. The entry before that record must be applied here, so
   * that the record has the digest of the last checkpoint before it.
   */
  get wantsCheckpoint(): boolean {
    const { appliedIndex, lastCheckpointIndex } = this.#host.machine();
    for (const received of this.#received.values()) {
      const { checkpointBehind } = received.report;
      if (
        checkpointBehind > 0 &&
        checkpointBehind >= lastCheckpointIndex &&
        checkpointBehind <= appliedIndex &&
        !this.#isSilent(received)
      )
        return true;
    }
    return false;
  }

  /** True if no snapshotter has reported for long, or only with a fault such as a full disk. */
  get isUntended(): boolean {
    return this.#host.monotonicMs() - this.#tendedMs > SNAPSHOTTER_SILENT_MS;
  }

  /** True if a client of this node or a filling disk needs a snapshot, and no snapshotter has ever reported. */
  get isAskedInVain(): boolean {
    return (this.#wantedIndex > 0 || this.#dueIndex > 0) && !this.hasHeardAny;
  }

  /**
   * Estimates a snapshot at the last entry that the snapshotter has read: the last one and the log since, but no more
   * than the data take in memory. Consensus adds the log after that entry, of which a new snapshotter lacks much.
   */
  get #knownSize(): Pick<SnapshotNeeds, 'snapshotBytes' | 'index'> {
    const { appliedIndex, keyspace, publishing } = this.#host.machine();
    const { snapshotBytes = 0, logBytes = 0, appliedIndex: readIndex = 0 } = this.#report ?? {};
    // Only a snapshotter knows the size of the last snapshot, once it has found it.
    if (snapshotBytes === 0 && publishing.index > 0) return { snapshotBytes: keyspace.usedBytes, index: appliedIndex };
    return {
      snapshotBytes: Math.min(keyspace.usedBytes, snapshotBytes + logBytes),
      index: Math.min(readIndex, appliedIndex),
    };
  }

  get needs(): SnapshotNeeds {
    const { publishing } = this.#host.machine();
    const settledMs = this.#publishedSeenMs + SETTLE_MS + 2 * this.#lastSaveMs;
    return {
      ...this.#knownSize,
      isSaving: this.#saving || this.#host.monotonicMs() < settledMs,
      archivedIndex: Math.max(this.#archivedIndex, publishing.index),
      // After a lasting fault another member's snapshotter takes over.
      hasSnapshotter:
        this.ownSnapshotter !== undefined &&
        !this.isUntended &&
        this.working.every((name) => name === this.ownSnapshotter),
    };
  }

  /** True if a snapshotter has reported to this node since its start. */
  get hasHeardAny(): boolean {
    return this.#received.size > 0;
  }

  /** Names of the snapshotters that have just reported, are past their start, and have no fault. */
  get working(): string[] {
    return [...this.#received].flatMap(([name, received]) =>
      this.#isFresh(received) && received.report.state !== 'starting' && received.report.fault === '' ? name : [],
    );
  }

  /** Returns whether that snapshotter writes or verifies a snapshot. */
  isSaving(name: string): boolean {
    const received = this.#received.get(name);
    // An earlier report describes the published snapshot.
    if (received === undefined || received.atMs < this.#publishedSeenMs || !this.#isFresh(received)) return false;
    return received.report.state === 'writing' || received.report.state === 'verifying';
  }

  /**
   * Runs several times a second. `isThere`: whether a session is still connected. Returns whether a waiting client was
   * answered.
   */
  cron(nowMs: number, isThere: (session: number) => boolean): boolean {
    const { appliedIndex, dirty } = this.#host.machine();
    if (nowMs - this.#countedMs >= COUNT_EVERY_MS) {
      this.#countedMs = nowMs;
      if (appliedIndex !== this.#counts.at(-1)?.index) this.#counts.push({ index: appliedIndex, dirty, atMs: nowMs });
      if (this.#counts.length > COUNTS_MAX) this.#counts = this.#counts.filter((_, i) => i % 2 === 1);
    }
    if (this.#host.isLoading?.() === true) this.#loadedMs = nowMs;
    this.#leaderlessSinceMs = this.#host.hasLeader() ? Infinity : Math.min(this.#leaderlessSinceMs, nowMs);
    this.#waiters = this.#waiters.filter(({ session }) => isThere(session));
    const hasAnswered = this.#settle();
    this.#noteDue(nowMs);
    return hasAnswered;
  }

  #noteDue(nowMs: number): void {
    const { appliedIndex, publishing } = this.#host.machine();
    const wish = this.#host.wish?.();
    const hasRested = nowMs - this.#publishedSeenMs >= UNHURRIED_SAVES * this.#lastSaveMs;
    const isDue = wish !== undefined && wish.afterIndex >= publishing.index && (wish.isUrgent || hasRested);
    if (!isDue) this.#dueIndex = 0;
    else if (this.#dueIndex <= publishing.index) this.#dueIndex = appliedIndex;
  }

  get #lastSaveMs(): number {
    return 1000 * Math.max(0, this.#lastSaveSeconds);
  }

  info(): SnapshotInfo {
    this.#settle();
    const { published } = this;
    const nowMs = this.#host.monotonicMs();
    const replayMs = this.#host.restartCost?.replayMs() ?? 0;
    const restartMs = this.#host.restartCost?.restartMs(this.#publishedBytes) ?? 0;
    return {
      lastSaveMs: this.lastSaveMs,
      changes: Math.max(0, this.#host.machine().seenDirty - this.#dirtyAtSave),
      saving: this.#saving,
      lastOk: this.#fault === '',
      lastSaveSeconds: this.#lastSaveSeconds,
      currentSaveSeconds: this.#savingSinceMs < 0 ? -1 : Math.floor((nowMs - this.#savingSinceMs) / 1000),
      index: published?.index ?? 0,
      timeMs: published?.timeMs ?? 0,
      snapshotterState: this.#state(),
      archiveLagSeconds: this.#archiveLagSeconds(),
      backup: backupInfo(this.#backup),
      restartSeconds: Math.round(restartMs) / 1000,
      replaySeconds: Math.round(replayMs) / 1000,
    };
  }

  /** Size of the published snapshot. The size of the data stands in until a snapshotter has reported it. */
  get #publishedBytes(): number {
    const machine = this.#host.machine();
    if (machine.publishing.index === 0) return 0;
    return (this.#report?.snapshotBytes ?? 0) || machine.keyspace.usedBytes;
  }

  get #saving(): boolean {
    if (this.#wantedIndex > 0 && this.#soundAtMs !== undefined) return true;
    return [...this.#received.keys()].some((name) => this.isSaving(name));
  }

  /**
   * Report to show. Prefers snapshotters that report, then those that work, then those without a fault, then the
   * furthest archive.
   */
  get #best(): ReceivedReport | undefined {
    let best: ReceivedReport | undefined;
    for (const received of this.#received.values()) {
      const order =
        best === undefined
          ? 1
          : Number(this.#isSilent(best)) - Number(this.#isSilent(received)) ||
            Number(best.report.state === 'idle') - Number(received.report.state === 'idle') ||
            Number(best.report.fault !== '') - Number(received.report.fault !== '') ||
            received.report.archivedIndex - best.report.archivedIndex;
      if (order > 0) best = received;
    }
    return best;
  }

  get #report(): SnapshotterProgress | undefined {
    return this.#best?.report;
  }

  /** Reported fault, or else that of the last SAVE: a snapshotter that takes over has none until it fails too. */
  get #fault(): string {
    return (this.#report?.fault ?? '') || this.#saveFault;
  }

  #isFresh({ atMs }: ReceivedReport): boolean {
    return this.#host.monotonicMs() - atMs <= FRESH_MS_MAX;
  }

  #isSilent({ atMs }: ReceivedReport): boolean {
    return this.#host.monotonicMs() - atMs > SNAPSHOTTER_SILENT_MS;
  }

  /** Counts from this node's start if there was no report. */
  #silentMs(): number {
    return this.#host.monotonicMs() - (this.#best?.atMs ?? this.#startedMs);
  }

  #forgetOldest(): void {
    let oldest: string | undefined;
    let oldestMs = Infinity;
    for (const [name, { atMs }] of this.#received) if (atMs < oldestMs) [oldest, oldestMs] = [name, atMs];
    if (oldest !== undefined) this.#received.delete(oldest);
  }

  #state(): string {
    if (!this.#host.hasObjectStore && this.#report === undefined) return 'off';
    if (this.#report === undefined) return 'none';
    return this.#silentMs() > SNAPSHOTTER_SILENT_MS ? 'silent' : this.#report.state;
  }

  /**
   * Returns the reported lag, or a larger one seen here: a snapshotter that is gone or gets no log doesn't know its
   * lag.
   */
  #archiveLagSeconds(): number {
    const report = this.#report;
    if (report === undefined) {
      // A snapshotter whose store hangs from the start never reports.
      const waitedMs = this.#host.monotonicMs() - this.#loadedMs;
      return this.#host.hasObjectStore && waitedMs > SNAPSHOTTER_SILENT_MS ? Math.floor(waitedMs / 1000) : -1;
    }
    const silentMs = this.#silentMs();
    const saidMs = report.archiveLagMs + (silentMs > SNAPSHOTTER_SILENT_MS ? silentMs : 0);
    return Math.floor(Math.max(saidMs, this.#unarchivedMs(report.archivedIndex)) / 1000);
  }

  /** Returns how long ago this node applied the first entry behind the archive; 0 if there is none. */
  #unarchivedMs(archivedIndex: number): number {
    const first = this.#counts.find(({ index }) => index > archivedIndex);
    return first === undefined ? 0 : this.#host.monotonicMs() - first.atMs;
  }

  /** Answers all requests that can be answered. Returns whether a client was waiting. */
  #settle(): boolean {
    const machine = this.#host.machine();
    const publishedIndex = machine.publishing.index;
    if (publishedIndex !== this.#publishedSeen) {
      this.#publishedSeen = publishedIndex;
      if (publishedIndex >= this.#wantedIndex) this.#saveFault = '';
      this.#publishedSeenMs = this.#host.monotonicMs();
      // Counts rather too many changes than too few.
      this.#dirtyAtSave = this.#counts.findLast(({ index }) => index <= publishedIndex)?.dirty ?? 0;
    }
    if (publishedIndex >= this.#wantedIndex) this.#wantedIndex = 0;
    if (publishedIndex >= this.#replacingIndex) this.#replacingIndex = 0;
    const error = this.#wantedIndex === 0 ? undefined : this.#watchRequest();
    this.#noteSaving();
    if (this.#waiters.length === 0) return false;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      if (publishedIndex >= waiter.index) waiter.done(undefined);
      else if (error !== undefined) waiter.done(error);
      else this.#waiters.push(waiter);
    }
    return this.#waiters.length < waiters.length;
  }

  /**
   * Fails the open request once a fault has lasted, or the snapshotter or the leader is gone. Returns the error for the
   * clients that wait, if it fails now.
   */
  #watchRequest(): string | undefined {
    if (this.#soundAtMs === undefined) return undefined;
    const nowMs = this.#host.monotonicMs();
    const error = this.#failure(nowMs - this.#soundAtMs);
    if (error !== undefined) this.#soundAtMs = undefined;
    else if ((this.#report?.fault ?? '') === '') this.#soundAtMs = nowMs;
    return error;
  }

  #failure(faultyMs: number): string | undefined {
    if (this.#silentMs() > SNAPSHOTTER_SILENT_MS + SUCCESSOR_MS) {
      this.#saveFault = 'the snapshotter has stopped reporting';
      return `ERR ${this.#saveFault}: check its log`;
    }
    let error = faultyMs > SAVE_ERROR_AFTER_MS ? (this.#report?.fault ?? '') : '';
    const leaderlessMsMax = Math.max(LEADERLESS_MS_MIN, LEADERLESS_ELECTIONS * this.#host.electionTimeoutMs());
    if (this.#host.monotonicMs() - this.#leaderlessSinceMs > leaderlessMsMax)
      error = 'no leader with a majority is known to this node';
    if (error === '') return undefined;
    this.#saveFault = error;
    return `ERR the snapshot is not finished: ${error.replace(/[\r\n]/g, ' ')}`;
  }

  #noteSaving(): void {
    const nowMs = this.#host.monotonicMs();
    if (this.#saving) {
      if (this.#savingSinceMs < 0) this.#savingSinceMs = nowMs;
    } else if (this.#savingSinceMs >= 0) {
      this.#lastSaveSeconds = Math.round((nowMs - this.#savingSinceMs) / 1000);
      this.#savingSinceMs = -1;
    }
  }
}

const COUNTS = [
  'appliedIndex',
  'archivedIndex',
  'commitIndex',
  'segmentIndex',
  'rank',
  'archiveLagMs',
  'bytesDone',
  'bytesTotal',
  'logBytes',
  'checkpointBehind',
  'wantedIndex',
  'snapshotIndex',
  'snapshotMs',
  'snapshotBytes',
] as const satisfies ReadonlyArray<keyof SnapshotterProgress>;
const TEXT_CHARS_MAX = 1000;
/**
 * Longest report that is parsed: real ones have some twenty short members, and a long one would take as long as its
 * sender likes.
 */
const REPORT_CHARS_MAX = 16_384;

/** Every client may send a report, so only its form is trusted. */
function reportFrom(json: string): { readonly name: string; readonly report: SnapshotterProgress } | undefined {
  if (json.length > REPORT_CHARS_MAX) return undefined;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return undefined;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const given = value as Partial<Record<keyof SnapshotterProgress | 'name', unknown>>;
  const { name, state, fault: error } = given;
  if (typeof state !== 'string' || typeof error !== 'string') return undefined;
  const numbers = Object.fromEntries(
    COUNTS.map((name) => {
      const number = given[name];
      return [
        name,
        typeof number === 'number' && number >= 0 && number <= Number.MAX_SAFE_INTEGER ? Math.floor(number) : 0,
      ];
    }),
  ) as Record<(typeof COUNTS)[number], number>;
  const report = {
    ...numbers,
    state: clean(state) as SnapshotterProgress['state'],
    fault: clean(error),
    backup: backupStateFrom(given.backup),
    isEncrypted: given.isEncrypted === true,
    mayStorePlain: given.mayStorePlain === true,
    objection: OBJECTIONS.find((known) => known === given.objection),
    restorableIndex: isCount(given.restorableIndex) ? given.restorableIndex : undefined,
  };
  return { name: typeof name === 'string' ? clean(name) : '', report };
}

function clean(text: string): string {
  return printable(text, TEXT_CHARS_MAX);
}
