// Overloads three nodes and a redis-server with two replicas: by connections that send as fast as TCP lets them, and
// by thousands of ioredis clients that connect together. Fails if Holdfast misses a target.
import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { ensureCompiler } from '../scripts/tools.mjs';
import { Histogram } from './lib/histogram.mjs';
import { nowMs } from './lib/load.mjs';
import { peersOf } from './lib/options.mjs';
import { isHoldfast } from './lib/peers.mjs';
import { peakResidentBytes } from './lib/processes.mjs';
import { Client } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';
import { compileFlood, compileSetLoad } from './lib/set-load.mjs';

const MiB = 2 ** 20;
const REDIS = 'redis-8-replicated';
const LIMIT_MIB = 1024;
const FLOOD_CONNECTIONS = [50, 5000];
const FLOOD_MS = 60_000;
/** Pipeline depths among which the best paced rate is sought, and the window for each. */
const DEPTHS = [4, 16, 64, 256];
const DEPTH_MS = 4000;
/** Most SETs under way in a paced load. More would be a flood too. */
const PACED_SETS_MAX = 100_000;
const CROWD = fileURLToPath(new URL('lib/ioredis-crowd.mjs', import.meta.url));
const CROWD_CONNECTIONS = 8000;
const CROWD_MS_MAX = 90_000;
const SMALL_CLIENT_EVERY_MS = 10;
const TARGETS = { ofPaced: 0.8, slowestOfMean: 0.5, waitMs: 1000, ofRedis: 2 };

/**
 * @typedef {{ scale: number, case: string, repeats: number, connections?: number, clients: string[], givenPeers: string[] | undefined, base: string | undefined }} Options
 * @typedef {{ name: string, port: number, ports: number[], serverPids: number[], isHoldfast: boolean }} Peer
 * @typedef {{ p99Ms: number, maxMs: number, refused: number, elections: number }} Beside
 */

/**
 * Returns the highest term of a cluster, and the port for the load: the leader's, or with `--clients follower` another.
 * @param {Peer} peer
 * @param {Options} options
 */
async function stateOf(peer, options) {
  const state = { term: 0, port: peer.port };
  if (!peer.isHoldfast) return state;
  for (const port of peer.ports) {
    const client = await Client.open(port);
    const raft = await client.info('raft').finally(() => client.close());
    state.term = Math.max(state.term, Number(raft.get('raft_term')));
    if ((raft.get('raft_state') === 'leader') !== options.clients.includes('follower')) state.port = port;
  }
  return state;
}

/**
 * Runs a load beside a small client, and counts the elections meanwhile.
 * @template T
 * @param {Peer} peer
 * @param {Options} options
 * @param {(port: number) => Promise<T>} load
 * @returns {Promise<T & Beside>}
 */
async function besideSmallClient(peer, options, load) {
  const { term, port } = await stateOf(peer, options);
  const client = await Client.open(port);
  await client.call('PING');
  const waits = new Histogram();
  let refused = 0;
  let isOver = false;
  const running = load(port).finally(() => (isOver = true));
  const asking = (async () => {
    for (let i = 0; !isOver; i++) {
      const sentMs = nowMs();
      const reply = i % 2 === 0 ? client.call('SET', 'small', String(i)) : client.call('GET', 'small');
      await Promise.race([reply.catch(() => refused++), running]);
      // One long wait must weigh as much as the commands that it has kept from being sent.
      for (let ms = nowMs() - sentMs; ms > 0; ms -= SMALL_CLIENT_EVERY_MS) waits.record(ms);
      await pause(Math.max(0, sentMs + SMALL_CLIENT_EVERY_MS - nowMs()));
    }
  })();
  const [figures] = await Promise.all([running, asking]).finally(() => client.close());
  const elections = (await stateOf(peer, options)).term - term;
  return { ...figures, p99Ms: waits.percentile(0.99), maxMs: waits.maxMs, refused, elections };
}

/**
 * Measures on servers that are started for this alone.
 * @template T
 * @param {import('./lib/peers.mjs').Peers} peers
 * @param {string} name
 * @param {(peer: Peer) => Promise<T>} measure
 */
async function onFresh(peers, name, measure) {
  const peer = await peers.start(name, { snapshotter: true, flags: ['--memory-limit', `${LIMIT_MIB}mb`] });
  try {
    return await measure(peer);
  } catch (cause) {
    throw new Error(`${name} has failed under load; its log ends with:\n${peer.logTail}`, { cause });
  } finally {
    await peers.stop(peer);
  }
}

/**
 * Measures the best paced rate of so many connections, and then their flood.
 * @param {Peer} peer
 * @param {Options} options
 * @param {string} folder
 * @param {number} clients
 */
async function floodOf(peer, options, folder, clients) {
  const [setLoad, flood] = [compileSetLoad(folder), compileFlood(folder)];
  const paced = async (/** @type {number} */ pipeline, /** @type {number} */ ms) => {
    const { port } = await stateOf(peer, options);
    return (await setLoad({ port, clients, pipeline, ms: ms * options.scale, waits: false })).rpsToEnd;
  };
  // The first window only warms the servers.
  await paced(1, DEPTH_MS);
  let best = { depth: 1, rps: 0 };
  for (const depth of DEPTHS.filter((each) => each * clients <= PACED_SETS_MAX)) {
    const rps = await paced(depth, DEPTH_MS);
    if (rps > best.rps) best = { depth, rps };
  }
  const pacedRps = await paced(best.depth, FLOOD_MS);
  const row = await besideSmallClient(peer, options, (port) => flood({ port, clients, ms: FLOOD_MS * options.scale }));
  const peaksMiB = peer.serverPids.map((pid) => Math.round(peakResidentBytes(pid) / MiB));
  return { peer: peer.name, clients, depth: best.depth, pacedRps, ofPaced: row.rps / pacedRps, peaksMiB, ...row };
}

