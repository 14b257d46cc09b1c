// Decides whether this node can serve. It asks for a read index a few times a second, as a linearizable read does, and
// waits until that is applied. One such question covers the leader, the network, the log's disk and apply, and writes
// nothing. The probes, the node's role, its answers as a Sentinel and turn-away.ts all use this verdict.
//
// What must hold:
// - Waiting is counted in ticks, without the time of long records. So neither a pause of the process nor a record that
//   every member must compute turns the verdict.
// - The verdict returns only after a prompt answer, so that a node which stays seconds behind does not flap.
// - A node names itself as the leader only while it can serve, unless it is the only member.
import type { ReadTicket } from '../engine/reads.ts';
import type { ServerHost } from './host.ts';
import { NO_LEADER } from './info/waiting.ts';
import { LINEARIZABLE } from './sessions/waiting-reads.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'monotonicMs' | 'options'>;

const TICK_MS = 100;
/**
 * Most time that one late tick counts for, once the verdict is false. A busy machine must not turn the verdict, but
 * neither should it keep clients waiting for twice as long afterwards.
 */
const LATE_TICK_MS_MAX = 500;
const TICKS_BETWEEN_QUESTIONS = 2;
/** Wait after which the verdict turns false. With long election timeouts, a failover must still fit into it. */
const WAIT_MS = 2000;
const WAIT_ELECTIONS = 4;

export interface AvailabilityEvents {
  /** Called when a question has been answered in time, also if the verdict was true already. */
  confirmed(): void;
  /** Called when the verdict has changed, and after each tick. */
  review(): void;
}

interface Question {
  ticket?: ReadTicket;
  ageMs: number;
}

export class Availability {
  readonly #server: Host;
  readonly #events: AvailabilityEvents;
  readonly #waitMsMax: number;
  #question: Question | undefined;
  /** Highest index that an answer has named. */
  #readIndex = 0;
  #restTicks = 0;
  /** Time since the first question after the last confirmation. */
  #waitedMs = 0;
  /** Parts of that time: since apply has last moved, and since the leader has last answered. */
  #unmovedMs = 0;
  #unansweredMs = 0;
  #last = { atMs: 0, longApplyMs: 0, index: 0, record: 0, commit: 0 };
  #ledTerm = 0;
  #isRunning = false;
  /** False until the first question is answered. */
  hasServed = false;

  constructor(server: Host, events: AvailabilityEvents) {
    this.#server = server;
    this.#events = events;
    this.#waitMsMax = Math.max(WAIT_MS, WAIT_ELECTIONS * server.options.config.values['election-timeout-ms']);
  }

  /** Begins to ask. Until then the verdict is true. */
  start(): void {
    this.#isRunning = true;
    this.#last.atMs = this.#server.monotonicMs();
    this.#ask();
    this.#scheduleTick();
  }

  stop(): void {
    this.#isRunning = false;
  }

  get canServe(): boolean {
    return this.#waitedMs < this.#waitMsMax;
  }

