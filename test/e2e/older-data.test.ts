// What earlier commits wrote is read by this one: from a node's disk, and from an object store. The data of one more
// are made, and kept with the others, by MAKE_OLDER_DATA=COMMIT npx vitest run test/e2e/older-data.test.ts
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { dumpOf, startCluster, type Cluster } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { PREVIOUS_RELEASE_COMMIT } from './lib/older-build.ts';
import {
  expectedIn,
  JOBS,
  keptData,
  makeKeptPops,
  makeOlderData,
  MIDDLE_KEY,
  middleDump,
  REDIS_8_SUFFIX,
  settingsOf,
  unpack,
  unpackOlderData,
  type OlderData,
} from './lib/older-data.ts';
import { until } from './lib/until.ts';
import { HOLD, untilVersion } from './lib/upgrades.ts';

const DIRECTIVES = ['--enable-debug-command', 'yes', '--snapshot-retention', '0'];
const LONG = { tags: ['long'] };
/** Fixtures that CI opens: the oldest, and the newest. */
const IN_CI = ['f45cf4e8', PREVIOUS_RELEASE_COMMIT + REDIS_8_SUFFIX];

const made = process.env['MAKE_OLDER_DATA'];
const madeNames = made === undefined ? [] : [made, made + REDIS_8_SUFFIX];
for (const name of madeNames) test(`the data of ${name} are made`, () => makeOlderData(name));
if (made !== undefined) test(`the kept pops of ${made} are made`, () => makeKeptPops(made));

const keptPops = fs
  .readdirSync(path.join(import.meta.dirname, 'fixtures/kept-pops'))
  .map((file) => path.basename(file, '.tar.gz'));

const storeOf = ({ dir }: Cluster): string => path.join(dir, 'objects');
const coldNode = (): Promise<Cluster> => startCluster({ nodes: 1, cold: true, directives: DIRECTIVES });

/** Returns a cluster of one node whose directory is still to be restored. */
const nodeToRestore = (): Promise<Cluster> =>
  startCluster({ nodes: 1, cold: true, directives: DIRECTIVES, nodeDir: (_, dir) => path.join(dir, 'restored/n1') });

async function restoreAndStart(cluster: Cluster, index: number): Promise<void> {
  const place = ['--store', storeOf(cluster), '--dir', path.join(cluster.dir, 'restored'), '--nodes', '1'];
  const { output } = await runHoldfast(['restore', '--at', String(index), ...place]);
  expect(output).toContain(`restored to entry ${index}`);
  await cluster.initAndStart();
}

async function demandSettings(node: TestNode, name: string): Promise<void> {
  for (const pair of Object.entries(settingsOf(name))) expect(await node.ask('CONFIG', 'GET', pair[0])).toEqual(pair);
}

/** Checks every key with its value and deadline, the digest, and the settings. */
async function demandAll(node: TestNode, name: string, { dump, digest }: OlderData): Promise<void> {
  expect(Object.fromEntries(await dumpOf(node))).toEqual(dump);
  expect(await node.ask('DEBUG', 'DIGEST')).toBe(digest);
  await demandSettings(node, name);
}

for (const name of new Set([...keptData(), ...madeNames])) {
  const tier = IN_CI.includes(name) ? {} : LONG;

  test(`a node goes on with the data of ${name}, at the floor in spite of the hold`, tier, async () => {
    const cluster = await coldNode();
    const expected = unpackOlderData(name, cluster.dir);
    const node = cluster.node(0);
    node.env = HOLD;
    node.start('--object-store', storeOf(cluster));
    await node.waitReady();
    expect((await node.info()).get('machine_version')).toBe(String(MACHINE_VERSION_FLOOR));
    await demandAll(node, name, expected);
    await node.save();
    const { output } = await runHoldfast(['snapshot', 'verify', '--all', '--store', storeOf(cluster)]);
    expect(output).toContain('are intact');
  });

  test(`a cluster is restored from the object store of ${name}`, tier, async () => {
    const cluster = await nodeToRestore();
    const expected = unpackOlderData(name, cluster.dir);
    await restoreAndStart(cluster, expected.index);
    await untilVersion(cluster.nodes, MACHINE_VERSION);
    await demandAll(cluster.node(0), name, expected);
  });

  test(`the archive of ${name} restores to a middle moment`, tier, async () => {
    const cluster = await nodeToRestore();
    unpack(name, cluster.dir);
    const { output } = await runHoldfast(['log', 'query', '--key', MIDDLE_KEY, '--store', storeOf(cluster)]);
    const index = /Z +(\d+) .*INCRBY/.exec(output)?.[1];
    expect(index, output).toBeDefined();
    await restoreAndStart(cluster, Number(index));
    expect(Object.fromEntries(await dumpOf(cluster.node(0)))).toMatchObject(middleDump());
    await demandSettings(cluster.node(0), name);
  });
}

