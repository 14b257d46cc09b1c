// Installation of snapshots, on the engine's side: at a start with a log that begins after one, and when this node is
// too far behind for the log. A second machine is restored beside the one that serves, and replaces it when consensus
// agrees. Where memory is short the serving one drops its data first; if the snapshot then fails, they are rebuilt from
// an older snapshot and the log. A member whose data differ from the majority's drops them, and waits for a later state.
//
// What must hold:
// - One snapshot at a time. Each request of consensus is answered once, by `restored` or `restore-failed`.
// - A restored machine is used only if consensus accepts it, and then before the next entry is applied.
// - Data are dropped only with the consent of consensus, and come back at the same entry or a later one. So this
//   node's clients and listeners never see an entry twice.
// - Consensus, which cuts the log after published snapshots, is notified of one only once this node has found it where
//   the record says: anyone who may write can log such a record, and another node's object store may not be ours.
import { assert, must } from '../base/assert.ts';
import { entryIndex, entryTerm, entryTimeMs } from '../base/entry.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { ConsensusMessage, EngineLink, SnapshotReference } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ChunkAnswer, ChunkRequest } from '../base/interfaces/snapshot-chunks.ts';
import type { LogBase } from '../base/log-base.ts';
import { ORPHAN_AGE_MS_MAX, type PreviousProcess } from './previous-process.ts';
import type { LiveSnapshotWriter } from './live-snapshot.ts';
import { NO_CLIENTS } from './machine/apply-sink.ts';
import type { Machine } from './machine/machine.ts';
import type { AppliedSnapshotSource, ReplayShortcut } from './replay-shortcut.ts';
import { encodeReference } from './snapshot-reference.ts';

/** Drops the serving machine's data, unless the log has caught up meanwhile. Calls `done` later. */
export type MakeRoom = (done: (isDropped: boolean) => void) => void;

/**
 * Sorts snapshots for a start: the newest up to `appliedIndex` first, since a later one would skip the pops that the
 * previous process left unanswered, and then the others, the newest first. Keeps the order of those at one index.
 */
export function inStartOrder<Snapshot extends { readonly index: number }>(
  snapshots: readonly Snapshot[],
  appliedIndex = Infinity,
): Snapshot[] {
  const sorted = snapshots.toSorted((a, b) => b.index - a.index);
  const best = sorted.find(({ index }) => index <= appliedIndex)?.index;
  return [...sorted.filter(({ index }) => index === best), ...sorted.filter(({ index }) => index !== best)];
}

/** Source of restored machines. Implemented by src/snapshots/install/snapshot-installer.ts. */
export interface SnapshotInstaller extends AppliedSnapshotSource {
  /** True while the search for a snapshot is held up by an object store that is silent or fails. */
  readonly waitsForStore: boolean;
  /** True after a search for a snapshot has found none although the store answers, until one is being loaded. */
  readonly hasFoundNone: boolean;
  /**
   * Restores a snapshot that ends at `base` or later, chosen by `inStartOrder`, retrying until there is one. Calls `done`
   * later.
   */
  start(base: LogBase, done: (machine: Machine) => void, appliedIndex?: number): void;
  /**
   * Restores this snapshot, or gets that state or a later one another way; calls `done` later, with the machine or the
   * reason for failure. If it has no room, it checks the snapshot's files, and then calls `makeRoom`, which may drop
   * the data only once.
   */
  restore(snapshot: SnapshotReference, done: (result: Machine | string) => void, makeRoom: MakeRoom): void;
  /**
   * Gets the state at `base` or later from the other members, never by a replay: from a snapshot, or as a copy of a
   * peer's data while `mayCopy` returns true. Retries until it has one, and calls `done` later.
   */
  skipTo(base: LogBase, mayCopy: () => boolean, done: (machine: Machine) => void): void;
  /** Returns a machine that has applied nothing. */
  empty(): Machine;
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

export interface InstallOptions {
  readonly machine: Machine;
  readonly link: EngineLink;
  readonly logger: Logger;
  readonly installer?: SnapshotInstaller | undefined;
}

interface StartOptions {
  readonly startsBehind?: LogBase;
  readonly previous?: PreviousProcess | undefined;
  readonly clock: Clock;
}

export class SnapshotInstall {
  readonly #link: EngineLink;
  readonly #logger: Logger;
  readonly #installer: SnapshotInstaller | undefined;
  readonly #writer: LiveSnapshotWriter | undefined;
  readonly #machine: Machine;
  readonly #shortcut: ReplayShortcut;
  readonly #onDropped: () => void;
  #busy = false;
  #restored: Machine | undefined;
  /** Installer's callback, while consensus is asked whether the data may be dropped. */
  #roomMade: ((isDropped: boolean) => void) | undefined;
  /** Callback of `unload`, until consensus has answered. */
  #unloaded: (() => void) | undefined;
  /** Place after which the log can be replayed, while the data are dropped. */
  #droppedBase: LogBase | undefined;
  /** Machine that applies the log again up to the dropped one's last entry. */
  #rebuilding: Machine | undefined;
  /** Newest published snapshot. */
  #published: SnapshotReference | undefined;
  #confirming = false;
  /** Entry that the state must reach which this node last looked for, at its start or to replace its data. */
  #soughtIndex = 0;

