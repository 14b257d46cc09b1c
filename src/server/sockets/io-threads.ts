// Client connections served by I/O threads (io-thread.ts). The engine thread accepts them and hands them over. Events
// and replies go through rings in shared memory.
//
// What must hold:
// - The engine thread never waits for an I/O thread: orders without room stay with their connection, in order.
// - At most WINDOW_BYTES of a connection are with its thread, so a client that does not read costs it no more.
// - One message wakes a sleeping thread for all orders of an event-loop turn.
import type { Worker } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { PackedBytes } from '../../base/held-bytes.ts';
import type { ClientEvents, ClientSocket, KernelQueues } from '../../base/interfaces/client-listener.ts';
import { KiB } from '../../base/limits.ts';
import { createRing, FRAME_BYTES_MAX, FrameReader, FrameWriter } from '../../platform/frame-ring.ts';
import { kernelQueuesOf } from '../../platform/socket-queues.ts';
import { WRITE_HIGH_WATER_BYTES, type ClientSocketsOptions, type Sockets } from './client-sockets.ts';
import { HandleSender, type SocketHandle } from './handle-pipe.ts';
import {
  BUDGET_AT,
  Event,
  KEEP_ALIVE_AT,
  nextConnectionNumber,
  Order,
  SLOTS,
  TAKEN_LENGTH,
  type SocketFacts,
  type IoThreadData,
} from './io-frames.ts';
import { ReadBuffer } from './read-buffer.ts';

/** Most output of a connection, in bytes, that its thread may have. */
const WINDOW_BYTES = 256 * 1024;
/** Size of the ring for events, and so the most input of a thread's connections that the engine thread has not seen. */
const EVENT_BYTES = 256 * 1024;
const ORDER_BYTES = 1024 * 1024;
const CHUNK_BYTES = FRAME_BYTES_MAX / 2;
/** Most frames handled before other work gets its turn. */
const FRAMES_A_TURN = 4096;
/** Most connections being handed over: each uses two descriptors meanwhile, and hundreds may arrive together. */
const HANDOVERS_MAX = 8;
const NO_BYTES = new Uint8Array(0);

export interface IoThreadsOptions {
  readonly count: number;
  /** Starts a thread that creates an IoThread from this data. */
  readonly start: (data: IoThreadData) => Worker;
}

export class IoThreads implements Sockets {
  readonly #threads: readonly Thread[];
  #keepAliveSeconds = 0;

  private constructor(threads: readonly Thread[], keepAliveSeconds: number) {
    this.#threads = threads;
    for (const [i, thread] of threads.entries()) {
      thread.number = i + 1;
      thread.budgetShare = 1 / threads.length;
    }
    this.keepAliveSeconds = keepAliveSeconds;
  }

  /** Resolves once all threads can take connections. */
  static async start(
    ways: ClientSocketsOptions,
    events: ClientEvents,
    { count, start }: IoThreadsOptions,
  ): Promise<IoThreads> {
    return new IoThreads(
      await Promise.all(Array.from({ length: count }, () => Thread.start(ways, events, start))),
      ways.keepAliveSeconds,
    );
  }

  get keepAliveSeconds(): number {
    return this.#keepAliveSeconds;
  }

  set keepAliveSeconds(seconds: number) {
    this.#keepAliveSeconds = seconds;
    for (const thread of this.#threads) thread.keepAlive(seconds);
  }

  get size(): number {
    return this.#threads.reduce((sum, thread) => sum + thread.size, 0);
  }

  /** Gives the connection to the thread that has the fewest. */
  take(handle: object, unixPath: string | undefined): void {
    this.#threads
      .reduce((least, thread) => (thread.size < least.size ? thread : least))
      .take(handle as SocketHandle, unixPath);
  }

  async close(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.close()));
  }
}

interface Shared {
  readonly events: SharedArrayBuffer;
  readonly orders: SharedArrayBuffer;
  readonly taken: SharedArrayBuffer;
}

/** I/O thread, as the engine thread sees it. */
class Thread {
  /** Number in CLIENT LIST and INFO, which IoThreads gives. */
  number = 0;
  /** Part of the connections' budget that is this thread's. */
  budgetShare = 1;
  readonly #ways: ClientSocketsOptions;
  readonly #client: ClientEvents;
  readonly #events: FrameReader;
  readonly #orders: FrameWriter;
  readonly #taken: Int32Array;
  readonly #worker: Worker;
  readonly #pipe: HandleSender;
  readonly #connections = new Map<number, ThreadSocket>();
  /** Sockets that the thread has yet to take; their handles are still open here too. */
  readonly #leaving = new Map<number, { readonly handle: SocketHandle; readonly slot: number }>();
  /** Functions that send the connections beyond HANDOVERS_MAX. */
  readonly #handovers: (() => void)[] = [];
  #lastNumber = 0;
  readonly #freeSlots: number[] = [];
  #usedSlots = 0;
  /** Sockets with orders that found no room in the ring. */
  readonly #waiting = new Set<ThreadSocket>();
  #wakes = false;
  readonly #read = new ReadBuffer();
  #whenEmpty: (() => void) | undefined;