/**
 * @param {Peer} peer
 * @param {Options} options
 * @param {number} clients
 */
async function crowdOf(peer, options, clients) {
  const connect = async (/** @type {number} */ port) => {
    const { stdout } = await promisify(execFile)(process.execPath, [CROWD, port, clients, CROWD_MS_MAX].map(String));
    /** @type {unknown} */
    const figures = JSON.parse(stdout);
    return /** @type {{ readyMs: number, unready: number, failures: number }} */ (figures);
  };
  /** @type {Array<Awaited<ReturnType<typeof connect>> & Beside>} */
  const runs = [];
  while (runs.length < options.repeats) runs.push(await besideSmallClient(peer, options, connect));
  const worst = (/** @type {keyof (typeof runs)[number]} */ field) => Math.max(...runs.map((run) => run[field]));
  return {
    peer: peer.name,
    clients,
    readyMs: median(runs.map(({ readyMs }) => readyMs)),
    unready: worst('unready'),
    failures: worst('failures'),
    elections: worst('elections'),
    refused: worst('refused'),
    p99Ms: worst('p99Ms'),
    maxMs: worst('maxMs'),
  };
}

/**
 * Returns a line for each target that a row of the measured build misses.
 * @param {{ peer: string, clients: number } & Beside} row
 * @param {Record<string, boolean>} isMissed
 */
function missesOf({ peer, clients, elections, refused, p99Ms }, isMissed) {
  if (!isHoldfast(peer) || peer.endsWith('-base')) return [];
  const all = {
    ...isMissed,
    'no election': elections > 0,
    'no error for the small client': refused > 0,
    [`a small client's p99 below ${TARGETS.waitMs} ms`]: p99Ms >= TARGETS.waitMs,
  };
  return Object.keys(all).flatMap((target) => (all[target] ? `${peer}, ${clients} connections: ${target}` : []));
}

/**
 * Prints the rows, and returns the missed targets.
 * @param {Array<Awaited<ReturnType<typeof floodOf>>>} rows
 */
function judgeFloods(rows) {
  const head = ['flood', 'peer', 'SETs a second', 'paced', 'depth', 'of paced', 'slowest of mean', 'elections'];
  printTable(
    [...head, 'closed', 'errors', 'peak MiB', 'small p99 ms', 'longest ms'],
    rows.map((row) => [
      ...[row.clients, row.peer, fixed(row.rps, 0), fixed(row.pacedRps, 0), row.depth, fixed(row.ofPaced)],
      ...[fixed(row.slowestOfMean), row.elections, row.closed, row.errors + row.refused, row.peaksMiB.join(' ')],
      ...[fixed(row.p99Ms, 0), fixed(row.maxMs, 0)],
    ]),
  );
  return rows.flatMap((row) =>
    missesOf(row, {
      [`${TARGETS.ofPaced} of the paced rate`]: row.ofPaced < TARGETS.ofPaced,
      [`${TARGETS.slowestOfMean} of the mean for the slowest`]: row.slowestOfMean < TARGETS.slowestOfMean,
      'no closed connection': row.closed > 0,
      'no error reply': row.errors > 0,
      [`memory within ${LIMIT_MIB} MiB`]: row.peaksMiB.some((peak) => peak > LIMIT_MIB),
    }),
  );
}

/**
 * Prints the rows, and returns the missed targets.
 * @param {Array<Awaited<ReturnType<typeof crowdOf>>>} rows
 */
function judgeCrowds(rows) {
  const redisMs = rows.find(({ peer }) => peer === REDIS)?.readyMs;
  printTable(
    ['connect', 'peer', 'ready ms', 'of Redis', 'not ready', 'failed tries', 'elections', 'small p99 ms', 'longest ms'],
    rows.map((row) => [
      ...[row.clients, row.peer, fixed(row.readyMs, 0), fixed(redisMs && row.readyMs / redisMs)],
      ...[row.unready, row.failures, row.elections, fixed(row.p99Ms, 0), fixed(row.maxMs, 0)],
    ]),
  );
  return rows.flatMap((row) =>
    missesOf(row, {
      'all are ready': row.unready > 0,
      [`${TARGETS.ofRedis} times Redis's time`]: row.readyMs > TARGETS.ofRedis * (redisMs ?? Infinity),
    }),
  );
}

/**
 * @param {Options} options
 * @param {import('./lib/peers.mjs').Peers} peers
 */
export async function benchOverload(options, peers) {
  if (!ensureCompiler()) throw new Error('the bench overload needs a C compiler, cc (Debian: gcc libc6-dev)');
  const names = peersOf(options, [REDIS, 'holdfast-3']);
  const floods = [];
  const crowds = [];
  if ('flood'.includes(options.case))
    for (const clients of options.connections === undefined ? FLOOD_CONNECTIONS : [options.connections])
      for (const name of names)
        floods.push(await onFresh(peers, name, (peer) => floodOf(peer, options, peers.scratch, clients)));
  const misses = floods.length === 0 ? [] : judgeFloods(floods);
  if ('connect'.includes(options.case)) {
    for (const name of names)
      crowds.push(
        await onFresh(peers, name, (peer) => crowdOf(peer, options, options.connections ?? CROWD_CONNECTIONS)),
      );
    for (const miss of judgeCrowds(crowds)) misses.push(miss);
  }
  console.log(misses.length === 0 ? 'No target is missed.\n' : `Missed targets:\n${misses.join('\n')}\n`);
  record(options, 'overload', { clients: options.clients, floods, crowds, misses });
  if (misses.length > 0) process.exitCode = 1;
}
