// Simulates the network between the nodes. Connections are set up by a handshake and can break. Messages can be
// delayed, lost, duplicated or reordered.
//
// Invariant: a message is delivered whole and unaltered or not at all, only to the life of the receiver that is
// connected with the sender, and only while the sender still has the same data directory.
import type { PeerAddress, PeerIdentity, Transport, TransportEvents } from '../../src/base/interfaces/transport.ts';
import type { Prng } from '../../src/base/prng.ts';
import { decodeHandshakeCode, encodeHandshakeCode } from '../../src/base/refusals/handshake.ts';
import type { SimThread } from './clock.ts';
import type { Scheduler } from './scheduler.ts';

export interface NetworkProfile {
  readonly meanMs: number;
  readonly lossChance: number;
  readonly duplicateChance: number;
  /** Chance that a message takes up to `slowMs`. */
  readonly slowChance: number;
  readonly slowMs: number;
  /** While faults apply, each message has a delay of its own. Otherwise those of one direction keep their order. */
  readonly reorder: boolean;
}

/** Extra delay and loss on one link, in both directions. */
export interface Disturbance {
  readonly delayMs: number;
  readonly lossChance: number;
  readonly untilMs: number;
}

export interface NetworkStats {
  sent: number;
  delivered: number;
  lost: number;
  duplicated: number;
  connects: number;
  refusals: number;
}

const RECONNECT_MS = 40;

export class SimNetwork {
  readonly scheduler: Scheduler;
  readonly prng: Prng;
  readonly profile: NetworkProfile;
  readonly stats: NetworkStats = { sent: 0, delivered: 0, lost: 0, duplicated: 0, connects: 0, refusals: 0 };
  readonly endpoints = new Map<number, SimTransport>();
  /** True while faults apply; false once the cluster heals. */
  faulty = true;
  readonly #blocked = new Set<string>();
  readonly #disturbed = new Map<string, Disturbance>();
  readonly #heldUntilMs = new Map<number, number>();
  readonly #lastArrivalMs = new Map<string, number>();
  readonly #onRefused: (by: number, node: number, reason: string) => void;

  constructor(
    scheduler: Scheduler,
    prng: Prng,
    profile: NetworkProfile,
    onRefused: (by: number, node: number, reason: string) => void,
  ) {
    this.scheduler = scheduler;
    this.prng = prng;
    this.profile = profile;
    this.#onRefused = onRefused;
  }

  block(from: number, to: number): void {
    this.#blocked.add(`${from}>${to}`);
  }

  unblock(from: number, to: number): void {
    this.#blocked.delete(`${from}>${to}`);
  }

  disturb(a: number, b: number, disturbance: Disturbance): void {
    for (const link of [`${a}>${b}`, `${b}>${a}`]) this.#disturbed.set(link, disturbance);
  }

  /** Keeps messages from a node until then, those on their way too, as when TCP must send them again. */
  hold(to: number, untilMs: number): void {
    this.#heldUntilMs.set(to, Math.max(untilMs, this.#heldUntilMs.get(to) ?? 0));
  }

