// Outgoing connection to one peer: this node dials it, keeps it up and sends on it. Only pongs come back; the peer's
// messages come on the connection that it dials (tcp-peers.ts).
//
// What must hold:
// - Messages without a body go to the socket at the next `flush`, and never after a later message. Of the others at most
//   one chunk is in the socket and not yet in the kernel, so that a message without a body waits behind one chunk at most.
// - At most `queueBytesMax` of either class is queued, plus the one message that crosses the limit; more is dropped.
// - A buffer that was given to the socket is not written to again: body parts are immutable, all others belong to this
//   file.
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { afterRefusal, type ClusterSecrets } from '../../base/cluster-secrets.ts';
import { ITEM_BYTES } from '../../base/held-bytes.ts';
import { KiB, MiB, PEER_CHUNK_BYTES_MAX } from '../../base/limits.ts';
import type { Entropy } from '../../base/interfaces/entropy.ts';
import type { PeerAddress, PeerIdentity } from '../../base/interfaces/transport.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import { dialPeer, CLOSED_SILENTLY, unresolved, type PeerTls } from './peer-dial.ts';
import { BulkEncoder, PEER_FRAME_HEADER_BYTES, FrameDecoder, PING_FRAME, encodeMessage } from './peer-frame.ts';
import { Handshake, type HandshakeFailure, type HandshakeOptions } from './peer-handshake.ts';
import { PeerWire } from './peer-wire.ts';

/**
 * Ticks without a byte after which a peer is gone. A timer of our own counts them, so that a pause of this process is
 * no silence.
 */
export const IDLE_TICKS = 4;
/** Bulk bytes written to the kernel before other work of this thread gets its turn. */
const TURN_BYTES_MAX = 4 * MiB;
/** Bytes of messages without a body that are worth a write of their own. One more message still fits into its record. */
const UNFLUSHED_BYTES_MAX = 4 * KiB;

export interface LinkTimings {
  /** Time without a byte after which a peer counts as gone: a few election timeouts. */
  readonly idleTimeoutMs: number;
  /** Factor on `idleTimeoutMs` that leaves the interval of pings as it is, since the peer may be less patient. */
  readonly patience?: number;
  readonly handshakeTimeoutMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
}

export interface LinkHost {
  readonly timings: LinkTimings;
  readonly queueBytesMax: number;
  readonly entropy: Entropy;
  readonly tls: PeerTls | undefined;
  handshakeOptions(isTls: boolean): HandshakeOptions;
  linkOpened(peer: PeerIdentity): void;
  linkLost(nodeId: number): void;
  linkRefused(nodeId: number, refusal: HandshakeRefusal): void;
  /** Logs a message, but not the same key over and over. */
  report(level: 'debug' | 'info' | 'warn' | 'error', key: string, fields: object, message: string): void;
  /** Logs a problem with certificates, which only an operator can fix, once. */
  reportOnce(key: string, fields: object, message: string): void;
}

export class PeerLink {
  readonly #host: LinkHost;
  readonly #nodeId: number;
  readonly #address: PeerAddress;

  /**
   * State of the link. waiting: #timer will dial; handshake: #timer limits it; open: messages are sent, #pinger runs;
   * closed: for good.
   */
  #phase: 'waiting' | 'handshake' | 'open' | 'closed' = 'waiting';
  #timer: NodeJS.Timeout | undefined;
  #pinger: NodeJS.Timeout | undefined;
  #stopDialling: (() => void) | undefined;
  #socket: Socket | undefined;
  /** Wire of the open connection. */
  #wire: PeerWire | undefined;
  #peer: PeerIdentity | undefined;
  /** Number of connections in a row that failed or broke soon. */
  #failures = 0;
  #absence: string | undefined;
  #openedMs = 0;
  #silentTicks = 0;
  /** Secrets for the connection that is being dialed, if the peer has just refused the current one. */
  #fallback: ClusterSecrets | undefined;

