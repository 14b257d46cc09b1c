// Measures a witness: its memory while the data grow, and SETs a second beside three full members.
import { expectCount, stringOf } from './lib/datasets.mjs';
import { load } from './lib/load.mjs';
import { WITNESS_PEER, titleOf } from './lib/peers.mjs';
import { peakResidentBytes, residentBytes } from './lib/processes.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { alternate, fixed, median, printTable, record } from './lib/results.mjs';

const NAMES = ['holdfast-3', WITNESS_PEER];
const COMMON = ['-t', 'set', '-c', '50', '-d', '64', '-r', '100000'];
const LOADS = [
  { name: 'SET P1', pipeline: 1, requests: 60_000 },
  { name: 'SET P16', pipeline: 16, requests: 500_000 },
];

const megabytes = (bytes) => bytes / 1e6;

/** Loads a fifth of the keys and then all, and reads the memory of the leader and of the last member after each. */
async function measureMemory(options, peers) {
  const peer = await peers.start(WITNESS_PEER);
  try {
    const pid = peer.nodePids.at(-1);
    const rows = [];
    let loaded = 0;
    for (const keys of [0, Math.round(options.keys / 5), options.keys]) {
      const from = loaded;
      if (keys > from) await load({ port: peer.port, count: keys - from, command: (i) => stringOf(from + i) });
      await expectCount(peer, keys, 'DBSIZE');
      loaded = keys;
      rows.push({
        keys,
        dataMb: megabytes(residentBytes(peer.pid)),
        logOnlyMb: megabytes(residentBytes(pid)),
        logOnlyPeakMb: megabytes(peakResidentBytes(pid)),
      });
    }
    return rows;
  } finally {
    await peers.stop(peer);
  }
}

async function measureSets(options, peers) {
  const running = [];
  try {
    for (const name of NAMES) running.push(await peers.start(name));
    const measure = async (peer, { pipeline, requests }) => {
      const args = [...COMMON, '-P', String(pipeline), '-n', String(Math.ceil(requests * options.scale))];
      return (await peer.checked(() => redisBenchmark(peer.port, args))).rps;
    };
    // One round does not count: JavaScript is compiled while it runs.
    for (const peer of running) for (const one of LOADS) await measure(peer, one);
    const samplesOf = await alternate({ rounds: options.rounds, loads: LOADS, peers: running, measure });
    return LOADS.map(({ name }) => {
      const [full, logOnly] = NAMES.map((peer) => median(samplesOf(name, peer)));
      return { name, full, logOnly, ratio: logOnly / full };
    });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}

export async function benchWitness(options, peers) {
  const memory = await measureMemory(options, peers);
  console.log('Resident memory in MB, right after keys of 20 bytes with values of 100 were written at full speed\n');
  printTable(
    ['keys', 'leader', 'witness', 'witness, peak'],
    memory.map(({ keys, dataMb, logOnlyMb, logOnlyPeakMb }) => [
      String(keys),
      ...[dataMb, logOnlyMb, logOnlyPeakMb].map((value) => fixed(value, 0)),
    ]),
  );
  const sets = await measureSets(options, peers);
  console.log(`\nSETs a second, medians of ${options.rounds} rounds; redis-benchmark ${COMMON.join(' ')}\n`);
  printTable(
    ['load', ...NAMES.map(titleOf), 'ratio'],
    sets.map(({ name, full, logOnly, ratio }) => [name, fixed(full, 0), fixed(logOnly, 0), fixed(ratio)]),
  );
  record(options, 'log-only', { rounds: options.rounds, memory, sets });
}