  /** Runs `arrive` at `atMs`, or once messages to this node are no longer held. */
  #whenFree(to: number, atMs: number, arrive: () => void): void {
    this.scheduler.at(atMs, () => {
      const heldUntilMs = this.#heldUntilMs.get(to) ?? 0;
      if (heldUntilMs > this.scheduler.nowMs) this.#whenFree(to, heldUntilMs, arrive);
      else arrive();
    });
  }

  #disturbance(from: number, to: number): Disturbance | undefined {
    if (this.#disturbed.size === 0) return undefined;
    const disturbance = this.#disturbed.get(`${from}>${to}`);
    return disturbance === undefined || disturbance.untilMs < this.scheduler.nowMs ? undefined : disturbance;
  }

  healAll(): void {
    this.#disturbed.clear();
    this.#blocked.clear();
  }

  isBlocked(from: number, to: number): boolean {
    return this.#blocked.has(`${from}>${to}`);
  }

  /** The connection between two nodes breaks; both notice, each in its own time. */
  disconnect(a: number, b: number): void {
    this.endpoints.get(a)?.lose(b);
    this.endpoints.get(b)?.lose(a);
  }

  /** Keeps trying to connect every pair that is not. */
  start(nodes: readonly number[]): void {
    for (const a of nodes) {
      for (const b of nodes) if (a < b) this.#tryLater(a, b);
    }
  }

  /** Adds a node, and starts connecting it to the others. */
  add(node: number, others: readonly number[]): void {
    for (const other of others) this.#tryLater(Math.min(node, other), Math.max(node, other));
  }

  #tryLater(a: number, b: number): void {
    this.scheduler.after(RECONNECT_MS * (0.5 + this.prng.unit()), () => {
      this.#tryConnect(a, b);
      this.#tryLater(a, b);
    });
  }

  #tryConnect(a: number, b: number): void {
    const left = this.endpoints.get(a);
    const right = this.endpoints.get(b);
    if (left === undefined || right === undefined || this.isBlocked(a, b) || this.isBlocked(b, a)) return;
    // Either can dial.
    if (!left.known.has(b) && !right.known.has(a)) return;
    if (left.peers.get(b) === right && right.peers.get(a) === left) return;
    if (left.handshaking.get(b) === right || right.handshaking.get(a) === left) return;
    // First drop a stale connection that one side still has to an earlier life.
    if (left.peers.has(b) || right.peers.has(a)) {
      this.disconnect(a, b);
      return;
    }
    left.handshaking.set(b, right);
    right.handshaking.set(a, left);
    const end = (): void => {
      if (left.handshaking.get(b) === right) left.handshaking.delete(b);
      if (right.handshaking.get(a) === left) right.handshaking.delete(a);
    };
    const alive = (): boolean => left.open && right.open && !this.isBlocked(a, b) && !this.isBlocked(b, a);
    const hop = (thread: SimThread, step: () => void): void => {
      if (!thread.alive) end();
      thread.post(this.prng.unit() * 2, () => (alive() ? step() : end()));
    };
    const meets = (self: SimTransport, peer: SimTransport): boolean => {
      const refusal = self.events.admit(peer.identity);
      if (refusal === undefined) return true;
      this.stats.refusals++;
      this.#onRefused(self.identity.nodeId, peer.identity.nodeId, refusal.text);
      // The code passes through the bytes of the real handshake.
      const received = { ...decodeHandshakeCode(encodeHandshakeCode(refusal)), text: refusal.text };
      peer.thread.post(1, () => peer.open && peer.events.refused(self.identity.nodeId, received));
      end();
      return false;
    };
    hop(left.thread, () => {
      // Real nodes both dial, so each hears the other's refusal.
      if (!meets(left, right)) return void right.thread.post(1, () => alive() && meets(right, left));
      hop(right.thread, () => {
        if (!meets(right, left)) return;
        right.connect(left);
        hop(left.thread, () => {
          this.stats.connects++;
          left.connect(right);
          end();
        });
      });
    });
  }

  deliver(from: SimTransport, to: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    const { profile, prng, stats } = this;
    stats.sent++;
    const sender = from.identity.nodeId;
    const disturbance = this.#disturbance(sender, to);
    if (
      this.isBlocked(sender, to) ||
      (this.faulty && prng.chance(Math.max(profile.lossChance, disturbance?.lossChance ?? 0)))
    ) {
      stats.lost++;
      return;
    }
    const copies = this.faulty && prng.chance(profile.duplicateChance) ? 2 : 1;
    if (copies === 2) stats.duplicated++;
    // Copy the bytes: neither side may see the other's later changes to its buffers.
    const headBytes = head.slice();
    const bodyBytes = body.map((part) => part.slice());
    const { incarnation } = from.identity;
    for (let copy = 0; copy < copies; copy++) {
      this.#whenFree(to, this.#arrivalMs(sender, to, disturbance?.delayMs ?? 0), () => {
        const receiver = this.endpoints.get(to);
        if (receiver === undefined || this.isBlocked(sender, to)) {
          stats.lost++;
          return;
        }
        receiver.thread.post(0, () => {
          if (!receiver.open || receiver.peers.get(sender)?.identity.incarnation !== incarnation) {
            stats.lost++;
            return;
          }
          stats.delivered++;
          receiver.events.message(sender, headBytes, bodyBytes);
        });
      });
    }
  }

  #arrivalMs(from: number, to: number, addedMs: number): number {
    const { profile, prng, scheduler } = this;
    const slow = this.faulty && prng.chance(profile.slowChance);
    const delayMs = addedMs + (slow ? prng.unit() * profile.slowMs : profile.meanMs * (0.2 + 1.6 * prng.unit()));
    if (profile.reorder && this.faulty) return scheduler.nowMs + delayMs;
    const key = `${from}>${to}`;
    const arrivalMs = Math.max(scheduler.nowMs + delayMs, this.#lastArrivalMs.get(key) ?? 0);
    this.#lastArrivalMs.set(key, arrivalMs);
    return arrivalMs;
  }
}