  /**
   * Messages with a body that are not yet wholly in the socket: #queue from #queueAt on; the first may be partly sent.
   * Earlier slots are empty, since the queue to a slow peer may not drain for long.
   */
  #queue: (BulkEncoder | undefined)[] = [];
  #queueAt = 0;
  /** Sum of bytesLeft over the queue. */
  #queueBytes = 0;
  /** Frames of messages without a body that wait for `flush`. */
  #unflushed: Uint8Array[] = [];
  #unflushedBytes = 0;
  #turnBytes = 0;
  #turnTaken: NodeJS.Immediate | undefined;

  constructor(host: LinkHost, nodeId: number, address: PeerAddress) {
    this.#host = host;
    this.#nodeId = nodeId;
    this.#address = address;
  }

  get address(): PeerAddress {
    return this.#address;
  }

  /** Identity of the peer; undefined unless messages can be sent. */
  get peer(): PeerIdentity | undefined {
    return this.#peer;
  }

  /** Reason why the last connection failed or ended; undefined while one is open. */
  get absence(): string | undefined {
    return this.#absence;
  }

  get isUnencrypted(): boolean {
    return this.#wire?.isUnencrypted === true;
  }

  get queuedBytes(): number {
    return this.#phase === 'open' && this.#socket !== undefined ? this.#queueBytes + this.#socket.writableLength : 0;
  }

