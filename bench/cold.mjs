// Measures what cold code costs: the time until a new cluster answers, an idle node's memory, and the processor time of
// a new leader's first writes beside that of its later ones.
import { setTimeout as pause } from 'node:timers/promises';
import { withBase } from './lib/peers.mjs';
import { kill, processMs, residentBytes, threadMs } from './lib/processes.mjs';
import { Client } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/** @typedef {import('./lib/peers.mjs').Peers} Peers */

const IDLE_MS = 10_000;
const ELECTION_MS_MAX = 30_000;
const FIRST_WRITES = 1000;
const WARM_UP_WRITES = 12_000;
const WARM_WRITES = 3000;
const VALUE = 'v'.repeat(64);

/**
 * Sends SETs one at a time, and returns the µs that each took of a node's engine thread, and of all its threads.
 * @param {Pick<import('./workloads/window.mjs').Peer, 'control' | 'pid'>} node
 * @param {number} count
 */
async function costOfWrites({ control, pid }, count) {
  const [engineMs, allMs] = [threadMs(pid, pid), processMs(pid)];
  for (let n = 0; n < count; n++) await control.call('SET', `key:${n}`, VALUE);
  return { engine: (1000 * (threadMs(pid, pid) - engineMs)) / count, all: (1000 * (processMs(pid) - allMs)) / count };
}

/** @param {number[]} ports */
async function nextLeader(ports) {
  for (const deadline = Date.now() + ELECTION_MS_MAX; Date.now() < deadline; await pause(200)) {
    for (const port of ports) {
      /** @type {Client} */
      const control = await Client.open(port);
      if ((await control.info('raft')).get('raft_state') === 'leader')
        return { control, pid: Number((await control.info('server')).get('process_id')) };
      control.close();
    }
  }
  throw new Error(`none of the ports ${ports.join(', ')} has become the leader's`);
}

/**
 * @param {Peers} peers
 * @param {string} name
 * @param {number} scale
 */
async function measure(peers, name, scale) {
  const beganMs = performance.now();
  /** @type {import('./workloads/window.mjs').Peer & { ports: number[] }} */
  const peer = await peers.start(name);
  const startMs = performance.now() - beganMs;
  await pause(IDLE_MS * scale);
  const idleMiB = median(peer.serverPids.map(residentBytes)) / 2 ** 20;
  await costOfWrites(peer, WARM_UP_WRITES * scale);
  // A killed node would be started again, and would take processor time from the others.
  kill(peer.pid, 'SIGSTOP');
  const leader = await nextLeader(peer.ports.filter((port) => port !== peer.port));
  const first = await costOfWrites(leader, FIRST_WRITES);
  await costOfWrites(leader, WARM_UP_WRITES * scale);
  const warm = await costOfWrites(leader, WARM_WRITES);
  leader.control.close();
  await peers.stop(peer);
  const ratios = { ofWarm: first.all / warm.all, engineOfWarm: first.engine / warm.engine };
  return { name, startMs, idleMiB, firstUs: first.all, warmUs: warm.all, ...ratios };
}

const FIELDS = /** @type {const} */ (['startMs', 'idleMiB', 'firstUs', 'warmUs', 'ofWarm', 'engineOfWarm']);

/**
 * @param {{ repeats: number, scale: number, base?: string }} options
 * @param {Peers} peers
 */
export async function benchCold(options, peers) {
  const names = options.base === undefined ? ['holdfast-3'] : withBase(['holdfast-3']);
  /** @type {Awaited<ReturnType<typeof measure>>[]} */
  const samples = [];
  for (let repeat = 0; repeat < options.repeats; repeat++)
    for (const name of names) samples.push(await measure(peers, name, options.scale));
  printTable(
    ['', 'start ms', 'idle MiB', 'first writes µs', 'warm µs', 'ratio', 'engine thread'],
    names.map((name) => {
      const own = samples.filter((sample) => sample.name === name);
      return [name, ...FIELDS.map((field) => fixed(median(own.map((sample) => sample[field]))))];
    }),
  );
  record(options, 'cold', { samples });
}
