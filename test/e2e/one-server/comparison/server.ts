// One side of the comparison: a redis-server, or the nodes of a cluster. It has a connection of its own to each node,
// which prepares the episodes and tells whether a client is blocked.
import { ErrorReply, RespClient, type Reply } from '../../lib/resp.ts';
import { until } from '../../lib/until.ts';
import { parseCommands, PLACEHOLDERS } from './episode.ts';

const CLEAR =
  parseCommands(`CONFIG SET requirepass @empty | ACL DELUSER app | FLUSHALL | SCRIPT FLUSH | FUNCTION FLUSH |
  CONFIG SET notify-keyspace-events @empty maxmemory-samples 5 hash-max-listpack-entries 128`).map((command) =>
    command.map((argument) => PLACEHOLDERS.get(argument) ?? argument),
  );

export const MISSED_CATCH_UPS = 'missed_catch_ups';
/** Fields of INFO that change when a node has given up a wait, or has seen an election. */
const DISTURBANCES = ['raft_term', MISSED_CATCH_UPS];

export class Server {
  #ports: readonly number[];
  readonly #isSpread: boolean;
  #admins: RespClient[] = [];
  adminIds: readonly string[] = [];

  /** Without `isSpread`, all of an episode's connections are on the leader. */
  constructor(ports: readonly number[], isSpread: boolean) {
    this.#ports = ports;
    this.#isSpread = isSpread;
  }

  portOf(connection: number): number {
    return this.#ports[this.#nodeOf(connection)] as number;
  }

  /** Sends a command to the node of a connection. */
  ask(connection: number, ...command: readonly string[]): Promise<Reply> {
    return (this.#admins[this.#nodeOf(connection)] as RespClient).ask(...command); // at most 4: the callers' lists
  }

  /** Returns once the node of a connection has applied all that was acknowledged. */
  async catchUp(connection: number): Promise<void> {
    await this.ask(connection, 'DBSIZE');
  }

  /** Returns once the node of a connection has applied all that it had proposed, by a write that changes nothing. */
  async passLog(connection: number): Promise<void> {
    await this.ask(connection, 'CONFIG', 'SET', 'set-max-intset-entries', '512');
  }

  /** Returns once all nodes have the messages that the node of a connection has sent them. */
  async passMessages(connection: number): Promise<void> {
    await this.ask(connection, 'PUBLISH', 'unheard', '');
  }

  async isBlocked(connection: number, id: string): Promise<boolean> {
    return / flags=[A-Za]*b/.test((await this.ask(connection, 'CLIENT', 'LIST', 'ID', id)) as string);
  }

  /**
   * Waits until the server is empty, has no other clients, and all its nodes answer each other. Returns a text that
   * stays the same as long as no node gives up a wait or closes our connection, and no election happens.
   */
  clear(): Promise<string> {
    return until('an empty server', async () => {
      if (this.#admins.length === 0 || this.#admins.some((admin) => admin.isClosed)) await this.#connect();
      const lists = (await this.#askAll('CLIENT', 'LIST')) as string[];
      const ids = lists.flatMap((list) => list.match(/(?<=^id=)\d+/gm) ?? []);
      if (ids.some((id) => !this.adminIds.includes(id))) return false;
      // Each node writes, so that it has ended the waits of the last episode's clients.
      const replies = await Promise.all(this.#admins.map((admin) => admin.pipeline(CLEAR)));
      const refusal = replies.flat().find((reply) => reply instanceof ErrorReply);
      if (refusal !== undefined) throw new Error(refusal.text);
      const infos = (await this.#askAll('INFO', 'stats', 'raft')) as string[];
      await this.#askAll('DBSIZE');
      await this.#askAll('PUBSUB', 'NUMPAT');
      const disturbances = infos
        .flatMap((info) => info.split('\r\n'))
        .filter((line) => DISTURBANCES.includes(line.split(':')[0] ?? ''));
      return (await this.#putLeaderFirst()) && [...this.adminIds, ...disturbances].join(' ');
    });
  }

  close(): void {
    for (const admin of this.#admins.splice(0)) admin.close();
  }

  #nodeOf(connection: number): number {
    return this.#isSpread ? connection % this.#ports.length : 0;
  }

  #askAll(...command: readonly string[]): Promise<Reply[]> {
    return Promise.all(this.#admins.map((admin) => admin.ask(...command))); // at most 3: the callers' lists
  }

  async #connect(): Promise<void> {
    this.close();
    try {
      for (const port of this.#ports) this.#admins.push(await RespClient.connect(port));
      // An episode that broke off may have left either password, or none.
      await Promise.all(this.#admins.map((admin) => admin.pipeline(parseCommands('AUTH one | AUTH two'))));
      this.adminIds = ((await this.#askAll('CLIENT', 'ID')) as number[]).map(String);
    } catch (thrown) {
      this.close();
      throw thrown;
    }
  }

  async #putLeaderFirst(): Promise<boolean> {
    const leader = ((await this.#askAll('ROLE')) as Reply[][]).findIndex(([role]) => role === 'master');
    if (leader < 0) return false;
    const rotated = <T>(list: readonly T[]): T[] => list.slice(leader).concat(list.slice(0, leader));
    this.#ports = rotated(this.#ports);
    this.#admins = rotated(this.#admins);
    return true;
  }
}
