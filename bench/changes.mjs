// Measures what the hearers of effects add to the processor time of a write, on the node that serves them: the feed of
// changes while another node has its consumer, the feed with a consumer here, and a standby.
import { setTimeout as pause } from 'node:timers/promises';
import { COMMON } from './cost.mjs';
import { cpuSeconds, threadMs } from './lib/processes.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { Connection, encode, parseReply } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

const FIELDS = 1_000_000;
const SET = [...COMMON, '-t', 'set'];
const hsetex = (fields) => [
  ...['-c', '50', '-r', String(fields)],
  ...['HSETEX', 'sessions', 'EX', '3600', 'FIELDS', '1', 'f:__rand_int__', 'v'.repeat(64)],
];
const loadsOf = (fields) => [
  { name: 'SET P1', args: SET, pipeline: 1, requests: 100_000 },
  { name: 'SET P16', args: SET, pipeline: 16, requests: 600_000 },
  { name: 'HSETEX P1', args: hsetex(fields), pipeline: 1, requests: 100_000 },
  { name: 'HSETEX P16', args: hsetex(fields), pipeline: 16, requests: 400_000 },
];
const MODES = ['nobody', 'feed recorded', 'feed consumed', 'standby'];
/** Pause between two calls of a consumer that has caught up. */
const POLL_MS = 10;

/** Reads the feed without parsing the changes, which would take the load generator's processor. Returns its end. */
async function consume(port) {
  const connection = await Connection.open(port);
  let isOver = false;
  const ask = (from) => isOver || connection.send(encode(['HOLDFAST', 'CHANGES', 'FROM', from, 'COUNT', '100000']));
  connection.onReply = (bytes, at) => {
    const next = parseReply(bytes, at + '*3\r\n'.length);
    if (bytes.at(-3) === '1'.charCodeAt(0)) ask(next);
    else setTimeout(() => ask(next), POLL_MS);
  };
  ask('$');
  return () => {
    isOver = true;
    connection.close();
  };
}

async function until(holds) {
  while (!(await holds())) await pause(100);
}

/** Has the node serve one kind of hearer. Returns the function that ends this. */
async function begin(mode, peer, standby) {
  const { control } = peer;
  if (mode === 'standby') {
    await standby.control.call('HOLDFAST', 'FOLLOW', `127.0.0.1:${peer.port}`, 'FLUSH');
    await until(async () => (await standby.control.info('following')).get('follow_link') === 'up');
    return async () => {
      const info = await standby.control.info('following');
      if (info.get('follow_copies') !== '1') throw new Error('the standby has fallen behind, and needed a new copy');
      const { cluster } = JSON.parse(await standby.control.call('HOLDFAST', 'FOLLOWING'));
      await standby.control.call('HOLDFAST', 'PROMOTE', 'DETACH');
      await standby.control.call('FLUSHALL');
      await control.call('HOLDFAST', 'LINK', 'FORGET', cluster);
    };
  }
  if (mode === 'nobody') return async () => undefined;
  await control.call('CONFIG', 'SET', 'changes-idle-seconds', '3600');
  await control.call('HOLDFAST', 'CHANGES', 'FROM', '$');
  const stop = mode === 'feed consumed' ? await consume(peer.port) : undefined;
  return async () => {
    stop?.();
    await control.call('CONFIG', 'SET', 'changes-idle-seconds', '2');
    await until(async () => (await control.info('stats')).get('changes_buffer_bytes') === '0');
  };
}

/** Returns µs of processor time a command, of the whole process and of its engine thread. */
async function sample(peer, standby, mode, { args, pipeline, requests }, scale) {
  const count = Math.max(1000, Math.round(requests * scale));
  const times = () => [cpuSeconds(peer.pid) * 1000, threadMs(peer.pid, peer.pid)];
  const before = times();
  await redisBenchmark(peer.port, ['-P', String(pipeline), '-n', String(count), ...args]);
  // What a standby fetches after the load counts too.
  if (mode === 'standby')
    await until(async () => (await standby.control.info('following')).get('follow_lag_entries') === '0');
  const [us, engineUs] = times().map((ms, i) => ((ms - before[i]) * 1000) / count);
  return { us, engineUs };
}

async function fillHash(control, fields) {
  const script = `for i = ARGV[1] + 0, ARGV[2] - 1 do
    redis.call('HSETEX', KEYS[1], 'EX', 3600, 'FIELDS', 1, string.format('f:%012d', i), ARGV[3]) end`;
  for (let from = 0; from < fields; from += 10_000)
    await control.call('EVAL', script, '1', 'sessions', String(from), String(from + 10_000), 'v'.repeat(64));
}

export async function benchChanges(options, peers) {
  const peer = await peers.start('holdfast-1');
  const standby = await peers.start('holdfast-1-standby');
  try {
    const fields = Math.max(10_000, Math.round(FIELDS * options.scale));
    const loads = loadsOf(fields);
    await fillHash(peer.control, fields);
    const samples = loads.map(() => MODES.map(() => []));
    // Round -1 warms the code up.
    for (let round = -1; round < options.rounds; round++) {
      for (const [m, mode] of MODES.entries()) {
        const end = await begin(mode, peer, standby);
        for (const [l, load] of loads.entries()) {
          const taken = await sample(peer, standby, mode, load, options.scale / (round < 0 ? 4 : 1));
          if (round >= 0) samples[l][m].push(taken);
        }
        await end();
      }
    }
    const rows = loads.flatMap(({ name }, l) =>
      MODES.map((mode, m) => ({
        load: name,
        mode,
        us: median(samples[l][m].map(({ us }) => us)),
        engineUs: median(samples[l][m].map(({ engineUs }) => engineUs)),
        // Compare samples of the same round, so that background load on the machine cancels out.
        addedPercent: median(samples[l][m].map(({ us }, round) => 100 * (us / samples[l][0][round].us - 1))),
      })),
    );
    console.log(`medians of ${options.rounds} alternating rounds; 50 clients; a hash of ${fields} fields\n`);
    printTable(
      ['load', 'hearer', 'µs of the process', '% added', 'µs of the engine thread'],
      rows.map(({ load, mode, us, addedPercent, engineUs }) => [
        load,
        mode,
        fixed(us, 2),
        fixed(addedPercent, 1),
        fixed(engineUs, 2),
      ]),
    );
    record(options, 'changes', { rounds: options.rounds, fields, rows });
  } finally {
    await peers.stop(standby);
    await peers.stop(peer);
  }
}
