// The snapshotter's two ways to a snapshot. ReplayMaker applies the archive to a machine of its own, and writes that.
// NodeMaker pulls the snapshot from a serving node, and only reads along in the archive.
import type { ConfigurationAt } from '../../base/configuration.ts';
import type { SnapshotContent, SnapshotFacts, SnapshotSource } from '../archive/stored-snapshot.ts';
import type { LogPlace } from '../restore/replay.ts';

export type OnBytes = (bytes: number, total: number) => void;

/** Verdict of the log on the digest of a snapshot's checkpoint. */
export type Verdict =
  | { readonly kind: 'confirmed'; readonly checkpointIndex: number }
  | { readonly kind: 'unconfirmed'; readonly reason: string };

export interface SnapshotMaker {
  /** Place of the last entry that was taken. */
  readonly place: LogPlace;
  readonly configuration: ConfigurationAt | undefined;
  /** Index of a snapshot that is known to be published; 0: none. */
  readonly publishedIndex: number;
  readonly isBootstrapped: boolean;
  /** Returns a text that differs if data or settings may. */
  data(): string;
  /** Begins behind this snapshot. Throws if it is unusable. */
  start(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<void>;
  /** False if `start` reads no RDB file, and so does not notice a damaged one. */
  readonly startsWithData: boolean;
  /** Takes the next archived entry. Throws if the log contradicts what came before. */
  take(entry: Uint8Array): void;
  /** Does some postponed work. Returns true while there is more. */
  upkeep(): boolean;

  /** Begins a snapshot of a state after this entry. Returns the index behind which the log needs a checkpoint. */
  prepare(attempt: string, afterIndex: number): Promise<number>;
  /** True if `open` must come before the next entry is taken. */
  readonly isReady: boolean;
  /** Returns the snapshot. Reading its RDB file may throw what `verify` throws, if it is checked as it passes. */
  open(createdMs: number): Promise<SnapshotContent>;
  /** Returns the stored snapshot's number of keys. Throws unless its bytes load to the written state. */
  verify(source: SnapshotSource, facts: SnapshotFacts, onBytes: OnBytes): Promise<number>;
  /** Returns undefined until a later checkpoint was taken. */
  verdict(facts: SnapshotFacts): Verdict | undefined;
  /** Gives the memory of the data back. */
  close(): void;
}

export const notCovered = (checkpointIndex: number, index: number): Verdict => ({
  kind: 'unconfirmed',
  reason:
    `the log checkpoint at entry ${checkpointIndex} does not cover the one at entry ${index}, which can happen ` +
    "after a leader change, or while the members' data differ; the snapshot is not confirmed",
});
