// The leader becomes sick while libraries with default settings write to it (test/programs/sick). All of them must
// write again while the trouble lasts, although the sick node is the first in their lists.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { REDIS_PY_7, whyMissing } from '../../scripts/newer-servers.mjs';
import { FaultControls } from '../../src/cli/chaos/fault-controls.ts';
import { Network } from '../../src/cli/chaos/network.ts';
import { type Cluster, startCluster } from '../e2e/lib/cluster.ts';
import { MAIN, type TestNode } from '../e2e/lib/node-process.ts';
import { freePorts } from '../e2e/lib/ports.ts';
import { findPython } from '../e2e/lib/redis-py.ts';
import { until } from '../e2e/lib/until.ts';
import { Volume } from '../e2e/lib/volume.ts';
import { needs } from '../lib/needs.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { PROGRAMS } from './lib/programs.ts';

const CLIENTS = 10;
/** The four Node.js libraries have thousands of modules to load. */
const START_MS_MAX = 180_000;
const GAP_MS_MAX = 10_000;
/** A node whose engine is stuck cannot close a connection. It ends itself after 30 s. */
const STUCK_GAP_MS_MAX = 40_000;
/**
 * Time for which redis-py retries a Sentinel whose port is closed, before it asks the next: up to 2, 4 and 8 s. It waits
 * as long for a Redis Sentinel that has died, and a node that has exited cannot shorten it.
 */
const DEAD_SENTINEL_MS_MAX = 14_000;
const REDIS_PY_SENTINEL = 'redis-py 7 Sentinel';
/** Time for which the clients must go on writing after their limit, so that a return to the sick node shows. */
const AFTER_MS = 2000;
const PRELOAD = pathToFileURL(path.join(path.dirname(MAIN), 'sick-disk.js')).href;

beforeEach((context) => {
  needs(context, 'procfs');
  const missing = whyMissing(REDIS_PY_7) ?? (findPython() === undefined ? 'no Python was found' : undefined);
  if (missing !== undefined) context.skip(missing);
  if (!fs.existsSync(path.join(PROGRAMS, 'node_modules')))
    context.skip('the libraries are not installed: npm run test:ecosystem does it, or npm ci in test/programs');
});

interface Outcome {
  readonly client: string;
  readonly atMs: number;
  readonly error?: string;
}

interface Scene {
  readonly cluster: Cluster;
  /** First node, which will lead when it becomes sick. */
  readonly sick: TestNode;
  readonly disks: FaultControls;
  readonly network: Network;
  readonly sentinelPorts: readonly number[];
}

async function start({ volume, hasTier = false }: { volume?: Volume; hasTier?: boolean } = {}): Promise<Scene> {
  const network = new Network();
  onTestFinished(() => network.close());
  const firstSentinel = await freePorts(3);
  const tier = tempDir();
  let proxies = 0;
  const cluster = await startCluster({
    cold: true,
    directives: ['--cluster-enabled', 'yes', ...(hasTier ? ['--object-store', tempDir(), '--snapshotter', 'no'] : [])],
    nodeDirectives: (place) => [
      ...['--sentinel-port', String(firstSentinel + place)],
      ...(hasTier ? ['--tier-dir', path.join(tier, String(place)), '--tier-memory', '16mb'] : []),
    ],
    nodeDir: (place, dir) => path.join(place === 0 ? (volume?.path ?? dir) : dir, `n${place + 1}`),
    between: (peerPort) => network.lead(proxies++, peerPort),
  });
  for (const place of cluster.nodes.keys()) network.identify(place, place + 1);
  const sick = cluster.node(0);
  const disks = new FaultControls(sick.dir, path.join(cluster.dir, 'unused.log'), { tier, store: undefined });
  onTestFinished(() => disks.close());
  // The path in the NODE_OPTIONS of FaultControls is right only when that class runs from a build.
  sick.runtime = ['--import', PRELOAD];
  sick.env = { ...disks.prepared(process.env), NODE_OPTIONS: '' };
  await cluster.initAndStart();
  return { cluster, sick, disks, network, sentinelPorts: cluster.nodes.map((_, place) => firstSentinel + place) };
}

interface Clients {
  /** Outcomes of each client's writes. The lists go on growing. */
  readonly outcomes: ReadonlyMap<string, readonly Outcome[]>;
  readonly stop: () => void;
}

async function startClients({ cluster, sentinelPorts }: Scene): Promise<Clients> {
  const env = {
    ...process.env,
    PORTS: cluster.nodes.map(({ port }) => port).join(),
    SENTINEL_PORTS: sentinelPorts.join(),
    PYTHONPATH: REDIS_PY_7.prefix,
  };
  const outcomes = new Map<string, Outcome[]>();
  const children: ChildProcess[] = [];
  const stop = (): void => children.forEach((child) => child.kill('SIGKILL'));
  onTestFinished(stop);
  for (const [interpreter, file] of [
    [process.execPath, 'node-clients.mjs'],
    [findPython()!, 'redis_py.py'],
  ] as const) {
    const child = spawn(interpreter, [path.join(PROGRAMS, 'sick', file)], { env, stdio: ['pipe', 'pipe', 'inherit'] });
    children.push(child);
    createInterface({ input: child.stdout }).on('line', (line) => {
      const outcome = JSON.parse(line) as Outcome;
      if (!outcomes.has(outcome.client)) outcomes.set(outcome.client, []);
      outcomes.get(outcome.client)!.push(outcome);
    });
  }
  const writes = (all: readonly Outcome[]): boolean => all.filter(({ error }) => error === undefined).length >= 3;
  await until('all clients to write', () => [...outcomes.values()].filter(writes).length === CLIENTS, {
    timeoutMs: START_MS_MAX,
  });
  return { outcomes, stop };
}

