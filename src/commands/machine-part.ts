// A part of the machine's state beside the keyspace, such as users or scripts. It saves, loads and digests itself.
//
// What must hold: the parts' order, their fields and their digest texts are stored formats (docs/data-formats.md).
import { OperationalError } from '../base/errors.ts';

export interface SavedParts {
  /** Fields for the JSON head of a snapshot's sidecar. An empty part has none, so that older releases can read it. */
  readonly fields: Readonly<Record<string, unknown>>;
  /**
   * Bytes that are too many for JSON. The fields must give their lengths. They must not change any more: a serving node
   * writes them much later.
   */
  readonly bytes?: readonly Uint8Array[];
}

export interface PartSource {
  /** Fields of all parts, unchecked. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** Returns the next of the saved bytes, or fewer if they end. The part must copy what it keeps. */
  take(length: number): Uint8Array;
}

/** Backup of several clusters that are restored together. */
export interface JointBackup {
  /** Undefined if the backup does not say which they are. */
  readonly names: readonly string[] | undefined;
  /** Id of the cluster that this machine was restored from. */
  readonly of: string;
}

export interface MachinePart {
  /** Text that differs if the state does; '' while the part is empty. */
  readonly digestText: string;
  save(): SavedParts;
  /** Replaces the state. Throws `sidecarError` for damaged fields. */
  load(source: PartSource): void;
  /** Takes over the state of a machine that is discarded, where saving and loading would copy too much. */
  takeOver?(other: this): void;
  /** Called once the machine has its hash key. */
  bootstrapped?(): void;
  /** Called before each entry, when the machine has its time but not yet its version. */
  beforeEntry?(entryVersion: number): void;
  /** Drops what belongs to the cluster that a backup is of. Throws if no new cluster can begin from this state. */
  beginCluster?(backup: JointBackup | undefined): void;
  /** Set if other clusters may have taken over this one's writes: its kind, such as "a standby". */
  readonly dependentKind?: string | undefined;
}

export function sidecarError(what: string): OperationalError {
  return new OperationalError('SNAPSHOT', `the state file of the snapshot cannot be used: ${what}`);
}
