// File systems are frozen under running nodes. A thread that writes to one can't be killed until the thaw.
// Tier: all
import { spawnSync } from 'node:child_process';
import net from 'node:net';
import path from 'node:path';
import { setTimeout as after } from 'node:timers/promises';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { type Cluster, type ClusterOptions, startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';
import { Volume } from './lib/volume.ts';

const LIMIT_SECONDS = 3;
const EXITS = 'a disk call takes longer than disk-hang-seconds-max';

beforeEach((context) => needs(context, 'loop mounts', 'flock'));

const start = ({ directives = [], ...options }: ClusterOptions): Promise<Cluster> =>
  startCluster({ ...options, directives: ['--disk-hang-seconds-max', String(LIMIT_SECONDS), ...directives] });

/** Resolves with undefined if the port refuses the connection. */
const dial = (port: number): Promise<net.Socket | undefined> =>
  new Promise((resolve) => {
    const socket = net.connect(port, '127.0.0.1', () => resolve(socket.resume()));
    socket.on('error', () => resolve(undefined));
    onTestFinished(() => void socket.destroy());
  });

/** Freezes the volume under load. Expects the node to close its sockets before the thaw, and to end with that. */
async function expectExit(node: TestNode, volume: Volume, load: () => unknown = () => undefined): Promise<void> {
  const idle = await Promise.all(Array.from({ length: 100 }, () => dial(node.port)));
  volume.freeze();
  load();
  await until('the connections to be closed', () => idle.every((socket) => socket!.closed));
  expect([await dial(node.port), await dial(node.peerPort)]).toEqual([undefined, undefined]);
  await node.running.says(new RegExp(EXITS));
  expect(node.alive).toBe(true);
  expect(spawnSync('flock', ['-n', node.dir, 'true']).status).toBe(1);
  volume.thaw();
  expect(await node.running.exited).toEqual({ code: null, signal: 'SIGKILL' });
}

test.each([
  { role: 'leader', ioThreads: '1' },
  { role: 'follower', ioThreads: '2' },
])('a frozen $role with io-threads $ioThreads closes its sockets and ends', async ({ role, ioThreads }) => {
  const volume = new Volume();
  const cluster = await start({
    directives: ['--io-threads', ioThreads],
    nodeDir: (place, dir) => path.join(place === 0 ? volume.path : dir, `n${place + 1}`),
  });
  const sick = cluster.node(0);
  await cluster.lead(role === 'leader' ? sick : cluster.node(1));
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(300);
  await expectExit(sick, volume);
  sick.start();
  await sick.waitReady();
  await load.more(300);
  await load.stop();
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
});

test('a node whose engine hangs in its tier ends, and blames no record', async () => {
  const volume = new Volume();
  const cluster = await start({
    directives: ['--object-store', `${volume.path}.store`, '--snapshotter', 'no'],
    nodeDirectives: (place) => (place === 0 ? ['--tier-dir', volume.path, '--tier-memory', '16mb'] : []),
  });
  const sick = cluster.node(0);
  // After a kill, a node notes each record before it applies it.
  await sick.kill9();
  sick.start();
  await sick.waitReady();
  await cluster.lead(cluster.node(1));
  const fill = "for i = 1, 600 do redis.call('SET', 'k' .. i, string.rep('x', 100000)) end";
  let filled: Promise<unknown> | undefined;
  await expectExit(sick, volume, () => (filled = cluster.node(1).ask('EVAL', fill, 0)));
  await filled;
  expect(sick.output).toContain('hangs=engine-thread');
  const run = sick.start();
  await until('the node to apply the script', async () => (await sick.ask('DBSIZE')) === 600);
  expect(run.output).not.toMatch(/record/);
});

test('a node whose write to the tier hangs beside its engine ends too', async () => {
  const volume = new Volume();
  const cluster = await start({
    directives: ['--object-store', `${volume.path}.store`, '--snapshotter', 'no'],
    nodeDirectives: (place) => (place === 0 ? ['--tier-dir', volume.path, '--tier-memory', '16mb'] : []),
  });
  const sick = cluster.node(0);
  const fill = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await cluster.node(1).ask('SET', `k${count}-${i}`, 'x'.repeat(100_000));
  };
  await cluster.lead(cluster.node(1));
  await fill(200);
  await expectExit(sick, volume, () => fill(15));
  expect(sick.output).toContain('hangs=tier-call');
});

test('doctor names a frozen data directory, and exits before the thaw', async () => {
  const volume = new Volume();
  volume.freeze();
  const { exit, output } = await runHoldfast(['doctor', '--dir', volume.path]);
  expect([exit.code, output]).toEqual([1, expect.stringMatching(/^problem +disk speed .* is frozen/)]);
});

test.each([1, 3])('a cluster of %i whose disks all hang waits for the thaw', async (nodes) => {
  const volume = new Volume();
  const cluster = await start({ nodes, nodeDir: (place) => path.join(volume.path, `n${place + 1}`) });
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(300);
  volume.freeze();
  await after(3 * LIMIT_SECONDS * 1000);
  volume.thaw();
  await load.more(300);
  await load.stop();
  expect(cluster.alive).toHaveLength(nodes);
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
});
