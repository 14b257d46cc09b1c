// Puts together what a node does for primaries and standbys: serves standbys, and as leader replicates from the primary
// or fences a replaced one.
//
// What must hold: after its start, a node of a primary takes no write until it has asked the standbys whether one of
// them has taken over, or has tried for ASK_MS_MAX.
import type { Alert } from '../../../base/alert.ts';
import { addressOf } from '../../../base/endpoint.ts';
import { OperationalError } from '../../../base/errors.ts';
import { begun, type Job } from '../../../base/job.ts';
import { MACHINE_VERSION_FLOOR } from '../../../base/machine-version.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { ServerHost } from '../../../server/host.ts';
import { failureOf, firstResult, LeaderJobs, sleep, Task } from '../../../server/links/jobs.ts';
import { submitStep } from '../../../server/links/steps.ts';
import type { CommandCheck } from '../../../server/service.ts';
import { clearLinkAlert } from '../../../server/links/clear-links.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import { LINEARIZABLE } from '../../../server/sessions/waiting-reads.ts';
import type { StandbyApi, StandbyRequest, OfferedPage, PullRequest } from '../machine/api.ts';
import { problemText } from '../machine/cluster-role.ts';
import { clusterArgs } from '../machine/commands.ts';
import { clusterRoleOf } from '../machine/part.ts';
import { ALONE, type StandbyReport, type StandbyState, nameOf, type OtherCluster } from '../machine/state.ts';
import { replicateFromPrimary } from './link.ts';
import { mismatchWith, ownCluster } from './own-cluster.ts';
import { reportOf, send, withAnyNode, withNode } from './remote.ts';
import { mismatchOfSets, shardFacts } from './shard-sets.ts';
import { StandbySource } from './source.ts';

type Host = Pick<
  ServerHost,
  | 'ceiling'
  | 'checks'
  | 'effects'
  | 'engine'
  | 'gates'
  | 'flush'
  | 'group'
  | 'keyspace'
  | 'log'
  | 'monotonicMs'
  | 'options'
  | 'replicas'
  | 'sessions'
  | 'topology'
  | 'snapshots'
>;

const ASK_MS_MAX = 2000;
const FENCE_RETRY_MS = 100;
/** Longest wait for one node of a replaced primary, whose other nodes take writes meanwhile. */
const FENCE_SILENCE_MS_MAX = 3000;
/** Pauses between the attempts of a leader's job. */
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1000;
const POPS_DROPPED =
  'this cluster takes no more writes, so unconfirmed popped elements cannot return: those that reached no worker are lost';

const notStandby = (why: string): OperationalError =>
  new OperationalError('CONFIG', `this cluster has not become a standby, since ${why}`);

export class StandbyServer implements CommandCheck, StandbyApi {
  readonly gateName = 'standbys';
  readonly #server: Host;
  readonly source: StandbySource;
  readonly #jobs: readonly LeaderJobs[];
  /** Machine version in the first report to each session: the one that a standby has checked. */
  readonly #checkedVersions = new WeakMap<object, number>();
  /** Last session that has pulled changes in clear. */
  #clearReader: SessionView | undefined;
  #attempts = 0;
  /** Progress of the question to the standbys after the start. */
  #asking: 'not-yet' | 'now' | 'over' = 'not-yet';
  /** Role at the last tick; undefined before the first. */
  #lastRole: string | undefined;
  #isStopped = false;

