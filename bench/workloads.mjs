// Measures what people run (workloads/cases.mjs) on three nodes, beside redis-server with two replicas whose clients
// wait until two disks have their writes.
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ensureCompiler } from '../scripts/tools.mjs';
import { installedOf, RELIABLE_PEER, stopRewrites, WAITED_PEER, withBase } from './lib/peers.mjs';
import { alternate, fixed, geometricMean, median, printTable, record } from './lib/results.mjs';
import { atFixedRate } from './workloads/bullmq.mjs';
import { workloadsOf } from './workloads/cases.mjs';
import { sampleOf, serverOf, underLoad } from './workloads/window.mjs';

/**
 * @typedef {import('./workloads/window.mjs').Peer} Peer
 * @typedef {import('./workloads/window.mjs').Sample} Sample
 * @typedef {import('./workloads/load.mjs').Workload} Workload
 * @typedef {import('./lib/peers.mjs').Peers} Peers
 * @typedef {{ rounds: number, scale: number, case: string, base?: string, 'sync-us': number, spread?: boolean, 'reliable-pops'?: boolean }} Options
 */

const OURS = 'holdfast-3';
const BASE = `${OURS}-base`;
const MEMBERS = 1_000_000;
const RAMP_MS = 250;
const WINDOW_MS = 1000;
const WARM_UP_MS = 10_000;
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
 */
async function windowOf(peer, { changesNothing = false, rampOps = 1, start }, ms, isSpread = false) {
  // The leader comes first, so that the same clients land on it in both builds, whichever node was elected.
  const ports = [peer.port, ...peer.ports.filter((port) => port !== peer.port)];
  const server = { ...serverOf(peer, !changesNothing), ...(isSpread && { ports }) };
  const [sample, load] = await peer.checked(() =>
    underLoad(server, start, async (load) => {
      await Promise.all([pause(RAMP_MS), load.until(() => load.ops >= rampOps)]);
      return /** @type {const} */ ([await sampleOf(peer, load, ms), load]);
    }),
  );
  // No closed connection may take a job of the next window.
  await load.until(async () => (await peer.control.info('clients')).get('blocked_clients') === '0');
  return sample;
}

/**
 * Each ratio is the median of the rounds' ratios, since a busy host changes all figures from one round to the next.
 * @param {(peer: string) => Sample[]} samplesOf
 */
function rowOf(samplesOf, peer = OURS, base = BASE) {
  const own = samplesOf(peer);
  const middle = (/** @type {keyof Sample} */ field) => median(own.map((sample) => sample[field]));
  const ratio = (/** @type {keyof Sample} */ field, /** @type {string} */ other) => {
    const ratios = samplesOf(other).map((theirs, round) => Number(own[round]?.[field]) / theirs[field]);
    return ratios.length === 0 ? undefined : median(ratios);
  };
  return {
    rps: middle('rps'),
    entries: middle('entries'),
    ofRedis: ratio('rps', WAITED_PEER),
    engineOfRedis: ratio('engine', WAITED_PEER),
    timeOfRedis: ratio('all', WAITED_PEER),
    ofBase: ratio('rps', base),
    engineOfBase: ratio('engine', base),
    timeOfBase: ratio('all', base),
  };
}

const RATIOS = /** @type {const} */ ([
  'ofRedis',
  'engineOfRedis',
  'timeOfRedis',
  'ofBase',
  'engineOfBase',
  'timeOfBase',
]);

const HEAD = [
  '',
  'a second',
  'entries each',
  'of Redis',
  'engine time',
  'all time',
  'of base',
  'engine time',
  'all time',
];
const RELIABLE_HEAD = ['reliable-pops', ...HEAD.slice(1).map((title) => (title === 'of base' ? 'of without' : title))];

/** @param {ReturnType<typeof rowOf> & { name: string }} row */
const cellsOf = (row) => [row.name, Math.round(row.rps), fixed(row.entries), ...RATIOS.map((name) => fixed(row[name]))];

/** @param {ReadonlyArray<ReturnType<typeof rowOf>>} rows */
function meansOf(rows) {
  const meanOf = (/** @type {(typeof RATIOS)[number]} */ name) => {
    const ratios = rows.flatMap((row) => row[name] ?? []);
    return ratios.length === 0 ? undefined : Number(geometricMean(ratios));
  };
  return Object.fromEntries(RATIOS.map((name) => [name, meanOf(name)]));
}

/**
 * @param {Options} options
 * @param {Peers} peers
 */
export async function benchWorkloads(options, peers) {
  const { rounds, scale, spread } = options;
  const workloads = workloadsOf(Math.ceil(MEMBERS * scale)).filter(({ name }) => name.includes(options.case));
  const environment = diskEnvironment(options, peers);
  const isReliable = options['reliable-pops'] === true;
  const names = [...namesOf(options), ...(isReliable ? [RELIABLE_PEER] : [])];
  /** @type {Peer[]} */
  const running = [];
  const rows = [];
  /** Rows of the cluster with `reliable-pops`. Their base is the same build without the setting. */
  const reliableRows = [];
  try {
    for (const name of names) running.push(await peers.start(name, { snapshotter: true, environment }));
    for (const peer of running) if (!peer.isHoldfast) await stopRewrites(peer);
    for (const workload of workloads) {
      for (const peer of running) {
        await workload.prepare?.(serverOf(peer));
        await windowOf(peer, workload, peer.isHoldfast ? WARM_UP_MS * scale : WINDOW_MS, spread);
      }
      const measure = (/** @type {Peer} */ peer) => windowOf(peer, workload, WINDOW_MS, spread);
      /** @type {(load: string, peer: string) => Sample[]} */
      const samples = await alternate({ rounds, loads: [workload], peers: running, measure });
      const { name, title, changesNothing = false } = workload;
      rows.push({ name, title, changesNothing, ...rowOf((peer) => samples(name, peer)) });
      if (isReliable) reliableRows.push({ name, ...rowOf((peer) => samples(name, peer), RELIABLE_PEER, OURS) });
    }
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
  const means = meansOf(rows.filter(({ changesNothing }) => !changesNothing));
  printTable(HEAD, [...rows.map(cellsOf), ['geometric mean', '', '', ...RATIOS.map((name) => fixed(means[name]))]]);
  if (isReliable) printTable(RELIABLE_HEAD, reliableRows.map(cellsOf));
  const bench = options['sync-us'] === 0 ? 'workloads' : 'workloads-slow-sync';
  record(options, spread === true ? `${bench}-spread` : bench, {
    rounds,
    case: options.case,
    syncUs: options['sync-us'],
    rows,
    means,
    ...(isReliable && { reliableRows }),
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
    const row = rowOf((peer) => samples(workload.name, peer));
    printTable(HEAD, [cellsOf({ name: workload.name, ...row })]);
    record(options, 'modest', { rounds: options.rounds, ...row });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
