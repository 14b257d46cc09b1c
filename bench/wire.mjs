// Measures the processor time of a SET on three nodes that have a cluster-secret and no TLS, beside another build. Both
// builds are under load at once, so that a busy host slows them alike.
import { randomBytes } from 'node:crypto';
import { childrenOf, processMs } from './lib/processes.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/**
 * @typedef {import('./writes.mjs').Peer} Peer
 * @typedef {{ name: string, args: string[], requests: number }} Load
 */

/** @type {Load[]} */
const LOADS = [
  { name: '64 B, 50 clients', args: ['-c', '50', '-d', '64'], requests: 30_000 },
  { name: '64 B, 1 client', args: ['-c', '1', '-d', '64'], requests: 2000 },
  { name: '16 kB, 50 clients', args: ['-c', '50', '-d', '16384'], requests: 5000 },
];
const WARM_UP_ROUNDS = 2;

/** Returns the ms of processor time that all nodes and their snapshotters have used so far. */
const usedMs = (/** @type {Peer} */ { serverPids }) =>
  [...serverPids, ...serverPids.flatMap(childrenOf)].reduce((sum, pid) => sum + processMs(pid), 0);

/**
 * Runs a load on all peers at once, and returns the µs that each has used for a SET.
 * @param {Peer[]} running
 * @param {Load} load
 * @param {number} scale
 */
async function costsOf(running, load, scale) {
  const requests = Math.ceil(load.requests * scale);
  const args = ['-t', 'set', '-r', '1000', '-n', String(requests), ...load.args];
  const before = running.map(usedMs);
  await Promise.all(running.map((peer) => peer.checked(() => redisBenchmark(peer.port, args))));
  return running.map((peer, i) => ((usedMs(peer) - Number(before[i])) * 1000) / requests);
}

/**
 * @param {{ rounds: number, scale: number, base?: string, case?: string }} options
 * @param {import('./lib/peers.mjs').Peers} peers
 */
export async function benchWire(options, peers) {
  if (options.base === undefined) return console.error('bench: wire is left out: it needs --base');
  const flags = ['--cluster-secret', randomBytes(24).toString('hex')];
  /** @type {Peer[]} */
  const running = [];
  try {
    for (const name of ['holdfast-3', 'holdfast-3-base']) running.push(await peers.start(name, { flags }));
    const rows = [];
    for (const load of LOADS.filter(({ name }) => name.includes(options.case ?? ''))) {
      const samples = [];
      for (let round = -WARM_UP_ROUNDS; round < options.rounds; round++) {
        const [us = NaN, baseUs = NaN] = await costsOf(running, load, options.scale);
        if (round >= 0) samples.push({ us, baseUs });
      }
      const ratios = samples.map(({ us, baseUs }) => us / baseUs);
      rows.push({
        name: load.name,
        us: median(samples.map(({ us }) => us)),
        baseUs: median(samples.map(({ baseUs }) => baseUs)),
        ofBase: median(ratios),
        least: Math.min(...ratios),
        most: Math.max(...ratios),
      });
    }
    console.log(`µs of processor time a SET, all three nodes; medians of ${options.rounds} rounds\n`);
    printTable(
      ['load', 'this build', 'base', 'of base', 'least', 'most'],
      rows.map((row) => [
        row.name,
        ...[row.us, row.baseUs].map((us) => fixed(us, 1)),
        ...[row.ofBase, row.least, row.most].map((ratio) => fixed(ratio, 3)),
      ]),
    );
    const loads = Object.fromEntries(rows.map(({ name, ...row }) => [name, row]));
    record(options, 'wire', { rounds: options.rounds, loads });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
