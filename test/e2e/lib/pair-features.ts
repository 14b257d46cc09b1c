// The features of the table in docs/features.md: how the test of pairs uses each, and what it must keep.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../../src/cli/embedded/free-ports.ts';
import type { StandbyReport } from '../../../src/features/standby/machine/state.ts';
import { Oracle } from '../../commands/oracle.ts';
import { readFiles } from '../../lib/read-files.ts';
import type { Cluster } from './cluster.ts';
import { HoldfastProcess, type TestNode } from './node-process.ts';
import { addressOf, type Feature, hasData, PASSWORD, type ArgList, type World } from './pair-world.ts';
import { ErrorReply, type Reply } from './resp.ts';
import { SHARD_SECRET, slotOfKey } from './shards.ts';
import { pause, until } from './until.ts';

/** Hash tag of the keys that move to another shard. */
const TAG = 'app:{moves}';
/** Text in every value, which no encrypted file may show. */
const PLAIN = 'plain-text-of-a-value';
const MEMCACHED_DB = 15;
/** First pause between two rounds of writes. It doubles, so that a slow machine does not get more to read back. */
const STEP_MS = 20;

const digestOf = (node: TestNode): Promise<unknown> => node.ask('DEBUG', 'DIGEST');
const dataNodes = ({ nodes }: Cluster): TestNode[] => nodes.filter(hasData);

async function sameData(nodes: readonly TestNode[]): Promise<void> {
  await until('the same data', async () => {
    const digests = await Promise.all(nodes.map(digestOf));
    expect(new Set(digests).size, digests.join()).toBe(1);
    return true;
  });
}

/** Plain writes, of which none may be lost. Every run has them. */
export function durable(world: World): Feature {
  const keys: string[] = [];
  return {
    async write() {
      const key = `${keys.length % 2 === 0 ? TAG : 'app'}:plain:${keys.length}`;
      expect(await world.insist(['SET', key, `${PLAIN} ${key}`])).toBe('OK');
      keys.push(key);
    },
    async check() {
      for (const cluster of world.clusters) await sameData(dataNodes(cluster));
      const values = await Promise.all(keys.map((key) => world.insist(['GET', key])));
      expect(values).toEqual(keys.map((key) => `${PLAIN} ${key}`));
    },
  };
}

function users(world: World): Feature {
  return {
    async begin() {
      const rules = ['on', '>of-the-app', '~app:*', '+@read', '+@write', '-@dangerous', '+holdfast|changes'];
      await world
        .cluster(0)
        .node(0)
        .ask('ACL', 'SETUSER', 'app', ...rules);
      world.login = ['app', 'of-the-app'];
    },
    async check() {
      const withId = ['HOLDFAST', 'ONCE', `${Date.now()}-x`, 'SET', 'other', 1];
      for (const args of [['GET', 'other'], withId]) expect(await world.insist(args)).toMatchObject({ code: 'NOPERM' });
      for (const node of world.nodes) {
        expect(await world.insist(['FLUSHALL'], () => node)).toMatchObject({ code: 'NOPERM' });
        expect(await world.sendTo(node, ['PING'], ['app', 'guess'])).toMatchObject({ code: 'WRONGPASS' });
      }
    },
  };
}

function standby(world: World): Feature {
  const roles = (): Promise<unknown[]> =>
    Promise.all(world.clusters.map(async (each) => (await each.node(0).info('following')).get('follow_role')));
  let wanted = ['primary', 'follower'];
  return {
    directives: () => ['--standby-user', 'region', '--standby-password', 'of-the-region'],
    async begin() {
      const [primary, other] = [world.cluster(0).node(0), world.cluster(1).node(0)];
      const rights = ['+holdfast|following', '+holdfast|pull', '+holdfast|link'];
      await primary.ask('ACL', 'SETUSER', 'region', 'on', '>of-the-region', ...rights);
      await world.run('standby', addressOf(primary), ...world.to(other));
    },
    async change() {
      expect(await world.run('promote', ...world.to(world.cluster(1).node(0)))).toContain('Nothing was lost');
      wanted = ['follower', 'primary'];
      world.victim = 1;
    },
    async check() {
      await sameData(world.nodes);
      await expect.poll(roles).toEqual(world.generation === 0 ? wanted : ['primary']);
    },
  };
}

