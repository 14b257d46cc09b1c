// Listening sockets for clients, over node:net. Accepted connections are served by client-sockets.ts or
// io-threads.ts.
//
// net.Server can neither set `onread` nor give a connection to another thread. So this file replaces the accept
// callback of its internal handle, and passes on the connection's handle. If that handle looks unfamiliar, it uses
// 'data' events.
//
// This thread always serves TLS connections, even if I/O threads serve the others.
import { chmod, unlink } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import type { Server } from 'node:net';
import { createServer } from 'node:net';
import { getSystemErrorName } from 'node:util';
import { errorText, OperationalError } from '../../base/errors.ts';
import { DESCRIPTORS_KEPT } from '../../base/limits.ts';
import type { ClientEvents, ClientListener, ClientListenerOptions } from '../../base/interfaces/client-listener.ts';
import { bindAddress, isMissingAddress } from '../../platform/bind-address.ts';
import { openFilesMax } from '../../platform/open-files.ts';
import { refuseInReplies, TlsAcceptor, type TlsIdentity } from '../../platform/tls-acceptor.ts';
import { ClientSockets, WRITE_HIGH_WATER_BYTES, type ClientSocketsOptions, type Sockets } from './client-sockets.ts';
import { noThreadsHere } from './handle-pipe.ts';
import { IoThreads, type IoThreadsOptions } from './io-threads.ts';

/** Shortest interval between reports of trouble: a full file table would fill the log. */
const TROUBLE_INTERVAL_MS = 1000;
const REBIND_MS = 1000;
/** Part of Node's internal server handle. */
interface ServerHandle {
  onconnection: (this: unknown, error: number, handle: object | undefined) => void;
}

class NodeClientListener implements ClientListener {
  readonly #options: ClientListenerOptions;
  readonly #events: ClientEvents;
  readonly #ways: Ways;
  readonly #connectionOptions: ClientSocketsOptions;
  readonly #connections: ClientSockets;
  #threads: IoThreads | undefined;
  #servers: Server[] = [];
  #unixServer: Server | undefined;
  #isListening = false;
  #wantsPorts = true;
  /** Last change of the TCP ports. Each waits for the one before it. */
  #portChange = Promise.resolve();
  #port: number | undefined;
  #tlsPort: number | undefined;
  readonly #acceptor: TlsAcceptor | undefined;
  #troubles = 0;
  #troubleTimer: NodeJS.Timeout | undefined;

