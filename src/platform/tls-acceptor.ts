// TLS for connections of clients and other nodes: takes accepted sockets through the handshake, and passes on those
// that are admitted.
//
// What must hold:
// - Nothing is passed on before the handshake is done and a requested certificate accepted.
// - A handshake has a time limit. If there are too many, the oldest is dropped.
// - A new identity applies to later handshakes; open connections stay. Older session tickets are not accepted.
//
// Certificates are checked here: node:tls would end a connection without a reason, and accept a resumed session that
// has shown none.
import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import { TLS_HANDSHAKE_MS_MAX } from '../base/limits.ts';

/** Certificate of this node, and its demands on clients. */
export interface TlsIdentity {
  readonly options: TlsOptions;
  /** Value of tls-auth-clients. */
  readonly asksClients: 'yes' | 'no' | 'optional';
  readonly certificate: X509Certificate;
  /** Time at which the certificate, its authority or one between them expires, whichever is first. */
  readonly expiresMs: number;
}

export interface TlsAcceptorOptions {
  /** Directive that requests certificates; tls-cluster always does. */
  readonly directive: 'tls-auth-clients' | 'tls-cluster';
  readonly identity: () => TlsIdentity;
  /** Returns the limit of handshakes in progress. */
  readonly room: () => number;
  readonly admit: (socket: TLSSocket) => void;
  /** Tells a client why it is refused. The connection ends a moment later. */
  readonly refuse: (socket: TLSSocket, error: string) => void;
  /** Reports a problem to the log. */
  readonly trouble: (text: string) => void;
  readonly handshakeMsMax?: number;
}

/** Time that a refused client has to send a command and read the reason. */
const REFUSAL_MS_MAX = 1000;
const REFUSALS_MAX = 16;

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  /** Connections in their handshake, the oldest first, by addressesOf. */
  readonly #entering = new Map<string, Entering>();
  #identity: TlsIdentity | undefined;
  #server: Server | undefined;

  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
  }

  #asks({ asksClients }: TlsIdentity): TlsIdentity['asksClients'] {
    return this.#options.directive === 'tls-cluster' ? 'yes' : asksClients;
  }

  /**
   * Takes a newly accepted connection. Its server must not allow half-open ones, so that one which ends in the
   * handshake is closed.
   */
  take(socket: Socket): void {
    const { trouble, handshakeMsMax = TLS_HANDSHAKE_MS_MAX } = this.#options;
    const room = Math.max(1, this.#options.room());
    for (const oldest of this.#entering.keys()) {
      if (this.#entering.size < room) break;
      this.#drop(oldest);
    }
    const addresses = addressesOf(socket);
    const late = (): void => {
      trouble(`TLS: ${socket.remoteAddress} has not finished its handshake within ${handshakeMsMax} ms`);
      this.#drop(addresses);
    };
    socket.on('error', () => this.#drop(addresses));
    socket.on('close', () => this.#left(addresses, socket));
    this.#entering.set(addresses, { socket, timer: setTimeout(late, handshakeMsMax) });
    if (this.#options.directive === 'tls-cluster') this.#serverNow().emit('connection', socket);
    else socket.once('readable', () => this.#beginWithSmallBuffers(socket));
  }

  /**
   * Begins the handshake of a client whose first bytes have arrived. node:tls then sizes its buffers by those, and reads
   * about one record at a time. Otherwise each connection would keep 64 KiB for good, and decrypt as much when paused.
   */
  #beginWithSmallBuffers(socket: Socket): void {
    if (socket.destroyed || socket.readableLength === 0) socket.destroy();
    else this.#serverNow().emit('connection', socket);
  }

  /** Forgets this socket's handshake. Another one may have its addresses by now. */
  #left(addresses: string, socket?: Socket): void {
    const entering = this.#entering.get(addresses);
    if (entering === undefined || (socket !== undefined && entering.socket !== socket)) return;
    clearTimeout(entering.timer);
    this.#entering.delete(addresses);
  }

  #drop(addresses: string): void {
    const entering = this.#entering.get(addresses);
    this.#left(addresses);
    entering?.socket.destroy();
  }

  #serverNow(): Server {
    const identity = this.#options.identity();
    if (this.#server !== undefined && identity === this.#identity) return this.#server;
    const server = createServer({
      ...identity.options,
      requestCert: this.#asks(identity) !== 'no',
      rejectUnauthorized: false,
    });
    server.on('secureConnection', (socket) => this.#secured(socket, identity));
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      // Health checks of load balancers connect and send nothing.
      if (error.code !== 'ECONNRESET')
        this.#options.trouble(`TLS: the handshake of ${socket.remoteAddress} failed: ${reasonOf(error)}`);
      socket.destroy();
    });
    this.#identity = identity;
    this.#server = server;
    return server;
  }

  #secured(socket: TLSSocket, identity: TlsIdentity): void {
    const addresses = addressesOf(socket);
    // The connection was dropped in the same turn.
    if (!this.#entering.has(addresses)) {
      socket.destroy();
      return;
    }
    const error = this.#certificateError(socket, identity);
    if (error === undefined) {
      this.#left(addresses);
      this.#options.admit(socket);
      return;
    }
    this.#options.trouble(`TLS: ${socket.remoteAddress} is rejected: ${error}`);
    const entering = this.#entering.get(addresses)!;
    clearTimeout(entering.timer);
    entering.timer = setTimeout(() => this.#drop(addresses), REFUSAL_MS_MAX);
    socket.on('error', () => this.#drop(addresses));
    this.#options.refuse(socket, error);
  }

  /** Returns why the client's certificate is not accepted. */
  #certificateError(socket: TLSSocket, identity: TlsIdentity): string | undefined {
    const asks = this.#asks(identity);
    if (asks === 'no') return undefined;
    const shown = socket.getPeerX509Certificate();
    if (shown === undefined)
      return asks === 'yes' ? `this port requires a client certificate (${this.#options.directive})` : undefined;
    // This node's own processes show its certificate, which may be valid for servers only.
    if (socket.authorized || shown.raw.equals(identity.certificate.raw)) return undefined;
    return `the client certificate is not accepted: ${String(socket.authorizationError)}`;
  }

  close(): void {
    for (const addresses of [...this.#entering.keys()]) this.#drop(addresses);
  }
}

/**
 * Sends the reason as the reply to each command: client libraries ignore unrequested data, and the result of their own
 * first command.
 */
export function refuseInReplies(socket: TLSSocket, error: string): void {
  let left = REFUSALS_MAX;
  socket.on('data', (chunk: Buffer) => {
    const commands = Math.min(left, chunk.toString('latin1').match(/^\*\d/gm)?.length ?? 1);
    left -= commands;
    if (socket.writable) socket.write(`-DENIED ${error}\r\n`.repeat(commands));
    if (left === 0) socket.end();
  });
}

interface Entering {
  readonly socket: Socket;
  timer: NodeJS.Timeout;
}

const addressesOf = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`;

/** Returns OpenSSL's reason, such as "wrong version number". */
function reasonOf(error: NodeJS.ErrnoException): string {
  const { reason } = error as { reason?: string };
  return reason ?? error.message;
}
