// I/O thread: owns sockets, and reports their events to the engine thread. Knows nothing of commands.
//
// What must hold:
// - Events of a connection come in order, `connected` first and `closed` last. Orders for a closed connection are
//   ignored.
// - A client that sends faster than the engine thread takes it is at most one read ahead of that thread.
// - This thread blocks while the engine thread has not read its events, never the other way round.
import { parentPort } from 'node:worker_threads';
import type { ClientEvents, ClientSocket } from '../../base/interfaces/client-listener.ts';
import { KiB } from '../../base/limits.ts';
import { FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../platform/frame-ring.ts';
import { ClientSockets } from './client-sockets.ts';
import { receiveHandles } from './handle-pipe.ts';
import { BUDGET_AT, Event, KEEP_ALIVE_AT, Order, type SocketFacts, type IoThreadData } from './io-frames.ts';

const ROOM_WAIT_MS = 10;
const NO_BYTES = new Uint8Array(0);

interface Served {
  readonly socket: ClientSocket;
  readonly number: number;
  readonly slot: number;
  /** Number of bytes received with orders, modulo 2^32 like the engine thread's count of the bytes that it sent. */
  received: number;
}

export class IoThread implements ClientEvents {
  readonly #events: FrameWriter;
  readonly #orders: FrameReader;
  readonly #taken: Int32Array;
  readonly #connections: ClientSockets;
  readonly #byNumber = new Map<number, Served>();
  readonly #bySocket = new Map<ClientSocket, Served>();
  /** Connection whose handle was taken last, for the call of `connected` that follows at once. */
  #next = { number: 0, slot: 0 };
  #wakes = false;
  readonly #chunk = new Uint8Array(FRAME_BYTES_MAX);

  constructor({ handles, events, orders, taken, openFilesMax }: IoThreadData) {
    this.#events = new FrameWriter(events);
    this.#orders = new FrameReader(orders);
    this.#taken = new Int32Array(taken);
    this.#connections = new ClientSockets(
      { keepAliveSeconds: 0, openFilesMax, nextId: () => this.#next.number, trouble: (text) => this.trouble(text) },
      this,
    );
    parentPort!.on('message', () => this.#carryOut());
    receiveHandles(handles, (text, handle) => {
      const [number, slot, ...unixPath] = text.split(' ');
      this.#next = { number: Number(number), slot: Number(slot) };
      if (handle === undefined) return this.#send(Event.refused, this.#next.number, NO_BYTES);
      this.#connections.keepAliveSeconds = this.#taken[KEEP_ALIVE_AT]!;
      this.#connections.take(handle, unixPath.length === 0 ? undefined : unixPath.join(' '));
    });
    this.#carryOut();
  }

  get budgetBytes(): number {
    return this.#taken[BUDGET_AT]! * KiB;
  }

  // Events to the engine thread.

  connected(socket: ClientSocket): void {
    const served: Served = { socket, ...this.#next, received: 0 };
    this.#byNumber.set(served.number, served);
    this.#bySocket.set(socket, served);
    Atomics.store(this.#taken, served.slot, 0);
    const { remoteAddr, localAddr, fd, isUnix, isLoopback } = socket;
    this.#sendText(
      Event.connected,
      served.number,
      JSON.stringify({ remoteAddr, localAddr, fd, isUnix, isLoopback } satisfies SocketFacts),
    );
  }

  data(socket: ClientSocket, chunk: Uint8Array): void {
    const pauses = socket.isEager === true;
    if (pauses) socket.pause();
    this.#send(pauses ? Event.dataAndPause : Event.data, this.#bySocket.get(socket)!.number, chunk);
    // PAUSE may be among the orders, and Node.js reads on as long as there is data.
    if (!this.#orders.isEmpty) this.#carryOut();
  }

  ended(socket: ClientSocket): void {
    this.#send(Event.ended, this.#bySocket.get(socket)!.number, NO_BYTES);
  }

  drained(): void {
    // The engine thread gets Event.taken where it has asked for it.
  }

  closed(socket: ClientSocket, error: Error | undefined): void {
    const { number } = this.#bySocket.get(socket)!;
    this.#bySocket.delete(socket);
    this.#byNumber.delete(number);
    this.#sendText(
      Event.closed,
      number,
      error === undefined ? '' : `${(error as NodeJS.ErrnoException).code ?? ''} ${error.message}`,
    );
  }

  trouble(text: string): void {
    this.#sendText(Event.trouble, 0, text);
  }

  #sendText(kind: number, number: number, text: string): void {
    this.#send(kind, number, Buffer.from(text).subarray(0, FRAME_BYTES_MAX));
  }

  #send(kind: number, number: number, bytes: Uint8Array): void {
    const events = this.#events;
    while (!events.write(kind, number, bytes, 0, bytes.length)) {
      events.askForRoom();
      this.#wake();
      if (events.write(kind, number, bytes, 0, bytes.length)) break;
      events.waitForRoom(ROOM_WAIT_MS);
    }
    if (this.#wakes) return;
    // Wake the engine thread once for all events of this turn.
    this.#wakes = true;
    setImmediate(() => {
      this.#wakes = false;
      this.#wake();
    });
  }

  #wake(): void {
    if (this.#events.mustWake()) parentPort!.postMessage(0);
  }

  // Orders from the engine thread.

  #carryOut(): void {
    const orders = this.#orders;
    do {
      while (orders.next()) {
        const served = this.#byNumber.get(orders.connection);
        if (served !== undefined) this.#carryOutOne(served);
        orders.release();
      }
      if (orders.givesRoom()) parentPort!.postMessage(0);
    } while (!orders.sleep());
  }

  #carryOutOne(served: Served): void {
    const { socket } = served;
    switch (this.#orders.kind) {
      case Order.write:
        return this.#write(served, false);
      case Order.writeAndNotify:
        return this.#write(served, true);
      case Order.pause:
        return socket.pause();
      case Order.resume:
        return socket.resume();
      case Order.end:
        return socket.end();
      case Order.linger:
        return socket.end(true);
      case Order.destroy:
        return socket.destroy();
      case Order.encrypt: {
        const bytes = Buffer.alloc(this.#orders.end - this.#orders.start);
        this.#orders.copyTo(bytes);
        return socket.encrypt?.(bytes.subarray(Float64Array.BYTES_PER_ELEMENT), bytes.readDoubleLE());
      }
    }
  }

  #write(served: Served, notifies: boolean): void {
    const { socket } = served;
    const orders = this.#orders;
    const length = orders.end - orders.start;
    served.received = (served.received + length) | 0;
    orders.copyTo(this.#chunk);
    socket.writeShort(this.#chunk, length);
    if (socket.bufferedBytes === 0) {
      this.#note(served);
      if (notifies) this.#send(Event.taken, served.number, NO_BYTES);
      return;
    }
    socket.write([NO_BYTES], () => {
      this.#note(served);
      if (notifies && this.#byNumber.has(served.number)) this.#send(Event.taken, served.number, NO_BYTES);
    });
  }

  #note({ socket, slot, received, number }: Served): void {
    if (this.#byNumber.has(number)) Atomics.store(this.#taken, slot, (received - socket.bufferedBytes) | 0);
  }
}
