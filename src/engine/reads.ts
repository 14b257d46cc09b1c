// Decisions when a read may be served. Owns the tickets of waiting reads and the read-index rounds that answer them.
//
// What must hold (docs/guarantees.md):
// - A linearizable ticket's index is at least the commit index of the cluster at the moment when the ticket was taken:
//   by a read-index round that began after that moment, or by a lease in the shared cell. Consensus publishes a lease
//   only for a single voter, or with read-consistency lease.
// - A ticket is served exactly once, when applied ≥ its index, or failed.
import type { LogClock } from '../base/log-clock.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { LeaseCellReader } from '../base/interfaces/lease-cell.ts';
import type { EngineLink } from '../base/interfaces/link.ts';
import type { ReadConsistency } from '../commands/api.ts';
import type { EngineOptions } from './engine-options.ts';

/** Right of a read to be served once `index` is applied. `index` is −1 while a round is under way. */
export interface ReadTicket {
  index: number;
  /** Log time at which the read judges expiry; the machine's own time if that is later. */
  timeMs: number;
  readonly deadlineMs: number;
  readonly ready: (error: string | undefined) => void;
}

export interface ReadsState {
  readonly appliedIndex: number;
  readonly bootstrapped: boolean;
  readonly timeMs: number;
}

const READ_RETRY_MS = 20;

export function makeReads(
  { machine, cell, link, clock, leaderWaitMs }: EngineOptions,
  logClock: LogClock,
): Reads {
  return new Reads({
    cell,
    link,
    clock,
    logClock,
    state: machine,
    timeoutMs: leaderWaitMs,
  });
}

export class Reads {
  readonly #cell: LeaseCellReader;
  readonly #link: EngineLink;
  readonly #clock: Clock;
  readonly #logClock: LogClock;
  readonly #state: ReadsState;
  readonly #timeoutMs: number;
  /** Tickets whose index is known and not yet applied. */
  #waiting: ReadTicket[] = [];
  /** Tickets that the round under way answers. */
  #inRound: ReadTicket[] = [];
  #nextRound: ReadTicket[] = [];
  #round = 0;
  #retryScheduled = false;
  /** Index that the last finished round proved: its state was current at `confirmedAtMs` (monotonic) or later. */
  #confirmedIndex = -1;
  #confirmedAtMs = -Infinity;
  #roundStartedMs = 0;
  /** Applied index at the last call of `expire`. */
  #appliedBefore = 0;
  /** Log time for the read that `admit` just allowed. */
  timeMs = 0;

  constructor(options: {
    cell: LeaseCellReader;
    link: EngineLink;
    clock: Clock;
    logClock: LogClock;
    state: ReadsState;
    timeoutMs: number;
  }) {
    this.#cell = options.cell;
    this.#link = options.link;
    this.#clock = options.clock;
    this.#logClock = options.logClock;
    this.#state = options.state;
    this.#timeoutMs = options.timeoutMs;
  }

  /** Returns true if a read at this level may be served from the present state; sets `timeMs`. Allocates nothing. */
  admit(level: ReadConsistency): boolean {
    const state = this.#state;
    if (!state.bootstrapped) return false;
    switch (level.kind) {
      case 'linearizable': {
        const cell = this.#cell;
        cell.load();
        if (!cell.selfIsLeader || state.appliedIndex < cell.commit) return false;
        const nowMs = this.#clock.monotonicMs();
        if (nowMs >= cell.leaseUntilMs) return false;
        this.timeMs = this.#logClock.nowMs(nowMs);
        return true;
      }
      case 'eventual':
        this.timeMs = state.timeMs;
        return true;
      case 'causal':
        if (state.appliedIndex < level.index) return false;
        this.timeMs = state.timeMs;
        return true;
      case 'bounded':
        if (
          this.#clock.monotonicMs() - this.#confirmedAtMs > level.stalenessMs ||
          state.appliedIndex < this.#confirmedIndex
        ) {
          return this.admit({ kind: 'linearizable' });
        }
        this.timeMs = state.timeMs;
        return true;
    }
  }