  /** Time for which the verdict has been false. */
  get unavailableMs(): number {
    return Math.max(0, this.#waitedMs - this.#waitMsMax);
  }

  /** True if this node cannot serve, and has other members to which clients could turn. */
  get shouldBeAvoided(): boolean {
    return !this.canServe && !this.#server.group.isAlone;
  }

  /** True if the leader has long confirmed no read of this node. A node that merely lags still gets confirmations. */
  get isUnconfirmed(): boolean {
    return this.#unansweredMs >= this.#waitMsMax;
  }

  /** Leader to name to clients; 0: none. */
  get leader(): number {
    const { engine } = this.#server;
    return engine.isLeader && this.shouldBeAvoided ? 0 : engine.leader;
  }

  /**
   * True if this node believes in a leader, but has applied nothing or got no answer for so long that its writes are
   * UNCERTAIN. Its disk or its consensus thread may hang, or its messages may not reach the leader. A node that merely
   * lags will still learn the outcomes.
   */
  get isStalled(): boolean {
    if (!this.shouldBeAvoided) return false;
    const { engine, options } = this.#server;
    return (
      engine.leader !== 0 &&
      Math.max(this.#unmovedMs, this.#unansweredMs) >= options.config.values['uncertain-after-ms']
    );
  }

  /**
   * True if this node has no leader, and has waited so long that the writes it has sent are UNCERTAIN. A node that can
   * receive but not send learns of the loss seconds after its writes have stopped.
   */
  get isCutOff(): boolean {
    const { engine, options } = this.#server;
    return this.shouldBeAvoided && engine.leader === 0 && this.#waitedMs >= options.config.values['uncertain-after-ms'];
  }

  /** Reason why this node cannot serve: one line of ASCII without "=". */
  get whyUnavailable(): string | undefined {
    if (this.canServe) return undefined;
    const { engine } = this.#server;
    const wanted = Math.max(this.#readIndex, engine.commitIndex);
    const { appliedIndex } = engine.machine;
    if (engine.leader === 0) return NO_LEADER;
    if (appliedIndex < wanted) return `this node is behind: it has applied ${appliedIndex} of ${wanted} entries`;
    const other = engine.isLeader ? 'a majority' : 'its leader';
    return `this node gets no timely answer from ${other}: check the network, and the disk of its log`;
  }

  /** Call it when the leader or the term has changed. */
  stateChanged(): void {
    const { engine } = this.#server;
    const isElected = engine.isLeader && engine.term !== this.#ledTerm;
    if (isElected) this.#ledTerm = engine.term;
    if (!this.#isRunning || engine.leader === 0 || (this.canServe && this.hasServed)) return;
    // A majority has just voted for this node, and clients that ask for the new leader should find it at once.
    if (isElected && !engine.loading && engine.machine.appliedIndex >= engine.commitIndex) this.#confirm();
    else this.#ask();
  }

  #ask(): void {
    const { reads } = this.#server.engine;
    if (reads.admit(LINEARIZABLE)) return this.#confirm();
    const question: Question = { ageMs: 0 };
    this.#question = question;
    question.ticket = reads.take(LINEARIZABLE, (error) => {
      if (this.#question !== question) return;
      this.#question = undefined;
      if (error !== undefined) return;
      this.#unansweredMs = 0;
      if (this.canServe || question.ageMs <= this.#waitMsMax / 2) this.#confirm();
      else this.#server.options.clock.endOfTurn(() => this.#ask());
    });
  }

  #confirm(): void {
    const { canServe, hasServed } = this;
    this.#question = undefined;
    this.#restTicks = TICKS_BETWEEN_QUESTIONS;
    this.#waitedMs = this.#unmovedMs = this.#unansweredMs = 0;
    this.hasServed = true;
    this.#events.confirmed();
    if (!canServe && hasServed) this.#server.log.info({}, 'this node can serve again');
    // The answer may come inside apply.
    if (!canServe || !hasServed) this.#server.options.clock.endOfTurn(() => this.#events.review());
  }

  #scheduleTick(): void {
    this.#server.options.clock.after(TICK_MS, () => {
      if (!this.#isRunning) return;
      this.#tick();
      this.#events.review();
      this.#scheduleTick();
    });
  }

  #tick(): void {
    const { engine, log } = this.#server;
    const { index, record } = engine.machine.place;
    const commit = engine.commitIndex;
    const now = { atMs: this.#server.monotonicMs(), longApplyMs: engine.applyTimes.longMs, index, record, commit };
    const last = this.#last;
    this.#last = now;
    if (this.#restTicks > 0) {
      if (--this.#restTicks === 0) this.#ask();
      return;
    }
    const { canServe } = this;
    const readIndex = this.#question?.ticket?.index ?? -1;
    this.#readIndex = Math.max(this.#readIndex, readIndex);
    // A node that refuses reads for its backlog has no excuse: its records may be long only because its tier is slow.
    const excusedMs = engine.isBehind ? 0 : now.longApplyMs - last.longApplyMs;
    const ms = Math.min(canServe ? TICK_MS : LATE_TICK_MS_MAX, Math.max(0, now.atMs - last.atMs - excusedMs));
    this.#waitedMs += ms;
    this.#unmovedMs = index === last.index && record === last.record ? this.#unmovedMs + ms : 0;
    if (readIndex >= 0) this.#unansweredMs = 0;
    // The answer may be queued behind entries that are still to be applied.
    else if (engine.machine.appliedIndex >= last.commit) this.#unansweredMs += ms;
    // The next leader gets the whole time to commit the writes that have waited for it.
    if (engine.leader === 0) this.#unmovedMs = this.#unansweredMs = 0;
    if (this.#question === undefined) this.#ask();
    else this.#question.ageMs += Math.min(ms, TICK_MS);
    // A node that starts has lines of its own for what it waits for.
    if (canServe && !this.canServe && this.hasServed)
      log.warn({ reason: this.whyUnavailable }, 'this node cannot serve');
  }
}
