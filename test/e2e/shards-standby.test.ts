// Two shards with a standby, on real processes of one node each, through the operator's commands.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { Queue, Worker } from 'bullmq';
import { Cluster as ClusterClient } from 'ioredis';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { startCluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { keyOfShard, SHARD_SECRET, Shards, slotOfKey, startShards } from './lib/shards.ts';
import { addressOf, fieldOf, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';

const KEYS = [keyOfShard(0, 2), keyOfShard(1, 2)] as const;

type Region = readonly [TestNode, TestNode];

const nodesOf = (shards: Shards): Region => [shards.shard(0).node(0), shards.shard(1).node(0)];

/** Returns the exit code and the output. */
async function outcomeOf(...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args, 120_000);
  return `${exit.code} ${output.trim()}`;
}

const hasRoster = (node: TestNode, last: string): Promise<unknown> =>
  until(`${last} on the roster`, async () => String(await node.ask('HOLDFAST', 'SLOTS')).includes(`{"name":"${last}"`));

/** Starts shards without slots, each with the given number of nodes. */
async function startEmpty(sizes: readonly number[]): Promise<Shards> {
  const shards = new Shards();
  onTestFailed(() => console.error(shards.logs()));
  onTestFinished(() => shards.dispose());
  for (const nodes of sizes) await shards.add({ nodes });
  await Promise.all(shards.clusters.map((cluster) => cluster.initAndStart()));
  for (const node of shards.alive) for (const name of ['s1', `s${sizes.length}`]) await hasRoster(node, name);
  return shards;
}

/** `directives` are the primary's. */
async function startRegions(...directives: string[]): Promise<{ east: Region; west: Region; primary: Shards }> {
  const [primary, standby] = await Promise.all([startShards({ nodes: [1, 1], directives }), startEmpty([1, 1])]);
  const [east, west] = [nodesOf(primary), nodesOf(standby)];
  for (const node of east) for (const name of ['s1', 's2']) await hasRoster(node, name);
  for (const [i, node] of east.entries()) await node.ask('SET', KEYS[i]!, 'first');
  // The two members are of different shards.
  await holdfast('standby', addressOf(east[1]), '--to', addressOf(west[0]));
  return { east, west, primary };
}

const valuesIn = (region: Region): Promise<unknown[]> =>
  Promise.all(region.map((node, i) => node.ask('GET', KEYS[i]!)));
const rolesIn = (region: Region): Promise<unknown[]> => Promise.all(region.map((node) => fieldOf(node, 'follow_role')));

test('a switchover that has died between two shards leaves one writer for each, and a second run finishes it', async () => {
  const { east, west } = await startRegions();
  expect(await valuesIn(west)).toEqual(['first', 'first']);
  await expect(west[1].ask('SET', KEYS[1], 'no')).rejects.toThrow(/READONLY/);
  await expect(west[0].ask('GET', KEYS[1])).rejects.toThrow(`MOVED ${slotOfKey(KEYS[1])} ${addressOf(west[1])}`);

  await west[0].ask('HOLDFAST', 'PROMOTE');
  await until('s1 to switch over', async () => (await rolesIn(east))[0] === 'follower');
  expect(await rolesIn(west)).toEqual(['primary', 'follower']);
  await east[1].ask('SET', KEYS[1], 'last');
  expect(await outcomeOf('shards', '--to', addressOf(west[0]))).toMatch(/^1 [^]*s1: primary; s2: standby/);
  // The change must cross to the other region, to the other shard, and back.
  await west[0].ask('ACL', 'SETUSER', 'app', 'on', '>new');
  await until('the user', () => west[1].ask('AUTH', 'app', 'new'));

  expect(await holdfast('promote', '--to', addressOf(west[1]))).toMatch(/shard s2: .*Nothing was lost/);
  expect([await rolesIn(west), await valuesIn(west)]).toEqual([
    ['primary', 'primary'],
    ['first', 'last'],
  ]);
});

test('a failover needs a leader in every shard, prints each moment, and the old primary becomes a standby', async () => {
  const { east, west } = await startRegions();
  await Promise.all([...east, west[1]].map((node) => node.kill9()));
  const force = ['promote', '--force', '--to', addressOf(west[0])];
  expect(await outcomeOf(...force)).toMatch(/^1 waiting: .*\n.*nothing was changed.*add --incomplete[^]*shard s2: /);
  expect(await fieldOf(west[0], 'follow_role')).toBe('follower');
  west[1].start();
  await west[1].waitReady();
  const output = await holdfast(...force);
  for (const name of ['s1', 's2']) expect(output).toMatch(new RegExp(`shard ${name}: .*acknowledged before 2\\d{3}-`));
  for (const [i, node] of west.entries()) await node.ask('APPEND', KEYS[i]!, ' and second');

  for (const node of east) node.start();
  await until('both fences', async () => (await rolesIn(east)).join() === 'fenced,fenced');
  expect(await holdfast('shards', '--to', addressOf(east[0]))).toContain('a failover has replaced them');
  const attach = ['standby', addressOf(west[0]), '--to', addressOf(east[0])];
  expect(await outcomeOf(...attach)).toMatch(/^1 .*nothing was changed[^]*add --flush/);
  await holdfast(...attach, '--flush');
  expect(await valuesIn(east)).toEqual(['first and second', 'first and second']);
  expect(await holdfast(...force)).toMatch(/shard s1: \S+ is a standby of this cluster/);
});

test('a machine of the standby that hangs prevents neither the first copy nor a failover', async () => {
  const [primary, standby] = await Promise.all([startShards({ nodes: [1, 1] }), startEmpty([3, 3])]);
  const [east, west] = [nodesOf(primary), nodesOf(standby)];
  for (const node of east) for (const name of ['s1', 's2']) await hasRoster(node, name);
  for (const [i, node] of east.entries()) await node.ask('SET', KEYS[i]!, 'first');
  for (const shard of standby.clusters) {
    await shard.lead(shard.node(0));
    // Whenever the commands need a new connection to a shard, they begin with its second member.
    const { running } = shard.node(1);
    running.kill('SIGSTOP');
    onTestFinished(() => running.kill('SIGCONT'));
  }
  await holdfast('standby', addressOf(east[0]), '--to', addressOf(west[0]));
  await Promise.all(east.map((node) => node.kill9()));
  await holdfast('promote', '--force', '--to', addressOf(west[0]));
  expect([await rolesIn(west), await valuesIn(west)]).toEqual([
    ['primary', 'primary'],
    ['first', 'first'],
  ]);
});

test('a failover for one lost primary shard loses no write of the other', async () => {
  const { east, west } = await startRegions();
  await east[1].kill9();
  const key = keyOfShard(0, 2, 'counter');
  let acknowledged = 0;
  const count = async (): Promise<void> => {
    for (;;) acknowledged = Number(await east[0].ask('INCR', key));
  };
  const refused = expect(count()).rejects.toThrow(/READONLY/);
  const output = await holdfast('promote', '--force', '--to', addressOf(west[0]));
  await refused;
  expect(output).toMatch(/shard s1: .*Nothing was lost/);
  expect(output).toMatch(/shard s2: .*later writes there may be missing/);
  expect(await west[0].ask('GET', key)).toBe(String(acknowledged));

  east[1].start();
  const roles = (): Promise<string> => outcomeOf('shards', '--to', addressOf(east[0]));
  await until('the fenced shard to be named', async () => /^1 [^]*s1: standby; s2: fenced/.test(await roles()));

  const attach = ['standby', addressOf(west[0]), '--to', addressOf(east[0]), '--flush'];
  const copies = (): Promise<unknown[]> => Promise.all(east.map((node) => fieldOf(node, 'follow_copies')));
  await holdfast(...attach);
  expect(await copies(), 'only the fenced shard is copied').toEqual(['0', '1']);
  await holdfast(...attach);
  expect(await copies(), 'a whole standby is copied anew').toEqual(['1', '2']);
});

test('a failover with --incomplete promotes the shards beside one that is lost', async () => {
  const { east, west } = await startRegions();
  await Promise.all([east[1], west[1]].map((node) => node.kill9()));
  expect(await outcomeOf('promote', '--force', '--incomplete', '--to', addressOf(west[0]))).toMatch(
    /^1 [^]*waiting: shard s2: no connection .* up to 60 s\.\n[^]*only some shards take writes here.*holdfast shards replace or forget/,
  );
  await holdfast('shards', 'forget', 's2', '--force', '--into', 's1', '--to', addressOf(west[0]));
  await until('s1 to take all slots', () => west[0].ask('SET', KEYS[1], 'anew'));
  expect(await west[0].ask('GET', KEYS[0])).toBe('first');
});

test('slots and shards change only while the standby is detached', async () => {
  const { east, west, primary } = await startRegions();
  const slot = String(slotOfKey(KEYS[0]));
  const move = (node: TestNode): Promise<string> =>
    outcomeOf('shards', 'move', '--slots', slot, '--into', 's2', '--to', addressOf(node));
  const advice = /holdfast promote --detach on the standby, make the change, and attach the standby again/;
  for (const [node] of [east, west]) expect(await move(node)).toMatch(advice);
  expect(await outcomeOf('shards', 'drain', 's2', '--to', addressOf(east[0]))).toMatch(advice);
  for (const order of [`MOVESLOTS s2 ${slot}`, 'TAKESLOTS 1', 'REMOVESHARD s2 FORCE'])
    await expect(east[0].ask('HOLDFAST', ...order.split(' '))).rejects.toThrow(advice);
  const third = await primary.add({ nodes: 1 });
  await third.initAndStart();
  await until('the new shard to wait', async () => advice.test(String(await third.node(0).ask('INFO', 'shards'))));
  await third.node(0).kill9();

  expect(await holdfast('promote', '--detach', '--to', addressOf(west[1]))).toContain('no longer counts it');
  expect(await move(east[0])).toMatch(/^0 /);
  await holdfast('standby', addressOf(east[0]), '--to', addressOf(west[0]), '--flush');
  expect([await west[0].ask('DBSIZE'), await west[1].ask('GET', KEYS[0])]).toEqual([0, 'first']);
});

test('rules of the default user that ACL LOAD has removed in one shard are gone from the standby too', async () => {
  const file = path.join(tempDir(), 'users.acl');
  fs.writeFileSync(file, 'user default on nopass ~* &* +@all -echo\n');
  const { east, west } = await startRegions('--aclfile', file);
  for (const node of west) await expect(node.ask('ECHO', 'x')).rejects.toThrow(/NOPERM/);
  fs.writeFileSync(file, 'user app on >secret\n');
  await east[0].ask('ACL', 'LOAD');
  for (const node of west) await until('the default user to be unset', () => node.ask('ECHO', 'x'));
});

test('a shard that is fenced during a move can become a standby', async () => {
  const { east, west } = await startRegions();
  for (const node of west) await node.ask('HOLDFAST', 'PROMOTE', 'FORCE');
  await until('both fences', async () => (await rolesIn(east)).join() === 'fenced,fenced');
  await west[1].kill9();
  await west[0].ask('HOLDFAST', 'MOVESLOTS', 's2', slotOfKey(KEYS[0]));
  await holdfast('promote', '--force', '--to', addressOf(east[0]));
  await until('the fence', async () => (await fieldOf(west[0], 'follow_role')) === 'fenced');
  west[1].start();
  await west[1].waitReady();
  // Until its fence arrives, s2 is a primary that may take part in the move, and then refuses to become a standby.
  await until('the second fence', async () => (await fieldOf(west[1], 'follow_role')) === 'fenced');
  await holdfast('standby', addressOf(east[0]), '--to', addressOf(west[1]), '--flush');
  expect(await valuesIn(west)).toEqual(['first', 'first']);
  expect(String(await west[0].ask('HOLDFAST', 'SLOTS'))).not.toContain('"move"');
});

test('only the same shards in another set can be a standby', async () => {
  const [two, one, plain] = await Promise.all([startEmpty([1, 1]), startEmpty([1]), startCluster({ nodes: 1 })]);
  const [pair, single, noShard] = [nodesOf(two), one.alive[0]!, plain.node(0)];
  for (const [primary, standby, reason] of [
    [pair[0], single, /are s1, s2, and these are s1; a standby needs the same names/],
    [pair[0], pair[1], /belongs to these very shards/],
    [single, noShard, /is shard s1, and this cluster is no shard/],
    [noShard, single, /is no shard, and this cluster is shard s1/],
  ] as const)
    expect(await outcomeOf('standby', addressOf(primary), '--to', addressOf(standby))).toMatch(reason);
  await expect(pair[1].ask('HOLDFAST', 'FOLLOW', addressOf(pair[0]), 'FLUSH')).rejects.toThrow(/these very shards/);

  const other = (await startCluster({ nodes: 1 })).node(0);
  await other.ask('HOLDFAST', 'FOLLOW', addressOf(noShard));
  await other.kill9();
  const asShard = ['--shard', 's1', '--cluster-secret', SHARD_SECRET, '--shard-slots', '0-16383'];
  await other.start(...asShard).says(/it takes no writes: promote it first/);
});

test('BullMQ does every job through a cluster client, over a switchover', async () => {
  const { east, west } = await startRegions();
  // Their slots are 3300 and 15495, one in each shard.
  const names = ['{b}', '{a}'];
  const [added, done] = [new Set<string>(), new Set<string>()];
  const refusals: string[] = [];

  /** Runs queues and workers in one region until `work` has ended. */
  async function inRegion([{ port }]: Region, work: (add: () => Promise<void>) => Promise<unknown>): Promise<void> {
    const connection = new ClusterClient([{ host: '127.0.0.1', port }], {
      redisOptions: { maxRetriesPerRequest: null },
    });
    const queues = names.map((name) => new Queue(name, { connection }));
    const options = { connection, concurrency: 5, lockDuration: 2000, stalledInterval: 500, maxStalledCount: 100 };
    const workers = names.map(
      (name) => new Worker<{ id: string }>(name, ({ data }) => Promise.resolve(void done.add(data.id)), options),
    );
    for (const worker of workers) worker.on('error', ({ message }) => refusals.push(message));
    const addTo = async (queue: Queue): Promise<void> => {
      const id = `${queue.name} ${added.size} ${refusals.length}`;
      await queue.add('job', { id }).then(
        () => added.add(id),
        ({ message }: Error) => refusals.push(message),
      );
    };
    try {
      await work(async () => void (await Promise.all(queues.map(addTo))));
    } finally {
      await Promise.all([...workers.map((worker) => worker.close(true)), ...queues.map((queue) => queue.close())]);
      connection.disconnect();
    }
  }

  await inRegion(east, async (add) => {
    while (done.size < 50) await add();
    let isOver = false;
    const switchover = holdfast('promote', '--to', addressOf(west[0])).finally(() => (isOver = true));
    while (!isOver) await add();
    await switchover;
  });
  await inRegion(west, async (add) => {
    for (let i = 0; i < 25; i++) await add();
    await until('every job', () => [...added].every((id) => done.has(id)));
  });
  expect(added.size).toBeGreaterThanOrEqual(100);
  expect(refusals.filter((message) => !/READONLY|UNBLOCKED|Connection is closed/.test(message))).toEqual([]);
});
