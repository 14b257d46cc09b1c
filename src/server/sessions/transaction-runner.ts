// Runs WATCH and EXEC of one connection: reads the versions of watched keys, and sends the queued commands to the log
// or, if all are reads, to the state. Transaction owns the queue.
//
// What must hold: all earlier WATCHes count for an EXEC. After an EXEC with session commands, no command is looked at
// before those have run.
import { Errors } from '../../commands/errors.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import type { ReplyOrder } from './reply-order.ts';
import type { SessionView } from './session-view.ts';
import { recordError } from './transaction.ts';
import { LINEARIZABLE, type WaitingReads } from './waiting-reads.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'keyspace' | 'local' | 'stats'>;

/** Commands that end or use WATCHes. */
const AFTER_WATCH: readonly string[] = ['exec', 'discard', 'unwatch'];

export class TransactionRunner {
  readonly #session: SessionView;
  readonly #server: Host;
  readonly #order: ReplyOrder;
  readonly #reads: WaitingReads;
  /** WATCHes whose versions are not read yet. */
  #watching = 0;
  #waitsForAll = false;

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

  /** Stalls all later commands until everything so far is answered. */
  waitForAll(): void {
    this.#waitsForAll = true;
  }

  /** Watches the keys from argument `first` on. `reply` is valid only if this command is next. */
  watch(first: number, reply: Reply, silent: boolean): void {
    const {
      engine,
      local: { runningArgs: args },
    } = this.#server;
    const { transaction, db } = this.#session;
    const keys: Uint8Array[] = [];
    for (let i = first; i < args.count; i++) keys.push(args.copy(i));
    const take = (timeMs: number): void => {
      for (const key of keys)
        transaction.watch(
          db,
          key,
          this.#server.keyspace.version(db, key, 0, key.length, timeMs),
          engine.machine.appliedIndex,
        );
    };
    if (this.#order.idle && engine.reads.admit(LINEARIZABLE)) {
      take(engine.reads.timeMs);
      reply.ok();
      return;
    }
    this.#watching++;
    const attempt = (later: Reply, timeMs: number): boolean => {
      this.#watching--;
      take(Math.max(timeMs, engine.machine.timeMs));
      later.ok();
      return false;
    };
    this.#reads.run(this.#reads.take(LINEARIZABLE), silent, attempt, () => {
      this.#watching--;
      // A MULTI that was read meanwhile relies on this WATCH.
      if (transaction.active) transaction.abort();
    });
  }

  exec(reply: Reply, silent: boolean): void {
    const session = this.#session;
    const { engine, stats } = this.#server;
    if (session.transaction.aborted) {
      session.transaction.discard();
      reply.error(Errors.execAbort);
      return;
    }
    const queued = session.transaction.take();
    const error = queued.hasWrite ? recordError(queued.payloadBytes) : undefined;
    if (error !== undefined) {
      reply.error(`EXECABORT Transaction discarded because of: ${error.slice(4)}`);
      return;
    }
    if (queued.hasSession) this.waitForAll();
    if (queued.hasWrite) {
      // EXEC itself is counted as a session command.
      for (const spec of queued.specs) stats.ofCommand(spec).count(-1, false);
      const sequence = this.#order.next(undefined, silent);
      this.#server.accounts.writes(session, sequence);
      const runsScripts = queued.specs.some(({ class: kind, group }) => kind === 'write' && group === 'scripting');
      queued.fill(
        engine.beginRecord(
          RecordKind.exec,
          session.protocol,
          session.db,
          session.id,
          sequence,
          session.account.number,
          runsScripts,
        ),
      );
      engine.endRecord();
      return;
    }
    // Reads need no log. After a WATCH they must be linearizable.
    const { db } = session;
    const level = queued.watched.length > 0 ? LINEARIZABLE : session.readConsistency;
    const attempt = (to: Reply, timeMs: number): boolean =>
      this.#server.local.runReadOnlyExec(session, queued, to, timeMs, db);
    if (!this.#order.idle || !engine.reads.admit(level)) {
      this.#reads.run(this.#reads.take(level), silent, attempt);
      return;
    }
    const { timeMs } = engine.reads;
    if (attempt(reply, timeMs)) this.#reads.run(timeMs, silent, attempt);
    else session.sawState();
  }
}
