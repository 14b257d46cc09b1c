// Serves CLIENT PAUSE, and decides which commands it stalls. A pause is this node's own, or one of all members, which is
// machine state (src/commands/pause). Both may be in force at once.
//
// What must hold:
// - OK means that no later write of a client can commit: on this node, or on any member.
// - A pause that is meant for all members never holds for fewer: it is refused instead.
// - An operator can always log in and end a pause, since a restart does not.
import { ADMIN_SCOPES } from '../../base/replicated-settings.ts';
import { LINK_USER } from '../../commands/acl/users.ts';
import type { PauseApi, PauseRequest } from '../../commands/api.ts';
import { replyOutcome } from '../../commands/common/reply-forms.ts';
import { Errors } from '../../commands/errors.ts';
import { isPausedWrite, joined, type Pause } from '../../commands/pause/cluster-pause.ts';
import type { PauseOrder } from '../../commands/pause/command.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { commandVersion } from '../../old/arrivals.ts';
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import type { InfoPart, Service } from '../service.ts';
import { HeldWrites, logPause } from './held-writes.ts';
import { pauseBeforeExec } from './queued-pause.ts';
import { replyLater } from './reply-later.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  | 'accounts'
  | 'after'
  | 'blocked'
  | 'engine'
  | 'fail'
  | 'flush'
  | 'gates'
  | 'group'
  | 'guard'
  | 'log'
  | 'monotonicMs'
  | 'options'
  | 'sessions'
  | 'table'
>;

/** Pause that begins before the EXEC of its transaction (queued-pause.ts). */
interface EarlyPause {
  /** `commandEndBytes` of that EXEC. */
  readonly endBytes: number;
  /** Set once the pause is in force, or has failed. */
  outcome?: { readonly error: string | undefined };
}

/** Interval between checks for writes under way. */
const POLL_MS = 5;
const ONE_NODE_HINT = 'Nothing is paused; add NODE to pause only the clients of this node';

/** Returns whether even a pause of all commands lets this one pass. */
function isForOperators({ flags, group, name }: CommandSpec): boolean {
  if (name === 'pause' || name === 'unpause' || flags.includes('no_auth')) return true;
  return group === 'holdfast' && flags.includes('admin');
}

export class ClientPause implements PauseApi, Service {
  readonly #server: Host;
  readonly held: HeldWrites;
  /** Pause of this node alone, with its deadline on the monotonic clock. */
  #own: Pause | undefined;
  /** Client of each order that is on its way through the log. */
  readonly #ordering: number[] = [];
  /** Early pause of each connection's last transaction with a pause. */
  readonly #early = new WeakMap<SessionView, EarlyPause>();
  /** Pause of all members by which the waiting clients were last judged. */
  #judgedBy: Pause | undefined;
  #isEnding = false;

  constructor(server: Host) {
    this.#server = server;
    this.held = new HeldWrites(server);
  }

  // --- Orders

  begin(session: SessionView, reply: Reply, request: PauseRequest): void {
    const outcome = session.inExec ? this.#early.get(session)?.outcome : undefined;
    if (outcome !== undefined) return replyOutcome(reply, outcome.error);
    if (this.#isOwn(request)) {
      const untilMs = this.#beginOwn(request);
      if (session.inExec) return reply.ok();
      // Callers that pause writes compare replication offsets next, so the data must stand still before the reply.
      return replyLater(this.#server, session, reply, replyOutcome, (done) =>
        this.#whenAnswered(untilMs, () => done(undefined)),
      );
    }
    const refusal = this.#acceptShared(session, request);
    if (refusal !== undefined) return reply.error(refusal);
    this.#order(session, reply, [request.mode, request.durationMs]);
  }

  #beginEarly(session: SessionView, request: PauseRequest, done: (error?: string) => void): void {
    const { engine, group } = this.#server;
    if (this.#isOwn(request)) return this.#whenAnswered(this.#beginOwn(request), done);
    const refusal = this.#acceptShared(session, request);
    if (refusal !== undefined) return done(refusal);
    logPause(engine, [request.mode, request.durationMs], (error) => done(error && group.explain(error)));
  }

