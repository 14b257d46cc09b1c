// Client connections over node:net: owns the accepted sockets, and one buffer that all of them read into.
//
// net.Socket's `onread` option reads into that buffer, and libuv calls back at once, so it is never used twice at a
// time (except on Windows). Measured against 'data' events: half the user CPU per read, a fifth less CPU in total.
//
// A connection that is held back keeps its last read, so reads get shorter as connections get more. The *eager* ones,
// whose last read was full, divide the budget among themselves alone: idle connections do not slow a bulk load.
//
// `writeShort` writes directly to the descriptor if the stream is empty. Nearly always the kernel takes everything; the
// rest goes through the stream. Measured against the stream alone, at one GET per write: a quarter less user CPU.
import { type BoundSocket, Socket } from 'node:net';
import { PackedBytes } from '../../base/held-bytes.ts';
import { DESCRIPTORS_KEPT, KiB } from '../../base/limits.ts';
import { allowanceBytesOf } from '../../base/memory-needs.ts';
import {
  type ClientEvents,
  type ClientSocket,
  type KernelQueues,
  UNKNOWN_ADDRESS,
} from '../../base/interfaces/client-listener.ts';
import { descriptorOf, isEncrypted, resetOf, sendingBytesOf, writeDirectly } from '../../platform/direct-write.ts';
import { kernelQueuesOf } from '../../platform/socket-queues.ts';
import { acceptByKey } from '../../platform/tls-by-key.ts';
import { ReadBuffer } from './read-buffer.ts';

/** Buffered bytes above which `drained` follows. */
export const WRITE_HIGH_WATER_BYTES = 64 * KiB;
const KEEP_ALIVE_PROBES = 3;
/**
 * Number of last descriptors at which a warning is logged, since the lowest free number is given out first. With none
 * left, libuv accepts connections and closes them at once, without an event.
 */
const DESCRIPTORS_SPARE = 8;
/**
 * Number of last descriptors at which connections that we end are closed without waiting for the kernel: otherwise
 * hundreds of refused ones could leave none for the log.
 */
const DESCRIPTORS_SCARCE = DESCRIPTORS_KEPT / 2;
/** Time for a client to read its last reply. Pools notice the close of an idle connection only when they next use it. */
const LINGER_MS = 500;
const OK = Buffer.from('+OK\r\n');

class NetSocket implements ClientSocket {
  readonly id: number;
  readonly remoteAddr: string;
  readonly localAddr: string;
  readonly fd: number;
  readonly isUnix: boolean;
  readonly isLoopback: boolean;
  readonly isTls: boolean;
  isClear: boolean;
  /** First error of the connection. */
  failure: Error | undefined;
  /** Most bytes that the next read takes into the shared buffer. */
  readBytes = 0;
  /** True if the last read has taken `readBytes`, so that the client has probably sent more. */
  isEager = false;
  #socket: Socket;
  readonly #events: ClientEvents;
  /** True if short writes may go to the descriptor. */
  #isDirect: boolean;
  #closing = false;
  /** True if the stream may have buffered output. */
  #streaming = false;
  readonly #endsAtOnce: boolean;
  /**
   * Short writes that wait for the stream's `drain`. In the stream each would keep a buffer of its own, many times the
   * size of a small message.
   */
  #gathered: PackedBytes | undefined;

  /** `scarceFrom`: lowest descriptor to free at once when its connection ends. */
  constructor(socket: Socket, id: number, unixPath: string | undefined, scarceFrom: number, events: ClientEvents) {
    this.#socket = socket;
    this.#events = events;
    this.id = id;
    this.isUnix = unixPath !== undefined;
    this.remoteAddr = this.isUnix ? `${unixPath}:0` : formatAddress(socket.remoteAddress, socket.remotePort);
    this.localAddr = this.isUnix ? `${unixPath}:0` : formatAddress(socket.localAddress, socket.localPort);
    this.isLoopback = this.isUnix || isLoopbackAddress(socket.remoteAddress ?? '');
    this.isTls = isEncrypted(socket);
    this.fd = descriptorOf(socket);
    this.#endsAtOnce = this.fd >= scarceFrom;
    this.isClear = !this.isTls && !this.isUnix;
    this.#isDirect = this.fd >= 0 && !this.isTls;
    this.#watch();
  }

