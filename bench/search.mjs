// Measures what an index on 1 M hashes costs and how fast it answers, and the memory of 1 M JSON documents.
// VALKEY_JSON names the file of Valkey's JSON module; with it the documents are measured there too.
import { VALKEY_9 } from '../scripts/newer-servers.mjs';
import { askAll, besideOther, usedBytes } from './lib/asking.mjs';
import { expectCount } from './lib/datasets.mjs';
import { load, Random } from './lib/load.mjs';
import { Workplace } from './lib/lone.mjs';
import { cpuSeconds, residentBytes } from './lib/processes.mjs';
import { encode } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/** @import { Options, Server } from './lib/asking.mjs' */

const KEYS = 1_000_000;
const WRITES = 200_000;
const SEARCHES = 2000;
const FOUND = 10;

/** @type {(i: number, tag: number, number: number) => string} */
const hashOf = (i, tag, number) =>
  encode(['HSET', `h:${i}`, 'tag', `t${tag}`, 'n', String(number), 'name', `name ${i}`]);

/**
 * Returns the processor time of all threads for an HSET that changes both indexed fields, in µs.
 * @param {Server} node
 * @param {number} keys
 * @param {number} round
 * @param {number} pipeline
 */
async function writeCost(node, keys, round, pipeline) {
  const [random, count] = [new Random(1 + round), Math.min(keys, WRITES / (pipeline === 1 ? 4 : 1))];
  const before = cpuSeconds(node.pid);
  const command = () => hashOf(random.below(keys), random.below(keys / FOUND), random.below(keys));
  await load({ port: node.port, count, command, clients: 50, pipeline });
  return (1e6 * (cpuSeconds(node.pid) - before)) / count;
}

/**
 * Gives each hash a tag that it shares with nine others, and a number of its own.
 * @param {Workplace} place
 * @param {number} keys
 * @param {number} rounds
 */
async function ofHashes(place, keys, rounds) {
  const [plain, indexed] = [place.holdfast('plain'), place.holdfast('indexed')];
  for (const node of [plain, indexed]) {
    await node.start({ snapshotter: false });
    await load({
      port: node.port,
      count: keys,
      command: (/** @type {number} */ i) => hashOf(i, i % (keys / FOUND), i),
    });
  }
  const { control, port } = indexed;
  const fill = await besideOther(port, async () => {
    await control.call('FT.CREATE', 'i', 'SCHEMA', 'tag', 'TAG', 'n', 'NUMERIC');
    await control.call('FT.INFO', 'i');
  });
  /** @type {(count: number, total: number, query: (i: number) => string, ...options: string[]) => Promise<number>} */
  const searchMs = async (count, total, query, ...options) => {
    const { medianMs, replies } = await askAll(port, count, 1, (i) => [
      'FT.SEARCH',
      'i',
      query((7919 * i) % (keys / FOUND)),
      ...options,
    ]);
    if (replies.some(([found]) => found !== total)) throw new Error(`${query(0)} has not found ${total}`);
    return medianMs;
  };
  const sorting = () => searchMs(5, keys, () => '*', 'SORTBY', 'n', 'DESC');
  /** @type {Record<string, number>} */
  const figures = {
    'search by tag, ms': await searchMs(SEARCHES, FOUND, (i) => `@tag:{t${i}}`),
    'search by range, ms': await searchMs(SEARCHES, FOUND, (i) => `@n:[${i} (${i + FOUND}]`),
    'search that sorts all, ms': await sorting(),
    "other's wait meanwhile, ms": (await besideOther(port, sorting)).waitMs,
    'fill, s': fill.seconds,
    "other's wait in the fill, ms": fill.waitMs,
    'bytes of the index a hash': ((await usedBytes(indexed)) - (await usedBytes(plain))) / keys,
  };
  for (const pipeline of [1, 16]) {
    /** @type {Array<[number, number]>} */
    const costs = [];
    for (let round = 0; round < rounds; round++)
      costs.push([
        await writeCost(plain, keys, round + 100 * pipeline, pipeline),
        await writeCost(indexed, keys, round + 100 * pipeline, pipeline),
      ]);
    figures[`HSET at pipeline ${pipeline}, µs without`] = median(costs.map(([without]) => without));
    figures[`HSET at pipeline ${pipeline}, times that`] = median(costs.map(([without, within]) => within / without));
  }
  for (const node of [plain, indexed]) await node.kill();
  return figures;
}

/**
 * Returns a document of 250 bytes.
 * @param {number} i
 */
function documentOf(i) {
  const number = String(i).padStart(7, '0');
  const address = { street: `${number} Main Street`, city: 'Springfield', zip: '12345' };
  const user = {
    id: 1e7 + i,
    name: `User ${number}`,
    email: `user${number}@example.com`,
    age: 20 + (i % 60),
    active: true,
  };
  const text = JSON.stringify({ ...user, tags: ['alpha', 'beta', 'gamma'], address, score: 12.5, note: '' });
  return text.replace('"note":"', `"note":"${'x'.repeat(250 - text.length)}`);
}

/**
 * @param {string} name
 * @param {Server} server
 * @param {number} keys
 */
async function ofDocuments(name, server, keys) {
  await server.start({ snapshotter: false });
  const emptyBytes = residentBytes(server.pid);
  await load({
    port: server.port,
    count: keys,
    command: (/** @type {number} */ i) => encode(['JSON.SET', `doc:${i}`, '$', documentOf(i)]),
  });
  await expectCount(server, keys, 'DBSIZE');
  const figures = {
    [`bytes a document, ${name}`]: (await usedBytes(server)) / keys,
    [`resident bytes a document, ${name}`]: (residentBytes(server.pid) - emptyBytes) / keys,
  };
  await server.kill();
  return figures;
}

/** @param {Options} options */
export async function benchSearch(options) {
  const keys = FOUND * Math.max(100, Math.round((KEYS / FOUND) * options.scale));
  const place = new Workplace(options, 1000 * keys + 1e9);
  const module = process.env['VALKEY_JSON'];
  /** @type {Record<string, number>} */
  const figures = {};
  try {
    if ('hashes'.includes(options.case)) Object.assign(figures, await ofHashes(place, keys, options.rounds));
    if ('documents'.includes(options.case)) {
      Object.assign(figures, await ofDocuments('Holdfast', place.holdfast('documents'), keys));
      const valkey = module && place.redis('valkey', ['--loadmodule', module], VALKEY_9.program);
      if (valkey) Object.assign(figures, await ofDocuments('Valkey', valkey, keys));
    }
  } finally {
    await place.close();
  }
  printTable(
    [`${keys} keys`, '', ''],
    Object.entries(figures).map(([name, value]) => [name, '', fixed(value)]),
  );
  record(options, 'search', { keys, figures });
}
