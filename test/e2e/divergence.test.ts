// Members whose data come to differ, by DEBUG RECORD DIFFER: a majority heals the odd one, and without a majority
// nothing is overwritten.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { type Cluster, type ClusterOptions, startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const DIRECTIVES = ['--enable-debug-command', 'yes', '--archive-interval-seconds', '1'];
const WITNESS = ['--member-data', 'no'];

async function clusterWith(store: 'shared' | 'own' | 'none', options: ClusterOptions & { witness?: number } = {}) {
  let dir = '';
  const cluster = await startCluster({
    cold: true,
    directives: DIRECTIVES,
    ownStores: store !== 'none',
    nodeDir: (place, root) => path.join((dir = root), `n${place + 1}`),
    nodeDirectives: (place, port) => [
      ...['--http-port', String(port + HTTP_PORT_OFFSET)],
      ...(place === options.witness ? WITNESS : store === 'shared' ? ['--object-store', path.join(dir, 'store')] : []),
    ],
    ...options,
  });
  fs.mkdirSync(path.join(dir, 'store'));
  await Promise.all(cluster.nodes.map((node) => node.init()));
  for (const node of cluster.nodes) node.start();
  await Promise.all(cluster.nodes.flatMap((node, place) => (place === options.witness ? [] : node.waitReady())));
  return cluster;
}

// These ask again if the node closes the connection, as it does when it drops out, or tries its port at a start.
const field = (node: TestNode, name: string): Promise<string | undefined> =>
  until(`INFO of ${node.name}`, () => node.info()).then((info) => info.get(name));
const shows = (node: TestNode, name: string, value: string): Promise<unknown> =>
  until(`${name}:${value} on ${node.name}`, async () => (await node.info()).get(name) === value);
const send = (node: TestNode, ...args: string[]): Promise<unknown> =>
  until(`a reply of ${node.name}`, async () => ({
    reply: await node.withClient((client) => client.send(...args)),
  })).then(({ reply }) => reply);
const page = (node: TestNode, name: string): Promise<Response> =>
  fetch(`http://127.0.0.1:${node.port + HTTP_PORT_OFFSET}${name}`);

/** Has the leader log a checkpoint, as a snapshotter does, in place of a wait for a minute. */
async function checkpoint(leader: TestNode): Promise<void> {
  const behind = await leader.appliedIndex();
  const report = { name: 'test', state: 'idle', fault: 'it only asks for checkpoints', checkpointBehind: behind };
  await leader.ask('HOLDFAST', 'SNAPSHOTTER', JSON.stringify(report));
}

/** Makes a node lose a key that the others keep, and has the members compare their digests. */
async function spoil(leader: TestNode, node: TestNode, key = 'lost'): Promise<void> {
  await leader.ask('SET', key, 'kept');
  await until('machine version 13', () => leader.ask('DEBUG', 'RECORD', 'DIFFER', node.name, key));
  await checkpoint(leader);
}

async function healed(node: TestNode, times = 1): Promise<void> {
  await until(
    `${node.name} to serve again`,
    () => node.output.split("agree with the other members' again").length > times,
  );
  await node.waitReady();
}

async function leaderAndFollower(cluster: Cluster): Promise<[TestNode, TestNode]> {
  await until('n1 to lead', async () => {
    await send(cluster.node(0), 'HOLDFAST', 'TRANSFER', 'n1');
    return (await field(cluster.node(0), 'raft_state')) === 'leader';
  });
  return [cluster.node(0), cluster.node(1)];
}

/** Makes the leader differ under load. Returns the longest time for which the clients of the others got no write. */
async function spoilLeaderUnderLoad(cluster: Cluster): Promise<{ odd: TestNode; longestMs: number }> {
  const odd = await cluster.leader();
  const others = cluster.nodes.filter((node) => node !== odd);
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(500);
  let longestMs = 0;
  const watching = (async () => {
    while (!odd.output.includes('again: it serves')) {
      load.startStopwatch();
      longestMs = Math.max(longestMs, (await load.flowing(others)).lastMs);
    }
  })();
  await Promise.all([watching, spoil(odd, odd).then(() => healed(odd))]);
  await load.more(500);
  await load.stop();
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
  expect(dump.get('0/lost')).toBe('-1 kept');
  for (const node of others) expect(load.unknownOn(node)).toBe(0);
  return { odd, longestMs };
}

