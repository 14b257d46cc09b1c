// Writes of consensus to the log store, and the messages that wait for them. Owns the values that are to be stored
// beside the log: they go to disk with the next append, in one frame with its entries.
//
// What must hold:
// - [persist-before-send] A Ready's `messagesAfterPersist` leave only after its entries and hard state, and all writes
//   before them, are on disk.
import { assert } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import type { HardState } from '../../base/interfaces/log-store.ts';
import type { LogBase } from '../../base/log-base.ts';
import { MessageType, type Entry, type Message } from '../raft/types.ts';
import type { CachedLog } from './cached-log.ts';
import type { NodeState } from './node-state.ts';

export interface LogWriterHost {
  readonly log: CachedLog;
  readonly state: NodeState;
  /** Runs an input through the core, then everything that follows from it. */
  readonly guard: (input: () => void) => void;
  readonly send: (message: Message) => void;
  readonly failed: (reason: string) => void;
}

const NO_MESSAGES: readonly Message[] = [];

export class LogWriter {
  readonly #host: LogWriterHost;
  /** Values for the next append. */
  #values = new Map<string, Uint8Array>();
  /** Writes that the store has been given, and has not completed. */
  #inFlight = 0;
  /** Messages that wait for the writes in flight. They leave after the next append, or once no write is left. */
  readonly #held: Message[] = [];
  // Highest term and index of all writes so far, and of those on disk. They serve only the assertion in `#release`.
  #writtenTerm: number;
  #writtenIndex: number;
  #syncedTerm: number;
  #syncedIndex: number;

  constructor(host: LogWriterHost) {
    this.#host = host;
    this.#writtenTerm = this.#syncedTerm = host.log.hardState.term;
    this.#writtenIndex = this.#syncedIndex = host.log.lastIndex;
  }

  get isIdle(): boolean {
    return this.#inFlight === 0;
  }

  /** True if values wait for an append. */
  get hasValues(): boolean {
    return this.#values.size > 0;
  }

  /** Stores a value beside the log, with the next append. */
  remember(name: string, value: Uint8Array): void {
    this.#values.set(name, value);
  }

  rememberAll(values: Iterable<readonly [string, Uint8Array]>): void {
    for (const [name, value] of values) this.#values.set(name, value);
  }

  /** Calls `then` once all that was remembered or appended so far is on disk. */
  persist(then?: () => void): void {
    this.append([], undefined, [], then);
  }

  /** Appends the entries with the remembered values. Once they are on disk, calls `then` and sends the messages. */
  append(
    entries: readonly Entry[],
    hardState: HardState | undefined,
    messages: readonly Message[],
    then?: () => void,
  ): void {
    const meta = this.hasValues ? this.#values : undefined;
    if (meta !== undefined) this.#values = new Map();
    const held = this.#takeHeld();
    const done = this.#begin(hardState, entries.at(-1)?.index ?? 0, () => {
      then?.();
      this.#release(messages);
      this.#release(held);
    });
    this.#host.log.append({ entries: entries.map((entry) => entry.bytes), hardState, meta }, entries, done);
  }

  /** Begins the log anew after `base`. The remembered values are written with that, since they describe the new log. */
  reset(base: LogBase, hardState: HardState): void {
    this.#host.log.reset(base, hardState, this.#begin(hardState, base.index), new Map(this.#values));
  }

  /** Sends the messages of a Ready that has nothing to write, once the earlier writes are on disk. */
  sendAfterWrites(messages: readonly Message[]): void {
    if (this.isIdle) this.#release(messages);
    else for (const message of messages) this.#held.push(message);
  }

  /** Counts a write as in flight, and returns the callback for the store. */
  #begin(hardState: HardState | undefined, lastIndex: number, then?: () => void): (error?: Error) => void {
    const { state, guard, failed } = this.#host;
    assert(!state.isHalted, '[halted-is-silent] a node that has halted writes nothing');
    this.#inFlight++;
    const term = (this.#writtenTerm = Math.max(this.#writtenTerm, hardState?.term ?? 0));
    const index = (this.#writtenIndex = Math.max(this.#writtenIndex, lastIndex));
    return (error) => {
      if (state.isHalted) return;
      if (error !== undefined) return failed(errorText(error));
      guard(() => {
        this.#inFlight--;
        // Writes reach the disk in order, but the store may report them in another.
        this.#syncedTerm = Math.max(this.#syncedTerm, term);
        this.#syncedIndex = Math.max(this.#syncedIndex, index);
        then?.();
        if (this.isIdle) this.#release(this.#takeHeld());
      });
    };
  }

  #takeHeld(): readonly Message[] {
    return this.#held.length === 0 ? NO_MESSAGES : this.#held.splice(0);
  }

  #release(messages: readonly Message[]): void {
    for (const message of messages) {
      const { type, term, index, reject } = message;
      // An acknowledgement of an earlier term may speak of entries that a later leader replaced before they were written.
      const isAcknowledgement = type === MessageType.appendResponse && !reject && term === this.#syncedTerm;
      assert(
        term <= this.#syncedTerm && (!isAcknowledgement || index <= this.#syncedIndex),
        () =>
          `[persist-before-send] a message of type ${type} speaks of term ${term} and entry ${index}, but the disk ` +
          `has term ${this.#syncedTerm} and entry ${this.#syncedIndex}`,
      );
      this.#host.send(message);
    }
  }
}
