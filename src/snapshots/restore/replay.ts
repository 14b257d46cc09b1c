// Tails the log with a machine that has no clients: applies entries in slices, and compares the digests of checkpoint
// records.
//
// What must hold: after a checkpoint that does not match, nothing more is applied, and the machine is not used. Only an
// operator's ignore-checkpoints lifts that.
import { assert } from '../../base/assert.ts';
import { entryIndex, entryMachineVersion, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { whyTooNew } from '../../base/machine-version.ts';
import { type ApplySink, NO_CLIENTS } from '../../engine/machine/apply-sink.ts';
import { type Machine, type MachineReport } from '../../engine/machine/machine.ts';

/** Number of deleted or replaced elements freed at once: a fraction of a millisecond. */
const UPKEEP_ENTRIES = 5000;
/** Most ignored checkpoints that get a line each. Once the data differ, all later checkpoints usually do. */
const LISTED_MISMATCHES_MAX = 10;

export interface LogPlace {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
}

/** Checkpoint whose digest in the log differs from that of the replay. */
interface Mismatch {
  readonly entry: number;
  readonly logged: string;
  readonly replayed: string;
}

/** Collects the reports of all machines that one process creates, one after another. */
export class ReplayReport implements MachineReport {
  readonly #logger: Logger;
  readonly #ignoresCheckpoints: boolean;
  #listed: Mismatch[] = [];
  /** Mismatches that follow the listed ones. */
  #further: { readonly count: number; readonly last: Mismatch } | undefined;

  constructor(logger: Logger, { ignoresCheckpoints = false } = {}) {
    this.#logger = logger;
    this.#ignoresCheckpoints = ignoresCheckpoints;
  }

  /** Forgets the mismatches of a machine that was given up. */
  reset(): void {
    this.#listed = [];
    this.#further = undefined;
  }

  handlerThrew(command: string, index: number, error: unknown): void {
    this.#logger.error(
      { command, index, error },
      'internal error in a write command, the same on every node: please report this',
    );
  }

  diverged(index: number, own: string, leader: string): void {
    const mismatch = { entry: index, logged: leader, replayed: own };
    if (this.#listed.length < LISTED_MISMATCHES_MAX) this.#listed.push(mismatch);
    else this.#further = { count: (this.#further?.count ?? 0) + 1, last: mismatch };
  }

  /** Throws if a checkpoint did not match, unless checkpoints are ignored. */
  check(): void {
    const first = this.#listed[0];
    if (first === undefined || this.#ignoresCheckpoints) return;
    throw new OperationalError(
      'SNAPSHOT',
      `the log's checkpoint at index ${first.entry} has digest ${first.logged}, but replaying the log gives ` +
        `${first.replayed}: the result is not the cluster's data, so it is not published or restored. Try ` +
        "again, in case of a memory fault on this machine. If it fails again, keep the object store and a node's " +
        'directory for a bug report. To accept the result, give holdfast restore, key or log the option ' +
        '--ignore-checkpoints yes, or end restore-from-survivor or restore-to-moment with the word ignore-checkpoints',
    );
  }

  /** Tells the operator which checkpoints the finished replay has gone past. */
  warnOfIgnored(): void {
    for (const mismatch of this.#listed)
      this.#logger.warn({ ...mismatch }, 'ignored a checkpoint that the replay does not match');
    if (this.#further !== undefined)
      this.#logger.warn({ ...this.#further }, 'ignored further checkpoints that the replay does not match');
  }
}

/** Throws if the entry cannot follow the one at this place. `where` begins the text. */
export function assertFollows({ index: before, term, timeMs }: LogPlace, entry: Uint8Array, where: string): void {
  const index = entryIndex(entry);
  assert(index === before + 1, () => `entry ${index} is applied after ${before}`);
  if (entryTerm(entry) >= term && entryTimeMs(entry) >= timeMs) return;
  throw new OperationalError(
    'OBJECT_DAMAGED',
    `${where}: entry ${index} has term ${entryTerm(entry)} and time ${entryTimeMs(entry)} after an entry of ` +
      `term ${term} and time ${timeMs}; it belongs to another log`,
  );
}

/** Applies the next entry. Throws if it is from another log, or needs a later release. `where` begins the text. */
export function applyEntry(machine: Machine, entry: Uint8Array, where: string, sink: ApplySink = NO_CLIENTS): void {
  const index = entryIndex(entry);
  assertFollows({ index: machine.appliedIndex, term: machine.appliedTerm, timeMs: machine.timeMs }, entry, where);
  const tooNew = whyTooNew(`entry ${index}`, entryMachineVersion(entry));
  if (tooNew !== undefined) throw new OperationalError('SNAPSHOT', `${where}: ${tooNew}`);
  machine.apply(entry, index, entryTerm(entry), entryTimeMs(entry), sink);
}

/**
 * Does work that the keyspace postponed: call it after each slice of entries, and repeatedly when idle. Returns true
 * while there is more.
 */
export function upkeep(machine: Machine): boolean {
  return machine.bootstrapped && machine.keyspace.rehashStep(UPKEEP_ENTRIES);
}
