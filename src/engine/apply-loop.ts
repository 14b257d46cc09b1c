// Limit of what is applied in one turn of the event loop. A message may bring a megabyte of entries, and cold code, a
// garbage collection or a busy machine can make them fifty times as slow, while clients of other connections wait. So
// apply stops between two records once a turn has had its share, and continues in the next. Owns the messages from
// consensus that are not handled yet.
//
// What must hold:
// - All messages from consensus are handled in the order in which they came, apply included. Pace decides when a record
//   is applied, never what it does.
// - Requests for a snapshot's chunks are the exception: they are handled ahead of the others, though never inside a
//   record. Apply may be behind for longer than the snapshotter waits for an answer.
// - So are messages of other engines while the node starts. Their clients' PUBSUB and PUBLISH would wait for the whole
//   replay, although this node has no client yet.
// - So are all messages but entries while the gate holds an entry back, as if consensus had not delivered it yet.
// - A turn with thousands of ready sockets is long, so apply gets a further share after each STARVED_MS of it.
// - On a node with a tier, an entry waits for its cold values, and all messages wait behind it.
// - Between turns an entry may be open: some of its records are applied, and appliedIndex does not count it. Readers
//   that may see the state then (reads at levels that ask for no index, INFO, maintenance) see the log up to a record;
//   `Machine.seenIndex` says so.
import { KiB } from '../base/limits.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { CommittedEntry, ConsensusMessage, EngineLink } from '../base/interfaces/link.ts';
import type { ClientBacklog } from './client-backlog.ts';
import { EntryFetches } from './entry-fetches.ts';
import type { ApplySink } from './machine/apply-sink.ts';
import type { Machine } from './machine/machine.ts';

/** Pace of apply, asked again and again while records are applied. */
export interface ApplyPace {
  /** Most bytes of records between two readings of the clock. */
  readonly strideBytes: number;
  /** Returns true if apply, after `spentMs` of this turn, should leave the rest to the next. */
  isOver(spentMs: number): boolean;
}

/**
 * Time for apply in a turn. Twice as much may pass between two polls of the sockets: on their messages, and at the end
 * of the turn.
 */
const TURN_MS = 3;
/** Longest time within a turn for which clients' input keeps apply paused. */
const STARVED_MS = 10;
/**
 * Bytes between readings of the clock, a dozen records: a reading after each would cost 5 % of the time of a warm SET.
 */
const STRIDE_BYTES = 2 * KiB;
/**
 * Time of a stride above which only one record is applied before the next reading: it is large, or its code is cold.
 */
const STRIDE_MS_MAX = 0.25;

/** Time of a run from which it counts as held up by a long record. */
const LONG_RUN_MS = 25;

/** Most time for `catchUp`: enough for a ring of entries, and short if they are slow to apply. */
const CATCH_UP_MS_MAX = 100;

const NODE_PACE: ApplyPace = { strideBytes: STRIDE_BYTES, isOver: (spentMs) => spentMs >= TURN_MS };

export type OtherMessage = Exclude<ConsensusMessage, { type: 'committed' }>;

export type Passage = 'apply' | 'skip' | 'wait';

/** Decides on each entry before it is begun. See replay-shortcut.ts. */
export interface ApplyGate {
  /** After 'wait', the gate calls `resume`, and is then asked again. */
  passage(committed: CommittedEntry, resume: () => void): Passage;
}

/** Engine as apply sees it. */
export interface ApplyHost {
  /** Destination of replies. */
  readonly sink: ApplySink;
  onMessage(message: OtherMessage): void;
  beginEntries(entries: readonly CommittedEntry[]): void;
  /** Returns the entry's bytes. */
  beginEntry(committed: CommittedEntry): Uint8Array;
  endEntry(committed: CommittedEntry): void;
  endEntries(): void;
  /** Called before the next record, which could remove what a blocked read has waited for. */
  serveWokenReads(): void;
  /** Called when the rest waits for the next turn: replies written so far may leave. */
  paused(): void;
  /** Called when nothing is left from an earlier turn. */
  resumed(): void;
  /** Measure of how long apply takes. */
  readonly backlog: ClientBacklog;
  readonly shortcut: ApplyGate;
}