  constructor(
    { machine, link, logger, installer }: InstallOptions,
    writer: LiveSnapshotWriter | undefined,
    shortcut: ReplayShortcut,
    onDropped: () => void,
  ) {
    this.#shortcut = shortcut;
    this.#machine = machine;
    this.#onDropped = onDropped;
    this.#link = link;
    this.#logger = logger;
    this.#installer = installer;
    this.#writer = writer;
  }

  get isBusy(): boolean {
    return this.#busy || this.#shortcut.awaitsAnswer;
  }

  /** True while this node has no data, and the object store keeps it from getting them. */
  get waitsForStore(): boolean {
    return this.#installer?.waitsForStore === true && !this.#machine.bootstrapped;
  }

  /** Entry of which this node needs a snapshot, while it has no data and has found none; else 0. */
  get missingIndex(): number {
    return this.#installer?.hasFoundNone === true && !this.#machine.bootstrapped ? this.#soughtIndex : 0;
  }

  /** Restores the state up to where the log begins, or shortens the replay of a whole log. */
  start({ startsBehind: base, previous, clock }: StartOptions): void {
    if (base === undefined || base.index === 0) return this.#installer && this.#shortcut.begin(this.#installer);
    this.#busy = true;
    this.#soughtIndex = base.index;
    // The newest snapshot is the fastest way to catch up after a long absence, when pops are too old to go back. The
    // time of the crash is not stored, so that of the last entry stands in, although the cluster may have been idle.
    const mayPutBack = previous !== undefined && clock.wallMs() - previous.lastEntryMs <= ORPHAN_AGE_MS_MAX;
    const appliedIndex = mayPutBack ? previous.unanswered.index - 1 : Infinity;
    this.#installer?.start(base, (machine) => this.#done(machine), appliedIndex);
  }

