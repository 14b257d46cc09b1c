// Tracks this node's clients in blocking commands, which the machine knows as waiters. Owns their timeouts, and ends
// waits through the log: after a timeout, or when a client is gone or unblocked.
//
// What must hold: a client whose wait is unknown to the machine is disconnected, and a wait without a client ends,
// whatever messages were lost. So both sides are compared regularly, and after each change of leader or machine.
import type { Timer } from '../../base/interfaces/clock.ts';
import { Errors } from '../../commands/errors.ts';
import { type Origin, putClients, RecordKind, UnblockReason } from '../../engine/machine/record-codec.ts';
import type { WaitingSession } from '../../engine/machine/waiters.ts';
import type { ServerHost } from '../host.ts';
import { BlockedReads } from './blocked-reads.ts';
import { EndedProcesses } from './ended-processes.ts';
import type { Blocked, SessionView } from './session-view.ts';
import { UnclaimedPops } from './unclaimed-pops.ts';

type Host = Pick<
  ServerHost,
  | 'engine'
  | 'failed'
  | 'flush'
  | 'group'
  | 'guard'
  | 'keyspace'
  | 'local'
  | 'log'
  | 'monotonicMs'
  | 'options'
  | 'pause'
  | 'questions'
  | 'resumeSoon'
  | 'sessions'
  | 'tracking'
>;

const COMPARE_MS = 100;
/** Silence of a member after which the leader ends the waits of its clients. */
const LEASE_MS = 2000;
/** Waits that one record ends. */
const ENDED_MAX = 1000;
/** Longest delay that a timer supports. */
const TIMER_MS_MAX = 2 ** 31 - 1;

interface Slot {
  readonly sequence: number;
  timer: Timer | undefined;
  /** The end of the wait is on its way through the log. */
  isEnding: boolean;
  /** The wait is over, and not through a record that ends waits: its command was served, or its client is gone. */
  hasEndedOtherwise: boolean;
  /** `Engine.takeovers` when the machine last had the wait. A later snapshot may skip the entry that serves it. */
  takeovers: number;
}

export class BlockedClients {
  readonly #server: Host;
  /** Blocked reads, which the machine doesn't know. */
  readonly reads: BlockedReads;
  readonly unclaimed: UnclaimedPops;
  readonly processes: EndedProcesses;
  readonly #slots = new Map<number, Slot>();
  /** Callbacks waiting to know whether a client is blocked. */
  readonly #unsettled: { readonly session: SessionView | undefined; readonly then: () => void }[] = [];
  #comparedMs = 0;
  #isEndingLost = false;
  #isWaking = false;
  #isLeaving = false;

  constructor(server: Host) {
    this.#server = server;
    this.reads = new BlockedReads(server);
    this.unclaimed = new UnclaimedPops(server);
    this.processes = new EndedProcesses(server);
  }

  get size(): number {
    return this.#slots.size + this.reads.size;
  }

  has(session: number): boolean {
    return this.#slots.has(session) || this.reads.has(session);
  }

