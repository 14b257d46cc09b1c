// Queues the reads of one connection that can't run at once: they wait for a ticket, for earlier writes, or for the
// deletion of expired keys. While the log index of one is unknown, the connection sends no write, so no
// later write is applied before an earlier read.
//
// A ticket serves all reads of its level among the bytes that had arrived when it was taken: it is newer than every
// write that was acknowledged before they were sent. So a pipeline that mixes reads and writes waits for one round, and
// its writes then share an entry. Each read still runs in its place between the connection's writes.
//
// A read runs only while the connection has room for output. The exception is one with a later write under way, since
// apply waits for no client. reply-forecast.ts holds such a write back if the reads before it look large.
import type { ClientTraffic, ReadConsistency } from '../../commands/api.ts';
import { Errors } from '../../commands/errors.ts';
import type { Engine } from '../../engine/engine.ts';
import type { ReadTicket } from '../../engine/reads.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ReplySize } from './reply-forecast.ts';
import type { ReplyOrder } from './reply-order.ts';
import { SHORT_REPLY_BYTES } from './reply-turns.ts';

export const LINEARIZABLE: ReadConsistency = { kind: 'linearizable' };

/** Result of an admission in place of a time. */
export const NOT_ADMITTED = -1;

/** Read ticket, or the error that makes it useless. */
export interface Ticket {
  readonly ticket: ReadTicket;
  readonly level: ReadConsistency;
  /** Bytes of input that had arrived when the ticket was taken. */
  readonly inputBytes: number;
  error: string | undefined;
}

export interface WaitingReadsHost {
  readonly engine: Engine;
  readonly forecast: { ranAtOnce(): void };
  readonly traffic: Readonly<ClientTraffic>;
  /** Bytes of input up to the end of the command being dispatched, or more. */
  readonly commandEndBytes: number;
  /** Deletes the expired keys that the last read met, through the log; or does the slow work of the last EXEC. */
  prepareRetry(done: (error: string | undefined) => void): void;
  /** Adds what this node knows about the cause of an error. */
  explain(error: string): string;
  readonly protocol: 2 | 3;
  writerFor(silent: boolean, protocol: 2 | 3): Reply;
  /** Called after a read of the present state. */
  sawState(): void;
  /** Called when a reply was written or may be now. */
  progressed(): void;
  /** Returns whether the connection is closed instead of answering a read with this error. */
  hangsUpFor(error: string): boolean;
  hangUp(): void;
  /** True while the client must read before it gets more replies. */
  readonly isOutputFull: boolean;
  /** True if the unsent replies are so long that the connection would soon be closed. */
  readonly isOutputOverrun: boolean;
  /** Has `resume` called once the connection may have room for output. */
  awaitRoom(): void;
  /** True while large replies wait for the budget of connections. `waitsForTurn` has `resume` called later. */
  readonly areTurnsTaken: boolean;
  waitsForTurn(bytes: number): boolean;
  /** Tells the budget of a long reply at once: one apply may run the reads of all connections. */
  countOutput(): void;
}

/** Memory of a waiting read beside its command: its closures, and as much again until they are collected. */
const READ_BYTES = 2048;

export interface WaitingRead {
  /** Length of the command, if the read keeps a copy. */
  readonly commandBytes?: number;
  /** Writes the reply, or returns true if it has met expired keys. */
  readonly attempt: (reply: Reply, timeMs: number) => boolean;
  /** Returns the size that the reply would have now; undefined if it is small. */
  readonly size?: () => ReplySize | undefined;
  /** Called if the answer is an error. */
  readonly failed?: () => void;
}

