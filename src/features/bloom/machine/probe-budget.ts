// Limits the work of Bloom commands. An item may cost half a million probes on a long chain of sub-filters, so a few
// megabytes of items would take longer than record-seconds-max on every node. Work is counted in probes, never timed,
// and the commands of one record share one budget: a transaction or a script gets no more than a single command.
import { BLOOM_PROBES_MAX } from '../../../base/limits.ts';
import { PerRecord, type RunningCommand } from '../../../commands/common/per-record.ts';

const LIMITED_SINCE = 7;

interface Run extends RunningCommand {
  readonly machineVersion: number;
  readonly isImported: boolean;
  readonly isOwnRecord: boolean;
  readonly isFromShard: boolean;
}

export class ProbeBudget {
  /** Probes of a record; only tests change it. */
  probesMax = BLOOM_PROBES_MAX;
  readonly #records = new PerRecord<{ left: number }>();
  readonly #whole = (): { left: number } => ({ left: this.probesMax });
  #current = { left: 0 };

  /** Begins a command with what its record has left. */
  begin(run: Run): this {
    // Another cluster or server has applied an imported command already, and the copy must not differ from it.
    const isCopy = run.isImported || run.isOwnRecord || run.isFromShard;
    const isFree = run.mode === 'apply' && (isCopy || run.machineVersion < LIMITED_SINCE);
    this.#current = isFree ? { left: Infinity } : this.#records.of(run, this.#whole);
    return this;
  }

  /** Takes probes from the budget. Returns false once it is overdrawn. */
  spend(probes: number): boolean {
    this.#current.left -= probes;
    return this.#current.left >= 0;
  }
}
