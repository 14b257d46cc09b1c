// Makes one member of three sick, and measures the service for the clients of each member meanwhile. etcd gets the same
// faults of the disk. Each row runs on new clusters. Needs Linux and root, to mount the disks.
import { setTimeout as pause } from 'node:timers/promises';
import { ensureSickBench } from '../scripts/tools.mjs';
import { until } from './lib/lone.mjs';
import { median, record } from './lib/results.mjs';
import { byRole, etcdVersion, startEtcd, startHoldfast } from './sick/clusters.mjs';
import { DiskPlace } from './sick/disks.mjs';
import { sickTable } from './sick/figures.mjs';

const WRITE_EVERY_MS = 20;
const START_MS_MAX = 60_000;
const WARM_UP_MS = 3000;
const BASELINE_MS = 3000;
const FAULT_MS = 12_000;
/** Time that a cluster has to get over the trouble before the median is taken. */
const SETTLE_MS = 5000;
const DISK_BYTES = 2 * 2 ** 30;

/**
 * @typedef {import('./sick/clusters.mjs').Member} Member
 * @typedef {{ sentMs: number, ackedMs: number }} Write
 *
 * @typedef {object} Case
 * @property {string} name
 * @property {string} trouble
 * @property {(member: Member) => unknown} [strike] Fault of the disk, which etcd gets too.
 * @property {import('./sick/clusters.mjs').Equipment} [equipment] Fault that only Holdfast gets.
 * @property {boolean} [ofFollower]
 * @property {number} [faultMs]
 */

/** @type {Case[]} */
const CASES = [
  { name: 'frozen', trouble: "The leader's volume is frozen", strike: ({ disk }) => disk.freeze() },
  { name: 'tier', trouble: "The leader's tier disk hangs", equipment: 'tier' },
  {
    name: 'slow-follower',
    trouble: "A follower's syncs take 10 ms longer",
    strike: ({ disk }) => disk.delaySyncs(10),
    ofFollower: true,
  },
  { name: 'slow-leader', trouble: "The leader's syncs take 300 ms longer", strike: ({ disk }) => disk.delaySyncs(300) },
  {
    name: 'hung-leader',
    trouble: "The leader's disk hangs for 30 s",
    strike: ({ disk }) => disk.hang(),
    faultMs: 30_000,
  },
  { name: 'hung-follower', trouble: "A follower's disk hangs", strike: ({ disk }) => disk.hang(), ofFollower: true },
  { name: 'store', trouble: 'The object store of all nodes is frozen, and the leader gets BGSAVE', equipment: 'store' },
  { name: 'cut', trouble: 'The leader is cut off', equipment: 'proxies' },
  { name: 'output', trouble: 'Nobody reads the log output of any node, and the leader dies', equipment: 'pipes' },
];

/**
 * Sends writes at a steady rate, whether or not earlier ones are answered, so that no client's timeout adds to a gap.
 * @param {Member} member
 * @param {DiskPlace} place
 */
function keepWriting({ write }, place) {
  /** @type {Write[]} */
  const writes = [];
  const timer = setInterval(() => {
    const sentMs = performance.now();
    // A write that fails shows as a gap.
    write().then(
      () => writes.push({ sentMs, ackedMs: performance.now() }),
      () => undefined,
    );
  }, WRITE_EVERY_MS);
  place.stops.push(() => clearInterval(timer));
  return writes;
}

/** @type {(writes: Write[], fromMs: number, toMs: number) => number | undefined} */
function medianOf(writes, fromMs, toMs) {
  const within = writes.filter(({ ackedMs }) => ackedMs > fromMs && ackedMs <= toMs);
  return within.length === 0 ? undefined : median(within.map(({ sentMs, ackedMs }) => ackedMs - sentMs));
}

/**
 * Returns the longest gap and the highest median among the clients of these members.
 * @type {(clients: Write[][], fromMs: number, toMs: number) => import('./sick/figures.mjs').Service}
 */
function serviceOf(clients, fromMs, toMs) {
  const gaps = clients.flatMap((writes) => {
    const times = [fromMs, ...writes.map(({ ackedMs }) => ackedMs).filter((ms) => ms > fromMs && ms < toMs), toMs];
    return times.map((ms, i) => ms - (times[i - 1] ?? ms));
  });
  const medianMs = Math.max(...clients.map((writes) => medianOf(writes, fromMs + SETTLE_MS, toMs) ?? Infinity));
  return { gapMs: Math.max(...gaps), ...(medianMs === Infinity ? {} : { medianMs }) };
}

/**
 * @param {{ port: number, scale: number }} options
 * @param {Case} trial
 * @param {typeof startHoldfast} start
 * @returns {Promise<import('./sick/figures.mjs').Sample>}
 */
async function measure(options, { strike, equipment, ofFollower = false, faultMs = FAULT_MS }, start) {
  const place = new DiskPlace(options, DISK_BYTES);
  try {
    const members = await start(place, options.port, equipment);
    const clients = members.map((member) => keepWriting(member, place));
    await until('a write on every member', START_MS_MAX, () => clients.every((writes) => writes.length > 0));
    await pause(WARM_UP_MS + BASELINE_MS);
    const sick = /** @type {Member} */ ((await byRole(members))[Number(ofFollower)]);
    const fromMs = performance.now();
    await (strike === undefined ? sick.suffer?.() : strike(sick));
    await pause(SETTLE_MS + (faultMs - SETTLE_MS) * options.scale);
    const toMs = performance.now();
    const healthy = clients.filter((_, i) => members[i] !== sick);
    return {
      usualMs: Math.max(...healthy.map((writes) => medianOf(writes, fromMs - BASELINE_MS, fromMs) ?? NaN)),
      faultMs: toMs - fromMs,
      healthy: serviceOf(healthy, fromMs, toMs),
      sick: serviceOf(
        clients.filter((_, i) => members[i] === sick),
        fromMs,
        toMs,
      ),
    };
  } finally {
    await place.close();
  }
}

/** @param {{ port: number, scale: number, case: string }} options */
export async function benchSick(options) {
  const lack = ensureSickBench();
  if (lack !== undefined) return console.error(`bench: sick is left out: it needs ${lack}`);
  /** @type {import('./sick/figures.mjs').Row[]} */
  const rows = [];
  for (const trial of CASES.filter(({ name }) => name.includes(options.case))) {
    const holdfast = await measure(options, trial, startHoldfast);
    const etcd = trial.strike && (await measure(options, trial, startEtcd));
    rows.push({ trouble: trial.trouble, holdfast, ...(etcd && { etcd }) });
    console.log(
      sickTable(rows)
        .split('\n')
        .slice(rows.length === 1 ? 0 : -1)
        .join('\n'),
    );
  }
  console.log('\nEach cell: longest gap, median write (usual median)\n');
  // The manual shows the newest run, which must have all rows.
  if (rows.length === CASES.length) record(options, 'sick', { etcd: etcdVersion(), rows });
}
