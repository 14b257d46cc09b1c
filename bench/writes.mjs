// Measures durable SETs on three nodes beside two yardsticks: the floor (floor/main.mjs), and redis-server with two
// replicas whose clients wait until two disks have their writes. Reports the rate, and the processor time by thread.
import { setTimeout as pause } from 'node:timers/promises';
import { ensureCompiler } from '../scripts/tools.mjs';
import { FLOOR_PEER, installedOf, stopRewrites, WAITED_PEER, withBase } from './lib/peers.mjs';
import { childrenOf, processMs, threadMs } from './lib/processes.mjs';
import { alternate, fixed, median, printTable, record } from './lib/results.mjs';
import { compileSetLoad } from './lib/set-load.mjs';

const FIRST_LOAD = { name: '50 clients, P1', clients: 50, pipeline: 1 };
const LOADS = [
  FIRST_LOAD,
  { name: '50 clients, P16', clients: 50, pipeline: 16 },
  { name: '1 client', clients: 1, pipeline: 1 },
];
const REDIS_PEERS = [WAITED_PEER, 'redis-8-replicated'];
const PEERS = [...REDIS_PEERS, FLOOR_PEER, 'holdfast-3'];
const WINDOW_MS = 2000;
const WARM_UP_MS = 4000;
/** Windows in which a fresh peer is watched as it gains speed, under the first load. */
const FRESH_WINDOWS = 8;
/** Snapshotters have archived a window's log once they use less than IDLE_MS in POLL_MS. */
const POLL_MS = 300;
const IDLE_MS = 15;
/** Columns of processor time. The other threads of a node are consensus, and the collector's helpers. */
const PARTS = /** @type {const} */ (['leader', 'leaderOthers', 'followers', 'followersOthers', 'snapshotters']);

/**
 * @typedef {object} Peer
 * @property {string} name
 * @property {number} port
 * @property {number} pid
 * @property {number[]} serverPids
 * @property {boolean} isHoldfast
 * @property {<T>(run: () => Promise<T>) => Promise<T>} checked
 *
 * @typedef {{ name: string, clients: number, pipeline: number }} Load
 * @typedef {Record<(typeof PARTS)[number], number>} Parts
 * @typedef {Parts & { rps: number, all: number }} Sample
 * @typedef {(load: string, peer: string) => Sample[]} Samples
 */

const sum = (/** @type {number[]} */ values) => values.reduce((a, b) => a + b, 0);
const mainMs = (/** @type {number} */ pid) => threadMs(pid, pid);
const othersMs = (/** @type {number} */ pid) => processMs(pid) - mainMs(pid);
const partsOf = (/** @type {(part: keyof Parts) => number} */ value) =>
  /** @type {Parts} */ (Object.fromEntries(PARTS.map((part) => [part, value(part)])));

/**
 * Returns the ms of processor time that a peer has used so far.
 * @param {Peer} peer
 * @returns {Parts}
 */
function usedBy({ pid, serverPids, isHoldfast }) {
  const followers = serverPids.filter((each) => each !== pid);
  return {
    leader: mainMs(pid),
    leaderOthers: othersMs(pid),
    followers: sum(followers.map(mainMs)),
    followersOthers: sum(followers.map(othersMs)),
    snapshotters: isHoldfast ? sum(serverPids.flatMap(childrenOf).map(processMs)) : 0,
  };
}

/**
 * Runs one window. Processor time is in µs a SET.
 * @param {Peer} peer
 * @param {() => Promise<{ sets: number, rps: number }>} run
 * @returns {Promise<Sample>}
 */
async function sampleOf(peer, run) {
  const before = usedBy(peer);
  const { sets, rps } = await peer.checked(run);
  const after = usedBy(peer);
  for (let earlier = -Infinity; peer.isHoldfast && after.snapshotters - earlier >= IDLE_MS;) {
    earlier = after.snapshotters;
    await pause(POLL_MS);
    after.snapshotters = usedBy(peer).snapshotters;
  }
  const parts = partsOf((part) => ((after[part] - before[part]) * 1000) / sets);
  return { rps, all: sum(Object.values(parts)), ...parts };
}

/**
 * Returns a peer's medians. Each ratio is the median of the rounds' ratios, since a busy host changes all figures from
 * one round to the next. A ratio to a peer that did not take part is undefined.
 * @param {Samples} samples
 * @param {string} load
 * @param {string} peer
 */
