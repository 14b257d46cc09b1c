// Shows the members to clients that follow a list of nodes (CLUSTER SLOTS, SENTINEL). Owns the requests that wait for a
// leader.
//
// Invariants:
// - The master is the leader. An answer that needs the next one waits as long as a write would.
// - A node that cannot serve answers at once, and names another leader or none.
// - Witnesses are left out.
// - The state of the others is current: a client that is sent to a dead node would wait for it.
// - Members with loopback addresses run on this machine, so others reach them where they reached this node.
//   An announced address is given as it is.
import { isSickness } from '../base/health.ts';
import { must } from '../base/assert.ts';
import type { MemberAddress } from '../base/configuration.ts';
import { addressOf } from '../base/endpoint.ts';
import type { ClientSocket } from '../base/interfaces/client-listener.ts';
import { sha1Hex } from '../base/sha.ts';
import { ALL_SLOTS } from '../base/slot-ranges.ts';
import type { GroupMember, SessionApi } from '../commands/api.ts';
import type { Shard, ShardNode, TopologyApi, WatchedMaster } from '../commands/cluster/topology.ts';
import { type Audience, clientAddressOf, endpointOf, shownAddress } from './announced.ts';
import {
  type ClusterReport,
  type OtherClusters,
  type ReportedMember,
  seenAt,
  type SlotShare,
} from './cluster-report.ts';
import type { ServerHost } from './host.ts';
import { Task, type TaskHost } from './links/jobs.ts';

type Host = TaskHost &
  Pick<
    ServerHost,
    'availability' | 'engine' | 'group' | 'monotonicMs' | 'options' | 'profiles' | 'pubsub' | 'sessions'
  >;

interface Waiter {
  readonly deadlineMs: number;
  readonly isReady: () => boolean;
  readonly notify: () => void;
}

/** Longest wait in election timeouts, as for reads and writes. */
const WAIT_ELECTIONS = 4;

/**
 * Hashes the cluster's id and the member's, which is never reused. The shard's name counts too, since single nodes on
 * different machines may derive the same cluster id.
 */
const nodeIdOf = ({ name, clusterId }: Pick<ClusterReport, 'name' | 'clusterId'>, member: number): string =>
  sha1Hex(Buffer.from(`${name === '' ? '' : `${name}/`}${clusterId}/${member}`).toString('latin1'));

/** Leaves out witnesses, which take no clients. `ownPort` stands for a client port that the system chose. */
export function reportedMembers(
  { options, profiles }: Pick<ServerHost, 'options' | 'profiles'>,
  members: readonly GroupMember[],
  ownPort = 0,
): ReportedMember[] {
  return members
    .filter(({ hasData }) => hasData)
    .map((member) => {
      const { id, name, host, role, clientPort, peerPort, matchIndex, connected, rejoining } = member;
      const port = clientPort === 0 && id === options.nodeId ? ownPort : clientPort;
      const { plainPort, tlsPort } = clientAddressOf({ host, clientPort: port }, options.config.values);
      const announced = profiles.of(id)?.announced;
      const health =
        !connected || member.isOut === true ? 'fail' : role === 'voter' && !rejoining ? 'online' : 'loading';
      return {
        id,
        name,
        host,
        role,
        plainPort,
        tlsPort,
        peerPort,
        matchIndex,
        health,
        silentMs: member.lagMs,
        ...(announced && { announced }),
        ...(isSickness(member.health?.trouble ?? 'none') && { isSick: true }),
      };
    });
}

export class Topology implements TopologyApi {
  readonly #server: Host;
  others: OtherClusters | undefined;
  ownShare = (): SlotShare => ({ slots: ALL_SLOTS, closedSlots: 0 });
  readonly #waiters = new Set<Waiter>();
  /** Last known leader. */
  #leader: MemberAddress | undefined;
  /** Subscribers have been told that the last known leader is down. */
  #hasReportedDown = false;

  constructor(server: Host) {
    this.#server = server;
  }