export class ApplyLoop {
  readonly #machine: Machine;
  readonly #clock: Clock;
  readonly #host: ApplyHost;
  readonly #pace: ApplyPace;
  /** Entries of the message under way; #done of them are applied. */
  #entries: readonly CommittedEntry[] | undefined;
  #done = 0;
  /** Messages that came after it. */
  readonly #waiting: ConsensusMessage[] = [];
  #isRunning = false;
  /** True while nothing may be applied before the next turn. */
  #isPaused = false;
  /** Undefined without a tier. */
  readonly #fetches: EntryFetches | undefined;
  /** True while the open entry waits for its cold values. */
  #isFetching = false;
  /** True while the gate holds the next entry back. */
  #isHeld = false;
  /** Time that earlier runs used of this turn. */
  #spentMs = 0;
  #sinceMs = 0;
  #checkedMs = 0;
  /** Time at which the last share ended. */
  #pausedMs = 0;
  #strideBytes = 1;
  #turnEnds = false;
  #unpacedUntilMs = -Infinity;
  /** Sum of the long runs. */
  longMs = 0;
  /** Time that the machine has taken for entries. It leaves out the reads that they let go on, as a replay has none. */
  entriesMs = 0;
  /** True until the node takes clients. */
  isStarting = false;

  constructor(machine: Machine, clock: Clock, host: ApplyHost, pace: ApplyPace = NODE_PACE) {
    this.#machine = machine;
    this.#clock = clock;
    this.#host = host;
    this.#pace = pace;
    this.#fetches = machine.definition.tier && new EntryFetches(machine);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  receive(message: ConsensusMessage): void {
    if (message.type === 'chunk-asked' || (message.type === 'from-engine' && this.isStarting))
      this.#handleAhead(message);
    else if (this.#isHeld && !this.#isRunning && message.type !== 'committed') this.#host.onMessage(message);
    else if (this.#isRunning || this.#isPaused) this.#waiting.push(message);
    else if (message.type === 'committed') {
      this.#begin(message.entries);
      this.#run();
    } else this.#host.onMessage(message);
  }

  #handleAhead(message: OtherMessage): void {
    if (this.#isRunning) this.#clock.endOfTurn(() => this.#handleAhead(message));
    else this.#host.onMessage(message);
  }

  /** Applies what waits now, beyond this turn's share. */
  catchUp(): void {
    if (this.#isRunning || this.#isFetching || this.#isHeld || !this.#hasWork) return;
    this.#unpacedUntilMs = this.#clock.monotonicMs() + CATCH_UP_MS_MAX;
    this.#run();
    this.#unpacedUntilMs = -Infinity;
    if (!this.#isPaused) this.#host.resumed();
  }

  /** Gives a paused apply its next share early if the turn is long. Call it between the input of two connections. */
  keepUp(link: Pick<EngineLink, 'poll'>): void {
    if (this.#isRunning || this.#isFetching || this.#isHeld) return;
    if (this.#clock.monotonicMs() - this.#pausedMs < STARVED_MS) return;
    link.poll();
    this.#nextShare();
  }

  get #hasWork(): boolean {
    return this.#entries !== undefined || this.#waiting.length > 0;
  }

  #begin(entries: readonly CommittedEntry[]): void {
    this.#entries = entries;
    this.#done = 0;
    this.#host.beginEntries(entries);
  }

  #run(): void {
    this.#isPaused = false;
    this.#isRunning = true;
    this.#sinceMs = this.#clock.monotonicMs();
    this.#checkedMs = this.#sinceMs;
    const isDone = this.#proceed();
    this.#isRunning = false;
    this.#pausedMs = this.#clock.monotonicMs();
    const ranMs = this.#pausedMs - this.#sinceMs;
    this.#spentMs += ranMs;
    if (ranMs >= LONG_RUN_MS) this.longMs += ranMs;
    this.#host.backlog.ran(ranMs);
    if (!isDone) this.#host.paused();
    this.#isPaused = !isDone || this.#pace.isOver(this.#spentMs);
    this.#goOnAfterTurn();
  }

  #goOnAfterTurn(): void {
    if (this.#turnEnds) return;
    this.#turnEnds = true;
    this.#clock.endOfTurn(this.#turnEnded);
  }

  readonly #fetched = (): void => {
    this.#isFetching = false;
    this.#goOnAfterTurn();
  };

  readonly #released = (): void => {
    this.#isHeld = false;
    this.#goOnAfterTurn();
  };

  /** Leaves only entries waiting. A load may take minutes, in which the node must still learn its role, and can stop. */
  #hold(): void {
    this.#isHeld = true;
    for (let at = 0; at < this.#waiting.length;) {
      const message = this.#waiting[at]!;
      if (message.type === 'committed') {
        at++;
        continue;
      }
      this.#waiting.splice(at, 1);
      this.#host.onMessage(message);
    }
  }

