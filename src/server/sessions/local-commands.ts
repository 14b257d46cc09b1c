// Runs commands that bypass the log: reads, tries of writes, and commands about connections and the node. Owns their
// context, which is reused, and the expired keys that reads met.
import { assert, LocalFault } from '../../base/assert.ts';
import { Prng } from '../../base/prng.ts';
import { denialIn, scopeOf } from '../../commands/acl/denials.ts';
import { coreTypes } from '../../commands/all.ts';
import type { ServerApi } from '../../commands/api.ts';
import { CROSS_SLOT, NO_SLOT, SEVERAL_SLOTS, slotOfKeys } from '../../commands/cluster/slots.ts';
import { ReadTooLarge } from '../../commands/common/working-memory.ts';
import { CommandContext, type LocalWait } from '../../commands/context.ts';
import { ScriptTry } from '../../commands/scripting/tries.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseMultibulk, parseRequestInto } from '../../resp/multibulk.ts';
import { ReplyTooLong } from '../../resp/reply-pool.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Reply } from '../../resp/reply.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { expiredKey, type ExpiredKey } from '../expiry.ts';
import type { ServerHost } from '../host.ts';
import type { ExecPreparer } from '../service.ts';
import { isPublication } from './logged-messages.ts';
import { ReadClock } from './read-clock.ts';
import type { SessionView } from './session-view.ts';
import type { QueuedCommands } from './transaction.ts';
import { replyStopped } from './watched-exec.ts';

type Host = ServerApi &
  Pick<
    ServerHost,
    'blocked' | 'engine' | 'expiry' | 'keyspace' | 'log' | 'options' | 'readMemory' | 'stats' | 'tracking' | 'watching'
  >;

export class LocalCommands {
  readonly #server: Host;
  #context: CommandContext | undefined;
  readonly #emptyKeyspace: Keyspace;
  readonly #readArgs = new Args();
  readonly #random: Prng;
  readonly #clock: ReadClock;
  #expired: ExpiredKey[] = [];
  #expiredAtMs = 0;
  preparer: ExecPreparer | undefined;
  /** Work that the last EXEC must wait for, in place of a deletion. */
  #preparation: ((done: () => void) => void) | undefined;
  /** Arguments and session of the running session command; WATCH reads them. */
  runningArgs = new Args();
  runningSession: SessionView | undefined;