  get name(): string {
    return this.others?.name ?? '';
  }

  get clusterEnabled(): boolean {
    return this.#server.options.config.clusterEnabled;
  }

  get masterName(): string {
    return this.#server.options.config.values['sentinel-master-name'];
  }

  get ownId(): string {
    return this.idOf(this.#server.options.nodeId);
  }

  /** Takes the id of member 0, which no member has. */
  get shardId(): string {
    return this.idOf(0);
  }

  idOf(member: number): string {
    return nodeIdOf({ name: this.name, clusterId: this.#server.options.clusterId }, member);
  }

  describe(session: SessionApi, leader: 'next' | 'last', done: (shard: Shard) => void): void {
    this.#describe(session, leader, 'replication', done);
  }

  /** Returns at once the master that SENTINEL names, from a status that may be a second old. */
  watchedMaster(session: SessionApi): WatchedMaster {
    const { knownMembers } = this.#server.group;
    const { isLed, master, replicas } = this.#ownShard(knownMembers, this.#socketOf(session), 'last', 'replication');
    return { name: this.masterName, isLed, host: master.host, port: master.port, replicas: replicas.length };
  }

  #socketOf(session: SessionApi): ClientSocket | undefined {
    return this.#server.sessions.get(session.id)?.socket;
  }

  #describe(session: SessionApi, leader: 'next' | 'last', audience: Audience, done: (shard: Shard) => void): void {
    const { availability, engine } = this.#server;
    const socket = this.#socketOf(session);
    this.#when(
      () => engine.leader !== 0 || leader === 'last' || availability.shouldBeAvoided,
      () => this.#withMembers((members) => done(this.#ownShard(members, socket, leader, audience))),
    );
  }