  readonly #turnEnded = (): void => {
    this.#turnEnds = false;
    this.#nextShare();
  };

  #nextShare(): void {
    this.#spentMs = 0;
    if (!this.#isPaused || this.#isFetching || this.#isHeld) return;
    if (this.#hasWork) this.#run();
    else this.#isPaused = false;
    if (!this.#isPaused) this.#host.resumed();
  }

  /**
   * Handles all waiting messages, at least one record or message. Returns false if the turn's share is used up before.
   */
  #proceed(): boolean {
    for (;;) {
      if (this.#entries !== undefined) {
        if (!this.#apply(this.#entries)) return false;
        this.#entries = undefined;
        this.#host.endEntries();
      } else {
        const message = this.#waiting.shift();
        if (message === undefined) return true;
        if (message.type === 'committed') {
          this.#begin(message.entries);
          continue;
        }
        this.#host.onMessage(message);
      }
      if (this.#waiting.length > 0 && this.#isOver) return false;
    }
  }

  #apply(entries: readonly CommittedEntry[]): boolean {
    for (let sinceMs = this.#clock.monotonicMs(); this.#done < entries.length; sinceMs = this.#checkedMs) {
      const committed = entries[this.#done]!;
      const passage = this.#machine.isOpen ? 'apply' : this.#host.shortcut.passage(committed, this.#released);
      if (passage === 'wait') {
        this.#hold();
        return false;
      }
      if (passage === 'skip') {
        this.#done++;
        continue;
      }
      const isApplied = this.#applyEntry(committed);
      this.entriesMs += this.#clock.monotonicMs() - sinceMs;
      if (!isApplied) return false;
      this.#done++;
      if (committed.proposal !== 0) this.#host.backlog.committed(committed.committedMs - committed.takenMs);
      this.#host.endEntry(committed);
      if (this.#done < entries.length && this.#stopsHere()) return false;
    }
    return true;
  }

  /** Begins or continues an entry. Returns false if its rest waits for another turn, or for cold values. */
  #applyEntry(committed: CommittedEntry): boolean {
    const machine = this.#machine;
    if (!machine.isOpen) {
      const entry = this.#host.beginEntry(committed);
      machine.begin(entry, committed.index, committed.term, committed.timeMs);
      this.#isFetching = this.#fetches?.fetch(entry, this.#fetched) === true;
      if (this.#isFetching) return false;
    }
    while (!machine.proceed(this.#host.sink, this.#strideBytes)) if (this.#stopsHere()) return false;
    return true;
  }

  /** Runs between two records. Returns true if the next one waits for another turn. */
  #stopsHere(): boolean {
    if (this.#machine.listener?.hasWokenReads === true) this.#host.serveWokenReads();
    return this.#isOver;
  }

  get #isOver(): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#strideBytes =
      nowMs - this.#checkedMs > STRIDE_MS_MAX ? 1 : Math.min(2 * this.#strideBytes, this.#pace.strideBytes);
    this.#checkedMs = nowMs;
    return nowMs >= this.#unpacedUntilMs && this.#pace.isOver(this.#spentMs + nowMs - this.#sinceMs);
  }
}
