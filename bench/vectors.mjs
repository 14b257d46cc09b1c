// Measures search among 100,000 vectors of 768 numbers, exactly and in cells, beside the vector sets of Redis 8.8, which
// search a graph.
import { REDIS_8, whyMissing } from '../scripts/newer-servers.mjs';
import { askAll, besideOther, usedBytes } from './lib/asking.mjs';
import { DIMENSIONS, makeVectors, NEAREST, plainSearch, SHAPES } from './lib/embeddings.mjs';
import { nowMs } from './lib/load.mjs';
import { until, Workplace } from './lib/lone.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/** @import { Command, Options, Server } from './lib/asking.mjs' */
/**
 * @typedef {{ name: string, queries: number, search: (blob: Buffer) => Command }} Way
 * @typedef {{ prepare: string[], insert: (key: string, blob: Buffer) => Command, ways: [Way, ...Way[]] }} Commands
 * @typedef {{ count: number, blobOf: (i: number) => Buffer, truths: number[][] }} Data
 * @typedef {Record<string, Record<string, number>>} Figures
 */

const VECTORS = 100_000;
/** Different queries in a round: so many that the processor's caches cannot hold their neighbours. */
const QUERIES = 1000;
const EXACT_QUERIES = 20;
/** Queries whose answers are compared with the true neighbours. */
const JUDGED_QUERIES = 100;
const TRAINING_MS_MAX = 900_000;

/** @type {(name: string, queries: number, options?: string) => Way} */
const knn = (name, queries, options = '') => ({
  name,
  queries,
  search: (blob) => [
    'FT.SEARCH',
    'i',
    `*=>[KNN ${NEAREST} @v $q${options}]`,
    ...'NOCONTENT TIMEOUT 0 DIALECT 2 PARAMS 2 q'.split(' '),
    blob,
  ],
});
/** @type {(name: string, options: Command) => Way} */
const vsim = (name, options) => ({
  name,
  queries: QUERIES,
  search: (blob) => ['VSIM', 'set', 'FP32', blob, 'COUNT', NEAREST, ...options],
});

/** @type {Commands} */
const OF_BASE = {
  prepare: [`FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`],
  insert: (key, blob) => ['HSET', key, 'v', blob],
  ways: [knn('exact', EXACT_QUERIES, ' HYBRID_POLICY ADHOC_BF')],
};
/** @type {Commands} */
const OF_HOLDFAST = {
  ...OF_BASE,
  prepare: [...OF_BASE.prepare, 'CONFIG SET search-approximate yes'],
  ways: [knn('cells', QUERIES), knn('EF_RUNTIME 100', QUERIES, ' EF_RUNTIME 100'), ...OF_BASE.ways],
};
/** @type {Commands} */
const OF_REDIS = {
  prepare: [],
  insert: (key, blob) => ['VADD', 'set', 'FP32', blob, key],
  ways: [vsim('default', []), ...[25, 50, 200].map((effort) => vsim(`EF ${effort}`, ['EF', effort]))],
};

/**
 * Fills a server, and starts it again from its snapshot.
 * @param {Server} server
 * @param {Commands} commands
 * @param {Data} data
 */
async function fill(server, { prepare, insert, ways }, { count, blobOf }) {
  const { port } = server;
  await server.start({ snapshotter: true });
  for (const command of prepare) await server.control.call(...command.split(' '));
  const inserted = await askAll(port, count, 32, (i) => insert(`v:${i}`, blobOf(i)));
  await server.untilFollowed?.();
  await server.takeSnapshot();
  await server.kill();
  const startMs = nowMs();
  await server.start({ snapshotter: false });
  await askAll(port, 1, 1, () => ways[0].search(blobOf(count)));
  const readySeconds = (nowMs() - startMs) / 1000;
  const isTrained = async () => (await server.control.info('search')).get('search_approximate_training') !== '1';
  const { seconds, waitMs } = await besideOther(port, () => until('the training', TRAINING_MS_MAX, isTrained));
  const bytes = (await usedBytes(server)) / count;
  return { inserts: inserted.perSecond, readySeconds, trainingSeconds: seconds, trainingWaitMs: waitMs, bytes };
}

