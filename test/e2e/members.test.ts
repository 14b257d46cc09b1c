// Members that come and go in real processes, under write load: nothing acknowledged may be missing.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster, tempDir, type Cluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const addressOf = (node: TestNode): string => `127.0.0.1:${node.peerPort}/${node.port}`;

/** Runs `holdfast …` to its end, which must be a good one. */
async function holdfast(...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args);
  expect(exit.code, output).toBe(0);
  return output;
}

/** name → role, as this node knows it. */
async function roles(node: TestNode): Promise<Record<string, string>> {
  const output = await holdfast('members', '--to', `127.0.0.1:${node.port}`);
  const rows = output
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => line.split(/\s+/));
  return Object.fromEntries(rows.map(([name = '', role = '']): [string, string] => [name, role]));
}

/** Returns what this node says of a member in HOLDFAST MEMBERS. */
async function memberField(node: TestNode, name: string, field: string): Promise<unknown> {
  const members = (await node.ask('HOLDFAST', 'MEMBERS')) as readonly unknown[][];
  const fields = members.find((one) => one[one.indexOf('name') + 1] === name);
  return fields?.[fields.indexOf(field) + 1];
}

async function addAndStart(cluster: Cluster, node: TestNode): Promise<void> {
  const through = cluster.alive[0]!;
  await holdfast('addnode', node.name, addressOf(node), '--to', `127.0.0.1:${through.port}`);
  await node.init('--join', `127.0.0.1:${through.port}`);
  node.start();
  await node.waitReady();
}

async function votes(through: TestNode, name: string): Promise<void> {
  await until(`${name} to vote`, async () => (await memberField(through, name, 'role')) === 'voter');
}

async function stopsRemoved(node: TestNode): Promise<void> {
  await until(`${node.name} to stop`, () => !node.alive);
  expect(node.output).toMatch(/this node was removed from the cluster and is stopping/);
  expect(node.process?.exit?.code).toBe(0);
}

test('a fourth node comes, starts from a snapshot, votes; a follower and then the leader go', async () => {
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const directives = [
    '--object-store',
    store,
    '--snapshot-log-bytes',
    '1mb',
    '--snapshot-interval',
    '3600',
    '--archive-interval-seconds',
    '1',
    '--log-keep-bytes',
    '0',
    '--log-keep-bytes-max',
    '0',
  ];
  const cluster = await startCluster({
    directives,
    nodeDirectives: (place) => ['--snapshotter', place === 0 ? 'yes' : 'no'],
  });
  const load = new Load([...cluster.nodes], { valueBytes: 200 });
  load.start();
  await load.till('every node to have compacted its log', () =>
    cluster.nodes.every((node) => /the log was compacted/.test(node.output)),
  );

  const fourth = await cluster.another('n4', [...directives, '--snapshotter', 'no']);
  await addAndStart(cluster, fourth);
  expect(fourth.output).toMatch(/the snapshot is installed/);
  await votes(cluster.node(1), 'n4');
  await load.more(500);

  // A follower that is not the one with the snapshotter.
  await cluster.lead(cluster.node(2));
  const gone = cluster.node(1);
  await holdfast('removenode', 'n2', '--to', `127.0.0.1:${cluster.node(0).port}`);
  await stopsRemoved(gone);
  await load.more(500);

  // The leader itself. The others vote in the new member, among others.
  const leader = cluster.node(2);
  await holdfast('removenode', 'n3', '--to', `127.0.0.1:${leader.port}`);
  await stopsRemoved(leader);
  load.startStopwatch();
  await load.flowing(cluster.alive);
  await fourth.waitReady();
  expect(await roles(fourth)).toEqual({ n1: 'voter', n4: 'voter' });

  // One that was removed and is started again is turned away, and stops again.
  gone.start();
  await stopsRemoved(gone);

  await load.more(500);
  await load.stop();
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
});

