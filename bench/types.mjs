// Measures common commands of lists, sets, streams and HyperLogLog, and a script, with redis-benchmark at pipeline 1
// and 16.
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { alternate, printRatioTable, ratioTable, record } from './lib/results.mjs';

const COMMON = ['-c', '50', '-r', '100000'];
const MEMBER = 'member:__rand_int__';
/** Requests at scale 1, by pipeline. */
const WRITES = { 1: 30_000, 16: 200_000 };
const READS = { 1: 60_000, 16: 300_000 };
const PRODUCTS = 100_000;
const PRODUCTS_A_COMMAND = 1000;
/** Script that reserves a quantity of a product if enough is in stock. */
const RESERVE = `local left = tonumber(redis.call('GET', KEYS[1]))
if left < tonumber(ARGV[1]) then return 0 end
redis.call('DECRBY', KEYS[1], ARGV[1])
return 1`;
/** The order matters: RPOP pops what LPUSH pushed, and XREADGROUP reads what XADD added. */
const COMMANDS = [
  { name: 'LPUSH', args: ['LPUSH', 'list', 'item:__rand_int__'], requests: WRITES },
  { name: 'RPOP', args: ['RPOP', 'list'], requests: WRITES },
  { name: 'SADD', args: ['SADD', 'set', MEMBER], requests: WRITES },
  { name: 'SISMEMBER', args: ['SISMEMBER', 'set', MEMBER], requests: READS },
  { name: 'LRANGE 0 99', args: ['LRANGE', 'range', '0', '99'], requests: { 1: 30_000, 16: 60_000 } },
  { name: 'XADD', args: ['XADD', 'stream', '*', 'field', 'value:__rand_int__'], requests: WRITES },
  {
    name: 'XREADGROUP',
    args: ['XREADGROUP', 'GROUP', 'group', 'consumer', 'COUNT', '1', 'STREAMS', 'stream', '>'],
    requests: WRITES,
  },
  { name: 'EVAL reserves stock', args: ['EVAL', RESERVE, '1', 'stock:__rand_int__', '1'], requests: WRITES },
  { name: 'PFADD', args: ['PFADD', 'visits', MEMBER], requests: WRITES },
];
const loadsOf = (options) =>
  [1, 16].flatMap((pipeline) =>
    COMMANDS.filter(({ name }) => name.includes(options.case)).map(({ name, args, requests }) => ({
      name: `${name} P${pipeline}`,
      pipeline,
      args,
      requests: requests[pipeline],
    })),
  );

async function prepare(peer) {
  await peer.control.call('XGROUP', 'CREATE', 'stream', 'group', '0', 'MKSTREAM');
  await peer.control.call('RPUSH', 'range', ...Array.from({ length: 200 }, (_, i) => `item:${i}`));
  for (let first = 0; first < PRODUCTS; first += PRODUCTS_A_COMMAND) {
    await peer.control.call(
      'MSET',
      ...Array.from({ length: PRODUCTS_A_COMMAND }, (_, i) => [
        `stock:${String(first + i).padStart(12, '0')}`,
        '1000000000',
      ]).flat(),
    );
  }
}

export async function benchTypes(options, peers) {
  const loads = loadsOf(options);
  const running = [];
  try {
    for (const name of options.peers) {
      const peer = await peers.start(name);
      running.push(peer);
      await prepare(peer);
    }
    const measure = (peer, load) =>
      peer.checked(() =>
        redisBenchmark(peer.port, [
          ...COMMON,
          '-P',
          String(load.pipeline),
          '-n',
          String(Math.max(1000, Math.round(load.requests * options.scale))),
          ...load.args,
        ]),
      );
    // Warm-up round, so that the JIT has compiled the hot code.
    for (const peer of running) for (const load of loads) await measure(peer, load);
    const samples = await alternate({ rounds: options.rounds, loads, peers: running, measure });
    const table = ratioTable(loads, running, samples);
    console.log(`medians of ${options.rounds} alternating runs; redis-benchmark ${COMMON.join(' ')}\n`);
    printRatioTable(table);
    record(options, 'types', { rounds: options.rounds, loads: table });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
