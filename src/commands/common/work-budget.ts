// Limits the work of commands whose cost neither arguments nor reply show: a few megabytes of arguments could take
// longer than record-seconds-max on every node. Work is counted, never timed, in units of one access to memory that
// misses the cache. The commands of one record share one budget: a transaction or a script gets no more than a single
// command. The budget grows once, with the record's first write.
import { RECORD_WORK_MAX } from '../../base/limits.ts';
import { AFTER_WRITE_FACTOR } from '../../base/record-budgets.ts';
import type { Old } from '../../old/old.ts';
import { PerRecord, type RunningCommand } from './per-record.ts';

interface Run extends RunningCommand {
  readonly old: Old;
  readonly isImported: boolean;
  readonly isOwnRecord: boolean;
  readonly isFromLink: boolean;
  readonly hasRecordWritten: boolean;
}

interface Units {
  left: number;
  isRaised: boolean;
}

export class WorkBudget {
  /** Units of a record until its first write; only tests change it. */
  unitsMax = RECORD_WORK_MAX;
  readonly #records = new PerRecord<Units>();
  readonly #whole = (): Units => ({ left: this.unitsMax, isRaised: false });
  #current: Units = { left: 0, isRaised: false };

  /** Begins a command with what its record has left. */
  begin(run: Run): this {
    // Another cluster or server has applied an imported command already, and the copy must not differ from it.
    const isCopy = run.isImported || run.isOwnRecord || run.isFromLink;
    const isFree = run.mode === 'apply' && (isCopy || run.old.unlimitedWork);
    this.#current = isFree ? { left: Infinity, isRaised: true } : this.#records.of(run, this.#whole);
    if (run.hasRecordWritten) this.raise(run);
    return this;
  }

  /** Gives the record the budget of one that has written. A command that spends after its own write must call this. */
  raise({ old }: Run): void {
    const units = this.#current;
    if (units.isRaised || old.budgetsStayAfterWrite) return;
    units.isRaised = true;
    units.left += (AFTER_WRITE_FACTOR - 1) * this.unitsMax;
  }

  /** Takes units from the budget. Returns false once it is overdrawn. */
  spend(units: number): boolean {
    this.#current.left -= units;
    return this.#current.left >= 0;
  }
}
