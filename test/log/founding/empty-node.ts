// A real Starter whose peers and object store are scripted. Time passes only while the test runs a round. The
// node always sees a copy of the store, with new modification times.
import type { ClusterRecord, StoredCluster } from '../../../src/base/cluster-record.ts';
import { OperationalError } from '../../../src/base/errors.ts';
import type { BackupPoint, EmptyAnswer, Inquiry, InquiryAnswer, NodeAddress } from '../../../src/base/inquiry.ts';
import { begun, type Job, sleepOn } from '../../../src/base/job.ts';
import type { Backups, FormerNode, NewMember, StartOptions } from '../../../src/log/founding/start-options.ts';
import { Starter } from '../../../src/log/founding/starter.ts';
import { timeText } from '../../../src/platform/terminal.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { backupOf, copied, emptyAnswer, incarnation, LABEL, NAMES, node, SILENT, spanIn, STORE } from './answers.ts';

export const QUIET_MS = 1000;
/** Time after which every obstacle has ended that ends at all. */
export const LONG_MS = 3_600_000;

class TurnClock extends StepClock {
  override endOfTurn(callback?: () => void): void {
    this.after(0, callback!);
  }

  runNext(): void {
    const atMs = this.timers.reduce((first, timer) => Math.min(first, timer.atMs), Infinity);
    if (atMs === Infinity) throw new Error('the node has stopped its rounds');
    this.pass(Math.max(0, atMs - this.nowMs));
  }
}

export interface Script extends Partial<Omit<StartOptions, 'self' | 'peers' | 'former' | 'backups'>> {
  /** By default n1. */
  readonly name?: string;
  readonly peers?: readonly string[];
  readonly hasStore?: boolean;
  readonly stored?: readonly StoredCluster[];
  /** Id of the cluster whose directory the node keeps. */
  readonly former?: string;
  /** Id of the cluster that keeps that directory from serving. */
  readonly successor?: string;
  /** Answers by the hosts' names. By default the other peers are empty, and configured as this node is. */
  readonly answers?: Readonly<Record<string, InquiryAnswer | string>>;
}

/** Step of a round: "WISH HOST" is the answer to an inquiry. */
export type Event = `${Inquiry['wish']} ${string}` | 'list' | 'restore' | 'restore former' | 'record' | 'create';

export class EmptyNode {
  readonly clock = new TurnClock();
  readonly answers: Record<string, InquiryAnswer | string>;
  stored: readonly StoredCluster[];
  /** Reason why the store does not say whether a cluster is disowned. */
  silence: string | undefined;
  hasResumed = false;
  /** Fields that each restore adds to its result. */
  restoredWith: Partial<BackupPoint> = {};
  /** Steps of the last round, in order. */
  events: Event[] = [];
  /** Reasons that the node has given for waiting in the last round. */
  reasons: string[] = [];
  readonly inquiries: Inquiry[] = [];
  readonly records: ClusterRecord[] = [];
  /** Arguments of each restore, from the store or from the former directory. */
  readonly restores: unknown[][] = [];
  readonly #starter: Starter;
  readonly #hooks: { event: Event; action: () => void }[] = [];
  #member: NewMember | undefined;
  #looksOpen = 0;
  #roundsBegun = 0;

