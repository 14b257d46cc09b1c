// Decisions when a read may be served. Owns the tickets of waiting reads and the rounds that confirm them.
//
// A round is a request to consensus for a read index. On the leader it may instead ride on an entry that leaves anyway:
// once that entry is committed, every write that was acknowledged before it left lies before it in the log.
//
// What must hold (docs/guarantees.md):
// - A linearizable ticket's index is at least the commit index of the cluster at the moment when the ticket was taken:
//   by a round that began after that moment, or by a lease in the shared cell. Consensus publishes a lease only for a
//   single voter, or with read-consistency lease.
// - A ticket is served exactly once, when applied ≥ its index, or failed.
// - No read waits for an entry, and so for a disk, for longer than RIDE_MS_MAX, unless it must see that entry.
import type { LogClock } from '../base/log-clock.ts';
import type { Clock, Timer } from '../base/interfaces/clock.ts';
import type { LeaseCellReader } from '../base/interfaces/lease-cell.ts';
import type { CommittedEntry, EngineLink } from '../base/interfaces/link.ts';
import type { ReadConsistency } from '../commands/api.ts';
import type { EngineOptions } from './engine-options.ts';

/** Right of a read to be served once `index` is applied. `index` is −1 while a round is under way. */
export interface ReadTicket {
  /** Place in the order in which this node's tickets were taken, from 1. */
  readonly number: number;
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

/** Writes that this node has taken and not proposed yet. */
export interface OpenWrites {
  /** Returns true if there are some, and this node leads. */
  exist(): boolean;
  /** Proposes them, unless they must wait. */
  flush(): void;
}

interface Round {
  /** Id of the request to consensus, or of the proposal on which the round rides. */
  readonly id: number;
  /** Number of the newest ticket when the round began. It confirms no later one. */
  readonly lastTicket: number;
  readonly startedMs: number;
  readonly startedWallMs: number;
}

const READ_RETRY_MS = 20;
/** Longest commit after which rounds still ride on entries. With slower disks or links, a request is answered sooner. */
export const QUICK_COMMIT_MS = 3;
/** Time after which the tickets of a ride get a request after all. */
export const RIDE_MS_MAX = 10;

export class Reads {
  readonly #cell: LeaseCellReader;
  readonly #link: EngineLink;
  readonly #clock: Clock;
  readonly #logClock: LogClock;
  readonly #state: ReadsState;
  readonly #writes: OpenWrites;
  readonly #timeoutMs: number;
  /** Tickets whose index is known and not yet applied. */
  #waiting: ReadTicket[] = [];
  /** Tickets without an index, by ascending number. */
  #unconfirmed: ReadTicket[] = [];
  #lastTicket = 0;
  /** Rounds under way, at most one of each kind. */
  #request: Round | undefined;
  #ride: Round | undefined;
  #rideTimer: Timer | undefined;
  /** True if a ticket needs a request: it is in no round, and waits for no entry that is about to leave. */
  #wantsRequest = false;
  #nextRequest = 1;
  #retryScheduled = false;
  /** True if the last entry of this node was committed within QUICK_COMMIT_MS, and no ride was given up since. */
  #commitsQuickly = false;
  /** Newest finished round, and the index that it proved: that state was current when the round began, or later. */
  #confirmed: Round | undefined;
  #confirmedIndex = -1;
  /** Applied index at the last call of `expire`. */
  #appliedBefore = 0;
  /** Log time for the read that `admit` just allowed. */
  timeMs = 0;

  constructor({ machine, cell, link, clock, leaderWaitMs }: EngineOptions, logClock: LogClock, writes: OpenWrites) {
    this.#cell = cell;
    this.#link = link;
    this.#clock = clock;
    this.#logClock = logClock;
    this.#state = machine;
    this.#writes = writes;
    this.#timeoutMs = leaderWaitMs;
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
        if (this.#confirmedAgeMs > level.stalenessMs || state.appliedIndex < this.#confirmedIndex)
          return this.admit({ kind: 'linearizable' });
        this.timeMs = state.timeMs;
        return true;
    }
  }

  /** Time since the newest finished round began. Both clocks count: a suspended machine stops the monotonic one. */
  get #confirmedAgeMs(): number {
    const round = this.#confirmed;
    if (round === undefined) return Infinity;
    return Math.max(this.#clock.monotonicMs() - round.startedMs, this.#clock.wallMs() - round.startedWallMs);
  }

