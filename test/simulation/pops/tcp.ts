// TCP connection between a worker and a node, with the node's side as in src/server/sockets/client-sockets.ts.
//
// What must hold:
// - The node's kernel takes bytes only while the worker's window has room. The rest waits in the process, and is lost
//   with it or by `destroy`.
// - A worker that closes with unread bytes resets the connection. So do bytes that arrive after it has closed.
// - A node that has read the end of the input notices a reset only when it writes, or calls `end`.
// - Each direction keeps its order.
import type { ClientSocket } from '../../../src/base/interfaces/client-listener.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { Life } from '../node.ts';
import type { Scheduler } from '../scheduler.ts';

const LINGER_MS = 500;

/** Observer of the node's side. */
export interface Tap {
  opened(session: number): void;
  /** The kernel has taken these bytes. `isAll`: no output waits in the process. */
  written(bytes: Uint8Array, isAll: boolean): void;
  /** The node reads input. `isAllWritten`: no output waits in its process. */
  input(isAllWritten: boolean): void;
  /** The node reads the end of the input. */
  inputEnded(): void;
  /** A reset has reached the node's kernel. */
  reset(): void;
  closed(isOrderly: boolean): void;
}

export interface Reader {
  read(bytes: Uint8Array): void;
  /** No more bytes will come. */
  ended(): void;
}

export class Tcp implements ClientSocket {
  readonly id: number;
  readonly remoteAddr = '127.0.0.1:50002';
  readonly localAddr = '127.0.0.1:6379';
  readonly fd = 3;
  readonly isUnix = false;
  readonly isLoopback = true;
  readonly isTls = false;
  closing = false;
  readonly life: Life;
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly #tap: Tap;
  readonly #reader: Reader;

  /** Output that the kernel has not taken. */
  #buffered = Buffer.alloc(0);
  #roomBytes: number;
  /** Callbacks that wait until `#buffered` is empty. */
  #whenWritten: (() => void)[] = [];
  #hasInputEnded = false;
  #isReset = false;
  #isClosed = false;
  /** Set while `end` waits for the worker's close. */
  #lingers = false;
  /** Input that the node has not read because it has paused the socket; undefined while it reads. */
  #paused: (() => void)[] | undefined;

  /** Arrivals that the worker has not read; undefined while it reads at once. 'end' stands for the node's close. */
  #unread: (Uint8Array | 'end')[] | undefined;
  #hasSentEnd = false;
  /** True once the worker has closed its socket. */
  hasLeft = false;
  /** Time from which nothing reaches the worker, because the node's machine is gone. */
  #cutAtMs = Infinity;
  #toNodeMs = 0;
  #toWorkerMs = 0;

