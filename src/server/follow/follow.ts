// Puts together what a node does for clusters that follow one another: serves followers, and as leader follows the
// primary or fences a replaced one.
//
// What must hold: after its start, a node of a primary takes no write until it has asked the followers whether one of
// them has taken over, or has tried for ASK_MS_MAX.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { FollowApi, FollowWish, PulledPage, PullRequest } from '../../commands/following/api.ts';
import { clusterWords } from '../../commands/following/commands.ts';
import { problemText } from '../../commands/following/following.ts';
import {
  ALONE,
  type FollowReport,
  type FollowState,
  nameOf,
  type OtherCluster,
} from '../../commands/following/state.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { ServerHost } from '../host.ts';
import { submitStep } from '../links/steps.ts';
import { addressOf } from '../shards/connection.ts';
import { LeaderTask, Turn } from './leader-task.ts';
import { followPrimary } from './link.ts';
import { mismatchWith, ownCluster } from './own-cluster.ts';
import { type Remote, reportOf, tell } from './remote.ts';
import { FollowSource } from './source.ts';

type Host = Pick<
  ServerHost,
  'engine' | 'flush' | 'group' | 'keyspace' | 'log' | 'monotonicMs' | 'options' | 'replicas' | 'resumeSoon' | 'sessions'
>;

const ASK_MS_MAX = 2000;
const FENCE_RETRY_MS = 100;

export class Follow implements FollowApi {
  readonly #server: Host;
  readonly source: FollowSource;
  readonly #tasks: readonly LeaderTask[];
  #attempts = 0;
  /** Progress of the question to the followers after the start. */
  #asking: 'not-yet' | 'now' | 'over' = 'not-yet';
  /** Role at the last look; undefined before the first. */
  #toldRole: string | undefined;
  #isStopped = false;

