// TCP transport between nodes, for a list of addresses. Each node dials every other and sends only on the connection
// that it dialed (peer-link.ts); it receives on those that it accepted (inbound-connection.ts). Bytes:
// peer-handshake.ts, then frames (peer-frame.ts) within records (peer-wire.ts).
//
// What must hold:
// - Before its handshake a connection costs about a KiB and a few seconds, and there are at most PENDING_MAX of them.
// - No message is delivered from a peer that has not proved the cluster secret and been admitted, by both sides.
// - Each peer has one accepted connection, the newest; both connections of a pair are with the same incarnation.
// - Invalid bytes end at most the connection that they came on.
// - An observer's connection carries only its requests and their answers, and never counts as a peer's.
//
// `connected` and `disconnected` report the outgoing connection to a peer; its messages may arrive a little before the
// first and after the second.
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { assert } from '../../base/assert.ts';
import type { ClusterSecrets } from '../../base/cluster-secrets.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Inquiry, InquiryAnswer } from '../../base/inquiry.ts';
import type { Entropy } from '../../base/interfaces/entropy.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { FeedAnswer, ObserverEvents, ObserverTransport } from '../../base/interfaces/observers.ts';
import type { ChunkAnswer } from '../../base/interfaces/snapshot-chunks.ts';
import type { PeerAddress, PeerIdentity, Transport, TransportEvents } from '../../base/interfaces/transport.ts';
import { INFLIGHT_BYTES_MAX } from '../../base/limits.ts';
import { STOPPING } from '../../base/refusals/handshake.ts';
import { LogLimiter } from '../../platform/logger.ts';
import { TlsAcceptor } from '../../platform/tls-acceptor.ts';
import { InboundConnection } from './inbound-connection.ts';
import { answerInquiry } from './inquiries.ts';
import { ObserverBook, type Weaknesses } from './observer-book.ts';
import type { PeerTls } from './peer-dial.ts';
import { peerMessageError } from './peer-frame.ts';
import { CLUSTER_ID_BYTES_MAX, type HandshakeOptions, type HandshakeSelf } from './peer-handshake.ts';
import { PeerLink, type LinkHost, type LinkTimings } from './peer-link.ts';

/** Number of accepted connections that may be in their handshake; one more drops the oldest. */
export const PENDING_MAX = 64;
const QUEUE_BYTES_MAX = 2 * INFLIGHT_BYTES_MAX;
const SECRET_CHARS_MIN = 16;
/** Interval between reports of a fault that only an operator can fix; a rotated log then has it again. */
const ONCE_MS = 86_400_000;

const TIMINGS_DEFAULT: LinkTimings = {
  idleTimeoutMs: 3000,
  handshakeTimeoutMs: 5000,
  backoffMinMs: 50,
  backoffMaxMs: 1000,
};

/** Returns timings that give a peer three election timeouts, so that a slow one does not lose its connections first. */
export function timingsFor(electionMs: number): Partial<LinkTimings> {
  const patience = Math.ceil((3 * electionMs) / TIMINGS_DEFAULT.idleTimeoutMs);
  return { patience, handshakeTimeoutMs: patience * TIMINGS_DEFAULT.handshakeTimeoutMs };
}

export interface TcpPeersOptions {
  readonly nodeId: number;
  readonly name: string;
  /** Id of the cluster; empty while it is not known yet. */
  readonly clusterId: string;
  readonly incarnation: string;
  readonly rejoining: boolean;
  /** Newest machine version that this build runs. */
  readonly machineVersion: number;
  readonly holdsVersion?: boolean;
  readonly secrets: ClusterSecrets;
  /** Every node of the cluster as known at the start; may include this one. */
  readonly peers: ReadonlyMap<number, PeerAddress>;
  readonly listenHost?: string;
  readonly listenPort: number;
  readonly timings?: Partial<LinkTimings>;
  /** TLS between nodes; undefined: none. */
  readonly tls?: PeerTls | undefined;
  /** Answers inquiries; undefined: there is no answer now. */
  readonly answer?: (inquiry: Inquiry) => InquiryAnswer | undefined;
  readonly entropy: Entropy;
  readonly logger: Logger;
}

