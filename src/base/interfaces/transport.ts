// Transport of messages between nodes. Real: src/log/peers/tcp-peers.ts. Simulated: test/simulation.
// Delivery is best effort: a message may be lost, duplicated or reordered, but it arrives whole and unaltered or not at
// all. The transport carries bytes; src/log/consensus/peer-message.ts gives them their meaning.
import type { HandshakeRefusal } from '../refusals/handshake.ts';

export interface PeerIdentity {
  readonly nodeId: number;
  /** Random id of the data directory: 16 bytes as 32 hex digits. */
  readonly incarnation: string;
  /** True while a replaced member asks to be admitted again: it never votes, and its acknowledgements do not count. */
  readonly rejoining: boolean;
  /** Newest machine version that the peer's build can run. */
  readonly machineVersion: number;
  /** True if the peer has machine-version-hold. */
  readonly holdsVersion?: boolean;
}

export interface PeerAddress {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

export interface TransportEvents {
  /**
   * Decides whether to talk with a peer that has proved the cluster secret, also from an unknown address. A returned
   * refusal is sent to the peer.
   */
  admit(peer: PeerIdentity): HandshakeRefusal | undefined;
  connected(peer: PeerIdentity): void;
  disconnected(nodeId: number): void;
  message(from: number, head: Uint8Array, body: readonly Uint8Array[]): void;
  /** The peer has refused this node. */
  refused(nodeId: number, refusal: HandshakeRefusal): void;
}

export interface Transport {
  start(events: TransportEvents): void;
  /** Sets the peers to connect with, by id. Connections with others end. */
  setPeers(peers: ReadonlyMap<number, PeerAddress>): void;
  /**
   * Sends a head (msgpack, small) and body parts (log entries). Messages without a body overtake large ones between
   * chunks. Dropped without an error if the peer is not connected or its queue is full.
   */
  send(to: number, head: Uint8Array, body: readonly Uint8Array[]): void;
  /** Lets the next messages without a body wait for `uncork`, so that those for one peer share a write and a wake. */
  cork?(): void;
  uncork?(): void;
  /** Returns the bytes queued for this peer that the kernel has not taken yet. */
  queuedBytes(to: number): number;
  /** Returns why the last connection to this peer failed or ended, for the operator. */
  absenceOf?(peer: number): string | undefined;
  /** Returns the peers and observers that are connected by this node's previous cluster secret, for the operator. */
  previousSecretUsers?(): readonly string[];
  /** Returns the peers and observers whose connections are not encrypted, although this node has a cluster secret. */
  unencryptedPeers?(): readonly string[];
  close(): void;
}