function shards(world: World): Feature {
  let seed = '';
  let owner = 0;
  return {
    directives(cluster, _node, port) {
      seed ||= addressOf({ port });
      const own = cluster === 0 ? ['--shard-slots', '0-16383'] : ['--shard-seeds', seed];
      return ['--shard', `s${cluster + 1}`, '--cluster-secret', SHARD_SECRET, ...own];
    },
    async begin() {
      const node = world.cluster(0).node(0);
      await expect.poll(async () => (await node.info('shards')).get('shards_known')).toBe('2');
    },
    async change() {
      const slots = slotOfKey(TAG) < 8192 ? '0-8191' : '8192-16383';
      await world.run('shards', 'move', '--slots', slots, '--into', 's2', ...world.to(world.cluster(0).node(0)));
      world.victim = owner = 1;
    },
    async check() {
      const served = (): Promise<boolean[]> =>
        Promise.all(
          world.clusters.map(async (each) => (await world.sendTo(each.node(0), ['EXISTS', `${TAG}:none`])) === 0),
        );
      await expect.poll(served).toEqual([owner === 0, owner === 1]);
    },
  };
}

function witness(world: World): Feature {
  return {
    directives: (_cluster, node) => (node === 2 ? ['--member-data', 'no'] : []),
    // Each kill in its cluster waits until the other member with data serves, which takes the witness's vote.
    async check() {
      const [first, , node] = world.cluster(0).nodes as [TestNode, TestNode, TestNode];
      const index = await first.appliedIndex();
      await expect.poll(async () => Number((await node.info()).get('raft_commit_index'))).toBeGreaterThanOrEqual(index);
      expect(await world.sendTo(node, ['GET', TAG], [PASSWORD])).toMatchObject({ code: 'LOGONLY' });
    },
  };
}

const COUNTER = `${TAG}:counter`;

function once(world: World): Feature {
  const sent: ArgList[] = [];
  return {
    async write() {
      // The client's clock is ahead.
      const args = ['HOLDFAST', 'ONCE', `${Date.now() + 60_000}-${sent.length}`, 'INCR', COUNTER];
      expect(await world.insist(args)).toBe(sent.push(args));
    },
    async check() {
      expect(await Promise.all(sent.map((args) => world.insist(args)))).toEqual(sent.map((_, i) => i + 1));
      expect(await world.insist(['GET', COUNTER])).toBe(String(sent.length));
    },
  };
}

type Change = readonly [string, number, number, string, string, string | null, Reply, string, number, string | null];

/** Consumer of one cluster's change stream, with the length of each string that it reports, by database and key. */
class Mirror {
  readonly #world: World;
  readonly #nodes: readonly TestNode[];
  readonly #values = new Map<string, number>();
  #position = '$';
  #count: number | undefined;

  constructor(world: World, cluster: Cluster) {
    this.#world = world;
    this.#nodes = dataNodes(cluster);
  }

