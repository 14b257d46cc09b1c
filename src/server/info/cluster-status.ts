// Shows the Raft group to the server: members, their progress, and requests that only consensus can carry out (WAIT,
// leadership transfers, changes of members). Owns the last status from consensus, and the clients in WAIT.
import type { MemberAddress } from '../../base/configuration.ts';
import type { PoisonState, LogFailure, LogState, MemberChange, MemberState } from '../../base/interfaces/link.ts';
import type { LogPlace } from '../../base/log-place.ts';
import type { GroupMember, RaftStatus, SessionApi } from '../../commands/api.ts';
import { Errors } from '../../commands/errors.ts';
import { acknowledged, isOnOwnDisk } from '../../commands/server/admin.ts';
import type { ServerHost } from '../host.ts';
import { healthOfMembers, type MemberHealth } from './member-health.ts';
import { whyNoMajority } from './waiting.ts';

type Host = Pick<
  ServerHost,
  'digests' | 'engine' | 'flush' | 'monotonicMs' | 'moves' | 'options' | 'profiles' | 'replicas' | 'sessions'
>;

interface Waiter {
  readonly session: number;
  readonly index: number;
  readonly replicas: number;
  readonly needsOwnDisk: boolean;
  readonly deadlineMs: number;
  readonly done: (count: number) => void;
}

export interface ClusterLog extends LogState {
  readonly firstIndex: number;
}

/** Intervals between requests for the status: normally, and while a client WAITs. */
const STATUS_IDLE_MS = 1000;
const STATUS_WAITING_MS = 10;

export const LOG_UNWRITABLE = 'MISCONF the log of this node cannot be written';

/** A node whose log can't be written knows no leader, but that is not what its clients need to hear. */
function explainByDisk(error: string, { reason, isLasting }: LogFailure): string {
  // Not protocol: this node has made the error.
  if (error === Errors.uncertain)
    return `UNCERTAIN the write was appended to the log but the disk of this node cannot store it (${reason}): it may or may not have been applied`;
  // Not protocol: this node has made the error.
  if (error !== Errors.clusterDown && error !== Errors.loading) return error;
  const until = isLasting ? 'its disk is repaired and it is restarted' : 'there is space on its disk';
  return `${LOG_UNWRITABLE} (${reason}); it accepts no writes until ${until}`;
}