  /**
   * Takes a ticket for a read that can't be served now. `ready` is called later, never from inside this call.
   * `followsWrite`: the read waits anyway for a write that was just taken, so its round may wait for that entry.
   */
  take(level: ReadConsistency, ready: (error: string | undefined) => void, followsWrite = false): ReadTicket {
    const now = this.#clock.monotonicMs();
    const number = ++this.#lastTicket;
    const ticket: ReadTicket = { number, index: -1, timeMs: 0, deadlineMs: now + this.#timeoutMs, ready };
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
      this.#unconfirmed.push(ticket);
      if (!(followsWrite && this.#commitsQuickly && this.#writes.exist())) this.#requestSoon();
    }
    return ticket;
  }

  /** Returns true if this ticket may be served now. For tickets that wait behind other replies of their connection. */
  mayServe(ticket: ReadTicket): boolean {
    return ticket.index >= 0 && this.#state.bootstrapped && this.#state.appliedIndex >= ticket.index;
  }

  get #areAllInRounds(): boolean {
    const newest = this.#unconfirmed.at(-1)?.number ?? 0;
    return newest <= (this.#request?.lastTicket ?? 0) || newest <= (this.#ride?.lastTicket ?? 0);
  }

  /** Lets no ticket wait any longer for an entry that has not left yet. */
  hurry(): void {
    if (!this.#areAllInRounds) this.#requestSoon();
  }

  /** Waits for the end of the turn: the other connections that are read in it would miss a round that began now. */
  #requestSoon(): void {
    if (!this.#wantsRequest && this.#request === undefined) this.#clock.endOfTurn(this.#turnEnded);
    this.#wantsRequest = true;
  }

  readonly #turnEnded = (): void => {
    if (this.#commitsQuickly && this.#writes.exist()) this.#writes.flush();
    this.#requestIfWanted();
  };

  #requestIfWanted(): void {
    if (!this.#wantsRequest || this.#request !== undefined || this.#retryScheduled) return;
    this.#wantsRequest = false;
    if (this.#unconfirmed.length === 0) return;
    this.#request = this.#beginRound(this.#nextRequest++);
    this.#link.send({ type: 'read-index', id: this.#request.id });
  }

  #beginRound(id: number): Round {
    const clock = this.#clock;
    return { id, lastTicket: this.#lastTicket, startedMs: clock.monotonicMs(), startedWallMs: clock.wallMs() };
  }

  /** Lets the tickets that are in no round yet ride on this proposal. Call it before the proposal leaves. */
  onProposal(id: number): void {
    if (this.#areAllInRounds) return;
    if (!this.#commitsQuickly || this.#ride !== undefined) return this.#requestSoon();
    this.#wantsRequest = false;
    this.#ride = this.#beginRound(id);
    this.#rideTimer = this.#clock.after(RIDE_MS_MAX, this.#giveUpRide);
  }

  readonly #giveUpRide = (): void => {
    this.#ride = undefined;
    this.#commitsQuickly = false;
    this.hurry();
  };

  /**
   * Serves the tickets that ride on this entry, before it is applied. So an XREAD of new entries still gets the one that
   * another connection has added right after it.
   */
  beforeEntry({ index, proposal, takenMs, committedMs }: CommittedEntry): void {
    if (proposal !== 0) this.#commitsQuickly = committedMs - takenMs <= QUICK_COMMIT_MS;
    const ride = this.#ride;
    if (ride?.id !== proposal) return;
    this.#ride = undefined;
    this.#rideTimer?.cancel();
    this.#confirm(ride, index - 1, this.#logClock.nowMs());
    this.onApplied();
  }

  onReadState(id: number, index: number, timeMs: number): void {
    const request = this.#request;
    if (request?.id !== id) return;
    this.#request = undefined;
    // A leader judges by the clock that stamps its entries. That of consensus may differ, as after a move of slots.
    this.#cell.load();
    this.#confirm(request, index, this.#cell.selfIsLeader ? this.#logClock.nowMs() : timeMs);
    this.#requestIfWanted();
    this.onApplied();
  }

  #confirm(round: Round, index: number, timeMs: number): void {
    if (round.lastTicket > (this.#confirmed?.lastTicket ?? 0)) {
      this.#confirmed = round;
      this.#confirmedIndex = index;
    }
    let count = 0;
    for (const ticket of this.#unconfirmed) {
      if (ticket.number > round.lastTicket) break;
      ticket.index = index;
      ticket.timeMs = timeMs;
      this.#waiting.push(ticket);
      count++;
    }
    this.#unconfirmed.splice(0, count);
  }

  onReadFailed(id: number): void {
    if (this.#request?.id !== id) return;
    this.#request = undefined;
    this.#wantsRequest = this.#retryScheduled = true;
    this.#clock.after(READ_RETRY_MS, () => {
      this.#retryScheduled = false;
      this.#requestIfWanted();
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
    const request = this.#request;
    if (!isBehind && request !== undefined && now - request.startedMs > this.#timeoutMs / 4)
      this.onReadFailed(request.id);
    // The writes for whose entry a ticket waits may have been refused.
    this.hurry();
    const { appliedIndex } = this.#state;
    if (isBehind || appliedIndex === this.#appliedBefore) this.#waiting = this.#failLate(this.#waiting, now, error);
    this.#appliedBefore = appliedIndex;
    this.#unconfirmed = this.#failLate(this.#unconfirmed, now, error);
  }

  #failLate(tickets: ReadTicket[], now: number, error: string): ReadTicket[] {
    if (!tickets.some((ticket) => ticket.deadlineMs <= now)) return tickets;
    const late = tickets.filter((ticket) => ticket.deadlineMs <= now);
    const rest = tickets.filter((ticket) => ticket.deadlineMs > now);
    for (const ticket of late) ticket.ready(error);
    return rest;
  }
}
