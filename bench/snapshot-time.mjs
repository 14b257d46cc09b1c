// Measures the time and processor time of a snapshot with its check on an idle node, and a restart from that snapshot.
// Compares with the build of `--base`, and with redis-server's BGSAVE and its start from the same RDB file.
import path from 'node:path';
import { expectCount, loadBoard } from './lib/datasets.mjs';
import { load, nowMs, twelveDigits } from './lib/load.mjs';
import { ONLY_ASKED_FOR, until, Workplace } from './lib/lone.mjs';
import { childrenOf, cpuSeconds, endedChildrenSeconds } from './lib/processes.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

const VALUE_BYTES = 1000;
const DISK_BYTES = 12e9;
const COMPACTION_MS_MAX = 60_000;
/** The node writes the snapshot, as a follower of a cluster does, and a restart has no log to read. */
const DIRECTIVES = [...ONLY_ASKED_FOR, '--snapshot-source', 'node', '--log-keep-bytes', '0'];

/**
 * @typedef {import('./lib/asking.mjs').Server & { exportRdb: (file: string) => void, dir: string }} Server
 * @typedef {import('./lib/three-nodes.mjs').Options & { base?: string }} Options
 * @typedef {{ name: string, fill: (server: Server) => Promise<unknown>, check: (server: Server) => Promise<void> }} Data
 * @typedef {{ seconds: number, cpuSeconds: number }} Cost
 */

/**
 * @param {Options} options
 * @returns {Data[]}
 */
function dataOf({ scale, members }) {
  const keys = Math.round(1_000_000 * scale);
  const tail = 'v'.repeat(VALUE_BYTES - 12);
  const set = (/** @type {number} */ i) =>
    `*3\r\n$3\r\nSET\r\n$20\r\nkeyspace${twelveDigits(i)}\r\n$${VALUE_BYTES}\r\n${twelveDigits(i)}${tail}\r\n`;
  return [
    {
      name: `${keys} strings of ${VALUE_BYTES} B`,
      fill: ({ port }) => load({ port, count: keys, command: set }),
      check: (server) => expectCount(server, keys, 'DBSIZE'),
    },
    {
      name: `a board of ${members}`,
      fill: (server) => loadBoard(server, members),
      check: (server) => expectCount(server, members, 'ZCARD', 'board'),
    },
  ];
}

/**
 * Returns the processor time of a server and its children, also of those that have ended, such as a fork.
 * @param {Server} server
 */
const usedSeconds = ({ pid }) =>
  childrenOf(pid).reduce(
    (/** @type {number} */ sum, /** @type {number} */ child) => sum + cpuSeconds(child),
    cpuSeconds(pid) + endedChildrenSeconds(pid),
  );

/**
 * @param {Server} server
 * @returns {Promise<Cost>}
 */
async function snapshotCost(server) {
  // Without a change, a node would answer with the snapshot that it has.
  await server.control.call('SET', 'changed', '1');
  await server.control.call('DEL', 'changed');
  await server.untilFollowed?.();
  const [startMs, before] = [nowMs(), usedSeconds(server)];
  await server.takeSnapshot();
  return { seconds: (nowMs() - startMs) / 1000, cpuSeconds: usedSeconds(server) - before };
}

/**
 * @param {Server} server
 * @param {Data} data
 * @returns {Promise<Cost>}
 */
async function restartCost(server, data) {
  const readyMs = Number(await server.start({ snapshotter: false }));
  const cost = { seconds: readyMs / 1000, cpuSeconds: usedSeconds(server) };
  await data.check(server);
  await server.kill();
  return cost;
}

/**
 * Measures the servers in turn, and returns the medians of each.
 * @param {Map<string, Server>} servers
 * @param {number} repeats
 * @param {(server: Server) => Promise<Cost>} measure
 */
async function inTurn(servers, repeats, measure) {
  const samples = [...servers].map(([name, server]) => ({ name, server, costs: /** @type {Cost[]} */ ([]) }));
  for (let i = 0; i < repeats; i++) for (const { server, costs } of samples) costs.push(await measure(server));
  return samples.map(({ name, costs }) => ({
    server: name,
    seconds: median(costs.map((cost) => cost.seconds)),
    cpuSeconds: median(costs.map((cost) => cost.cpuSeconds)),
  }));
}

/**
 * @param {Options} options
 * @param {Data} data
 */
async function measureData(options, data) {
  const place = new Workplace(options, DISK_BYTES * options.scale);
  try {
    const own = /** @type {Server} */ (place.holdfast('holdfast', DIRECTIVES));
    const nodes = new Map([['holdfast', own]]);
    if (options.base !== undefined)
      nodes.set('base', /** @type {Server} */ (place.holdfast('base', DIRECTIVES, options.base)));
    for (const [name, node] of nodes) {
      process.stderr.write(`${data.name}: loading ${name}\n`);
      await node.start({ snapshotter: true });
      await data.fill(node);
      await node.untilFollowed?.();
    }
    const snapshots = await inTurn(nodes, options.repeats, snapshotCost);
    for (const node of nodes.values()) {
      await until('the cut of the log', COMPACTION_MS_MAX, () =>
        node.logged('the log was compacted up to a published snapshot'),
      );
      await node.kill();
    }
    // Holdfast compresses no strings, and these would shrink to nothing.
    const redis = /** @type {Server} */ (place.redis('redis', ['--rdbcompression', 'no']));
    own.exportRdb(path.join(redis.dir, 'dump.rdb'));
    const peer = new Map([['redis-server', redis]]);
    const restarts = await inTurn(new Map([...nodes, ...peer]), options.repeats, (one) => restartCost(one, data));
    await redis.start({ snapshotter: false });
    snapshots.push(...(await inTurn(peer, options.repeats, snapshotCost))); // at most 1: redis-server
    return [
      ...snapshots.map((row) => ({ data: data.name, step: 'snapshot', ...row })),
      ...restarts.map((row) => ({ data: data.name, step: 'restart', ...row })),
    ];
  } finally {
    await place.close();
  }
}

/** @param {Options} options */
export async function benchSnapshotTime(options) {
  /** @type {Awaited<ReturnType<typeof measureData>>} */
  let rows = [];
  for (const data of dataOf(options).filter(({ name }) => name.includes(options.case)))
    rows = rows.concat(await measureData(options, data));
  console.log(`one idle node; medians of ${options.repeats}; a snapshot counts from BGSAVE until it is published\n`);
  printTable(
    ['data', 'step', 'server', 's', 'processor s', 'holdfast / this, s', 'holdfast / this, processor s'],
    rows.map(({ data, step, server, seconds, cpuSeconds: cpu }) => {
      const own = rows.find((row) => row.data === data && row.step === step && row.server === 'holdfast');
      const ratios = own === undefined ? [] : [own.seconds / seconds, own.cpuSeconds / cpu];
      return [data, step, server, ...[seconds, cpu, ...ratios].map((figure) => fixed(figure))];
    }),
  );
  record(options, 'snapshot-time', { repeats: options.repeats, rows });
}