/** Starts again after an election, which a busy machine can cause: some clients would stay with the wrong node. */
async function clientsOfLeader(scene: Scene): Promise<Clients> {
  const term = async (): Promise<unknown> => (await scene.sick.info()).get('raft_term');
  for (;;) {
    await scene.cluster.lead(scene.sick);
    const before = await term();
    const clients = await startClients(scene);
    if ((await scene.cluster.leader()) === scene.sick && (await term()) === before) return clients;
    clients.stop();
  }
}

/** Expects that no client goes longer than `gapMsMax` without a successful write, from the strike on. */
async function expectWrites(
  scene: Scene,
  strike: () => void,
  { gapMsMax = GAP_MS_MAX, mayLead = false } = {},
): Promise<void> {
  const { outcomes } = await clientsOfLeader(scene);
  const limitOf = (client: string): number =>
    gapMsMax + (gapMsMax === STUCK_GAP_MS_MAX && client === REDIS_PY_SENTINEL ? DEAD_SENTINEL_MS_MAX : 0);
  const writes = (client: string): number[] =>
    outcomes.get(client)!.flatMap(({ atMs, error }) => (error === undefined ? atMs : []));
  const clients = [...outcomes.keys()].sort();
  const fromMs = Date.now();
  strike();
  const isDecided = (client: string): boolean =>
    writes(client).at(-1)! > fromMs + gapMsMax + AFTER_MS ||
    Date.now() > Math.max(fromMs, writes(client).at(-1)!) + limitOf(client);
  await until('each client to write after its limit, or to fail', () => clients.every(isDecided), {
    timeoutMs: 3 * gapMsMax,
    everyMs: 200,
  });
  const toMs = Date.now();
  const rows = clients.map((client) => {
    const times = [fromMs, ...writes(client).filter((atMs) => atMs > fromMs), toMs];
    const gapMs = Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]!));
    const errors = new Set(outcomes.get(client)!.flatMap(({ error }) => error?.slice(0, 40) ?? []));
    return { client, gapMs, text: `${client}: ${(gapMs / 1000).toFixed(1)} s ${[...errors].join(' | ')}` };
  });
  console.log(`longest time without a write:\n${rows.map(({ text }) => text).join('\n')}`);
  expect(rows.filter(({ client, gapMs }) => gapMs > limitOf(client))).toEqual([]);
  // Otherwise the trouble has not struck.
  if (!mayLead) expect((await scene.cluster.node(1).info()).get('raft_leader_id')).toMatch(/^n[23]$/);
}

test('libraries write again when the volume of the leader is frozen', async (context) => {
  needs(context, 'loop mounts');
  const volume = new Volume();
  // The engine writes its marks of apply to that volume, so under load it is stuck too.
  await expectWrites(await start({ volume }), () => volume.freeze(), { gapMsMax: STUCK_GAP_MS_MAX });
});

test('libraries write again when a sync hangs on the consensus thread', async () => {
  const scene = await start();
  await expectWrites(scene, () => scene.disks.stall({ part: 'syncs', ms: 'hangs' }));
});

test('libraries write again when a sync hangs beside the consensus thread', async () => {
  const scene = await start();
  // Such syncs are slow enough to leave the thread, and too fast for a handover.
  scene.disks.stall({ part: 'syncs', ms: 12 });
  await expectWrites(scene, () => scene.disks.stall({ part: 'syncs', ms: 'hangs' }));
  expect(scene.sick.output).toContain('trouble=hung-disk');
});

test('libraries go on writing when the syncs of the leader take 300 ms', async () => {
  const scene = await start();
  // A leader hands over only if the others sync five times faster, which they may not on a busy machine.
  await expectWrites(scene, () => scene.disks.stall({ part: 'syncs', ms: 300 }), { mayLead: true });
});

test.for([
  { what: 'is cut off from its peers', receives: false, sends: false },
  { what: 'receives nothing from its peers', receives: false, sends: true },
  { what: 'cannot send to its peers', receives: true, sends: false },
])('libraries write again when the leader $what', async ({ receives, sends }) => {
  const scene = await start();
  await expectWrites(scene, () => {
    for (const peer of [1, 2]) {
      scene.network.trouble(peer, 0, { isCut: !receives });
      scene.network.trouble(0, peer, { isCut: !sends });
    }
  });
});

test('libraries write again when the engine of the leader hangs in a read of its tier', async () => {
  const scene = await start({ hasTier: true });
  const { sick, disks } = scene;
  const client = await sick.connect();
  onTestFinished(() => client.close());
  for (let job = 0; job < 400; job++) await client.ask('SET', `job:${job}`, randomBytes(40_000).toString('hex'));
  await until('values to go cold', async () => Number((await sick.info('tier')).get('tier_cold_values')) > 100);
  let outcome: Promise<unknown> | undefined;
  const strike = (): void => {
    disks.stall({ part: 'tier', ms: 'hangs' });
    // A script builds the names itself, so the values cannot be fetched before it runs.
    const script = "for job = 0, 399 do redis.call('GET', 'job:' .. job) end";
    outcome = client.send('EVAL_RO', script, 0).catch((thrown: unknown) => thrown);
  };
  await expectWrites(scene, strike, { gapMsMax: STUCK_GAP_MS_MAX });
  expect(await outcome).toBeInstanceOf(Error);
  expect(sick.output).toContain('hangs=engine-thread');
});
