// Options of the engine, and what it asks of the server.
import type { MemberAddress } from '../base/configuration.ts';
import type { ApplyMarker } from '../base/interfaces/apply-marks.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { LeaseCellReader } from '../base/interfaces/lease-cell.ts';
import type { EngineLink, MemberVersion } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { LogBase } from '../base/log-base.ts';
import type { ServerApi, SessionApi } from '../commands/api.ts';
import type { Reply } from '../resp/reply.ts';
import type { ApplyPace } from './apply-loop.ts';
import type { OwnRecord } from './internal-records.ts';
import type { LiveSnapshotHost, LiveSnapshotWriter } from './live-snapshot.ts';
import type { Bootstrap } from './machine/bootstrap.ts';
import type { Machine } from './machine/machine.ts';
import type { Origin } from './machine/record-codec.ts';
import type { PreviousProcess } from './previous-process.ts';
import type { SnapshotInstaller } from './snapshot-install.ts';

/** Questions that the engine asks before it takes a write, sends a batch or stops. Only the server knows the answers. */
export interface EnginePolicy {
  /** Returns true when the leader has no memory for growing writes, and nothing to evict. */
  isOutOfMemory(): boolean;
  /** Returns true when memory is lacking because the segments are full. */
  areSegmentsFull(): boolean;
  /** Returns the error for a forwarded write that is refused for lack of memory. */
  outOfMemoryError(): string;
  /** Returns true when fewer members are connected than min-replicas-to-write asks for. */
  isShortOfReplicas(): boolean;
  /** Returns true while a clean stop should wait, as for a PUBLISH that other nodes lack. */
  hasOpenWork(): boolean;
  /** Returns a record that is worth no entry of its own, for a batch that leaves anyway. */
  takeRider(): OwnRecord | undefined;
}

/** Part of the server that the engine needs. Sessions are numbers here. */
export interface EngineHost {
  readonly policy: EnginePolicy;
  /**
   * Returns the writer for the reply to record (session, sequence), or undefined when no client waits for it any more.
   */
  beginReply(session: number, sequence: number, protocol: 2 | 3): Reply | undefined;
  endReply(session: number, sequence: number): void;
  /** Records that a blocking command found nothing: its client waits for so long (0: forever), until `beginReply`. */
  waits(session: number, sequence: number, timeoutMs: number): void;
  /** Answers a record with this error. Does nothing if the record was answered. */
  fail(session: number, sequence: number, error: string): void;
  session(session: number): SessionApi | undefined;
  server(): ServerApi | undefined;
  /** Sends the replies written so far. */
  flush(): void;
  /** Writes the replies of blocked reads whose keys have changed. They leave with the next `flush`. */
  serveWokenReads(): void;
  /** Called when role, leader or readiness changed. */
  stateChanged(): void;
  /** Takes the members and their addresses: before any other call, and after every change. */
  membersChanged(members: readonly MemberAddress[]): void;
  /** Announces a transfer that another member has asked for. Returns the function that announces its end. */
  handingOver(): () => void;
  /** Called when this member is found to be beyond the cluster's size, or no longer. */
  surplusChanged(isSurplus: boolean): void;
  /** Takes the machine versions of the other members that are connected, after every change. */
  peersMet(others: readonly MemberVersion[]): void;
  /** Handles a message from the engine of another member. */
  fromEngine(from: number, payload: Uint8Array): void;
  applied(): void;
  /** Called at the start, after a checkpoint and after a snapshot is installed: `Machine.divergence` may have changed. */
  compared(): void;
  /** Called when the machine has dropped its data. */
  dropped(): void;
  /** Called when consensus has stopped; an empty reason is a clean stop. */
  stopped(reason: string): void;
}

/** Longest wait of a client for its write, however often the leader changes, in units of uncertainAfterMs. */
const PATIENCE = 5;

export const patienceMs = ({ uncertainAfterMs }: EngineOptions): number => PATIENCE * uncertainAfterMs();

export interface EngineOptions {
  readonly machine: Machine;
  readonly link: EngineLink;
  readonly cell: LeaseCellReader;
  /** Records for the next process how far apply has got. */
  readonly marker?: ApplyMarker | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly host: EngineHost;
  readonly origin: Origin;
  readonly previous?: PreviousProcess | undefined;
  /** Returns the content of the bootstrap entry, in case this node leads a cluster that was never bootstrapped. */
  readonly bootstrap: () => Bootstrap;
  /** Returns false while `bootstrap` lacks answers of connected members. A new cluster waits a short time for them. */
  readonly isBootstrapReady?: (() => boolean) | undefined;
  /** Name of this node if it has machine-version-hold. */
  readonly holdsVersionAs?: string | undefined;
  /** Returns the time after a loss of leadership at which clients of unsettled writes are told UNCERTAIN. */
  readonly uncertainAfterMs: () => number;
  /** Time for which writes and reads wait for a leader before they are refused. */
  readonly leaderWaitMs: number;
  /** Highest index known committed at the start: until it is applied, the node is loading. */
  readonly replayTo?: number;
  /**
   * Position before the first entry of the log. Until a snapshot has brought the state up to there, the node is
   * loading.
   */
  readonly startsBehind?: LogBase;
  /** Source of snapshots. Without it this node can't start from any. */
  readonly installer?: SnapshotInstaller | undefined;
  /** Without it this node writes no snapshots. */
  readonly makeSnapshotWriter?: ((host: LiveSnapshotHost) => LiveSnapshotWriter) | undefined;
  /**
   * Recycles the memory of a buffer at once. Given only if nothing else refers to the buffers that the link hands over.
   */
  readonly discard?: (bytes: Uint8Array) => void;
  /** Pace of apply for the simulation, whose clock stands still meanwhile; by default the node's own. */
  readonly pace?: ApplyPace | undefined;
}