  send(head: Uint8Array, body: readonly Uint8Array[]): void {
    const socket = this.#socket;
    if (this.#phase !== 'open' || socket === undefined) return;
    const { queueBytesMax } = this.#host;
    if (body.length === 0) {
      if (socket.writableLength > queueBytesMax + PEER_CHUNK_BYTES_MAX) return;
      this.#unflushed.push(encodeMessage(head));
      this.#unflushedBytes += PEER_FRAME_HEADER_BYTES + head.length;
      if (this.#unflushedBytes >= UNFLUSHED_BYTES_MAX) this.flush();
      return;
    }
    this.flush();
    if (this.#queueBytes + ITEM_BYTES * (this.#queue.length - this.#queueAt) > queueBytesMax) return;
    const bulk = new BulkEncoder(head, body);
    this.#queue.push(bulk);
    this.#queueBytes += bulk.bytesLeft + PEER_FRAME_HEADER_BYTES;
    this.#pump();
    bulk.ownHead();
  }

  flush(): void {
    const frames = this.#unflushed;
    if (frames.length === 0) return;
    this.#unflushed = [];
    this.#unflushedBytes = 0;
    this.#wire?.write(frames, this.#onWritten);
  }

  /** Dials now, unless the link is dialing, connected or closed. */
  dial(): void {
    if (this.#phase !== 'waiting') return;
    clearTimeout(this.#timer);
    this.#phase = 'handshake';
    const {
      timings: { handshakeTimeoutMs, idleTimeoutMs },
      tls,
    } = this.#host;
    const { host, port } = this.#address;
    this.#timer = setTimeout(() => this.drop(`no connection within ${handshakeTimeoutMs} ms`), handshakeTimeoutMs);
    this.#stopDialling = dialPeer({ host, port, keepAliveMs: idleTimeoutMs, tls }, (outcome) => {
      this.#stopDialling = undefined;
      if ('socket' in outcome) {
        this.#onConnect(outcome.socket, outcome.isTls);
        return;
      }
      if (outcome.isDistrusted)
        this.#host.reportOnce(`distrust ${this.#nodeId}`, { ...this.#fields(), reason: outcome.fault }, 'peer refused');
      else if (outcome.fault.startsWith(unresolved(host)))
        this.#host.reportOnce(`unresolved ${host}`, this.#fields(), 'the name of a peer does not resolve');
      this.drop(outcome.fault);
    });
  }

  #onConnect(socket: Socket, isTls: boolean): void {
    this.#socket = socket;
    let hasReceived = false;
    let error = 'the peer closed the connection';
    const take = this.#begin(socket, isTls);
    socket.on('data', (chunk: Buffer) => {
      if (this.#socket !== socket) return;
      hasReceived = true;
      this.#silentTicks = 0;
      take(chunk);
    });
    socket.on('error', (thrown) => {
      error = thrown.message || String(thrown);
    });
    socket.on('close', () => {
      if (this.#socket !== socket) return;
      if (isTls && !hasReceived)
        this.#host.reportOnce(
          `unheard ${this.#nodeId}`,
          { ...this.#fields(), reason: CLOSED_SILENTLY },
          'handshake with peer failed',
        );
      this.drop(error);
    });
  }

  /** Ends the connection, if there is one, and dials again later. */
  drop(reason: string): void {
    if (this.#phase === 'waiting' || this.#phase === 'closed') return;
    this.#absence = reason;
    const wasOpen = this.#phase === 'open';
    const level = wasOpen ? 'info' : 'debug';
    this.#host.report(level, `lost ${wasOpen} ${this.#nodeId}`, { ...this.#fields(), reason }, 'no connection to peer');
    this.#wait();
    if (wasOpen) this.#host.linkLost(this.#nodeId);
  }

  #wait(): void {
    const { backoffMaxMs, backoffMinMs } = this.#host.timings;
    if (this.#phase === 'open' && performance.now() - this.#openedMs >= backoffMaxMs) this.#failures = 0;
    this.#reset();
    this.#phase = 'waiting';
    const ceilingMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(this.#failures, 20));
    this.#failures++;
    const delayMs = ceilingMs * (0.5 + this.#host.entropy.uint32() / 0x2_0000_0000);
    this.#timer = setTimeout(() => this.dial(), delayMs);
  }

  close(): void {
    this.flush();
    const socket = this.#phase === 'open' ? this.#socket : undefined;
    this.#reset(socket);
    this.#phase = 'closed';
    if (socket === undefined) return;
    // Messages that are nearly in the kernel (a leadership transfer, for instance) still leave, without delaying this
    // node.
    socket.destroySoon();
    setTimeout(() => socket.destroy(), 200).unref();
  }

  #reset(keep?: Socket): void {
    clearTimeout(this.#timer);
    clearInterval(this.#pinger);
    if (this.#turnTaken !== undefined) clearImmediate(this.#turnTaken);
    this.#stopDialling?.();
    this.#stopDialling = undefined;
    const socket = this.#socket;
    this.#turnTaken = undefined;
    this.#socket = undefined;
    this.#wire = undefined;
    this.#peer = undefined;
    this.#fallback = undefined;
    this.#unflushed = [];
    this.#unflushedBytes = 0;
    this.#queue = [];
    this.#queueAt = 0;
    this.#queueBytes = 0;
    if (socket !== keep) socket?.destroy();
  }

  #fields(): object {
    const { name, host, port } = this.#address;
    return { peer: name, nodeId: this.#nodeId, address: `${host}:${port}` };
  }

  /** Returns the function that takes the bytes of a new connection: first the handshake, then the frames. */
  #begin(socket: Socket, isTls: boolean): (chunk: Uint8Array) => void {
    const options = this.#host.handshakeOptions(isTls);
    const secrets = this.#fallback ?? options.secrets;
    const handshake = new Handshake({ ...options, secrets }, this.#nodeId, (bytes) => socket.write(bytes));
    const decoder = new FrameDecoder({
      message: () => this.drop('it sent a message on our outgoing connection'),
      ping: () => this.drop('it sent an unexpected ping'),
      pong: () => {},
    });
    let wire: PeerWire | undefined;
    return (chunk) => {
      let bytes = chunk;
      if (wire === undefined) {
        const outcome = handshake.push(chunk);
        if (outcome.kind === 'pending') return;
        if (outcome.kind === 'failed') {
          const fallback = outcome.fault === 'secret' ? afterRefusal(secrets) : undefined;
          if (fallback === undefined) this.#onRefusal(outcome, socket);
          else this.#dialWith(fallback);
          return;
        }
        wire = new PeerWire(socket, decoder, outcome.keys);
        bytes = outcome.rest;
        this.#onOpen(wire, outcome.peer);
      }
      const error = wire.push(bytes);
      if (error === undefined || this.#socket !== socket) return;
      this.#host.report(
        'warn',
        `fault ${this.#nodeId}`,
        { ...this.#fields(), fault: error },
        'peer sent invalid bytes',
      );
      this.drop(error);
    };
  }

  #dialWith(fallback: ClusterSecrets): void {
    this.#reset();
    this.#phase = 'waiting';
    this.#fallback = fallback;
    this.dial();
  }

  #onRefusal({ fault: error, text, refusal }: HandshakeFailure, socket: Socket): void {
    this.#failures = 20;
    this.#absence = `${error === 'refused-by-peer' ? 'it refuses this node' : refusalMessage(error)}: ${text}`;
    this.#host.report(
      refusal?.code === 'no-directory' ? 'info' : 'warn',
      `${error} ${this.#nodeId}`,
      { ...this.#fields(), reason: text },
      refusalMessage(error),
    );
    // Our own refusal must reach the peer before the connection ends.
    this.#socket = undefined;
    socket.destroySoon();
    setTimeout(() => socket.destroy(), 200).unref();
    this.#wait();
    if (error === 'refused-by-peer') this.#host.linkRefused(this.#nodeId, refusal);
  }

  #onOpen(wire: PeerWire, peer: PeerIdentity): void {
    clearTimeout(this.#timer);
    this.#phase = 'open';
    this.#wire = wire;
    this.#peer = peer;
    this.#absence = undefined;
    this.#openedMs = performance.now();
    this.#silentTicks = 0;
    this.#turnBytes = 0;
    const { idleTimeoutMs, patience = 1 } = this.#host.timings;
    this.#pinger = setInterval(() => {
      if (++this.#silentTicks >= IDLE_TICKS * patience)
        this.drop(`nothing received for ${idleTimeoutMs * patience} ms`);
      else wire.write([PING_FRAME], this.#onWritten);
    }, idleTimeoutMs / IDLE_TICKS);
    this.#host.report(
      'info',
      `open ${this.#nodeId}`,
      { ...this.#fields(), incarnation: peer.incarnation, frames: wire.protection },
      'connected to peer',
    );
    this.#host.linkOpened(peer);
  }

  readonly #onWritten = (): void => {
    if (this.#queueAt < this.#queue.length) this.#pump();
  };

  /** Writes chunks while the kernel takes them whole; the callback of a write that it did not take continues. */
  #pump(): void {
    const socket = this.#socket;
    while (socket !== undefined && this.#socket === socket && socket.writableLength === 0) {
      const bulk = this.#queue[this.#queueAt];
      if (bulk === undefined || this.#turnTaken !== undefined) return;
      if (this.#turnBytes >= TURN_BYTES_MAX) {
        this.#turnTaken = setImmediate(() => {
          this.#turnTaken = undefined;
          this.#turnBytes = 0;
          this.#pump();
        });
        return;
      }
      const before = bulk.bytesLeft;
      const buffers = bulk.next();
      const written = before - bulk.bytesLeft;
      this.#turnBytes += written;
      this.#queueBytes -= written;
      if (bulk.done) this.#dequeue();
      this.#wire?.write(buffers, this.#onWritten);
    }
  }

  #dequeue(): void {
    this.#queueBytes -= PEER_FRAME_HEADER_BYTES;
    this.#queue[this.#queueAt++] = undefined;
    if (this.#queueAt === this.#queue.length) this.#queue.length = 0;
    else if (this.#queueAt >= 1024) this.#queue.splice(0, this.#queueAt);
    else return;
    this.#queueAt = 0;
  }
}

function refusalMessage(error: string): string {
  if (error === 'refused-by-peer') return 'refused by peer';
  if (error === 'refused-by-us') return 'peer refused';
  return 'handshake with peer failed';
}
