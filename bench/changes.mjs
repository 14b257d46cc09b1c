// Measures what the listeners of effects add to the processor time of a write, on the node that serves them: the change
// stream while another node has its consumer, the stream with a consumer here, and a standby.
//
// Two nodes get the same load at the same time, and one of them has the listener. A busy neighbouring core makes every
// instruction slower by up to a half, so a node that was measured alone would be no fair base.
import { setTimeout as pause } from 'node:timers/promises';
import { COMMON } from './cost.mjs';
import { cpuSeconds } from './lib/processes.mjs';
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
  { name: 'SET P1', args: SET, pipeline: 1, requests: 50_000 },
  { name: 'SET P16', args: SET, pipeline: 16, requests: 300_000 },
  { name: 'HSETEX P1', args: hsetex(fields), pipeline: 1, requests: 50_000 },
  { name: 'HSETEX P16', args: hsetex(fields), pipeline: 16, requests: 150_000 },
];
const MODES = ['feed recorded', 'feed consumed', 'standby'];
/** Pause between two calls of a consumer that has caught up. */
const POLL_MS = 10;

/** Reads the change stream without parsing the changes, which would slow the load generator. Returns its end. */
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

/** Has the node serve one kind of listener. Returns the function that ends this. */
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
  await control.call('CONFIG', 'SET', 'changes-idle-seconds', '3600');
  await control.call('HOLDFAST', 'CHANGES', 'FROM', '$');
  const stop = mode === 'feed consumed' ? await consume(peer.port) : undefined;
  return async () => {
    stop?.();
    await control.call('CONFIG', 'SET', 'changes-idle-seconds', '2');
    await until(async () => (await control.info('stats')).get('changes_buffer_bytes') === '0');
  };
}

/** Loads the nodes together. Returns each one's µs of processor time a command. */
async function sample(nodes, { args, pipeline, requests }, scale, settle) {
  const count = Math.max(1000, Math.round(requests * scale));
  const before = nodes.map(({ pid }) => cpuSeconds(pid));
  await Promise.all(
    nodes.map(({ port }) => redisBenchmark(port, ['-P', String(pipeline), '-n', String(count), ...args])),
  );
  await settle();
  return nodes.map(({ pid }, i) => ((cpuSeconds(pid) - before[i]) * 1e6) / count);
}

async function fillHash(control, fields) {
  const script = `for i = ARGV[1] + 0, ARGV[2] - 1 do
    redis.call('HSETEX', KEYS[1], 'EX', 3600, 'FIELDS', 1, string.format('f:%012d', i), ARGV[3]) end`;
  for (let from = 0; from < fields; from += 10_000)
    await control.call('EVAL', script, '1', 'sessions', String(from), String(from + 10_000), 'v'.repeat(64));
}

export async function benchChanges(options, peers) {
  const nodes = [await peers.start('holdfast-1'), await peers.start('holdfast-1-twin')];
  const standby = await peers.start('holdfast-1-standby');
  try {
    const fields = Math.max(10_000, Math.round(FIELDS * options.scale));
    const loads = loadsOf(fields).filter(({ name }) => name.includes(options.case));
    if (loads.some(({ args }) => args.includes('HSETEX')))
      for (const { control } of nodes) await fillHash(control, fields);
    // What a standby fetches after the load counts too.
    const caughtUp = () =>
      until(async () => (await standby.control.info('following')).get('follow_lag_entries') === '0');
    const rows = [];
    for (const mode of MODES) {
      const samples = loads.map(() => []);
      // The nodes take turns, so that a difference between them cancels out.
      for (const [observed, plain] of [nodes, nodes.toReversed()]) {
        const end = await begin(mode, observed, standby);
        const settle = mode === 'standby' ? caughtUp : () => undefined;
        // Round -1 warms the code up.
        for (let round = -1; round < options.rounds; round++) {
          for (const [l, load] of loads.entries()) {
            const [us, plainUs] = await sample([observed, plain], load, options.scale, settle);
            if (round >= 0) samples[l].push({ us, plainUs });
          }
        }
        await end();
      }
      rows.push(
        ...loads.map(({ name }, l) => ({
          load: name,
          mode,
          plainUs: median(samples[l].map(({ plainUs }) => plainUs)),
          us: median(samples[l].map(({ us }) => us)),
          addedPercent: median(samples[l].map(({ us, plainUs }) => 100 * (us / plainUs - 1))),
        })),
      );
    }
    console.log(`medians of ${2 * options.rounds} pairs; 50 clients each; a hash of ${fields} fields\n`);
    printTable(
      ['load', 'hearer', 'µs without it', 'µs with it', '% added'],
      rows.map(({ load, mode, plainUs, us, addedPercent }) => [
        load,
        mode,
        fixed(plainUs, 2),
        fixed(us, 2),
        fixed(addedPercent, 1),
      ]),
    );
    record(options, 'changes', { rounds: options.rounds, fields, rows });
  } finally {
    for (const peer of [standby, ...nodes]) await peers.stop(peer);
  }
}
