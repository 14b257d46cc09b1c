// Clients that find the leader through their library's cluster mode or Sentinel mode, behind one interface. Each is
// configured to find the next leader when one dies (docs/clients.md).
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { Cluster as IoredisCluster, Redis } from 'ioredis';
import { createCluster, createSentinel } from 'redis';
import { findPython } from './redis-py.ts';
import { pause } from './until.ts';

export interface LedClient {
  readonly name: string;
  /** Rejects if there was no reply, or an error. */
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  /** Returns the port of the node that the client believes to be the master. */
  master(): Promise<number | undefined>;
  close(): void;
}

/** Opens a client, given the client ports in cluster mode or the Sentinel ports in Sentinel mode. */
export type OpenLedClient = (ports: readonly number[]) => Promise<LedClient>;

const host = '127.0.0.1';

export const ioredisCluster: OpenLedClient = (ports) => {
  const cluster = new IoredisCluster(ports.map((port) => ({ host, port })));
  cluster.on('error', () => undefined);
  return Promise.resolve({
    name: 'ioredis Cluster',
    set: (key, value) => cluster.set(key, value),
    get: (key) => cluster.get(key),
    master: () => Promise.resolve(cluster.nodes('master')[0]?.options.port),
    close: () => cluster.disconnect(),
  });
};

export const nodeRedisCluster: OpenLedClient = async (ports) => {
  const cluster = createCluster({ rootNodes: ports.map((port) => ({ socket: { host, port } })) });
  let renewing = false;
  cluster.on('error', () => undefined);
  const renew = async (): Promise<void> => {
    renewing = true;
    cluster.destroy();
    while (!cluster.isOpen) await cluster.connect().catch(() => pause(100));
    renewing = false;
  };
  cluster.on('node-error', () => void (renewing || renew()));
  await cluster.connect();
  return {
    name: 'node-redis createCluster',
    set: async (key, value) => cluster.set(key, value),
    get: async (key) => cluster.get(key),
    master: () => Promise.resolve(cluster.masters[0]?.port),
    close: () => cluster.destroy(),
  };
};

export const ioredisSentinel: OpenLedClient = (ports) => {
  const redis = new Redis({ sentinels: ports.map((port) => ({ host, port })), name: 'mymaster' });
  redis.on('error', () => undefined);
  return Promise.resolve({
    name: 'ioredis sentinels',
    set: (key, value) => redis.set(key, value),
    get: (key) => redis.get(key),
    master: async () => Number(/tcp_port:(\d+)/.exec(await redis.info('server'))?.[1]),
    close: () => redis.disconnect(),
  });
};

export const nodeRedisSentinel: OpenLedClient = async (ports) => {
  const sentinel = createSentinel({ name: 'mymaster', sentinelRootNodes: ports.map((port) => ({ host, port })) });
  sentinel.on('error', () => undefined);
  await sentinel.connect();
  return {
    name: 'node-redis createSentinel',
    set: async (key, value) => sentinel.set(key, value),
    get: async (key) => sentinel.get(key),
    master: () => Promise.resolve(sentinel.getMasterNode()?.port),
    close: () => void sentinel.destroy(),
  };
};

/** The part of valkey-glide that is used here. The package stands in test/programs, where `npm run test:ecosystem` installs it. */
interface Glide {
  readonly Logger: { init(level: 'off'): void };
  readonly GlideClusterClient: {
    createClient(options: { addresses: readonly { host: string; port: number }[]; requestTimeout: number }): Promise<{
      set(key: string, value: string): Promise<unknown>;
      get(key: string): Promise<unknown>;
      info(options: { sections: readonly string[]; route: { type: 'primarySlotKey'; key: string } }): Promise<string>;
      close(): void;
    }>;
  };
}

const PROGRAMS = path.join(import.meta.dirname, '../../programs');

export const hasGlide = (): boolean => fs.existsSync(path.join(PROGRAMS, 'node_modules/@valkey/valkey-glide'));

export const glideCluster: OpenLedClient = async (ports) => {
  const { GlideClusterClient, Logger } = createRequire(path.join(PROGRAMS, 'package.json'))(
    '@valkey/valkey-glide',
  ) as Glide;
  Logger.init('off');
  const client = await GlideClusterClient.createClient({
    addresses: ports.map((port) => ({ host, port })),
    requestTimeout: 2000,
  });
  return {
    name: 'valkey-glide GlideClusterClient',
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    master: async () =>
      Number(
        /tcp_port:(\d+)/.exec(
          await client.info({ sections: ['server'], route: { type: 'primarySlotKey', key: 'x' } }),
        )?.[1],
      ),
    close: () => client.close(),
  };
};

/** Python loop that answers each input line (SET, GET or MASTER) with one line. An exception is prefixed with !. */
const PYTHON_LOOP = `
import sys, logging
logging.disable(logging.CRITICAL)
for line in sys.stdin:
    name, *rest = line.split()
    try: print({'SET': lambda k, v: client().set(k, v), 'GET': lambda k: client().get(k).decode(), 'MASTER': master}[name](*rest), flush=True)
    except Exception as e:
        lost()
        print('!', type(e).__name__, str(e).replace(chr(10), ' '), flush=True)
`;

async function openPython(name: string, setUp: string, ports: readonly number[]): Promise<LedClient> {
  const child = spawn(findPython()!, ['-c', `${setUp.replace('PORTS', JSON.stringify(ports))}\n${PYTHON_LOOP}`], {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  let turn: Promise<unknown> = Promise.resolve();
  const ask = (...args: string[]): Promise<string> => {
    const answer = turn.then(async () => {
      child.stdin.write(`${args.join(' ')}\n`);
      const { value } = (await lines.next()) as { value: string | undefined };
      if (value === undefined || value.startsWith('!')) throw new Error(`${name}: ${value}`);
      return value;
    });
    turn = answer.catch(() => undefined);
    return answer;
  };
  await ask('MASTER');
  return {
    name,
    set: (key, value) => ask('SET', key, value),
    get: (key) => ask('GET', key),
    master: async () => Number(await ask('MASTER')),
    close: () => child.kill('SIGKILL'),
  };
}

/**
 * Opens redis-py's RedisCluster. Version 4.3 cannot continue without the node that it first contacted; newer ones can.
 */
export const redisPyCluster: OpenLedClient = (ports) =>
  openPython(
    'redis-py RedisCluster',
    `from redis.cluster import RedisCluster, ClusterNode
cluster = None
def client():
    global cluster
    cluster = cluster or RedisCluster(startup_nodes=[ClusterNode('127.0.0.1', port) for port in PORTS])
    return cluster
def lost():
    global cluster
    cluster = None
master = lambda: client().get_node_from_key('x').port`,
    ports,
  );

export const redisPySentinel: OpenLedClient = (ports) =>
  openPython(
    'redis-py Sentinel',
    `from redis.sentinel import Sentinel
sentinel = Sentinel([('127.0.0.1', port) for port in PORTS], socket_timeout=2)
redis = sentinel.master_for('mymaster', socket_timeout=10)
client = lambda: redis
lost = lambda: None
master = lambda: sentinel.discover_master('mymaster')[1]`,
    ports,
  );
