// Client of this node inside its process. The console's commands pass the same decoder, permission checks, limits and
// order as those from sockets, and CLIENT LIST shows it.
//
// What must hold (src/base/interfaces/client-listener.ts): no call on the socket calls back before it returns.
import { assert } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';
import type { ClientEvents, ClientSocket } from '../../base/interfaces/client-listener.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import { commandFrame } from '../../resp/frame.ts';
import { ReplyParser, type RespValue } from '../../resp/reply-parser.ts';

/** Limit for a batch's replies. A page shows some hundred lines. */
export const ANSWER_BYTES_MAX = 8 * MiB;

export type ArgList = ReadonlyArray<string | Uint8Array>;

interface Batch {
  readonly count: number;
  readonly replies: RespValue[];
  bytes: number;
  readonly resolve: (replies: readonly RespValue[]) => void;
  readonly reject: (error: Error) => void;
}

export interface LocalClientOptions {
  readonly events: ClientEvents;
  readonly clock: Clock;
  /** Browser's address. */
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly isLoopback: boolean;
}

export class LocalClient implements ClientSocket {
  readonly id = 0;
  readonly fd = -1;
  readonly isUnix = false;
  readonly isInProcess = true;
  readonly isTls = false;
  readonly bufferedBytes = 0;
  readonly sendingBytes = 0;
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly isLoopback: boolean;
  closing = false;
  /** Set by an answer that was too long: later output is ignored, but the connection keeps its user. */
  isDeaf = false;
  readonly #options: LocalClientOptions;
  readonly #parser = new ReplyParser();
  readonly #batches: Batch[] = [];
  #why = 'the node has closed the connection';

  constructor(options: LocalClientOptions) {
    this.#options = options;
    this.remoteAddr = options.remoteAddr;
    this.localAddr = options.localAddr;
    this.isLoopback = options.isLoopback;
    options.events.connected(this);
  }

  /** Returns the replies in order, errors included. Rejects if the connection ends first. */
  ask(commands: readonly ArgList[]): Promise<readonly RespValue[]> {
    return new Promise((resolve, reject) => {
      assert(commands.length > 0, 'at least one command must be given');
      this.#batches.push({ count: commands.length, replies: [], bytes: 0, resolve, reject });
      if (this.closing || this.isDeaf) this.#fail();
      else this.#send(Buffer.concat(commands.map((args) => commandFrame(args.map(bytesOf)))));
    });
  }

  /**
   * Delivers input from the event loop, as a socket does. The server may apply entries before it reads, and a fault
   * there must stop the node, not reject a promise.
   */
  #send(bytes: Uint8Array): void {
    this.#options.clock.endOfTurn(() => {
      if (!this.closing) this.#options.events.data(this, bytes);
    });
  }

  writeShort(bytes: Uint8Array, end: number): void {
    this.#take(bytes.subarray(0, end));
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    for (const buffer of buffers) this.#take(buffer);
    this.#options.clock.endOfTurn(done);
  }

  #take(bytes: Uint8Array): void {
    if (this.closing || this.isDeaf) return;
    const batch = this.#batches[0];
    if (batch !== undefined && (batch.bytes += bytes.length) > ANSWER_BYTES_MAX) {
      this.#why = `the reply is larger than ${ANSWER_BYTES_MAX / MiB} MiB: request less data`;
      this.isDeaf = true;
      this.#fail();
      return;
    }
    this.#parser.feed(bytes);
    for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) this.#answered(reply);
    assert(this.#parser.error === undefined, () => `the node's reply is not valid RESP: ${this.#parser.error}`);
  }

  #answered(reply: RespValue): void {
    const batch = this.#batches[0];
    if (batch === undefined) {
      // Reason for a refusal, or a message without a question.
      if (reply.kind === 'error') this.#why = reply.text;
      return;
    }
    batch.replies.push(reply);
    if (batch.replies.length < batch.count) return;
    this.#batches.shift();
    batch.resolve(batch.replies);
  }

  #fail(): void {
    for (const { reject } of this.#batches.splice(0)) reject(new Error(this.#why));
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.closing) return;
    this.closing = true;
    this.#fail();
    this.#options.clock.endOfTurn(() => this.#options.events.closed(this, undefined));
  }
}

const bytesOf = (arg: string | Uint8Array): Uint8Array => (typeof arg === 'string' ? Buffer.from(arg, 'utf8') : arg);
