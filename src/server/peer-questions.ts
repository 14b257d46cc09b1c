// Asks the other members, outside the log. The messages are JSON, whose first byte tells them from the msgpack of
// src/server/pubsub/messages.ts:
//   ["ask", id, topic, question]                topic and question are texts (peer-topics.ts)
//   ["ask", id, topic, question, boot, floor]   the same for a topic that acts. The asker has concluded all of that
//                                               boot's questions below `floor`
//   ["answer", id, answer]                      a text; empty: the member does not know the topic, or has no answer
//
// What must hold:
// - `ask` concludes exactly once, and its outcome accounts for each member with data that it was meant for.
// - A member acts at most once on a question, however often and however late it arrives.
// - Ids count on from the boot, so an answer to an earlier process of this node is not taken for a present question.
// - A member that has let a question time out delays no other, until it answers again.
// - A stall of this node uses up only one tick of a wait, so it does not make another member look silent.
import { isCount, parsedJson } from '../base/checks.ts';
import type { Clock, Timer } from '../base/interfaces/clock.ts';
import type { MemberVersion } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { OwnMessages, Topic } from './peer-topics.ts';

export const ANSWER_MS_MAX = 5000;
/** Unit in which a wait is counted. A question is repeated after 1, 2, 4, 8, … ticks. */
const TICK_MS = 500;
/** Interval between the probes of a silent member. Every build gives the empty answer to their topic. */
const PROBE_MS = 1000;
const PROBE_TOPIC = 'probe';
/** Processes of other members whose questions are remembered. */
const ASKERS_MAX = 64;
const IDS_PER_BOOT = 2 ** 20;

const JSON_LIST = '['.charCodeAt(0);
const encoded = (...message: readonly (string | number)[]): Uint8Array => Buffer.from(JSON.stringify(message));

export interface PeerQuestionsOptions {
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn'>;
  /** Random number of this process, below 2^32. */
  readonly boot: () => number;
  /** Sends a message, which may get lost. */
  readonly send: (to: number, bytes: Uint8Array) => void;
  /** Sends the replies that were written when a question timed out. */
  readonly flush: () => void;
}

export interface Outcome<Answer> {
  /** Answers by Raft id. */
  readonly answers: ReadonlyMap<number, Answer>;
  /** Names of the connected members that have not answered in time. A result that must be whole has failed then. */
  readonly silent: readonly string[];
  /** Names of the members that are not connected. They count as empty. */
  readonly absent: readonly string[];
  /** Names of the members that do not know the topic, or have no valid answer. */
  readonly skipped: readonly string[];
}

/** Returns the names of all members without an answer. */
export const missingOf = ({ silent, absent, skipped }: Outcome<unknown>): string[] =>
  [...silent, ...absent, ...skipped].sort();

/** Returns the error reply of a command that must hear all connected members, if one was silent. */
export const silenceError = ({ silent }: Outcome<unknown>): string | undefined =>
  silent.length === 0
    ? undefined
    : `TRYAGAIN ${silent.length === 1 ? `member ${silent[0]} does` : `members ${silent.join(', ')} do`} not answer`;

export interface AskOptions {
  /** Raft ids of the members to ask, in place of all. Ids of no other member with data are ignored. */
  readonly to?: readonly number[] | undefined;
  /** Longest wait. A wait below ANSWER_MS_MAX that runs out has no effect on later questions. */
  readonly waitMs?: number;
  /** True if witnesses are asked too. Those of 0.17.1 stay silent. */
  readonly withWitnesses?: boolean;
}

interface Member extends MemberVersion {
  /** Runs while the member counts as silent. */
  probe: Timer | undefined;
  isAbsenceLogged: boolean;
  /** Topics for which the log says that the member is skipped. */
  readonly skippedTopics: Set<string>;
}