function rowOf(samples, load, peer) {
  const own = samples(load, peer);
  const middle = (/** @type {keyof Sample} */ field) => Number(median(own.map((sample) => sample[field])));
  const ratio = (/** @type {keyof Sample} */ field, /** @type {string} */ other) => {
    const ratios = samples(load, other).map((theirs, round) => Number(own[round]?.[field]) / theirs[field]);
    return ratios.length === 0 ? undefined : Number(median(ratios));
  };
  return {
    rps: middle('rps'),
    ofWaited: ratio('rps', WAITED_PEER),
    ofFloor: ratio('rps', FLOOR_PEER),
    ofBase: ratio('rps', `${peer}-base`),
    all: middle('all'),
    timeOfFloor: ratio('all', FLOOR_PEER),
    timeOfBase: ratio('all', `${peer}-base`),
    ...partsOf(middle),
  };
}

/**
 * Returns the processor time of a SET in each window of a fresh peer, as a multiple of its later median.
 * @param {Samples} fresh
 * @param {Samples} later
 * @param {string} peer
 */
function warmUpOf(fresh, later, peer) {
  const { all } = rowOf(later, FIRST_LOAD.name, peer);
  return fresh(FIRST_LOAD.name, peer).map((sample) => sample.all / all);
}

/**
 * @param {Record<string, number[]>} warmUp
 * @param {number} windowMs
 */
function printWarmUp(warmUp, windowMs) {
  printTable(
    [
      'time a SET of the later, up to',
      ...Array.from({ length: FRESH_WINDOWS }, (_, i) => `${((i + 1) * windowMs) / 1000} s`),
    ],
    Object.entries(warmUp).map(([peer, shares]) => [peer, ...shares.map((share) => fixed(share))]),
  );
}

/** @param {Record<string, Record<string, ReturnType<typeof rowOf>>>} loads */
function print(loads) {
  const rows = Object.entries(loads).flatMap(([load, byPeer]) =>
    Object.entries(byPeer).map(([peer, row]) => ({ names: [load, peer], row })),
  );
  printTable(
    ['load', 'peer', 'SETs a second', 'of waiting Redis', 'of floor', 'of base'],
    rows.map(({ names, row }) => [
      ...names,
      Math.round(row.rps),
      fixed(row.ofWaited),
      fixed(row.ofFloor),
      fixed(row.ofBase),
    ]),
  );
  printTable(
    ['load', 'peer', 'µs a SET', 'of floor', 'of base', 'leader', 'its others', 'followers', 'theirs', 'snapshotters'],
    rows.map(({ names, row }) => [
      ...names,
      fixed(row.all, 1),
      fixed(row.timeOfFloor),
      fixed(row.timeOfBase),
      ...PARTS.map((part) => fixed(row[part], 1)),
    ]),
  );
}

/**
 * @param {{ rounds: number, scale: number, base?: string }} options
 * @param {import('./lib/peers.mjs').Peers} peers
 */
export async function benchWrites(options, peers) {
  if (!ensureCompiler()) throw new Error('the bench writes needs a C compiler, cc (Debian: gcc libc6-dev)');
  const setLoad = compileSetLoad(peers.scratch);
  const windowOf = (/** @type {number} */ ms) => (/** @type {Peer} */ peer, /** @type {Load} */ load) =>
    sampleOf(peer, () =>
      setLoad({ ...load, port: peer.port, ms: ms * options.scale, waits: peer.name === WAITED_PEER }),
    );
  /** @type {Peer[]} */
  const running = [];
  try {
    const names = installedOf(PEERS);
    for (const name of options.base === undefined ? names : withBase(names))
      running.push(await peers.start(name, { snapshotter: true }));
    for (const peer of running) if (REDIS_PEERS.includes(peer.name)) await stopRewrites(peer);
    /** @type {Samples} */
    const fresh = await alternate({
      rounds: FRESH_WINDOWS,
      loads: [FIRST_LOAD],
      peers: running,
      measure: windowOf(WINDOW_MS),
    });
    for (const peer of running) for (const load of LOADS) await windowOf(WARM_UP_MS)(peer, load);
    /** @type {Samples} */
    const samples = await alternate({
      rounds: options.rounds,
      loads: LOADS,
      peers: running,
      measure: windowOf(WINDOW_MS),
    });
    const loads = Object.fromEntries(
      LOADS.map(({ name }) => [
        name,
        Object.fromEntries(running.map((peer) => [peer.name, rowOf(samples, name, peer.name)])),
      ]),
    );
    print(loads);
    const warmUp = Object.fromEntries(running.map(({ name }) => [name, warmUpOf(fresh, samples, name)]));
    printWarmUp(warmUp, WINDOW_MS * options.scale);
    record(options, 'writes', { rounds: options.rounds, loads, warmUp });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
