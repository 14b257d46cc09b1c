// Measures text search on 100,000 chunks of 200 words beside SQLite's FTS5, a MULTI of searches, and counts by brand.
import { spawnSync } from 'node:child_process';
import { askAll, besideOther, usedBytes } from './lib/asking.mjs';
import { closedLoop, load } from './lib/load.mjs';
import { Workplace } from './lib/lone.mjs';
import { isIndexed, Prose } from './lib/prose.mjs';
import { encode } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';

/** @import { Command, Options, Server } from './lib/asking.mjs' */
/** @typedef {Record<string, number>} Figures */
/** @typedef {Array<{ name: string, queries: string[][] }>} Batches */

const CHUNKS = 100_000;
const CHUNK_WORDS = 200;
/** Words of a query, and the number of such queries. */
const QUERIES = /** @type {const} */ ([
  [1, 500],
  [12, 100],
  [50, 40],
]);
const [PRODUCTS, BRANDS, COUNTS_AT_ONCE] = [150_000, 200, 8];
const [FILL, SIZE] = ['fill, s', 'index, times the text'];

/** @type {(words: string[]) => Command} */
const searchOf = (words) => ['FT.SEARCH', 'i', words.join('|'), 'NOCONTENT', 'WITHSCORES', 'DIALECT', 2];
/** @type {(chunks: string[]) => number} */
const bytesOf = (chunks) => chunks.reduce((sum, { length }) => sum + length, 0);

/**
 * FTS5 runs in memory and in its caller's process. It has no stopwords, so it gets the texts without them.
 * @param {string[]} chunks
 * @param {Batches} batches
 * @returns {Figures}
 */