  constructor({
    name = 'n1',
    peers = NAMES,
    hasStore = true,
    stored = [],
    former,
    successor,
    answers,
    ...options
  }: Script = {}) {
    const size = options.size ?? NAMES.length;
    const alike: Partial<EmptyAnswer> = {
      founders: NAMES.slice(0, size),
      store: hasStore ? STORE : '',
      restoredAs: options.restored?.clusterId ?? '',
      ...(options.order && { order: options.order.text }),
    };
    this.answers = { ...Object.fromEntries(peers.map((peer) => [peer, emptyAnswer(peer, alike)])), ...answers };
    this.stored = stored;
    this.#starter = new Starter({
      self: node(name),
      peers: peers.map(node),
      size,
      label: LABEL,
      clusterId: '',
      mayRestore: false,
      // An operator who orders a recovery or restores by hand means it, unless the test says otherwise.
      replaced: [options.order?.clusterId ?? options.restored?.backup.clusterId ?? []].flat(),
      restored: undefined,
      incarnation: incarnation(name.slice(-1)),
      objection: () => '',
      redisFiles: () => '',
      backups: hasStore ? this.#backups() : undefined,
      former: former === undefined ? undefined : this.#former(former, successor),
      clock: this.clock,
      timeText,
      ask: (to, inquiry, done) => this.#ask(to, inquiry, done),
      create: (member) => {
        this.#happen('create');
        this.#member = member;
      },
      waits: (reason) => this.reasons.push(reason),
      ...options,
    });
    this.#starter.start();
    this.clock.pass(0);
  }

  get nextSerial(): number {
    return this.stored.reduce((most, { recordedMs }) => Math.max(most, recordedMs), 0) + 1;
  }

  /** Runs a round. Returns the new directory, or why the node waits. */
  round(): NewMember | string {
    this.events = [];
    this.reasons = [];
    const round = this.#roundsBegun;
    while (this.#member === undefined && !this.hasResumed && this.#roundsBegun === round) this.clock.runNext();
    return this.#member ?? this.reasons.at(-1)!;
  }

  /** Lets time pass, for a node whose rounds end before they ask anybody. */
  waitFor(ms: number): void {
    for (const untilMs = this.clock.nowMs + ms; this.clock.nowMs < untilMs;) this.clock.pass(50);
  }

  disown(id: string): void {
    this.stored = this.stored.map((one) => (one.id === id ? { ...one, isDisowned: true } : one));
  }

  /** Runs a round that begins so much later. */
  roundAfter(ms: number): NewMember | string {
    this.clock.nowMs += ms;
    return this.round();
  }

  /** Runs `action` when the step next begins. Several actions for a step take their turns, in order. */
  at(event: Event, action: () => void = () => undefined): this {
    this.#hooks.push({ event, action });
    return this;
  }

  /** Makes the step fail the next time, by default with the operational error "EVENT failed". */
  fails(event: Event, error: Error = new OperationalError('PEER', `${event} failed`)): this {
    return this.at(event, () => {
      throw error;
    });
  }

  /** Lets the store show other clusters from the second look at it on. */
  listsNext(stored: readonly StoredCluster[]): this {
    return this.at('list').at('list', () => (this.stored = stored));
  }

  /** Returns this node's answer to another one. */
  asked(wish: Inquiry['wish'], more: Partial<Inquiry> = {}): EmptyAnswer {
    return this.#starter.answer({ from: node('n9'), incarnation: incarnation('9'), wish, ...more });
  }

  #happen(event: Event): void {
    this.events.push(event);
    const index = this.#hooks.findIndex((hook) => hook.event === event);
    if (index >= 0) this.#hooks.splice(index, 1)[0]!.action();
  }

  #ask({ host }: NodeAddress, inquiry: Inquiry, done: (answer: InquiryAnswer | string) => void): void {
    const { wish } = inquiry;
    if (wish === 'look' && this.#looksOpen++ === 0) this.#roundsBegun++;
    this.clock.after(1, () => {
      if (wish === 'look') this.#looksOpen--;
      this.inquiries.push(inquiry);
      this.#happen(`${wish} ${host}`);
      done(this.answers[host] ?? SILENT);
    });
  }

  *#slowly<Result>(event: Event, result: () => Result): Job<Result> {
    yield* sleepOn(this.clock, 1);
    this.#happen(event);
    return result();
  }

  #restore(event: Event, clusterId: string, args: unknown[]): Job<BackupPoint> {
    this.restores.push(args);
    return this.#slowly(event, () => ({ ...backupOf(clusterId), ...this.restoredWith }));
  }

  #backups(): Backups {
    return {
      location: STORE,
      quietMs: QUIET_MS,
      list: () => this.#slowly('list', () => copied(this.stored)),
      span: (id, lastIndex) => begun((done) => done(spanIn(this.stored, id, lastIndex))),
      lastArchivedMs: (id) => begun((done) => done(spanIn(this.stored, id)?.toMs)),
      record: (record) => this.#slowly('record', () => void this.records.push(record)),
      restore: (clusterId, moment, { ignoresCheckpoints: ignores } = { ignoresCheckpoints: false }, protection) =>
        this.#restore('restore', clusterId, [clusterId, moment, ignores, ...(protection ? [protection] : [])]),
      isDisowned: (id) =>
        begun((done) => done(this.silence ?? this.stored.some((one) => one.id === id && one.isDisowned === true))),
      successorsOf: () => {
        throw new Error('only a node with a directory asks for its successor');
      },
      hasArchived: () => {
        throw new Error('only a node with a directory asks whether its successor has begun');
      },
    };
  }

  #former(clusterId: string, successor: string | undefined): FormerNode {
    return {
      clusterId,
      successor,
      resume: () => (this.hasResumed = true),
      restore: (moment, { ignoresCheckpoints: ignores }) =>
        this.#restore('restore former', clusterId, [moment, ignores]),
    };
  }
}

/** Returns the outcome of a node's first round. */
export const outcomeOf = (script: Script): NewMember | string => new EmptyNode(script).round();

/** Returns the new directory, and fails if the node waits. */
export function made(outcome: NewMember | string): NewMember {
  if (typeof outcome === 'string') throw new Error(`the node waits: ${outcome}`);
  return outcome;
}