  #ownShard(
    members: readonly GroupMember[],
    socket: ClientSocket | undefined,
    leader: 'next' | 'last',
    audience: Audience,
  ): Shard {
    const { availability, engine, options } = this.#server;
    const { shouldBeAvoided } = availability;
    const report = {
      name: this.name,
      clusterId: options.clusterId,
      reporter: options.nodeId,
      leader: availability.leader,
      term: engine.term,
      members: reportedMembers(this.#server, members, addressOf(socket?.localAddr ?? '').port).map(
        (member): ReportedMember =>
          shouldBeAvoided && member.id === options.nodeId ? { ...member, health: 'fail' } : member,
      ),
    };
    const standIn = leader === 'last' ? this.#leader?.id : undefined;
    const shard = this.#shardOf(report, this.ownShare(), socket, audience, standIn);
    return { ...shard, isDeadEnd: shouldBeAvoided && !shard.isLed };
  }

  /** Uses the last status once this node cannot serve, since its consensus thread may never send another. */
  #withMembers(use: (members: readonly GroupMember[]) => void): void {
    const { availability, group } = this.#server;
    const isStale = (): boolean => availability.shouldBeAvoided && group.lastMembers.length > 0;
    if (isStale()) return use(group.lastMembers);
    const waiter = { deadlineMs: Infinity, isReady: isStale, notify: () => use(group.lastMembers) };
    this.#waiters.add(waiter);
    group.members((members) => {
      if (this.#waiters.delete(waiter)) use(members);
    });
  }

  describeAll(session: SessionApi, done: (shards: readonly Shard[]) => void): void {
    const { others } = this;
    if (others === undefined) return this.#describe(session, 'next', 'cluster', (own) => done([own]));
    const socket = this.#socketOf(session);
    const notify = (own: Shard): void =>
      done([
        own,
        ...others.all().map(({ report, isLed, ...share }): Shard => {
          const shard = this.#shardOf(report, share, socket, 'cluster', undefined);
          return isLed ? shard : { ...shard, isLed, master: { ...shard.master, health: 'fail' } };
        }),
      ]);
    new Task(this.#server, others.refresh(), undefined, () =>
      this.#when(
        () => !others.isSeeking() || this.#server.availability.shouldBeAvoided,
        () => this.#describe(session, 'next', 'cluster', notify),
      ),
    );
  }

  /** Calls `notify` once `isReady`, or after a long wait. */
  #when(isReady: () => boolean, notify: () => void): void {
    if (isReady()) return notify();
    const waitMs = WAIT_ELECTIONS * this.#server.options.config.values['election-timeout-ms'];
    this.#waiters.add({ deadlineMs: this.#server.monotonicMs() + waitMs, isReady, notify });
  }

  stateChanged(): void {
    const { engine, group } = this.#server;
    if (engine.leader === 0) return;
    this.#notify(({ isReady }) => isReady());
    const leader = group.member(engine.leader);
    const before = this.#leader;
    if (leader === undefined || leader.id === before?.id) return;
    this.#leader = leader;
    if (before !== undefined) this.#notifySwitch(before, leader);
  }

  /** Notifies subscribers of a new leader, as a Sentinel does. Each library listens for one of the two messages. */
  #notifySwitch(former: MemberAddress, leader: MemberAddress): void {
    const { profiles } = this.#server;
    const before = profiles.endpoint(former, 'replication', false);
    const now = profiles.endpoint(leader, 'replication', false);
    this.#publish('+switch-master', `${this.masterName} ${before.host} ${before.port} ${now.host} ${now.port}`);
    this.#publish(
      '+slave',
      `slave ${before.host}:${before.port} ${before.host} ${before.port} @ ${this.masterName} ${now.host} ${now.port}`,
    );
  }

  /**
   * Tells subscribers when this node cannot serve and knows no other leader, and when that ends. node-redis looks for
   * another master only after such a message: a connection that closes between two commands is merely opened again.
   */
  #reportDown(): void {
    const { availability, profiles } = this.#server;
    const isDown = availability.shouldBeAvoided && availability.leader === 0;
    if (isDown === this.#hasReportedDown || this.#leader === undefined) return;
    this.#hasReportedDown = isDown;
    const { host, port } = profiles.endpoint(this.#leader, 'replication', false);
    this.#publish(isDown ? '+sdown' : '-sdown', `master ${this.masterName} ${host} ${port}`);
  }

  #publish(channel: string, message: string): void {
    this.#server.pubsub.publishLocally('channel', Buffer.from(channel), Buffer.from(message));
  }

  cron(nowMs: number): void {
    this.#reportDown();
    if (this.#waiters.size > 0) this.#notify(({ deadlineMs, isReady }) => nowMs >= deadlineMs || isReady());
  }

  #notify(isDue: (waiter: Waiter) => boolean): void {
    for (const waiter of [...this.#waiters].filter(isDue)) if (this.#waiters.delete(waiter)) waiter.notify();
  }

  /**
   * Without a leader, `standIn` is the master, else the reporter, else any member: the reporter may have been removed
   * and not have stopped yet.
   */
  #shardOf(
    report: ClusterReport,
    share: SlotShare,
    socket: ClientSocket | undefined,
    audience: Audience,
    standIn: number | undefined,
  ): Shard {
    const { leader, members, reporter, term } = seenAt(report, addressOf(socket?.localAddr ?? '').host);
    const { options } = this.#server;
    const master = [leader, standIn, reporter, members[0]?.id].find((id) => members.some((member) => member.id === id));
    const nodes = members.map((member): ShardNode => {
      const shown = shownAddress(member, audience, options.config.values);
      return {
        ...member,
        ...shown,
        id: nodeIdOf(report, member.id),
        port: endpointOf(shown, socket?.isTls === true).port,
        isAnnounced: member.announced !== undefined,
        isSelf: nodeIdOf(report, member.id) === this.ownId,
        isMaster: member.id === master,
        isVoter: member.role === 'voter',
      };
    });
    return {
      epoch: term,
      isLed: master === leader,
      master: must(
        nodes.find(({ isMaster }) => isMaster),
        'a group must have members',
      ),
      replicas: nodes.filter(({ isMaster }) => !isMaster),
      ...share,
    };
  }
}