interface OpenQuestion {
  /** Members whose answers are awaited, with their names. */
  readonly missing: Map<number, string>;
  /** Undefined for a topic with its own messages. */
  readonly decode: ((text: string) => unknown) | undefined;
  /** Takes undefined from a member without a valid answer. */
  readonly take: (member: Member, answer: unknown) => void;
  /** Takes a member that has disconnected, or that was removed. */
  readonly left: (member: Member | undefined) => void;
  readonly done: () => void;
  timer: Timer | undefined;
}

/** Questions of another process on which this node has acted. */
interface Asker {
  floor: number;
  /** Answers to the questions from `floor` on; undefined while one is being made. */
  readonly answers: Map<number, string | undefined>;
}

type Answerer = (question: string, from: number, respond: (answer: string) => void) => void;

export class PeerQuestions {
  readonly #options: PeerQuestionsOptions;
  readonly #answerers = new Map<string, Answerer>();
  /** Open questions by id, the oldest first. */
  readonly #open = new Map<number, OpenQuestion>();
  /** Askers by member and boot, the least recently heard first. */
  readonly #askers = new Map<string, Asker>();
  /** Other members, witnesses included. */
  #members = new Map<number, Member>();
  #asked = 0;

  constructor(options: PeerQuestionsOptions) {
    this.#options = options;
  }

