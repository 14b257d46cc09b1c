// GET and SET of redis-benchmark at pipeline 1 and 16, and SET with 1 and 1,000 clients.
import { peersOf } from './lib/options.mjs';
import { PEER_NAMES } from './lib/peers.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { alternate, printRatioTable, ratioTable, record } from './lib/results.mjs';

const COMMON = ['-c', '50', '-d', '64', '-r', '100000'];
const LOADS = [
  { name: 'SET P1', args: ['-t', 'set', '-P', '1'], requests: 60_000 },
  { name: 'GET P1', args: ['-t', 'get', '-P', '1'], requests: 120_000 },
  { name: 'SET P16', args: ['-t', 'set', '-P', '16'], requests: 500_000 },
  { name: 'GET P16', args: ['-t', 'get', '-P', '16'], requests: 1_000_000 },
];
/** Loads whose `-c` replaces that of COMMON. */
const OTHER_CLIENTS = [
  { name: 'SET, 1 client', args: ['-t', 'set', '-c', '1'], requests: 2000 },
  { name: 'SET, 1,000 clients', args: ['-t', 'set', '-c', '1000'], requests: 60_000 },
];

export async function benchThroughput(options, peers) {
  await compareThroughput(options, peers, {
    bench: 'throughput',
    names: peersOf(options, [...PEER_NAMES, 'redis-8', 'valkey-9', 'redis-8-replicated']),
    loads: [...LOADS, ...OTHER_CLIENTS],
    run: (peer, args) => redisBenchmark(peer.port, args),
  });
}

/** Runs the loads on each of the peers in turn; `run` is one of redis-benchmark with these arguments. */
export async function compareThroughput(options, peers, { bench, names, loads = LOADS, run }) {
  const running = [];
  try {
    for (const name of names) running.push(await peers.start(name));
    const measure = (peer, load) =>
      peer.checked(() => run(peer, [...COMMON, ...load.args, '-n', String(Math.round(load.requests * options.scale))]));
    // One round that does not count: JavaScript is compiled while it runs.
    for (const peer of running) for (const load of loads) await measure(peer, load);
    const samples = await alternate({ rounds: options.rounds, loads, peers: running, measure });
    const table = ratioTable(loads, running, samples);
    console.log(`medians of ${options.rounds} alternating runs; redis-benchmark ${COMMON.join(' ')}\n`);
    printRatioTable(table);
    record(options, bench, { rounds: options.rounds, loads: table });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
