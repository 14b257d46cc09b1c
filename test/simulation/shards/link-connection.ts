// Connection from a node to the client port of another shard's node, as TCP shows it: commands arrive in order, or the
// connection ends. The node logs in and asks by its real code.
import { OperationalError } from '../../../src/base/errors.ts';
import type { Prng } from '../../../src/base/prng.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ReplyParser, type RespValue } from '../../../src/resp/reply-parser.ts';
import type { Connection, Arg } from '../../../src/server/links/connection.ts';
import type { Life } from '../node.ts';
import type { Scheduler } from '../scheduler.ts';
import { Violation } from '../trace.ts';
import { SimSocket, type SocketPeer } from '../workload.ts';

/** Interval at which a connection with unanswered commands looks for a dead or silent node. */
const POLL_MS = 100;
/** Longest time until the sender notices that a command is lost. */
const NOTICE_MS_MAX = 300;

export type Loss = 'request' | 'reply' | undefined;
type Done = (reply: RespValue | OperationalError) => void;

export interface Ends {
  readonly dialler: Life;
  readonly address: string;
  /** Node that accepts the connection; undefined: none does. */
  readonly life: Life | undefined;
  /** Longest limit on silence. It is shorter than those of the product, as runs are. */
  readonly silenceMsMax: number;
  /** Decides which half of a command's round trip is lost, if any. A loss ends the connection. */
  lossOf(args: readonly Arg[]): Loss;
}

export class LinkConnection implements Connection, SocketPeer {
  readonly address: string;
  readonly localHost = '';
  readonly scheduler: Scheduler;
  readonly #ends: Ends;
  readonly #prng: Prng;
  readonly #socket: SimSocket | undefined;
  readonly #parser = new ReplyParser();
  readonly #waiting: Array<{ readonly text: string; readonly loss: Loss; readonly done: Done }> = [];
  #silenceMsMax = 0;
  #lastContactMs = 0;
  /** Arrival of the last bytes at the other node. */
  #arrivalMs = 0;
  #isWatched = false;
  /** A request was lost, so none of the later ones arrives. */
  #isBroken = false;
  #failure: OperationalError | undefined;

  constructor(ends: Ends, prng: Prng) {
    const { address, dialler, life } = ends;
    this.address = address;
    this.scheduler = dialler.node.sim.scheduler;
    this.#ends = ends;
    this.#prng = prng;
    if (life === undefined) {
      // A machine that is down may also say nothing.
      if (prng.chance(0.95)) this.scheduler.after(this.delayMs(), () => this.#fail('no connection'));
      return;
    }
    const socket = (this.#socket = new SimSocket(life.node.sim.workload.nextSocketId(), this, life));
    this.#send(() => life.server.connected(socket));
  }

  get closed(): boolean {
    return this.#failure !== undefined;
  }

  delayMs(): number {
    return 0.05 + this.#prng.unit() * (this.#prng.chance(0.05) ? 20 : 0.5);
  }

  /** Runs `arrive` on the other node, behind all that was sent before. */
  #send(arrive: () => void): void {
    this.#arrivalMs = Math.max(this.#arrivalMs, this.scheduler.nowMs + this.delayMs());
    this.#ends.life?.engineThread.postAt(this.#arrivalMs, arrive);
  }

  #answer(done: Done, reply: RespValue | OperationalError): void {
    this.#ends.dialler.engineThread.post(0, () => done(reply));
  }

  ask(args: readonly Arg[], done: Done): void {
    if (this.#failure !== undefined) return this.#answer(done, this.#failure);
    const loss = this.#ends.lossOf(args);
    this.#waiting.push({ text: commandText(args), loss, done });
    this.#lastContactMs = this.scheduler.nowMs;
    this.#watch();
    if (loss === 'request') {
      this.#isBroken = true;
      this.scheduler.after(this.#prng.unit() * NOTICE_MS_MAX, () => this.#fail('the request is lost'));
    }
    if (this.#isBroken) return;
    const bytes = new Uint8Array(commandFrame(args));
    this.#send(() => {
      if (this.#socket?.closing === false) this.#ends.life!.server.data(this.#socket, bytes);
    });
  }

  #watch(): void {
    if (this.#isWatched || this.#waiting.length === 0) return;
    this.#isWatched = true;
    this.scheduler.after(POLL_MS, () => {
      this.#isWatched = false;
      const silentMs = this.scheduler.nowMs - this.#lastContactMs;
      if (this.#waiting.length === 0) return;
      if (this.#ends.life?.engineThread.alive === false && this.#prng.chance(0.5)) this.#fail('it was reset');
      else if (this.#silenceMsMax > 0 && silentMs >= this.#silenceMsMax) this.#fail('no answer');
      else this.#watch();
    });
  }

  received(_socket: SimSocket, bytes: Uint8Array): void {
    if (this.closed) return;
    this.#lastContactMs = this.scheduler.nowMs;
    this.#parser.feed(bytes);
    for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) {
      if (this.#waiting[0]?.loss === 'reply') return this.#fail('the reply is lost');
      const asked = this.#waiting.shift();
      if (asked === undefined) throw new Violation('protocol', `${this.address} replies to nothing`);
      if (reply.kind === 'error' || reply.kind === 'simple') this.#trace(`${asked.text} ← ${reply.text.slice(0, 80)}`);
      this.#answer(asked.done, reply);
    }
  }

  #trace(text: string): void {
    const { node } = this.#ends.dialler;
    node.sim.trace(`n${node.id} → ${this.address} ${text}`);
  }

  lost(): void {
    this.#fail('the connection ended');
  }

  limitSilence(ms: number): void {
    this.#silenceMsMax = Math.min(ms, this.#ends.silenceMsMax);
  }

  close(): void {
    this.#fail('it was closed');
  }

  /** Ends the connection for the dialler at once. Requests that are under way still arrive. */
  #fail(reason: string): void {
    if (this.closed) return;
    const failure = new OperationalError('PEER', `the connection to ${this.address} is lost: ${reason}`);
    this.#failure = failure;
    if (this.#waiting[0] !== undefined) this.#trace(`${this.#waiting[0].text}: ${reason}`);
    for (const { done } of this.#waiting.splice(0)) this.#answer(done, failure);
    // The node gets time to act on the last request before it sees the end.
    this.#arrivalMs += 5;
    this.#send(() => this.#socket?.destroy());
  }
}

/** Returns the short arguments of a subcommand of HOLDFAST, for the trace. */
export const commandText = (args: readonly Arg[]): string =>
  args
    .slice(1, 8)
    .filter((arg) => typeof arg === 'number' || (typeof arg === 'string' && arg.length <= 30))
    .join(' ');
