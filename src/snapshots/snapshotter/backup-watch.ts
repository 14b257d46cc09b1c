// Reads the state of the backup from the object store, for the snapshotter's reports: the result of the last
// verification, and the span that can be restored.
//
// What must hold: a store that fails here disturbs neither archive nor snapshots. The last known state stays.
import type { BackupState, RestorableSpan, Verification } from '../../base/backup-state.ts';
import { errorText } from '../../base/errors.ts';
import { restorableSpan } from '../archive/restorable-span.ts';
import { readVerification } from '../archive/verification-record.ts';
import type { Archiver } from './archiver.ts';
import { type ChangeSignal, isStoreTrouble } from './change-signal.ts';
import type { Retention } from './retention.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';

export class BackupWatch {
  readonly #options: SnapshotterOptions;
  readonly #signal: ChangeSignal;
  readonly #archiver: Archiver;
  readonly #retention: Retention;
  #verification: Verification | undefined;
  /** Span at the last listing. The archiver has moved its end since. */
  #span: RestorableSpan | undefined;
  /** Value of `#epoch` before the last listing; undefined: the store has not been read yet. */
  #listedEpoch: string | undefined;
  #fault = '';

  constructor(options: SnapshotterOptions, signal: ChangeSignal, archiver: Archiver, retention: Retention) {
    this.#options = options;
    this.#signal = signal;
    this.#archiver = archiver;
    this.#retention = retention;
  }

  /** Undefined until the store has been read. */
  get state(): BackupState | undefined {
    if (this.#listedEpoch === undefined) return undefined;
    const span = this.#span && { ...this.#span, toMs: Math.max(this.#span.toMs, this.#archiver.lastTimeMs ?? 0) };
    return { verification: this.#verification, span, successor: this.#options.successors?.successor };
  }

  /** Runs until the signal stops. */
  async run(): Promise<never> {
    const { logger, rules } = this.#options;
    for (; ; await this.#signal.sleep(rules.archiveIntervalMs)) {
      try {
        await this.#options.successors?.round();
        await this.#read();
        this.#fault = '';
      } catch (thrown) {
        if (!isStoreTrouble(thrown)) throw thrown;
        const reason = errorText(thrown);
        if (reason !== this.#fault) logger.warn({ reason }, 'the state of the backup cannot be read now; will retry');
        this.#fault = reason;
      }
    }
  }

  /**
   * Text that changes whenever the span may have a new beginning: after the retention, which follows each snapshot;
   * after a verification, which may have found objects missing; and with each segment while there is no span. A listing
   * is too costly for every round.
   */
  get #epoch(): string {
    const lastIndex = this.#span === undefined ? this.#archiver.lastIndex : '';
    return `${this.#retention.passes} ${this.#verification?.timeMs} ${lastIndex}`;
  }

  async #read(): Promise<void> {
    const { store, clusterId } = this.#options;
    const { catalog } = this.#retention;
    const before = this.#verification;
    const verification = (this.#verification = await readVerification(store, clusterId));
    // A failed verification may have found old objects missing, and the next one may have found them again.
    const isNews = this.#listedEpoch !== undefined && verification?.timeMs !== before?.timeMs;
    if (isNews && (verification?.fault || before?.fault)) await catalog.distrust();
    const epoch = this.#epoch;
    if (epoch === this.#listedEpoch) return;
    this.#span = await restorableSpan(store, (await catalog.readRecent()).catalog);
    this.#listedEpoch = epoch;
  }
}
