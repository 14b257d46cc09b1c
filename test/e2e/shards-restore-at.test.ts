// `holdfast shards restore --at`, on shards of one real node each whose clocks differ.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { Cluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { expectedIn, unpack } from './lib/older-data.ts';
import { ErrorReply } from './lib/resp.ts';
import { keyOfShard, SHARD_SECRET, Shards } from './lib/shards.ts';
import { addressOf } from './lib/standby.ts';
import { until } from './lib/until.ts';

const KEYS = Array.from({ length: 200 }, (_, i) => `key:${i}`);
const AHEAD_MS = 1500;
const LONG = { tags: ['long'] };

const slotsOf = async (node: TestNode): Promise<Record<string, unknown>> =>
  Object(JSON.parse(String(await node.ask('HOLDFAST', 'SLOTS')))) as Record<string, unknown>;

const infoOf = async (node: TestNode, field: string): Promise<string> =>
  new RegExp(`${field}:(\\S*)`).exec(String(await node.ask('INFO', 'everything')))?.[1] ?? '';

/** Shard s1 with all keys, and s2 without slots, whose clock is ahead. */
class World {
  readonly shards = new Shards();
  readonly dir = tempDir();
  readonly store = path.join(this.dir, 'store');
  readonly restored = path.join(this.dir, 'new');

  get source(): TestNode {
    return this.shards.shard(0).node(0);
  }

  get receiver(): TestNode {
    return this.shards.shard(1).node(0);
  }

  constructor() {
    onTestFailed(() => console.error(this.shards.logs()));
    onTestFinished(() => this.shards.dispose());
  }

