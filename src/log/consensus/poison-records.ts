// Decisions on records that ended a node's process. The leader asks every member for its status at the record, and decides:
// - If a member has applied it, the record stays, for a client may have been answered. Nodes whose process it ended
//   apply it again, without a time limit; if that ends the process once more, they start from a later snapshot.
// - If no member has applied it, and it ended two members (or a single node twice), it is refused (poison-refusals.ts).
//   A leader counts as a single node while all others are stuck at earlier records that stay.
// - Otherwise an operator may decide, with HOLDFAST REFUSE. A kill looks like a record that fills the memory, and is no
//   proof against the record. So a node that gets no decision tries again by itself, with growing pauses.
// Consensus does this without the state machine, which can't get past the record.
//
// Each question has a round, a number that rises with every question and every leader. Answers and decisions name the
// round, so a late one says nothing about the next question.
// What must hold:
// - [all-have-promised] A record is refused only once every member, learners included, has promised in one round to
//   apply nothing from its entry on, and none of them may have told a client of it. No member that had the entry has
//   left since, or lost its disk; one that left before has applied nothing after its removal.
// - [promise-on-disk] A promise is on disk before it is sent. It ends with the refusal's commit, or when the leader of
//   its round or of a later one ends it.
// - [decides-after-commit] A leader decides only once an entry of its own term is committed and every refusal in its
//   log is settled: it then knows what an earlier leader decided.
// - [witness-not-asked] Witnesses apply nothing: they are not asked, and count nowhere above.
// - [stopped-delivers-nothing] A node that has stopped before an entry gives its engine nothing from that entry on.
// - [retry-unbound] A node tries again only while no promise binds it, and from then on reports that it is applying the
//   entry.
import { assert } from '../../base/assert.ts';
import type { ApplyHistory, EndedRecord } from '../../base/interfaces/apply-marks.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { PoisonState } from '../../base/interfaces/link.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { LogBase } from '../../base/log-base.ts';
import { firstOf, isBefore, isSamePlace, type LogPlace } from '../../base/log-place.ts';
import type { RaftNode } from '../raft/raft.ts';
import { encodeRefusal, type PoisonRefusals } from './poison-refusals.ts';

/** Status of a member at an entry. */
export const RecordStatus = {
  /** Not reached: the member's engine may get to the entry at any time. */
  coming: 1,
  /** Given to the member's engine, which may be applying it. */
  applying: 2,
  applied: 3,
  /** Promised: the member applies nothing from the entry on before it hears the decision. */
  waits: 4,
  /** Failed: a record of the entry ended the member's process. */
  ended: 5,
  /** Failed there or at an earlier entry, and an earlier process may have applied the record and answered its client. */
  endedLater: 6,
  /** Refused: the entry that refuses the record is committed there. */
  refused: 7,
} as const;
export type RecordStatus = (typeof RecordStatus)[keyof typeof RecordStatus];

export const isRecordStatus = (value: unknown): value is RecordStatus =>
  (Object.values(RecordStatus) as unknown[]).includes(value);

interface Question extends LogPlace {
  /** True when members that have not reached the entry must promise to wait before it. */
  readonly promises: boolean;
  readonly round: number;
}

/** Message between members about a record that ended a process. */
export type PoisonMessage =
  /** Status of a member. Round 0: unasked, as this member has stopped before the entry. */
  | {
      readonly what: 'status';
      readonly index: number;
      readonly record: number;
      readonly status: RecordStatus;
      readonly round: number;
    }
  | ({ readonly what: 'ask' } & Question)
  /**
   * Decision of the leader to apply the entry. `retries`: another member could apply it, so members that it ended try
   * again.
   */
  | {
      readonly what: 'goOn';
      readonly index: number;
      readonly record: number;
      readonly retries: boolean;
      readonly round: number;
    };

interface Report extends LogPlace {
  readonly status: RecordStatus;
  readonly round: number;
  readonly atMs: number;
}

