// Measures `get` and `set` of the text protocol beside memcached: requests a second, and processor time a request.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import os from 'node:os';
import { ensureMemcached } from '../scripts/tools.mjs';
import { closedLoop, twelveDigits } from './lib/load.mjs';
import { MEMCACHED_PEERS, MEMCACHED_PORT_OFFSET, titleOf } from './lib/peers.mjs';
import { cpuSeconds, kill } from './lib/processes.mjs';
import { Connection } from './lib/resp.mjs';
import { alternate, fixed, medians, printTable, record } from './lib/results.mjs';

const CLIENTS = 50;
const KEYS = 100_000;
const VALUE = 'v'.repeat(64);
/** Place of memcached among the bench's ports. */
const OWN_PORT_OFFSET = 3;
const READY_MS_MAX = 10_000;

const setOf = (number) => `set key:${twelveDigits(number)} 0 0 ${VALUE.length}\r\n${VALUE}\r\n`;
const set = { first: (random) => setOf(random.below(KEYS)), reply: 'STORED\r\n' };
const get = {
  first: (random) => `get key:${twelveDigits(random.below(KEYS))}\r\n`,
  reply: `VALUE key:${twelveDigits(0)} 0 ${VALUE.length}\r\n${VALUE}\r\nEND\r\n`,
};
const LOADS = [
  { name: 'set P1', ...set, pipeline: 1, requests: 50_000 },
  { name: 'get P1', ...get, pipeline: 1, requests: 100_000 },
  { name: 'set P16', ...set, pipeline: 16, requests: 300_000 },
  { name: 'get P16', ...get, pipeline: 16, requests: 500_000 },
];

/** Returns the function that finds a reply's end. All are as long as `reply`; an error or a miss ends the bench. */
const endOfReplyLike = (reply) => (bytes, at) => {
  if (bytes[at] !== reply.charCodeAt(0) || (at + 1 < bytes.length && bytes[at + 1] !== reply.charCodeAt(1)))
    throw new Error(`an unexpected reply: ${bytes.toString('latin1', at, at + 100)}`);
  return at + reply.length <= bytes.length ? at + reply.length : -1;
};

/** Starts memcached with its default of four threads. Returns what `alternate` and `measure` need of a peer. */
async function startMemcached(port) {
  const child = spawn('memcached', ['-l', '127.0.0.1', '-p', String(port), '-m', '256', '-u', os.userInfo().username]);
  const exited = once(child, 'exit');
  const end = () => kill(child.pid, 'SIGKILL');
  process.once('exit', end);
  for (const deadline = Date.now() + READY_MS_MAX; ; await new Promise((resolve) => setTimeout(resolve, 50))) {
    const connection = await Connection.open(port).catch(() => undefined);
    connection?.close();
    if (child.exitCode !== null || Date.now() > deadline) throw new Error(`memcached does not start on port ${port}`);
    if (connection !== undefined) break;
  }
  return {
    name: 'memcached',
    cachePort: port,
    nodePids: [child.pid],
    freeze: () => kill(child.pid, 'SIGSTOP'),
    thaw: () => kill(child.pid, 'SIGCONT'),
    checked: (run) => run(),
    stop: async () => {
      process.off('exit', end);
      end();
      await exited;
    },
  };
}

/** Returns requests a second, and the µs of processor time that all the server's processes spend on one. */
async function measure(peer, { first, reply, pipeline, requests }) {
  const used = () => peer.nodePids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const before = used();
  const replyEnd = endOfReplyLike(reply);
  const { rps } = await peer.checked(() =>
    closedLoop({ port: peer.cachePort, clients: CLIENTS, pipeline, requests, first, replyEnd }),
  );
  return { rps, us: ((used() - before) * 1e6) / requests };
}

export async function benchMemcached(options, peers) {
  if (!ensureMemcached()) throw new Error('memcached is needed and could not be installed (Debian: memcached)');
  const memcached = await startMemcached(options.port + OWN_PORT_OFFSET);
  const running = [];
  try {
    for (const name of MEMCACHED_PEERS) running.push(await peers.start(name));
    for (const peer of running) peer.cachePort = peer.port + MEMCACHED_PORT_OFFSET;
    const all = [memcached, ...running];
    const loads = LOADS.map((load) => ({
      ...load,
      requests: Math.max(1000, Math.round(load.requests * options.scale)),
    }));
    for (const peer of all) {
      let next = 0;
      await measure(peer, { ...set, first: () => setOf(next++), pipeline: 64, requests: KEYS });
      for (const load of loads) await measure(peer, load);
    }
    const samplesOf = await alternate({ rounds: options.rounds, loads, peers: all, measure });
    const rows = loads.flatMap(({ name: load }) =>
      all.map(({ name }) => {
        const [own, theirs] = [name, memcached.name].map((peer) => medians(samplesOf(load, peer)));
        return { load, name, ...own, ofMemcached: own.rps / theirs.rps };
      }),
    );
    console.log(`${CLIENTS} clients, values of ${VALUE.length} bytes, medians of ${options.rounds} rounds\n`);
    printTable(
      ['server', 'load', 'requests a second', 'of memcached', 'µs a request'],
      rows.map(({ name, load, rps, ofMemcached, us }) => [
        name === memcached.name ? name : titleOf(name),
        load,
        fixed(rps, 0),
        fixed(ofMemcached),
        fixed(us, 1),
      ]),
    );
    record(options, 'memcached', { rounds: options.rounds, rows });
  } finally {
    await memcached.stop();
    for (const peer of running) await peers.stop(peer);
  }
}
