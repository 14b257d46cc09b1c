// Measures what people run (workloads/cases.mjs) on three nodes, beside redis-server with two replicas whose clients
// wait until two disks have their writes.
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ensureCompiler } from '../scripts/tools.mjs';
import { installedOf, PLAIN_POPS_PEER, stopRewrites, WAITED_PEER, withBase } from './lib/peers.mjs';
import { Client } from './lib/resp.mjs';
import { alternate, record } from './lib/results.mjs';
import { atFixedRate } from './workloads/bullmq.mjs';
import { workloadsOf } from './workloads/cases.mjs';
import { rowOf, printRatios } from './workloads/ratios.mjs';
import { RAMP_MS, sampleOf, serverOf, underLoad, WARM_UP_MS, WINDOW_MS } from './workloads/window.mjs';

/**
 * @typedef {import('./workloads/window.mjs').Peer} Peer
 * @typedef {import('./workloads/window.mjs').Sample} Sample
 * @typedef {import('./workloads/load.mjs').Workload} Workload
 * @typedef {import('./lib/peers.mjs').Peers} Peers
 * @typedef {'leader' | 'follower' | 'spread'} Place
 * @typedef {Partial<Record<Place, Sample>>} Windows
 * @typedef {{ rounds: number, scale: number, case: string, base?: string, 'sync-us': number, clients: Place[], 'reliable-pops'?: boolean }} Options
 */

const OURS = 'holdfast-3';
const BASE = `${OURS}-base`;
const MEMBERS = 1_000_000;
const MODEST = { jobsPerSecond: 50, fromMs: 30_000, windowMs: 3000 };

/** @param {Options} options */
const namesOf = ({ base }) =>
  base === undefined ? installedOf([WAITED_PEER, OURS]) : withBase(installedOf([WAITED_PEER, OURS]));

/**
 * Returns the variables that make every sync of a server take longer, as on a cloud's disk.
 * @param {Options} options
 * @param {Peers} peers
 */
function diskEnvironment({ 'sync-us': syncUs }, { scratch }) {
  if (syncUs === 0) return {};
  if (!ensureCompiler()) throw new Error('--sync-us needs a C compiler, cc (Debian: gcc libc6-dev)');
  const library = path.join(scratch, 'slow-sync.so');
  const source = fileURLToPath(new URL('workloads/slow-sync.c', import.meta.url));
  execFileSync('cc', ['-O2', '-Wall', '-shared', '-fPIC', '-o', library, source]);
  return { LD_PRELOAD: library, SYNC_US: String(syncUs) };
}

/**
 * @param {Peer} peer
 * @param {Workload} workload
 * @param {number} ms
 * @param {Place} place
 */
async function windowOf(peer, { changesNothing = false, rampOps = 1, start }, ms, place = 'leader') {
  // The leader comes first, so that the same clients land on it in both builds, whichever node was elected.
  const spread = [peer.port, ...peer.ports.filter((port) => port !== peer.port)];
  const ports = { leader: [peer.port], follower: spread.slice(1, 2), spread }[place];
  const server = { ...serverOf(peer, !changesNothing), ports };
  const [sample, load] = await peer.checked(() =>
    underLoad(server, start, async (load) => {
      await Promise.all([pause(RAMP_MS), load.until(() => load.ops >= rampOps)]);
      return /** @type {const} */ ([await sampleOf(peer, load, ms), load]);
    }),
  );
  // No closed connection may take a job of the next window.
  for (const port of ports) await load.until(async () => (await blockedAt(port)) === 0);
  return sample;
}

/**
 * Returns the number of a node's blocked clients. The write lets those block first whose commands are under way.
 * @param {number} port
 */
async function blockedAt(port) {
  const client = await Client.open(port);
  try {
    await client.call('SET', 'bench:drained', '1');
    return Number((await client.info('clients')).get('blocked_clients'));
  } finally {
    client.close();
  }
}

/**
 * Measures a window for each place of the clients. Those of Redis must all use its primary.
 * @param {Peer} peer
 * @param {Workload} workload
 * @param {number} ms
 * @param {readonly Place[]} places
 */