export interface PoisonRecordsOptions {
  readonly id: number;
  readonly raft: Pick<
    RaftNode,
    'role' | 'leader' | 'term' | 'commit' | 'committedInTerm' | 'configuration' | 'propose' | 'hasData'
  >;
  readonly marks: ApplyHistory;
  readonly refusals: PoisonRefusals;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memberName: (id: number) => string;
  /**
   * Returns true when the member is connected with the data directory that the log names, and its release knows these
   * messages.
   */
  readonly canAsk: (id: number) => boolean;
  /** Returns true when the member is connected, and has not caught up since it lost its data. */
  readonly isRejoining: (id: number) => boolean;
  /** Returns true when a member has left, or come back without its data, since this entry. */
  readonly hasLostMember: (since: number) => boolean;
  readonly send: (to: number, message: PoisonMessage) => void;
  /** Returns true when the record hands slots over to another shard or from one. */
  readonly isHandover: (place: LogPlace) => boolean;
  /** Asks for a read index; `done` gets undefined if the request fails. */
  readonly readIndex: (done: (index: number | undefined) => void) => void;
  /** Returns the last entry given to this node's engine. */
  readonly delivered: () => number;
  /** Called when the engine may be given more. */
  readonly released: () => void;
  /** First pause before this node tries an undecided record again; each further death doubles it. */
  readonly retryPauseMs?: number | undefined;
}

const POLL_MS = 250;
/** Time for which an answer counts. */
const FRESH_MS = 2000;
/** First pause before a retry: longer than members that are present need for a decision. */
const RETRY_PAUSE_MS = 5000;
const RETRY_PAUSE_MS_MAX = 300_000;
const HOUR_MS = 3_600_000;
/** Refusals within an hour after which an operator must decide. */
const REFUSALS_AN_HOUR_MAX = 3;
/**
 * Rounds available to a leader: more than it uses in a year. A round begins at term × this, so it is exact up to term
 * 2^26, which takes two years of an election every second.
 */
export const ROUNDS_A_TERM = 2 ** 27;
/** Records that stay and are remembered: more than there are members to stop before them. */
const STAYING_MAX = 16;
const NO_QUESTION: Question = { index: 0, record: 0, promises: false, round: 0 };

const NO_POISON: Pick<PoisonState, 'at' | 'reason'> = { at: undefined, reason: '' };

/**
 * Returns the index after which the log can be replayed: its base, or an entry that this node has
 * passed only by a snapshot, and would fail at again.
 */
export function replayBase(marks: ApplyHistory | undefined, store: Pick<LogStore, 'base' | 'lastIndex'>): number {
  const skipped = marks?.skippedIndex ?? 0;
  // A log that was set aside begins anew, and its node follows the leader like a new one.
  return Math.max(store.base.index, skipped <= store.lastIndex ? skipped : 0);
}

/**
 * Returns the position after which the engine begins: `replayBase`, or an entry that only other nodes can apply, so
 * that this one needs a snapshot of it.
 */
export function engineBase(marks: ApplyHistory, store: Pick<LogStore, 'base' | 'lastIndex' | 'term'>): LogBase {
  const index = Math.max(replayBase(marks, store), stuckAt(marks));
  return index === store.base.index ? store.base : { index, term: store.term(index) ?? 0, timeMs: 0 };
}

/** Returns the last entry that this node can pass only by a snapshot, even if its log begins later; 0: none. */
export const fatalIndex = (marks: ApplyHistory): number => Math.max(marks.skippedIndex, stuckAt(marks));

const stuckAt = (marks: ApplyHistory): number =>
  marks.ended !== undefined && PoisonRecords.needsSnapshot(marks) ? marks.ended.index : 0;

export class PoisonRecords {
  readonly #options: PoisonRecordsOptions;
  /** Last answer of each other member, while this node leads. */
  readonly #reports = new Map<number, Report>();
  /** Places before which other members have stopped, as they said unasked, while this node leads. */
  readonly #stoppedAt = new Map<number, Report>();
  #question = NO_QUESTION;
  /** Questions of this term that ended with the record staying, newest first. */
  #staying: readonly Question[] = [];
  /** Record refused by an operator: not all members need to answer, and a client may have been told of it. */
  #overruled: LogPlace = NO_QUESTION;
  /** Place before which this node has stopped. */
  #at: LogPlace | undefined;
  /** Value of `deliverTo` at the last check. */
  #deliveredTo = Infinity;
  /** End of the pause before this node tries the record that ended it; undefined: it may not try. */
  #tryAtMs: number | undefined;
  /** True once this process has given its engine that record without a decision. */
  #isTrying = false;
  #awaitsReadIndex = false;
  #nextCheckMs = 0;
  #logged = '';
  state = NO_POISON;

