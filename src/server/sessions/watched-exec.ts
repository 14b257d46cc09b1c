// Takes one connection's EXEC with watched keys through the log, and hides the aborts that no change has caused.
//
// The connection's watch (src/engine/machine/watch-table.ts) sees every change that this node applies, from the WATCH's
// linearizable point until EXEC is answered. The machine (watches.ts beside it) sees those after the record was sent.
//
// What must hold:
// - No EXEC runs after a change: a record that can run is sent only while the watch is `unchanged`, with the versions
//   of that moment, or for the watch that the machine has held since the last try.
// - No nil comes without a change: an abort is answered nil only if the watch is `changed`. If it is `unknown`, or
//   after TRIES_MAX records, the answer is TRYAGAIN.
// - A record is sent again only after this node has applied its abort, so at most one runs. Each has a sequence number
//   of its own, and any error ends the EXEC. The connection's later commands wait (TransactionRunner).
import { Errors } from '../../commands/errors.ts';
import { HELD_WATCH, RecordKind, type WatchedKey } from '../../engine/machine/record-codec.ts';
import type { Watch, WatchState } from '../../engine/machine/watch-table.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';
import type { QueuedCommands } from './transaction.ts';

export type ExecHost = Pick<
  ServerHost,
  'accounts' | 'engine' | 'fail' | 'flush' | 'guard' | 'options' | 'table' | 'watchTurns'
>;

/** Most records for one EXEC. */
export const TRIES_MAX = 10;

/** Versions that no state has, whatever the machine version: the same key both exists and is missing. */
const NEVER_MATCHING: readonly WatchedKey[] = [0, 1].map((version) => ({ db: 0, key: new Uint8Array(0), version }));

/** Answers an EXEC that its watch has stopped. */
export function replyStopped(reply: Reply, state: Exclude<WatchState, 'unchanged'>): void {
  if (state === 'changed') reply.nullArray();
  else reply.error(Errors.watchLost);
}

/** Logs a transaction under a sequence number that the session has taken. */
export function logExec(
  { accounts, engine }: ExecHost,
  session: SessionView,
  sequence: number,
  queued: QueuedCommands,
  watchedAt: number,
  watched: readonly WatchedKey[],
): void {
  const { account, db, id, protocol } = session;
  accounts.writes(session, sequence);
  const runsScripts = queued.specs.some(({ class: kind, group }) => kind === 'write' && group === 'scripting');
  const record = engine.beginRecord(RecordKind.exec, protocol, db, id, sequence, account.number, runsScripts);
  queued.fill(record, watchedAt, watched);
  engine.endRecord();
}

export class WatchedExec {
  readonly #server: ExecHost;
  readonly #session: SessionView;
  readonly #queued: QueuedCommands;
  readonly #watch: Watch;
  readonly #silent: boolean;
  readonly #answered: () => void;
  #tries = 0;
  /** Sequence number of the newest try. */
  #sequence = 0;
  /** Start of the reply that apply is writing. */
  #replyStart = 0;

  /** `answered` is called once the client has its reply, whichever that is. */
  constructor(
    server: ExecHost,
    session: SessionView,
    queued: QueuedCommands,
    watch: Watch,
    silent: boolean,
    answered: () => void,
  ) {
    this.#server = server;
    this.#session = session;
    this.#queued = queued;
    this.#watch = watch;
    this.#silent = silent;
    this.#answered = answered;
  }

  start(): void {
    this.#takeSequence();
    this.#send(false);
  }

  /** Called before apply answers a write of the connection. */
  replyBegins(writer: ReplyWriter): void {
    this.#replyStart = writer.position();
  }

  /** Called after apply has answered a write of the connection. Takes back a nil that no change has caused. */
  replyEnds(writer: ReplyWriter, sequence32: number): void {
    const { watches } = this.#server.engine.machine;
    if (sequence32 !== this.#sequence >>> 0) return;
    if (!watches.hasAborted) return this.#server.watchTurns.won(this.#watch);
    const state = this.#watch.state();
    if (state === 'changed') return this.#server.watchTurns.lost(this.#watch);
    writer.truncate(this.#replyStart);
    if (state === 'unknown') this.#session.writerFor(this.#silent).error(Errors.watchLost);
    else if (this.#tries === TRIES_MAX) this.#session.writerFor(this.#silent).error(Errors.watchBusy);
    else this.#tryAgain(watches.isAbortHeld);
  }

  /** Takes the next place in the order of replies at once, so that the connection never looks idle between tries. */
  #tryAgain(isHeld: boolean): void {
    const server = this.#server;
    this.#takeSequence();
    // Apply must not add to the batch.
    server.options.clock.endOfTurn(() => {
      if (this.#session.closing) return;
      server.guard(this.#session, () => this.#sendAgain(isHeld));
      server.flush();
    });
  }

  #sendAgain(isHeld: boolean): void {
    const server = this.#server;
    const shortage = server.engine.logQuota.refusal(server.table.lookupName('exec')!, this.#queued.payloadBytes);
    if (shortage === undefined) this.#send(isHeld);
    else server.fail(this.#session.id, this.#sequence, `EXECABORT Transaction discarded because of: ${shortage}`);
  }

  #takeSequence(): void {
    const { order } = this.#session;
    const sequence = (this.#sequence = order.next(undefined, this.#silent));
    this.#tries++;
    const run = (): boolean => {
      if (sequence === this.#sequence) this.#answered();
      return true;
    };
    order.wait({ after: sequence, run, giveUp: run });
  }

  /** A stopped watch gets a record that cannot run: only apply knows whether the id of ONCE has a reply already. */
  #send(isHeld: boolean): void {
    const { appliedIndex, keyspace, timeMs } = this.#server.engine.machine;
    const mayRun = this.#watch.state() === 'unchanged';
    const watched = mayRun
      ? this.#watch.names.map(({ db, key }) => ({ db, key, version: keyspace.version(db, key, 0, key.length, timeMs) }))
      : NEVER_MATCHING;
    const watchedAt = mayRun && isHeld ? HELD_WATCH : appliedIndex;
    logExec(this.#server, this.#session, this.#sequence, this.#queued, watchedAt, watched);
  }
}
