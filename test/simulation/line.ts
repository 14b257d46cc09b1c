// Connection of a simulated client whose bytes travel without delay, so that the times of replies can be compared.
import { plain, ReplyParser } from '../../src/resp/reply-parser.ts';
import type { Plain } from './checkers/model.ts';
import type { Life } from './node.ts';
import type { Scheduler } from './scheduler.ts';
import { SimSocket, type SocketPeer } from './workload.ts';

const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));

export class Line implements SocketPeer {
  readonly scheduler: Scheduler;
  readonly life: Life;
  readonly #socket: SimSocket;
  readonly #parser = new ReplyParser();
  readonly #onReply: (reply: Plain) => void;

  constructor(life: Life, onReply: (reply: Plain) => void) {
    const { scheduler, workload } = life.node.sim;
    this.scheduler = scheduler;
    this.life = life;
    this.#onReply = onReply;
    this.#socket = new SimSocket(workload.nextSocketId(), this, life);
  }

  /** Connects, and sends the commands that `make` returns for the session's id. */
  open(make: (session: number) => string): void {
    const { engineThread, server } = this.life;
    engineThread.post(0, () => {
      if (!this.isOpen) return;
      server.connected(this.#socket);
      server.data(this.#socket, bytesOf(make([...server.sessions.keys()].at(-1) ?? 0)));
    });
  }

  /** Sends one chunk, which the node reads by itself. */
  send(text: string): void {
    const { engineThread, server } = this.life;
    engineThread.post(0, () => {
      if (this.isOpen) server.data(this.#socket, bytesOf(text));
    });
  }

  get isOpen(): boolean {
    return !this.#socket.closing && this.life.node.life === this.life;
  }

  delayMs(): number {
    return 0;
  }

  received(_socket: SimSocket, bytes: Uint8Array): void {
    this.#parser.feed(bytes);
    for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next())
      this.#onReply(plain(value) as Plain);
  }

  lost(): void {}

  close(): void {
    this.#socket.destroy();
  }
}