  static async start(): Promise<World> {
    const world = new World();
    const { dir, shards, store } = world;
    fs.mkdirSync(store);
    const directives = ['--object-store', store, '--archive-interval-seconds', '1'];
    await shards.add({ nodes: 1, directives: ['--shard-slots', '0-16383', ...directives] });
    await shards.add({ nodes: 1, directives });
    const preload = path.join(dir, 'ahead.cjs');
    fs.writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${AHEAD_MS};`);
    world.receiver.env = { ...process.env, NODE_OPTIONS: `--require ${preload}` };
    await Promise.all(shards.clusters.map((cluster) => cluster.initAndStart()));
    await shards.whole();
    await until('the shards to meet', async () => JSON.stringify(await slotsOf(world.source)).includes('"s2"'));
    // Both shards must have their names at the times that are restored, by either clock.
    const metMs = Date.now();
    for (const key of KEYS) await world.source.ask('SET', key, 'old');
    await until("the source's clock to pass the receiver's first entries", () => Date.now() > metMs + AHEAD_MS);
    return world;
  }

  /** Moves half of the slots, and returns a time by the source's clock at which it had given them up. */
  async move(): Promise<string> {
    await this.source.ask('HOLDFAST', 'MOVESLOTS', 's2', '0-8191');
    await until('the move', async () => (await slotsOf(this.source))['owned'] === '8192-16383');
    return new Date().toISOString();
  }

  async untilArchived(...nodes: TestNode[]): Promise<void> {
    for (const node of nodes) {
      const index = Number(await infoOf(node, 'raft_commit_index'));
      await until('the archive', async () => {
        const archived = /"archived-index",(\d+)/.exec(JSON.stringify(await node.ask('HOLDFAST', 'SNAPSHOTS')));
        return Number(archived?.[1]) >= index;
      });
    }
  }

  async end(): Promise<void> {
    await Promise.all([this.source.kill9(), this.receiver.kill9()]);
  }

  /** Returns the exit code and the output. */
  async restore(at: string, ...more: string[]): Promise<string> {
    const place = ['--store', this.store, '--dir', this.restored, '--nodes', '1'];
    const { exit, output } = await runHoldfast(['shards', 'restore', '--at', at, ...place, ...more]);
    return `${exit.code} ${output.trim()}`;
  }

  /** Starts the copies, and returns the value that one of them has for each key. */
  async valuesOfCopies(keys: readonly string[], ...more: string[]): Promise<unknown[]> {
    const copies: TestNode[] = [];
    for (const name of ['s1', 's2']) {
      const seeds = copies.flatMap((node) => ['--shard-seeds', addressOf(node)]);
      const directives = ['--shard', name, '--cluster-secret', SHARD_SECRET, ...seeds, ...more];
      const cluster = await Cluster.make({ nodes: 1, nodeDir: () => path.join(this.restored, name, 'n1'), directives });
      this.shards.clusters.push(cluster);
      await cluster.initAndStart();
      copies.push(cluster.node(0));
    }
    for (const node of copies)
      await until('the slots to open', async () => {
        const { copy, doubt } = await slotsOf(node);
        return (copy ?? doubt) === undefined;
      });
    const answers = await Promise.all(
      copies.map((node) => node.withClient((client) => Promise.all(keys.map((key) => client.send('GET', key))))),
    );
    return keys.flatMap((_, i) => answers.flatMap((each) => (each[i] instanceof ErrorReply ? [] : [each[i]])));
  }
}

const ALL_OLD = KEYS.map(() => 'old');

test('a restore to the time just after a move has every key, although the clocks differ', async () => {
  const world = await World.start();
  const time = await world.move();
  await world.untilArchived(world.source, world.receiver);
  await world.end();
  expect(await world.restore(time, '--dry-run')).toMatch(/^0 [^]*these shards have every slot/);
  expect(fs.existsSync(world.restored)).toBe(false);
  expect(await world.restore(time)).toMatch(/^0 [^]*shard s1: created[^]*shard s2: created/);
  expect(await world.valuesOfCopies(KEYS)).toEqual(ALL_OLD);
});

test('a shard that was down gets the revocations of the others, by each way to restore it', async () => {
  const world = await World.start();
  const { dir, receiver, source, store } = world;
  const listOf = async (node: TestNode): Promise<string> => JSON.stringify(await node.ask('ACL', 'LIST'));
  for (const name of ['gone', 'changed', 'kept']) await source.ask('ACL', 'SETUSER', name, 'on', '>old', '+@all');
  await until('the users', async () => (await listOf(receiver)) === (await listOf(source)));
  const file = path.join(dir, 'backup.json');
  await runHoldfast(['shards', 'backup', '--to', addressOf(source), '--out', file]);
  const cluster = await infoOf(receiver, 'raft_cluster_id');
  await receiver.kill9();
  await source.ask('ACL', 'DELUSER', 'gone');
  await source.ask('ACL', 'SETUSER', 'changed', 'resetpass', '>new');
  await world.untilArchived(source);
  await source.kill9();

  for (const [i, args] of [
    ['shards', 'restore', file, '--shard', 's2'],
    ['restore', '--cluster', cluster, '--at', '-0s'],
  ].entries()) {
    const { output } = await runHoldfast([...args, '--store', store, '--dir', path.join(dir, `other${i}`)]);
    expect(output).toMatch(/"user":"changed".*"restored":"off[^]*"user":"gone".*"restored":"no"/);
  }
  expect(await world.restore('latest')).toMatch(/^0 /);
  const directives = ['--shard', 's2', '--cluster-secret', SHARD_SECRET];
  const copy = await Cluster.make({ nodes: 1, nodeDir: () => path.join(world.restored, 's2', 'n1'), directives });
  world.shards.clusters.push(copy);
  await copy.initAndStart();
  const logins = ['gone', 'changed', 'kept'].map((name) =>
    copy.node(0).withClient((client) => client.send('AUTH', name, 'old')),
  );
  expect((await Promise.all(logins)).map((reply) => reply === 'OK')).toEqual([false, false, true]);
});

test(
  'the archives of an earlier release are refused at such a time, and the time that is named works',
  LONG,
  async () => {
    // The fixture is the store of such a world of 963d9a4f, with the time that `move` has returned.
    const world = new World();
    unpack('version-12/moved-slots', world.dir);
    const { time } = expectedIn(world.dir) as { time: string };
    const refusal = await world.restore(time);
    const earlier = /^1 [^]*the slots 0-8191 would have no shard.*works: --at (\S+)$/.exec(refusal)?.[1];
    expect(earlier, refusal).toBeDefined();
    expect(fs.readdirSync(world.restored)).toEqual([]);
    expect(await world.restore(earlier!)).toMatch(/^0 /);
    expect(await world.valuesOfCopies(KEYS)).toEqual(ALL_OLD);
  },
);

test(
  "with latest, a source stops before a move that the receiver's archive lacks, and an idle shard holds none back",
  LONG,
  async () => {
    const world = await World.start();
    const [beforeMove, afterMove] = [keyOfShard(1, 2, 'before'), keyOfShard(1, 2, 'after')];
    await world.untilArchived(world.receiver);
    const folder = path.join(world.store, `cluster-${await infoOf(world.receiver, 'raft_cluster_id')}`);
    const early = path.join(world.dir, 'early');
    fs.cpSync(folder, early, { recursive: true });
    await world.source.ask('SET', beforeMove, 'kept');
    await world.move();
    await world.source.ask('SET', afterMove, 'lost');
    await world.untilArchived(world.source, world.receiver);
    await world.end();
    expect(await world.restore('latest', '--dry-run')).not.toContain('stops before');

    fs.rmSync(folder, { recursive: true });
    expect(await world.restore('latest')).toMatch(/^1 [^]*nothing was restored: shard s2 is missing/);
    fs.renameSync(early, folder);
    expect(await world.restore('latest')).toMatch(
      /^0 [^]*shard s1 stops before entry \d+: it gave up the slots 0-8191/,
    );
    expect(await world.valuesOfCopies([...KEYS, beforeMove, afterMove])).toEqual([...ALL_OLD, 'kept', null]);
  },
);

test(
  'after a restore of all shards, a time that no archive covers does not mean the end of their predecessors',
  LONG,
  async () => {
    const world = await World.start();
    const coveredTime = new Date().toISOString();
    await until('a later time', () => new Date().toISOString() > coveredTime);
    await world.source.ask('SET', 'later', 1);
    await world.untilArchived(world.source, world.receiver);
    await world.end();
    // The receiver's entries are stamped ahead.
    const downMs = Date.now() + AHEAD_MS;
    await until('the archives to end', () => Date.now() > downMs);
    const line = /^0 [^]*(replaces-cluster \w+ \w+)$/.exec(await world.restore('latest'))![1]!;
    const directives = ['--object-store', world.store, '--archive-interval-seconds', '1', ...`--${line}`.split(' ')];
    await world.valuesOfCopies(KEYS, ...directives);
    await world.untilArchived(...world.shards.alive);
    await Promise.all(world.shards.alive.map((node) => node.kill9()));
    expect(await world.restore(new Date(downMs).toISOString(), '--dry-run')).toMatch(/^1 [^]*nothing was restored/);
    expect(await world.restore(coveredTime, '--dry-run')).toMatch(/^0 [^]* 200 keys/);
  },
);

test('a store with a trial restore lists both sets of shards, and an id chooses one', LONG, async () => {
  const world = await World.start();
  await world.untilArchived(world.source, world.receiver);
  await world.end();
  expect(await world.restore('latest')).toMatch(/^0 /);
  const directives = ['--object-store', world.store, '--archive-interval-seconds', '1', '--cluster-name', 'trial'];
  await world.valuesOfCopies(KEYS, ...directives);
  await world.untilArchived(...world.shards.alive);
  const list = await world.restore('latest', '--dry-run');
  expect(list).toMatch(/^1 [^]*several sets[^]*cluster-name "", last written at 2/);
  const id = /cluster-name "trial", .*shard "s1", restored from \w+: --cluster (\w+)/.exec(list)?.[1];
  expect(await world.restore('latest', '--dry-run', '--cluster', id!)).toMatch(`0 shard s1, cluster ${id} in `);
});

test.each([
  [[], /needs the FILE of a backup, or --at/],
  [['--at', '17'], /takes no log index/],
  [['--at', 'yesterday'], /--at must be a time.*no index, but latest/],
  [['marks.json', '--at', 'latest'], /either the FILE of a backup or --at/],
  [['--at', 'latest', '--shard', 'a'], /restores all shards/],
  [['--at', 'latest'], /has no backup of a shard/],
])('shards restore %j says what is wrong', async (args, error) => {
  const dir = tempDir();
  const { exit, output } = await runHoldfast(['shards', 'restore', ...args, '--store', dir, '--dir', `${dir}/new`]);
  expect([exit.code === 0, output]).toEqual([false, expect.stringMatching(error)]);
});
