// Measures what the feed of changes costs SETs: on a node that nobody follows, on one that only records (as the other
// members do), and on one whose consumer reads every change.
import { setTimeout as pause } from 'node:timers/promises';
import { COMMON } from './cost.mjs';
import { threadMs } from './lib/processes.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { Client, Connection, encode, parseReply } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

const LOADS = [
  { name: 'SET P1', pipeline: 1, requests: 100_000 },
  { name: 'SET P16', pipeline: 16, requests: 1_000_000 },
];
const MODES = ['nobody follows', 'recorded', 'consumed'];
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

async function sample(peer, control, mode, { pipeline, requests }, scale) {
  await control.call('CONFIG', 'SET', 'changes-idle-seconds', mode === 'nobody follows' ? '2' : '3600');
  if (mode !== 'nobody follows') await control.call('HOLDFAST', 'CHANGES', 'FROM', '$');
  else while ((await control.info('stats')).get('changes_buffer_bytes') !== '0') await pause(100);
  const stop = mode === 'consumed' ? await consume(peer.port) : undefined;
  const count = Math.max(1000, Math.round(requests * scale));
  const beforeMs = threadMs(peer.pid, peer.pid);
  const { rps } = await redisBenchmark(peer.port, [
    ...COMMON,
    '-t',
    'set',
    '-P',
    String(pipeline),
    '-n',
    String(count),
  ]);
  stop?.();
  return { rps, us: ((threadMs(peer.pid, peer.pid) - beforeMs) * 1000) / count };
}

export async function benchChanges(options, peers) {
  const peer = await peers.start('holdfast-1');
  const control = await Client.open(peer.port);
  try {
    await sample(peer, control, 'consumed', LOADS[1], options.scale / 4);
    const rows = [];
    for (const load of LOADS) {
      const samples = MODES.map(() => []);
      for (let round = 0; round < options.rounds; round++)
        for (const [i, mode] of MODES.entries())
          samples[i].push(await sample(peer, control, mode, load, options.scale));
      for (const [i, mode] of MODES.entries())
        rows.push({
          load: load.name,
          mode,
          rps: median(samples[i].map(({ rps }) => rps)),
          us: median(samples[i].map(({ us }) => us)),
          // Compare samples of the same round, so that background load on the machine cancels out.
          lostPercent: median(samples[i].map(({ rps }, round) => 100 * (1 - rps / samples[0][round].rps))),
        });
    }
    console.log(`medians of ${options.rounds} alternating rounds; redis-benchmark ${COMMON.join(' ')}\n`);
    printTable(
      ['load', 'feed', 'SETs a second', '% fewer', 'µs of the engine thread'],
      rows.map(({ load, mode, rps, lostPercent, us }) => [
        load,
        mode,
        fixed(rps, 0),
        fixed(lostPercent, 1),
        fixed(us, 2),
      ]),
    );
    record(options, 'changes', { rounds: options.rounds, rows });
  } finally {
    control.close();
    await peers.stop(peer);
  }
}
