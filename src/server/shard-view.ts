// Shows the members to clients that follow a list of nodes (CLUSTER SLOTS, SENTINEL). Owns the requests that wait for a
// leader.
//
// Invariants:
// - The master is the leader. An answer that needs the next one waits as long as a write would.
// - The state of the others is current: a client that is sent to a dead node would wait for it.
// - Members with loopback addresses run on this machine, so others reach them where they reached this node.
import { must } from '../base/assert.ts';
import type { MemberAddress } from '../base/configuration.ts';
import type { ClientSocket } from '../base/interfaces/client-listener.ts';
import { sha1Hex } from '../base/sha.ts';
import type { GroupMember, SessionApi } from '../commands/api.ts';
import type { Shard, ShardNode, ShardApi } from '../commands/shard.ts';
import { tlsPortOf } from './config/directives.ts';
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'monotonicMs' | 'options' | 'pubsub' | 'sessions'>;

interface Waiter {
  readonly deadlineMs: number;
  readonly tell: () => void;
}

/** Longest wait in election timeouts, as for reads and writes. */
const WAIT_ELECTIONS = 4;
const LOOPBACK = /^(127\.|::1$|localhost$)/;

export class ShardView implements ShardApi {
  readonly #server: Host;
  readonly #ids = new Map<number, string>();
  #waiters: Waiter[] = [];
  /** Last known leader. */
  #leader: MemberAddress | undefined;

  constructor(server: Host) {
    this.#server = server;
  }

  get clusterEnabled(): boolean {
    return this.#server.options.config.values['cluster-enabled'];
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

  /** Hashes the cluster's id and the member's, which is never reused. */
  idOf(member: number): string {
    let id = this.#ids.get(member);
    if (id === undefined) {
      const text = Buffer.from(`${this.#server.options.clusterId}/${member}`);
      this.#ids.set(member, (id = sha1Hex(text.toString('latin1'))));
    }
    return id;
  }

  look(session: SessionApi, leader: 'next' | 'last', done: (shard: Shard) => void): void {
    const { engine, group, options, sessions } = this.#server;
    const socket = sessions.get(session.id)?.socket;
    const tell = (): void =>
      group.members((members) =>
        done(this.#shardOf(members, socket, leader === 'last' ? this.#leader?.id : undefined)),
      );
    if (engine.leader !== 0 || leader === 'last') tell();
    else
      this.#waiters.push({
        deadlineMs: this.#server.monotonicMs() + WAIT_ELECTIONS * options.config.values['election-timeout-ms'],
        tell,
      });
  }

  stateChanged(): void {
    const { engine, group } = this.#server;
    if (engine.leader === 0) return;
    this.#tell(() => true);
    const leader = group.member(engine.leader);
    const before = this.#leader;
    if (leader === undefined || leader.id === before?.id) return;
    this.#leader = leader;
    if (before !== undefined) this.#tellSwitch(before, leader);
  }

  /** Tells subscribers about a new leader, as a Sentinel does. Each library listens for one of the two messages. */
  #tellSwitch(before: MemberAddress, now: MemberAddress): void {
    const { pubsub } = this.#server;
    const tell = (channel: string, message: string): void =>
      void pubsub.tellOwn('channel', Buffer.from(channel), Buffer.from(message));
    tell('+switch-master', `${this.masterName} ${before.host} ${before.clientPort} ${now.host} ${now.clientPort}`);
    tell(
      '+slave',
      `slave ${before.host}:${before.clientPort} ${before.host} ${before.clientPort} @ ${this.masterName} ${now.host} ${now.clientPort}`,
    );
  }

  cron(nowMs: number): void {
    if (this.#waiters.length > 0) this.#tell(({ deadlineMs }) => nowMs >= deadlineMs);
  }

  #tell(isDue: (waiter: Waiter) => boolean): void {
    const due = this.#waiters.filter(isDue);
    this.#waiters = this.#waiters.filter((waiter) => !due.includes(waiter));
    for (const { tell } of due) tell();
  }

  #portsOf(
    { id, clientPort }: GroupMember,
    isTls: boolean,
    reachedPort: number,
  ): Pick<ShardNode, 'port' | 'plainPort' | 'tlsPort'> {
    const {
      config: { values },
      nodeId,
    } = this.#server.options;
    const known = clientPort === 0 && id === nodeId ? reachedPort : clientPort;
    const tlsPort = tlsPortOf(values, known);
    return { port: isTls ? tlsPort : known, plainPort: values.port === 0 && tlsPort > 0 ? 0 : known, tlsPort };
  }

  /**
   * Without a leader, `standIn` is the master, else this node, else any member: this one may have been removed and not
   * have stopped yet.
   */
  #shardOf(members: readonly GroupMember[], socket: ClientSocket | undefined, standIn: number | undefined): Shard {
    const { engine, options } = this.#server;
    const master = [engine.leader, standIn, options.nodeId, members[0]?.id].find((id) =>
      members.some((member) => member.id === id),
    );
    const reached = addressOf(socket?.localAddr ?? '');
    const nodes = members.map((member): ShardNode => ({
      ...this.#portsOf(member, socket?.isTls === true, reached.port),
      id: this.idOf(member.id),
      name: member.name,
      host: LOOPBACK.test(member.host) && !LOOPBACK.test(reached.host) ? reached.host : member.host,
      peerPort: member.peerPort,
      isSelf: member.id === options.nodeId,
      isMaster: member.id === master,
      health: !member.connected ? 'fail' : member.role === 'voter' && !member.rejoining ? 'online' : 'loading',
      silentMs: member.lagMs,
      matchIndex: member.matchIndex,
    }));
    return {
      epoch: engine.term,
      isLed: master === engine.leader,
      master: must(
        nodes.find(({ isMaster }) => isMaster),
        'a group must have members',
      ),
      replicas: nodes.filter(({ isMaster }) => !isMaster),
    };
  }
}

/** Reads "10.0.0.1:6379" or "[::1]:6379". A Unix socket gives this machine. */
export function addressOf(text: string): { readonly host: string; readonly port: number } {
  const colon = text.lastIndexOf(':');
  const port = Number(text.slice(colon + 1));
  return port > 0
    ? {
        host: text
          .slice(0, colon)
          .replace(/^\[(.*)\]$/, '$1')
          .replace(/^::ffff:/, ''),
        port,
      }
    : { host: '127.0.0.1', port: 0 };
}
