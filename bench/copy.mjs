// Measures what a standby's first copy costs the primary's clients, beside the full sync of a replica of redis-server.
// Small values are the hard case, since their cost is in the number of keys.
import { load, nowMs, twelveDigits } from './lib/load.mjs';
import { pause, until, Workplace } from './lib/lone.mjs';
import { cpuSeconds } from './lib/processes.mjs';
import { Client, encode } from './lib/resp.mjs';
import { fixed, medians, printTable, record } from './lib/results.mjs';

const KEYS = 400_000;
const DISK_BYTES = 4e9;
const COPY_MS_MAX = 600_000;
const PROBE_PAUSE_MS = 2;

/** @type {Record<string, (key: string) => string[]>} */
const CASES = {
  strings: (key) => ['SET', key, 'v'.repeat(100)],
  hashes: (key) => ['HSET', key, 'field', 'value'],
};

/**
 * @typedef {import('./lib/asking.mjs').Server} Server
 * @typedef {{ repeats: number, scale: number, base?: string }} Options
 * @typedef {{ seconds: number, longestMs: number, usPerKey: number }} Sample
 */

/** @param {Server} primary @param {Server} second */
async function copy(primary, second) {
  const [order, section, field] =
    primary.name === 'holdfast'
      ? [['HOLDFAST', 'FOLLOW', `127.0.0.1:${primary.port}`], 'following', 'follow_link']
      : [['REPLICAOF', '127.0.0.1', String(primary.port)], 'replication', 'master_link_status'];
  await second.control.call(...order); // at most 3
  await until('the copy', COPY_MS_MAX, async () => (await second.control.info(section)).get(field) === 'up');
}

/**
 * Returns the longest wait of a client that writes until `work` has ended.
 * @param {number} port @param {Promise<void>} work
 */
async function longestWaitMs(port, work) {
  const client = await Client.open(port);
  let [isOver, longestMs] = [false, 0];
  const probe = async () => {
    for (; !isOver; await pause(PROBE_PAUSE_MS)) {
      const startMs = nowMs();
      await client.call('SET', 'probe', '1');
      longestMs = Math.max(longestMs, nowMs() - startMs);
    }
  };
  try {
    await Promise.all([work.finally(() => (isOver = true)), probe()]);
  } finally {
    client.close();
  }
  return longestMs;
}

/**
 * @param {Options} options
 * @param {(place: Workplace, name: string) => Server} make
 * @param {(key: string) => string[]} commandOf
 * @param {number} keys
 * @returns {Promise<Sample>}
 */
async function sample(options, make, commandOf, keys) {
  const place = new Workplace(options, DISK_BYTES);
  try {
    const [primary, second] = [make(place, 'primary'), make(place, 'second')];
    for (const server of [primary, second]) await server.start({ snapshotter: false });
    const command = (/** @type {number} */ i) => encode(commandOf(`key:${twelveDigits(i)}`));
    await load({ port: primary.port, count: keys, command });
    const [startMs, cpuBefore] = [nowMs(), cpuSeconds(primary.pid)];
    const longestMs = await longestWaitMs(primary.port, copy(primary, second));
    const [seconds, cpu] = [(nowMs() - startMs) / 1000, cpuSeconds(primary.pid) - cpuBefore];
    if ((await second.control.call('DBSIZE')) < keys) throw new Error('the copy lacks keys');
    return { seconds, longestMs, usPerKey: (cpu * 1e6) / keys };
  } finally {
    await place.close();
  }
}

/** @param {Options} options */
export async function benchCopy(options) {
  const keys = Math.ceil(KEYS * options.scale);
  /** @type {Record<string, (place: Workplace, name: string) => Server>} */
  const makers = {
    redis: (place, name) => place.redis(name, ['--repl-diskless-sync-delay', '0']),
    holdfast: (place, name) => place.holdfast(name),
    ...(options.base && { 'holdfast-base': (place, name) => place.holdfast(name, [], options.base) }),
  };
  const rows = [];
  for (const [data, commandOf] of Object.entries(CASES)) {
    const runs = Object.entries(makers).map(([peer, make]) => ({ peer, make, samples: /** @type {Sample[]} */ ([]) }));
    for (let i = 0; i < options.repeats; i++)
      for (const { make, samples } of runs) samples.push(await sample(options, make, commandOf, keys));
    for (const { peer, samples } of runs) rows.push({ data, peer, .../** @type {Sample} */ (medians(samples)) });
  }
  console.log(`${keys} keys; medians of ${options.repeats} copies\n`);
  printTable(
    ['data', 'peer', 'seconds', 'longest wait in ms', "primary's µs a key"],
    rows.map(({ data, peer, seconds, longestMs, usPerKey }) => [
      data,
      peer,
      fixed(seconds, 1),
      fixed(longestMs, 0),
      // Redis does the work in a child process, whose time is not counted.
      peer === 'redis' ? undefined : fixed(usPerKey, 1),
    ]),
  );
  record(options, 'copy', { keys, repeats: options.repeats, rows });
}
