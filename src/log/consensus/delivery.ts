// Delivery of committed entries to the engine. Owns how far the engine has been given the log, and its window.
//
// What must hold:
// - [in-order] The engine gets each entry once and in order, and only after the commit index in the shared cell has
//   reached it. A snapshot that it has restored stands for the entries up to its end.
// - [nothing-after-removal] The engine gets no entry after the one that removes this node: no leader asks a former
//   member what it has told clients (poison-records.ts).
import { assert } from '../../base/assert.ts';
import { EntryKind, entryRecordCount, entryTimeMs } from '../../base/entry.ts';
import { heldBytesOf, ITEM_BYTES } from '../../base/held-bytes.ts';
import type { CommittedEntry } from '../../base/interfaces/link.ts';
import { APPLY_WINDOW_BYTES, COMMITTED_MESSAGE_BYTES_MAX } from '../../base/limits.ts';
import type { LogClock } from '../../base/log-clock.ts';
import type { Entry } from '../raft/types.ts';
import type { CachedLog } from './cached-log.ts';
import type { CommitNotifier } from './commit-notifier.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { removesMember } from './departures.ts';
import type { NodeState } from './node-state.ts';
import type { ProposalIndex } from './proposal-index.ts';

const NO_BYTES = new Uint8Array(0);
/** Most entries in one message, so that the objects of small ones stay within its size too. */
const MESSAGE_ENTRIES_MAX = Math.floor(COMMITTED_MESSAGE_BYTES_MAX / ITEM_BYTES);

export interface DeliveryHost {
  readonly log: CachedLog;
  readonly state: NodeState;
  readonly proposals: ProposalIndex;
  readonly commitNotifier: CommitNotifier;
  /** Clock by which reads are judged. It must go on from the log, as the engine's does. */
  readonly logClock: LogClock;
}

export class Delivery {
  readonly #options: Pick<ConsensusOptions, 'id' | 'link' | 'clock'>;
  readonly #host: DeliveryHost;
  readonly #unappliedBytesMax: number;
  #unappliedBytes = 0;
  #index: number;
  /** True once the engine has the entry that removes this node. */
  #hasEnded = false;

  constructor(options: Pick<ConsensusOptions, 'id' | 'link' | 'clock'>, host: DeliveryHost) {
    this.#options = options;
    this.#host = host;
    this.#index = host.log.base.index;
    this.#unappliedBytesMax = host.state.data === 'none' ? COMMITTED_MESSAGE_BYTES_MAX : APPLY_WINDOW_BYTES;
  }

  /** Last entry that the engine has been given, itself or in a snapshot. */
  get index(): number {
    return this.#index;
  }

  /** Opens the window by the memory (`heldBytesOf`) of entries that the engine has applied. */
  applied(bytes: number): void {
    this.#unappliedBytes -= bytes;
  }

  /** Goes on after a snapshot that ends at this entry. */
  skipTo(index: number): void {
    assert(index >= this.#index, () => `[in-order] the engine cannot go back from entry ${this.#index} to ${index}`);
    this.#index = index;
    this.#host.proposals.forget(index);
  }

  /** Hands the engine the entries up to `to`, as far as its window allows. */
  deliver(to: number): void {
    const { log, logClock, state, proposals } = this.#host;
    const { link, clock } = this.#options;
    while (state.mayDeliver && !this.#hasEnded && this.#index < to && this.#unappliedBytes < this.#unappliedBytesMax) {
      const committedMs = proposals.isEmpty ? 0 : clock.monotonicMs();
      const entries: CommittedEntry[] = [];
      const last = Math.min(to, this.#index + MESSAGE_ENTRIES_MAX);
      for (const entry of log.peek(this.#index + 1, last, COMMITTED_MESSAGE_BYTES_MAX)) {
        entries.push(this.#take(entry, committedMs));
        if (this.#hasEnded) break;
      }
      logClock.observe(entries.at(-1)?.timeMs ?? 0);
      link.send({ type: 'committed', entries });
    }
  }

  #take(entry: Entry, committedMs: number): CommittedEntry {
    const { log, proposals, commitNotifier } = this.#host;
    const { index, term, bytes } = entry;
    assert(index === this.#index + 1, () => `[in-order] entry ${index} is read after entry ${this.#index}`);
    this.#index = index;
    this.#unappliedBytes += heldBytesOf(bytes);
    if (entry.kind === EntryKind.membership) this.#hasEnded = removesMember(entry, this.#options.id);
    commitNotifier.committed(entryRecordCount(bytes));
    const own = proposals.committed(entry);
    const proposal = own?.id ?? 0;
    return {
      index,
      term,
      timeMs: entryTimeMs(bytes),
      proposal,
      // The engine has kept the bytes of its own proposal, unless a refusal has changed them.
      bytes: proposal === 0 || log.refusals.has(index) ? bytes : NO_BYTES,
      takenMs: own?.takenMs ?? 0,
      persistedMs: own?.persistedMs ?? 0,
      committedMs,
    };
  }
}