  constructor(server: Host) {
    this.#server = server;
    const { entropy, config } = server.options;
    this.#random = new Prng(entropy.uint32(), entropy.uint32());
    this.#clock = new ReadClock(server);
    this.#emptyKeyspace = new Keyspace({
      databases: config.values.databases,
      types: coreTypes,
      hashKey: new Uint8Array(16),
    });
  }

  /**
   * Runs a read. Returns true if it met expired keys that the log has not deleted yet. Then nothing was written; the
   * caller waits for `prepareRetry` and tries again.
   */
  runRead(session: SessionView, spec: CommandSpec, args: Args, reply: Reply, timeMs: number, db: number): boolean {
    const context = this.#prepare(session, reply, timeMs, db);
    if (context.slots.isPartial && this.#isElsewhere(context, session, slotOfKeys(spec, args))) return false;
    const replyStart = positionOf(reply);
    const monitorPosition = this.#server.watching.monitors.position;
    context.mayWait = true;
    this.#runCounted(context, spec, args, replyStart);
    if (context.expiredSeen) {
      truncate(reply, replyStart);
      this.#server.watching.monitors.takeBack(monitorPosition);
      return true;
    }
    context.listener?.ran(context);
    if (context.waitsHere !== undefined) this.#block(session, db, args, reply, context.waitsHere);
    return false;
  }

  /** Stands apart from `runRead`, where its closures would cost every read an allocation. */
  #block(session: SessionView, db: number, args: Args, reply: Reply, wait: LocalWait): void {
    const { protocol } = reply;
    const isSilent = reply !== session.writer;
    const command = commandFrame(Array.from({ length: args.count }, (_, i) => args.view(i)));
    this.#server.blocked.reads.begin({ session, db, command }, wait, () => session.writerFor(isSilent, protocol));
  }

  /** Runs a write as a read (tries.ts). Returns false if it needs the log: then it has left no reply and no count. */
  runTry(session: SessionView, spec: CommandSpec, args: Args, reply: Reply, timeMs: number): boolean {
    const { stats } = this.#server;
    const context = this.#prepare(session, reply, timeMs, session.db);
    if (!this.#mayTry(context, spec, args)) return false;
    const { dirty, hits, misses } = context;
    const expired = this.#expired.length;
    const replyStart = positionOf(reply);
    const scriptTry = spec.historyOf && new ScriptTry();
    context.listener = undefined;
    context.scriptTry = scriptTry;
    this.#runCounted(context, spec, args, replyStart);
    context.scriptTry = undefined;
    if (context.dirty !== dirty) this.#tryHasWritten(spec);
    if (context.expiredSeen || scriptTry?.isStopped === true) {
      truncate(reply, replyStart);
      [context.hits, context.misses, this.#expired.length] = [hits, misses, expired];
      stats.events.stoppedTries++;
      return false;
    }
    if (scriptTry !== undefined) {
      scriptTry.reportTo(stats);
      stats.crossSlot.endedScript(spec, args, scriptTry.slot);
    }
    stats.events.unloggedWrites++;
    return true;
  }

  /** Judges rights and slots again, by the state that the try sees. Apply gives the error. */
  #mayTry(context: CommandContext, spec: CommandSpec, args: Args): boolean {
    const { db, nowMs, slots, user } = context;
    if (user?.denial(this.#server.table, spec, args, scopeOf(context)) !== undefined) return false;
    if (slots.isPartial) {
      const slot = (context.slot = slotOfKeys(spec, args));
      if (db.number !== 0 || slot === SEVERAL_SLOTS || (slot !== NO_SLOT && !slots.isOpen(slot))) return false;
    }
    return spec.changesNothing?.(args, db, nowMs) ?? true;
  }

  /** Ends the connection before the reply leaves, and then the node, whose data now differ from the log. */
  #tryHasWritten({ name }: CommandSpec): never {
    const fault = new LocalFault(`'${name}' has changed data outside the log`);
    this.#server.options.clock.endOfTurn(() => {
      throw fault;
    });
    throw fault;
  }

  /** Shows a waiting read the present state. Returns the result of `tryRead`. */
  retryRead(session: SessionView, reply: Reply, db: number, tryRead: (context: CommandContext) => boolean): boolean {
    return tryRead(this.#prepare(session, reply, this.#server.engine.machine.timeMs, db));
  }

  runReadOnlyExec(session: SessionView, queued: QueuedCommands, reply: Reply, timeMs: number, db: number): boolean {
    const context = this.#prepare(session, reply, timeMs, db);
    const { slots } = context;
    if (slots.isPartial && this.#isElsewhere(context, session, this.#slotOfQueue(queued))) return false;
    const replyStart = positionOf(reply);
    const { watch } = queued;
    const state = watch?.state() ?? 'unchanged';
    if (state !== 'unchanged') {
      replyStopped(reply, state);
      return false;
    }
    if (watch !== undefined && this.meetsExpired(watch.names, timeMs)) return true;
    if (this.preparer?.isNeededFor(queued) === true)
      this.#preparation = this.preparer.prepare(session, queued, context.nowMs);
    if (this.#preparation !== undefined) return true;
    reply.array(queued.count);
    const args = this.#readArgs;
    const monitorPosition = this.#server.watching.monitors.position;
    const holePosition = session.order.late?.position ?? 0;
    session.inExec = true;
    try {
      for (let at = 0, i = 0; i < queued.count; i++) {
        at = parseMultibulk(args, queued.bytes, at, queued.bytes.length, 0x7fff_ffff, 0x7fff_ffff);
        const spec = this.#server.table.lookup(args);
        if (spec === undefined) continue;
        // Without session commands the connection has gone on, and may have selected another database since.
        context.db = this.#server.keyspace.database(queued.hasSession ? session.db : db);
        this.#runCounted(context, spec, args);
        if (!context.expiredSeen) {
          context.listener?.ran(context);
          continue;
        }
        truncate(reply, replyStart);
        this.#server.watching.monitors.takeBack(monitorPosition);
        session.order.late?.takeBack(holePosition);
        if (queued.hasSession) session.db = db;
        return true;
      }
    } finally {
      session.inExec = false;
    }
    this.preparer?.ended();
    return false;
  }

  /**
   * Replies an error and returns true unless the slot is open. The state is the one that the read would see, so a
   * linearizable read is never served after another cluster has opened its slot.
   */
  #isElsewhere(context: CommandContext, session: SessionView, slot: number): boolean {
    context.slot = slot;
    if (slot === NO_SLOT || (slot !== SEVERAL_SLOTS && context.slots.isOpen(slot))) return false;
    context.reply.error(slot === SEVERAL_SLOTS ? CROSS_SLOT : context.slots.redirect(slot, session.id));
    return true;
  }

  #slotOfQueue({ bytes, specs }: QueuedCommands): number {
    const args = this.#readArgs;
    let at = 0;
    return specs.reduce((slot, spec) => {
      at = parseMultibulk(args, bytes, at, bytes.length, 0x7fff_ffff, 0x7fff_ffff);
      return slotOfKeys(spec, args, slot);
    }, NO_SLOT);
  }

  runSession(session: SessionView, spec: CommandSpec, args: Args, reply: Reply): void {
    this.#runSession(
      session,
      spec,
      args,
      this.#prepare(session, reply, this.#server.engine.machine.timeMs, session.db),
    );
    const { monitors } = this.#server.watching;
    if (monitors.size > 0) monitors.feedInTurn(session, spec, args);
  }

  #runSession(session: SessionView, spec: CommandSpec, args: Args, context: CommandContext): void {
    this.runningArgs = args;
    this.runningSession = session;
    this.#runCounted(context, spec, args);
    this.runningSession = undefined;
    if (spec.group !== 'connection' && !session.transaction.active) this.#server.tracking.choose(session, false);
  }

  /** Runs a session command after the replies before it. The connection goes on meanwhile. */
  runInTurn(session: SessionView, spec: CommandSpec, bytes: Uint8Array, silent: boolean): void {
    const { db, order, protocol } = session;
    const after = order.sent;
    const publications = isPublication(spec) ? 1 : 0;
    const arrivedMs = this.#server.engine.logClock.nowMs();
    const run = (): boolean => {
      order.queuedPublications -= publications;
      const args = new Args();
      assert(parseRequestInto(args, bytes, 0, bytes.length), 'a queued command must parse again');
      const context = this.#prepare(session, session.writerFor(silent, protocol), arrivedMs, db);
      this.#clock.isBeforeWrites = order.sent > after;
      this.#runSession(session, spec, args, context);
      this.#clock.isBeforeWrites = false;
      const { monitors } = this.#server.watching;
      if (monitors.size > 0) monitors.feed(session, spec, args, db);
      return true;
    };
    order.queuedPublications += publications;
    order.wait({ after, run, giveUp: run });
  }

  /** Keyspace hits and misses of reads on this node. */
  get hits(): { hits: number; misses: number } {
    return { hits: this.#context?.hits ?? 0, misses: this.#context?.misses ?? 0 };
  }

  resetHits(): void {
    if (this.#context === undefined) return;
    this.#context.hits = 0;
    this.#context.misses = 0;
  }

  #prepare(session: SessionView, reply: Reply, timeMs: number, db: number): CommandContext {
    const { engine } = this.#server;
    const { machine } = engine;
    engine.serves();
    // Until the bootstrap entry is applied, PING, AUTH, INFO and the like see an empty keyspace.
    const keyspace = machine.bootstrapped || machine.isDropped ? machine.keyspace : this.#emptyKeyspace;
    let context = this.#context;
    if (context === undefined || context.keyspace !== keyspace) {
      context = new CommandContext(keyspace, machine.settings, this.#readArgs, reply, this.#random);
      context.onExpired = (database, key) => {
        this.#expired.push(expiredKey(keyspace, database.number, key));
      };
      context.onGone = (database, key) => this.#server.expiry.meet(keyspace, database.number, key);
      context.workingLimit = this.#server.readMemory.hasFree;
      context.clock = this.#clock;
      context.parts = machine.parts;
      context.publishing = machine.publishing;
      context.scripting = machine.scripting;
      context.users = machine.users;
      context.slots = machine.slots;
      context.role = machine.role;
      context.redirect = (slot, id) => machine.slots.redirect(slot, id);
      this.#context = context;
    }
    context.reply = reply;
    context.db = keyspace.database(db);
    context.logTimeMs = machine.timeMs;
    context.old = machine.old;
    context.user = session.account.isFree ? undefined : session.account;
    context.nowMs = Math.max(timeMs, machine.timeMs);
    context.touch = !session.noTouch;
    context.expiredSeen = false;
    context.listener = machine.listener;
    context.sessionId = session.id;
    context.mayWait = false;
    context.waitsHere = undefined;
    this.#expiredAtMs = context.nowMs;
    context.attach(session, this.#server);
    return context;
  }

  /** `replyStart`: start of the reply, for an error to replace it. */
  #runCounted(context: CommandContext, spec: CommandSpec, args: Args, replyStart = positionOf(context.reply)): void {
    const { reply } = context;
    const { stats, watching } = this.#server;
    const stat = stats.ofCommand(spec);
    const isWatched = watching.times(stat, args);
    const startMs = isWatched || stat.timesNext ? this.#server.monotonicMs() : -1;
    const errors = reply.errors;
    const bytesBefore = reply.pendingBytes ?? 0;
    context.args = args;
    context.command = spec;
    context.keyspace.relieve();
    this.#guarded(spec, context, replyStart);
    // The command will run again and is counted then.
    if (context.expiredSeen || context.scriptTry?.isStopped === true) return;
    const elapsedMs = startMs < 0 ? -1 : this.#server.monotonicMs() - startMs;
    stat.count(elapsedMs, reply.errors > errors, !isWatched);
    const replyBytes = (reply.pendingBytes ?? 0) - bytesBefore;
    if (isWatched || elapsedMs >= watching.leastMs || replyBytes >= watching.leastReplyBytes)
      watching.took(context, elapsedMs, replyBytes);
  }

  #guarded(spec: CommandSpec, context: CommandContext, replyStart: number): void {
    try {
      // A single read is checked only here, against the users at this time.
      const isAsked = context.user !== undefined && (spec.class === 'read' || context.session.inExec);
      const refused = isAsked
        ? denialIn(context, this.#server.table, spec, context.session.inExec ? 'multi' : 'toplevel')
        : undefined;
      // A copy may have begun while the read waited.
      const error = refused ?? context.role.refusalOf(spec);
      if (error === undefined) spec.handler(context);
      else context.reply.error(error);
    } catch (thrown) {
      if (thrown instanceof ReplyTooLong || thrown instanceof ReadTooLarge) {
        truncate(context.reply, replyStart);
        context.reply.error(`ERR ${thrown.message}`);
        return;
      }
      this.#server.log.error(
        { command: spec.name, error: thrown instanceof Error ? thrown.stack : String(thrown) },
        'internal error in a command: please report this',
      );
      // A partial reply would shift all later ones.
      truncate(context.reply, replyStart);
      context.reply.error(`ERR internal error in '${spec.name}'; it has been logged`);
    }
  }

  /** Returns true if some of these keys have expired by `timeMs`, but not by the log. `prepareRetry` deletes them. */
  meetsExpired(names: ReadonlyArray<{ readonly db: number; readonly key: Uint8Array }>, timeMs: number): boolean {
    const { keyspace, timeMs: logTimeMs } = this.#server.engine.machine;
    const before = this.#expired.length;
    for (const { db, key } of names) {
      const database = keyspace.database(db);
      const h = database.find(key, 0, key.length);
      if (h !== 0 && database.isExpired(h, timeMs) && !database.isExpired(h, logTimeMs))
        this.#expired.push(expiredKey(keyspace, db, h));
    }
    this.#expiredAtMs = Math.max(timeMs, logTimeMs);
    return this.#expired.length > before;
  }

  /** Deletes the expired keys that `runRead` met, through the log; or prepares the EXEC that could not run. */
  prepareRetry(done: (error: string | undefined) => void): void {
    const preparation = this.#preparation;
    this.#preparation = undefined;
    if (preparation !== undefined) return preparation(() => done(undefined));
    const keys = this.#expired;
    this.#expired = [];
    this.#server.stats.expiredReads += keys.length;
    this.#server.expiry.expire(keys, this.#expiredAtMs, done);
  }
}

function isWriter(reply: Reply): reply is ReplyWriter {
  return 'truncate' in reply;
}

const positionOf = (reply: Reply): number => (isWriter(reply) ? reply.position() : 0);

function truncate(reply: Reply, replyStart: number): void {
  if (isWriter(reply)) reply.truncate(replyStart);
}