/** Returns a warning for the operator about this secret, or undefined. Throws if the port would be open to anybody. */
export function clusterSecretWarning(secret: string, listenHost: string): string | undefined {
  const loopback = listenHost === 'localhost' || listenHost === '::1' || /^127\.\d+\.\d+\.\d+$/.test(listenHost);
  if (secret === '') {
    if (loopback) return 'no cluster-secret is set: any process on this machine can act as a node of the cluster';
    throw new OperationalError(
      'CONFIG',
      `the peer port would listen on ${listenHost} but no cluster-secret is set: set the same long random ` +
        'cluster-secret on every node, or listen on 127.0.0.1',
    );
  }
  if (!loopback && secret.length < SECRET_CHARS_MIN) {
    return `cluster-secret is shorter than ${SECRET_CHARS_MIN} characters: it can be guessed from a recorded handshake`;
  }
  return undefined;
}

export class TcpPeers implements Transport, ObserverTransport {
  /** Warning that the caller must log, once. */
  readonly warning: string | undefined;

  readonly #options: TcpPeersOptions;
  readonly #timings: LinkTimings;
  readonly #listenHost: string;
  readonly #limiter = new LogLimiter(10_000, 256, () => performance.now());
  readonly #onceLimiter = new LogLimiter(ONCE_MS, 256, () => performance.now());
  readonly #links = new Map<number, PeerLink>();
  /** Accepted connections in their handshake, oldest first. */
  readonly #pending = new Set<InboundConnection>();
  /** Accepted and open connections, by node id. */
  readonly #inbound = new Map<number, InboundConnection>();
  readonly #observers: ObserverBook;
  readonly #server: Server;
  readonly #acceptor: TlsAcceptor | undefined;
  #self: HandshakeSelf;
  #isCorked = false;
  #events: TransportEvents | undefined;

