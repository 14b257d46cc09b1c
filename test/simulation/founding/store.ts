// Simulates the object store as `holdfast start` uses it. It is slow, has outages, and a put whose answer was lost may
// land much later. Nodes see a copy of it whose modification times are in the opposite order, unless older snapshotters
// rewrite its records.
import type { RestorableSpan } from '../../../src/base/backup-state.ts';
import { type ClusterRecord, placeAfter, type StoredCluster } from '../../../src/base/cluster-record.ts';
import { OperationalError } from '../../../src/base/errors.ts';
import type { BackupPoint } from '../../../src/base/inquiry.ts';
import { begun, type Job } from '../../../src/base/job.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { Backups } from '../../../src/log/founding/start-options.ts';
import type { SimThread } from '../clock.ts';
import type { Scheduler } from '../scheduler.ts';

export const ARCHIVE_MS = 400;
/** Time after the end of any run. */
const COPIED_MS = 1e9;

/** Returns the log time of an entry. Each cluster has an epoch of its own, which begins with its record. */
export const logTimeOf = ({ recordedMs }: StoredCluster, index: number): number => Math.floor(recordedMs) * 1e6 + index;
/** Chance that the question whether a cluster has archived something times out, although the store is up. */
const LATE_CHANCE = 0.5;

export class SimStore {
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly clusters = new Map<string, StoredCluster>();
  outageUntilMs = 0;
  hasLatePuts = false;
  /** True once a returned volume has added to the archive of a cluster after another was founded. */
  hasLateArchives = false;

  /** True if every second record loses the fields that older releases do not know. */
  readonly #losesFields: boolean;

  constructor(scheduler: Scheduler, prng: Prng, losesFields: boolean) {
    this.#losesFields = losesFields;
    this.#scheduler = scheduler;
    this.#prng = prng;
  }