  constructor(options: ClientListenerOptions, events: ClientEvents, ways: Ways) {
    this.#options = options;
    this.#events = events;
    this.#ways = ways;
    let lastId = 0;
    const { keepAliveSeconds, nextId = (): number => ++lastId } = options;
    this.#connectionOptions = {
      keepAliveSeconds,
      nextId,
      openFilesMax: openFilesMax(),
      trouble: (text) => this.#trouble(text),
    };
    this.#connections = new ClientSockets(this.#connectionOptions, events);
    if (ways.tls === undefined) return;
    const { identity, handshakeMsMax } = ways.tls;
    this.#acceptor = new TlsAcceptor({
      directive: 'tls-auth-clients',
      identity,
      ...(handshakeMsMax === undefined ? {} : { handshakeMsMax }),
      // Handshakes must not use descriptors that clients, the log or peers need.
      room: () => this.#connectionOptions.openFilesMax - DESCRIPTORS_KEPT - this.connections,
      admit: (socket) => {
        // Clients may end their side and still read their replies, as on the other ports.
        socket.allowHalfOpen = true;
        this.#connections.admit(socket, undefined);
      },
      refuse: refuseInReplies,
      trouble: (text) => this.#trouble(text),
    });
  }

  get #taker(): Sockets {
    return this.#threads ?? this.#connections;
  }

  get keepAliveSeconds(): number {
    return this.#taker.keepAliveSeconds;
  }

  set keepAliveSeconds(seconds: number) {
    this.#taker.keepAliveSeconds = seconds;
    this.#connections.keepAliveSeconds = seconds;
  }

  get port(): number | undefined {
    return this.#port;
  }

  get tlsPort(): number | undefined {
    return this.#tlsPort;
  }

  get connections(): number {
    return this.#connections.size + (this.#threads?.size ?? 0);
  }

  async check(): Promise<void> {
    await this.#bindAll();
    await this.stopAccepting();
  }

  async listen(): Promise<void> {
    const { ioThreads } = this.#ways;
    if (ioThreads.count > 0)
      this.#threads = await IoThreads.start(
        { ...this.#connectionOptions, keepAliveSeconds: this.keepAliveSeconds },
        this.#events,
        ioThreads,
      );
    await this.#bindAll();
    this.#isListening = true;
    if (!this.#wantsPorts) this.#closePorts();
  }

  setPortsOpen(areOpen: boolean): void {
    this.#wantsPorts = areOpen;
    this.#portChange = this.#portChange.then(() => this.#adjustPorts());
  }

  async #adjustPorts(): Promise<void> {
    if (!this.#isListening) return;
    if (this.#wantsPorts && this.#servers.length === 0)
      try {
        await this.#bindPorts(this.#port, this.#tlsPort);
      } catch (thrown) {
        // Another socket may have taken a port meanwhile.
        this.#closePorts();
        this.#trouble(errorText(thrown));
        setTimeout(() => this.setPortsOpen(this.#wantsPorts), REBIND_MS).unref();
      }
    if (!this.#accepts) this.#closePorts();
  }

  get #accepts(): boolean {
    return this.#isListening && this.#wantsPorts;
  }

  #closePorts(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }

  async #bindPorts(port: number | undefined, tlsPort: number | undefined): Promise<void> {
    if (port !== undefined) this.#port = await this.#bindPort(port);
    if (tlsPort !== undefined) this.#tlsPort = await this.#bindPort(tlsPort, this.#acceptor);
    for (const other of this.#options.morePorts ?? [])
      await this.#bindPort(other, port === undefined ? this.#acceptor : undefined);
  }

  async #bindAll(): Promise<void> {
    const { port, unixSocket } = this.#options;
    try {
      await this.#bindPorts(port, this.#ways.tls?.port);
      if (unixSocket !== undefined) await this.#bindUnix(unixSocket);
    } catch (thrown) {
      await this.close();
      throw thrown;
    }
  }

  /** Listens at all addresses, and returns the port: for 0 a free one, the same for all. */
  async #bindPort(port: number, acceptor?: TlsAcceptor): Promise<number | undefined> {
    const { bind } = this.#options;
    let bound: number | undefined;
    for (const entry of bind) bound = (await this.#bindAddress(entry, bound ?? port, acceptor)) ?? bound;
    if (bind.length > 0 && bound === undefined)
      throw new OperationalError('LISTEN', `none of the addresses ${bind.join(' ')} can be bound; check bind and port`);
    return bound;
  }

  async #bindAddress(entry: string, port: number, acceptor: TlsAcceptor | undefined): Promise<number | undefined> {
    const { host, shown: address, isOptional } = bindAddress(entry);
    try {
      const server = await this.#open(
        { host, port, backlog: this.#options.backlog, ipv6Only: true },
        undefined,
        acceptor,
      );
      return (server.address() as AddressInfo).port;
    } catch (thrown) {
      const error = thrown as NodeJS.ErrnoException;
      if (
        (isOptional && isMissingAddress(error)) ||
        error.code === 'EAFNOSUPPORT' ||
        error.code === 'EPROTONOSUPPORT'
      ) {
        this.#events.trouble(`address ${address} port ${port} is not available and is skipped: ${error.message}`);
        return undefined;
      }
      throw new OperationalError('LISTEN', `cannot listen on ${address} port ${port}: ${error.message}`, {
        cause: thrown,
      });
    }
  }

  async #bindUnix(path: string): Promise<void> {
    try {
      // A crash may have left the socket file behind. Redis replaces it too.
      await unlink(path).catch(() => undefined);
      await this.#open({ path, backlog: this.#options.backlog }, path);
      if (this.#options.unixSocketPermissions !== undefined) await chmod(path, this.#options.unixSocketPermissions);
    } catch (thrown) {
      const text = (thrown as Error).message;
      throw new OperationalError('LISTEN', `cannot listen on unix socket ${path}: ${text}`, { cause: thrown });
    }
  }

  async #open(where: object, unixPath: string | undefined, acceptor?: TlsAcceptor): Promise<Server> {
    const server = createServer({ allowHalfOpen: acceptor === undefined, highWaterMark: WRITE_HIGH_WATER_BYTES });
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(where, () => {
        server.off('error', reject);
        server.on('error', (error) => this.#trouble(error.message));
        server.on('connection', () => this.#ways.accepted());
        if (acceptor === undefined) this.#takeConnections(server, unixPath);
        else server.on('connection', (socket) => acceptor.take(socket));
        resolve();
      });
    });
    if (unixPath === undefined) this.#servers.push(server);
    else this.#unixServer = server;
    return server;
  }

  #takeConnections(server: Server, unixPath: string | undefined): void {
    const handle = (server as unknown as { _handle?: Partial<ServerHandle> | null })._handle;
    if (!this.#ways.takesHandles || typeof handle?.onconnection !== 'function') {
      if (this.#threads !== undefined) throw noThreadsHere();
      server.on('connection', (socket) => this.#connections.admit(socket, unixPath));
      return;
    }
    handle.onconnection = (error, client): void => {
      if (error !== 0 || client === undefined) this.#trouble(`accept: ${getSystemErrorName(error)}`);
      else this.#taker.take(client, unixPath);
      this.#ways.accepted();
    };
  }

  #trouble(text: string): void {
    this.#troubles++;
    if (this.#troubleTimer !== undefined) return;
    this.#events.trouble(`client listener: ${text}`);
    this.#troubles = 0;
    this.#troubleTimer = setTimeout(() => {
      this.#troubleTimer = undefined;
      if (this.#troubles > 0) this.#trouble(`${text} (${this.#troubles} times)`);
    }, TROUBLE_INTERVAL_MS);
    this.#troubleTimer.unref();
  }

  async stopAccepting(): Promise<void> {
    clearTimeout(this.#troubleTimer);
    this.#isListening = false;
    this.#closePorts();
    this.#unixServer?.close();
    this.#unixServer = undefined;
    // Don't await the servers' 'close' event, which waits for connections; handles close within a turn of the event
    // loop.
    await new Promise<void>((resolve) => setImmediate(resolve));
  }

  async close(): Promise<void> {
    await this.stopAccepting();
    this.#acceptor?.close();
    await Promise.all([this.#connections.close(), this.#threads?.close()]);
  }
}

export interface ListenerWays {
  /** True if connections are taken by internal handles. The default suits the platform. */
  readonly takesHandles?: boolean;
  /** Threads that own the connections; count 0: this one does. */
  readonly ioThreads?: IoThreadsOptions;
  readonly tls?: TlsWay;
  /** Called when a connection has been accepted. More may be waiting. */
  readonly accepted?: () => void;
}

export interface TlsWay {
  /** TCP port; 0: any free one. */
  readonly port: number;
  /** Returns the current identity; called for each handshake. */
  readonly identity: () => TlsIdentity;
  readonly handshakeMsMax?: number;
}

type Ways = Required<Omit<ListenerWays, 'tls'>> & Pick<ListenerWays, 'tls'>;

const NO_THREADS: IoThreadsOptions = {
  count: 0,
  start: () => {
    throw new Error('there are no I/O threads');
  },
};

export function createClientListener(
  options: ClientListenerOptions,
  events: ClientEvents,
  ways: ListenerWays = {},
): ClientListener {
  return new NodeClientListener(options, events, {
    takesHandles: process.platform !== 'win32',
    ioThreads: NO_THREADS,
    accepted: () => undefined,
    ...ways,
  });
}
