// Decides which commands are refused before they run or enter the log, with Redis's errors in Redis's order.
import { STARTTLS } from '../../base/link-keys.ts';
import { isBelowFloor } from '../../base/machine-version.ts';
import { hasRedis8Forms } from '../../base/replicated-settings.ts';
import { denialOf } from '../../commands/acl/denials.ts';
import { otherDatabaseError, slotOf } from '../../commands/cluster/slots.ts';
import { Errors } from '../../commands/errors.ts';
import type { CommandSpec, Wrapper } from '../../commands/spec.ts';
import { commandVersion } from '../../old/arrivals.ts';
import type { Args } from '../../resp/args.ts';
import { clientAddressOf, endpointOf } from '../announced.ts';
import type { ServerHost } from '../host.ts';
import { stopsBefore } from '../info/metrics-source.ts';
import { sizeOf } from '../memory-gate.ts';
import { subscribedError } from '../pubsub/client-feeds.ts';
import { whyStranded } from '../snapshot-wait.ts';
import type { ConnectionAdmission } from './connection-admission.ts';
import { startTls } from './link-encryption.ts';
import { keptNamesError, mayKeepManyNames } from './kept-names.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<
  ServerHost,
  | 'accounts'
  | 'availability'
  | 'ceiling'
  | 'checks'
  | 'divergence'
  | 'engine'
  | 'group'
  | 'memory'
  | 'options'
  | 'profiles'
  | 'pubsub'
  | 'services'
  | 'table'
  | 'topology'
>;

export class CommandGate {
  readonly #server: Host;
  readonly #admission: ConnectionAdmission;

  constructor(server: Host, admission: ConnectionAdmission) {
    this.#server = server;
    this.#admission = admission;
  }