  private constructor(
    ways: ClientSocketsOptions,
    client: ClientEvents,
    { events, orders, taken }: Shared,
    worker: Worker,
    pipe: HandleSender,
  ) {
    this.#ways = ways;
    this.#client = client;
    this.#events = new FrameReader(events);
    this.#orders = new FrameWriter(orders);
    this.#taken = new Int32Array(taken);
    this.#worker = worker;
    this.#pipe = pipe;
    worker.on('message', () => this.#turn());
    this.#turn();
  }

  static async start(
    ways: ClientSocketsOptions,
    client: ClientEvents,
    start: IoThreadsOptions['start'],
  ): Promise<Thread> {
    const shared = {
      events: createRing(EVENT_BYTES),
      orders: createRing(ORDER_BYTES),
      taken: new SharedArrayBuffer(4 * TAKEN_LENGTH),
    };
    let worker: Worker | undefined;
    const pipe = await HandleSender.open((handles) => {
      worker = start({ handles, ...shared, openFilesMax: ways.openFilesMax });
      // No other thread has these clients, so the process ends.
      worker.on('error', (error: Error) => {
        throw new Error(`an I/O thread died: ${error.message}`, { cause: error });
      });
    });
    return new Thread(ways, client, shared, must(worker), pipe);
  }

  get size(): number {
    return this.#connections.size + this.#leaving.size;
  }

  keepAlive(seconds: number): void {
    this.#taken[KEEP_ALIVE_AT] = seconds;
  }

  #shareBudget(): void {
    this.#taken[BUDGET_AT] = Math.min(0x7fff_ffff, (this.budgetShare * (this.#client.budgetBytes ?? Infinity)) / KiB);
  }