  constructor(server: Host) {
    this.#server = server;
    server.checks.add(this);
    this.source = new StandbySource(server);
    server.engine.machine.keptPops.onLoss = (elements) => {
      if (!server.engine.loading) server.log.warn({ elements }, POPS_DROPPED);
    };
    const repeated = (subject: () => unknown, attempt: () => Job): LeaderJobs =>
      new LeaderJobs(server, { subject, next: () => (subject() === undefined ? undefined : this.#repeat(attempt)) });
    this.#jobs = [
      repeated(
        () => this.#primary?.id,
        () => this.#replicateFromPrimary(),
      ),
      repeated(
        () => this.#state.fencing?.epoch,
        () => this.#fence(),
      ),
      repeated(
        () => this.#state.leaving?.id,
        () => this.#leave(),
      ),
    ];
  }

  get #state(): StandbyState {
    return clusterRoleOf(this.#server.engine.machine).state;
  }

  get #primary(): OtherCluster | undefined {
    const { role } = this.#state;
    return role.kind === 'follower' || role.kind === 'yielded' ? role.primary : undefined;
  }

  /** Acts on the machine's state. Must not run inside apply. */
  reconcile(): void {
    if (this.#server.engine.loading || this.#isStopped) return;
    if (this.#asking === 'not-yet') this.#beginAsking();
    const { role } = this.#state;
    if (role.kind !== this.#lastRole && this.#state !== ALONE) {
      const primary = role.kind === 'primary' ? {} : { primary: nameOf(role.primary) };
      this.#server.log.info({ role: role.kind, ...primary }, 'role of this cluster towards others');
      this.#lastRole = role.kind;
    }
    for (const jobs of this.#jobs) jobs.reconcile();
  }

  cron(nowMs: number): void {
    this.reconcile();
    this.source.cron(nowMs);
  }

  stop(): void {
    this.#isStopped = true;
    for (const jobs of this.#jobs) jobs.stop();
  }

  // --- StandbyApi

  begin(session: number, wish: StandbyRequest, done: (error: string | undefined) => void): void {
    const server = this.#server;
    if (server.options.config.values.shard !== '' && shardFacts(server, '', false) === undefined)
      return done('ERR this cluster has yet to become a shard; holdfast shards says why');
    function* answer(job: Job): Job {
      const failure = yield* failureOf(server, job);
      done(failure && problemText(failure.message).replace(/^(?![A-Z]{3,} )/, 'ERR '));
    }
    this.#start(answer(this.#becomeStandby(session, wish)));
  }

  /** Runs a job that needs no leader. */
  #start(job: Job): void {
    new Task(this.#server, job, () => !this.#isStopped);
  }

  *#becomeStandby(session: number, wish: StandbyRequest): Job {
    const orderedAt = this.#state.steps;
    const primary = yield* this.#findPrimary(wish);
    yield* this.#catchUp();
    // Silent addresses, or a hang of this node, can delay an order for any time. The operator has not allowed the
    // deletion of the writes that a promotion has let in since.
    const { role, steps } = this.#state;
    if (role.kind !== 'follower') {
      if (steps !== orderedAt) throw notStandby('its role has changed meanwhile');
      // The order may have waited unread, from before the promotion, until its sender gave up.
      const isAwaited = this.#server.sessions.get(session)?.inputHasEnded === false;
      if (wish.mayDelete && !isAwaited) throw notStandby('the client has closed its connection');
    }
    yield* this.#log(['STEP', 'FOLLOW', JSON.stringify(primary), ...(wish.mayDelete ? ['FLUSH'] : [])]);
  }

  /** Waits until this node has applied all that is committed. */
  *#catchUp(): Job {
    const { reads } = this.#server.engine;
    if (reads.admit(LINEARIZABLE)) return;
    yield* begun<undefined>((done) =>
      reads.take(LINEARIZABLE, (error) => done(error === undefined ? undefined : new OperationalError('PEER', error))),
    );
  }

  /** A shard asks the named nodes for its namesake, unless one of them belongs to that. */
  *#findPrimary({ addresses, isTls, mayDelete }: StandbyRequest): Job<OtherCluster> {
    const server = this.#server;
    const own = shardFacts(server, '', false);
    let namesake: readonly string[] | undefined;
    const check = (address: string, report: StandbyReport): string => {
      const mismatch = own && report.shard && mismatchOfSets(own, address, report.shard);
      if (mismatch !== undefined) throw new OperationalError('CONFIG', mismatch);
      namesake ??= report.shard?.others.find(({ name }) => name === own?.name)?.addresses;
      return this.#checkPrimary(address, report, mayDelete);
    };
    // Nothing is known of a new primary, so it may be of the previous release.
    const known = mayDelete ? undefined : this.#primary?.machineVersion;
    const facts = { isTls, machineVersion: known ?? MACHINE_VERSION_FLOOR };
    const at = (tried: readonly string[], learns: boolean): Job<OtherCluster> =>
      withAnyNode(server, tried, facts, function* (remote): Job<OtherCluster> {
        const report = yield* reportOf(remote);
        const [id, machineVersion] = [check(remote.address, report), report.machineVersion];
        return { id, addresses: tried, isTls, learns, machineVersion, ...(own && { isShard: true }) };
      });
    try {
      return yield* at(addresses, addresses.length === 1);
    } catch (thrown) {
      if (namesake === undefined || !(thrown instanceof OperationalError)) throw thrown;
      return yield* at(namesake, true);
    }
  }

  /** Returns the id of the node's cluster, if this one can be its standby. */
  #checkPrimary(address: string, report: StandbyReport, mayDelete: boolean): string {
    const { role } = report.state;
    let error = mismatchWith(this.#server, address, report);
    // In a planned change neither cluster is a primary, and the addresses may need correcting just then.
    if (role.kind !== 'primary' && (mayDelete || report.cluster !== this.#primary?.id))
      error = `${address} is no primary: its primary is at ${nameOf(role.primary)}`;
    if (report.cluster === this.#server.options.clusterId) error = `${address} is a node of this very cluster`;
    if (error !== undefined) throw new OperationalError('CONFIG', error);
    return report.cluster;
  }

  report(session: number, nowMs: number): StandbyReport {
    const { engine, options, sessions } = this.#server;
    const { keyspace, version } = engine.machine;
    const asker = sessions.get(session);
    if (asker !== undefined && !this.#checkedVersions.has(asker)) this.#checkedVersions.set(asker, version);
    const socket = asker?.socket;
    const [localHost, isTls] = [addressOf(socket?.localAddr ?? '').host, socket?.isTls === true];
    const { addresses } = ownCluster(this.#server, localHost, isTls);
    const { databases } = keyspace;
    const isShard = options.config.values.shard !== '' || undefined;
    return {
      cluster: options.clusterId,
      addresses,
      databases,
      machineVersion: version,
      isShard,
      shard: shardFacts(this.#server, localHost, isTls),
      nowMs,
      state: this.#state,
    };
  }

  pull(session: number, request: PullRequest, nowMs: number): readonly OfferedPage[] | string {
    const { engine, sessions } = this.#server;
    const asker = sessions.get(session);
    const checked = asker && this.#checkedVersions.get(asker);
    // A standby of the previous release would fail at the first command that it lacks, and lose its position.
    if (checked !== undefined && checked !== engine.machine.version)
      return `ERR this cluster has moved to machine version ${engine.machine.version}: connect again`;
    if (asker?.socket.isClear === true) this.#clearReader = asker;
    return this.source.pull(session, request, nowMs);
  }

  /** Returns the alert for a standby that reads in clear. One of release 0.17 raises none itself. */
  ownAlerts(): Alert[] {
    if (this.#clearReader?.closing !== false) return [];
    const { host } = addressOf(this.#clearReader.socket.remoteAddr);
    return [clearLinkAlert(this.#server.options.config.values['node-id'], `a standby on ${host}`)];
  }

  // --- The leader's jobs

  /** Makes attempts until the job is ended, with growing pauses while they are short. */
  *#repeat(attempt: () => Job): Job {
    const server = this.#server;
    for (let retryMs = RETRY_MS_MIN; ; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const startedMs = server.monotonicMs();
      const failure = yield* failureOf(server, attempt());
      if (failure !== undefined) this.#noteProblem(failure.message);
      if (server.monotonicMs() - startedMs > RETRY_MS_MAX) retryMs = RETRY_MS_MIN;
      yield* sleep(server, retryMs);
    }
  }

  *#replicateFromPrimary(): Job {
    const primary = this.#primary;
    // Each attempt begins at another address, since a silent node costs a timeout.
    if (primary !== undefined) yield* replicateFromPrimary(this.#server, primary, this.#attempts++);
  }

  *#fence(): Job {
    const { fencing } = this.#state;
    if (fencing === undefined) return;
    const server = this.#server;
    const { id, addresses, isTls } = fencing.cluster;
    yield* withAnyNode(server, addresses, fencing.cluster, function* (remote): Job {
      remote.limitSilence(FENCE_SILENCE_MS_MAX);
      yield* reportOf(remote, id);
      const own = clusterArgs(ownCluster(server, remote.localHost, isTls));
      yield* send(remote, ['LINK', 'FENCE', ...own, fencing.epoch]);
      server.log.info({ cluster: remote.address }, 'the replaced primary takes no more writes');
    });
    yield* this.#log(['LINK', 'FORGET', id]);
  }

  /** Lets the former primary of a detached shard move its slots again. */
  *#leave(): Job {
    const { leaving } = this.#state;
    if (leaving === undefined) return;
    const { options } = this.#server;
    yield* withAnyNode(this.#server, leaving.addresses, leaving, function* (remote): Job {
      const { role } = (yield* reportOf(remote, leaving.id)).state;
      if (role.kind === 'primary' && role.followers.some(({ id }) => id === options.clusterId))
        yield* send(remote, ['LINK', 'FORGET', options.clusterId]);
    });
    yield* this.#log(['LINK', 'FORGET', leaving.id]);
  }

  /** Has the problem logged, so that every node can show it. */
  #noteProblem(text: string): void {
    const problem = problemText(text);
    if (problem === this.#state.problem) return;
    this.#server.log.warn({ problem }, 'the link to the other cluster does not work; will retry');
    // If this fails, the next attempt brings the problem up again.
    this.#start(this.#log(['STEP', 'PROBLEM', problem]));
  }

  #log(args: ReadonlyArray<string | number>): Job {
    return submitStep(this.#server.engine, ['HOLDFAST', ...args]);
  }

  // --- After the start

  /** Returns whether the command must wait for the standbys' answer. Its session is resumed then. */
  stalls(_session: SessionView, spec: CommandSpec): boolean {
    if ((spec.class !== 'write' && spec.name !== 'exec') || spec.essential === true) return false;
    this.reconcile();
    return this.#asking === 'now';
  }

  #beginAsking(): void {
    const { role } = this.#state;
    if (role.kind !== 'primary' || role.followers.length === 0) return this.#endAsking();
    this.#asking = 'now';
    this.#start(this.#ask(role.followers));
  }

  #endAsking(): void {
    this.#asking = 'over';
    this.#server.checks.remove(this);
    this.#server.gates.wake(this.gateName);
  }

  *#ask(standbys: readonly OtherCluster[]): Job {
    const server = this.#server;
    yield* failureOf(server, this.#giveWay(standbys));
    this.#endAsking();
  }

  /** Fences this cluster if one of its standbys has replaced it. */
  *#giveWay(standbys: readonly OtherCluster[]): Job {
    const server = this.#server;
    const { options } = server;
    const asked = standbys.map(({ id, addresses, ...facts }) => {
      const questions = addresses.map((address) => withNode(server, address, facts, (remote) => reportOf(remote, id)));
      return firstResult(server, questions, ASK_MS_MAX);
    });
    for (const [i, standby] of standbys.entries()) {
      // A standby that cannot be asked fences this cluster itself, once it reaches it.
      const fencing = (yield* asked[i]!)?.state.fencing;
      if (fencing?.cluster.id !== options.clusterId) continue;
      while (this.#state.role.kind === 'primary' && this.#state.epoch < fencing.epoch) {
        const fence = this.#log(['LINK', 'FENCE', ...clusterArgs(standby), fencing.epoch]);
        if ((yield* failureOf(server, fence)) !== undefined) yield* sleep(server, FENCE_RETRY_MS);
      }
    }
  }
}