  constructor(life: Life, prng: Prng, windowBytes: number, tap: Tap, reader: Reader) {
    const { scheduler, workload } = life.node.sim;
    this.id = workload.nextSocketId();
    this.life = life;
    this.#scheduler = scheduler;
    this.#prng = prng;
    this.#roomBytes = windowBytes;
    this.#tap = tap;
    this.#reader = reader;
    this.#toNode(() => {
      life.server.connected(this);
      for (const { id, socket } of life.server.sessions.values()) if (socket === this) tap.opened(id);
    });
  }

  // --- the network

  #delayMs(): number {
    return 0.05 + this.#prng.unit() * (this.#prng.chance(0.1) ? 20 : 0.5);
  }

  #nextArrivalMs(): number {
    return (this.#toNodeMs = Math.max(this.#toNodeMs, this.#scheduler.nowMs + this.#delayMs()));
  }

  #toNode(event: () => void): void {
    this.life.engineThread.postAt(this.#nextArrivalMs(), () => this.#whenReading(event));
  }

  #whenReading(event: () => void): void {
    if (this.#paused === undefined) event();
    else this.#paused.push(event);
  }

  #toWorker(arrival: Uint8Array | 'end'): void {
    this.#toWorkerMs = Math.max(this.#toWorkerMs, this.#scheduler.nowMs + this.#delayMs());
    this.#scheduler.at(this.#toWorkerMs, () => {
      if (this.#scheduler.nowMs >= this.#cutAtMs) return;
      if (!this.hasLeft) this.#arrived(arrival);
      else if (arrival !== 'end') this.abort();
    });
  }

  /** True if the node's machine has taken bytes with it that the worker might still have got. */
  get isCut(): boolean {
    return this.#cutAtMs <= this.#toWorkerMs;
  }

  /** Ends the node's process. Its kernel sends what it has taken, and closes, unless the machine is gone too. */
  processEnded(withMachine: boolean): void {
    if (withMachine) this.#cutAtMs = this.#scheduler.nowMs;
    else if (!this.#isClosed) this.#toWorker('end');
    this.closing = this.#isClosed = true;
  }

  // --- the worker's side

  send(text: string): void {
    if (this.#hasSentEnd || this.hasLeft) return;
    this.#toNode(() => {
      if (this.closing) return;
      this.#tap.input(this.bufferedBytes === 0);
      this.life.server.data(this, new Uint8Array(Buffer.from(text, 'latin1')));
    });
  }

  /** Ends the worker's output only: it still reads. */
  shutDown(): void {
    if (this.#hasSentEnd || this.hasLeft) return;
    this.#hasSentEnd = true;
    this.#toNode(() => {
      this.#hasInputEnded = true;
      if (this.#lingers) this.#close(this.#isReset);
      if (this.closing) return;
      this.#tap.inputEnded();
      this.life.server.ended(this);
    });
  }

  leave(): void {
    if (this.#unread?.some((arrival) => arrival !== 'end') === true) return this.abort();
    this.shutDown();
    this.hasLeft = true;
  }

  /** Closes the worker's socket with a reset. */
  abort(): void {
    this.hasLeft = true;
    const atMs = this.#nextArrivalMs();
    this.#scheduler.at(atMs, () => {
      if (this.#isReset || this.#isClosed) return;
      this.#isReset = true;
      this.#tap.reset();
    });
    this.life.engineThread.postAt(atMs, () =>
      this.#whenReading(() => {
        if (!this.#hasInputEnded || this.bufferedBytes > 0) this.#close(true);
      }),
    );
  }

  stopReading(): void {
    this.#unread ??= [];
  }

  readOn(): void {
    const unread = this.#unread ?? [];
    this.#unread = undefined;
    for (const arrival of unread) if (!this.hasLeft) this.#arrived(arrival);
  }

  #arrived(arrival: Uint8Array | 'end'): void {
    if (this.#unread !== undefined) return void this.#unread.push(arrival);
    if (arrival === 'end') return this.#reader.ended();
    if (this.#roomBytes !== Infinity)
      this.life.engineThread.post(this.#delayMs(), () => {
        this.#roomBytes += arrival.length;
        this.#writeBuffered();
      });
    this.#reader.read(arrival);
  }

  // --- the node's side

  get bufferedBytes(): number {
    return this.#buffered.length;
  }

  get sendingBytes(): number {
    return this.#buffered.length;
  }

  writeShort(bytes: Uint8Array, end: number): void {
    this.write([bytes.subarray(0, end)], () => undefined);
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    if (this.closing) return void this.life.engineThread.post(0.05, done);
    this.#buffered = Buffer.concat([this.#buffered, ...buffers]);
    this.#whenWritten.push(done);
    this.#writeBuffered();
  }

  #writeBuffered(): void {
    if (this.#isClosed) return;
    if (this.#isReset && this.bufferedBytes > 0) return void this.life.engineThread.post(0, () => this.#close(true));
    const taken = this.#buffered.subarray(0, Math.min(this.#roomBytes, this.bufferedBytes));
    this.#buffered = this.#buffered.subarray(taken.length);
    this.#roomBytes -= taken.length;
    if (taken.length > 0) {
      this.#tap.written(taken, this.bufferedBytes === 0);
      this.#toWorker(taken);
    }
    if (this.bufferedBytes === 0) this.#callBack();
  }

  #callBack(): void {
    for (const done of this.#whenWritten.splice(0)) this.life.engineThread.post(0.05, done);
  }

  pause(): void {
    this.#paused ??= [];
  }

  resume(): void {
    this.life.engineThread.post(0, () => {
      const events = this.#paused ?? [];
      this.#paused = undefined;
      for (const event of events) this.#whenReading(event);
    });
  }

  end(lingers = false): void {
    if (this.closing) return;
    this.closing = true;
    this.resume();
    this.#whenWritten.push(() => {
      if (!lingers || this.#hasInputEnded || this.#isReset) return this.#close(this.#isReset);
      this.#lingers = true;
      this.#toWorker('end');
      this.life.engineThread.post(LINGER_MS, () => this.#close(false));
    });
    this.#writeBuffered();
  }

  destroy(): void {
    this.#close(false);
  }

  #close(hasFailed: boolean): void {
    if (this.#isClosed) return;
    this.closing = this.#isClosed = true;
    this.#buffered = Buffer.alloc(0);
    this.#callBack();
    this.#toWorker('end');
    this.#tap.closed(!hasFailed);
    const { engineThread, server } = this.life;
    engineThread.post(0.1, () => server.closed(this, hasFailed ? new Error('ECONNRESET') : undefined));
  }
}
