// Measures exact search among 100,000 vectors of 768 numbers, beside the vector sets of Redis 8.8, which search a graph,
// and beside the same exact loop in plain JavaScript.
import { REDIS_8, whyMissing } from '../scripts/newer-servers.mjs';
import { askAll, besideOther, usedBytes } from './lib/asking.mjs';
import { nowMs, Random } from './lib/load.mjs';
import { Workplace } from './lib/lone.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/** @import { Command, Options, Server } from './lib/asking.mjs' */
/**
 * @typedef {{ prepare?: string, insert: (key: string, blob: Buffer) => Command, search: (blob: Buffer) => Command }} Commands
 * @typedef {{ count: number, blobOf: (i: number) => Buffer, truths: string[][], plain: (round: number) => number }} Data
 */

const VECTORS = 100_000;
const DIMENSIONS = 768;
const CLUSTERS = 200;
const QUERIES = 50;
const NEAREST = 10;

/**
 * Returns unit vectors around some centres, with as much noise as centre.
 * @param {number} count
 */
function makeVectors(count) {
  const random = new Random(7);
  const noise = () => (random.below(2001) + random.below(2001) + random.below(2001)) / 1000 - 3;
  const centres = Array.from({ length: CLUSTERS }, () => Float32Array.from({ length: DIMENSIONS }, noise));
  const all = new Float32Array(count * DIMENSIONS);
  for (let i = 0; i < count; i++) {
    const vector = /** @type {Float32Array} */ (centres[random.below(CLUSTERS)]).map((number) => number + noise());
    const length = Math.sqrt(vector.reduce((sum, number) => sum + number * number, 0));
    all.set(
      vector.map((number) => number / length),
      i * DIMENSIONS,
    );
  }
  return all;
}

/**
 * @param {Float32Array} all
 * @param {number} at
 * @param {Float32Array} query
 */
function dot(all, at, query) {
  let sum = 0;
  for (let i = 0; i < query.length; i++) sum += /** @type {number} */ (all[at + i]) * /** @type {number} */ (query[i]);
  return sum;
}

/**
 * Returns the keys of the nearest among the first `count` vectors.
 * @param {Float32Array} all
 * @param {number} count
 * @param {number} place
 */
function plainSearch(all, count, place) {
  const query = all.subarray(place * DIMENSIONS, (place + 1) * DIMENSIONS);
  /** @type {Array<{ i: number, product: number }>} */
  let best = [];
  for (let i = 0; i < count; i++) {
    const product = dot(all, i * DIMENSIONS, query);
    if (product > (best[NEAREST - 1]?.product ?? -Infinity))
      best = [...best, { i, product }].sort((a, b) => b.product - a.product).slice(0, NEAREST);
  }
  return best.map(({ i }) => `v:${i}`);
}

/** @type {Commands} */
const OF_HOLDFAST = {
  prepare: `FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`,
  insert: (key, blob) => ['HSET', key, 'v', blob],
  search: (blob) => [
    'FT.SEARCH',
    'i',
    `*=>[KNN ${NEAREST} @v $q]`,
    'NOCONTENT',
    'TIMEOUT',
    0,
    'PARAMS',
    2,
    'q',
    blob,
    'DIALECT',
    2,
  ],
};
/** @type {Commands} */
const OF_REDIS = {
  insert: (key, blob) => ['VADD', 'set', 'FP32', blob, key],
  search: (blob) => ['VSIM', 'set', 'FP32', blob, 'COUNT', NEAREST],
};

/**
 * @param {Server} server
 * @param {Commands} commands
 * @param {Data} data
 * @param {number} rounds
 * @returns {Promise<Record<string, number>>}
 */
async function measure(server, { prepare, insert, search }, { count, blobOf, truths, plain }, rounds) {
  const { port } = server;
  await server.start({ snapshotter: true });
  if (prepare !== undefined) await server.control.call(...prepare.split(' '));
  const inserted = await askAll(port, count, 32, (i) => insert(`v:${i}`, blobOf(i)));
  await server.untilFollowed?.();
  await server.takeSnapshot();
  await server.kill();
  const startMs = nowMs();
  const searchAll = (/** @type {number} */ queries) => askAll(port, queries, 1, (i) => search(blobOf(count + i)));
  await server.start({ snapshotter: false });
  await searchAll(1);
  const readySeconds = (nowMs() - startMs) / 1000;
  const { waitMs } = await besideOther(port, () => searchAll(QUERIES));
  /** @type {Array<Awaited<ReturnType<typeof askAll>> & { plainMs: number }>} */
  const samples = [];
  for (let round = 0; round < rounds; round++) samples.push({ ...(await searchAll(QUERIES)), plainMs: plain(round) });
  const found = truths.flatMap((keys, i) => keys.filter((key) => samples[0]?.replies[i]?.includes(key)));
  return {
    searches: median(samples.map(({ perSecond }) => perSecond)),
    ofPlain: median(samples.map(({ medianMs, plainMs }) => plainMs / medianMs)),
    recall: found.length / (QUERIES * NEAREST),
    inserts: inserted.perSecond,
    readySeconds,
    waitMs,
    bytes: (await usedBytes(server)) / count,
  };
}

/** @param {Options} options */
export async function benchVectors(options) {
  const count = Math.max(1000, Math.round(VECTORS * options.scale));
  const all = makeVectors(count + QUERIES);
  /** @type {Data} */
  const data = {
    count,
    blobOf: (i) => Buffer.from(all.buffer, 4 * i * DIMENSIONS, 4 * DIMENSIONS),
    truths: Array.from({ length: QUERIES }, (_, i) => plainSearch(all, count, count + i)),
    plain(round) {
      const startMs = nowMs();
      plainSearch(all, count, count + (round % QUERIES));
      return nowMs() - startMs;
    },
  };
  const place = new Workplace(options, 16 * count * DIMENSIONS + 1e9);
  /** @type {Record<string, [Server, Commands]>} */
  const servers = { holdfast: [place.holdfast('holdfast'), OF_HOLDFAST] };
  if (whyMissing(REDIS_8) !== undefined) console.log(whyMissing(REDIS_8));
  else if (options.givenPeers?.includes('redis-8') !== false)
    servers['redis-8'] = [place.redis('redis', [], REDIS_8.program), OF_REDIS];
  /** @type {Record<string, Record<string, number>>} */
  const peers = {};
  try {
    for (const [name, [server, commands]] of Object.entries(servers)) {
      peers[name] = await measure(server, commands, data, options.rounds);
      await server.kill();
    }
  } finally {
    await place.close();
  }
  console.log(
    `the ${NEAREST} nearest of ${count} vectors of ${DIMENSIONS}; to be 5 times as fast as plain JavaScript\n`,
  );
  printTable(
    ['peer', 'searches/s', 'times plain', 'recall', 'inserts/s', 'ready after s', "other's wait ms", 'bytes a vector'],
    Object.entries(peers).map(([name, figures]) => [name, ...Object.values(figures).map((value) => fixed(value))]),
  );
  record(options, 'vectors', { count, peers });
}