test('a leader that differs hands over, installs a snapshot of the majority, and warns until it is cleared', async () => {
  const cluster = await clusterWith('shared');
  const pids = cluster.nodes.map((node) => node.running.pid);
  await (await cluster.leader()).save();
  const { odd } = await spoilLeaderUnderLoad(cluster);
  expect(cluster.nodes.map((node) => node.alive && node.running.pid)).toEqual(pids);
  expect(odd.output.split('has dropped out')[1]).toMatch(/loading a snapshot.*snapshots\//);
  const saved = fs.readFileSync(path.join(odd.dir, 'diverged/data.rdb'), 'latin1');
  expect([saved.slice(0, 5), saved.includes('w0l0'), saved.includes('kept')]).toEqual(['REDIS', true, false]);
  const verified = await runHoldfast(['snapshot', 'verify', '--all', '--store', path.join(cluster.dir, 'store')]);
  expect(verified.output).toContain('are intact');

  // A replay of its log would make it differ again.
  await odd.kill9();
  fs.mkdirSync(path.join(odd.dir, 'diverged.new'));
  odd.start();
  await odd.waitReady();
  expect(await odd.ask('GET', 'lost')).toBe('kept');
  expect(odd.running.output).not.toContain('has dropped out');
  expect(odd.running.output).toMatch(/are not saved.*the last process ended/);
  for (const node of cluster.nodes) await shows(node, 'raft_members_diverged', odd.name);
  expect(await (await page(odd, '/metrics')).text()).toMatch(/^holdfast_diverged\S* 1$/m);
  expect(await odd.ask('HOLDFAST', 'DIVERGENCE', 'CLEAR')).toBe('OK');
  for (const node of cluster.nodes) await shows(node, 'raft_members_diverged', '');
});

test(
  'clients of the others wait no longer for a leader that differs than for one that dies',
  { tags: ['timed'] },
  async () => {
    const cluster = await clusterWith('shared');
    const { longestMs } = await spoilLeaderUnderLoad(cluster);
    const load = new Load(await cluster.followers());
    load.start();
    await load.more(500);
    await (await cluster.leader()).kill9();
    load.startStopwatch();
    const { lastMs } = await load.flowing(cluster.alive);
    await load.stop();
    console.log(`longest wait: ${Math.round(longestMs)} ms; in a failover: ${Math.round(lastMs)} ms`);
    expect(longestMs).toBeLessThan(lastMs);
  },
);

test('without snapshots a member copies from the majority, and stays out after the second time', async () => {
  const cluster = await clusterWith('none');
  const [leader, odd] = await leaderAndFollower(cluster);
  await spoil(leader, odd);
  await healed(odd);
  expect(await odd.ask('GET', 'lost')).toBe('kept');

  await spoil(leader, odd, 'second');
  await shows(odd, 'raft_dropped_out', '1');
  await odd.kill9();
  odd.start();
  expect(await send(odd, 'GET', 'lost')).toMatchObject({
    code: 'LOADING',
    text: expect.stringMatching(/second time within a day/) as unknown,
  });
  expect((await page(odd, '/voting')).status).toBe(503);
  expect(await send(odd, 'HOLDFAST', 'DIVERGENCE', 'CLEAR')).toMatchObject({
    text: expect.stringMatching(/REJOIN/) as unknown,
  });
  // Clients are sent elsewhere, and one that waits for the end of LOADING loses its connection.
  const replicas = async (): Promise<string> => JSON.stringify(await leader.ask('SENTINEL', 'REPLICAS', 'mymaster'));
  await until('a replica that is down', async () => (await replicas()).includes('s_down'));
  expect(JSON.stringify(await leader.ask('HOLDFAST', 'MEMBERS'))).toContain('dropped-out');
  await odd.withClient((client) => until('the end of the connection', () => client.isClosed));
  // Its vote and its log still count.
  await cluster.node(2).kill9();
  await until('a write with the vote of the member that is out', () => leader.ask('SET', 'later', 1));
  await until('the order to rejoin', () => odd.ask('HOLDFAST', 'DIVERGENCE', 'REJOIN'));
  await healed(odd, 2);
  expect(await odd.ask('MGET', 'second', 'later')).toEqual(['kept', '1']);
});

test('two of three that differ both wait, until the third member decides', async () => {
  const cluster = await clusterWith('own');
  const [odd, sound] = await leaderAndFollower(cluster);
  await odd.ask('SET', 'lost', 'kept');
  await shows(odd, 'machine_version', String(MACHINE_VERSION));
  await cluster.node(2).kill9();
  await spoil(odd, odd);
  for (const node of [odd, sound]) {
    await shows(node, 'raft_dropped_out', '1');
    expect(await send(node, 'GET', 'lost')).toMatchObject({
      code: 'LOADING',
      text: expect.stringMatching(/no majority.*restore-from-survivor/) as unknown,
    });
    expect(await send(node, 'HOLDFAST', 'DIVERGENCE', 'REJOIN')).toMatchObject({ code: 'ERR' });
  }
  cluster.node(2).start();
  await healed(odd);
  await cluster.waitReady();
  expect((await cluster.agree()).dump.get('0/lost')).toBe('-1 kept');
  expect(await field(sound, 'raft_diverged_at')).toBe('0');
  await shows(sound, 'raft_members_outvoted', odd.name);
});

test('beside a witness the leader goes on, publishes no snapshot, and an operator lets the other rejoin', async () => {
  const cluster = await clusterWith('shared', { witness: 2 });
  const [leader, other] = await leaderAndFollower(cluster);
  await spoil(leader, other);
  await shows(other, 'raft_dropped_out', '1');
  expect(await leader.ask('SET', 'later', 1)).toBe('OK');
  await until('a failed SAVE', async () =>
    /while the members' data differ/.test(JSON.stringify(await send(leader, 'SAVE'))),
  );
  expect((await leader.info('persistence')).get('snapshot_index')).toBe('0');
  expect(other.output).not.toContain('loading a snapshot');
  await until('the order to rejoin', () => other.ask('HOLDFAST', 'DIVERGENCE', 'REJOIN'));
  await healed(other);
  expect(await other.ask('MGET', 'lost', 'later')).toEqual(['kept', '1']);
});

test('a member that is added during a dispute decides it, and the leader serves until then', async () => {
  const cluster = await clusterWith('shared', { witness: 2 });
  const [odd, sound] = await leaderAndFollower(cluster);
  await spoil(odd, odd);
  await shows(sound, 'raft_dropped_out', '1');
  const added = await cluster.another('n4', [...DIRECTIVES, '--object-store', path.join(cluster.dir, 'store')]);
  await odd.ask('HOLDFAST', 'ADDNODE', 'n4', `127.0.0.1:${added.peerPort}/${added.port}`);
  await shows(odd, 'raft_learners', '1');
  expect(odd.output).not.toContain('has dropped out');
  await added.init('--join', `127.0.0.1:${odd.port}`);
  added.start();
  await healed(odd);
  for (const node of [odd, sound, added])
    await until(`the key on ${node.name}`, async () => (await node.ask('GET', 'lost')) === 'kept');
});