  async begin(): Promise<void> {
    await this.#read(this.#nodes[0]!);
    for (const [key, size] of await this.#stored()) this.#values.set(key, size);
  }

  async #read(node: TestNode): Promise<void> {
    for (let more = 1; more === 1;) {
      const reply = await this.#world.insist(['HOLDFAST', 'CHANGES', 'FROM', this.#position, 'VALUES'], () => node);
      expect(reply).not.toBeInstanceOf(ErrorReply);
      const page = reply as unknown as readonly [string, readonly Change[], number];
      for (const change of page[1]) this.#note(change);
      [this.#position, , more] = page;
    }
  }

  #note([, , db, , event, key, , type, size, value]: Change): void {
    expect(key, 'the consumer may read only its own keys').toMatch(/^app:/);
    if (type === 'none') this.#values.delete(`${db} ${key}`);
    else this.#values.set(`${db} ${key}`, size);
    if (key !== COUNTER || type === 'none') return;
    if (event !== 'arrived' && this.#count !== undefined) expect(Number(value)).toBe(this.#count + 1);
    this.#count = Number(value);
  }

  /** Returns the length of each of the application's keys. */
  #stored(): Promise<Map<string, number>> {
    return this.#nodes[0]!.withClient(async (client) => {
      const sizes = new Map<string, number>();
      for (const db of [0, MEMCACHED_DB]) {
        // A shard has only the first.
        if ((await client.send('SELECT', db)) !== 'OK') continue;
        for (const key of (await client.ask('KEYS', 'app:*')) as string[])
          sizes.set(`${db} ${key}`, Number(await client.ask(key.includes(':doc:') ? 'HLEN' : 'STRLEN', key)));
      }
      return sizes;
    });
  }

  /** Reads on the node that was killed, which has to replay what it has missed. */
  async check(): Promise<void> {
    const node = this.#nodes.find((each) => each === this.#world.killed) ?? this.#nodes[0]!;
    let stored = new Map<string, number>();
    const isEqual = (): boolean =>
      stored.size === this.#values.size && [...stored].every(([key, size]) => this.#values.get(key) === size);
    // A wrong change must fail the test at once, and `until` would try again.
    for (const endMs = performance.now() + 60_000; performance.now() < endMs;) {
      await this.#read(node);
      stored = await until('the keys', () => this.#stored());
      if (isEqual()) break;
    }
    expect(this.#values).toEqual(stored);
  }
}

function feed(world: World): Feature {
  let mirrors: Mirror[] = [];
  const begin = async (): Promise<void> => {
    mirrors = world.clusters.map((cluster) => new Mirror(world, cluster));
    for (const mirror of mirrors) await mirror.begin();
  };
  return {
    begin,
    // A restored cluster has another history, so its consumers begin anew.
    restored: begin,
    async check() {
      for (const mirror of mirrors) await mirror.check();
    },
  };
}

function replica(world: World): Feature {
  const replicas = new Map<Cluster, Oracle>();
  const start = async (...options: string[]): Promise<Oracle> => {
    const server = await Oracle.start('--dir', world.dir, '--dbfilename', `${replicas.size}.rdb`, ...options);
    onTestFinished(() => server.stop());
    return server;
  };
  const expectSame = (server: Oracle, node: TestNode): Promise<boolean> =>
    until('the replica to have the same data', async () =>
      (await server.one('DEBUG', 'DIGEST')).includes(String(await digestOf(node))),
    );
  return {
    async begin() {
      for (const cluster of world.clusters)
        replicas.set(
          cluster,
          await start('--masterauth', PASSWORD, '--replicaof', `127.0.0.1 ${cluster.node(0).port}`),
        );
    },
    async check() {
      for (const cluster of world.clusters) await expectSame(replicas.get(cluster)!, cluster.node(0));
    },
    async end() {
      const role = (await world.cluster(0).node(0).info('following')).get('follow_role');
      // After a switchover the second cluster takes the writes.
      const [target, node] = [await start(), world.cluster(role === 'follower' ? 1 : 0).node(0)];
      await world.run('export', `redis://${addressOf(target)}`, '--cut-over', ...world.to(node, '--from'));
      if (!node.directives.includes('--shard')) return void (await expectSame(target, node));
      await until('the target to have the keys of all shards', async () => {
        let count = 0;
        for (const member of world.clusters.map((cluster) => cluster.node(0)))
          for (const key of (await world.sendTo(member, ['KEYS', '*'], [PASSWORD])) as string[]) {
            const digest = (await world.sendTo(member, ['DEBUG', 'DIGEST-VALUE', key], [PASSWORD])) as string[];
            expect(await target.one('DEBUG', 'DIGEST-VALUE', key)).toContain(String(digest));
            count++;
          }
        return (await target.one('DBSIZE')) === `:${count}\r\n`;
      });
    },
  };
}

/** A live import wants no other writer, so it is over, its own kill included, before the others write. */
function liveImport(world: World): Feature {
  const key = `${TAG}:imported`;
  let count = 0;
  return {
    async begin() {
      const source = await Oracle.start('--dir', world.dir, '--repl-diskless-sync-delay', '0');
      onTestFinished(() => source.stop());
      await source.one('SET', `${key}:first`, PLAIN);
      const to = world.to(world.cluster(0).node(0));
      const run = new HoldfastProcess(['import', `redis://${addressOf(source)}`, ...to]);
      onTestFinished(() => run.kill('SIGKILL'));
      await run.says(/keys were copied/);
      await during(world.kill(), async () => {
        await source.one('INCR', key);
        count++;
      });
      run.kill('SIGUSR2');
      expect((await run.exited).code, run.output).toBe(0);
    },
    async check() {
      expect(await world.insist(['MGET', key, `${key}:first`])).toEqual([String(count), PLAIN]);
    },
  };
}

/** Sends a request of memcached's text protocol, after a login, and returns its reply. */
function memcachedAsk(world: World, { port }: TestNode, request: string): Promise<string> {
  const login = (world.login.length === 1 ? ['default', ...world.login] : world.login).join(' ');
  return new Promise((resolve, reject) => {
    let text = '';
    const socket = net.connect(port + HTTP_PORT_OFFSET, '127.0.0.1');
    socket.write(`set login 0 0 ${login.length}\r\n${login}\r\n${request}quit\r\n`);
    socket.on('data', (bytes) => (text += bytes.toString()));
    socket.on('error', reject).on('close', () => resolve(text.replace(/^STORED\r\n/, '')));
  });
}

function memcached(world: World): Feature {
  const items: string[] = [];
  return {
    directives: (_cluster, _node, port) => ['--memcached-port', String(port + HTTP_PORT_OFFSET)],
    async write() {
      const [key, flags, pick] = [`app:item:${items.length}`, items.length + 1, world.inTurn()];
      await until(`${key} to be stored`, async () => {
        const reply = await memcachedAsk(world, pick(), `set ${key} ${flags} 0 ${PLAIN.length}\r\n${PLAIN}\r\n`);
        expect(reply).toBe('STORED\r\n');
        return true;
      });
      items.push(`VALUE ${key} ${flags} ${PLAIN.length}\r\n${PLAIN}\r\n`);
    },
    async check() {
      const request = `get ${items.map((_, i) => `app:item:${i}`).join(' ')}\r\n`;
      for (const node of world.nodes) {
        expect(await memcachedAsk(world, node, request)).toBe(`${items.join('')}END\r\n`);
        if (world.login.length > 1) expect(await memcachedAsk(world, node, 'get other\r\n')).toContain('NOPERM');
      }
    },
  };
}

function search(world: World): Feature {
  const keys: string[] = [];
  return {
    async begin() {
      expect(await world.insist(['FT.CREATE', 'docs', 'PREFIX', 1, 'app:', 'SCHEMA', 'n', 'NUMERIC'])).toBe('OK');
    },
    async write() {
      const key = `${keys.length % 2 === 0 ? TAG : 'app'}:doc:${keys.length}`;
      expect(await world.insist(['HSET', key, 'n', keys.push(key)])).not.toBeInstanceOf(ErrorReply);
    },
    async check() {
      const args = ['FT.SEARCH', 'docs', '@n:[1 +inf]', 'NOCONTENT', 'SORTBY', 'n', 'LIMIT', 0, 10_000];
      for (const node of world.nodes) expect(await world.insist(args, () => node)).toEqual([keys.length, ...keys]);
    },
  };
}

function eviction(world: World): Feature {
  const [limitBytes, value] = [2 ** 20, PLAIN.padEnd(100_000, '.')];
  const keys: string[] = [];
  const write = async (): Promise<void> => {
    const key = `${TAG}:cached:${keys.length}`;
    expect(await world.insist(['SET', key, value, 'EX', 10_000])).toBe('OK');
    keys.push(key);
  };
  return {
    directives: () => ['--maxmemory', String(limitBytes), '--maxmemory-policy', 'volatile-lru'],
    write,
    // The other features' checks show that keys without a deadline stay.
    async check() {
      const left = async (): Promise<number> => Number(await world.insist(['EXISTS', ...keys]));
      await expect.poll(left).toBeLessThanOrEqual(limitBytes / value.length);
      expect(await left()).toBeGreaterThan(0);
    },
    async begin() {
      while (keys.length * value.length < 1.5 * limitBytes) await write();
    },
  };
}

function encryption(world: World): Feature {
  const file = path.join(world.dir, 'keys');
  fs.writeFileSync(file, `k1 ${randomBytes(32).toString('hex')}\n`);
  world.storeOptions.push('--key-file', file);
  return {
    directives: () => ['--disk-encryption', 'yes', '--object-store-key-file', file],
    async check() {
      const logs = world.clusters.flatMap(({ nodes }) => nodes.map(({ dir }) => path.join(dir, 'log')));
      for (const dir of [...logs, path.join(world.dir, 'objects')]) {
        const contents = await until(`the files in ${dir}`, () => {
          const files = [...readFiles(dir, (file) => !file.endsWith('.blank'))];
          return files.length > 0 && files.map(([file, bytes]) => [file, bytes.includes(PLAIN)] as const);
        });
        expect(contents.filter(([, isPlain]) => isPlain)).toEqual([]);
      }
    },
  };
}

/** The second node of each cluster has no tier. On the others every value goes cold before each command. */
function tier(world: World): Feature {
  const key = `${TAG}:cold`;
  // These writes fill extents, which takes the other features' values from memory to the disk.
  const filler = PLAIN.padEnd(50_000, '.');
  const directives = ['--tier-dir', path.join(world.dir, 'tier'), '--tier-memory', '64mb', '--tier-cools-all', 'yes'];
  return {
    directives: (_cluster, node) => (node === 1 ? [] : directives),
    async write() {
      for (let i = 0; i < 4; i++) expect(await world.insist(['SET', key, filler])).toBe('OK');
    },
    async check() {
      expect(await world.insist(['GET', key])).toBe(filler);
      const infos = await Promise.all(world.clusters.map((cluster) => cluster.node(0).info('tier')));
      expect(infos.some((info) => Number(info.get('tier_cold_values')) > 0)).toBe(true);
    },
  };
}

/** Restores both shards, or else the first cluster alone, which is the standby by then. */
function restore(world: World): Feature {
  const idsOf = (): Promise<unknown[]> =>
    Promise.all(
      world.clusters.map(
        async (each) => (JSON.parse(String(await each.node(0).ask('HOLDFAST', 'FOLLOWING'))) as StandbyReport).cluster,
      ),
    );
  let before: unknown[] = [];
  return {
    replacesClusters: true,
    async change() {
      before = await idsOf();
      const first = world.cluster(0).node(0);
      const isSharded = (await first.info('shards')).has('shard_name');
      const backupFile = path.join(world.dir, 'marks.json');
      if (isSharded) await world.run('shards', 'backup', '--out', backupFile, ...world.to(first));
      else await world.run('snapshot', 'create', ...world.to(first));
      await Promise.all(world.clusters.flatMap(({ nodes }) => nodes.map((node) => node.kill9())));
      if (!isSharded) world.clusters.pop();
      for (const [place, { nodes }] of world.clusters.entries()) {
        const shard = `s${place + 1}`;
        const what = isSharded
          ? ['shards', 'restore', backupFile, '--shard', shard]
          : ['restore', '--cluster', String(before[0]), '--at', new Date().toISOString()];
        const made = path.join(world.dir, `restored-${shard}`);
        await world.run(...what, '--dir', made, '--nodes', String(nodes.length), ...world.storeOptions);
        for (const { dir, name } of nodes) {
          fs.rmSync(dir, { recursive: true, maxRetries: 10 });
          fs.renameSync(path.join(made, isSharded ? shard : '', name), dir);
        }
      }
      world.generation++;
      world.victim = 0;
      await world.boot();
    },
    // The other features' checks show that the restored clusters have all that was promised.
    async check() {
      if (world.generation > 0) for (const id of await idsOf()) expect(before).not.toContain(id);
    },
  };
}

/** Repeats `step`, at least once, until `event` is over. */
export async function during(event: Promise<void>, step: () => Promise<void>): Promise<void> {
  let isOver = false;
  const ended = event.finally(() => (isOver = true));
  const stepping = async (): Promise<void> => {
    for (let ms = STEP_MS; !isOver; ms *= 2) await Promise.all([step(), Promise.race([pause(ms), ended])]);
  };
  await Promise.all([ended, stepping()]);
}

/** Features by their names in the table, in the order in which they begin and are checked. */
export const FEATURES = {
  Users: users,
  Standby: standby,
  Shards: shards,
  Witness: witness,
  Changes: feed,
  Replica: replica,
  Import: liveImport,
  ONCE: once,
  Memcached: memcached,
  Search: search,
  Eviction: eviction,
  Encryption: encryption,
  Tier: tier,
  Restore: restore,
} as const satisfies Readonly<Record<string, (world: World) => Feature>>;

export type FeatureName = keyof typeof FEATURES;
