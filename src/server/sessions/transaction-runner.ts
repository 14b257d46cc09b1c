// Runs WATCH and EXEC of one connection: begins to watch keys, and sends the queued commands to the log or, if all are
// reads, to the state. Transaction owns the queue; watched-exec.ts says why a watched EXEC that writes is exact.
//
// What must hold:
// - All earlier WATCHes count for an EXEC, each from its linearizable point on. One that only reads looks at its watch
//   at its own linearizable point.
// - Watched keys expire by log time alone. If one has expired only by the clock, WATCH and an EXEC that only reads wait
//   for its deletion, as any read does.
// - After an EXEC with session commands, a watch or a preparer, no command is looked at before it is answered.
// - Every watch is released: by the transaction, when its EXEC is answered, or when the connection closes.
import type { ReadConsistency } from '../../commands/api.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { NO_WATCH } from '../../engine/machine/record-codec.ts';
import type { Watch } from '../../engine/machine/watch-table.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import { QueuedCounts } from './queued-counts.ts';
import type { ReplySize } from './reply-forecast.ts';
import type { ReplyOrder } from './reply-order.ts';
import type { SessionView } from './session-view.ts';
import { execAbortError, type QueuedCommands, recordError } from './transaction.ts';
import { LINEARIZABLE, NOT_ADMITTED, type WaitingRead, type WaitingReads } from './waiting-reads.ts';
import { type ExecHost, logExec, replyStopped, WatchedExec } from './watched-exec.ts';

type Host = ExecHost & Pick<ServerHost, 'forecasts' | 'local' | 'pubsub' | 'stats'>;

/** Commands that end or use WATCHes. */
const AFTER_WATCH: readonly string[] = ['exec', 'discard', 'unwatch'];

export class TransactionRunner {
  readonly #session: SessionView;
  readonly #server: Host;
  readonly #order: ReplyOrder;
  readonly #reads: WaitingReads;
  /** WATCHes that have not reached their linearizable point yet. */
  #watching = 0;
  #waitsForAll = false;
  /** Watch of the EXEC that is not answered yet. */
  #execWatch: Watch | undefined;
  /** Watched EXEC that writes, until it is answered. */
  watchedExec: WatchedExec | undefined;

  constructor(session: SessionView, server: Host, order: ReplyOrder, reads: WaitingReads) {
    this.#session = session;
    this.#server = server;
    this.#order = order;
    this.#reads = reads;
  }

  get awaitsWatch(): boolean {
    return this.#watching > 0;
  }

