// Room in the leader's log, as far as this engine knows: from its own consensus, or from refusals by another leader. A
// full log takes only records that help to empty it (isEssential); the server asks before a write begins.
//
// What must hold:
// - A write is refused for a full log before it is proposed, or not at all.
// - After refusals by the leader, writes are tried again without an operator; a follower has no other way to learn that
//   there is room.
import type { Clock } from '../base/interfaces/clock.ts';
import type { CommandTable } from '../commands/table.ts';
import { Args } from '../resp/args.ts';
import { parseRequestInto } from '../resp/multibulk.ts';
import { RecordKind, RecordView } from './machine/record-codec.ts';

/** Reason with which the leader returns a forwarded batch; sent as this text. */
export const LOG_FULL = 'the log is full';
/** Interval between trial batches after the leader has refused one. */
export const TRIAL_MS = 250;

export class LogQuota {
  readonly #clock: Clock;
  readonly #leads: () => boolean;
  #isOwnFull = false;
  #leaderFullUntilMs = 0;

  constructor(clock: Clock, leads: () => boolean) {
    this.#clock = clock;
    this.#leads = leads;
  }

  get isFull(): boolean {
    return this.#leads()
      ? this.#isOwnFull
      : this.#leaderFullUntilMs > 0 && this.#clock.monotonicMs() < this.#leaderFullUntilMs;
  }

  setFull(isFull: boolean): void {
    this.#isOwnFull = isFull;
  }

  refusedByLeader(): void {
    this.#leaderFullUntilMs = this.#clock.monotonicMs() + TRIAL_MS;
  }

  leaderChanged(): void {
    this.#leaderFullUntilMs = 0;
  }
}

const view = new RecordView();
const args = new Args();

/**
 * Returns true if a full log takes these records: the cluster's own (so that reads go on), settings, and essential
 * commands.
 */
export function isEssential(records: Uint8Array, count: number, table: CommandTable): boolean {
  for (let at = 0, i = 0; i < count; i++) {
    view.read(records, at, records.length);
    if (view.kind === RecordKind.exec) return false;
    if (view.kind === RecordKind.command) {
      if (!parseRequestInto(args, records, view.payload, view.end)) return false;
      if (table.lookup(args)?.essential !== true) return false;
    }
    at = view.end;
  }
  return true;
}