export class ClusterStatus {
  readonly #server: Host;
  #members: readonly MemberAddress[];
  #states: readonly MemberState[] = [];
  /** Health of the connected members, as of the last status. */
  health: readonly MemberHealth[] = [];
  #whyNoMajority: string | undefined;
  #changing = false;
  #lastIndex = 0;
  #syncedIndex = 0;
  #log: ClusterLog = {
    firstIndex: 1,
    bytes: 0,
    bytesMax: 0,
    isFull: false,
    heldBy: 0,
    heldAt: 0,
    heldEntries: 0,
    heldBytes: 0,
  };
  /** Records that end every node that applies them, as of the last status. */
  poison: PoisonState = { at: undefined, isStopped: false, reason: '', refused: 0 };
  /** Members and snapshotters that are connected by the previous cluster secret, as of the last status. */
  previousSecretUsers: readonly string[] = [];
  /** Members and snapshotters whose connections are not encrypted despite a cluster secret, as of the last status. */
  unencryptedPeers: readonly string[] = [];
  #statusAskedMs = -Infinity;
  #statusPending = false;
  #waiters: Waiter[] = [];

  constructor(server: Host, members: readonly MemberAddress[]) {
    this.#server = server;
    this.#members = members;
  }

  get log(): ClusterLog {
    return this.#log;
  }

  /** All members, as of the last status. */
  get states(): readonly MemberState[] {
    return this.#states;
  }

  /** This node among the members, as of the last status. */
  get self(): MemberState | undefined {
    return this.#states.find(({ id }) => id === this.#server.options.nodeId);
  }

  /** Reason why this node has no majority, as of the last status; undefined if it has one or knows a leader. */
  get waitingReason(): string | undefined {
    return this.#whyNoMajority === undefined || this.#server.engine.leader !== 0 ? undefined : this.#whyNoMajority;
  }

  /** Gives the reason in an error that comes from this node's disk, or from the lack of a majority. */
  explain(error: string): string {
    const { logFailure } = this.#server.engine;
    if (logFailure !== undefined) return explainByDisk(error, logFailure);
    // Not protocol: this node has made the error.
    const reason = error === Errors.clusterDown || error === Errors.loading ? this.waitingReason : undefined;
    return reason === undefined ? error : `${Errors.clusterDown}; ${reason}`;
  }

  membersChanged(members: readonly MemberAddress[]): void {
    this.#members = members;
  }

  member(id: number): MemberAddress | undefined {
    return this.#members.find((member) => member.id === id);
  }

  /** True if another member leads, and was ready to serve clients at the last status. */
  get leaderServes(): boolean {
    const { engine } = this.#server;
    return !engine.isLeader && this.#states.some(({ id, ready }) => id === engine.leader && ready);
  }

  get isAlone(): boolean {
    return this.#members.length === 1;
  }

  get hasWitness(): boolean {
    return this.#states.some(({ hasData }) => !hasData);
  }

  /** Returns the other members with data, the leader first. */
  get others(): MemberAddress[] {
    const { engine, options } = this.#server;
    return this.#members
      .filter(({ id }) => id !== options.nodeId && !this.#states.some((state) => state.id === id && !state.hasData))
      .sort((a, b) => Number(b.id === engine.leader) - Number(a.id === engine.leader));
  }

  status(): RaftStatus {
    const { engine, options } = this.#server;
    const leader = this.member(engine.leader);
    const lastIndex = Math.max(this.#lastIndex, engine.commitIndex);
    return {
      nodeName: this.member(options.nodeId)?.name ?? options.config.values['node-id'],
      clusterId: options.clusterId,
      role: engine.role,
      leaderName: leader?.name ?? '',
      leaderAddr: leader === undefined ? '' : `${leader.host}:${leader.clientPort}`,
      term: engine.term,
      commitIndex: engine.commitIndex,
      // An INFO behind writes of its pipeline runs while their entry is applied, and its index must cover them.
      appliedIndex: engine.machine.isApplying ? engine.machine.seenIndex : engine.machine.appliedIndex,
      lastIndex,
      syncedIndex: this.#syncedIndex,
      offset: this.#server.replicas.offsetAt(lastIndex),
      changing: this.#changing,
      members: this.knownMembers.map((member) => ({
        ...member,
        shown: this.#server.profiles.endpoint(member, 'replication', false),
      })),
    };
  }

  /** Present members, with what the last status says of them. Unlike `lastMembers`, it has them before the first status. */
  get knownMembers(): GroupMember[] {
    return this.#members.map((member) => {
      const state = this.#states.find((m) => m.id === member.id);
      return {
        id: member.id,
        name: member.name,
        host: member.host,
        peerPort: member.peerPort,
        clientPort: member.clientPort,
        incarnation: state?.incarnation ?? '',
        role: state?.role ?? 'voter',
        matchIndex: state?.match ?? -1,
        rejoining: state?.rejoining ?? false,
        connected: state?.connected ?? false,
        isOut: this.#server.digests.isOut(member.id),
        lagMs: state?.silentMs ?? -1,
        hasData: state?.hasData ?? true,
        health: state?.health,
        placement: state?.placement,
      };
    });
  }

  /** Time since the leader's last message. It grows also while the consensus thread hangs, and sends no status. */
  get leaderSilentMs(): number {
    const silentMs = this.#states.find(({ id }) => id === this.#server.engine.leader)?.silentMs ?? 0;
    return Math.max(0, silentMs) + (this.#statusPending ? this.#server.monotonicMs() - this.#statusAskedMs : 0);
  }

  /** Returns whether a present or former member has been silent for this long, as of the last status. */
  isLost(id: number, silentMs: number): boolean {
    const state = this.#states.find((member) => member.id === id);
    return state === undefined
      ? !this.#members.some((member) => member.id === id)
      : !state.connected && (state.silentMs < 0 || state.silentMs >= silentMs);
  }

  /** Returns whether min-replicas-to-write lets this node accept writes. */
  get hasReplicasToWrite(): boolean {
    const {
      config: { values },
      nodeId,
    } = this.#server.options;
    const needed = values['min-replicas-to-write'];
    const silentMsMax = values['min-replicas-max-lag'] * 1000;
    if (needed === 0 || silentMsMax === 0) return true;
    return (
      this.#states.filter(
        ({ id, connected, rejoining, silentMs }) => id !== nodeId && connected && !rejoining && silentMs <= silentMsMax,
      ).length >= needed
    );
  }

  /** Asks consensus for the present members. */
  members(done: (members: readonly GroupMember[]) => void): void {
    this.#server.engine.requests.status(({ members }) => {
      done(this.#shown(members));
      this.#server.flush();
    });
  }

  get lastMembers(): readonly GroupMember[] {
    return this.#shown(this.#states);
  }

  #shown(members: readonly MemberState[]): GroupMember[] {
    const { digests } = this.#server;
    return members.map((one) => ({ ...one, matchIndex: one.match, lagMs: one.silentMs, isOut: digests.isOut(one.id) }));
  }

  transfer(target: string | undefined, done: (error: string | undefined) => void): void {
    const member = target === undefined ? undefined : this.#members.find((m) => m.name === target);
    if (target !== undefined && member === undefined) {
      done(`ERR no member is named '${target}'`);
      return;
    }
    if (member !== undefined && this.#server.digests.isOut(member.id))
      return done('ERR that member has dropped out, since its data may differ');
    const { engine, moves } = this.#server;
    if (!engine.isLeader) return engine.requests.askTransfer(member?.id ?? 0, (error) => this.#answer(error, done));
    const announceEnd = moves.handingOver();
    engine.requests.transfer(member?.id ?? 0, (error) => {
      announceEnd();
      this.#answer(error, done);
    });
  }

  change(change: MemberChange, done: (error: string | undefined) => void): void {
    if (this.#leads(done)) this.#server.engine.requests.changeMembers(change, (error) => this.#answer(error, done));
  }

  refuse(at: LogPlace, done: (error: string | undefined) => void): void {
    if (this.#leads(done)) this.#server.engine.requests.refuseRecord(at, (error) => this.#answer(error, done));
  }

  finishUpgrade(done: (error: string | undefined) => void): void {
    if (this.#leads(done)) this.#server.engine.logVersion.finish((error) => this.#answer(error, done));
  }

  /** Returns false if another member leads, and passes an error naming it to `done`. */
  #leads(done: (error: string | undefined) => void): boolean {
    const { engine } = this.#server;
    const leader = this.member(engine.leader);
    if (engine.isLeader || leader === undefined) return true;
    done(`ERR this node is not the leader: ask ${leader.name} at ${leader.host}:${leader.clientPort}`);
    return false;
  }

  #answer(error: string | undefined, done: (error: string | undefined) => void): void {
    done(error === undefined ? undefined : `ERR ${error}`);
    this.#server.flush();
  }

  wait(
    session: SessionApi,
    replicas: number,
    timeoutMs: number,
    done: (count: number) => void,
    needsOwnDisk = false,
  ): void {
    this.#waiters.push({
      session: session.id,
      index: session.lastIndex,
      replicas,
      needsOwnDisk,
      deadlineMs: timeoutMs === 0 ? Infinity : this.#server.monotonicMs() + timeoutMs,
      done,
    });
    this.#askStatus();
  }

  cron(nowMs: number): void {
    if (nowMs - this.#statusAskedMs >= STATUS_IDLE_MS) this.#askStatus();
  }

  #askStatus(): void {
    if (this.#statusPending) return;
    this.#statusPending = true;
    this.#statusAskedMs = this.#server.monotonicMs();
    this.renew(() => {
      this.#statusPending = false;
      if (this.#waiters.length > 0) this.#server.options.clock.after(STATUS_WAITING_MS, () => this.#askStatus());
    });
  }

  /** Runs `then` with a fresh status: the last one may be older than the return of a member. */
  renew(then: () => void): void {
    this.#server.engine.requests.status((status) => {
      this.#states = status.members;
      this.health = healthOfMembers(status.members, status.commitIndex);
      this.#whyNoMajority = whyNoMajority(status.members);
      this.#changing = status.changing;
      this.poison = status.poison;
      this.previousSecretUsers = status.previousSecretUsers;
      this.unencryptedPeers = status.unencryptedPeers;
      this.#lastIndex = status.lastIndex;
      this.#syncedIndex = status.syncedIndex;
      this.#log = { firstIndex: status.firstIndex, ...status.log };
      this.#settleWaiters();
      then();
      this.#server.flush();
    });
  }

  #settleWaiters(): void {
    if (this.#waiters.length === 0) return;
    const now = this.#server.monotonicMs();
    const status = this.status();
    this.#waiters = this.#waiters.filter((waiter) => {
      if (!this.#server.sessions.has(waiter.session)) return false;
      const { count, mayRise } = acknowledged(status, waiter.index);
      const isShort =
        (mayRise && count < waiter.replicas) || (waiter.needsOwnDisk && !isOnOwnDisk(status, waiter.index));
      if (isShort && now < waiter.deadlineMs) return true;
      waiter.done(count);
      return false;
    });
  }
}
