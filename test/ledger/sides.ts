// The sides of the ledger: three nodes of Holdfast, and one redis-server that syncs each write before its reply.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { REDIS_8, whyMissing } from '../../scripts/newer-servers.mjs';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { Cluster } from '../e2e/lib/cluster.ts';
import { freePort } from '../e2e/lib/ports.ts';
import { RespClient } from '../e2e/lib/resp.ts';
import { until } from '../e2e/lib/until.ts';
import type { SideName } from './options.ts';
import { Program } from './program.ts';

/** A node that restarts applies its whole log again, with every script of the run. */
const START_MS_MAX = 900_000;
const REDIS = whyMissing(REDIS_8) === undefined ? REDIS_8.program : 'redis-server';

export interface Server {
  readonly name: string;
  readonly port: number;
  readonly alive: boolean;
  start(): unknown;
  stop(timeoutMs: number): Promise<unknown>;
  kill9(): Promise<unknown>;
  isReady(): Promise<boolean>;
}

export interface Side {
  readonly servers: readonly Server[];
  start(): Promise<void>;
  leader(): Promise<Server>;
  /** Starts a dead server with an empty directory, and waits until it is a full member again. */
  replace(server: Server): Promise<void>;
  /** Kills the servers. Their logs and their data stay in the run's directory. */
  end(): Promise<void>;
}

export const dataDirOf = (dir: string): string => path.join(dir, 'data');

/** Returns the version of the redis-server that the ledger runs, or undefined if there is none. */
export const redisVersion = (): string | undefined =>
  /v=(\S+)/.exec(spawnSync(REDIS, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1];

async function holdfastSide(dir: string, directives: readonly string[]): Promise<Side> {
  const nodeDir = (place: number): string => path.join(dataDirOf(dir), `n${place + 1}`);
  const cluster = await Cluster.make({ ownStores: true, nodeDir, directives });
  return {
    servers: cluster.nodes,
    async start() {
      await Promise.all(cluster.nodes.map((node) => node.init()));
      for (const node of cluster.nodes) node.start();
      await waitReady(cluster.nodes);
    },
    leader: () => cluster.leader(),
    async replace(server) {
      const node = cluster.nodes.find((each) => each === server)!;
      removeWhole(node.dir);
      await node.init('--rejoin', 'yes');
      const started = node.start();
      const isOver = (): boolean => !node.alive || started.output.includes('this node is a full member again');
      await until(`${node.name} to rejoin`, isOver, { timeoutMs: START_MS_MAX });
    },
    async end() {
      await cluster.dispose();
      for (const { name, output } of cluster.nodes) fs.writeFileSync(path.join(dir, `${name}.log`), output);
    },
  };
}

class RedisServer implements Server {
  readonly name = 'redis-server';
  readonly port: number;
  readonly #dir: string;
  #program: Program | undefined;

  constructor(port: number, dir: string) {
    this.port = port;
    this.#dir = dir;
  }

  get alive(): boolean {
    return this.#program !== undefined && this.#program.end === undefined;
  }

  start(): void {
    const place = ['--bind', '127.0.0.1', '--port', String(this.port), '--dir', dataDirOf(this.#dir)];
    const durable = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always'];
    this.#program = new Program([REDIS, ...place, ...durable], path.join(this.#dir, `${this.name}.log`));
  }

  async stop(timeoutMs: number): Promise<void> {
    void this.#program?.stop();
    await until('redis-server to stop', () => !this.alive, { timeoutMs });
  }

  async kill9(): Promise<void> {
    await this.#program?.kill();
  }

  async isReady(): Promise<boolean> {
    const client = await RespClient.connect(this.port);
    return typeof (await client.send('DBSIZE').finally(() => client.close())) === 'number';
  }
}

/** Throws if a server has exited. */
export function demandAlive(servers: readonly Server[]): void {
  const dead = servers.find(({ alive }) => !alive);
  if (dead !== undefined) throw new Error(`${dead.name} has exited: see ${dead.name}.log`);
}

export async function waitReady(servers: readonly Server[]): Promise<void> {
  const timeoutMs = START_MS_MAX;
  const isOver = async (server: Server): Promise<boolean> => servers.some(({ alive }) => !alive) || server.isReady();
  for (const server of servers) await until(`${server.name} to be ready`, () => isOver(server), { timeoutMs });
  demandAlive(servers);
}

async function redisSide(dir: string): Promise<Side> {
  const server = new RedisServer(await freePort(), dir);
  return {
    servers: [server],
    async start() {
      server.start();
      await waitReady([server]);
    },
    leader: () => Promise.resolve(server),
    replace: () => Promise.reject(new Error('a single redis-server cannot be replaced')),
    end: () => server.kill9(),
  };
}

/** Returns the servers of a side, which are not started yet. */
export function makeSide(name: SideName, dir: string): Promise<Side> {
  fs.mkdirSync(dataDirOf(dir));
  if (name === 'redis') return redisSide(dir);
  return holdfastSide(dir, name === 'closing' ? ['--close-when-unavailable', 'yes'] : []);
}