  stalls(spec: CommandSpec | undefined): boolean {
    if (this.#waitsForAll) {
      if (!this.#order.idle) return true;
      this.#waitsForAll = false;
    }
    return this.#watching > 0 && spec !== undefined && AFTER_WATCH.includes(spec.name);
  }

  /** Returns whether EXEC must wait for other nodes' answers to its PUBSUB commands, and asks them once. */
  awaitsCounts(): boolean {
    const session = this.#session;
    const { transaction } = session;
    if (!transaction.asksNodes()) return false;
    if (!this.#order.idle) return true;
    transaction.counts ??= new QueuedCounts(this.#server.pubsub, transaction.queries(), () => session.progressed());
    return !transaction.counts.isComplete;
  }

  /** Stalls all later commands until everything so far is answered. */
  waitForAll(): void {
    this.#waitsForAll = true;
  }

  /** Watches the keys from argument `first` on. `reply` is valid only if this command is next. */
  watch(first: number, reply: Reply, silent: boolean): void {
    const { local, stats } = this.#server;
    const { transaction, db } = this.#session;
    const args = local.runningArgs;
    const names: { db: number; key: Uint8Array }[] = [];
    for (let i = first; i < args.count; i++) names.push({ db, key: args.copy(i) });
    this.#watching++;
    const attempt = (to: Reply, timeMs: number): boolean => {
      if (local.meetsExpired(names, timeMs)) return true;
      this.#watching--;
      for (const { key } of names) transaction.watch(db, key, this.#openWatch, stats.clients);
      to.ok();
      return false;
    };
    const failed = (): void => {
      this.#watching--;
      // A MULTI that was read meanwhile relies on this WATCH.
      if (transaction.active) transaction.abort();
    };
    this.#read(LINEARIZABLE, reply, silent, { attempt, failed });
  }

  readonly #openWatch = (): Watch => {
    const { engine, watchTurns } = this.#server;
    const watch = engine.machine.watches.table.open(() => watchTurns.ended(this.#session, watch));
    return watch;
  };

  exec(reply: Reply, silent: boolean): void {
    const session = this.#session;
    if (session.transaction.aborted) {
      reply.error(session.transaction.abortError);
      session.transaction.discard();
      return;
    }
    const queued = session.transaction.take();
    const { watch } = queued;
    const error = queued.hasWrite ? recordError(queued.payloadBytes) : undefined;
    if (error !== undefined) {
      watch?.release();
      reply.error(execAbortError(error));
      return;
    }
    const state = watch?.state() ?? 'unchanged';
    // An id of ONCE may have a reply already, which only apply knows.
    if (state !== 'unchanged' && !queued.hasId) {
      if (state === 'changed') this.#server.watchTurns.lost(watch!);
      replyStopped(reply, state);
      session.sawState();
      return;
    }
    this.#execWatch = watch;
    if (queued.hasSession || watch !== undefined) this.waitForAll();
    if (queued.hasWrite) this.#execWrites(queued, silent);
    else this.#execReads(queued, reply, silent);
  }

  /** Releases the watches of a connection that has closed. */
  closed(): void {
    this.#session.transaction.unwatch();
    this.#execEnded();
  }

  #execEnded(): void {
    this.#execWatch?.release();
    this.#execWatch = this.watchedExec = undefined;
  }

  #execWrites(queued: QueuedCommands, silent: boolean): void {
    const server = this.#server;
    // EXEC itself is counted as a session command.
    for (const spec of queued.specs) server.stats.ofCommand(spec).count(-1, false);
    if (queued.watch === undefined) {
      logExec(server, this.#session, this.#order.next(undefined, silent), queued, NO_WATCH, []);
      return;
    }
    this.watchedExec = new WatchedExec(server, this.#session, queued, queued.watch, silent, () => this.#execEnded());
    this.watchedExec.start();
  }

  /** Reads need no log. After a WATCH they must be linearizable. */
  #execReads(queued: QueuedCommands, reply: Reply, silent: boolean): void {
    const session = this.#session;
    const { db } = session;
    if (this.#server.local.preparer?.isNeededFor(queued) === true) this.waitForAll();
    const run = (to: Reply, timeMs: number): boolean =>
      this.#server.local.runReadOnlyExec(session, queued, to, timeMs, db);
    const size = (): ReplySize | undefined => this.#server.forecasts.sizeOfQueue(queued, db);
    if (queued.watch === undefined) return this.#read(session.readConsistency, reply, silent, { attempt: run, size });
    const attempt = (to: Reply, timeMs: number): boolean => {
      const metExpired = run(to, timeMs);
      if (!metExpired) this.#execEnded();
      return metExpired;
    };
    this.#read(LINEARIZABLE, reply, silent, { attempt, failed: () => this.#execEnded() });
  }

  /** Runs a read now if the level and the order of replies allow it, and otherwise as `WaitingReads.run` does. */
  #read(level: ReadConsistency, reply: Reply, silent: boolean, read: WaitingRead): void {
    const timeMs = this.#order.idle ? this.#reads.admitOne(level) : NOT_ADMITTED;
    if (timeMs === NOT_ADMITTED) this.#reads.run(this.#reads.take(level), silent, read);
    else if (read.attempt(reply, timeMs)) this.#reads.run(timeMs, silent, read);
    else this.#reads.ranAtOnce();
  }
}
