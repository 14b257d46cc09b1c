// Deletes objects that the retention does not need (retention-plan.ts) and leftovers of unfinished writes,
// after each published snapshot and once an hour. A pass that lists everything also checks the cluster's record.
//
// What must hold:
// - Failed deletions are logged, but disturb neither archive nor snapshots. Some stores don't let us delete.
// - The rules are asked for after the listing, which may take long. A pass without rules deletes nothing, and is
//   repeated once there are some.
// - A deletion rests only on objects that were listed just now. Only the hourly pass lists all of a large archive. The
//   others delete no segments, and only snapshots behind a valid one in the part that they have listed.
import { errorText } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import {
  type Catalog,
  deleteAll,
  readSnapshot,
  snapshotsFrom,
  type StoredSnapshot,
  verifyParts,
} from '../archive/catalog.ts';
import { planRetention, type RetentionPlan, type RetentionRules } from '../archive/retention-plan.ts';
import { isSnapshotError } from '../archive/stored-snapshot.ts';
import { isStoreTrouble, type ChangeSignal } from './change-signal.ts';
import { KeptCatalog } from './kept-catalog.ts';
import type { PolicyKeeper } from './policy-keeper.ts';
import type { RecordKeeper } from './record-keeper.ts';

const EVERY_MS = 3_600_000;
/** Retries back off: each downloads a snapshot, and a store may refuse deletions for ever. */
const RETRY_MS_MIN = 300_000;
const RETRY_MS_MAX = 6 * 3_600_000;
/** Age at which an unfinished write is removed. */
const LEFTOVER_MS = 24 * 3_600_000;
/** Time between two searches for leftovers, which walk a whole directory, or all versions in a bucket. */
const LEFTOVERS_EVERY_MS = LEFTOVER_MS / 4;

export interface RetentionOptions {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly signal: ChangeSignal;
  readonly rules: RetentionRules;
  readonly policy?: Pick<PolicyKeeper, 'retentionOf'> | undefined;
  readonly record?: RecordKeeper | undefined;
}

