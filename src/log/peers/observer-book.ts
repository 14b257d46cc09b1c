// Observers on this node's peer port, by number, with their requests and answers. Knows nothing of sockets;
// tcp-peers.ts owns the connections. The guarantees are in src/base/interfaces/observers.ts.
import { assert } from '../../base/assert.ts';
import type { FeedAnswer, ObserverEvents } from '../../base/interfaces/observers.ts';
import type { ChunkAnswer, ChunkRequest } from '../../base/interfaces/snapshot-chunks.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import { decodeChunkRequest, encodeChunkAnswer, CHUNK_REQUEST } from './chunk-messages.ts';
import { decodeFetch, encodeAnswer, headFields } from './feed-messages.ts';

/** Most observers at a time. Others are refused, and may try again. */
export const OBSERVERS_MAX = 8;

/** Faults of an accepted connection that an operator should mend. Each has the other side's address, if it applies. */
export interface Weaknesses {
  readonly previousSecretUser?: string | undefined;
  readonly unencryptedPeer?: string | undefined;
}

/** Connection of an observer, as far as this file needs it. */
export interface ObserverConnection extends Weaknesses {
  /** Sends one message at a time; calls `sent` when the kernel has it. */
  send(head: Uint8Array, body: readonly Uint8Array[], sent: () => void): void;
  /** Ends the connection, which leads to a call of `closed`. */
  drop(reason: string): void;
}

interface Observer {
  readonly id: number;
  /** State of the observer. asked: its question is not answered; answering: the answer is not wholly in the kernel. */
  state: 'idle' | 'asked' | 'answering';
  /** Question that came while the previous answer was being sent. */
  next: Question | undefined;
}

/** Request of an observer: an index of the log to fetch from, or a chunk of a snapshot. */
type Question = number | ChunkRequest;

export class ObserverBook {
  readonly #nodeName: string;
  readonly #byConnection = new Map<ObserverConnection, Observer>();
  readonly #byId = new Map<number, ObserverConnection>();
  #events: ObserverEvents | undefined;
  #nextId = 1;

  constructor(nodeName: string) {
    this.#nodeName = nodeName;
  }

  observe(events: ObserverEvents): void {
    assert(this.#events === undefined, 'the observer handler must be set only once');
    this.#events = events;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Returns the addresses of the observers whose connections have this weakness. */
  addressesWith(weakness: keyof Weaknesses): string[] {
    return [...this.#byId.values()].flatMap((connection) => connection[weakness] ?? []);
  }

  refusal(): HandshakeRefusal | undefined {
    if (this.#events === undefined) return { code: 'no-observers', text: `${this.#nodeName} takes no observers` };
    if (this.#byId.size >= OBSERVERS_MAX)
      return {
        code: 'no-observers',
        text: `${this.#nodeName} has ${OBSERVERS_MAX} observers, which is the most: try another member, or later`,
      };
    return this.#events.admit();
  }

  opened(connection: ObserverConnection): void {
    // Several handshakes may have been admitted at once.
    if (this.refusal() !== undefined) return connection.drop('there are too many observers');
    const id = this.#nextId++;
    this.#byConnection.set(connection, { id, state: 'idle', next: undefined });
    this.#byId.set(id, connection);
  }

  message(connection: ObserverConnection, head: Uint8Array, body: readonly Uint8Array[]): void {
    const observer = this.#byConnection.get(connection);
    if (observer === undefined) return;
    const fields = headFields(head);
    const question = fields?.[0] === CHUNK_REQUEST ? decodeChunkRequest(fields, body) : decodeFetch(fields, body);
    if (typeof question === 'string') return connection.drop(question);
    if (observer.state === 'asked' || observer.next !== undefined)
      return connection.drop('an observer asked again before it was answered');
    if (observer.state === 'answering') observer.next = question;
    else this.#ask(observer, question);
  }

  #ask(observer: Observer, question: Question): void {
    observer.state = 'asked';
    observer.next = undefined;
    if (typeof question === 'number') this.#events?.fetch(observer.id, question);
    else this.#events?.chunk(observer.id, question);
  }

  answer(id: number, answer: FeedAnswer): void {
    this.#answer(id, () => ({ head: encodeAnswer(answer, this.#nodeName), body: answer.entries }));
  }

  answerChunk(id: number, answer: ChunkAnswer): void {
    this.#answer(id, () => encodeChunkAnswer(answer));
  }

  #answer(id: number, message: () => { readonly head: Uint8Array; readonly body: readonly Uint8Array[] }): void {
    const connection = this.#byId.get(id);
    if (connection === undefined) return;
    const observer = this.#byConnection.get(connection);
    assert(observer?.state === 'asked', () => `observer ${id} must have a pending request`);
    observer.state = 'answering';
    const { head, body } = message();
    connection.send(head, body, () => {
      if (this.#byId.get(id) !== connection) return;
      observer.state = 'idle';
      if (observer.next !== undefined) this.#ask(observer, observer.next);
    });
  }

  drop(id: number, reason: string): void {
    this.#byId.get(id)?.drop(reason);
  }

  closed(connection: ObserverConnection): void {
    const observer = this.#byConnection.get(connection);
    if (observer === undefined) return;
    this.#byConnection.delete(connection);
    this.#byId.delete(observer.id);
    this.#events?.gone(observer.id);
  }

  closeAll(reason: string): void {
    this.#events = undefined;
    for (const connection of [...this.#byConnection.keys()]) connection.drop(reason);
  }
}
