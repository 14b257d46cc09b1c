// Connection accepted on this node's peer port, from the first byte to its end. Peers send their messages on it;
// observers ask and get answers. The host decides whether it may stay (tcp-peers.ts).
import type { Socket } from 'node:net';
import { KiB, PEER_CHUNK_BYTES_MAX } from '../../base/limits.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import type { ObserverConnection } from './observer-book.ts';
import { BulkEncoder, FrameDecoder, PONG_FRAME, encodeMessage } from './peer-frame.ts';
import { Handshake, type HandshakeOptions, type HandshakeOutcome, INQUIRER } from './peer-handshake.ts';
import { IDLE_TICKS, type LinkHost, type LinkTimings } from './peer-link.ts';
import { PeerWire } from './peer-wire.ts';

/** Most bytes of pongs that a peer may leave unread. */
const PONG_BYTES_MAX = 64 * KiB;
/** Factor by which an observer may be silent for longer than a peer: it has the lowest priority on its machine. */
const OBSERVER_PATIENCE = 10;
/** First byte of a TLS handshake. Ours begins with the length of a hello. */
const TLS_FIRST_BYTE = 0x16;

export interface InboundHost {
  opened(peer: PeerIdentity): void;
  observerOpened(isInquirer: boolean): void;
  observerMessage(head: Uint8Array, body: readonly Uint8Array[]): void;
  message(from: number, head: Uint8Array, body: readonly Uint8Array[]): void;
  refused(nodeId: number, refusal: HandshakeRefusal): void;
  closed(peer: PeerIdentity | undefined): void;
  /** Takes over a connection that begins with a TLS handshake; undefined: such connections are refused. */
  readonly secure?: (socket: Socket) => void;
  report: LinkHost['report'];
}

export class InboundConnection implements ObserverConnection {
  readonly #socket: Socket;
  readonly #timings: LinkTimings;
  readonly #host: InboundHost;
  readonly #remote: string;
  readonly #handshake: Handshake;
  readonly #decoder: FrameDecoder;
  /** Wire of the connection, once the handshake is done. */
  #wire: PeerWire | undefined;
  /** Limit of the handshake; later the check for silence. */
  #timer: NodeJS.Timeout;
  #silentTicks = 0;
  #hasReceived = false;
  /** State of the connection. parting: a refusal is being sent, and incoming bytes are ignored. */
  #phase: 'handshake' | 'open' | 'parting' | 'closed' = 'handshake';
  /** Identity of the peer once the connection is open; undefined for an observer. */
  #peer: PeerIdentity | undefined;
  #observer = false;
  #isByPreviousSecret = false;

  constructor(socket: Socket, timings: LinkTimings, handshakeOptions: HandshakeOptions, host: InboundHost) {
    this.#socket = socket;
    this.#timings = timings;
    this.#host = host;
    this.#remote = socket.remoteAddress ?? 'unknown';
    this.#handshake = new Handshake(handshakeOptions, 0, (bytes) => socket.write(bytes));
    this.#decoder = new FrameDecoder({
      message: (head, body) => {
        if (this.#peer !== undefined) host.message(this.#peer.nodeId, head, body);
        else if (this.#observer) host.observerMessage(head, body);
      },
      ping: () => this.#onPing(),
      pong: () => this.drop('it sent an unexpected pong'),
    });
    const { handshakeTimeoutMs } = timings;
    this.#timer = setTimeout(() => this.drop(`no handshake within ${handshakeTimeoutMs} ms`), handshakeTimeoutMs);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', (error) => this.drop(error.message || String(error)));
    socket.on('close', () => this.drop('the peer closed the connection'));
  }

  /** Identity of the peer; undefined before the end of the handshake, and for an observer. */
  get peer(): PeerIdentity | undefined {
    return this.#peer;
  }

  /** Address of the other side if it has proved the previous cluster secret; otherwise undefined. */
  get previousSecretUser(): string | undefined {
    return this.#isByPreviousSecret ? this.#remote : undefined;
  }

  /** Address of the other side if the connection is open, and not encrypted; otherwise undefined. */
  get unencryptedPeer(): string | undefined {
    return this.#wire?.isUnencrypted === true ? this.#remote : undefined;
  }

