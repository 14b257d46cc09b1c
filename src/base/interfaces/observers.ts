// Observers of a node: clients on the peer port that tail its committed log without being members (their side is
// src/base/interfaces/log-feed.ts), and members that fetch a snapshot (src/base/interfaces/snapshot-chunks.ts). Real:
// src/log/peers/tcp-peers.ts. src/log/consensus/log-feed.ts answers them.
//
// What must hold:
// - An observer has proved the cluster secret. It never counts in any majority, and receives only answers to its
//   requests.
// - An observer has one request at a time. Sending a second before the first is answered ends its connection, and so
//   does any message other than a fetch of the log or a request for a chunk of a snapshot.
import type { HandshakeRefusal } from '../refusals/handshake.ts';
import type { ChunkAnswer, ChunkRequest } from './snapshot-chunks.ts';

export interface FeedAnswer {
  /**
   * Sealed, committed entries from the requested index on; empty if there are none yet, or if the log begins after it.
   */
  readonly entries: readonly Uint8Array[];
  /** First index in this node's log, and the commit index that it knows. */
  readonly firstIndex: number;
  readonly commitIndex: number;
  /** True if this node leads (`leads`), and if it knows a leader (`hasLeader`). */
  readonly leads: boolean;
  readonly hasLeader: boolean;
}

export interface ObserverEvents {
  /** Returns why observers are refused at the moment, or undefined. */
  admit(): HandshakeRefusal | undefined;
  /** Asks for entries from `from` (≥ 1) on. */
  fetch(observer: number, from: number): void;
  chunk(observer: number, request: ChunkRequest): void;
  gone(observer: number): void;
}

export interface ObserverTransport {
  /** Sets the receiver of events; call it before start() of the transport. */
  observe(events: ObserverEvents): void;
  /** Answers the observer's fetch. Its next request is read only once the kernel has taken the whole answer. */
  answer(observer: number, answer: FeedAnswer): void;
  /** Answers the observer's request for a chunk, in the same way. */
  answerChunk(observer: number, answer: ChunkAnswer): void;
  /** Ends the observer's connection; calls `gone` before it returns. */
  dropObserver(observer: number, reason: string): void;
}
