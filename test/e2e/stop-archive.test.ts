// A clean stop leaves every acknowledged write in the backup, or says that it could not. Each test restores from the
// object store alone. The archive's interval is an hour, so only the stop can have stored the writes.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFailed, onTestFinished, test, vi } from 'vitest';
import type { startCluster as Embedded } from '../../src/cli/embedded/index.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { type Cluster, type ClusterOptions, startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, MAIN, runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { ConnectionLost, RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const CLEAN = { code: 0, signal: null };
const UNARCHIVED = { code: 3, signal: null };
const LONG = { tags: ['long'] };
const LACKS = /the backup lacks the last writes/;
/** A busy machine must not run out of time. */
const PATIENT = { 'archive-interval-seconds': 3600, 'shutdown-timeout': 40 };
const PATIENT_ARGS = Object.entries(PATIENT).flatMap(([name, value]) => [`--${name}`, String(value)]);

function scratch(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

async function backedUp(options: ClusterOptions): Promise<{ cluster: Cluster; store: string }> {
  const store = path.join(scratch(), 'store');
  const directives = ['--object-store', store, ...PATIENT_ARGS, ...(options.directives ?? [])];
  return { cluster: await startCluster({ ...options, directives }), store };
}

function run(...args: string[]): HoldfastProcess {
  const running = new HoldfastProcess(args);
  onTestFailed(() => console.error(running.output));
  onTestFinished(() => running.kill('SIGKILL'));
  return running;
}

let keysMade = 0;

/** Sets new keys through each port until its connection ends. Resolves once some were acknowledged on all ports. */
async function writeOn(ports: readonly number[]): Promise<{ readonly acknowledged: Promise<string[]> }> {
  const lanes = ports.map((port) => ({ port, keys: [] as string[] }));
  const writing = lanes.map(async ({ port, keys }) => {
    const client = await RespClient.connect(port);
    try {
      for (;;) {
        const key = `<${++keysMade}>`;
        if ((await client.send('SET', key, 'v')) === 'OK') keys.push(key);
      }
    } catch (thrown) {
      if (!(thrown instanceof ConnectionLost)) throw thrown;
    }
    return keys;
  });
  await until('acknowledged writes', () => lanes.every(({ keys }) => keys.length > 20));
  return { acknowledged: Promise.all(writing).then((keys) => keys.flat()) };
}

const portsOf = (nodes: readonly { readonly port: number }[]): number[] => nodes.map(({ port }) => port);

/** Restores the end of the backup, and looks for the keys in the new node's RDB file, which does not compress them. */
async function expectRestored(store: string, keys: readonly string[], note?: string): Promise<void> {
  const dir = path.join(scratch(), 'restored');
  const { exit, output } = await runHoldfast([
    'restore',
    '--store',
    store,
    '--at',
    '-0s',
    '--dir',
    dir,
    '--nodes',
    '1',
  ]);
  expect(exit, output).toEqual(CLEAN);
  const found = new Set(fs.readFileSync(path.join(dir, 'n1/restore/snapshot.rdb'), 'latin1').match(/<\d+>/g));
  expect(keys.filter((key) => found.has(key)).length, note).toBe(keys.length);
}

const snapshotterPid = async (node: TestNode): Promise<number> =>
  Number(/\d+$/.exec(await node.running.says(/snapshotter started.*pid=\d+/))?.[0]);

const untilFollowed = (node: TestNode): Promise<unknown> =>
  until('a snapshotter to work', async () => (await node.info('all')).get('snapshotter_state') === 'following');

async function separateSnapshotter(node: TestNode): Promise<HoldfastProcess> {
  const snapshotter = run('snapshotter', ...node.directives);
  await untilFollowed(node);
  return snapshotter;
}

/** Starts a single node, and stops it under load in each of these ways. */
async function expectArchivedBy(ways: Record<string, (node: TestNode) => Promise<unknown>>): Promise<void> {
  const { cluster, store } = await backedUp({ nodes: 1, directives: ['--snapshot-bytes-per-second', '1mb'] });
  const node = cluster.node(0);
  for (const [way, stop] of Object.entries(ways)) {
    if (!node.alive) node.start();
    await node.waitReady();
    const { acknowledged } = await writeOn([node.port]);
    await stop(node);
    expect(await node.running.exited, way).toEqual(CLEAN);
    await expectRestored(store, await acknowledged, way);
  }
}

test('a single node archives all that it has acknowledged, also if its snapshotter gets the signal too', () =>
  expectArchivedBy({
    'SIGTERM while its snapshotter starts': (node) => node.stop(),
    'SIGINT to both processes': async (node) => {
      process.kill(await snapshotterPid(node), 'SIGINT');
      node.running.kill('SIGINT');
    },
  }));

test('a single node does so at SHUTDOWN, after its snapshotter has died, and during a snapshot', LONG, () =>
  expectArchivedBy({
    SHUTDOWN: (node) => expect(node.ask('SHUTDOWN')).rejects.toThrow(ConnectionLost),
    'after its snapshotter has died': async (node) => {
      process.kill(await snapshotterPid(node), 'SIGKILL');
      await node.stop();
    },
    'during a snapshot': async (node) => {
      await node.ask('SET', 'large', randomBytes(8e6).toString('hex'));
      await until('a snapshot to begin', async () => {
        await node.withClient((client) => client.send('BGSAVE'));
        return (await node.info('all')).get('snapshotter_state') === 'writing';
      });
      await node.stop();
    },
  }),
);

test('three nodes archive all that they have acknowledged, stopped in turn or all at once', async () => {
  // A node that has lost its majority waits that long for its open write.
  const { cluster, store } = await backedUp({ directives: ['--uncertain-after-ms', '500'] });
  const inTurn = await writeOn(portsOf(cluster.nodes));
  for (const node of cluster.nodes) expect(await node.stop()).toEqual(CLEAN);
  await expectRestored(store, await inTurn.acknowledged, 'in turn');

  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  const atOnce = await writeOn(portsOf(cluster.nodes));
  expect(await Promise.all(cluster.nodes.map((node) => node.stop()))).toEqual([CLEAN, CLEAN, CLEAN]);
  await expectRestored(store, await atOnce.acknowledged, 'at once');
});

test('a separate snapshotter archives the last writes at its own stop, and at that of a node', LONG, async () => {
  const { cluster, store } = await backedUp({ nodes: 1, directives: ['--snapshotter', 'no'] });
  const node = cluster.node(0);
  const first = await separateSnapshotter(node);
  await node.ask('SET', '<0>', 'v');
  first.kill('SIGTERM');
  expect(await first.exited).toEqual(CLEAN);
  await expectRestored(store, ['<0>'], 'its own stop');

  // The node closes its clients' connections after the delay, but not the snapshotter's.
  const second = await separateSnapshotter(node);
  await node.ask('CONFIG', 'SET', 'shutdown-delay', 1);
  const alone = await writeOn([node.port]);
  expect(await node.stop()).toEqual(CLEAN);
  await expectRestored(store, await alone.acknowledged, "the node's stop");

  node.start();
  await untilFollowed(node);
  const together = await writeOn([node.port]);
  const stopped = node.stop();
  await node.running.says(/stopping/);
  second.kill('SIGTERM');
  expect(await Promise.all([stopped, second.exited])).toEqual([CLEAN, CLEAN]);
  await expectRestored(store, await together.acknowledged, 'both stops');
});

test('with a store that fails, the stop says what the backup lacks, and the next one archives that', LONG, async () => {
  const { cluster, store } = await backedUp({ nodes: 1, directives: ['--shutdown-timeout', '1'] });
  const node = cluster.node(0);
  await untilFollowed(node);
  fs.renameSync(store, `${store}.away`);
  await node.ask('SET', '<0>', 'v');
  expect(await node.stop()).toEqual(UNARCHIVED);
  expect(node.running.output).toMatch(/the backup lacks the last writes.* archivedIndex=0 writtenIndex=\d+ reason=/);

  fs.renameSync(`${store}.away`, store);
  node.start('--shutdown-timeout', '40');
  await node.waitReady();
  expect(await node.stop()).toEqual(CLEAN);
  await expectRestored(store, ['<0>']);
});

test(
  'with a store that never answers, a node and a separate snapshotter end in time, and exit with 3',
  LONG,
  async () => {
    const silent = net.createServer((socket) => socket.on('error', () => socket.destroy()).resume());
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void silent.close());
    const credentials = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key', AWS_EC2_METADATA_DISABLED: 'true' };
    for (const [name, value] of Object.entries(credentials)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const url = `s3://bucket?region=us-east-1&path-style=yes&endpoint=http://127.0.0.1:${(silent.address() as net.AddressInfo).port}`;
    const node = (
      await startCluster({ nodes: 1, directives: ['--object-store', url, '--shutdown-timeout', '5'] })
    ).node(0);
    await node.ask('SET', '<0>', 'v');
    const snapshotter = run('snapshotter', ...node.directives);
    await snapshotter.says(/snapshotter started/);
    for (const stopped of [snapshotter, node.running]) {
      stopped.kill('SIGTERM');
      expect(await stopped.exited).toEqual(UNARCHIVED);
      expect(stopped.output).toMatch(LACKS);
    }
  },
);

test('a node that is stopped before it has served says that the backup may lack writes', LONG, async () => {
  const { cluster } = await backedUp({ nodes: 3 });
  await (await cluster.leader()).ask('SET', 'unarchived', 1);
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  const alone = cluster.node(0).start('--election-timeout-ms', '4000');
  await alone.says(/engine: /);
  alone.kill('SIGTERM');
  await alone.exited;
  expect(alone.output).toMatch(/the backup (may lack|lacks) the last writes/);
});

test('holdfast local archives the writes of all its nodes at Ctrl-C', LONG, async () => {
  const [dir, port] = [scratch(), await freePorts(3)];
  const local = run('local', '--port', String(port), '--dir', dir, ...PATIENT_ARGS, '--uncertain-after-ms', '500');
  await local.says(/ready\./);
  const { acknowledged } = await writeOn([port, port + 1, port + 2]);
  local.kill('SIGINT');
  expect(await local.exited).toEqual(CLEAN);
  expect(local.output).not.toMatch(/WARN snapshotter/);
  await expectRestored(path.join(dir, 'objects'), await acknowledged);
});

test(
  'startCluster archives into the object-store that it is given, and its close rejects if it cannot',
  LONG,
  async () => {
    const entry = pathToFileURL(path.join(path.dirname(MAIN), '../embedded/index.js')).href;
    const embedded = (await import(entry)) as { startCluster: typeof Embedded };
    const store = path.join(scratch(), 'store');
    const cluster = await embedded.startCluster({ directives: { ...PATIENT, 'object-store': store } });
    onTestFinished(() => cluster.close());
    const { acknowledged } = await writeOn([cluster.port]);
    await cluster.close();
    await expectRestored(store, await acknowledged);

    const failing = await embedded.startCluster({ directives: { 'object-store': store, 'shutdown-timeout': 1 } });
    const writes = await writeOn([failing.port]);
    fs.renameSync(store, `${store}.away`);
    await expect(failing.close()).rejects.toThrow(LACKS);
    await writes.acknowledged;
    expect(fs.existsSync(failing.directory)).toBe(false);
  },
);