  /**
   * Has consensus deliver no more entries to this machine, and calls `done` once the last one is applied. `reload` must
   * follow. Returns false, and does nothing, if a snapshot is being installed or none can be.
   */
  unload(done: () => void): boolean {
    if (this.isBusy || this.#installer === undefined) return false;
    this.#shortcut.giveUp("its data are replaced by the other members'");
    this.#busy = true;
    this.#unloaded = done;
    this.#link.send({ type: 'unload' });
    return true;
  }

  /** Drops the data after `unload`, and gets those of the other members. See `SnapshotInstaller.skipTo`. */
  reload(mayCopy: () => boolean): void {
    const { appliedIndex: index, appliedTerm: term, timeMs } = this.#machine;
    this.#soughtIndex = index;
    this.#machine.drop();
    this.#onDropped();
    must(this.#installer).skipTo({ index, term, timeMs }, mayCopy, (machine) => this.#done(machine));
  }

  asked(
    message: Extract<ConsensusMessage, { type: 'restore' | 'chunk-asked' | 'may-drop' | 'reread' | 'unloaded' }>,
  ): void {
    if (message.type === 'restore') this.#restore(message.snapshot);
    else if (message.type === 'chunk-asked') this.#chunk(message.id, message.request);
    else if (message.type === 'may-drop') this.#drop(message.base);
    else if (message.type === 'unloaded') must(this.#unloaded)();
    else this.#rebuild(must(this.#rebuilding), message.entries);
  }

  #chunk(id: number, request: ChunkRequest): void {
    const answer = (answered: ChunkAnswer): void => this.#link.send({ type: 'chunk', id, answer: answered });
    if (this.#writer?.answers(request, answer) === true) return;
    if (this.#installer === undefined) answer({ absent: 'it has no snapshots' });
    else this.#installer.chunk(request, answer);
  }

  #restore(snapshot: SnapshotReference): void {
    const { index } = snapshot;
    if (this.isBusy || this.#installer === undefined) {
      this.#link.send({ type: 'restore-failed', index });
      if (!this.isBusy)
        this.#logger.warn(
          { index },
          "this node is too far behind to catch up from its peers' log, and has no object store to load a " +
            'snapshot from: set object-store as on the other nodes',
        );
      return;
    }
    this.#busy = true;
    this.#shortcut.giveUp('the leader has offered a later one');
    this.#writer?.abandon('it is loading a snapshot itself');
    this.#logger.info(
      { index },
      'too far behind to catch up from the log: loading a snapshot, and serving the current data meanwhile',
    );
    this.#installer.restore(
      snapshot,
      (result) => (typeof result === 'string' ? this.#failed(index, result) : this.#done(result)),
      (done) => {
        this.#roomMade = done;
        this.#link.send({ type: 'drop', index });
      },
    );
  }

  #drop(base: LogBase | undefined): void {
    const done = must(this.#roomMade);
    this.#roomMade = undefined;
    this.#droppedBase = base;
    if (base !== undefined) {
      this.#logger.warn(
        { index: this.#machine.appliedIndex },
        'there is no room for the snapshot beside the current data: dropping them, and answering LOADING meanwhile',
      );
      this.#writer?.abandon('it drops its data');
      this.#machine.drop();
      this.#onDropped();
    }
    done(base !== undefined);
  }

  #failed(index: number, reason: string): void {
    const base = this.#droppedBase;
    this.#link.send({ type: 'restore-failed', index });
    if (base === undefined) {
      this.#busy = false;
      return this.#logger.error({ index, reason }, 'the snapshot cannot be used; asking the leader again');
    }
    this.#logger.error({ index, reason }, "the snapshot cannot be used; rebuilding the data from this node's log");
    const installer = must(this.#installer);
    if (base.index === 0) this.#rebuild(installer.empty(), []);
    else installer.start(base, (machine) => this.#rebuild(machine, []));
  }

  #rebuild(machine: Machine, entries: readonly Uint8Array[]): void {
    for (const entry of entries)
      machine.apply(entry, entryIndex(entry), entryTerm(entry), entryTimeMs(entry), NO_CLIENTS);
    const isWhole = machine.appliedIndex >= this.#machine.appliedIndex;
    const wasReplayed = entries.length > 0;
    this.#rebuilding = isWhole ? undefined : machine;
    if (isWhole) this.#done(machine, wasReplayed);
    else this.#link.send({ type: 'read-again', from: machine.appliedIndex + 1 });
  }

  #done(machine: Machine, wasReplayed = false): void {
    this.#restored = machine;
    const { appliedIndex: index, appliedTerm: term, timeMs, configuration } = machine;
    const snapshot = wasReplayed ? undefined : this.#installer?.loaded();
    this.#link.send({ type: 'restored', base: { index, term, timeMs }, configuration, snapshot });
  }

  /** Ends the installation as consensus decided; returns the machine that takes over now, if it does. */
  installed(accepted: boolean): Machine | undefined {
    if (this.#shortcut.awaitsAnswer) return void this.#shortcut.answered();
    const machine = this.#restored;
    assert(accepted || this.#droppedBase === undefined, 'a machine that has dropped its data takes the restored one');
    this.#restored = undefined;
    this.#droppedBase = undefined;
    this.#busy = false;
    if (!accepted) machine?.abandon();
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
