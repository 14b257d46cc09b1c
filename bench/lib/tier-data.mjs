// Data for the bench of the tier: values of 2 KB that do not compress well, as four kinds of keys.
import { randomBytes } from 'node:crypto';
import { load, twelveDigits } from './load.mjs';
import { encode } from './resp.mjs';

export const VALUE_BYTES = 2048;
const POOL_BYTES = 32 * 1024 * 1024;
/** A prime, so that multiplying by it visits all numbers below a count in a scattered order. */
const STRIDE = 1_000_003;

const pool = randomBytes(POOL_BYTES).toString('base64url');
let poolAt = 0;

export function nextValue() {
  poolAt = (poolAt + VALUE_BYTES + 1) % POOL_BYTES;
  return pool.slice(poolAt, poolAt + VALUE_BYTES);
}

/** Names a string as redis-benchmark's `string:__rand_int__` does. */
export const stringKey = (/** @type {number} */ i) => `string:${twelveDigits(i)}`;

/**
 * Commands that write value `i` of `count`, or write it again. A job has the fields that BullMQ leaves when it is done.
 * @type {Record<string, (i: number, count: number) => (string | number)[]>}
 */
const WRITES = {
  strings: (i) => ['SET', stringKey(i), nextValue()],
  documents: (i) => ['JSON.SET', `order:${i}`, '$', `{"id":${i},"state":"shipped","notes":"${nextValue()}"}`],
  jobs: (i) => [
    ...['HSET', `bull:orders:${i}`, 'name', 'ship', 'data', `{"notes":"${nextValue()}"}`, 'opts', '{"attempts":0}'],
    ...['timestamp', Date.now(), 'delay', 0, 'priority', 0, 'processedOn', Date.now(), 'ats', 1, 'atm', 1],
    ...['returnvalue', 'null', 'finishedOn', Date.now()],
  ],
  stream: (_, count) => ['XADD', 'events', 'MAXLEN', '~', count, '*', 'data', nextValue()],
};

export const KINDS = Object.keys(WRITES);

/**
 * Writes `count` values of each kind, the kinds in turn. `again`: overwrites them in a scattered order instead.
 * @param {number} port
 * @param {string[]} kinds
 * @param {number} count
 * @returns {Promise<number>} seconds
 */
export async function writeAll(port, kinds, count, again = false) {
  const writes = kinds.flatMap((kind) => WRITES[kind] ?? []);
  const seconds = await load({
    port,
    count: count * writes.length,
    command: (/** @type {number} */ n) => {
      const i = Math.floor(n / writes.length);
      return encode(writes[n % writes.length]?.(again ? (i * STRIDE) % count : i, count).map(String));
    },
  });
  if (again || !kinds.includes('jobs')) return seconds;
  const complete = (/** @type {number} */ i) => encode(['ZADD', 'bull:orders:completed', Date.now(), i].map(String));
  return seconds + (await load({ port, count, command: complete }));
}
