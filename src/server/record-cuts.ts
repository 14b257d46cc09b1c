// Counts the scripts and transactions that were undone (src/commands/undo.ts), and logs and counts the records that stay
// half done. Warns if `record-seconds-max` would end the node before a budget ends such a record.
import { recordSecondsNeeded } from '../base/record-budgets.ts';
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'monotonicMs' | 'options' | 'stats'>;

/** Least time between two log lines: a script that asks for too much memory at once is cut in no time. */
const LOG_MS = 1000;

export class RecordCuts {
  readonly #server: Host;
  /** Place of the last record that was counted. Each further command of a transaction may be cut too. */
  #counted = { index: 0, record: 0 };
  #loggedMs = -Infinity;
  /** `script-steps-max` at the last check of `record-seconds-max`. */
  #checkedSteps = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Called during apply. A log that is replayed after a start has been reported before. */
  readonly report = (reason: string): void => {
    const { engine, log, stats } = this.#server;
    const { place, recordUser } = engine.machine;
    if (engine.loading || (place.index === this.#counted.index && place.record === this.#counted.record)) return;
    this.#counted = place;
    const total = ++stats.events.cutRecords;
    const nowMs = this.#server.monotonicMs();
    if (nowMs - this.#loggedMs < LOG_MS) return;
    this.#loggedMs = nowMs;
    log.warn(
      { entry: place.index, record: place.record - 1, user: recordUser, reason, total },
      'a script or transaction was cut after a write: some of its writes stay',
    );
  };

  readonly reportUndone = (): void => {
    const { engine, stats } = this.#server;
    if (!engine.loading) stats.events.undoneScripts++;
  };

  cron(): void {
    const { engine, log, options } = this.#server;
    const steps = engine.machine.settings['script-steps-max'];
    if (engine.loading || steps === this.#checkedSteps) return;
    this.#checkedSteps = steps;
    const [seconds, neededSeconds] = [options.config.values['record-seconds-max'], recordSecondsNeeded(steps)];
    if (seconds > 0 && seconds < neededSeconds)
      log.warn(
        { seconds, neededSeconds },
        'record-seconds-max is too low for script-steps-max: a long script may end the nodes before its budget ends it',
      );
  }
}