  take(handle: SocketHandle, unixPath: string | undefined): void {
    this.#shareBudget();
    const slot = this.#freeSlots.pop() ?? (this.#usedSlots < SLOTS ? this.#usedSlots++ : undefined);
    if (slot === undefined) {
      handle.close();
      this.#ways.trouble(`an I/O thread has reached its limit of ${SLOTS} connections`);
      return;
    }
    const isTaken = (number: number): boolean => this.#connections.has(number) || this.#leaving.has(number);
    this.#lastNumber = nextConnectionNumber(this.#lastNumber, isTaken);
    this.#leaving.set(this.#lastNumber, { handle, slot });
    const text = [this.#lastNumber, slot, ...(unixPath === undefined ? [] : [unixPath])].join(' ');
    if (this.#leaving.size > HANDOVERS_MAX) this.#handovers.push(() => this.#pipe.send(text, handle));
    else this.#pipe.send(text, handle);
  }

  async close(): Promise<void> {
    for (const connection of this.#connections.values()) connection.destroy();
    if (this.size > 0) await new Promise<void>((resolve) => (this.#whenEmpty = resolve));
    this.#pipe.close();
    await this.#worker.terminate();
  }

  // Events from the I/O thread.

  #turn(): void {
    const events = this.#events;
    for (let frames = 0; ; frames++) {
      if (frames === FRAMES_A_TURN) {
        setImmediate(() => this.#turn());
        break;
      }
      if (events.next()) {
        this.#happened();
        continue;
      }
      if (events.sleep()) break;
    }
    events.givesRoom();
    for (const connection of this.#waiting) {
      this.#waiting.delete(connection);
      connection.push();
      if (this.#waiting.has(connection)) break;
    }
  }

  #happened(): void {
    const events = this.#events;
    const { kind, connection: number } = events;
    const length = events.end - events.start;
    events.copyTo(this.#read.bytes);
    events.release();
    const connection = this.#connections.get(number);
    switch (kind) {
      case Event.data:
        if (connection?.closing === false) this.#client.data(connection, this.#read.first(length));
        return;
      case Event.dataAndPause:
        this.#shareBudget();
        if (connection?.closing === false) this.#client.data(connection, this.#read.first(length));
        if (connection?.closing === false && !connection.isPaused) connection.resume();
        return;
      case Event.connected:
        return this.#connected(number, JSON.parse(this.#text(length)) as SocketFacts);
      case Event.refused:
        this.#gone(this.#hasLeft(number));
        return this.#ways.trouble(
          'a connection was dropped: out of file descriptors. Raise ulimit -n or lower maxclients',
        );
      case Event.ended:
        if (connection?.closing === false) this.#client.ended(connection);
        return;
      case Event.taken:
        return connection?.taken();
      case Event.closed:
        return this.#closed(number, must(connection), this.#text(length));
      case Event.trouble:
        return this.#ways.trouble(this.#text(length));
    }
  }

  #text(length: number): string {
    return this.#read.bytes.toString('utf8', 0, length);
  }

  /** Closes our handle, once the thread has the connection or could not take it. Returns the slot. */
  #hasLeft(number: number): number {
    const { handle, slot } = must(this.#leaving.get(number));
    this.#leaving.delete(number);
    handle.close();
    this.#handovers.shift()?.();
    return slot;
  }

  #connected(number: number, facts: SocketFacts): void {
    const connection = new ThreadSocket(this, number, this.#hasLeft(number), this.#ways.nextId(), facts);
    this.#connections.set(number, connection);
    this.#client.connected(connection);
    if (this.#whenEmpty !== undefined) connection.destroy();
  }

  #closed(number: number, connection: ThreadSocket, reason: string): void {
    this.#connections.delete(number);
    this.#waiting.delete(connection);
    connection.closed();
    const [code = '', ...message] = reason.split(' ');
    this.#client.closed(
      connection,
      reason === '' ? undefined : Object.assign(new Error(message.join(' ')), code === '' ? {} : { code }),
    );
    this.#gone(connection.slot);
  }

  #gone(slot: number): void {
    this.#freeSlots.push(slot);
    if (this.size === 0) this.#whenEmpty?.();
  }

  // Orders to the I/O thread.

  /** Returns false if there is no room: the connection's `push` is called once there is. */
  order(connection: ThreadSocket, kind: number, bytes: Uint8Array, from: number, to: number): boolean {
    const orders = this.#orders;
    if (!orders.write(kind, connection.number, bytes, from, to)) {
      orders.askForRoom();
      if (!orders.write(kind, connection.number, bytes, from, to)) {
        this.#waiting.add(connection);
        this.#wakeSoon();
        return false;
      }
    }
    this.#wakeSoon();
    return true;
  }

  #wakeSoon(): void {
    if (this.#wakes) return;
    this.#wakes = true;
    // Wait for the end of the current callback, so that all its replies go out together.
    queueMicrotask(this.#wake);
  }

  readonly #wake = (): void => {
    this.#wakes = false;
    if (this.#orders.mustWake()) this.#worker.postMessage(0);
  };

  drained(connection: ThreadSocket): void {
    this.#client.drained(connection);
  }

  takenBytes(slot: number): number {
    return Atomics.load(this.#taken, slot);
  }
}

/** Output of a socket that waits to be handed to its I/O thread. */
interface QueuedOutput {
  readonly bytes: Uint8Array;
  from: number;
  readonly done: (() => void) | undefined;
}

class ThreadSocket implements ClientSocket {
  readonly number: number;
  readonly id: number;
  readonly slot: number;
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly fd: number;
  readonly isUnix: boolean;
  readonly isLoopback: boolean;
  readonly isTls = false;
  isClear: boolean;
  readonly ioThread: number;
  closing = false;
  isPaused = false;
  readonly #thread: Thread;
  #isClosed = false;
  /** Bytes given to the thread, modulo 2^32. Only the distance from `#taken` counts, and WINDOW_BYTES bounds that. */
  #sent = 0;
  /** Bytes of these that the kernel is known to have taken. */
  #taken = 0;
  #parts: QueuedOutput[] = [];
  /** Short writes behind `#parts`, which is then not empty. As parts, each would keep a buffer of its own. */
  #gathered: PackedBytes | undefined;
  #queuedBytes = 0;
  /** Number of writeAndNotify without an answer. */
  #asked = 0;
  /** True if `drained` must be called later. */
  #wasFull = false;
  /** Orders (Order) that the thread does not have yet. */
  #orders: number[] = [];
  /** Bytes of Order.encrypt. */
  #encryption: Uint8Array = NO_BYTES;

  constructor(
    thread: Thread,
    number: number,
    slot: number,
    id: number,
    { remoteAddr, localAddr, fd, isUnix, isLoopback }: SocketFacts,
  ) {
    this.#thread = thread;
    this.ioThread = thread.number;
    this.number = number;
    this.id = id;
    this.slot = slot;
    this.remoteAddr = remoteAddr;
    this.localAddr = localAddr;
    this.fd = fd;
    this.isUnix = isUnix;
    this.isClear = !isUnix;
    this.isLoopback = isLoopback;
  }

  get sendingBytes(): number {
    if (this.#isClosed || this.#taken === this.#sent) return 0;
    this.#taken = this.#thread.takenBytes(this.slot);
    return (this.#sent - this.#taken) >>> 0;
  }

  kernelQueues(): KernelQueues | undefined {
    return this.#isClosed ? undefined : kernelQueuesOf(this.fd);
  }

  get bufferedBytes(): number {
    return this.#queuedBytes + this.sendingBytes;
  }

  writeShort(bytes: Uint8Array, end: number): void {
    if (this.closing || end === 0) return;
    if (
      this.#parts.length === 0 &&
      end <= CHUNK_BYTES &&
      this.sendingBytes + end <= WRITE_HIGH_WATER_BYTES &&
      this.#thread.order(this, Order.write, bytes, 0, end)
    ) {
      this.#sent = (this.#sent + end) | 0;
      return;
    }
    if (this.#parts.length === 0)
      this.#queue({ bytes: Uint8Array.prototype.slice.call(bytes, 0, end), from: 0, done: undefined });
    else {
      (this.#gathered ??= new PackedBytes()).copy(bytes, end);
      this.#countQueued(end);
    }
    this.push();
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    if (this.closing || buffers.length === 0) {
      setImmediate(done);
      return;
    }
    buffers.forEach((bytes, i) => this.#queue({ bytes, from: 0, done: i === buffers.length - 1 ? done : undefined }));
    this.push();
  }

  #queue(part: QueuedOutput): void {
    this.#queueGathered();
    this.#parts.push(part);
    this.#countQueued(part.bytes.length);
  }

  #queueGathered(): void {
    if (this.#gathered === undefined) return;
    for (const bytes of this.#gathered.take()) this.#parts.push({ bytes, from: 0, done: undefined });
    this.#gathered = undefined;
  }

  #countQueued(bytes: number): void {
    this.#queuedBytes += bytes;
    if (this.bufferedBytes > WRITE_HIGH_WATER_BYTES) this.#wasFull = true;
  }

  /** Gives the thread what there is room for: orders in sequence, and `end` after all output. */
  push(): void {
    while (this.#orders.length > 0) {
      const order = this.#orders[0]!;
      const bytes = order === Order.encrypt ? this.#encryption : NO_BYTES;
      if ((order === Order.end && !this.#giveParts()) || !this.#thread.order(this, order, bytes, 0, bytes.length))
        return;
      this.#orders.shift();
    }
    this.#giveParts();
  }

  /** Returns true once no output is left. */
  #giveParts(): boolean {
    let given = 0;
    while (given < this.#parts.length && this.#give(this.#parts[given]!))
      if (++given === this.#parts.length) this.#queueGathered();
    for (const { done } of this.#parts.splice(0, given)) if (done !== undefined) setImmediate(done);
    return this.#parts.length === 0;
  }

  /** Returns true once the thread has the whole part. */
  #give(part: QueuedOutput): boolean {
    const { bytes } = part;
    while (part.from < bytes.length) {
      const to = Math.min(bytes.length, part.from + CHUNK_BYTES);
      if (this.sendingBytes > 0 && this.sendingBytes + to - part.from > WINDOW_BYTES) return false;
      const notifies = this.#wasFull;
      if (!this.#thread.order(this, notifies ? Order.writeAndNotify : Order.write, bytes, part.from, to)) return false;
      if (notifies) this.#asked++;
      this.#sent = (this.#sent + to - part.from) | 0;
      this.#queuedBytes -= to - part.from;
      part.from = to;
    }
    return true;
  }

  /** Notes that the kernel has taken all output up to a writeAndNotify. */
  taken(): void {
    this.#asked--;
    this.push();
    if (!this.#wasFull || this.#asked > 0) return;
    if (this.bufferedBytes > 0) {
      // Output sent since then was not marked: ask again.
      this.#asked++;
      this.#order(Order.writeAndNotify);
      return;
    }
    this.#wasFull = false;
    if (!this.closing) this.#thread.drained(this);
  }

  encrypt(key: Uint8Array, inputBytes: number): void {
    const count = Buffer.alloc(Float64Array.BYTES_PER_ELEMENT);
    count.writeDoubleLE(inputBytes);
    this.#encryption = Buffer.concat([count, key]);
    this.isClear = false;
    this.#order(Order.encrypt);
  }

  pause(): void {
    this.isPaused = true;
    this.#order(Order.pause);
  }

  resume(): void {
    this.isPaused = false;
    this.#order(Order.resume);
  }

  end(lingers = false): void {
    if (this.closing) return;
    this.closing = true;
    this.#order(lingers ? Order.linger : Order.end);
  }

  destroy(): void {
    this.closing = true;
    this.#drop();
    this.#orders = [];
    this.#order(Order.destroy);
  }

  #order(kind: number): void {
    if (this.#isClosed) return;
    this.#orders.push(kind);
    this.push();
  }

  closed(): void {
    this.closing = true;
    this.#isClosed = true;
    this.#drop();
  }

  #drop(): void {
    for (const { done } of this.#parts.splice(0)) if (done !== undefined) setImmediate(done);
    this.#gathered = undefined;
    this.#queuedBytes = 0;
  }
}
