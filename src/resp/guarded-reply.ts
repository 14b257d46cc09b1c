// Guard between a command that is applied and the writer of its client's reply. Other nodes write no reply for that
// command, so the command must not notice if writing one fails here.
//
// What must hold: no method throws. After the first error nothing more is written, and the error is reported once.
import type { ByteRanges } from '../base/byte-ranges.ts';
import type { ReplyForms } from '../base/double.ts';
import { NullReply } from './null-reply.ts';
import type { Reply } from './reply.ts';

const nullReply = new NullReply();

export class GuardedReply implements Reply {
  #reply: Reply = nullReply;
  readonly #failed: (thrown: unknown) => void;

  /** `failed` receives the error, and closes the connection that the reply was for. */
  constructor(failed: (thrown: unknown) => void) {
    this.#failed = failed;
  }

  /** Sets the reply to write to. */
  guard(reply: Reply): this {
    this.#reply = reply;
    return this;
  }

  #end(thrown: unknown): void {
    if (this.#reply === nullReply) return;
    this.#reply = nullReply;
    this.#failed(thrown);
  }

  get protocol(): 2 | 3 {
    return this.#reply.protocol;
  }

  get errors(): number {
    return this.#reply.errors;
  }

  get pendingBytes(): number {
    return this.#reply.pendingBytes ?? 0;
  }

  get isDropped(): boolean {
    return this.#reply.isDropped;
  }

  rewinder(): () => void {
    const rewind = this.#reply.rewinder?.();
    return () => {
      try {
        if (this.#reply !== nullReply) rewind?.();
      } catch (thrown) {
        this.#end(thrown);
      }
    };
  }

  ok(): void {
    try {
      this.#reply.ok();
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  simple(text: string): void {
    try {
      this.#reply.simple(text);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  error(text: string): void {
    try {
      this.#reply.error(text);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  integer(value: number): void {
    try {
      this.#reply.integer(value);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bigInteger(value: bigint): void {
    try {
      this.#reply.bigInteger(value);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bulk(bytes: Uint8Array, start: number, end: number): void {
    try {
      this.#reply.bulk(bytes, start, end);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bulks(slices: ByteRanges): void {
    try {
      this.#reply.bulks(slices);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bulkText(text: string): void {
    try {
      this.#reply.bulkText(text);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bulkInteger(value: number): void {
    try {
      this.#reply.bulkInteger(value);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  null(): void {
    try {
      this.#reply.null();
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  nullArray(): void {
    try {
      this.#reply.nullArray();
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  array(count: number): void {
    try {
      this.#reply.array(count);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  map(pairs: number): void {
    try {
      this.#reply.map(pairs);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  set(count: number): void {
    try {
      this.#reply.set(count);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  push(count: number): void {
    try {
      this.#reply.push(count);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  attribute(pairs: number): void {
    try {
      this.#reply.attribute(pairs);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  double(value: number, forms: ReplyForms): void {
    try {
      this.#reply.double(value, forms);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  doubleText(text: string): void {
    try {
      this.#reply.doubleText(text);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  boolean(value: boolean): void {
    try {
      this.#reply.boolean(value);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  verbatim(text: string, format: 'txt' | 'mkd'): void {
    try {
      this.#reply.verbatim(text, format);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  bigNumber(text: string): void {
    try {
      this.#reply.bigNumber(text);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  beginArray(): number {
    try {
      return this.#reply.beginArray();
    } catch (thrown) {
      this.#end(thrown);
      return 0;
    }
  }

  endArray(position: number, count: number): void {
    try {
      this.#reply.endArray(position, count);
    } catch (thrown) {
      this.#end(thrown);
    }
  }

  endSet(position: number, count: number): void {
    try {
      this.#reply.endSet(position, count);
    } catch (thrown) {
      this.#end(thrown);
    }
  }
}