  /** Blocks the session, whose command `sequence` has found nothing. */
  waits(session: number, sequence: number, timeoutMs: number): void {
    const { takeovers } = this.#server.engine;
    const slot: Slot = { sequence, timer: undefined, isEnding: false, hasEndedOtherwise: false, takeovers };
    this.#slots.set(session, slot);
    const client = this.#server.sessions.get(session);
    // The client may be gone, or this node may have given up on its command.
    if (client === undefined || client.closing || !client.order.owes(sequence)) return this.closed(session);
    client.order.blocked();
    if (client.inputHasEnded) return client.close();
    if (this.#isLeaving) return this.#end(session, slot, UnblockReason.lost);
    if (timeoutMs > 0) this.#time(session, slot, timeoutMs);
    // Keep reading, to notice the end of the client's input.
    this.#server.resumeSoon(client);
  }

  /** Ends all waits before this node stops. Each client is disconnected once it can be served no more. */
  leave(): void {
    this.#isLeaving = true;
    this.reads.leave();
    for (const [session, slot] of this.#slots) this.#end(session, slot, UnblockReason.lost);
  }

  /** Ends one client's wait, if it has one, and disconnects it. */
  dismiss(session: number): void {
    this.reads.dismiss(session);
    const slot = this.#slots.get(session);
    if (slot !== undefined) this.#end(session, slot, UnblockReason.lost);
  }

  /** Lets clients wait again after `leave`. */
  stay(): void {
    this.#isLeaving = false;
    this.reads.stay();
  }

  #time(session: number, slot: Slot, leftMs: number): void {
    const partMs = Math.min(leftMs, TIMER_MS_MAX);
    slot.timer = this.#server.options.clock.after(partMs, () => {
      if (leftMs > partMs) this.#time(session, slot, leftMs - partMs);
      else this.#end(session, slot, UnblockReason.timeout);
    });
  }

  /** Ends the wait of a client that was answered. */
  answered(session: number): void {
    const slot = this.#slots.get(session);
    if (slot === undefined) return;
    slot.timer?.cancel();
    slot.hasEndedOtherwise = !this.#server.engine.machine.waiters.isUnblocking;
    this.#slots.delete(session);
    // Waiting doesn't count as idleness for `timeout`.
    const client = this.#server.sessions.get(session);
    if (client !== undefined) client.lastActiveMs = this.#server.monotonicMs();
  }

  closed(session: number): void {
    this.reads.closed(session);
    const slot = this.#slots.get(session);
    if (slot === undefined) return;
    this.#end(session, slot, UnblockReason.lost);
    this.answered(session);
  }

  /**
   * Ends a client's wait. `done` gets 1 if this has ended it, 0, or an error. For a write only the log knows that: the
   * command may still be on its way through it, and a push may get there before the end of the wait.
   */
  unblock(id: number, withError: boolean, done: (answer: number | string) => void): void {
    this.#unsettled.push({ session: this.#server.sessions.get(id), then: () => this.#unblock(id, withError, done) });
    this.settle();
  }

  settle(): void {
    if (this.#unsettled.length === 0) return;
    for (const question of this.#unsettled.splice(0)) {
      if (this.#isSettled(question.session)) question.then();
      else this.#unsettled.push(question);
    }
  }

  #isSettled(session: SessionView | undefined): boolean {
    return (
      session === undefined ||
      session.closing ||
      session.order.idle ||
      session.lastSpec?.flags.includes('blocking') !== true ||
      this.#server.pause.has(session.id) ||
      this.has(session.id)
    );
  }

  #unblock(session: number, withError: boolean, done: (answer: number | string) => void): void {
    if (this.reads.unblock(session, withError)) return done(1);
    const slot = this.#slots.get(session);
    if (slot === undefined || slot.isEnding) return done(0);
    this.#end(session, slot, withError ? UnblockReason.asked : UnblockReason.timeout, done);
  }

  /** Ends the waits whose commands their users may no longer run. */
  endForbidden(isForbidden: (blocked: Blocked) => boolean): void {
    this.reads.endForbidden(isForbidden);
    const { engine, sessions } = this.#server;
    for (const waiter of engine.machine.waiters) {
      const slot = this.#slotOf(waiter);
      const session = sessions.get(waiter.session);
      if (slot === undefined || slot.isEnding || session === undefined) continue;
      const { db, command } = waiter;
      if (isForbidden({ session, db, command })) this.#end(session.id, slot, UnblockReason.forbidden);
    }
  }

  /** Returns the slot of a waiter, if that is a present client of this node. */
  #slotOf({ node, boot, session, sequence }: WaitingSession): Slot | undefined {
    const { origin } = this.#server.engine;
    const slot = node === origin.node && boot === origin.boot ? this.#slots.get(session) : undefined;
    return slot?.sequence === sequence ? slot : undefined;
  }

  #end(session: number, slot: Slot, reason: UnblockReason, done?: (answer: number | string) => void): void {
    if (slot.isEnding) return;
    slot.isEnding = true;
    this.#submit([{ ...this.#server.engine.origin, session, sequence: slot.sequence }], reason, (error) => {
      // After an error the client is disconnected, yet a push may still serve its command.
      done?.(slot.hasEndedOtherwise ? 0 : error === undefined ? 1 : Errors.uncertain);
      // The wait has ended without a reply, or its end could not be logged. In that case `compare` ends it once there
      // is a leader again.
      if (this.#slots.get(session) === slot) this.#hangUp(session, slot, error !== undefined);
    });
  }

  #hangUp(session: number, slot: Slot, mayWaitOn: boolean): void {
    const { engine, sessions } = this.#server;
    this.answered(session);
    sessions.get(session)?.hangUp(mayWaitOn || slot.takeovers !== engine.takeovers);
  }

  #submit(clients: readonly WaitingSession[], reason: UnblockReason, done: (error: string | undefined) => void): void {
    this.#server.engine.submitInternal(RecordKind.unblock, 0, (builder) => putClients(builder, reason, clients), done);
  }

  cron(nowMs: number): void {
    if (nowMs - this.#comparedMs >= COMPARE_MS) this.compare(nowMs);
    this.unclaimed.cron();
  }

  /** Ends waits that only this node or only the machine knows. */
  compare(nowMs: number): void {
    this.#comparedMs = nowMs;
    const { engine } = this.#server;
    const { waiters } = engine.machine;
    if (waiters.size === 0 && this.#slots.size === 0) return;
    const ownNode = engine.origin.node;
    const lost: WaitingSession[] = [];
    const known = new Set<number>();
    const due: WaitingSession[] = [];
    const logNowMs = engine.logClock.nowMs();
    for (const waiter of waiters) {
      this.processes.saw(waiter);
      const isOurs = waiter.node === ownNode;
      const slot = this.#slotOf(waiter);
      if (slot !== undefined) {
        known.add(waiter.session);
        slot.takeovers = engine.takeovers;
        if (waiters.isDue(waiter, logNowMs)) due.push(waiter);
      } else if (isOurs || this.isOfLostMember(waiter.node)) lost.push(waiter);
    }
    this.#wake(due);
    for (const [session, slot] of this.#slots) if (!known.has(session)) this.#hangUp(session, slot, false);
    if (lost.length === 0 || this.#isEndingLost || engine.leader === 0) return;
    this.#isEndingLost = true;
    if (lost.every(({ node }) => node === ownNode)) return this.#endLost(lost);
    // A client may wait through a member that has just come back.
    this.#server.group.renew(() =>
      this.#endLost(lost.filter(({ node }) => node === ownNode || this.isOfLostMember(node))),
    );
  }

  /** Has the machine run commands again for which an entry has become idle: only a record moves the log's time. */
  #wake(due: readonly WaitingSession[]): void {
    const { leader, machine } = this.#server.engine;
    if (due.length === 0 || this.#isWaking || leader === 0 || machine.pause.present !== undefined) return;
    this.#isWaking = true;
    // After an error the clients are still due at the next comparison.
    this.#submit(due.slice(0, ENDED_MAX), UnblockReason.due, () => (this.#isWaking = false));
  }

  /** Ends the waits of all clients of a process. */
  endWaitsOf({ node, boot }: Origin): void {
    const all = [...this.#server.engine.machine.waiters].filter((one) => one.node === node && one.boot === boot);
    // After an error, a client that still waits may be served, and the leader then calls this again.
    for (let at = 0; at < all.length; at += ENDED_MAX)
      this.#submit(all.slice(at, at + ENDED_MAX), UnblockReason.lost, () => undefined);
  }

  /** Returns true if this node leads, and has not heard from that member for a while. */
  isOfLostMember(node: number): boolean {
    const { engine, group } = this.#server;
    return engine.isLeader && (this.processes.isDisconnected(node) || group.isLost(node, LEASE_MS));
  }

  #endLost(lost: readonly WaitingSession[]): void {
    if (lost.length === 0) {
      this.#isEndingLost = false;
      return;
    }
    this.#submit(lost.slice(0, ENDED_MAX), UnblockReason.lost, (error) => {
      this.#isEndingLost = false;
      if (error === undefined && lost.length > ENDED_MAX) this.compare(this.#server.monotonicMs());
    });
  }
}
