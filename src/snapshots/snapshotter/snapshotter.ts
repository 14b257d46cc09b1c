// Tails a cluster's committed log from outside, archives it, and makes snapshots: it pulls them from a serving node, or
// writes a machine of its own (snapshot-maker.ts).
//
//   feed ──► archiver ──► object store: segments
//                │ the newest segment from memory, older ones from the store
//                ▼
//              maker ──► object store: snapshot ──► verified
//             at a checkpoint of the log                └──► next checkpoint has its digest ──► manifest ──► published
//
// What must hold:
// - The maker takes only archived entries, so nothing is published, and no log is cut, beyond the archive.
// - A manifest is stored, and its snapshot published, only after the bytes that its objects hold were loaded with the
//   written digest, and a later checkpoint record confirmed it as the leader's. So a snapshot is always of the state at
//   a checkpoint.
// - After a checkpoint that does not match, the waiting snapshot is removed, and not published.
// - After a crash at any moment, the next run continues from the store: it publishes confirmed snapshots, archives
//   missing segments, and leaves incomplete snapshots to retention.
// - The archive is of this log (same-log.ts): otherwise nothing is archived, published or deleted.
// - The cluster decides the retention and the encryption (policy-keeper.ts).
// - A failing store or unreachable cluster is tried again for ever, with bounded memory.
//
// The simulation has a stand-in for this code. test/snapshots/snapshotter-faults.test.ts runs it under faults.
import { OperationalError, errorText } from '../../base/errors.ts';
import type { SnapshotterProgress } from '../../base/interfaces/publisher.ts';
import { backoffMs } from '../archive/backoff.ts';
import { DamagedSegment } from '../archive/stored-segment.ts';
import { ChangeSignal } from './change-signal.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';
import { Relieved, type RunMemory, SnapshotterRun, VerificationFailed } from './snapshotter-run.ts';
import { TailArchiver } from './tail-archiver.ts';
import { TurnTaking } from './turn-taking.ts';

const IDLE_REPORT_MS = 1000;

export class Snapshotter {
  readonly #options: SnapshotterOptions;
  readonly #memory: RunMemory = {
    damaged: new Set(),
    failures: 0,
    notBeforeMs: 0,
    restedMs: 0,
    fault: '',
    cutAt: -1,
    publishedIndex: 0,
    nodeFailures: new Map(),
  };
  readonly #turns: TurnTaking | undefined;
  readonly #signal: ChangeSignal;
  #run: SnapshotterRun | undefined;

  constructor(options: SnapshotterOptions) {
    const { policy, store, publisher } = options;
    this.#options = { ...options, ...(policy && { store: policy.guard(store), publisher: policy.listen(publisher) }) };
    this.#turns = options.identity && new TurnTaking(options.identity, options);
    this.#signal = new ChangeSignal(options.clock);
  }

  /** Resolves after `stop`. Rejects if it can't continue, with advice for the operator. */
  async run(): Promise<void> {
    while (!this.#signal.stopped) {
      const run = new SnapshotterRun(this.#options, this.#memory, this.#turns);
      this.#run = run;
      try {
        await run.run(await this.#idle(run));
      } catch (thrown) {
        if (this.#signal.stopped) return;
        if (this.#mayGoOn(thrown, run)) continue;
        await this.#reportEnd(thrown, run);
        throw thrown;
      }
    }
  }

  /** Waits while another snapshotter does the work, or this one must not. Returns true if another did. */
  async #idle(run: SnapshotterRun): Promise<boolean> {
    const { publisher, logger, policy } = this.#options;
    if (this.#turns === undefined) return false;
    for (let before: string | undefined; ; await this.#signal.sleep(IDLE_REPORT_MS)) {
      const { others = [], publishedIndex = 0 } = await publisher.report(run.progress()).catch((thrown: unknown) => {
        if (!(thrown instanceof OperationalError)) throw thrown;
        return { others: [], publishedIndex: 0 };
      });
      this.#memory.publishedIndex = Math.max(this.#memory.publishedIndex, publishedIndex);
      const worker = await this.#turns.worker(others, true);
      this.#signal.check();
      if (policy?.lacksKeys === true) continue;
      if (worker === undefined) return before !== undefined;
      if (worker !== before) logger.info({ worker }, 'another snapshotter works on this object store: this one idles');
      before = worker;
    }
  }

  stop(): void {
    this.#signal.stop();
    this.#run?.stop();
  }

  /** Stops, and returns the archiver that a clean stop runs in this one's place. */
  stopForTail(): TailArchiver {
    const run = this.#run ?? new SnapshotterRun(this.#options, this.#memory, this.#turns);
    const { damaged, publishedIndex } = this.#memory;
    this.stop();
    return new TailArchiver(this.#options, {
      progress: run.progress(),
      entries: run.unarchived,
      damaged,
      publishedIndex,
    });
  }

  progress(): SnapshotterProgress | undefined {
    return this.#run?.progress();
  }

  /** Tells clients that wait for a snapshot why none comes. The log has the reason anyway. */
  async #reportEnd(thrown: unknown, run: SnapshotterRun): Promise<void> {
    await this.#options.publisher
      .report({ ...run.progress(), checkpointBehind: 0, fault: errorText(thrown) })
      .catch((reportError: unknown) => {
        if (!(reportError instanceof OperationalError)) throw reportError;
      });
  }

  /** Returns true if a new run may begin. */
  #mayGoOn(thrown: unknown, run: SnapshotterRun): boolean {
    const { logger, clock, policy } = this.#options;
    const memory = this.#memory;
    if (thrown instanceof Relieved || (thrown instanceof OperationalError && policy?.lacksKeys === true)) return true;
    if (thrown instanceof DamagedSegment && !memory.damaged.has(thrown.key)) {
      logger.error(
        { segment: thrown.key, reason: thrown.message },
        'an archived segment is damaged: its entries are fetched again from the log',
      );
      memory.damaged.add(thrown.key);
      return true;
    }
    if (thrown instanceof VerificationFailed) {
      if (++memory.failures > 1) memory.fault = thrown.message;
      memory.notBeforeMs = clock.wallMs() + backoffMs(memory.failures + 3);
      logger.error(
        { folder: thrown.folder, reason: thrown.message },
        'a new snapshot failed verification: it is not published, and will be written again',
      );
      return true;
    }
    // Another snapshotter may have archived, published and cut the log: the store shows it.
    if (thrown instanceof OperationalError && thrown.code === 'LOG_CUT' && run.archivedIndex > memory.cutAt) {
      memory.cutAt = run.archivedIndex;
      return true;
    }
    return false;
  }
}