  /** Other members, witnesses included. */
  get others(): readonly MemberVersion[] {
    return [...this.#members.values()];
  }

  /** Raft ids of the other members with data, connected or not. */
  get members(): number[] {
    return [...this.#members.values()].flatMap(({ id, hasData }) => (hasData === false ? [] : id));
  }

  /** Raft ids of the members with data that are connected. */
  get connected(): number[] {
    return this.members.filter((id) => this.#members.get(id)!.machineVersion > 0);
  }

  // --- Asking

  /** Asks until all connected members have answered or the wait is over. Calls `done` at once if none is awaited. */
  ask<Question, Answer>(
    topic: Topic<Question, Answer> | OwnMessages<Question>,
    question: Question,
    done: (outcome: Outcome<Answer>) => void,
    { to, waitMs = ANSWER_MS_MAX, withWitnesses = false }: AskOptions = {},
  ): void {
    const answers = new Map<number, Answer>();
    const [silent, absent, skipped]: [string[], string[], string[]] = [[], [], []];
    const missing = new Map<number, string>();
    for (const member of this.#members.values()) {
      if (to?.includes(member.id) === false || (member.hasData === false && !withWitnesses)) continue;
      if (member.machineVersion === 0) absent.push(this.#absent(member, topic.name));
      else if (member.probe !== undefined) silent.push(member.name);
      else missing.set(member.id, member.name);
    }
    const conclude = (): void => done({ answers, silent: [...silent, ...missing.values()], absent, skipped });
    if (missing.size === 0) return conclude();
    const id = this.#newId();
    const open: OpenQuestion = {
      missing,
      decode: 'message' in topic ? undefined : (text) => topic.answer.decode(text),
      take: (member, answer) =>
        void (answer === undefined
          ? skipped.push(this.#skipped(member, topic.name))
          : answers.set(member.id, answer as Answer)),
      left: (member) => void (member !== undefined && absent.push(this.#absent(member, topic.name))),
      done: conclude,
      timer: undefined,
    };
    this.#open.set(id, open);
    const message = 'message' in topic ? topic.message(id, question) : this.#message(id, topic, question);
    const tick = (ticks: number): void => {
      const leftMs = waitMs - ticks * TICK_MS;
      if (leftMs <= 0) return this.#timedOut(id, open, topic.name, waitMs);
      open.timer = this.#options.clock.after(Math.min(leftMs, TICK_MS), () => tick(ticks + 1));
      if ((ticks & (ticks - 1)) === 0) for (const member of missing.keys()) this.#options.send(member, message);
    };
    tick(0);
  }

  /** Does the same for a caller that awaits the outcome. */
  outcomeOf<Question, Answer>(
    topic: Topic<Question, Answer>,
    question: Question,
    options?: AskOptions,
  ): Promise<Outcome<Answer>> {
    return new Promise((resolve) => this.ask(topic, question, resolve, options));
  }

  /**
   * Sends a notice once to all connected members, silent ones too, and waits for none. Use it for news that the caller
   * repeats itself, where a repeated older notice could undo a newer one. `answered` gets undefined from a member
   * without a valid answer.
   */
  tell<Question, Answer>(
    topic: Topic<Question, Answer>,
    question: Question,
    answered?: (from: number, answer: Answer | undefined) => void,
    to?: readonly number[],
  ): void {
    const missing = new Map<number, string>();
    for (const { id, name, machineVersion, hasData } of this.#members.values())
      if (machineVersion > 0 && hasData !== false && to?.includes(id) !== false) missing.set(id, name);
    if (missing.size === 0) return;
    const id = this.#newId();
    if (answered !== undefined)
      this.#open.set(id, {
        missing,
        decode: (text) => topic.answer.decode(text),
        take: (member, answer) => answered(member.id, answer as Answer | undefined),
        left: () => undefined,
        done: () => undefined,
        timer: this.#options.clock.after(ANSWER_MS_MAX, () => this.#open.delete(id)),
      });
    const message = this.#message(id, topic, question);
    for (const member of missing.keys()) this.#options.send(member, message);
  }

  /** Takes an answer that came in a topic's own message. */
  answered(from: number, id: number, answer: unknown): void {
    if (this.#open.get(id)?.decode === undefined) this.#take(from, id, answer);
  }

  #newId(): number {
    return this.#options.boot() * IDS_PER_BOOT + ++this.#asked;
  }

  #message<Question>(id: number, topic: Topic<Question, unknown>, question: Question): Uint8Array {
    const text = topic.question.encode(question);
    if (topic.acts !== true) return encoded('ask', id, topic.name, text);
    const [floor = id] = this.#open.keys();
    return encoded('ask', id, topic.name, text, this.#options.boot(), floor);
  }

  #take(from: number, id: number, answer: unknown): void {
    this.#heard(from);
    const open = this.#open.get(id);
    const member = this.#members.get(from);
    if (member === undefined || open?.missing.delete(from) !== true) return;
    open.take(member, answer);
    if (open.missing.size === 0) this.#conclude(id, open);
  }

  #conclude(id: number, open: OpenQuestion): void {
    if (!this.#open.delete(id)) return;
    open.timer?.cancel();
    open.done();
  }

  #timedOut(id: number, open: OpenQuestion, topic: string, waitMs: number): void {
    for (const member of this.#members.values()) {
      if (waitMs < ANSWER_MS_MAX || !open.missing.has(member.id) || member.probe !== undefined) continue;
      this.#options.log.warn(
        { member: member.name, topic },
        'a connected member does not answer: questions to it fail at once, until it answers again',
      );
      this.#probeLater(member);
    }
    this.#conclude(id, open);
    this.#options.flush();
  }

  // --- Members

  /** Takes all other members, whenever one comes or goes. */
  peersMet(others: readonly MemberVersion[]): void {
    const before = this.#members;
    this.#members = new Map();
    for (const other of others) {
      const known = before.get(other.id);
      const isSame = known?.machineVersion === other.machineVersion && known.hasData === other.hasData;
      if (isSame) before.delete(other.id);
      this.#members.set(
        other.id,
        isSame ? known : { ...other, probe: undefined, isAbsenceLogged: false, skippedTopics: new Set() },
      );
    }
    for (const { probe } of before.values()) probe?.cancel();
    for (const [id, open] of [...this.#open]) {
      for (const missing of open.missing.keys()) {
        const member = this.#members.get(missing);
        if (member !== undefined && member.machineVersion > 0) continue;
        open.missing.delete(missing);
        open.left(member);
      }
      if (open.missing.size === 0) this.#conclude(id, open);
    }
  }

  /** Logs once for each absence. Returns the member's name. */
  #absent(member: Member, topic: string): string {
    if (!member.isAbsenceLogged)
      this.#options.log.warn(
        { member: member.name, topic },
        'a member is not connected: questions to all members count it as empty',
      );
    member.isAbsenceLogged = true;
    return member.name;
  }

  /** Logs once for each topic while the member stays connected. Returns the member's name. */
  #skipped({ name, skippedTopics }: Member, topic: string): string {
    if (!skippedTopics.has(topic))
      this.#options.log.info({ member: name, topic }, 'a member is skipped: it has no answer to this kind of question');
    skippedTopics.add(topic);
    return name;
  }

