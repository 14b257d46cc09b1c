// Gives log records their TIME in microseconds. Entries have whole milliseconds and often share one, so a counter tells
// their records apart. Libraries name and order their work by TIME, and lose it if two calls get the same.
//
// What must hold:
// - A record has one time. It is above that of every earlier record, and not below its entry's log time.
// - Every node counts the same records, also those whose reads it skips.
// - Log time never follows the counter: snapshots and the archive recognize an entry by its time. So beyond 1,000
//   counted records in a millisecond, TIME is ahead of the clock that expires keys, until that has caught up.
import { Key } from '../base/registry.ts';
import type { Old } from '../old/old.ts';
import type { Reply } from '../resp/reply.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from './machine-part.ts';

/** Facts about the running command, from its CommandContext. */
export interface TimedCommand {
  readonly nowMs: number;
  readonly old: Old;
  readonly keyspace: { readonly recordNumber: number };
}

/** Source of TIME, in microseconds since the epoch. */
export interface CommandClock {
  /** Latest time that was given out; 0: none. */
  readonly lastUs: number;
  nowUs(command: TimedCommand): number;
}

export function replyTime(reply: Reply, timeUs: number): void {
  reply.array(2);
  reply.bulkInteger(Math.floor(timeUs / 1e6));
  reply.bulkInteger(timeUs % 1e6);
}

const NO_RECORD = -1;

export class RecordClock implements CommandClock, MachinePart {
  /** Microseconds since the epoch are exact in a double until the year 2255. */
  lastUs = 0;
  /** Record that has `lastUs`. It is no state of the machine, since a snapshot never falls inside a record. */
  #record = NO_RECORD;

  /** Returns the time of the record that is being applied. The first call in a record counts it. */
  nowUs({ keyspace: { recordNumber }, nowMs, old }: TimedCommand): number {
    if (old.timeInWholeMilliseconds) return nowMs * 1000;
    if (recordNumber !== this.#record) this.lastUs++;
    this.#record = recordNumber;
    this.raiseTo(nowMs * 1000);
    return this.lastUs;
  }

  /** Makes the times of later records exceed this one. */
  raiseTo(timeUs: number): void {
    if (timeUs > this.lastUs) this.lastUs = timeUs;
  }

  // --- MachinePart

  get digestText(): string {
    return this.lastUs === 0 ? '' : `time-us=${this.lastUs};`;
  }

  save(): SavedParts {
    return { fields: this.lastUs === 0 ? {} : { timeUs: this.lastUs } };
  }

  load({ fields }: PartSource): void {
    const timeUs = fields['timeUs'] ?? 0;
    if (typeof timeUs !== 'number' || !Number.isInteger(timeUs) || timeUs < 0)
      throw sidecarError('its counter of TIME is damaged');
    this.lastUs = timeUs;
    this.#record = NO_RECORD;
  }
}

export const RECORD_CLOCK = new Key<RecordClock>('the counter of TIME');