export class WaitingReads {
  readonly #host: WaitingReadsHost;
  readonly #order: ReplyOrder;
  #unresolved = 0;
  /** Time by which the reads of this run over the input are judged. */
  #admittedMs = NOT_ADMITTED;
  /** Writes that the connection had sent when this run began. */
  #writesBefore = 0;
  /** Newest ticket, while later reads may share it. */
  #shared: Ticket | undefined;
  /** Reads of this connection so far, queued or not, and those of them that are answered. */
  sent = 0;
  answered = 0;
  /** Memory of the reads that wait. */
  heldBytes = 0;
  /** True while the next reply is that of a read which waits only for room for output. */
  waitForRoom = false;
  /** True while it is that of a large read which waits only for its turn. */
  #waitForTurn = false;

  constructor(host: WaitingReadsHost, order: ReplyOrder) {
    this.#host = host;
    this.#order = order;
  }

  /** Returns whether a write must wait. The ticket is then hurried, so that the write may still join the open batch. */
  stallsWrite(): boolean {
    if (this.#unresolved === 0) return this.waitForRoom || this.#waitForTurn;
    this.#host.engine.reads.hurry();
    return true;
  }

  /** Runs the reads that have waited for room, as far as there is some now. */
  resume(): void {
    if (this.waitForRoom || this.#waitForTurn) this.#order.advance();
  }

  /** Requires a new admission: a new run over the input begins, or a command may have changed what reads may see. */
  requireAdmission(): void {
    this.#writesBefore = this.#order.sent;
    this.#admittedMs = NOT_ADMITTED;
  }

  /** Makes the next read take a new ticket. */
  outdate(): void {
    this.#shared = undefined;
  }

  /**
   * Returns the time by which a read at the connection's level may run at once, or NOT_ADMITTED. The engine's consent
   * covers a whole run over the input, since nothing is applied meanwhile.
   */
  admit(level: ReadConsistency): number {
    if (this.#admittedMs === NOT_ADMITTED) this.#admittedMs = this.#admitByEngine(level);
    return this.#admittedMs === NOT_ADMITTED ? this.#admitByTicket(level) : this.#admittedMs;
  }

  /** Does the same for a single read at any level. */
  admitOne(level: ReadConsistency): number {
    const timeMs = this.#admitByEngine(level);
    return timeMs === NOT_ADMITTED ? this.#admitByTicket(level) : timeMs;
  }

  #admitByEngine(level: ReadConsistency): number {
    const { reads } = this.#host.engine;
    if (!reads.admit(level)) return NOT_ADMITTED;
    // A later read must not be judged by the ticket's earlier time.
    this.#shared = undefined;
    return reads.timeMs;
  }

  #admitByTicket(level: ReadConsistency): number {
    const ticket = this.#sharedFor(level)?.ticket;
    return ticket !== undefined && this.#host.engine.reads.mayServe(ticket) ? ticket.timeMs : NOT_ADMITTED;
  }

  #sharedFor(level: ReadConsistency): Ticket | undefined {
    const shared = this.#shared;
    if (shared === undefined || shared.error !== undefined) return undefined;
    const isSameLevel =
      shared.level === level || (shared.level.kind === 'linearizable' && level.kind === 'linearizable');
    return isSameLevel && this.#host.commandEndBytes <= shared.inputBytes ? shared : undefined;
  }

  /** Notes a read that was answered without the queue. */
  ranAtOnce(): void {
    this.sent++;
    this.answered++;
    this.#host.forecast.ranAtOnce();
    this.#host.sawState();
  }