/**
 * Measures all ways in alternating rounds.
 * @param {Array<Way & { port: number }>} ways
 * @param {Data} data
 * @param {number} rounds
 * @returns {Promise<Figures>}
 */
async function searchAll(ways, { count, blobOf, truths }, rounds) {
  const runs = ways.map((way) => ({ ...way, rates: /** @type {number[]} */ ([]), recall: 0, waitMs: 0 }));
  for (let round = 0; round < rounds; round++)
    for (const run of runs) {
      const ask = () => askAll(run.port, run.queries, 1, (i) => run.search(blobOf(count + i)));
      if (round === 0) run.waitMs = (await besideOther(run.port, ask)).waitMs;
      const { perSecond, replies } = await ask();
      const hits = truths
        .slice(0, run.queries)
        .flatMap((places, i) => places.map((at) => replies[i]?.includes(`v:${at}`)));
      run.rates.push(perSecond);
      run.recall = hits.filter(Boolean).length / hits.length;
    }
  return Object.fromEntries(
    runs.map(({ name, rates, recall, waitMs }) => [name, { searches: median(rates), recall, waitMs }]),
  );
}

/**
 * @param {Options & { base?: string }} options
 * @param {Data} data
 */
async function measure(options, data) {
  const place = new Workplace(options, (options.base === undefined ? 16 : 32) * data.count * DIMENSIONS + 1e9);
  /** @type {Record<string, [Server, Commands]>} */
  const servers = { holdfast: [place.holdfast('holdfast'), OF_HOLDFAST] };
  if (options.base !== undefined) servers.base = [place.holdfast('base', [], options.base), OF_BASE];
  if (whyMissing(REDIS_8) !== undefined) console.log(whyMissing(REDIS_8));
  else if (options.givenPeers?.includes('redis-8') !== false)
    servers['redis-8'] = [place.redis('redis', [], REDIS_8.program), OF_REDIS];
  try {
    /** @type {Figures} */
    const peers = {};
    for (const [name, [server, commands]] of Object.entries(servers)) peers[name] = await fill(server, commands, data);
    const ways = Object.entries(servers).flatMap(([name, [{ port }, commands]]) =>
      commands.ways.map((way) => ({ ...way, name: `${name}, ${way.name}`, port })),
    );
    return { peers, ways: await searchAll(ways, data, options.rounds) };
  } finally {
    await place.close();
  }
}

/** @param {Figures} all */
const rowsOf = (all) =>
  Object.entries(all).map(([name, figures]) => [name, ...Object.values(figures).map((value) => fixed(value))]);

/** @param {Options} options */
export async function benchVectors(options) {
  const count = Math.max(1000, Math.round(VECTORS * options.scale));
  for (const [name, shape] of Object.entries(SHAPES).filter(([each]) => each.includes(options.case))) {
    const all = makeVectors(shape, count + QUERIES);
    const { peers, ways } = await measure(options, {
      count,
      blobOf: (i) => Buffer.from(all.buffer, 4 * i * DIMENSIONS, 4 * DIMENSIONS),
      truths: Array.from({ length: JUDGED_QUERIES }, (_, i) => plainSearch(all, count, count + i)),
    });
    console.log(`${name}: the ${NEAREST} nearest of ${count} vectors; to be as fast as Redis, at a recall of 0.95\n`);
    printTable(['search', 'a second', 'recall', "other's wait ms"], rowsOf(ways));
    printTable(
      ['peer', 'inserts/s', 'ready after s', 'training s', "other's wait ms", 'bytes a vector'],
      rowsOf(peers),
    );
    record(options, 'vectors', { case: name, count, peers, ways });
  }
}