  get #isDown(): boolean {
    return this.#scheduler.nowMs < this.outageUntilMs;
  }

  #change(id: string, change: Partial<StoredCluster>): void {
    const none = {
      id,
      record: undefined,
      recordedMs: 0,
      hasData: false,
      isRestorable: false,
      lastIndex: 0,
      modifiedMs: 0,
    };
    this.clusters.set(id, { ...none, ...this.clusters.get(id), ...change });
  }

  #record(record: ClusterRecord): void {
    const lost = this.#losesFields &&
      this.clusters.size % 2 === 1 && { serial: undefined, predecessorIndexes: undefined };
    this.#change(record.clusterId, { record: { ...record, ...lost }, recordedMs: this.#scheduler.nowMs });
  }

  #list(): StoredCluster[] {
    const copiedMs = (ms: number): number => (ms === 0 || this.#losesFields ? ms : COPIED_MS - ms);
    return [...this.clusters.values()].map((one) => ({
      ...one,
      recordedMs: copiedMs(one.recordedMs),
      modifiedMs: copiedMs(one.modifiedMs),
    }));
  }

  #span(id: string, lastIndex = Infinity): RestorableSpan | undefined {
    const stored = this.clusters.get(id);
    if (stored?.isRestorable !== true) return undefined;
    return { fromMs: logTimeOf(stored, 1), toMs: logTimeOf(stored, Math.min(stored.lastIndex, lastIndex)) };
  }

  /** Adds a cluster that an order has begun on other machines, and that has a backup. */
  addTrial(id: string, predecessor: string): void {
    const place = placeAfter([...this.clusters.values()], predecessor);
    this.#record({ name: 'shop', shard: '', clusterId: id, predecessor, founders: [], isOrdered: true, ...place });
    this.#change(id, { hasData: true, isRestorable: true, lastIndex: 1, modifiedMs: this.#scheduler.nowMs });
  }

  disown(id: string): void {
    this.#change(id, { isDisowned: true });
  }

  hasLaterThan(id: string): boolean {
    const ownMs = this.clusters.get(id)?.recordedMs ?? 0;
    return [...this.clusters.values()].some(({ recordedMs }) => recordedMs > ownMs);
  }

  /** True if an order has replaced a cluster after which another one had been founded. */
  get hasLateOrder(): boolean {
    const all = [...this.clusters.values()];
    return all.some(({ record, recordedMs }) => {
      const replaced = record?.isOrdered === true ? this.clusters.get(record.predecessor ?? '') : undefined;
      return (
        replaced !== undefined && all.some((one) => one.recordedMs > replaced.recordedMs && one.recordedMs < recordedMs)
      );
    });
  }

  /** Archives a cluster's log. One that began with a backup can be restored only once it has a snapshot. */
  archive(id: string, lastIndex: number, needsSnapshot: boolean): void {
    const before = this.clusters.get(id);
    if (this.#isDown || lastIndex <= (before?.lastIndex ?? 0)) return;
    this.hasLateArchives ||= this.hasLaterThan(id);
    const isRestorable = !needsSnapshot || before?.isRestorable === true || this.#prng.chance(0.4);
    this.#change(id, { hasData: true, isRestorable, lastIndex, modifiedMs: this.#scheduler.nowMs });
  }

  /** Runs `act` in the store at some moment, and answers on the caller's thread later. */
  #call<Result>(thread: SimThread, act: () => Result | OperationalError): Job<Result> {
    const prng = this.#prng;
    const delayMs = (): number => prng.unit() * (prng.chance(0.1) ? 600 : 30);
    return begun((done) =>
      this.#scheduler.after(delayMs(), () => {
        const isLost = this.#isDown;
        if (isLost && prng.chance(0.5)) this.#scheduler.after(prng.unit() * 3000, () => void act());
        // The request of a process that has ended meanwhile may arrive after the next founder has read the store.
        this.hasLatePuts ||= isLost || !thread.alive;
        const outcome = isLost ? new OperationalError('OBJECT_STORE_UNREACHABLE', 'the store is down') : act();
        thread.post(delayMs(), () => done(outcome));
      }),
    );
  }

  /** Reads the store at once, and answers on the caller's thread later. */
  #answer<Result>(thread: SimThread, read: () => Result): Job<Result> {
    const answer = read();
    return begun((done) => thread.post(this.#prng.unit() * 30, () => done(answer)));
  }

  /** `onSuccessor` is called when the node is shown the record of a successor that has archived something. */
  backupsFor(thread: SimThread, onSuccessor: (id: string) => void = () => undefined): Backups {
    return {
      location: 'the store',
      quietMs: 2 * ARCHIVE_MS,
      list: () => this.#call(thread, () => this.#list()),
      record: (record) => this.#call(thread, () => this.#record(record)),
      span: (id, lastIndex) => this.#call(thread, () => this.#span(id, lastIndex)),
      lastArchivedMs: (id) => this.#call(thread, () => this.#span(id)?.toMs),
      successorsOf: (clusterId) =>
        this.#answer(thread, () => {
          const found = [...this.clusters.values()].filter(
            ({ record }) => !this.#isDown && record?.isOrdered === true && record.predecessor === clusterId,
          );
          for (const { id, hasData, isDisowned } of found) if (hasData && isDisowned !== true) onSuccessor(id);
          return found.map(({ id }) => id);
        }),
      isDisowned: (clusterId) =>
        this.#answer(thread, () => (this.#isDown ? 'no answer' : this.clusters.get(clusterId)?.isDisowned === true)),
      hasArchived: (clusterId) =>
        this.#answer(thread, () =>
          this.#isDown || this.#prng.chance(LATE_CHANCE) ? 'no answer' : this.clusters.get(clusterId)?.hasData === true,
        ),
      restore: (clusterId, wanted) =>
        this.#call<BackupPoint>(thread, () => {
          const stored = this.clusters.get(clusterId);
          if (stored?.isRestorable !== true) return new OperationalError('SNAPSHOT', 'it has no usable snapshot');
          const index =
            wanted === undefined ? stored.lastIndex : wanted.kind === 'index' ? wanted.index : wanted.timeMs % 1e6;
          return { clusterId, index, term: 1, timeMs: 0, digest: `${clusterId}@${index}` };
        }),
    };
  }
}
