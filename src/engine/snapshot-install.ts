// Installation of snapshots, on the engine's side: at a start with a log that begins after one, and when this node is
// too far behind for the log. A second machine is restored beside the one that serves, and replaces it when consensus
// agrees.
//
// What must hold:
// - One snapshot at a time. Each request of consensus is answered once, by `restored` or `restore-failed`.
// - A restored machine is used only if consensus accepts it, and then before the next entry is applied.
// - Consensus, which cuts the log after published snapshots, is notified of one only once this node has found it where
//   the record says: anyone who may write can log such a record, and another node's object store may not be ours.
import type { ConsensusMessage, EngineLink, SnapshotReference } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ChunkAnswer, ChunkRequest } from '../base/interfaces/snapshot-chunks.ts';
import type { LogBase } from '../base/log-base.ts';
import type { Machine } from './machine/machine.ts';
import { encodeReference } from './snapshot-reference.ts';

/** Source of restored machines. Implemented by src/snapshots/install/snapshot-installer.ts. */
export interface SnapshotInstaller {
  /** Restores the newest snapshot that ends at `base` or later, retrying until there is one. Calls `done` later. */
  start(base: LogBase, done: (machine: Machine) => void): void;
  /** Restores this snapshot; calls `done` later, with the machine or the reason for failure. */
  restore(snapshot: SnapshotReference, done: (result: Machine | string) => void): void;
  /** Returns the snapshot from which the last machine was restored, if peers can be given it. */
  loaded(): SnapshotReference | undefined;
  /**
   * Reads a chunk of a snapshot that was loaded or confirmed; calls `done` later, with the chunk or why there is none.
   */
  chunk(request: ChunkRequest, done: (answer: ChunkAnswer) => void): void;
  /**
   * Looks repeatedly for the snapshot that `wanted` returns; calls `done` with the first that this node could start
   * from, and with whether it is in a configured object store.
   */
  confirm(wanted: () => SnapshotReference, done: (found: SnapshotReference, isInStore: boolean) => void): void;
}

export class SnapshotInstall {
  readonly #link: EngineLink;
  readonly #logger: Logger;
  readonly #installer: SnapshotInstaller | undefined;
  #busy = false;
  #restored: Machine | undefined;
  /** Newest published snapshot. */
  #published: SnapshotReference | undefined;
  #confirming = false;

  constructor(link: EngineLink, logger: Logger, installer: SnapshotInstaller | undefined) {
    this.#link = link;
    this.#logger = logger;
    this.#installer = installer;
  }

  /** Restores the state up to `base`, where the log begins. */
  start(base: LogBase): void {
    this.#busy = true;
    this.#installer?.start(base, (machine) => this.#done(machine));
  }

  /** Handles a request of consensus for a machine, or of a peer for a chunk of a snapshot. */
  asked(message: Extract<ConsensusMessage, { type: 'restore' | 'chunk-asked' }>): void {
    if (message.type === 'restore') this.#restore(message.snapshot);
    else this.#chunk(message.id, message.request);
  }

  #chunk(id: number, request: ChunkRequest): void {
    const answer = (answered: ChunkAnswer): void => this.#link.send({ type: 'chunk', id, answer: answered });
    if (this.#installer === undefined) answer({ absent: 'it has no snapshots' });
    else this.#installer.chunk(request, answer);
  }

  #restore(snapshot: SnapshotReference): void {
    const { index } = snapshot;
    if (this.#busy || this.#installer === undefined) {
      this.#link.send({ type: 'restore-failed', index });
      if (!this.#busy)
        this.#logger.warn(
          { index },
          "this node is too far behind to catch up from its peers' log, and has no object store to load a " +
            'snapshot from: set object-store as on the other nodes',
        );
      return;
    }
    this.#busy = true;
    this.#logger.info(
      { index },
      'too far behind to catch up from the log: loading a snapshot, and serving the current data meanwhile',
    );
    this.#installer.restore(snapshot, (result) => {
      if (typeof result !== 'string') {
        this.#done(result);
        return;
      }
      this.#busy = false;
      this.#logger.error({ index, reason: result }, 'the snapshot cannot be used; asking the leader again');
      this.#link.send({ type: 'restore-failed', index });
    });
  }

  #done(machine: Machine): void {
    this.#restored = machine;
    const { appliedIndex: index, appliedTerm: term, timeMs, configuration } = machine;
    const snapshot = this.#installer?.loaded();
    this.#link.send({ type: 'restored', base: { index, term, timeMs }, configuration, snapshot });
  }

  /** Ends the installation as consensus decided; returns the machine that takes over now, if it does. */
  installed(accepted: boolean): Machine | undefined {
    const machine = this.#restored;
    this.#restored = undefined;
    this.#busy = false;
    this.#logger.info(
      { index: machine?.appliedIndex, accepted },
      accepted ? 'the snapshot is installed' : 'the log has caught up past the snapshot: it is not needed',
    );
    return accepted ? machine : undefined;
  }

  /** Notifies consensus of a published snapshot, once, as soon as it is found. */
  notifyPublished(machine: Machine): void {
    const { newest, index } = machine.publishing;
    if (newest === undefined || index <= (this.#published?.index ?? 0)) return;
    this.#published = { index, term: newest.term, reference: encodeReference(newest) };
    if (!this.#confirming) this.#confirm(this.#published);
  }

  #confirm(newest: SnapshotReference): void {
    if (this.#installer === undefined) return;
    this.#confirming = true;
    const wanted = (): SnapshotReference => this.#published ?? newest;
    this.#installer.confirm(wanted, (snapshot, isInStore) => {
      this.#confirming = false;
      this.#link.send({ type: 'published', snapshot, isInStore });
      if (wanted() !== snapshot) this.#confirm(wanted());
    });
  }
}
