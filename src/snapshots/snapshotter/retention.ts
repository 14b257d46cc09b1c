// Deletes objects that the retention does not need (retention-plan.ts) and leftovers of unfinished writes,
// after each published snapshot and once an hour.
//
// What must hold: failed deletions are logged, but disturb neither archive nor snapshots. Some stores don't let us
// delete.
import { errorText } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { type Catalog, deleteAll, readCatalog, verifyParts } from '../archive/catalog.ts';
import { planRetention, type RetentionPlan, type RetentionRules } from '../archive/retention-plan.ts';
import { isSnapshotError } from '../archive/stored-snapshot.ts';
import { isStoreTrouble, type ChangeSignal } from './change-signal.ts';

const EVERY_MS = 3_600_000;
/** Retries back off: each downloads a snapshot, and a store may refuse deletions for ever. */
const RETRY_MS_MIN = 300_000;
const RETRY_MS_MAX = 6 * 3_600_000;
/** Age at which an unfinished write is removed. */
const LEFTOVER_MS = 24 * 3_600_000;

export interface RetentionOptions {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly signal: ChangeSignal;
  readonly rules: RetentionRules;
}

export class Retention {
  readonly #options: RetentionOptions;
  #warned = '';
  #fault = '';
  /** Number of attempts to delete that have ended, also by a failure. */
  passes = 0;

  constructor(options: RetentionOptions) {
    this.#options = options;
  }

  /** Runs until the signal stops. `publishedIndex`: index of the newest published snapshot known, 0: none. */
  async run(publishedIndex: () => number): Promise<never> {
    const { clock, signal } = this.#options;
    let doneIndex = 0;
    let nextMs = 0;
    let retryMs = RETRY_MS_MIN;
    for (;;) {
      const index = publishedIndex();
      if (index > 0 && (index > doneIndex || clock.monotonicMs() >= nextMs)) {
        const isDone = await this.#tryOnce(index, retryMs);
        this.passes++;
        doneIndex = index;
        nextMs = clock.monotonicMs() + (isDone ? EVERY_MS : retryMs);
        retryMs = isDone ? RETRY_MS_MIN : Math.min(2 * retryMs, RETRY_MS_MAX);
      } else await signal.wait();
    }
  }

  async #tryOnce(publishedIndex: number, retryMs: number): Promise<boolean> {
    const { logger } = this.#options;
    try {
      await this.once(publishedIndex);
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

  async once(publishedIndex: number): Promise<void> {
    const { store, clusterId, logger, signal } = this.#options;
    const plan = await this.#plan(await readCatalog(store, clusterId), publishedIndex);
    const warnings = plan.warnings.join('; ');
    if (warnings !== '' && warnings !== this.#warned) logger.warn({ warnings }, 'the object store is inconsistent');
    this.#warned = warnings;
    for (const key of plan.deletions) {
      signal.check();
      await deleteAll(store, [key]);
    }
    const leftovers = await store.removeLeftovers(LEFTOVER_MS);
    if (plan.deletions.length === 0 && leftovers === 0) return;
    const reachesBackTo = plan.reachesBackToMs === undefined ? 'unknown' : plan.reachesBackToMs;
    logger.info(
      { objects: plan.deletions.length, leftovers, reachesBackToMs: reachesBackTo },
      'deleted backups that the retention does not need',
    );
  }

  /**
   * Reads the oldest snapshot that stays, since the archive can rebuild all others but not that one. If it is damaged,
   * the plan keeps what would be needed without it too.
   */
  async #plan(catalog: Catalog, publishedIndex: number): Promise<Omit<RetentionPlan, 'kept'>> {
    const { store, clock, signal, rules } = this.#options;
    const plan = planRetention(catalog, publishedIndex, rules, clock.wallMs());
    const oldest = plan.kept.find(({ manifest }) => manifest !== undefined);
    if (plan.deletions.length === 0 || oldest?.manifest === undefined) return plan;
    try {
      await verifyParts(store, oldest.manifest, () => signal.check());
      return plan;
    } catch (thrown) {
      if (!isSnapshotError(thrown)) throw thrown;
      const snapshots = catalog.snapshots.filter((one) => one !== oldest);
      const without = await this.#plan({ ...catalog, snapshots }, publishedIndex);
      const needless = new Set(without.deletions);
      return {
        deletions: plan.deletions.filter((key) => needless.has(key)),
        reachesBackToMs: without.reachesBackToMs,
        warnings: [`the snapshot at index ${oldest.index} is damaged: ${thrown.message}`, ...without.warnings],
      };
    }
  }
}