  drop(reason: string): void {
    if (this.#phase === 'closed') return;
    this.#phase = 'closed';
    clearTimeout(this.#timer);
    this.#decoder.stop();
    this.#socket.destroy();
    const peer = this.#peer;
    this.#host.report(
      'debug',
      `closed ${this.#remote} ${peer?.nodeId}`,
      { ...this.#fields(), reason },
      'connection from peer closed',
    );
    this.#host.closed(peer);
  }

  /** Sends a message in chunks, each after the kernel has taken the previous one. */
  send(head: Uint8Array, body: readonly Uint8Array[], sent: () => void): void {
    const bulk = body.length === 0 ? undefined : new BulkEncoder(head, body);
    const next = (error?: Error | null): void => {
      if ((error !== undefined && error !== null) || this.#phase !== 'open') return;
      if (bulk === undefined || bulk.done) sent();
      else write(bulk.next());
    };
    const write = (frames: readonly Uint8Array[]): void => {
      if (this.#wire?.write(frames, next) === true) process.nextTick(next);
    };
    write(bulk === undefined ? [encodeMessage(head)] : bulk.next());
  }

  #fields(): object {
    return { address: this.#remote, nodeId: this.#observer ? 'observer' : this.#peer?.nodeId };
  }

  #onData(chunk: Uint8Array): void {
    this.#silentTicks = 0;
    if (this.#phase === 'open') {
      this.#onFrames(chunk);
    }
    if (this.#phase !== 'handshake') return;
    const isFirst = !this.#hasReceived;
    this.#hasReceived = true;
    if (isFirst && chunk[0] === TLS_FIRST_BYTE && this.#host.secure !== undefined) {
      this.#handOver(chunk, this.#host.secure);
      return;
    }
    const outcome = this.#handshake.push(chunk);
    if (outcome.kind === 'pending') return;
    if (outcome.kind === 'open') {
      this.#onOpen(outcome);
      if (outcome.rest.length > 0) this.#onFrames(outcome.rest);
      return;
    }
    const { fault: error, nodeId, text, refusal } = outcome;
    // Before its proof, a node id is only a claim: it must not choose the key that limits the log lines.
    const proved = error === 'refused-by-us' || error === 'refused-by-peer';
    const message = error === 'refused-by-peer' ? 'refused by peer' : 'connection refused on the peer port';
    const fields = { address: this.#remote, [proved ? 'nodeId' : 'claimedNodeId']: nodeId, reason: text };
    this.#host.report(
      refusal?.code === 'no-directory' || refusal?.code === 'no-data' ? 'debug' : 'warn',
      `${error} ${this.#remote} ${proved ? nodeId : ''}`,
      fields,
      message,
    );
    this.#phase = 'parting';
    this.#socket.destroySoon();
    if (error === 'refused-by-peer') this.#host.refused(nodeId, refusal);
  }

  #handOver(chunk: Uint8Array, secure: (socket: Socket) => void): void {
    this.#phase = 'closed';
    clearTimeout(this.#timer);
    for (const event of ['data', 'error', 'close']) this.#socket.removeAllListeners(event);
    this.#socket.pause();
    this.#socket.unshift(chunk);
    this.#host.closed(undefined);
    secure(this.#socket);
  }

  #onOpen({ peer, observer, keys, isByPreviousSecret }: Extract<HandshakeOutcome, { kind: 'open' }>): void {
    this.#phase = 'open';
    this.#isByPreviousSecret = isByPreviousSecret;
    this.#wire = new PeerWire(this.#socket, this.#decoder, keys);
    this.#peer = observer ? undefined : peer;
    this.#observer = observer;
    if (isByPreviousSecret)
      this.#host.report(
        'info',
        `previous ${this.#remote} ${peer.nodeId}`,
        this.#fields(),
        'a peer still uses cluster-secret-previous',
      );
    clearTimeout(this.#timer);
    const idleTimeoutMs = this.#timings.idleTimeoutMs * (observer ? OBSERVER_PATIENCE : 1);
    const { patience = 1 } = this.#timings;
    this.#timer = setInterval(() => {
      if (++this.#silentTicks >= IDLE_TICKS * patience)
        this.drop(`nothing received for ${idleTimeoutMs * patience} ms`);
    }, idleTimeoutMs / IDLE_TICKS);
    // Observers' requests fit in a head, so no body is assembled for them.
    if (observer) {
      this.#decoder.bulkBytesMax = 0;
      this.#host.observerOpened(peer.incarnation === INQUIRER);
    } else this.#host.opened(peer);
  }

  #onFrames(chunk: Uint8Array): void {
    const error = this.#wire?.push(chunk);
    if (error === undefined) return;
    this.#host.report(
      'warn',
      `fault ${this.#peer?.nodeId}`,
      { ...this.#fields(), fault: error },
      'peer sent invalid bytes',
    );
    this.drop(error);
  }

  #onPing(): void {
    const queueBytesMax = PONG_BYTES_MAX + (this.#observer ? PEER_CHUNK_BYTES_MAX : 0);
    if (this.#socket.writableLength > queueBytesMax) this.drop('it does not read our pongs');
    else this.#wire?.write([PONG_FRAME]);
  }
}