  #isOwn({ isOfNode }: PauseRequest): boolean {
    return isOfNode || !this.#isScopeCluster;
  }

  /** Pauses this node's clients, and returns the deadline of the request. */
  #beginOwn({ durationMs, mode }: PauseRequest): number {
    const untilMs = this.#server.monotonicMs() + durationMs;
    this.#own = joined(this.#ownInForce, { mode, untilMs, cutOver: '' });
    return untilMs;
  }

  /** Returns the refusal of a pause of all members, or else writes its log line. */
  #acceptShared({ socket }: SessionView, { durationMs, mode }: PauseRequest): string | undefined {
    const { engine, log } = this.#server;
    const refusal = engine.loading ? Errors.loading : this.#versionRefusal;
    if (refusal !== undefined) return `${refusal}. ${ONE_NODE_HINT}`;
    log.info({ client: socket.remoteAddr, mode, durationMs }, 'a client pauses the clients of all members');
    return undefined;
  }

  end(session: SessionView, reply: Reply): void {
    const { engine } = this.#server;
    this.#own = undefined;
    this.#server.gates.wake('pause');
    if (engine.machine.pause.present === undefined && !this.#isScopeCluster) return reply.ok();
    if (engine.loading) return reply.error(`${Errors.loading}. Only the pause of this node has ended`);
    if (this.#versionRefusal !== undefined) return reply.ok();
    this.#order(session, reply, ['END']);
  }

  /** Cluster mode makes no difference: tools that visit each node pause the same shard again, which does no harm. */
  get #isScopeCluster(): boolean {
    const { engine, options } = this.#server;
    const scope = engine.loading
      ? options.config.values['admin-scope']
      : ADMIN_SCOPES[engine.machine.settings['admin-scope']];
    return scope === 'cluster';
  }

  get #versionRefusal(): string | undefined {
    return this.#server.engine.logVersion.refusal(commandVersion('holdfast|pause', true), 'client|pause');
  }

  #order(session: SessionView, reply: Reply, order: PauseOrder): void {
    const { engine, group } = this.#server;
    // The commands behind an EXEC do not wait for a hole in its reply, and must not overtake the order.
    this.#ordering.push(session.id);
    const write = (to: Reply, error: string | undefined): void => replyOutcome(to, error && group.explain(error));
    const ended = (): void => {
      this.#ordering.splice(this.#ordering.indexOf(session.id), 1);
      this.#server.gates.wake('held-writes');
    };
    const start = (done: (error: string | undefined) => void): void =>
      logPause(engine, order, (error) => {
        ended();
        done(error);
      });
    replyLater(this.#server, session, reply, write, start, ended);
  }

  /** Calls `done` when this node's clients have the answers to their writes under way, at the latest at `untilMs`. */
  #whenAnswered(untilMs: number, done: () => void): void {
    const { blocked, sessions } = this.#server;
    for (const session of sessions.values()) {
      if (session.order.pendingWrites === 0 || blocked.has(session.id) || this.held.hasAll(session.id)) continue;
      if (this.#server.monotonicMs() >= untilMs) break;
      this.#server.after(POLL_MS, () => this.#whenAnswered(untilMs, done));
      return;
    }
    done();
  }

  // --- Stalls

  get #ownInForce(): Pause | undefined {
    return this.#own !== undefined && this.#server.monotonicMs() < this.#own.untilMs ? this.#own : undefined;
  }

  /** The leader's clock ends a pause. Without a leader this node's does, since reads may need no majority. */
  get #sharedInForce(): Pause | undefined {
    const { leader, logClock, machine } = this.#server.engine;
    const { present } = machine.pause;
    return present !== undefined && (leader !== 0 || logClock.nowMs() < present.untilMs) ? present : undefined;
  }

  /** Returns whether the command must wait for the end of a pause. */
  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    const isQuiet = this.#own === undefined && this.#server.engine.machine.pause.present === undefined;
    return !isQuiet && this.#isPaused(session, spec, args);
  }

  #isPaused(session: SessionView, spec: CommandSpec, args: Args): boolean {
    // An EXEC whose own pause has begun must not wait for its end.
    if (this.#begunBy(session, spec) !== undefined) return false;
    const shared = this.#sharedInForce;
    if (![this.#ownInForce, shared].some((pause) => pause && this.#concerns(pause, session, spec, args))) return false;
    this.#judgeBy(shared);
    session.outdateTickets();
    return true;
  }

  #judgeBy(shared: Pause | undefined): void {
    if (shared !== this.#judgedBy) this.#server.gates.wake('pause');
    this.#judgedBy = shared;
  }

  #begunBy(session: SessionView, spec: CommandSpec): EarlyPause | undefined {
    const early = spec.name === 'exec' && session.transaction.hasPause ? this.#early.get(session) : undefined;
    return early?.endBytes === session.commandEndBytes ? early : undefined;
  }

  /** Returns whether the command must wait until held records, or an order of its connection to pause, are logged. */
  awaitsLog(session: SessionView, spec: CommandSpec): boolean {
    if (spec.name === 'exec' && session.transaction.hasPause) return this.#awaitsEarlyPause(session, spec);
    return (!this.held.isIdle || this.#ordering.length > 0) && this.#isDelayed(session, spec);
  }

  #awaitsEarlyPause(session: SessionView, spec: CommandSpec): boolean {
    const begun = this.#begunBy(session, spec);
    if (begun !== undefined) return begun.outcome === undefined;
    // The connection's earlier writes must not get behind its pause.
    if (this.#isDelayed(session, spec) || !session.order.idle) return true;
    this.#early.delete(session);
    const request = pauseBeforeExec(this.#server, session);
    if (typeof request === 'string') session.transaction.abort(request);
    if (typeof request !== 'object') return false;
    const early: EarlyPause = { endBytes: session.commandEndBytes };
    this.#early.set(session, early);
    this.#beginEarly(session, request, (error) => {
      early.outcome = { error };
      session.outdateTickets();
      session.progressed();
    });
    return early.outcome === undefined;
  }

  #isDelayed(session: SessionView, spec: CommandSpec): boolean {
    const { held } = this;
    const { id } = session;
    const isLogged = spec.class === 'write' || spec.name === 'exec';
    if (!this.#ordering.includes(id) && !held.has(id) && (held.isComplete || !isLogged)) return false;
    session.outdateTickets();
    return true;
  }

  #concerns({ mode }: Pause, { account, modes, transaction }: SessionView, spec: CommandSpec, args: Args): boolean {
    const { scripting } = this.#server.engine.machine;
    // Other shards, snapshotters and replicas are no clients.
    if (account.number === LINK_USER.number || (modes & SessionMode.replica) !== 0) return false;
    if (mode === 'all' && !isForOperators(spec)) return true;
    if (spec.name === 'exec')
      return transaction.some((queued, queuedArgs) => isPausedWrite(queued, queuedArgs, scripting));
    return !transaction.active && isPausedWrite(spec, args, scripting);
  }

  /** Returns whether the client waits for the end of a pause. */
  has(id: number): boolean {
    const isAtGate = this.#pausedCount > 0 && this.#server.sessions.get(id)?.heldBy === 'pause';
    return isAtGate || (this.held.has(id) && this.#sharedInForce !== undefined);
  }

  get size(): number {
    const { sessions } = this.#server;
    const isOnlyHeld = (id: number): boolean =>
      sessions.has(id) && sessions.get(id)!.heldBy !== 'pause' && this.has(id);
    return this.#pausedCount + [...this.held.sessions].filter(isOnlyHeld).length;
  }

  /** Number of clients at the gate `pause`; 0 once the pause has ended, since they are about to go on. */
  get #pausedCount(): number {
    return (this.#ownInForce ?? this.#sharedInForce) === undefined ? 0 : this.#server.gates.heldBy('pause').size;
  }

  // --- Service

  applied(): void {
    if (!this.held.isIdle) this.held.proceed(this.#ownInForce !== undefined);
    if (this.held.isComplete) this.#server.gates.wake('held-writes');
    this.#judgeBy(this.#sharedInForce);
  }

  tick(): void {
    const { engine } = this.#server;
    if (this.#own !== this.#ownInForce) {
      this.#own = undefined;
      this.#server.gates.wake('pause');
    }
    this.held.retry((this.#sharedInForce ?? this.#own) !== undefined);
    this.applied();
    const { present } = engine.machine.pause;
    if (present === undefined || this.#isEnding || !engine.isLeader || engine.logClock.nowMs() < present.untilMs)
      return;
    // Only a record ends a pause. No member has the number 0.
    this.#isEnding = true;
    logPause(engine, ['SYNC', 0], () => (this.#isEnding = false));
  }

  readonly info: readonly InfoPart[] = [
    {
      section: 'raft',
      fields: () => {
        const [own, shared] = [this.#ownInForce, this.#sharedInForce];
        const leftMs = (pause: Pause | undefined, nowMs: number): number =>
          pause === undefined ? 0 : Math.max(0, Math.ceil(pause.untilMs - nowMs));
        return [
          ['cluster_pause', shared?.mode ?? 'none'],
          ['cluster_pause_left_ms', leftMs(shared, this.#server.engine.logClock.nowMs())],
          ['node_pause', own?.mode ?? 'none'],
          ['node_pause_left_ms', leftMs(own, this.#server.monotonicMs())],
        ];
      },
    },
  ];
}