function ofSqlite(chunks, batches) {
  const now = "SELECT 'mark', (julianday('now') - 2460000) * 86400000;";
  const script = [
    "CREATE TABLE chunks(body); CREATE VIRTUAL TABLE i USING fts5(body, content='', tokenize='porter unicode61');",
    ...chunks.map((text) => `INSERT INTO chunks VALUES('${text.split(' ').filter(isIndexed).join(' ')}');`),
    now,
    'INSERT INTO i(rowid, body) SELECT rowid, body FROM chunks;',
    now,
    ...batches.flatMap(({ queries }) => [
      ...queries.map(
        (words) => `SELECT rowid, bm25(i) FROM i WHERE i MATCH '"${words.join('" OR "')}"' ORDER BY 2 LIMIT 10;`,
      ),
      now,
    ]),
    "SELECT 'mark', sum(length(block)) FROM i_data;",
  ];
  const { error, status, stderr, stdout } = spawnSync('sqlite3', ['-bail'], {
    input: script.join('\n'),
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`sqlite3 has failed (apt-get install sqlite3): ${error?.message ?? stderr}`);
  const marks = Array.from(stdout.matchAll(/^mark\|(.*)$/gm), ([, value]) => Number(value));
  const msOf = (/** @type {number} */ step) => Number(marks[step + 1]) - Number(marks[step]);
  return {
    [FILL]: msOf(0) / 1000,
    [SIZE]: Number(marks.at(-1)) / bytesOf(chunks),
    ...Object.fromEntries(batches.map(({ name, queries }, i) => [name, msOf(i + 1) / queries.length])),
  };
}

/**
 * Sends the searches in one MULTI, and resolves to its duration and the longest wait of another client.
 * @param {number} port
 * @param {string[][]} queries
 */
function inTransaction(port, queries) {
  const commands = [['MULTI'], ...queries.map(searchOf), ['EXEC']];
  return besideOther(port, async () => {
    const { replies } = await askAll(port, commands.length, commands.length, (i) => commands[i] ?? []);
    const pages = replies.at(-1)?.filter((page) => Array.isArray(page));
    if (pages?.length !== queries.length) throw new Error(`EXEC has answered ${String(replies.at(-1)).slice(0, 200)}`);
  });
}

/**
 * @param {Server} node
 * @param {string[]} chunks
 * @param {Batches} batches
 * @param {boolean} hasTransactions
 */
async function ofChunks(node, chunks, batches, hasTransactions) {
  const { control, port } = node;
  /** @type {(key: number, chunk: number) => string} */
  const writeOf = (key, chunk) =>
    encode(['HSET', `chunk:${key % chunks.length}`, 'body', String(chunks[chunk % chunks.length])]);
  await load({ port, count: chunks.length, command: (/** @type {number} */ i) => writeOf(i, i) });
  const plainBytes = await usedBytes(node);
  const fill = await besideOther(port, async () => {
    await control.call('FT.CREATE', 'i', 'SCHEMA', 'body', 'TEXT');
    await control.call('FT.SEARCH', 'i', '*', 'LIMIT', '0', '0', 'TIMEOUT', '0');
  });
  /** @type {Figures} */
  const figures = { [FILL]: fill.seconds, [SIZE]: ((await usedBytes(node)) - plainBytes) / bytesOf(chunks) };
  for (const { name, queries } of batches) {
    const { perSecond, replies } = await askAll(port, queries.length, 1, (i) => searchOf(queries[i] ?? []));
    if (!replies.every(([total]) => typeof total === 'number')) throw new Error(`${name}: a search has failed`);
    figures[name] = 1000 / perSecond;
  }
  if (!hasTransactions) return figures;
  const queries = batches[1]?.queries ?? [];
  const alone = await inTransaction(port, queries);
  const stop = { asked: false };
  let written = 0;
  const first = () => writeOf(7919 * written, ++written);
  const writers = closedLoop({
    port,
    clients: 20,
    stop,
    first,
    onDone: undefined,
    second: undefined,
    replyEnd: undefined,
  });
  const busy = await inTransaction(port, queries).finally(() => (stop.asked = true));
  await writers;
  return {
    ...figures,
    "other's wait in the fill, ms": fill.waitMs,
    [`MULTI of ${queries.length} searches, s`]: alone.seconds,
    "other's wait meanwhile, ms": alone.waitMs,
    'the same beside 20 writers, s': busy.seconds,
    "other's wait then, ms": busy.waitMs,
    'chunks replaced a second then': written / busy.seconds,
  };
}

/**
 * @param {Server} node
 * @param {number} count
 * @returns {Promise<Figures>}
 */
async function ofFacets({ control, port }, count) {
  await control.call('FT.CREATE', 'p', 'PREFIX', '1', 'product:', 'SCHEMA', 'brand', 'TAG');
  await load({
    port,
    count,
    command: (/** @type {number} */ i) => encode(['HSET', `product:${i}`, 'brand', `brand ${i % BRANDS}`]),
  });
  await control.call('FT.INFO', 'p');
  const facets = 'FT.AGGREGATE p * GROUPBY 1 @brand REDUCE COUNT 0 AS count'.split(' ');
  const { medianMs } = await askAll(port, 5, 1, () => facets);
  let answered = 0;
  const ask = async () => {
    const [outcome] = await Promise.allSettled([askAll(port, 1, 1, () => facets)]);
    if (outcome.status === 'fulfilled' && outcome.value.replies[0]?.length === 1 + BRANDS) answered++;
  };
  const { waitMs } = await besideOther(port, () => Promise.all(Array.from({ length: COUNTS_AT_ONCE }, ask)));
  return {
    'count by brand, ms': medianMs,
    [`answered of ${COUNTS_AT_ONCE} at once`]: answered,
    "other's wait in those, ms": waitMs,
  };
}

/** @param {Options} options */
export async function benchText(options) {
  const count = Math.max(100, Math.round(CHUNKS * options.scale));
  const place = new Workplace(options, 10_000 * count + 1e9);
  /** @type {[Figures, Figures]} */
  const [figures, sqlite] = [{}, {}];
  try {
    const node = place.holdfast('text');
    await node.start({ snapshotter: false });
    if ('facets'.includes(options.case)) {
      Object.assign(figures, await ofFacets(node, Math.max(BRANDS, Math.round(PRODUCTS * options.scale))));
      await node.control.call('FLUSHALL', 'SYNC');
    }
    if ('words in transactions'.includes(options.case)) {
      const prose = new Prose();
      const chunks = Array.from({ length: count }, () => prose.words(CHUNK_WORDS).join(' '));
      const batches = QUERIES.map(([words, length]) => ({
        name: `best ten for ${words} words, ms`,
        queries: Array.from({ length }, () => prose.words(words, isIndexed)),
      }));
      Object.assign(figures, await ofChunks(node, chunks, batches, 'transactions'.includes(options.case)));
      await node.kill();
      if ('words'.includes(options.case)) Object.assign(sqlite, ofSqlite(chunks, batches));
    }
  } finally {
    await place.close();
  }
  printTable(
    [`${count} chunks`, '', 'Holdfast', 'FTS5'],
    Object.entries(figures).map(([name, value]) => [name, '', fixed(value), name in sqlite ? fixed(sqlite[name]) : '']),
  );
  record(options, 'text', { chunks: count, figures, sqlite });
}
