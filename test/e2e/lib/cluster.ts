// A cluster of real processes in a temporary directory. It is removed when the test ends, even on failure.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, beforeEach, onTestFailed, onTestFinished } from 'vitest';
import { PEER_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { TestNode } from './node-process.ts';
import { freePort } from './ports.ts';
import { ErrorReply, type Reply, type RespClient } from './resp.ts';
import { PATIENCE_MS, until } from './until.ts';

export function tempDir(): string {
  return fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-e2e-'));
}

/** Returns the secret without which several nodes with a password are not founded. A given one overrides it. */
const secretFor = (directives: readonly string[]): string[] =>
  ['--requirepass', '--aclfile', '--user'].some((name) => directives.includes(name))
    ? ['--cluster-secret', 'the secret of a test cluster']
    : [];

export interface ClusterOptions {
  readonly nodes?: number;
  /** Directives for every node. */
  readonly directives?: readonly string[];
  /** Directives for one node, by its index. The node also owns the port at HTTP_PORT_OFFSET above its client port. */
  readonly nodeDirectives?: (place: number, port: number) => readonly string[];
  /** Returns a node's data directory, to place it outside the cluster's directory. */
  readonly nodeDir?: (place: number, dir: string) => string;
  /** Keeps the default object store: each node's own folder, with a snapshotter. Otherwise there is none. */
  readonly ownStores?: boolean;
  /** Puts a proxy in front of a node's peer port, and returns the proxy's port. */
  readonly between?: (peerPort: number) => Promise<number>;
  /** Skips the wait until the cluster is ready. */
  readonly cold?: boolean;
}

export class Cluster {
  readonly nodes: TestNode[];
  readonly #dir: string;

  constructor(dir: string, nodes: TestNode[]) {
    this.#dir = dir;
    this.nodes = nodes;
  }

  static async make(options: ClusterOptions = {}): Promise<Cluster> {
    const dir = tempDir();
    const count = options.nodes ?? 3;
    const places: { name: string; port: number; peerPort: number }[] = [];
    for (let i = 0; i < count; i++) {
      const port = await freePort();
      places.push({ name: `n${i + 1}`, port, peerPort: port + PEER_PORT_OFFSET });
    }
    const reached = await Promise.all(places.map(async ({ peerPort }) => options.between?.(peerPort) ?? peerPort));
    const peers = places.map(({ name, port }, i) => `${name}=127.0.0.1:${reached[i]}/${port}`).join(',');
    const nodes = places.map(({ name, port, peerPort }, i) => {
      const nodeDir = options.nodeDir?.(i, dir) ?? path.join(dir, name);
      const given = [...(options.directives ?? []), ...(options.nodeDirectives?.(i, port) ?? [])];
      const directives = [
        '--node-id',
        name,
        '--port',
        String(port),
        '--bind',
        '127.0.0.1',
        '--dir',
        nodeDir,
        ...(count > 1 ? ['--peers', peers] : []),
        ...(count === 1 || options.between !== undefined ? ['--peer-port', String(peerPort)] : []),
        ...(options.ownStores === true ? [] : ['--object-store', '']),
        ...(count > 1 ? secretFor(given) : []),
        ...given,
      ];
      return new TestNode({ name, host: '127.0.0.1', port, peerPort, dir: nodeDir, directives });
    });
    return new Cluster(dir, nodes);
  }

  /** Adds a node whose configuration names no peers. It is neither initialised nor started. */
  async another(name: string, directives: readonly string[] = []): Promise<TestNode> {
    const port = await freePort();
    const peerPort = port + PEER_PORT_OFFSET;
    const dir = path.join(this.#dir, name);
    const node = new TestNode({
      name,
      host: '127.0.0.1',
      port,
      peerPort,
      dir,
      directives: [
        '--node-id',
        name,
        '--port',
        String(port),
        '--bind',
        '127.0.0.1',
        '--dir',
        dir,
        '--peer-port',
        String(peerPort),
        ...secretFor(directives),
        ...directives,
      ],
    });
    this.nodes.push(node);
    return node;
  }

  get dir(): string {
    return this.#dir;
  }

  node(place: number): TestNode {
    const node = this.nodes[place];
    if (node === undefined) throw new Error(`there is no node at place ${place}`);
    return node;
  }

  get alive(): TestNode[] {
    return this.nodes.filter((node) => node.alive);
  }

  async initAndStart(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.init()));
    for (const node of this.nodes) node.start();
    await this.waitReady();
  }

  /** Starts the nodes that are down, and deletes all keys. */
  async renew(): Promise<void> {
    for (const node of this.nodes) if (!node.alive) node.start();
    await this.waitReady();
    await (await this.leader()).ask('FLUSHALL');
  }

  async waitReady(timeoutMs = PATIENCE_MS): Promise<void> {
    await Promise.all(this.alive.map((node) => node.waitReady(timeoutMs)));
  }

  /** Waits for a leader that knows that the others follow it. */
  async leader(timeoutMs = PATIENCE_MS): Promise<TestNode> {
    return until(
      'a leader',
      async () => {
        const states = await Promise.all(this.alive.map(async (node) => ({ node, info: await node.info() })));
        const leading = states.filter(({ info }) => info.get('raft_state') === 'leader');
        leading.sort((a, b) => Number(b.info.get('raft_term')) - Number(a.info.get('raft_term')));
        return leading[0]?.node;
      },
      { timeoutMs },
    );
  }

  /** Hands the leadership to this node. */
  async lead(node: TestNode): Promise<void> {
    await until(`${node.name} to lead`, async () => {
      const leader = await this.leader();
      if (leader === node) return true;
      await leader.ask('HOLDFAST', 'TRANSFER', node.name);
      return undefined;
    });
    await Promise.all(this.alive.map((one) => one.waitReady()));
  }

  async followers(): Promise<TestNode[]> {
    const leader = await this.leader();
    return this.alive.filter((node) => node !== leader);
  }

  /** Waits until all nodes have the same data. DEBUG DIGEST has no read barrier, so a follower may still be behind. */
  async sameDigest(note = ''): Promise<void> {
    await until(`the same digest on every node ${note}`, async () => {
      const digests = await Promise.all(this.nodes.map((node) => node.ask('DEBUG', 'DIGEST')));
      if (new Set(digests).size > 1) throw new Error(digests.join(', '));
      return true;
    });
  }

  /** Kills every process and removes the files. */
  async dispose(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill9()));
    removeWhole(this.#dir);
  }

  logs(charsEach = 6000): string {
    return this.nodes.map((node) => `--- log of ${node.name}, its end:\n${node.output.slice(-charsEach)}`).join('\n');
  }

  /** Waits until these nodes have applied the same index, expects them to hold the same keyspace, and returns it. */
  async agree(
    alive: readonly TestNode[] = this.alive,
    timeoutMs = PATIENCE_MS,
  ): Promise<{ index: number; dump: Map<string, string> }> {
    const { index, dumps } = await until(
      'all nodes to have applied the same index before and after they were dumped',
      async () => {
        const before = await Promise.all(alive.map((node) => node.appliedIndex()));
        const index = before[0] ?? -1;
        if (before.some((applied) => applied !== index)) throw new Error(`applied: ${before.join(', ')}`);
        const dumps = await Promise.all(alive.map((node) => dumpOf(node)));
        const after = await Promise.all(alive.map((node) => node.appliedIndex()));
        return after.every((applied) => applied === index) && { index, dumps };
      },
      { timeoutMs, everyMs: 50 },
    );
    const [first, ...others] = dumps;
    if (first === undefined) throw new Error('no node is alive');
    for (const [i, other] of others.entries()) {
      demandEqualDumps(first, other, `${alive[0]?.name} and ${alive[i + 1]?.name} at index ${index}`);
    }
    return { index, dump: first };
  }
}