  /** Returns the ticket for a read that is not admitted, or not next. */
  take(level: ReadConsistency): Ticket {
    return (this.#shared = this.#sharedFor(level) ?? this.#takeNew(level));
  }

  /** The ticket counts as unresolved until its index is known. Stands apart, since its closure costs an allocation. */
  #takeNew(level: ReadConsistency): Ticket {
    const { reads } = this.#host.engine;
    const { inputBytes } = this.#host.traffic;
    const state = {
      ticket: undefined as unknown as ReadTicket,
      level,
      inputBytes,
      error: undefined as string | undefined,
    };
    const ready = (error: string | undefined): void => {
      if (unresolved) this.#unresolved--;
      state.error = error && this.#host.explain(error);
      this.#order.advance();
      this.#host.progressed();
    };
    state.ticket = reads.take(level, ready, this.#order.sent > this.#writesBefore);
    // The client chooses a causal read's index: it may be beyond the log.
    const unresolved = state.ticket.index < 0 || (level.kind === 'causal' && !reads.mayServe(state.ticket));
    if (unresolved) this.#unresolved++;
    return state;
  }

  /**
   * Queues a read until its ticket is good or, if `waiting` is the time by which the read was judged, until the
   * expired keys that it met are deleted. If it meets more of them, it runs again, judged at the same time, once they
   * are deleted. If later writes are under way, it can't wait for that, or they would be answered and seen first. Then
   * it is judged by the log's time, by which every expired key is gone.
   */
  run(waiting: Ticket | number, silent: boolean, { attempt, commandBytes = 0, failed, size }: WaitingRead): void {
    const host = this.#host;
    const { protocol } = host;
    const order = this.#order;
    const after = order.sent;
    const { takeovers } = host.engine;
    const judged = typeof waiting === 'number';
    let deleting = false;
    let failure: string | undefined;
    let expected: ReplySize | undefined;
    const expectedBytes = silent || size === undefined ? undefined : () => (expected = size())?.bytes ?? 0;
    const giveUp = (error: string): void => {
      this.answered++;
      this.heldBytes -= READ_BYTES + commandBytes;
      failed?.();
      host.writerFor(silent, protocol).error(error);
    };
    const waitForDeletion = (): void => {
      deleting = true;
      this.#unresolved++;
      host.prepareRetry((error) => {
        this.#unresolved--;
        deleting = false;
        failure = error;
        order.advance();
        host.progressed();
      });
    };
    if (judged) waitForDeletion();
    const run = (): boolean => {
      const hasWaitedForRoom = this.waitForRoom;
      this.waitForRoom = this.#waitForTurn = false;
      if (deleting) return false;
      // A snapshot may contain the later writes, and the state before them is gone.
      const isOvertaken = order.sent > after && host.engine.takeovers !== takeovers;
      const { isDropped } = host.engine.machine;
      const error = isOvertaken
        ? Errors.skipped
        : (failure ?? (isDropped ? Errors.loading : judged ? undefined : waiting.error));
      if (error !== undefined && order.sent === after && host.hangsUpFor(error)) {
        host.hangUp();
        return false;
      }
      if (error !== undefined) {
        giveUp(error);
        return true;
      }
      const { reads, machine } = host.engine;
      if (!judged && !reads.mayServe(waiting.ticket)) return false;
      if (!silent && host.isOutputFull) {
        if (order.sent === after) {
          this.waitForRoom = true;
          if (!hasWaitedForRoom) host.awaitRoom();
          return false;
        }
        if (host.isOutputOverrun) {
          giveUp(Errors.unreadReplies);
          return true;
        }
      }
      if (!silent && order.sent === after && host.areTurnsTaken) {
        expected = size?.();
        this.#waitForTurn = host.waitsForTurn(expected?.knownBytes ?? 0);
        if (this.#waitForTurn) return false;
      }
      const timeMs = order.sent > after ? machine.timeMs : judged ? waiting : waiting.ticket.timeMs;
      const reply = host.writerFor(silent, protocol);
      const bytesBefore = reply.pendingBytes ?? 0;
      if (attempt(reply, timeMs)) {
        waitForDeletion();
        return false;
      }
      const replyBytes = (reply.pendingBytes ?? 0) - bytesBefore;
      expected?.measured(replyBytes);
      if (replyBytes > SHORT_REPLY_BYTES) host.countOutput();
      this.answered++;
      this.heldBytes -= READ_BYTES + commandBytes;
      host.sawState();
      return true;
    };
    this.sent++;
    this.heldBytes += READ_BYTES + commandBytes;
    order.wait({ after, run, giveUp, isDeleting: () => deleting, expectedBytes });
  }
}
