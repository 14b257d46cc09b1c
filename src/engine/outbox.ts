// Messages to consensus that must arrive in order: proposals, and the request to stop. Apply still needs the entry that
// the link takes away, so a copy is sent. Copying a large entry takes hundreds of milliseconds and is done in slices,
// one in each turn of the event loop. Owns the waiting messages.
import { arbitraryBytes } from '../base/bytes.ts';
import { MiB } from '../base/limits.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { EngineLink, EngineMessage } from '../base/interfaces/link.ts';

const SLICE_BYTES = 1 * MiB;

type Proposing = Extract<EngineMessage, { type: 'propose' }>;
type Ordered = Proposing | Extract<EngineMessage, { type: 'shutdown' }>;

export class Outbox {
  readonly #link: EngineLink;
  readonly #clock: Clock;
  readonly #waiting: Ordered[] = [];
  /** Copy of the first waiting entry, as far as it is made. */
  #copy: Uint8Array | undefined;
  #copied = 0;
  /** Messages that came since `hold`. */
  #held: Ordered[] | undefined;

  constructor(link: EngineLink, clock: Clock) {
    this.#link = link;
    this.#clock = clock;
  }

  /** Sends a message. An entry's records must not change until it is committed or lost. */
  send(message: Ordered): void {
    if (this.#held !== undefined) return void this.#held.push(message);
    const isSmall = message.type !== 'propose' || message.entry.length <= SLICE_BYTES;
    if (this.#waiting.length > 0 || !isSmall) {
      if (this.#waiting.push(message) === 1) this.#sendNext();
    } else if (message.type === 'propose') this.#link.propose(message.id, message.term, message.entry);
    else this.#link.send(message);
  }

  /** Keeps later messages back until `release`. */
  hold(): void {
    this.#held ??= [];
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const message of held) this.send(message);
  }

  readonly #sendNext = (): void => {
    const message = this.#waiting[0];
    if (message === undefined) return;
    if (message.type === 'propose') {
      const { entry } = message;
      const copy = (this.#copy ??= arbitraryBytes(entry.length));
      const end = Math.min(entry.length, this.#copied + SLICE_BYTES);
      copy.set(entry.subarray(this.#copied, end), this.#copied);
      this.#copied = end;
      if (end === entry.length) {
        this.#copy = undefined;
        this.#copied = 0;
        this.#waiting.shift();
        this.#link.send({ ...message, entry: copy });
      }
    } else {
      this.#waiting.shift();
      this.#link.send(message);
    }
    if (this.#waiting.length > 0) this.#clock.endOfTurn(this.#sendNext);
  };
}