  constructor(options: TcpPeersOptions) {
    assert(options.nodeId >= 1, 'a node id must be at least 1');
    assert(/^[0-9a-f]{32}$/.test(options.incarnation), 'an incarnation must be 32 hex digits');
    this.#options = options;
    this.#observers = new ObserverBook(options.name);
    this.#listenHost = options.listenHost ?? '127.0.0.1';
    this.#timings = { ...TIMINGS_DEFAULT, ...options.timings };
    this.warning = clusterSecretWarning(options.secrets[0], this.#listenHost);
    const { nodeId, name, clusterId, incarnation, rejoining, machineVersion, holdsVersion } = options;
    assert(Buffer.byteLength(clusterId) <= CLUSTER_ID_BYTES_MAX, 'the cluster id is too long');
    this.#self = { nodeId, name, clusterId, incarnation, rejoining, machineVersion, holdsVersion };
    for (const { name: peer, port } of options.peers.values()) {
      if (!(port >= 1 && port <= 65535))
        throw new OperationalError('CONFIG', `peer ${peer} has port ${port}: a port must be 1 to 65535`);
    }
    this.setPeers(options.peers);
    this.#server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: this.#timings.idleTimeoutMs });
    const { tls } = options;
    this.#acceptor = tls && this.#makeAcceptor(tls);
    this.#server.on('connection', (socket) => {
      if (this.#events === undefined) {
        socket.on('error', () => {});
        socket.destroy();
      } else if (tls?.isOptional === false) this.#acceptor?.take(socket);
      else this.#accept(socket, false);
    });
  }

  /** Binds the peer port and returns its number. Connections are refused until start(). */
  async listen(): Promise<number> {
    const host = this.#listenHost;
    await new Promise<void>((resolve, reject) => {
      const onError = (cause: Error): void => {
        const message = `the peer port ${host}:${this.#options.listenPort} cannot be bound: ${cause.message}`;
        reject(new OperationalError('LISTEN', message, { cause }));
      };
      this.#server.once('error', onError);
      // Without a host, Node.js listens on all addresses of IPv4, and of IPv6 where the machine has it.
      this.#server.listen(this.#options.listenPort, host === '*' ? undefined : host, () => {
        this.#server.off('error', onError);
        // Errors such as a lack of descriptors cost this connection; the next one may succeed.
        this.#server.on('error', (error) =>
          this.#report('warn', 'accept', { error }, 'a peer connection was not accepted'),
        );
        resolve();
      });
    });
    return (this.#server.address() as AddressInfo).port;
  }

  start(events: TransportEvents): void {
    assert(this.#events === undefined, 'a transport must be started only once');
    assert(this.#server.listening, 'listen() must be called before start()');
    this.#events = events;
    for (const link of this.#links.values()) link.dial();
  }

  setPeers(peers: ReadonlyMap<number, PeerAddress>): void {
    for (const [id, link] of this.#links) {
      const address = peers.get(id);
      if (address?.host === link.address.host && address.port === link.address.port) continue;
      const reason = address === undefined ? 'it is no longer a peer' : 'its address changed';
      this.#links.delete(id);
      link.drop(reason);
      link.close();
      this.#inbound.get(id)?.drop(reason);
    }
    for (const [id, address] of peers) {
      if (id === this.#options.nodeId || this.#links.has(id)) continue;
      const link = new PeerLink(this.#linkHost(), id, address);
      this.#links.set(id, link);
      if (this.#events !== undefined) link.dial();
    }
  }

  send(to: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    const link = this.#links.get(to);
    if (link?.peer === undefined) return;
    const error = peerMessageError(head, body);
    if (error === undefined) link.send(head, body);
    else this.#report('error', `send ${to}`, { nodeId: to, fault: error }, 'message to peer dropped');
    if (!this.#isCorked) link.flush();
  }

  cork(): void {
    this.#isCorked = true;
  }

  uncork(): void {
    this.#isCorked = false;
    for (const link of this.#links.values()) link.flush();
  }

  queuedBytes(to: number): number {
    return this.#links.get(to)?.queuedBytes ?? 0;
  }

  absenceOf(peer: number): string | undefined {
    return this.#links.get(peer)?.absence;
  }

  previousSecretUsers(): string[] {
    return this.#callersWith('previousSecretUser');
  }

  unencryptedPeers(): string[] {
    if (this.#options.secrets[0] === '') return [];
    const dialed = [...this.#links.values()].flatMap((link) => (link.isUnencrypted ? link.address.name : []));
    return [...new Set([...dialed, ...this.#callersWith('unencryptedPeer')])];
  }

  /** Returns the names of the members and observers whose connections to this node have this weakness. */
  #callersWith(weakness: keyof Weaknesses): string[] {
    const members = [...this.#inbound].flatMap(([id, { [weakness]: address }]) =>
      address === undefined ? [] : (this.#links.get(id)?.address.name ?? address),
    );
    return [...members, ...this.#observers.addressesWith(weakness).map((address) => `snapshotter@${address}`)];
  }

  observe(events: ObserverEvents): void {
    this.#observers.observe(events);
  }

  answer(observer: number, answer: FeedAnswer): void {
    this.#observers.answer(observer, answer);
  }

  answerChunk(observer: number, answer: ChunkAnswer): void {
    this.#observers.answerChunk(observer, answer);
  }

  dropObserver(observer: number, reason: string): void {
    this.#observers.drop(observer, reason);
  }

  /**
   * Changes how this node introduces itself. Ends all connections for new handshakes, so `disconnected` may be called
   * before it returns.
   */
  setRejoining(rejoining: boolean): void {
    if (this.#self.rejoining !== rejoining) this.#introduceAgain({ ...this.#self, rejoining });
  }

  /** Does the same as setRejoining(true), with a new incarnation. */
  rejoinAs(incarnation: string): void {
    this.#introduceAgain({ ...this.#self, incarnation, rejoining: true });
  }

  /** Number of connections in their handshake, for INFO and tests. */
  get pendingConnections(): number {
    return this.#pending.size;
  }

  close(): void {
    this.#events = undefined;
    this.#server.close();
    this.#acceptor?.close();
    this.#observers.closeAll('shutdown');
    for (const connection of [...this.#pending, ...this.#inbound.values()]) connection.drop('shutdown');
    for (const link of this.#links.values()) link.close();
  }

  #introduceAgain(self: HandshakeSelf): void {
    this.#self = self;
    const reason = 'this node reconnects with a new identity';
    for (const connection of [...this.#pending, ...this.#inbound.values()]) connection.drop(reason);
    for (const link of this.#links.values()) link.drop(reason);
  }

  /**
   * Creates the TLS side of the port. Peers without a certificate from tls-ca-cert-file get no answer, and the log has
   * the reason.
   */
  #makeAcceptor({ identity }: PeerTls): TlsAcceptor {
    return new TlsAcceptor({
      directive: 'tls-cluster',
      identity,
      room: () => PENDING_MAX,
      handshakeMsMax: this.#timings.handshakeTimeoutMs,
      admit: (socket) => this.#accept(socket, true),
      refuse: (socket) => socket.destroy(),
      trouble: (reason) => this.#reportOnce(reason, { reason }, 'connection refused on the peer port'),
    });
  }

  #handshakeOptions(isTls: boolean): HandshakeOptions {
    return {
      plainFrames: isTls,
      self: this.#self,
      secrets: this.#options.secrets,
      admit: (peer) => {
        if (this.#events === undefined) return STOPPING;
        return this.#events.admit(peer);
      },
      admitObserver: (isInquirer) => {
        if (this.#events === undefined) return STOPPING;
        return isInquirer ? undefined : this.#observers.refusal();
      },
    };
  }

  #report(level: 'debug' | 'info' | 'warn' | 'error', key: string, fields: object, message: string): void {
    const heldBack = this.#limiter.pass(`${level} ${key}`);
    if (heldBack === undefined) return;
    this.#options.logger[level](heldBack === 0 ? fields : { ...fields, heldBack }, message);
  }

  /** Logs a fault once in ONCE_MS: nodes that refuse each other keep trying. */
  #reportOnce(key: string, fields: object, message: string): void {
    if (this.#onceLimiter.pass(key) !== undefined) this.#options.logger.warn(fields, message);
  }

  #linkHost(): LinkHost {
    return {
      timings: this.#timings,
      queueBytesMax: QUEUE_BYTES_MAX,
      entropy: this.#options.entropy,
      tls: this.#options.tls,
      handshakeOptions: (isTls) => this.#handshakeOptions(isTls),
      reportOnce: (key, fields, message) => this.#reportOnce(key, fields, message),
      linkOpened: (peer) => {
        const inbound = this.#inbound.get(peer.nodeId);
        if (inbound !== undefined && !sameIdentity(inbound.peer, peer))
          inbound.drop('the peer reconnected with a new incarnation');
        this.#events?.connected(peer);
      },
      linkLost: (nodeId) => this.#events?.disconnected(nodeId),
      linkRefused: (nodeId, refusal) => this.#events?.refused(nodeId, refusal),
      report: (level, key, fields, message) => this.#report(level, key, fields, message),
    };
  }

  #accept(socket: Socket, isTls: boolean): void {
    if (this.#pending.size >= PENDING_MAX) {
      for (const oldest of this.#pending) {
        oldest.drop(`more than ${PENDING_MAX} connections wait for their handshake`);
        break;
      }
    }
    let isInquirer = false;
    const connection: InboundConnection = new InboundConnection(socket, this.#timings, this.#handshakeOptions(isTls), {
      opened: (peer) => this.#inboundOpened(connection, peer),
      observerOpened: (inquires) => {
        // An inquiry is over in a moment, so it stays among the pending connections, whose number is bounded.
        isInquirer = inquires;
        if (isInquirer) return;
        this.#pending.delete(connection);
        this.#observers.opened(connection);
      },
      observerMessage: (head, body) =>
        isInquirer
          ? answerInquiry(connection, head, (inquiry) => this.#options.answer?.(inquiry))
          : this.#observers.message(connection, head, body),
      message: (from, head, body) => this.#events?.message(from, head, body),
      refused: (nodeId, refusal) => this.#events?.refused(nodeId, refusal),
      ...(isTls || this.#acceptor === undefined ? {} : { secure: (raw: Socket) => this.#acceptor?.take(raw) }),
      closed: (peer) => {
        this.#pending.delete(connection);
        this.#observers.closed(connection);
        if (peer !== undefined && this.#inbound.get(peer.nodeId) === connection) this.#inbound.delete(peer.nodeId);
      },
      report: (level, key, fields, message) => this.#report(level, key, fields, message),
    });
    this.#pending.add(connection);
  }

  #inboundOpened(connection: InboundConnection, peer: PeerIdentity): void {
    this.#pending.delete(connection);
    this.#inbound.get(peer.nodeId)?.drop('replaced by a newer connection of this peer');
    this.#inbound.set(peer.nodeId, connection);
    const link = this.#links.get(peer.nodeId);
    if (link?.peer !== undefined && !sameIdentity(link.peer, peer))
      link.drop('the peer reconnected with a new incarnation');
    // The peer is up, so dial at once.
    link?.dial();
  }
}

function sameIdentity(a: PeerIdentity | undefined, b: PeerIdentity): boolean {
  return a?.incarnation === b.incarnation && a.rejoining === b.rejoining;
}