function demandEqualDumps(a: Map<string, string>, b: Map<string, string>, who: string): void {
  const differences: string[] = [];
  for (const [key, value] of a)
    if (b.get(key) !== value) differences.push(`${key}: ${value.slice(0, 60)} / ${b.get(key)?.slice(0, 60)}`);
  for (const key of b.keys()) if (!a.has(key)) differences.push(`${key}: only in the second`);
  if (differences.length > 0)
    throw new Error(
      `the keyspaces of ${who} differ in ${differences.length} keys: ${differences.slice(0, 5).join('; ')}`,
    );
}

/** Returns all data of a node, read locally: "db/key" → "deadline value". */
export async function dumpOf(node: TestNode): Promise<Map<string, string>> {
  return node.withClient(async (client) => {
    const dump = new Map<string, string>();
    await client.ask('READONLY');
    const keyspace = textOf(await client.ask('INFO', 'keyspace'));
    const databases = [...keyspace.matchAll(/^db(\d+):/gm)].map((match) => Number(match[1]));
    for (const db of databases) {
      await client.ask('SELECT', db);
      await dumpDatabase(client, db, dump);
    }
    return dump;
  });
}

/** The command that reads a whole value of each type, in the same order on every node. */
const WHOLE: Readonly<Record<string, (key: string) => readonly (string | number)[]>> = {
  zset: (key) => ['ZRANGE', key, 0, -1, 'WITHSCORES'],
  hash: (key) => ['HGETALL', key],
  list: (key) => ['LRANGE', key, 0, -1],
  set: (key) => ['SMEMBERS', key],
};

async function dumpDatabase(client: RespClient, db: number, dump: Map<string, string>): Promise<void> {
  let cursor = '0';
  do {
    const page = (await client.ask('SCAN', cursor, 'COUNT', 1000)) as readonly [string, readonly string[]];
    cursor = page[0];
    const types = await client.pipeline(page[1].map((key) => ['TYPE', key]));
    const replies = await client.pipeline(
      page[1].flatMap((key, i) => [WHOLE[textOf(types[i])]?.(key) ?? ['GET', key], ['PEXPIRETIME', key]]),
    );
    for (const [i, key] of page[1].entries()) {
      const value = replies[2 * i];
      // The order of a set's members may differ between nodes.
      const whole = types[i] === 'set' && Array.isArray(value) ? value.map(textOf).sort() : value;
      dump.set(`${db}/${key}`, `${textOf(replies[2 * i + 1])} ${textOf(whole)}`);
    }
  } while (cursor !== '0');
}

const textOf = (reply: Reply | undefined): string =>
  reply instanceof ErrorReply ? reply.text : typeof reply === 'object' ? JSON.stringify(reply) : String(reply);

/** Starts a cluster for the running test, and removes it afterwards. Its logs are printed if the test fails. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.make(options);
  onTestFailed(() => console.error(cluster.logs()));
  onTestFinished(() => cluster.dispose());
  if (options.cold !== true) await cluster.initAndStart();
  return cluster;
}

/**
 * Shares one cluster among the tests of a file, because starting three nodes takes two seconds of CPU. Each test begins
 * with every node up and no keys.
 */
export function sharedCluster(options: ClusterOptions = {}): () => Cluster {
  let cluster: Cluster | undefined;
  const shared = (): Cluster => {
    if (cluster === undefined) throw new Error('the cluster is there while tests run');
    return cluster;
  };
  beforeAll(async () => {
    cluster = await Cluster.make(options);
    await cluster.initAndStart();
  });
  beforeEach(async () => {
    onTestFailed(() => console.error(shared().logs()));
    await shared().renew();
  });
  afterAll(() => cluster?.dispose());
  return shared;
}
