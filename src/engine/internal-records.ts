// Callbacks of the node's own records (expiry, eviction, settings), which have no session.
import type { RecordBuilder, RecordKind } from './machine/record-codec.ts';

export interface OwnRecord {
  readonly kind: RecordKind;
  readonly fill: (builder: RecordBuilder) => void;
  /** Called once the record is applied, or with an error. */
  readonly done: (error: string | undefined) => void;
}

export class InternalRecords {
  readonly #waiting = new Map<number, (error: string | undefined) => void>();
  /** Next sequence number. It wraps after 2^32 − 1 records; the earlier one with that number was settled long ago. */
  #next = 1;

  /** Returns the sequence number for a new record; `done` gets the error, if any. */
  add(done: (error: string | undefined) => void): number {
    const sequence = this.#next;
    this.#next = (sequence % 0xffff_ffff) + 1;
    this.#waiting.set(sequence, done);
    return sequence;
  }

  settle(sequence: number, error: string | undefined): void {
    const done = this.#waiting.get(sequence);
    this.#waiting.delete(sequence);
    done?.(error);
  }
}