test('a cluster in which a member was replaced is restored as one cluster, on the machines of today', async () => {
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const directives = ['--object-store', store, '--archive-interval-seconds', '1'];
  const cluster = await startCluster({
    directives,
    nodeDirectives: (place) => ['--snapshotter', place === 0 ? 'yes' : 'no'],
  });
  const [first, second, third] = cluster.nodes as [TestNode, TestNode, TestNode];
  const fourth = await cluster.another('n4', [...directives, '--snapshotter', 'no']);
  await addAndStart(cluster, fourth);
  await votes(first, 'n4');
  await holdfast('removenode', 'n2', '--to', `127.0.0.1:${first.port}`);
  await stopsRemoved(second);
  await first.ask('SET', 'key', 'value');
  await until('a snapshot', async () => (await first.ask('SAVE')) === 'OK', { everyMs: 100 });
  const members = [first, third, fourth];
  await Promise.all(members.map((node) => node.stop()));

  const root = path.join(cluster.dir, 'restored');
  expect(
    await holdfast('restore', '--store', store, '--at', new Date().toISOString(), '--dir', root, '--nodes', '3'),
  ).toContain('its members are n1=');
  for (const node of members) {
    fs.rmSync(node.dir, { recursive: true });
    fs.renameSync(path.join(root, node.name), node.dir);
  }
  // Their configurations are what they were: n1 and n3 name n2, and n4 names nobody.
  await expect(first.init()).rejects.toThrow(/names n1, n2, n3, but .* was restored for n1, n3, n4/);
  for (const node of members) {
    await node.init('--peers', '');
    node.start('--peers', '');
  }
  await Promise.all(members.map((node) => node.waitReady()));
  await first.ask('SET', 'key', 'new');
  expect(await Promise.all(members.map((node) => node.ask('GET', 'key')))).toEqual(['new', 'new', 'new']);
  for (const node of members) expect(await roles(node)).toEqual({ n1: 'voter', n3: 'voter', n4: 'voter' });
});

test('a cluster of one grows to three, and survives its first node', async () => {
  const cluster = await startCluster({ nodes: 1 });
  const [first] = cluster.nodes as [TestNode];
  await first.ask('SET', 'early', 'value');
  const others = [await cluster.another('n2'), await cluster.another('n3')];
  for (const node of others) {
    await addAndStart(cluster, node);
    await votes(first, node.name);
  }
  // All from their logs.
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  // One loses its disk: which id is its own, a member knows.
  const last = others[1]!;
  await last.kill9();
  await cluster.lead(first);
  removeWhole(last.dir);
  const { exit, output } = await runHoldfast(['init', ...last.directives, '--join', `127.0.0.1:${first.port}`]);
  expect([exit.code, output]).toEqual([
    1,
    expect.stringMatching(/n3 is known with data directory .* add --rejoin yes/),
  ]);
  await last.init('--join', `127.0.0.1:${first.port}`, '--rejoin', 'yes');
  last.start();
  await until('n3 to be a member again', () => /this node is a full member again/.test(last.output));
  await last.waitReady();
  await first.kill9();
  await Promise.all(others.map((node) => node.waitReady()));
  expect(await others[1]!.ask('GET', 'early')).toBe('value');
  expect(await roles(others[0]!)).toEqual({ n1: 'voter', n2: 'voter', n3: 'voter' });
});

test('members that lost their disks and asked another member who they are stand for election, though no member ever came or went', async () => {
  const cluster = await startCluster();
  const [first, ...others] = cluster.nodes as [TestNode, ...TestNode[]];
  for (const node of others) {
    await node.kill9();
    fs.rmSync(node.dir, { recursive: true });
    await first.waitReady();
    await node.init('--join', `127.0.0.1:${first.port}`, '--rejoin', 'yes');
    node.start();
    await until(`${node.name} to be a member again`, () => /this node is a full member again/.test(node.output));
    await node.waitReady();
  }
  await first.kill9();
  await Promise.all(others.map((node) => node.waitReady()));
  expect(await others[0]!.ask('SET', 'key', 'value')).toBe('OK');
});