const NO_EVENTS: TransportEvents = {
  admit: () => ({ code: 'stopping', text: 'not started' }),
  connected: () => undefined,
  disconnected: () => undefined,
  message: () => undefined,
  refused: () => undefined,
};

/** The network endpoint of one life of a node. */
export class SimTransport implements Transport {
  identity: PeerIdentity;
  readonly thread: SimThread;
  readonly #network: SimNetwork;
  readonly #onSend: (to: number, head: Uint8Array) => void;
  events: TransportEvents = NO_EVENTS;
  open = false;
  readonly peers = new Map<number, SimTransport>();
  readonly handshaking = new Map<number, SimTransport>();
  /** The nodes whose addresses this one has. It can send only to them. */
  known: ReadonlySet<number> = new Set();
  /** The nodes that this transport has reported as connected. */
  readonly #reached = new Set<number>();

  constructor(
    network: SimNetwork,
    identity: PeerIdentity,
    thread: SimThread,
    onSend: (to: number, head: Uint8Array) => void,
  ) {
    this.#network = network;
    this.identity = identity;
    this.thread = thread;
    this.#onSend = onSend;
  }

  start(events: TransportEvents): void {
    this.events = events;
    this.open = true;
    this.#network.endpoints.set(this.identity.nodeId, this);
  }

  /** Completes a connection. Must run on this node's thread. */
  connect(peer: SimTransport): void {
    this.peers.set(peer.identity.nodeId, peer);
    this.#reach(peer);
  }

  #reach(peer: SimTransport): void {
    const { nodeId } = peer.identity;
    if (!this.known.has(nodeId) || this.#reached.has(nodeId)) return;
    this.#reached.add(nodeId);
    this.events.connected(peer.identity);
  }

  #leave(node: number): void {
    this.peers.delete(node);
    if (this.#reached.delete(node)) this.events.disconnected(node);
  }

  setPeers(peers: ReadonlyMap<number, PeerAddress>): void {
    this.known = new Set(peers.keys());
    for (const [node, peer] of this.peers) {
      if (this.known.has(node)) {
        this.thread.post(this.#network.prng.unit() * 5, () => {
          if (this.open && this.peers.get(node) === peer) this.#reach(peer);
        });
      } else {
        this.#network.endpoints.get(node)?.lose(this.identity.nodeId);
        this.#leave(node);
      }
    }
  }

  lose(node: number): void {
    const peer = this.peers.get(node);
    if (peer === undefined) return;
    this.thread.post(this.#network.prng.unit() * 5, () => {
      if (!this.open || this.peers.get(node) !== peer) return;
      this.#leave(node);
    });
  }

  send(to: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    if (!this.open || !this.peers.has(to) || !this.known.has(to)) return;
    this.#onSend(to, head);
    this.#network.deliver(this, to, head, body);
  }

  queuedBytes(): number {
    return 0;
  }

  /** Reconnects to all peers with the new identity. Reports the lost ones before it returns, as the TCP transport does. */
  setRejoining(rejoining: boolean): void {
    this.identity = { ...this.identity, rejoining };
    for (const node of [...this.peers.keys()]) {
      this.#network.disconnect(this.identity.nodeId, node);
      this.#leave(node);
    }
  }

  rejoinAs(incarnation: string): void {
    this.identity = { ...this.identity, incarnation };
    this.setRejoining(true);
  }

  close(): void {
    if (!this.open) return;
    this.open = false;
    const { nodeId } = this.identity;
    if (this.#network.endpoints.get(nodeId) === this) this.#network.endpoints.delete(nodeId);
    for (const node of this.peers.keys()) this.#network.endpoints.get(node)?.lose(nodeId);
    this.peers.clear();
    this.#reached.clear();
  }
}