async function demandJobsBack(node: TestNode): Promise<void> {
  await until('the kept pops to return', async () => (await node.info('stats')).get('kept_elements_returned') === '2');
  expect(await node.ask('LRANGE', 'queue:list', 0, -1)).toEqual(JOBS);
  expect(await node.ask('ZRANGE', 'queue:zset', 0, -1, 'WITHSCORES')).toEqual([JOBS[0], '1', JOBS[1], '2']);
}

for (const commit of new Set([...keptPops, ...(made === undefined ? [] : [made])])) {
  test(`a node returns the pops that ${commit} has kept`, async () => {
    const cluster = await coldNode();
    unpack(`kept-pops/${commit}`, cluster.dir);
    cluster.node(0).start('--object-store', storeOf(cluster));
    await demandJobsBack(cluster.node(0));
  });

  test(`a restored cluster returns the pops that ${commit} has kept`, LONG, async () => {
    const cluster = await nodeToRestore();
    unpack(`kept-pops/${commit}`, cluster.dir);
    await restoreAndStart(cluster, (expectedIn(cluster.dir) as { index: number }).index);
    await demandJobsBack(cluster.node(0));
  });
}

// Three nodes of 963d9a4f were killed after three runs of RPUSH. The run "all" is on every node. The run "two" was
// acknowledged while n3 was down. The run "one" is only in the log of n1, the leader, and was never committed.
const runOf = (name: string): string[] => Array.from({ length: 20 }, (_, i) => `${name} ${i}`);
const ACKNOWLEDGED = [...runOf('all'), ...runOf('two')];
const WITH_TAIL = [...ACKNOWLEDGED, ...runOf('one')];

for (const { title, first, outcomes, tier } of [
  { title: 'all at once', first: [0, 1, 2], outcomes: [ACKNOWLEDGED, WITH_TAIL], tier: {} },
  { title: 'and commit it if its node must lead', first: [0, 2], outcomes: [WITH_TAIL], tier: LONG },
  { title: 'and drop it if its node comes last', first: [1, 2], outcomes: [ACKNOWLEDGED], tier: LONG },
])
  test(`three nodes start cold on data of version 12 with an uncommitted tail, ${title}`, tier, async () => {
    const cluster = await startCluster({ cold: true });
    unpack('version-12/uncommitted-tail', cluster.dir);
    for (const node of cluster.nodes) node.env = HOLD;
    for (const place of first) cluster.node(place).start();
    await cluster.waitReady();
    const writes = (await cluster.node(2).ask('LRANGE', 'writes', 0, -1)) as string[];
    expect(outcomes).toContainEqual(writes);
    await until('a write', () => cluster.node(2).ask('SET', 'after', 'all'));

    for (const node of cluster.nodes) if (!node.alive) node.start();
    await cluster.waitReady();
    const { dump } = await cluster.agree();
    expect(Object.fromEntries(dump)).toEqual({ '0/writes': `-1 ${JSON.stringify(writes)}`, '0/after': '-1 all' });
    for (const node of cluster.nodes) {
      expect((await node.info()).get('machine_version')).toBe(String(MACHINE_VERSION_FLOOR));
      await demandSettings(node, '963d9a4f');
    }
  });