async function windowsOf(peer, workload, ms, places) {
  /** @type {Windows} */
  const windows = { leader: await windowOf(peer, workload, ms) };
  for (const place of peer.isHoldfast ? places : []) windows[place] = await windowOf(peer, workload, ms, place);
  return windows;
}

/**
 * @param {Options} options
 * @param {Peers} peers
 */
export async function benchWorkloads(options, peers) {
  const { rounds, scale, clients } = options;
  const workloads = workloadsOf(Math.ceil(MEMBERS * scale)).filter(({ name }) => name.includes(options.case));
  const environment = diskEnvironment(options, peers);
  const isReliable = options['reliable-pops'] === true;
  const names = [...namesOf(options), ...(isReliable ? [PLAIN_POPS_PEER] : [])];
  /** @type {Peer[]} */
  const running = [];
  /** @type {{ workload: Workload, samplesOf: (peer: string, place?: Place) => Sample[] }[]} */
  const measured = [];
  try {
    for (const name of names) running.push(await peers.start(name, { snapshotter: true, environment }));
    for (const peer of running) if (!peer.isHoldfast) await stopRewrites(peer);
    for (const workload of workloads) {
      for (const peer of running) {
        await workload.prepare?.(serverOf(peer));
        await windowsOf(peer, workload, peer.isHoldfast ? WARM_UP_MS * scale : WINDOW_MS, clients);
      }
      const measure = (/** @type {Peer} */ peer) => windowsOf(peer, workload, WINDOW_MS, clients);
      /** @type {(load: string, peer: string) => Windows[]} */
      const windows = await alternate({ rounds, loads: [workload], peers: running, measure });
      measured.push({
        workload,
        samplesOf: (peer, place = 'leader') => windows(workload.name, peer).flatMap((each) => each[place] ?? []),
      });
    }
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
  /** @type {(title: string, peer: string, base: string, place: Place) => ReturnType<typeof printRatios>} */
  const compare = (title, peer, base, place) =>
    printRatios(
      title,
      measured.map(({ workload: { name, title, changesNothing = false }, samplesOf }) => ({
        ...{ name, title, changesNothing },
        ...rowOf(samplesOf(peer, place), {
          redis: samplesOf(WAITED_PEER),
          base: samplesOf(base, place),
          leader: place === 'leader' ? [] : samplesOf(peer),
        }),
      })),
    );
  record(options, options['sync-us'] === 0 ? 'workloads' : 'workloads-slow-sync', {
    rounds,
    case: options.case,
    syncUs: options['sync-us'],
    ...compare('leader', OURS, BASE, 'leader'),
    ...Object.fromEntries(clients.map((place) => [place, compare(place, OURS, BASE, place)])),
    ...(isReliable && { reliableRows: compare('reliable-pops; base: none', OURS, PLAIN_POPS_PEER, 'leader').rows }),
  });
}

/**
 * Measures the processor time of a BullMQ job at a modest rate, on servers that have just started. Code warms by
 * operations, so that is where most nodes stay.
 * @param {Options} options
 * @param {Peers} peers
 */
export async function benchModest(options, peers) {
  const { jobsPerSecond, fromMs, windowMs } = MODEST;
  /** @type {Workload} */
  const workload = { name: 'modest', title: 'BullMQ', start: (load) => atFixedRate(load, jobsPerSecond) };
  /** @type {Peer[]} */
  const running = [];
  try {
    for (const name of namesOf(options)) {
      const dueMs = performance.now() + fromMs * options.scale;
      /** @type {Peer} */
      const peer = await peers.start(name, { snapshotter: true });
      running.push(peer);
      if (peer.isHoldfast) await windowOf(peer, workload, Math.max(0, dueMs - performance.now()));
    }
    const measure = (/** @type {Peer} */ peer) => windowOf(peer, workload, windowMs);
    /** @type {(load: string, peer: string) => Sample[]} */
    const samples = await alternate({ rounds: options.rounds, loads: [workload], peers: running, measure });
    const samplesOf = (/** @type {string} */ peer) => samples(workload.name, peer);
    const row = rowOf(samplesOf(OURS), { redis: samplesOf(WAITED_PEER), base: samplesOf(BASE), leader: [] });
    printRatios('leader', [{ name: workload.name, changesNothing: false, ...row }]);
    record(options, 'modest', { rounds: options.rounds, ...row });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
