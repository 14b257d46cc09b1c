// Processor time a command, by thread and process: steadier than throughput on a noisy machine, and it says what a
// larger one could serve.
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { alternate, fixed, medians, printTable, record } from './lib/results.mjs';
import { peersOf } from './lib/options.mjs';
import { IO_THREAD_PEERS, NEWER_PEERS } from './lib/peers.mjs';
import { childrenOf, cpuSeconds, threadSeconds } from './lib/processes.mjs';

export const COMMON = ['-c', '50', '-d', '64', '-r', '100000'];
const LOADS = [
  { name: 'SET P1', args: ['-t', 'set', '-P', '1'], requests: 100_000 },
  { name: 'GET P1', args: ['-t', 'get', '-P', '1'], requests: 200_000 },
  { name: 'SET P16', args: ['-t', 'set', '-P', '16'], requests: 1_000_000 },
  { name: 'GET P16', args: ['-t', 'get', '-P', '16'], requests: 2_000_000 },
  // Enough requests that opening the connections does not count. The later -c holds.
  { name: 'SET, 1,000 clients', args: ['-t', 'set', '-c', '1000'], requests: 300_000 },
  { name: 'GET, 1,000 clients', args: ['-t', 'get', '-c', '1000'], requests: 300_000 },
];
/** The snapshotter has archived everything once it has used next to nothing for a while. */
const POLL_EVERY_MS = 1500;
const IDLE_SECONDS = 0.05;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * `main`: the thread that answers clients; `others`: consensus, the collector's helpers; `snapshotter`: the process
 * beside a node.
 */
function usedBy({ pid }) {
  const main = threadSeconds(pid, pid);
  return {
    main,
    others: cpuSeconds(pid) - main,
    snapshotter: childrenOf(pid).reduce((sum, child) => sum + cpuSeconds(child), 0),
  };
}

async function settled(peer) {
  for (let before = usedBy(peer); ;) {
    await pause(POLL_EVERY_MS);
    const now = usedBy(peer);
    if (now.snapshotter - before.snapshotter < IDLE_SECONDS) return now;
    before = now;
  }
}

/** µs of processor time for each of the requests of `load`. */
export async function costOf(peer, load, scale) {
  const requests = Math.max(1000, Math.round(load.requests * scale));
  const before = usedBy(peer);
  await peer.checked(() => redisBenchmark(peer.port, [...COMMON, ...load.args, '-n', String(requests)]));
  const after = peer.isHoldfast && load.args.includes('set') ? await settled(peer) : usedBy(peer);
  const us = Object.fromEntries(
    Object.keys(before).map((name) => [name, ((after[name] - before[name]) * 1e6) / requests]),
  );
  return { ...us, all: us.main + us.others + us.snapshotter };
}

export async function benchCost(options, peers) {
  const running = [];
  try {
    const usual = [...NEWER_PEERS.filter((name) => name !== 'redis-8-replicated'), 'holdfast-1', ...IO_THREAD_PEERS];
    const names = peersOf(options, usual);
    for (const name of names) running.push(await peers.start(name, { snapshotter: true }));
    for (const peer of running) for (const load of LOADS) await costOf(peer, load, options.scale / 4);
    const samples = await alternate({
      rounds: options.rounds,
      loads: LOADS,
      peers: running,
      measure: (peer, load) => costOf(peer, load, options.scale),
    });
    const loads = Object.fromEntries(
      LOADS.map(({ name }) => [
        name,
        Object.fromEntries(running.map((peer) => [peer.name, medians(samples(name, peer.name))])),
      ]),
    );
    console.log(
      `µs of processor time a command, medians of ${options.rounds} alternating runs; redis-benchmark ${COMMON.join(' ')}\n`,
    );
    printTable(
      ['load', 'peer', 'main thread', 'other threads', 'snapshotter', 'all'],
      Object.entries(loads).flatMap(([load, rows]) =>
        Object.entries(rows).map(([peer, row]) => [
          load,
          peer,
          ...['main', 'others', 'snapshotter', 'all'].map((part) => fixed(row[part], 1)),
        ]),
      ),
    );
    record(options, 'cost', { rounds: options.rounds, loads });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