  constructor(options: PoisonRecordsOptions) {
    this.#options = options;
    this.#update();
  }

  /**
   * Returns true when this node's process ended again at a record that others could apply: it needs a later snapshot.
   */
  static needsSnapshot({ ended, retriedIndex }: ApplyHistory): boolean {
    return ended !== undefined && ended.index === retriedIndex && ended.deaths > 0;
  }

  get isStopped(): boolean {
    return this.#at !== undefined;
  }

  /** Last entry that the engine may get. */
  get deliverTo(): number {
    return Math.min(this.#at?.index ?? Infinity, this.#options.refusals.unsettled?.index ?? Infinity) - 1;
  }

  /** Notes that the engine goes on from a snapshot that ends at this entry. */
  restored(index: number): void {
    const { marks } = this.#options;
    if (PoisonRecords.needsSnapshot(marks) && index >= marks.retriedIndex) marks.skip(marks.retriedIndex);
  }

  #isRefused(place: LogPlace): boolean {
    return this.#options.refusals.isSettled(place);
  }

  /** Poison record that ended this node's process, and before which it has stopped. */
  get #ended(): EndedRecord | undefined {
    const { marks } = this.#options;
    const { ended } = marks;
    if (ended === undefined || this.#isTrying || this.#isRefused(ended)) return undefined;
    const isRetried = ended.index === marks.retriedIndex;
    // A single node has no other member to ask, so it tries twice.
    const deathsMin = !isRetried && this.#others.length === 0 ? 2 : 1;
    return ended.deaths >= deathsMin ? ended : undefined;
  }