test('a snapshotter goes on with members that came later, when all that its configuration names are gone', async () => {
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const directives = [
    '--object-store',
    store,
    '--snapshotter',
    'no',
    '--log-keep-bytes',
    '0',
    '--log-keep-bytes-max',
    '0',
  ];
  const cluster = await startCluster({ nodes: 1, directives });
  const [first] = cluster.nodes as [TestNode];
  const snapshotter = new HoldfastProcess(['snapshotter', ...first.directives]);
  onTestFinished(() => snapshotter.kill('SIGKILL'));
  const saves = async (node: TestNode, value: string): Promise<void> => {
    await node.ask('SET', 'key', value);
    await until(`SAVE at ${node.name}`, async () => (await node.ask('SAVE')) === 'OK', { everyMs: 100 });
  };
  await saves(first, '1');
  const others = [await cluster.another('n2', directives), await cluster.another('n3', directives)];
  for (const node of others) {
    await addAndStart(cluster, node);
    await votes(first, node.name);
  }
  // They hear from it too, and whichever leads gives it its checkpoints.
  await cluster.lead(others[0]!);
  for (const node of cluster.nodes) await saves(node, node.name);
  await holdfast('removenode', 'n1', '--to', `127.0.0.1:${others[0]!.port}`);
  await stopsRemoved(first);
  for (const node of others) await saves(node, `${node.name} again`);
  expect(snapshotter.output).toMatch(/read the members from the log members="?n2 n3/);
  expect(snapshotter.output).toMatch(/tailing the log of this member member=n[23]/);
  snapshotter.kill('SIGTERM');
  await snapshotter.exited;
});

test('an invalid request is refused, with the reason', async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const refusal = async (...args: string[]): Promise<string> =>
    String(await leader.ask(...args).catch((thrown: unknown) => thrown));
  const [follower] = await cluster.followers();
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n2', '127.0.0.1:19999')).toMatch(/n2 is a member already/);
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n4', 'nonsense')).toMatch(/no address of a node/);
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n4', addressOf(follower!))).toMatch(/is the address of/);
  expect(await refusal('HOLDFAST', 'REMOVENODE', 'n9')).toMatch(/no member is named 'n9'/);
  expect(String(await follower!.ask('HOLDFAST', 'REMOVENODE', 'n1').catch((thrown: unknown) => thrown))).toMatch(
    /this node is not the leader: ask n\d at/,
  );
  const fourth = await cluster.another('n4');
  const { exit, output } = await runHoldfast(['init', ...fourth.directives, '--join', `127.0.0.1:${leader.port}`]);
  expect(exit.code).toBe(1);
  expect(output).toMatch(/has no member n4.*add it first/);
  // While its replacement learns, the removal of a voter would leave two, of which neither may fail.
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n4', addressOf(fourth))).toBe('OK');
  expect(await refusal('HOLDFAST', 'REMOVENODE', follower!.name)).toMatch(/would tolerate one failure less/);
  expect(await refusal('HOLDFAST', 'REMOVENODE', 'n4')).toBe('OK');
  // Without one of the others the rest would be no majority.
  await follower!.kill9();
  // Asked before it has noticed, the leader would begin, and do it.
  await until('the leader to notice', async () => Number(await memberField(leader, follower!.name, 'connected')) === 0);
  expect(await refusal('HOLDFAST', 'REMOVENODE', leader.name)).toMatch(/there would be no majority/);
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n4', addressOf(fourth))).toBe('OK');
  expect(await refusal('HOLDFAST', 'ADDNODE', 'n5', '127.0.0.1:19998')).toMatch(/n4 is still a learner/);
  expect(await refusal('HOLDFAST', 'REMOVENODE', 'n4')).toBe('OK');
  expect(Object.keys(await roles(leader)).sort()).toEqual(['n1', 'n2', 'n3']);
});
