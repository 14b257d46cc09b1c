// Shortens the restart of a node whose log is whole: it loads the newest published snapshot that it had applied, and
// skips the entries that the snapshot covers. The log alone would do, so apply pauses for the load only while that makes
// progress. If the store is slow or hangs, both go on, and the first to reach the snapshot's entry wins.
//
// What must hold:
// - The snapshot is one that this node had applied before. So no skipped entry has a client that still waits, and the
//   pops that the previous process left unanswered are all applied.
// - The snapshot takes over between two entries, and only once the shared cell shows its entry as committed.
// - A store that fails or hangs delays the replay by one CHECK_MS.
import { heldBytesOf } from '../base/held-bytes.ts';
import type { Clock, Timer } from '../base/interfaces/clock.ts';
import type { CommittedEntry, EngineLink, SnapshotReference } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { MiB } from '../base/limits.ts';
import type { ApplyGate, Passage } from './apply-loop.ts';
import type { Machine } from './machine/machine.ts';

const CHECK_MS = 500;
/** Least progress of the load between two checks for which apply keeps pausing. */
const PROGRESS_BYTES_MIN = 2 * MiB;

/** Load of a snapshot that this node had applied. */
export interface AppliedLoad {
  /** Last entry of the snapshot. */
  readonly index: number;
  /** Bytes that are loaded so far. */
  readonly bytes: number;
  /** Returns true if the rest does not fit beside the data that the replay has made. */
  isShortOfMemory(): boolean;
  /** Frees what is loaded. The load's callback is not called afterwards. */
  cancel(): void;
}

export interface AppliedSnapshotSource {
  /**
   * Begins to load the newest snapshot whose publication this node had applied before its start; returns undefined if
   * it knows of none. Calls `done` later, with the machine or the reason for failure.
   */
  loadApplied(done: (result: Machine | string) => void): AppliedLoad | undefined;
  /** Returns what this node can offer to followers for the state of the last restored machine. */
  loaded(): SnapshotReference | undefined;
}

export interface ShortcutOptions {
  readonly machine: Machine;
  readonly link: EngineLink;
  readonly clock: Clock;
  readonly logger: Logger;
}

type State =
  | { readonly name: 'over' }
  | { readonly name: 'loading'; readonly load: AppliedLoad; readonly pauses: boolean; readonly timer: Timer }
  /** Consensus is notified, and the entries that it has delivered meanwhile are skipped. */
  | { readonly name: 'skipping'; readonly restored: Machine; bytes: number }
  /** The snapshot has taken over, and the answer of consensus is still to come. */
  | { readonly name: 'taken' };

export class ReplayShortcut implements ApplyGate {
  readonly #options: ShortcutOptions;
  readonly #takeOver: (machine: Machine) => void;
  #state: State = { name: 'over' };
  /** Callback of apply, while it pauses. */
  #resume: (() => void) | undefined;

  constructor(options: ShortcutOptions, takeOver: (machine: Machine) => void) {
    this.#options = options;
    this.#takeOver = takeOver;
  }

  /** True from the message `restored` until consensus has answered it. */
  get awaitsAnswer(): boolean {
    return this.#state.name === 'skipping' || this.#state.name === 'taken';
  }

  begin(source: AppliedSnapshotSource): void {
    const load = source.loadApplied((result) =>
      typeof result === 'string' ? this.#failed(result) : this.#loaded(result, source.loaded()),
    );
    if (load !== undefined) this.#watch(load, true);
  }

  #watch(load: AppliedLoad, pauses: boolean): void {
    const bytesBefore = load.bytes;
    const timer = this.#options.clock.after(CHECK_MS, () => {
      const isFast = load.bytes - bytesBefore >= PROGRESS_BYTES_MIN;
      if (!pauses && load.isShortOfMemory()) this.#failed('there is no memory for it beside the replayed data');
      else this.#watch(load, isFast);
    });
    this.#enter({ name: 'loading', load, pauses, timer });
  }

  #enter(state: State): void {
    if (this.#state.name === 'loading') this.#state.timer.cancel();
    this.#state = state;
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  /** Ends a load that is under way, since the node gets these data another way. */
  giveUp(reason: string): void {
    if (this.#state.name !== 'loading') return;
    const { load } = this.#state;
    this.#options.logger.info(
      { index: load.index, reason },
      'this node goes on without the snapshot that it had applied',
    );
    load.cancel();
    this.#enter({ name: 'over' });
  }

  #failed(reason: string): void {
    this.#options.logger.warn({ reason }, 'the newest snapshot cannot be loaded, so this node replays its whole log');
    this.giveUp('it cannot be loaded');
  }

  #loaded(restored: Machine, snapshot: SnapshotReference | undefined): void {
    const { appliedIndex: index, appliedTerm: term, timeMs, configuration } = restored;
    // A damaged snapshot may have been replaced by an older one, which the replay has passed.
    if (this.#options.machine.seenIndex >= index) {
      restored.abandon();
      return this.giveUp('the replay was faster');
    }
    this.#enter({ name: 'skipping', restored, bytes: 0 });
    this.#options.link.send({ type: 'restored', base: { index, term, timeMs }, configuration, snapshot });
  }

  passage({ index, bytes }: CommittedEntry, resume: () => void): Passage {
    const state = this.#state;
    if (state.name === 'loading') {
      if (state.pauses) {
        this.#resume = resume;
        return 'wait';
      }
      if (index >= state.load.index) this.giveUp('the replay was faster');
    } else if (state.name === 'skipping') {
      if (index <= state.restored.appliedIndex) {
        state.bytes += heldBytesOf(bytes);
        return 'skip';
      }
      this.#install(state, 'taken');
    }
    return 'apply';
  }

  /** Handles the answer of consensus. The snapshot takes over also if consensus had delivered all of its entries. */
  answered(): void {
    if (this.#state.name === 'skipping') this.#install(this.#state, 'over');
    else this.#enter({ name: 'over' });
  }

  #install({ restored, bytes }: Extract<State, { name: 'skipping' }>, next: 'taken' | 'over'): void {
    const { link, logger } = this.#options;
    const index = restored.appliedIndex;
    this.#enter({ name: next });
    logger.info({ index, accepted: true }, 'the snapshot is installed');
    this.#takeOver(restored);
    link.send({ type: 'applied', index, bytes });
  }
}