  /** Other members that apply the log. */
  get #others(): number[] {
    const { raft, id } = this.#options;
    return raft.configuration.members.flatMap((member) =>
      member.id !== id && raft.hasData(member.id) ? [member.id] : [],
    );
  }

  #update(): void {
    const { marks } = this.#options;
    const { ended } = marks;
    if (ended !== undefined && (marks.isPast(ended) || this.#isRefused(ended))) marks.forgetEnded();
    marks.release((promise) => this.#isRefused(promise) || marks.isPast(promise));
    const places = [...marks.promises, ...(this.#ended === undefined ? [] : [this.#ended])];
    this.#at = firstOf(places);
    if (this.deliverTo > this.#deliveredTo) this.#options.released();
    this.#deliveredTo = this.deliverTo;
  }

  /** Returns this node's status at the record of a question. */
  #statusAt(question: Question): Pick<Report, 'record' | 'status'> {
    const { marks, delivered } = this.#options;
    const { index, record, promises } = question;
    // A promise for another record of this entry may have ended since the last tick, and must not count as one here.
    this.#update();
    const ended = this.#ended;
    if (this.#isRefused(question)) return { record, status: RecordStatus.refused };
    // A record that keeps ending this node has left no state here in which it was applied.
    const isStuck = ended !== undefined && isSamePlace(ended, question) && PoisonRecords.needsSnapshot(marks);
    if (!isStuck && marks.isApplied(question)) return { record, status: RecordStatus.applied };
    if (ended?.index !== index && delivered() >= index) return { record, status: RecordStatus.applying };
    const isStopped = ended?.index === index || marks.promises.some((promise) => promise.index === index);
    const mayBeKnown =
      ended !== undefined && isSamePlace(ended, question) ? ended.mayBeKnown : marks.mayBeKnown(question);
    // A node that may have applied the record learns whether it can when it gets there. One that has stopped at an
    // earlier entry may never get there, so it reports its doubt at once.
    const goesOn = mayBeKnown ? (this.#at?.index ?? Infinity) >= index : !promises;
    if (!isStopped && goesOn) return { record, status: RecordStatus.coming };
    if (promises && !marks.promise(question)) return { record, status: RecordStatus.coming };
    this.#update();
    if (mayBeKnown) return { record, status: RecordStatus.endedLater };
    return ended?.index === index
      ? { record: ended.record, status: RecordStatus.ended }
      : { record, status: RecordStatus.waits };
  }

  tick(): void {
    const { clock, marks, raft, refusals } = this.#options;
    if (marks.needsReadIndex && raft.leader !== 0 && !this.#awaitsReadIndex) this.#askReadIndex();
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + POLL_MS;
    if (
      marks.ended === undefined &&
      marks.promises.length === 0 &&
      this.#reports.size + this.#stoppedAt.size === 0 &&
      this.#deliveredTo === Infinity &&
      refusals.unsettled === undefined
    ) {
      this.state = NO_POISON;
      return;
    }
    this.#update();
    this.#maybeTryAgain(nowMs);
    if (raft.role === 'leader') this.#lead(nowMs);
    else {
      this.#forgetReports();
      this.state = { at: this.#at, reason: '' };
      if (this.#at !== undefined && raft.leader !== 0)
        this.#send(raft.leader, { ...this.#at, promises: false, round: 0 });
    }
    this.#log();
  }

  #askReadIndex(): void {
    const { marks, readIndex } = this.#options;
    this.#awaitsReadIndex = true;
    readIndex((index) => {
      this.#awaitsReadIndex = false;
      if (index !== undefined) marks.noteReadIndex(index);
    });
  }

  /** Gives the engine the record that ended this node again, after a pause in which no decision came. */
  #maybeTryAgain(nowMs: number): void {
    const { logger, retryPauseMs = RETRY_PAUSE_MS } = this.#options;
    const ended = this.#ended;
    if (ended === undefined || !this.#mayTry(ended)) {
      this.#tryAtMs = undefined;
      return;
    }
    this.#tryAtMs ??= nowMs + Math.min(retryPauseMs * 2 ** (ended.deaths - 1), RETRY_PAUSE_MS_MAX);
    if (nowMs < this.#tryAtMs) return;
    logger.warn(
      { entry: ended.index, record: ended.record, crashes: ended.deaths },
      'no decision came on the record at which this node crashed: trying it again',
    );
    this.#isTrying = true;
    this.#update();
  }

  /**
   * Returns true if the engine waits right before this entry, and would get it at once. The pause runs only while there
   * is a leader, so that the members and the operator have all of it to decide.
   */
  #mayTry({ index }: LogPlace): boolean {
    const { marks, raft, refusals } = this.#options;
    return (
      raft.leader !== 0 &&
      raft.commit >= index &&
      marks.isPast({ index: index - 1, record: Infinity }) &&
      marks.promises.every((promise) => promise.index > index) &&
      refusals.unsettled === undefined &&
      !PoisonRecords.needsSnapshot(marks)
    );
  }

  #send(to: number, question: Question): void {
    const { index, round } = question;
    this.#options.send(to, { what: 'status', index, ...this.#statusAt(question), round });
  }

  receive(from: number, message: PoisonMessage): void {
    const { raft, clock } = this.#options;
    if (message.what === 'status') {
      const { index, record, status, round } = message;
      const reports = round === 0 ? this.#stoppedAt : this.#reports;
      const isLate = round < (reports.get(from)?.round ?? 0);
      if (!isLate) reports.set(from, { index, record, status, round, atMs: clock.monotonicMs() });
      return;
    }
    if (from !== raft.leader || Math.floor(message.round / ROUNDS_A_TERM) !== raft.term) return;
    if (message.what === 'ask') this.#send(from, message);
    else this.#goOn(message);
  }

  /** Handles the leader's decision that this entry is to be applied. */
  #goOn({ index, record, retries, round }: Omit<Extract<PoisonMessage, { what: 'goOn' }>, 'what'>): void {
    const { marks, logger, canAsk } = this.#options;
    marks.release((promise) => promise.index === index && promise.round <= round);
    const ended = this.#ended;
    const isOwn = ended !== undefined && isSamePlace(ended, { index, record });
    // One more death after `retry` leaves this node waiting for a snapshot, which only another member could make.
    if (retries && isOwn && this.#others.some(canAsk) && !PoisonRecords.needsSnapshot(marks)) {
      logger.warn(
        { entry: index, record },
        'another member applied the record that crashed this node: applying it again, without a time limit',
      );
      marks.retry();
    }
    this.#update();
  }

  /** Decides, while this node leads, on the first poison record before which any member has stopped. */
  #lead(nowMs: number): void {
    const { raft, refusals } = this.#options;
    const others = this.#others;
    for (const reports of [this.#reports, this.#stoppedAt]) {
      for (const [from, { atMs }] of reports)
        if (nowMs - atMs > FRESH_MS || !others.includes(from)) reports.delete(from);
    }
    const { unsettled } = refusals;
    const place = unsettled ?? this.#nextToDecide();
    if (place === undefined) {
      this.#forgetReports();
      this.state = NO_POISON;
      return;
    }
    const isOpen = unsettled !== undefined || !raft.committedInTerm;
    const question = this.#ask(place, unsettled !== undefined, others);
    this.state = {
      at: { index: place.index, record: place.record },
      reason: isOpen ? 'the log has to commit an entry first' : this.#decide(question, others),
    };
  }

  #forgetReports(): void {
    this.#reports.clear();
    this.#stoppedAt.clear();
  }

  /** Returns the first place before which any member has stopped, except for those in `passedOver`. */
  #firstPoison(passedOver: readonly LogPlace[]): LogPlace | undefined {
    const counts = (place: LogPlace | undefined): place is LogPlace =>
      place !== undefined && !this.#isRefused(place) && !passedOver.some((other) => isSamePlace(other, place));
    // The doubt of a member that has stopped at an earlier record is no sign that this one crashed anybody.
    const answers = [...this.#reports].filter(
      ([from, answer]) =>
        answer.status !== RecordStatus.endedLater || !isBefore(this.#stoppedAt.get(from) ?? answer, answer),
    );
    const reports = [...answers.map(([, answer]) => answer), ...this.#stoppedAt.values()];
    const ended = reports.filter(({ status }) => status === RecordStatus.ended || status === RecordStatus.endedLater);
    const waiting = reports.filter(({ status }) => status === RecordStatus.waits);
    // A member that has stopped says `applied` if the record ended it while it replayed its log.
    const replaying = reports.filter(({ status, round }) => status === RecordStatus.applied && round === 0);
    const first = firstOf([...ended, ...waiting, ...replaying, this.#at].filter(counts));
    // A promise may name a later record of the entry than the one that has ended a process since.
    const fatal: (LogPlace | undefined)[] = [...ended, this.#ended];
    return firstOf(fatal.filter(counts).filter(({ index }) => index === first?.index)) ?? first;
  }

  /**
   * Returns the place to decide on. A record that stays comes last: its members may wait for a snapshot, and none is
   * made while a later record is undecided. They get the earlier decision again meanwhile.
   */
  #nextToDecide(): LogPlace | undefined {
    const { raft, send } = this.#options;
    this.#staying = this.#staying.filter(({ round }) => Math.floor(round / ROUNDS_A_TERM) === raft.term);
    const undecided = this.#firstPoison(this.#staying);
    if (undecided === undefined) return this.#firstPoison([]);
    for (const { index, record, round } of this.#staying) {
      const decision = { index, record, retries: true, round };
      for (const [member, at] of this.#stoppedAt)
        if (isSamePlace(at, decision)) send(member, { what: 'goOn', ...decision });
      if (this.#at !== undefined && isSamePlace(this.#at, decision)) this.#goOn(decision);
    }
    return undecided;
  }

  /** Asks all others, in a new round if the question is new. */
  #ask({ index, record }: LogPlace, promises: boolean, others: readonly number[]): Question {
    const { raft, send } = this.#options;
    const last = this.#question;
    const isOpen =
      isSamePlace(last, { index, record }) &&
      Math.floor(last.round / ROUNDS_A_TERM) === raft.term &&
      (last.promises || !promises);
    if (!isOpen)
      this.#question = { index, record, promises, round: Math.max(last.round + 1, raft.term * ROUNDS_A_TERM) };
    for (const member of others) send(member, { what: 'ask', ...this.#question });
    return this.#question;
  }

  /** Returns why there is no decision yet, or '' after one. */
  #decide(question: Question, others: readonly number[]): string {
    const { index, record, promises, round } = question;
    const { canAsk } = this.#options;
    const isOverruled = isSamePlace(this.#overruled, question);
    const asked = isOverruled ? others.filter(canAsk) : others;
    const answers = asked.map((member) => this.#reports.get(member)).filter((report) => report?.round === round);
    const bystander = promises ? RecordStatus.waits : RecordStatus.coming;
    const statuses = [
      { index, ...this.#statusAt(question) },
      ...answers.flatMap((report) => (report === undefined ? [] : [report])),
    ].map((each) => (this.#isStuckBefore(each, question) ? { ...each, status: bystander } : each));
    const some = (status: RecordStatus): boolean => statuses.some((each) => each.status === status);
    if (some(RecordStatus.applied)) {
      this.#staying = [question, ...this.#staying.filter((other) => !isSamePlace(other, question))].slice(
        0,
        STAYING_MAX,
      );
      this.#decideToGoOn(question, others, true);
      return '';
    }
    const ended = statuses.filter(
      ({ status }) => status === RecordStatus.ended || (isOverruled && status === RecordStatus.endedLater),
    );
    const endedMin = isOverruled || this.#hasEndedTwiceAlone(question, others) ? 1 : Math.min(2, others.length + 1);
    const unconfirmed = some(RecordStatus.endedLater)
      ? 'a client may have been told that it was applied'
      : this.#cannotAsk(index, others);
    const reason =
      (isOverruled ? '' : unconfirmed) || (ended.length < endedMin ? '' : this.#whyNotRefused(question, isOverruled));
    if (reason !== '') {
      // Nobody stays bound while the record can't be refused: the members show whether it can be applied. A question
      // without promises stays open for its answers, and only those of earlier rounds end.
      if (promises || some(RecordStatus.waits)) this.#decideToGoOn(question, others, false);
      else this.#sendGoOn(question, others, false);
      return reason;
    }
    // A record that has ended only one member is left to the waiting ones.
    if (some(RecordStatus.waits) && ended.length < endedMin && statuses.length > asked.length)
      this.#decideToGoOn(question, others, false);
    if (!promises && ended.length >= endedMin) {
      this.#ask(question, true, others);
      if (others.length > 0) return 'the other members are asked to wait';
    }
    const haveAllPromised =
      statuses.length > asked.length &&
      statuses.every((each) => each.status === RecordStatus.waits || ended.includes(each));
    if (!haveAllPromised || ended.length < endedMin) return 'the other members have not come there';
    return ended.some((each) => each.record < record) ? '' : this.#refuse({ index, record }, isOverruled);
  }

  /**
   * Returns true when a member crashed at an earlier record that stays. That is no evidence against the record in
   * question, and no reason to put off the decision: the member may be waiting for a snapshot that needs it.
   */
  #isStuckBefore(answer: LogPlace & Pick<Report, 'status'>, question: Question): boolean {
    return (
      answer.status === RecordStatus.ended &&
      isBefore(answer, question) &&
      this.#staying.some((staying) => isSamePlace(staying, answer))
    );
  }

  /**
   * Returns true when the record has crashed this leader twice, and all other members are stuck at earlier records that
   * stay. None of them can try the record: they wait for a snapshot, which this node can't make before the decision.
   */
  #hasEndedTwiceAlone(question: Question, others: readonly number[]): boolean {
    const ended = this.#ended;
    if (ended === undefined || ended.deaths < 2 || !isSamePlace(ended, question)) return false;
    return others.every((member) => {
      const stop = this.#stoppedAt.get(member);
      if (stop === undefined) return false;
      // A member that has rebooted since its crash is stuck all the same. Its doubt counts in its answer.
      const status = stop.status === RecordStatus.endedLater ? RecordStatus.ended : stop.status;
      return this.#isStuckBefore({ ...stop, status }, question);
    });
  }

  /** Returns why some member that may have applied this entry can't be asked, or ''. */
  #cannotAsk(index: number, others: readonly number[]): string {
    const { memberName, canAsk, hasLostMember, isRejoining } = this.#options;
    // Nobody should wait for a rejoining member: it may need a snapshot, and none is published while a member has
    // stopped before a poison record.
    const silent = others.filter((member) => !canAsk(member) && !isRejoining(member));
    if (silent.length > 0) return `${silent.map(memberName).join(', ')} cannot be asked`;
    return hasLostMember(index) || others.some(isRejoining)
      ? 'a member that may have applied it has left the cluster, or has lost its data'
      : '';
  }

  /** Returns why a record that has ended enough members is not refused all the same, or ''. */
  #whyNotRefused(place: LogPlace, byOperator: boolean): string {
    const { isHandover, refusals, clock } = this.#options;
    if (isHandover(place)) return 'a step of a move of slots is never refused';
    const recent = refusals.all.filter(({ atMs }) => clock.wallMs() - atMs < HOUR_MS);
    return byOperator || recent.length < REFUSALS_AN_HOUR_MAX
      ? ''
      : `${recent.length} records were refused within an hour`;
  }

  /** Closes the question: the entry is to be applied. */
  #decideToGoOn(question: Question, others: readonly number[], retries: boolean): void {
    this.#forgetReports();
    this.#question = { ...NO_QUESTION, round: question.round };
    this.#sendGoOn(question, others, retries);
  }

  /** Ends all members' promises for the entry, up to those of this question's round. */
  #sendGoOn({ index, record, round }: Question, others: readonly number[], retries: boolean): void {
    for (const member of others) this.#options.send(member, { what: 'goOn', index, record, retries, round });
    this.#goOn({ index, record, retries, round });
  }

  /** Proposes the entry that refuses the record. Returns why that is not possible, or ''. */
  #refuse(place: LogPlace, byOperator: boolean): string {
    const { raft, refusals, clock, logger } = this.#options;
    assert(
      raft.committedInTerm && refusals.unsettled === undefined,
      () => `[decides-after-commit] entry ${place.index} is refused before the leader knows all earlier decisions`,
    );
    if (refusals.of(place) !== undefined) return '';
    const wallMs = Math.max(0, Math.round(clock.wallMs()));
    const result = raft.propose(encodeRefusal(place, wallMs), clock.monotonicMs());
    if (!result.ok) return 'the log takes no entry now';
    logger.error(
      { entry: place.index, record: place.record, by: byOperator ? 'an operator' : 'the members' },
      'a record that no node can apply is refused: its client gets an error, and it has no effect',
    );
    return '';
  }

  /**
   * Runs HOLDFAST REFUSE on the leader: members that can be asked must still promise to wait first. Returns the error,
   * or undefined.
   */
  refuseByOperator(place: LogPlace): string | undefined {
    if (this.#options.raft.role !== 'leader') return 'this node is not the leader';
    const isPoison = this.state.at !== undefined && isSamePlace(this.state.at, place);
    if (!isPoison) return `no member is held at entry ${place.index}, record ${place.record}`;
    this.#overruled = place;
    // A try before the promises are made would end this process, and lose the operator's decision.
    this.#tryAtMs = undefined;
    this.#nextCheckMs = 0;
    return undefined;
  }

  #log(): void {
    const { at, reason } = this.state;
    const text = at === undefined ? '' : `${at.index} ${at.record} ${reason}`;
    if (text === this.#logged) return;
    this.#logged = text;
    if (at !== undefined) {
      this.#options.logger.error(
        { entry: at.index, record: at.record, ...(reason === '' ? {} : { undecided: reason }) },
        `${this.isStopped ? 'this node' : 'another member'} has stopped before a poison record, which crashed a process: ` +
          'the members decide whether to refuse it, or an operator does with HOLDFAST REFUSE',
      );
    }
  }
}