  /** The late answer usually ends the silence. Probes end it if that answer was lost. */
  #probeLater(member: Member): void {
    member.probe = this.#options.clock.after(PROBE_MS, () => {
      this.#probeLater(member);
      this.#options.send(member.id, encoded('ask', this.#newId(), PROBE_TOPIC, ''));
    });
  }

  #heard(from: number): void {
    const member = this.#members.get(from);
    if (member?.probe === undefined) return;
    member.probe.cancel();
    member.probe = undefined;
    this.#options.log.info({ member: member.name }, 'a member answers questions again');
  }

  // --- Answering

  /** Registers the function that answers questions of this topic. It returns undefined if this node has no answer. */
  answerWith<Question, Answer>(
    topic: Topic<Question, Answer>,
    answer: (question: Question, from: number) => Answer | undefined,
  ): void {
    this.answerLater(topic, (question, from, respond) => respond(answer(question, from)));
  }

  /** Registers a function that answers by calling `respond` once. */
  answerLater<Question, Answer>(
    topic: Topic<Question, Answer>,
    answer: (question: Question, from: number, respond: (answer: Answer | undefined) => void) => void,
  ): void {
    this.#answerers.set(topic.name, (text, from, respond) => {
      const question = topic.question.decode(text);
      if (question === undefined) respond('');
      else answer(question, from, (value) => respond(value === undefined ? '' : topic.answer.encode(value)));
    });
  }

  /** Returns false if the message is of another kind. Ignores what it can't read, which a later release may send. */
  receive(from: number, bytes: Uint8Array): boolean {
    if (bytes[0] !== JSON_LIST) return false;
    const fields = parsedJson(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8'));
    const [kind, id, text, question, boot, floor] = Array.isArray(fields) ? (fields as unknown[]) : [];
    if (!isCount(id) || typeof text !== 'string') return true;
    if (kind === 'answer') this.#take(from, id, text === '' ? undefined : this.#open.get(id)?.decode?.(text));
    if (kind !== 'ask' || typeof question !== 'string') return true;
    const answerer = this.#answerers.get(text);
    const respond = (answer: string): void => this.#options.send(from, encoded('answer', id, answer));
    if (answerer === undefined) respond('');
    else if (!isCount(boot) || !isCount(floor)) answerer(question, from, respond);
    else actOnce(this.#asker(from, boot, floor), id, (done) => answerer(question, from, done), respond);
    return true;
  }

  /** Returns what is remembered of a process, without the questions that it has concluded. */
  #asker(from: number, boot: number, floor: number): Asker {
    const key = `${from} ${boot}`;
    const asker = this.#askers.get(key) ?? { floor, answers: new Map<number, string | undefined>() };
    this.#askers.delete(key);
    this.#askers.set(key, asker);
    const [oldest] = this.#askers.keys();
    if (this.#askers.size > ASKERS_MAX) this.#askers.delete(oldest!);
    if (floor > asker.floor) {
      asker.floor = floor;
      for (const id of asker.answers.keys()) if (id < floor) asker.answers.delete(id);
    }
    return asker;
  }
}

function actOnce(
  { answers, floor }: Asker,
  id: number,
  act: (done: (answer: string) => void) => void,
  respond: (answer: string) => void,
): void {
  if (id < floor) return;
  const known = answers.get(id);
  if (known !== undefined) respond(known);
  if (answers.has(id)) return;
  answers.set(id, undefined);
  act((answer) => {
    if (answers.has(id)) answers.set(id, answer);
    respond(answer);
  });
}
