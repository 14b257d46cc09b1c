// Limits the work of commands whose cost neither arguments nor reply show: a few megabytes of arguments could take longer
// than record-seconds-max on every node. Work is counted, never timed, in units of one access to memory that misses the
// cache. The commands of one record share one budget: a transaction or a script gets no more than a single command.
import { RECORD_WORK_MAX } from '../../base/limits.ts';
import { PerRecord, type RunningCommand } from './per-record.ts';

const LIMITED_SINCE = 7;

interface Run extends RunningCommand {
  readonly machineVersion: number;
  readonly isImported: boolean;
  readonly isOwnRecord: boolean;
  readonly isFromLink: boolean;
}

export class WorkBudget {
  /** Units of a record; only tests change it. */
  unitsMax = RECORD_WORK_MAX;
  readonly #records = new PerRecord<{ left: number }>();
  readonly #whole = (): { left: number } => ({ left: this.unitsMax });
  #current = { left: 0 };

  /** Begins a command with what its record has left. */
  begin(run: Run): this {
    // Another cluster or server has applied an imported command already, and the copy must not differ from it.
    const isCopy = run.isImported || run.isOwnRecord || run.isFromLink;
    const isFree = run.mode === 'apply' && (isCopy || run.machineVersion < LIMITED_SINCE);
    this.#current = isFree ? { left: Infinity } : this.#records.of(run, this.#whole);
    return this;
  }

  /** Takes units from the budget. Returns false once it is overdrawn. */
  spend(units: number): boolean {
    this.#current.left -= units;
    return this.#current.left >= 0;
  }
}