  /** Returns the error of a command that must not run. For `Errors.stopping` the session closes instead. */
  refusal(session: SessionView, spec: CommandSpec | undefined, args: Args): string | undefined {
    const { checks, table } = this.#server;
    if (spec === undefined && args.is(0, STARTTLS)) return startTls(this.#server, session, args);
    if ((session.modes & SessionMode.guest) !== 0 || spec?.group === 'holdfast') {
      const turnedAway = this.#admission.check(session, spec);
      if (turnedAway !== undefined) return turnedAway;
    }
    if (spec === undefined) return this.#admission.closesForHttp(session, args) ? '' : this.#unknownError(args);
    return (
      table.argumentsError(spec, args) ??
      (session.authenticated && session.account.isFree ? undefined : this.#rightsRefusal(session, spec, args)) ??
      (session.modes === 0 && !session.transaction.active ? undefined : this.#modeRefusal(session, spec)) ??
      this.#nodeRefusal(spec, args) ??
      (checks.all.length === 0 ? undefined : this.#checkRefusal(session, spec, args)) ??
      this.#server.engine.machine.role.refusalOf(spec) ??
      (mayKeepManyNames(spec, args) ? keptNamesError(this.#server, session, spec, args) : undefined) ??
      (spec.class === 'read' ? undefined : this.#changeRefusal(session, spec, args))
    );
  }

  #unknownError(args: Args): string {
    const { engine, table } = this.#server;
    return table.unknownError(args, hasRedis8Forms(engine.machine.settings));
  }

  #checkRefusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    for (const check of this.#server.checks.all) {
      const refusal = check.refusal?.(session, spec, args);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  /** Returns the error for the command inside wrappers. The id of the first, if any, is args.bytes[idStart, idEnd). */
  innerRefusal(
    session: SessionView,
    wrappers: readonly Wrapper[],
    spec: CommandSpec | undefined,
    args: Args,
    idStart: number,
    idEnd: number,
  ): string | undefined {
    const { engine, table } = this.#server;
    const { transaction } = session;
    const { idError } = wrappers[0]!;
    const invalid = idError?.(args.bytes, idStart, idEnd);
    if (invalid !== undefined) return invalid;
    if (spec === undefined) return this.#unknownError(args);
    let error = table.argumentsError(spec, args);
    for (const wrapper of wrappers.toReversed()) {
      const judge = (inner: CommandSpec, innerArgs: Args, isQueued: boolean): boolean =>
        (error ??= wrapper.innerError(inner, table.fullName(inner), innerArgs, isQueued)) !== undefined;
      if (spec.name === 'exec') transaction.some((queued, queuedArgs) => judge(queued, queuedArgs, true));
      else if (transaction.active) error ??= wrapper.inMultiError;
      else judge(spec, args, false);
    }
    const refusal = error ?? this.refusal(session, spec, args);
    // A repeated command needs no memory, and may be the very one that used it up.
    const isRepeated =
      idError !== undefined &&
      refusal?.startsWith('OOM ') === true &&
      engine.machine.ids.has(session.account.number, args.bytes, idStart, idEnd);
    return isRepeated ? undefined : refusal;
  }

  #rightsRefusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    if (spec.flags.includes('no_auth')) return undefined;
    const { accounts, table } = this.#server;
    const { account, transaction } = session;
    if (!session.authenticated && !accounts.isOpen) {
      // A new member has answered these before it had data, and its cluster may have no password at all.
      if (accounts.awaitsPassword && (spec.name === 'ping' || spec.name === 'info')) return undefined;
      if (!accounts.knowsUsers) return accounts.noUsersError;
      accounts.refreshesUsers(session);
      return Errors.noAuth;
    }
    // Linearizable reads are judged when they run.
    const isJudgedLater =
      spec.class === 'read' && !transaction.active && session.readConsistency.kind === 'linearizable';
    if (account.isFree || isJudgedLater) return undefined;
    const refused = denialOf(account, table, spec, args, 'toplevel', accounts.scopeOf(session));
    if (refused === undefined) return undefined;
    if (!accounts.knowsUsers) return accounts.noUsersError;
    if (!accounts.refreshesUsers(session))
      accounts.refused(session.id, account, refused, transaction.active ? 'multi' : 'toplevel');
    return refused.text;
  }

  #modeRefusal(session: SessionView, spec: CommandSpec): string | undefined {
    if (session.transaction.active && spec.insideExec === 'refuse')
      return 'ERR Command not allowed inside a transaction';
    if ((session.modes & SessionMode.subscribed) !== 0) {
      const error = subscribedError(session, this.#server.table.fullName(spec));
      if (error !== undefined) return error;
    }
    if (spec.class !== 'session' && (session.modes & (SessionMode.monitor | SessionMode.replica)) !== 0)
      return "ERR Replica can't interact with the keyspace";
    return undefined;
  }

  #nodeRefusal(spec: CommandSpec, args: Args): string | undefined {
    const { engine, group, table, topology } = this.#server;
    const elsewhere = topology.clusterEnabled ? otherDatabaseError(spec, args, engine.machine.settings) : undefined;
    if (elsewhere !== undefined) return elsewhere;
    const isLater = table.isLater(spec, engine.machine.old);
    if ((engine.loading || group.poison.isStopped) && !this.#runsWhileLoading(spec, isLater)) return this.#loadingError;
    if (!isLater) return undefined;
    const name = table.fullName(spec);
    return engine.logVersion.refusal(commandVersion(name, spec.class === 'write'), name);
  }

  /** Judges writes, and session commands that cause writes. */
  #changeRefusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    const { transaction } = session;
    if (spec.class === 'session') {
      const runsWrites =
        spec.name === 'exec' ? transaction.hasWrite && !transaction.aborted : spec.flags.includes('write');
      return runsWrites ? this.#writeRefusal(session, spec, args) : undefined;
    }
    // EXEC checks the syntax of queued commands, as in Redis.
    return this.#writeRefusal(session, spec, args) ?? (transaction.active ? undefined : spec.validate?.(args));
  }

  /**
   * Refuses publications while loading: this node doesn't know yet which members it reaches, and their subscribers
   * would miss them.
   */
  #runsWhileLoading({ flags, class: kind }: CommandSpec, isLater: boolean): boolean {
    const { engine, group } = this.#server;
    // A node without data, or with old ones, cannot log a write, and does not know the version that its log will have.
    if (isBelowFloor(engine.machine.version) && (isLater || kind === 'write')) return false;
    return flags.includes('loading') && (!flags.includes('may_replicate') || group.others.length === 0);
  }

  get #loadingError(): string {
    const { divergence, engine, group } = this.#server;
    const reason = whyStranded(this.#server) ?? divergence.whyOut ?? stopsBefore(group.poison) ?? engine.whyUnraised;
    return reason === undefined ? group.explain(Errors.loading) : `LOADING ${reason}`;
  }

  #writeRefusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    const {
      engine,
      options: {
        config: { values },
      },
    } = this.#server;
    if (engine.logFailure !== undefined && engine.leader === 0) return this.#server.group.explain(Errors.clusterDown);
    if (this.#server.availability.isStalled) return engine.lateError;
    // Only clients in cluster mode send READONLY, to a supposed replica. One that writes here doesn't know the new
    // leader yet.
    const redirects =
      values['follower-writes'] !== 'forward' || (this.#server.topology.clusterEnabled && session.readonly);
    if (redirects && !engine.isLeader && engine.leader !== 0) {
      const leader = this.#server.group.member(engine.leader);
      if (values['follower-writes'] === 'error' || leader === undefined)
        return "READONLY You can't write against a read only replica.";
      const { isTls } = session.socket;
      // Only snapshotters publish, and they reach the members as nodes do.
      const { host, port } =
        this.#server.table.fullName(spec) === 'holdfast|publish'
          ? endpointOf(clientAddressOf(leader, values), isTls)
          : this.#server.profiles.endpoint(leader, 'cluster', isTls);
      return `MOVED ${slotOf(spec, args)} ${host}:${port}`;
    }
    if (engine.gracefulStop.refusesWrites) return Errors.stopping;
    if (spec.essential !== true) {
      // Scripts lack the `write` flag: they may read, and learn of this when they write.
      if ((spec.name === 'exec' || spec.flags.includes('write')) && !this.#server.group.hasReplicasToWrite)
        return Errors.noReplicas;
      const shortage = engine.logQuota.refusal(spec, spec.name === 'exec' ? session.transaction.bytes : sizeOf(args));
      if (shortage !== undefined) return shortage;
    }
    return this.#server.memory.refusal(session, spec, args);
  }
}
