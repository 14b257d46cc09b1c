// Watches a replay of the log, and reports each change of a key, with who made it.
import type { Moment } from '../base/moment.ts';
import { type ApplySink, NO_CLIENTS } from '../engine/machine/apply-sink.ts';
import type { Machine } from '../engine/machine/machine.ts';
import type { WaitingSession } from '../engine/machine/waiters.ts';
import type { DataDirMember } from '../log/disk/identity-file.ts';
import { timeText } from '../platform/terminal.ts';
import { shownText } from '../server/info/auditor.ts';
import { type KeyChange, KeyChangeListener } from '../server/replicas/key-changes.ts';
import type { ReplayObserver } from '../snapshots/restore/restore.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { AuditedWriters } from './audited-writers.ts';
import { type ChangeRow, rowOf } from './change-rows.ts';

/** Number of users of ended waits that are kept before they are forgotten together. */
const ENDED_WAITS_MAX = 10_000;

interface Origin extends WaitingSession {
  /** Latin1. */
  readonly user: string | undefined;
}

/** Final change of a key, valid until the next one. Only the row describes the value: `change.after` may be void. */
export interface SeenChange {
  readonly change: KeyChange;
  readonly index: number;
  readonly timeMs: number;
  /** Text that tells the sender's connection from all others. */
  readonly connection: string;
  /** Latin1; undefined as in Sender. */
  readonly user: string | undefined;
  /** Makes the row, which costs more than most changes. */
  readonly row: () => ChangeRow;
}

export interface ChangeTaker {
  /** Called before each record of the log is applied. */
  beforeRecord?(keyspace: Keyspace): void;
  take(seen: SeenChange): void;
}

const connectionOf = ({ node, boot, session }: WaitingSession): string => `${node} ${boot} ${session}`;

/** Reports each change once, even if a machine begins again. */
export class ChangeReporter implements ReplayObserver {
  readonly from: Moment | undefined;
  /** Members from outside the log, which names none until they first change. */
  knownMembers: readonly DataDirMember[] = [];
  readonly #name: string | undefined;
  readonly #writers: AuditedWriters;
  readonly #taker: ChangeTaker;
  #machine: Machine | undefined;
  #sink: ApplySink = NO_CLIENTS;
  /** Origin of the record that is applied, or of the blocked command that it serves. */
  #origin: Origin = { node: 0, boot: 0, session: 0, sequence: 0, user: undefined };
  /** Users of blocked commands, by connection: the machine's waiters do not name them. */
  #waiting = new Map<string, string | undefined>();
  /** All changes up to this entry are reported. */
  #reportedIndex = 0;
  #firstIndex = 0;

  /** `name`: the only key to report, as latin1. */
  constructor(from: Moment | undefined, name: string | undefined, writers: AuditedWriters, taker: ChangeTaker) {
    this.from = from;
    this.#name = name;
    this.#writers = writers;
    this.#taker = taker;
  }

  /** Returns which entries were examined. */
  get account(): string {
    const machine = this.#machine;
    if (machine === undefined || this.#firstIndex === 0)
      return `the log ends before that range${machine === undefined ? '' : `, at entry ${machine.appliedIndex} of ${timeText(machine.timeMs)}`}`;
    return `of entries ${this.#firstIndex} to ${machine.appliedIndex}, up to ${timeText(machine.timeMs)}`;
  }

  begin(machine: Machine): ApplySink {
    if (machine === this.#machine) return this.#sink;
    this.#reportedIndex = Math.max(this.#reportedIndex, this.#machine?.appliedIndex ?? 0);
    this.#machine = machine;
    const isWanted = (): boolean => {
      const { from } = this;
      const isReached =
        from === undefined || (from.kind === 'index' ? machine.seenIndex >= from.index : machine.timeMs >= from.timeMs);
      if (isReached && this.#firstIndex === 0) this.#firstIndex = machine.seenIndex;
      return isReached;
    };
    machine.listener = new KeyChangeListener(machine, isWanted, (change) => this.#changed(machine, change));
    const comesFrom = ({ node, boot, session, sequence }: WaitingSession, user: string | undefined): undefined =>
      void (this.#origin = { node, boot, session, sequence, user });
    this.#sink = {
      ...NO_CLIENTS,
      begin: (record) => {
        this.#taker.beforeRecord?.(machine.keyspace);
        return comesFrom(record, record.session === 0 ? undefined : machine.users.nameOf(record.user));
      },
      waits: (record) => this.#waits(machine, record, machine.users.nameOf(record.user)),
      beginWaiting: (waiter) => comesFrom(waiter, this.#waiting.get(connectionOf(waiter))),
    };
    return this.#sink;
  }

  #waits({ waiters }: Machine, record: WaitingSession, user: string): void {
    this.#waiting.set(connectionOf(record), user);
    if (this.#waiting.size <= 2 * waiters.size + ENDED_WAITS_MAX) return;
    this.#waiting = new Map(Array.from(waiters, connectionOf).map((one) => [one, this.#waiting.get(one)]));
  }

  #changed(machine: Machine, change: KeyChange): (() => void) | undefined {
    const index = machine.seenIndex;
    const isAsked = this.#name === undefined || change.name === undefined || change.name === this.#name;
    if (index <= this.#reportedIndex || !isAsked) return undefined;
    const origin = this.#origin;
    const row = (): ChangeRow => this.#rowOf(machine, change);
    const seen = { change, index, timeMs: machine.timeMs, connection: connectionOf(origin), user: origin.user, row };
    if (!machine.keyspace.journal.isOpen) return () => this.#taker.take(seen);
    // Later writes of the script may change the key, and will use the arguments' buffer.
    const args = change.args.map((arg) => (arg instanceof Uint8Array ? Uint8Array.from(arg) : arg));
    const madeRow = row();
    return () => this.#taker.take({ ...seen, change: { ...change, args }, row: () => madeRow });
  }

  #rowOf(machine: Machine, change: KeyChange): ChangeRow {
    const { node, session, user } = this.#origin;
    const isSender = ({ id }: DataDirMember): boolean => id === node;
    const member = machine.configuration?.configuration.members.find(isSender) ?? this.knownMembers.find(isSender);
    const writer = this.#writers.find(this.#origin);
    return rowOf(change, machine.keyspace, machine.timeMs, machine.seenIndex, {
      node: member?.name ?? String(node),
      client: session,
      user: user === undefined ? undefined : shownText(user),
      name: writer?.name,
      address: writer?.address,
    });
  }
}