  /** Takes a ticket for a read that can't be served now. `ready` is called later, never from inside this call. */
  take(level: ReadConsistency, ready: (error: string | undefined) => void): ReadTicket {
    const now = this.#clock.monotonicMs();
    const ticket: ReadTicket = { index: -1, timeMs: 0, deadlineMs: now + this.#timeoutMs, ready };
    if (level.kind === 'causal') {
      ticket.index = level.index;
    } else if (level.kind === 'eventual') {
      ticket.index = 0;
    } else {
      const cell = this.#cell;
      cell.load();
      if (cell.selfIsLeader && now < cell.leaseUntilMs) {
        ticket.index = cell.commit;
        ticket.timeMs = this.#logClock.nowMs();
      }
    }
    if (ticket.index >= 0) {
      this.#waiting.push(ticket);
    } else {
      // The other connections that are read in this turn would miss a round that began now, and wait for a second one.
      if (this.#nextRound.push(ticket) === 1 && this.#round === 0) this.#clock.endOfTurn(this.#startRound);
    }
    return ticket;
  }

  /** Returns true if this ticket may be served now. For tickets that wait behind other replies of their connection. */
  mayServe(ticket: ReadTicket): boolean {
    return ticket.index >= 0 && this.#state.bootstrapped && this.#state.appliedIndex >= ticket.index;
  }

  readonly #startRound = (): void => {
    if (this.#round !== 0 || this.#nextRound.length === 0 || this.#retryScheduled) return;
    this.#inRound = this.#nextRound;
    this.#nextRound = [];
    this.#round = this.#nextId++;
    this.#roundStartedMs = this.#clock.monotonicMs();
    this.#link.send({ type: 'read-index', id: this.#round });
  };

  #nextId = 1;

  onReadState(id: number, index: number, timeMs: number): void {
    if (id !== this.#round) return;
    this.#round = 0;
    this.#confirmedIndex = index;
    this.#confirmedAtMs = this.#roundStartedMs;
    for (const ticket of this.#inRound) {
      ticket.index = index;
      ticket.timeMs = timeMs;
      this.#waiting.push(ticket);
    }
    this.#inRound = [];
    this.#startRound();
    this.onApplied();
  }

  onReadFailed(id: number): void {
    if (id !== this.#round) return;
    this.#round = 0;
    this.#nextRound = [...this.#inRound, ...this.#nextRound];
    this.#inRound = [];
    this.#retryScheduled = true;
    this.#clock.after(READ_RETRY_MS, () => {
      this.#retryScheduled = false;
      this.#startRound();
    });
  }

  /**
   * Serves the tickets whose index is now applied. Called after every entry, so that no read sees more than its place
   * in a pipeline allows.
   */
  onApplied(): void {
    if (this.#waiting.length === 0 || !this.#state.bootstrapped) return;
    const applied = this.#state.appliedIndex;
    const due: ReadTicket[] = [];
    const rest: ReadTicket[] = [];
    for (const ticket of this.#waiting) (ticket.index <= applied ? due : rest).push(ticket);
    if (due.length === 0) return;
    this.#waiting = rest;
    for (const ticket of due) ticket.ready(undefined);
  }

  /**
   * Fails the tickets whose time is up, and gives up a round without any answer. Called when all messages from
   * consensus are handled. Reads that wait for entries being applied are served, however late.
   *
   * `isBehind`: this node catches up while others serve. Then this may be called at any time, and no read waits longer:
   * the client had better ask another node. The round goes on, as its answer may be queued behind entries to apply.
   */
  expire(isBehind: boolean, error: string): void {
    const now = this.#clock.monotonicMs();
    if (!isBehind && this.#round !== 0 && now - this.#roundStartedMs > this.#timeoutMs / 4)
      this.onReadFailed(this.#round);
    const { appliedIndex } = this.#state;
    if (isBehind || appliedIndex === this.#appliedBefore) this.#waiting = this.#failLate(this.#waiting, now, error);
    this.#appliedBefore = appliedIndex;
    this.#inRound = this.#failLate(this.#inRound, now, error);
    this.#nextRound = this.#failLate(this.#nextRound, now, error);
  }

  #failLate(tickets: ReadTicket[], now: number, error: string): ReadTicket[] {
    if (!tickets.some((ticket) => ticket.deadlineMs <= now)) return tickets;
    const late = tickets.filter((ticket) => ticket.deadlineMs <= now);
    const rest = tickets.filter((ticket) => ticket.deadlineMs > now);
    for (const ticket of late) ticket.ready(error);
    return rest;
  }
}
