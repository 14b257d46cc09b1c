// Measures the resident memory of whole clusters, at rest and over a snapshot under writes, as a multiple of the data.
// Compares with redis-server and two replicas over a BGSAVE.
import { expectCount } from './lib/datasets.mjs';
import { load, twelveDigits } from './lib/load.mjs';
import { pause, Workplace } from './lib/lone.mjs';
import { machineBytes } from './lib/machine-memory.mjs';
import { PacedLoad } from './lib/paced.mjs';
import { installedOf } from './lib/peers.mjs';
import { fixed, printTable, record } from './lib/results.mjs';
import { saved, startMembers } from './lib/three-nodes.mjs';

const CASES = [
  { name: '1 M of 1,000 B', keys: 1_000_000, valueBytes: 1000 },
  { name: '5 M of 100 B', keys: 5_000_000, valueBytes: 100 },
];
const REDIS = 'redis-8-replicated';
const CLIENTS = 50;
const WRITES_A_SECOND = 5000;
const SAMPLE_MS = 100;
/** Time after loading in which the servers finish their work, and free what they can. */
const REST_MS = 15_000;
const MiB = 1024 * 1024;
const DISK_BYTES = 12e9;

/**
 * @typedef {import('./lib/three-nodes.mjs').Server} Server
 * @typedef {import('./lib/three-nodes.mjs').Options} Options
 * @typedef {{ keys: number, valueBytes: number }} Data
 */

/**
 * @param {Server} server
 * @param {number[]} pids
 * @param {boolean} forks
 * @param {Data} data
 */
async function measure(server, pids, forks, { keys, valueBytes }) {
  const tail = 'v'.repeat(valueBytes - 12);
  const set = (/** @type {number} */ i) =>
    `*3\r\n$3\r\nSET\r\n$20\r\nkeyspace${twelveDigits(i)}\r\n$${valueBytes}\r\n${twelveDigits(i)}${tail}\r\n`;
  await load({ port: server.port, count: keys, command: set });
  await expectCount(server, keys, 'DBSIZE');
  await pause(REST_MS);
  const dataBytes = Number((await server.control.info('memory')).get('used_memory'));
  const sample = () => pids.map((pid) => machineBytes(pid, forks));
  const total = (/** @type {number[]} */ machines) => machines.reduce((sum, bytes) => sum + bytes, 0);
  const restBytes = total(sample());
  const peak = { snapshotBytes: 0, machineBytes: 0 };
  const writes = await PacedLoad.start({
    port: server.port,
    clients: CLIENTS,
    perSecond: WRITES_A_SECOND,
    command: (/** @type {import('./lib/load.mjs').Random} */ random) => set(random.below(keys)),
  });
  const timer = setInterval(() => {
    const machines = sample();
    peak.snapshotBytes = Math.max(peak.snapshotBytes, total(machines));
    peak.machineBytes = machines.reduce((most, bytes) => Math.max(most, bytes), peak.machineBytes);
  }, SAMPLE_MS);
  try {
    const { window } = await writes.during(() => saved(server));
    return { dataBytes, restBytes, ...peak, seconds: window.seconds };
  } finally {
    clearInterval(timer);
    await writes.stop();
  }
}

/** @param {Workplace} place */
async function startAlone(place) {
  const node = place.holdfast('holdfast');
  await node.start({ snapshotter: true });
  return { members: [node], leader: node };
}

/**
 * @param {Options} options
 * @param {(place: Workplace) => Promise<{ members: { pid: number }[], leader: Server }>} start
 * @param {Data} data
 */
async function measureHoldfast(options, start, data) {
  const place = new Workplace(options, DISK_BYTES * options.scale);
  try {
    const { members, leader } = await start(place);
    const pids = members.map(({ pid }) => pid);
    return await measure(leader, pids, false, data);
  } finally {
    await place.close();
  }
}

/**
 * @param {import('./lib/peers.mjs').Peers} peers
 * @param {Data} data
 */
async function measureRedis(peers, data) {
  const peer = /** @type {Server & { replicas: { pid: number }[] }} */ (await peers.start(REDIS));
  try {
    // A rewrite of the append-only file would fork too, and refuse the BGSAVE.
    await peer.control.call('CONFIG', 'SET', 'auto-aof-rewrite-percentage', '0');
    // So would a new copy for a replica that has fallen behind the load.
    await peer.control.call('CONFIG', 'SET', 'client-output-buffer-limit', 'replica 0 0 0');
    return await measure(peer, [peer.pid, ...peer.replicas.map(({ pid }) => pid)], true, data);
  } finally {
    await peers.stop(peer);
  }
}

/**
 * @param {Options} options
 * @param {import('./lib/peers.mjs').Peers} peers
 */
export async function benchResident(options, peers) {
  const rows = [];
  for (const { name, keys, valueBytes } of CASES) {
    const data = { keys: Math.round(keys * options.scale), valueBytes };
    /** @type {[string, () => ReturnType<typeof measure>][]} */
    const servers = [
      ['Holdfast, one node', () => measureHoldfast(options, startAlone, data)],
      ['Holdfast, three nodes', () => measureHoldfast(options, (place) => startMembers(place, false), data)],
      ['Holdfast, two and a witness', () => measureHoldfast(options, (place) => startMembers(place, true), data)],
    ];
    if (installedOf([REDIS]).length > 0) servers.push(['Redis, two replicas', () => measureRedis(peers, data)]);
    for (const [server, run] of servers) {
      if (!`${name} ${server}`.includes(options.case)) continue;
      process.stderr.write(`${name}: ${server}\n`);
      rows.push({ data: name, server, ...(await run()) });
    }
  }
  console.log(
    `resident memory as a multiple of the server's own used_memory; ${WRITES_A_SECOND} SETs a second over the snapshot\n`,
  );
  printTable(
    ['data', 'server', 'data MiB', 'at rest', 'over a snapshot', 'largest machine', 'snapshot s'],
    rows.map((row) => [
      row.data,
      row.server,
      Math.round(row.dataBytes / MiB),
      ...[row.restBytes, row.snapshotBytes, row.machineBytes].map((bytes) => fixed(bytes / row.dataBytes)),
      fixed(row.seconds, 1),
    ]),
  );
  record(options, 'resident', { writesASecond: WRITES_A_SECOND, rows });
}
