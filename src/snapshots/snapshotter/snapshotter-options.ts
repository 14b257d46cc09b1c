import type { MemberAddress } from '../../base/configuration.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Entropy } from '../../base/interfaces/entropy.ts';
import type { LogFeed } from '../../base/interfaces/log-feed.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { Publisher } from '../../base/interfaces/publisher.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import type { RetentionRules } from '../archive/retention-plan.ts';
import type { Seed, VerifiedNote } from '../archive/stored-snapshot.ts';
import type { PolicyKeeper } from './policy-keeper.ts';
import type { SnapshotNodes } from './puller.ts';
import type { RecordKeeper } from './record-keeper.ts';
import type { ScheduleRules } from './snapshot-schedule.ts';
import type { SuccessorWatch } from './successor-watch.ts';

export interface SnapshotterRules extends ScheduleRules {
  readonly archiveIntervalMs: number;
  /** Most bytes of a snapshot that are stored in a second. */
  readonly bytesPerSecond: number;
  /** Retention rules, whose window the cluster's replaces. With a window of Infinity, only leftovers are deleted. */
  readonly retention: RetentionRules;
  /** True if the store is a folder in the node's data directory. That is no backup, and is not reported as one. */
  readonly isOwnStore?: boolean;
}

export interface SnapshotterIdentity {
  readonly name: string;
  /** The lower rank works; among equals the one that works already, then the lower name. */
  readonly rank: number;
}

export interface SnapshotterOptions {
  readonly clusterId: string;
  readonly store: ObjectStore;
  /** Opens the feed of a run, which closes it. */
  readonly openFeed: () => LogFeed;
  readonly publisher: Publisher;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly definition: MachineDefinition;
  readonly release: string;
  readonly encryptionKeyId: string | null;
  /** Returns the hash in hex. */
  readonly sha256: (bytes: Uint8Array) => string;
  readonly rules: SnapshotterRules;
  /** Without it the rules and the store hold as they are given, whatever the nodes say. */
  readonly policy?: PolicyKeeper | undefined;
  /** Members to pull snapshots from. Without them the snapshotter replays the log with a machine of its own. */
  readonly nodes?: SnapshotNodes | undefined;
  /** Without it the snapshotter never leaves the work to another. */
  readonly identity?: SnapshotterIdentity | undefined;
  /** Absent for a store that no other cluster can use. */
  readonly successors?: SuccessorWatch | undefined;
  /** Absent for a node's own folder, which needs no record of the cluster. */
  readonly record?: RecordKeeper | undefined;
  /** Absent for a snapshotter that has no node beside it. */
  readonly verified?: VerifiedNote | undefined;
  /** Returns the memory that this machine has free. Without it there is no limit. */
  readonly spareBytes?: () => number;
  /** Called with the members according to the log. */
  readonly membersChanged?: (members: readonly MemberAddress[]) => void;
  /** Returns snapshots outside the store, newest first, if the store has none that the log continues. */
  readonly seeds?: () => Promise<readonly Seed[]>;
}
