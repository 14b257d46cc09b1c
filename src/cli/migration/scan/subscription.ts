// Listens to the keyspace notifications of one master. Without CONFIG nobody can ask which kind it sends, so this
// subscribes to both, and leaves `__keyspace` once `__keyevent` is heard.
import type net from 'node:net';
import { errorText } from '../../../base/errors.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { errorOf, type RespAddress, RespClient, textOf } from '../../../client/resp-client.ts';
import { commandFrame } from '../../../resp/frame.ts';
import { ReplyParser, type RespValue } from '../../../resp/reply-parser.ts';
import { SourceAway } from './source-server.ts';

const BY_EVENT = '__keyevent@*__:*';
const BY_KEY = '__keyspace@*__:*';
const CHANNEL = /^__key(event|space)@(\d{1,9})__:/;
/** Longest head of a channel that CHANNEL matches. */
const HEAD_BYTES_MAX = 23;
const PING_MS = 10_000;
/** Pings without any byte in between, after which the connection counts as lost. */
const UNANSWERED_MAX = 12;

export type KeyListener = (db: number, key: Uint8Array) => void;

export class Subscription {
  readonly address: string;
  readonly #socket: net.Socket;
  readonly #parser = new ReplyParser();
  readonly #listener: KeyListener;
  readonly #timer: NodeJS.Timeout;
  #unanswered = 0;
  #isConfirmed = false;
  #hearsByKey = true;
  #settle: () => void = () => undefined;
  /** Error with which the server has answered PSUBSCRIBE. */
  refusal: string | undefined;
  /** Reason why the connection has ended. */
  loss: string | undefined;
  hasHeard = false;

  private constructor(client: RespClient, listener: KeyListener) {
    this.address = client.address;
    this.#listener = listener;
    const socket = (this.#socket = client.handOver());
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('error', (error) => this.close(errorText(error)));
    socket.on('close', () => this.close('the connection ended'));
    this.#timer = setInterval(() => {
      if (this.#unanswered++ < UNANSWERED_MAX) socket.write(commandFrame(['PING']));
      else this.close('no answer');
    }, PING_MS);
    socket.resume().write(commandFrame(['PSUBSCRIBE', BY_EVENT, BY_KEY]));
  }

  /** Resolves once the server has confirmed or refused the subscription. */
  static async open(address: RespAddress, listener: KeyListener): Promise<Subscription> {
    const client = await RespClient.connect(address).catch((thrown: unknown) => {
      throw new SourceAway(errorText(thrown), thrown);
    });
    const subscription = new Subscription(client, listener);
    await new Promise<void>((resolve) => (subscription.#settle = resolve));
    if (subscription.refusal === undefined && subscription.loss !== undefined)
      throw new SourceAway(`the connection to ${client.address} is lost: ${subscription.loss}`);
    return subscription;
  }

  close(reason = 'it was closed'): void {
    this.loss ??= reason;
    clearInterval(this.#timer);
    this.#socket.destroy();
    this.#settle();
  }

  #receive(chunk: Uint8Array): void {
    this.#unanswered = 0;
    this.#parser.feed(chunk);
    for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) this.#take(reply);
    if (this.#parser.error !== undefined) this.close(this.#parser.error);
  }

  #take(reply: RespValue): void {
    const error = errorOf(reply);
    if (error !== undefined) {
      // An error for PING shows just as well that the server is there.
      if (this.#isConfirmed) return;
      if (/^(NOPERM|ERR) /.test(error)) this.refusal = error;
      return this.close(error);
    }
    const [kind, pattern, channel, message] = reply.kind === 'array' ? reply.items : [];
    if (channel?.kind === 'bulk' && message?.kind === 'bulk') return this.#notify(channel.bytes, message.bytes);
    if (kind === undefined || textOf(kind) !== 'psubscribe' || textOf(pattern!) !== BY_KEY) return;
    this.#isConfirmed = true;
    this.#settle();
  }

  #notify(channel: Uint8Array, message: Uint8Array): void {
    const [head, kind, db] = CHANNEL.exec(latin1Of(channel.subarray(0, HEAD_BYTES_MAX))) ?? [];
    if (head === undefined) return;
    const tail = channel.subarray(head.length);
    const [event, key] = kind === 'event' ? [tail, message] : [message, tail];
    if (latin1Of(event) === 'keymiss') return;
    this.hasHeard = true;
    this.#listener(Number(db), key);
    if (kind !== 'event' || !this.#hearsByKey) return;
    this.#hearsByKey = false;
    this.#socket.write(commandFrame(['PUNSUBSCRIBE', BY_KEY]));
  }
}