  constructor(server: Host) {
    this.#server = server;
    this.source = new FollowSource(server);
    const failed = (problem: string): void => this.#noteProblem(problem);
    this.#tasks = [
      new LeaderTask(server, { subject: () => this.#followed?.id, run: (turn) => this.#followPrimary(turn), failed }),
      new LeaderTask(server, { subject: () => this.#state.fencing?.epoch, run: (turn) => this.#fence(turn), failed }),
    ];
  }

  get #state(): FollowState {
    return this.#server.engine.machine.following.state;
  }

  get #followed(): OtherCluster | undefined {
    const { role } = this.#state;
    return role.kind === 'follower' || role.kind === 'yielded' ? role.primary : undefined;
  }

  /** Acts on the machine's state. Must not run inside apply. */
  look(): void {
    if (this.#server.engine.loading || this.#isStopped) return;
    if (this.#asking === 'not-yet') this.#beginAsking();
    const { role } = this.#state;
    if (role.kind !== this.#toldRole && this.#state !== ALONE) {
      const primary = role.kind === 'primary' ? {} : { primary: nameOf(role.primary) };
      this.#server.log.info({ role: role.kind, ...primary }, 'role of this cluster towards others');
      this.#toldRole = role.kind;
    }
    for (const task of this.#tasks) task.look();
  }

  cron(nowMs: number): void {
    this.look();
    this.source.cron(nowMs);
  }

  stop(): void {
    this.#isStopped = true;
    for (const task of this.#tasks) task.stop();
  }

  // --- FollowApi

  begin({ addresses, isTls, mayDelete }: FollowWish, done: (error: string | undefined) => void): void {
    if (this.#server.options.config.values.shard !== '') return done('ERR a shard cannot follow another cluster');
    const follow = async (): Promise<void> => {
      const id = await new Turn(this.#server).withAny(addresses, isTls, (remote) =>
        this.#checkPrimary(remote, mayDelete),
      );
      const primary: OtherCluster = { id, addresses, isTls, learns: addresses.length === 1 };
      await this.#log(['STEP', 'FOLLOW', JSON.stringify(primary), ...(mayDelete ? ['FLUSH'] : [])]);
    };
    void follow()
      .then(
        () => undefined,
        (thrown: unknown) => problemText(errorText(thrown)).replace(/^(?![A-Z]{3,} )/, 'ERR '),
      )
      .then((error) => {
        done(error);
        this.#server.flush();
      });
  }

  /** Returns the id of the node's cluster, if this one can follow it. */
  async #checkPrimary(remote: Remote, mayDelete: boolean): Promise<string> {
    const report = await reportOf(remote);
    const { role } = report.state;
    const { address } = remote;
    let fault = mismatchWith(this.#server, address, report);
    // In a planned change neither cluster is a primary, and the addresses may need correcting just then.
    if (role.kind !== 'primary' && (mayDelete || report.cluster !== this.#followed?.id))
      fault = `${address} is no primary: its primary is at ${nameOf(role.primary)}`;
    if (report.cluster === this.#server.options.clusterId) fault = `${address} is a node of this very cluster`;
    if (fault !== undefined) throw new OperationalError('CONFIG', fault);
    return report.cluster;
  }

  report(session: number, nowMs: number): FollowReport {
    const { engine, options, sessions } = this.#server;
    const { keyspace, version } = engine.machine;
    const socket = sessions.get(session)?.socket;
    const { addresses } = ownCluster(this.#server, addressOf(socket?.localAddr ?? '').host, socket?.isTls === true);
    const { databases } = keyspace;
    return { cluster: options.clusterId, addresses, databases, machineVersion: version, nowMs, state: this.#state };
  }

  pull(session: number, request: PullRequest, nowMs: number): readonly PulledPage[] | string {
    return this.source.pull(session, request, nowMs);
  }

  // --- The leader's jobs

  async #followPrimary(turn: Turn): Promise<void> {
    const primary = this.#followed;
    // Each attempt begins at another address, since a silent node costs a timeout.
    if (primary !== undefined) await followPrimary(this.#server, turn, primary, this.#attempts++);
  }

  async #fence(turn: Turn): Promise<void> {
    const { fencing } = this.#state;
    if (fencing === undefined) return;
    const { log } = this.#server;
    const { id, addresses, isTls } = fencing.cluster;
    await turn.withAny(addresses, isTls, async (remote) => {
      await reportOf(remote, id);
      const own = clusterWords(ownCluster(this.#server, remote.localHost, isTls));
      await tell(remote, ['LINK', 'FENCE', ...own, fencing.epoch]);
      log.info({ cluster: remote.address }, 'the replaced primary takes no more writes');
    });
    turn.check();
    await this.#log(['LINK', 'FORGET', id]);
  }

  /** Has the problem logged, so that every node can show it. */
  #noteProblem(text: string): void {
    const problem = problemText(text);
    if (problem === this.#state.problem) return;
    this.#server.log.warn({ problem }, 'the link to the other cluster does not work; will retry');
    // If this fails, the next attempt brings the problem up again.
    this.#log(['STEP', 'PROBLEM', problem]).catch(() => undefined);
  }

  #log(words: ReadonlyArray<string | number>): Promise<void> {
    return submitStep(this.#server.engine, ['HOLDFAST', ...words]);
  }

  // --- After the start

  /** Returns whether the command must wait for the followers' answer. Its session is resumed then. */
  holds(spec: CommandSpec): boolean {
    if (this.#asking === 'over' || (spec.class !== 'write' && spec.name !== 'exec') || spec.essential === true)
      return false;
    this.look();
    return this.#asking === 'now';
  }

  #beginAsking(): void {
    const server = this.#server;
    const { role } = this.#state;
    this.#asking = role.kind === 'primary' && role.followers.length > 0 ? 'now' : 'over';
    if (role.kind !== 'primary' || this.#asking === 'over') return;
    void this.#giveWay(role.followers).then(() => {
      this.#asking = 'over';
      for (const session of server.sessions.values()) server.resumeSoon(session);
      server.flush();
    });
  }

  /** Fences this cluster if one of its followers has replaced it. */
  async #giveWay(followers: readonly OtherCluster[]): Promise<void> {
    const { clock, clusterId } = this.#server.options;
    const after = (ms: number): Promise<undefined> =>
      new Promise((resolve) => clock.after(ms, () => resolve(undefined)));
    const turn = new Turn(this.#server);
    const late = after(ASK_MS_MAX);
    const reports = await Promise.all(
      followers.map(({ id, addresses, isTls }) => {
        const asked = addresses.map((address) => turn.with(address, isTls, (remote) => reportOf(remote, id)));
        // A follower that cannot be asked fences this cluster itself, once it reaches it.
        return Promise.race([Promise.any(asked).catch(() => undefined), late]);
      }),
    );
    turn.end();
    for (const [i, report] of reports.entries()) {
      const fencing = report?.state.fencing;
      if (fencing?.cluster.id !== clusterId) continue;
      while (this.#state.role.kind === 'primary' && this.#state.epoch < fencing.epoch && !this.#isStopped)
        await this.#log(['LINK', 'FENCE', ...clusterWords(followers[i]!), fencing.epoch]).catch(() =>
          after(FENCE_RETRY_MS),
        );
    }
  }
}
