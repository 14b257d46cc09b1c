// Reads the replies of a memcached client's session, which are RESP2 (src/features/memcached/machine/outcomes.ts).
//
// What must hold: the buffers come from a ReplyWriter, so they hold whole replies, and no line or bulk string goes on
// in the next buffer. Indexes typed arrays directly.
import { assert } from '../../../base/assert.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { Status } from '../machine/outcomes.ts';

const CR = 0x0d;
const MINUS = 0x2d;
const PLUS = 0x2b;
const COLON = 0x3a;
const STAR = 0x2a;
const DIGIT_0 = 0x30;
const NO_BYTES = new Uint8Array(0);
const STATUSES: readonly string[] = Object.values(Status);

/** Status of an error reply. */
export const FAILED = 'FAILED';

export interface Outcome {
  /** Value of Status, or FAILED. */
  readonly status: string;
  /** Text of an error reply. */
  readonly error: string;
  /** Cas of the item that was read or stored, else 0. */
  readonly cas: number;
  /** The other fields are valid only if an item was read. */
  readonly state: number;
  readonly flags: number;
  readonly seconds: number;
  readonly length: number;
  readonly idle: number;
  /** The value is bytes[start, end). */
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export class OutcomeReader implements Outcome {
  status: string = Status.ok;
  error = '';
  cas = 0;
  state = 0;
  flags = 0;
  seconds = 0;
  length = 0;
  idle = 0;
  bytes: Uint8Array = NO_BYTES;
  start = 0;
  end = 0;
  readonly #buffers: readonly Uint8Array[];
  #next = 0;
  #at = 0;

  constructor(buffers: readonly Uint8Array[]) {
    this.#buffers = buffers;
  }

  /** Reads the next reply into the fields. Returns false if there is none. */
  next(): boolean {
    if (!this.#hasMore()) return false;
    const type = this.bytes[this.#at]!;
    this.status = Status.ok;
    this.cas = 0;
    if (type === STAR) this.#item();
    else if (type === COLON) this.cas = this.#integer();
    else if (type === PLUS) this.status = this.#status();
    else {
      assert(type === MINUS, () => `a reply for a memcached client begins with byte ${type}`);
      this.fail(this.#line());
    }
    return true;
  }

  /** Makes the outcome this error. */
  fail(error: string): void {
    this.status = FAILED;
    this.error = error;
  }

  #hasMore(): boolean {
    while (this.#at === this.bytes.length) {
      if (this.#next === this.#buffers.length) return false;
      this.bytes = this.#buffers[this.#next++]!;
      this.#at = 0;
    }
    return true;
  }

  #item(): void {
    this.#integer();
    this.state = this.#integer();
    this.flags = this.#integer();
    this.cas = this.#integer();
    this.seconds = this.#integer();
    this.length = this.#integer();
    this.idle = this.#integer();
    const length = this.#integer();
    this.start = this.#at;
    this.end = this.start + length;
    this.#at = this.end + 2;
  }

  /** Reads a line of a type byte and an integer. */
  #integer(): number {
    assert(this.#hasMore(), 'a reply is whole when it is sent');
    const { bytes } = this;
    let at = this.#at + 1;
    const isNegative = bytes[at] === MINUS;
    if (isNegative) at++;
    let value = 0;
    for (; at < bytes.length && bytes[at] !== CR; at++) value = value * 10 + (bytes[at]! - DIGIT_0);
    this.#at = at + 2;
    return isNegative ? -value : value;
  }

  #status(): string {
    const line = this.#line();
    // Constants compare faster than a text that was just made.
    return STATUSES.find((status) => status === line) ?? line;
  }

  #line(): string {
    const { bytes } = this;
    const start = this.#at + 1;
    const end = bytes.indexOf(CR, start);
    this.#at = end + 2;
    return latin1Of(bytes, start, end);
  }
}