export class Retention {
  readonly catalog: KeptCatalog;
  readonly #options: RetentionOptions;
  #warned = '';
  #fault = '';
  /** Last snapshot that was read as the oldest and found sound, and the monotonic time of that. */
  #checked = { folder: '', atMs: -Infinity };
  #leftoversMs = -Infinity;
  /** True if the last pass had no rules. */
  #isOwed = false;
  /** Number of attempts to delete that have ended, also by a failure. */
  passes = 0;

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.catalog = new KeptCatalog(options.store, options.clusterId, options.signal);
  }

  /** Runs until the signal stops. `publishedIndex`: index of the newest published snapshot known, 0: none. */
  async run(publishedIndex: () => number): Promise<never> {
    const { clock, signal } = this.#options;
    let doneIndex = 0;
    let fullMs = 0;
    let retryMs = RETRY_MS_MIN;
    for (;;) {
      const index = publishedIndex();
      const isFull = clock.monotonicMs() >= fullMs || (this.#isOwed && this.#rules !== undefined);
      if (index > 0 && (index > doneIndex || isFull)) {
        const isDone = await this.#tryOnce(index, isFull, retryMs);
        this.passes++;
        doneIndex = index;
        const nextMs = clock.monotonicMs() + (isDone ? EVERY_MS : retryMs);
        fullMs = isFull ? nextMs : Math.min(fullMs, nextMs);
        if (isFull) retryMs = isDone ? RETRY_MS_MIN : Math.min(2 * retryMs, RETRY_MS_MAX);
      } else await signal.wait();
    }
  }

  /** Undefined while nothing may be deleted. */
  get #rules(): RetentionRules | undefined {
    const { policy, rules } = this.#options;
    return policy === undefined ? rules : policy.retentionOf(rules);
  }

  async #tryOnce(publishedIndex: number, isFull: boolean, retryMs: number): Promise<boolean> {
    const { logger } = this.#options;
    try {
      await this.once(publishedIndex, isFull);
      this.#fault = '';
      return true;
    } catch (thrown) {
      if (!isStoreTrouble(thrown)) throw thrown;
      const reason = errorText(thrown);
      if (reason !== this.#fault)
        logger.warn(
          { reason, minutes: retryMs / 60_000 },
          'backups older than the retention cannot be deleted now; will retry',
        );
      this.#fault = reason;
      return false;
    }
  }

  async once(publishedIndex: number, isFull = true): Promise<void> {
    const { store, clusterId, logger, signal } = this.#options;
    const wasOwed = this.#isOwed;
    this.#isOwed = false;
    // A short window keeps the archive small, and its store may have no room for another hour of it.
    const listsAll = isFull || (this.#rules?.windowMs ?? Infinity) <= EVERY_MS;
    if (listsAll) await this.#options.record?.check();
    const { catalog, freshFrom } = await (listsAll ? this.catalog.readAll() : this.catalog.readRecent());
    const rules = this.#rules;
    this.#isOwed = rules === undefined;
    if (rules === undefined) {
      if (!wasOwed) logger.info({}, 'no backups are deleted until the retention is agreed');
      return;
    }
    // The keys of segments sort before those of all snapshots.
    const keptUpTo = freshFrom === undefined ? '' : snapshotsFrom(clusterId, freshFrom + 1).after;
    const plan = await this.#plan(catalog, rules, publishedIndex, keptUpTo);
    const warnings = plan.warnings.join('; ');
    if (warnings !== '' && warnings !== this.#warned) logger.warn({ warnings }, 'the object store is inconsistent');
    this.#warned = warnings;
    const deleted = new Set<string>();
    try {
      signal.check();
      await deleteAll(store, plan.deletions, (key) => {
        deleted.add(key);
        signal.check();
      });
    } finally {
      await this.catalog.forget(deleted);
    }
    const leftovers = isFull ? await this.#removeLeftovers() : 0;
    if (plan.deletions.length === 0 && leftovers === 0) return;
    const reachesBackTo = plan.reachesBackToMs === undefined ? 'unknown' : plan.reachesBackToMs;
    logger.info(
      { objects: plan.deletions.length, leftovers, reachesBackToMs: reachesBackTo },
      'deleted backups that the retention does not need',
    );
  }

  async #removeLeftovers(): Promise<number> {
    const { store, clock } = this.#options;
    if (clock.monotonicMs() - this.#leftoversMs < LEFTOVERS_EVERY_MS) return 0;
    const removed = await store.removeLeftovers(LEFTOVER_MS);
    this.#leftoversMs = clock.monotonicMs();
    return removed;
  }

  /**
   * Reads the oldest snapshot that stays, since the archive can rebuild all others but not that one. If it is damaged,
   * the plan keeps what would be needed without it too. No key up to `keptUpTo` is deleted.
   */
  async #plan(
    catalog: Catalog,
    rules: RetentionRules,
    publishedIndex: number,
    keptUpTo: string,
  ): Promise<Omit<RetentionPlan, 'kept'>> {
    const whole = planRetention(catalog, publishedIndex, rules, this.#options.clock.wallMs());
    const plan = { ...whole, deletions: whole.deletions.filter((key) => key > keptUpTo) };
    const oldest = plan.kept.find(({ manifest }) => manifest !== undefined);
    if (plan.deletions.length === 0 || oldest === undefined || this.#onlyThins(catalog, plan.deletions, oldest))
      return plan;
    const damage = await this.#damageOf(oldest);
    if (damage === undefined) return plan;
    const snapshots = catalog.snapshots.filter((one) => one !== oldest);
    const without = await this.#plan({ ...catalog, snapshots }, rules, publishedIndex, keptUpTo);
    const needless = new Set(without.deletions);
    return {
      deletions: plan.deletions.filter((key) => needless.has(key)),
      reachesBackToMs: without.reachesBackToMs,
      warnings: [`the snapshot at index ${oldest.index} is damaged: ${damage}`, ...without.warnings],
    };
  }

  /**
   * Returns true if only snapshots behind the oldest are to go, and one that stays before them was read within the hour.
   * Snapshots may be seconds apart, and a download for each of them would double the traffic.
   */
  #onlyThins({ snapshots }: Catalog, deletions: readonly string[], oldest: StoredSnapshot): boolean {
    const { folder, atMs } = this.#checked;
    return (
      this.#options.clock.monotonicMs() - atMs < EVERY_MS &&
      folder <= oldest.folder &&
      snapshots.some((one) => one.folder === folder && one.manifest !== undefined) &&
      deletions.every((key) => key > oldest.folder)
    );
  }

  /** Reads a snapshot with its manifest, which may have been kept for days. Returns why it is unusable, if it is. */
  async #damageOf(snapshot: StoredSnapshot): Promise<string | undefined> {
    const { store, clusterId, clock, signal } = this.#options;
    const { manifest, fault } = await readSnapshot(store, clusterId, snapshot);
    if (manifest === undefined) return fault;
    try {
      await verifyParts(store, manifest, () => signal.check());
    } catch (thrown) {
      if (!isSnapshotError(thrown)) throw thrown;
      return thrown.message;
    }
    this.#checked = { folder: snapshot.folder, atMs: clock.monotonicMs() };
    return undefined;
  }
}