  #watch(): void {
    this.#socket.on('error', (error) => (this.failure ??= error));
    this.#socket.on('end', () => {
      if (!this.closing) this.#events.ended(this);
    });
    this.#socket.on('drain', () => {
      if (!this.closing && this.#release()) this.#events.drained(this);
    });
  }

  /** Reads a socket that has its own buffers. */
  readChunks(): void {
    stopReadingAhead(this.#socket);
    this.#socket.on('data', (chunk: Buffer) => {
      if (!this.closing) this.#events.data(this, chunk);
    });
  }

  encrypt(key: Uint8Array, inputBytes: number): void {
    if (this.closing || this.#socket.bytesRead !== inputBytes) return this.destroy();
    this.writeShort(OK, OK.length);
    this.isClear = this.#isDirect = false;
    // The first socket closes with the second, so its `close` event still ends the connection.
    acceptByKey(this.#socket, key, (secured) => {
      secured.allowHalfOpen = true;
      this.#socket = secured;
      this.#watch();
      this.readChunks();
    });
  }

  get bufferedBytes(): number {
    return this.#streaming ? this.#socket.writableLength + (this.#gathered?.length ?? 0) : 0;
  }

  get sendingBytes(): number {
    return sendingBytesOf(this.#socket);
  }

  get hasSentAll(): boolean {
    return this.#socket.writableLength === 0;
  }

  kernelQueues(): KernelQueues | undefined {
    return this.#socket.destroyed ? undefined : kernelQueuesOf(this.fd);
  }

  get closing(): boolean {
    return this.#closing || this.#socket.destroyed;
  }

  writeShort(bytes: Uint8Array, end: number): void {
    if (this.closing || end === 0) return;
    if (this.#gathered !== undefined) return this.#gathered.copy(bytes, end);
    const taken = this.#mayBypass(end) ? writeDirectly(this.fd, bytes, end) : 0;
    if (taken === end) return;
    this.#streaming = true;
    this.#socket.write(Uint8Array.prototype.slice.call(bytes, taken, end));
    if (this.#socket.writableNeedDrain) this.#gathered = new PackedBytes();
  }

  /** Gives the stream the gathered writes. Returns true if it takes more. */
  #release(): boolean {
    const blocks = this.#gathered?.take() ?? [];
    this.#gathered = undefined;
    for (const block of blocks) this.#socket.write(block);
    return !this.#socket.writableNeedDrain;
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    if (this.closing || buffers.length === 0) {
      setImmediate(done);
      return;
    }
    const socket = this.#socket;
    this.#streaming = true;
    socket.cork();
    if (this.#gathered !== undefined) this.#release();
    for (let i = 0; i < buffers.length - 1; i++) socket.write(buffers[i]!);
    socket.write(buffers[buffers.length - 1]!, done);
    socket.uncork();
  }

  /** Returns true if the stream is empty, and these bytes are too few for a `drained`. */
  #mayBypass(bytes: number): boolean {
    if (!this.#isDirect || bytes >= WRITE_HIGH_WATER_BYTES) return false;
    if (!this.#streaming) return true;
    this.#streaming = this.#socket.writableLength > 0;
    return !this.#streaming;
  }

  pause(): void {
    if (!this.#socket.destroyed) this.#socket.pause();
  }

  resume(): void {
    if (!this.#socket.destroyed) this.#socket.resume();
  }

  end(lingers = false): void {
    if (this.closing) return;
    this.#closing = true;
    // Nothing reads the socket after the end of its input, so only a write can show that the peer has reset it since.
    // On a Unix socket that write would also fail if the peer has read everything, and has closed in order.
    const reset = this.#socket.readableEnded && !this.isUnix ? resetOf(this.fd) : undefined;
    if (reset !== undefined || (this.#endsAtOnce && this.bufferedBytes === 0)) {
      this.#socket.destroy(reset);
      return;
    }
    this.#release();
    // Closing a paused socket with unread bytes would reset the connection, and could lose the last reply.
    this.#socket.resume();
    if (lingers) this.#socket.end(() => setTimeout(() => this.#socket.destroy(), LINGER_MS).unref());
    else this.#socket.destroySoon();
  }

  destroy(): void {
    this.#closing = true;
    this.#socket.destroy();
  }
}

/** Owner of accepted connections: this thread, or I/O threads (io-threads.ts). */
export interface Sockets {
  /** Seconds of tcp-keepalive for new connections; 0: off. */
  keepAliveSeconds: number;
  readonly size: number;
  /** Takes a connection by its Node.js handle. `unixPath`: path of its Unix socket. */
  take(handle: object, unixPath: string | undefined): void;
  /** Destroys all connections; resolves when they are closed. */
  close(): Promise<void>;
}

export interface ClientSocketsOptions {
  readonly keepAliveSeconds: number;
  readonly openFilesMax: number;
  readonly nextId: () => number;
  /** Reports a problem to the log. */
  readonly trouble: (text: string) => void;
}

export class ClientSockets implements Sockets {
  keepAliveSeconds: number;
  readonly #options: ClientSocketsOptions;
  readonly #events: ClientEvents;
  readonly #shared = new ReadBuffer();
  readonly #sockets = new Set<Socket>();
  #eagerCount = 0;
  #whenEmpty: (() => void)[] = [];

  constructor(options: ClientSocketsOptions, events: ClientEvents) {
    this.#options = options;
    this.#events = events;
    this.keepAliveSeconds = options.keepAliveSeconds;
  }

  get size(): number {
    return this.#sockets.size;
  }

  take(handle: object, unixPath: string | undefined): void {
    const shared = this.#shared;
    const firstBytes = allowanceBytesOf(this.#events.budgetBytes ?? Infinity, this.#sockets.size + 1);
    let nextBuffer: Uint8Array | undefined = shared.first(firstBytes);
    const socketOptions = {
      // Node.js takes the handle of an accepted connection here too, though its types name only a bound socket.
      handle: handle as BoundSocket,
      allowHalfOpen: true,
      readable: true,
      writable: true,
      writableHighWaterMark: WRITE_HIGH_WATER_BYTES,
      onread: {
        // Node.js asks at the start and after each read, and keeps the buffer that it has if it gets none.
        buffer: () => nextBuffer!,
        callback: (bytes: number): boolean => {
          nextBuffer = this.#resizeReads(connection, bytes);
          if (!connection.closing) this.#events.data(connection, shared.first(bytes));
          return true;
        },
      },
    };
    const socket = new Socket(socketOptions);
    const connection = this.#add(socket, unixPath);
    connection.readBytes = firstBytes;
  }

  /** Returns the buffer for the connection's next read, if it needs another one than for this read of `bytes`. */
  #resizeReads(connection: NetSocket, bytes: number): Uint8Array | undefined {
    const isEager = bytes === connection.readBytes;
    this.#eagerCount += Number(isEager) - Number(connection.isEager);
    connection.isEager = isEager;
    const sharers = isEager ? this.#eagerCount : this.#sockets.size;
    const readBytes = allowanceBytesOf(this.#events.budgetBytes ?? Infinity, sharers);
    if (readBytes === connection.readBytes) return undefined;
    connection.readBytes = readBytes;
    return this.#shared.first(readBytes);
  }

  /** Takes a connection as a socket, which reads into its own buffers. */
  admit(socket: Socket, unixPath: string | undefined): void {
    this.#add(socket, unixPath).readChunks();
  }

  #add(socket: Socket, unixPath: string | undefined): NetSocket {
    const { nextId, openFilesMax, trouble } = this.#options;
    const connection = new NetSocket(socket, nextId(), unixPath, openFilesMax - DESCRIPTORS_SCARCE, this.#events);
    if (!connection.isUnix) {
      socket.setNoDelay(true);
      if (this.keepAliveSeconds > 0) keepAlive(socket, this.keepAliveSeconds);
    }
    if (connection.fd >= openFilesMax - DESCRIPTORS_SPARE) {
      trouble(
        `out of file descriptors at ${this.#sockets.size + 1} connections; further ones are dropped. Raise ` +
          'ulimit -n or lower maxclients',
      );
    }
    socket.on('close', () => {
      this.#sockets.delete(socket);
      if (connection.isEager) this.#eagerCount--;
      this.#events.closed(connection, connection.failure);
      if (this.#sockets.size === 0) for (const resolve of this.#whenEmpty.splice(0)) resolve();
    });
    this.#sockets.add(socket);
    this.#events.connected(connection);
    return connection;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    if (this.#sockets.size > 0) await new Promise<void>((resolve) => this.#whenEmpty.push(resolve));
  }
}

/** Makes a paused stream stop after one more read. By default it reads on until it has 64 KiB. */
function stopReadingAhead(socket: Socket): void {
  // The option of that name would also set the mark for writes, and node:tls does not pass it on.
  (socket as unknown as { _readableState: { highWaterMark: number } })._readableState.highWaterMark = 0;
}

/** Sets keep-alive as Redis does: three probes after the silence, a third of it apart. */
function keepAlive(socket: Socket, seconds: number): void {
  socket.setKeepAlive(
    true,
    seconds * 1000,
    Math.max(1, Math.floor(seconds / KEEP_ALIVE_PROBES)) * 1000,
    KEEP_ALIVE_PROBES,
  );
}

function formatAddress(address: string | undefined, port: number | undefined): string {
  if (address === undefined) return UNKNOWN_ADDRESS;
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

function isLoopbackAddress(address: string): boolean {
  return address === '::1' || address.startsWith('127.') || address.startsWith('::ffff:127.');
}
