// Measures one node that holds four times its memory limit. The case `mixed`: memory, snapshots, restarts, hot clients,
// and the disk under overwrites. The case `cold`: GETs all over the data, beside Kvrocks.
import { spawn } from 'node:child_process';
import path from 'node:path';
import { ensureNewerServers, KVROCKS, whyMissing } from '../scripts/newer-servers.mjs';
import { nowMs } from './lib/load.mjs';
import { ONLY_ASKED_FOR, pause, until, Workplace } from './lib/lone.mjs';
import { machineBytes } from './lib/machine-memory.mjs';
import { PacedLoad } from './lib/paced.mjs';
import { childrenOf, cpuSeconds } from './lib/processes.mjs';
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { encode } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';
import { KINDS, nextValue, stringKey, VALUE_BYTES, writeAll } from './lib/tier-data.mjs';
import { burn } from './lib/windows.mjs';

const MiB = 1024 * 1024;
const DATA_BYTES = 4096 * MiB;
const LIMIT_BYTES = 1024 * MiB;
const TIER_BYTES = 450 * MiB;
/** Share of Kvrocks's memory that its block cache gets. Its write buffers and indexes take the rest. */
const BLOCK_CACHE_SHARE = 0.75;
/** Share of the strings that hot clients use. */
const HOT_SHARE = 0.05;
const HOT_LOAD = { clients: 10, perSecond: 1000 };
const COLD_READERS = path.join(import.meta.dirname, 'lib/cold-readers.mjs');
const WARM_MS = 10_000;
const WINDOW_MS = 20_000;
const SAMPLE_MS = 100;
const OVERWRITES = 3;
const DISK_BYTES = 50e9;
const SETTLE_MS_MAX = 600_000;

/**
 * @typedef {import('./lib/asking.mjs').Server} Server
 * @typedef {import('./lib/asking.mjs').Options} Options
 * @typedef {import('./lib/load.mjs').Random} Random
 */

/**
 * @param {Workplace} place
 * @param {number} scale
 */
async function startTiered(place, scale) {
  const tier = ['--tier-dir', path.join(place.folder, 'tier'), '--tier-memory', Math.max(16 * MiB, TIER_BYTES * scale)];
  const directives = [...ONLY_ASKED_FOR, '--memory-limit', LIMIT_BYTES, ...tier];
  const node = place.holdfast(
    'tiered',
    directives.map((word) => (typeof word === 'number' ? String(Math.round(word)) : word)),
  );
  await node.start({ snapshotter: true });
  return node;
}

/**
 * @param {Server} server
 * @param {string} name
 */
const figure = async ({ control }, name) => Number((await control.info('memory', 'tier')).get(name));

/**
 * Resolves to the result of `run`, and the most that `sample` gave meanwhile.
 * @template Result
 * @param {() => number | Promise<number>} sample
 * @param {() => Promise<Result>} run
 */
async function withPeak(sample, run) {
  let [peak, isOver] = [0, false];
  const sampling = async () => {
    for (; !isOver; await pause(SAMPLE_MS)) peak = Math.max(peak, await sample());
  };
  const [result] = await Promise.all([run().finally(() => (isOver = true)), sampling()]);
  return { result, peak };
}

/**
 * Runs redis-benchmark on each server in turn. Resolves to the medians by server.
 * @param {number} rounds
 * @param {{ port: number }[]} servers
 * @param {(string | number)[]} args
 */
async function inTurn(rounds, servers, args) {
  /** @type {{ rps: number, p99: number }[][]} */
  const samples = servers.map(() => []);
  // The first round warms up.
  for (let round = 0; round <= rounds; round++)
    for (const [i, { port }] of servers.entries()) {
      const sample = await redisBenchmark(port, ['-c', 50, ...args].map(String));
      if (round > 0 && sample !== undefined) samples[i]?.push(sample);
    }
  return samples.map((own) => ({ rps: median(own.map(({ rps }) => rps)), p99: median(own.map(({ p99 }) => p99)) }));
}

/**
 * Measures the rates of hot GETs and SETs as a share of those of a node that has only these keys, and no tier.
 * @param {Options} options
 * @param {Workplace} place
 * @param {Server} node
 * @param {number} keys
 */
async function hotRates({ rounds }, place, node, keys) {
  const plain = place.holdfast('plain');
  await plain.start({ snapshotter: true });
  await writeAll(plain.port, ['strings'], keys);
  const shareOf = async (/** @type {number} */ requests, /** @type {string[]} */ command) => {
    const [tiered, other] = await inTurn(rounds, [node, plain], ['-r', keys, '-n', requests, ...command]);
    return (tiered?.rps ?? NaN) / (other?.rps ?? NaN);
  };
  const hotGets = await shareOf(200_000, ['GET', 'string:__rand_int__']);
  const hotSets = await shareOf(40_000, ['SET', 'string:__rand_int__', nextValue()]);
  await plain.kill();
  return { hotGets, hotSets };
}

/**
 * Measures the p99 of hot clients while something else happens, and beside a process that burns as much CPU.
 * @param {Server} node
 * @param {number} count
 */
async function hotWaits(node, count) {
  const { port } = node;
  const hotKey = (/** @type {Random} */ random) => stringKey(random.below(Math.ceil(HOT_SHARE * count)));
  const commands = [
    (/** @type {Random} */ random) => encode(['GET', hotKey(random)]),
    (/** @type {Random} */ random) => encode(['SET', hotKey(random), nextValue()]),
  ];
  const loads = await Promise.all(commands.map((command) => PacedLoad.start({ port, ...HOT_LOAD, command })));
  /** Measures a window in which `run` runs. `others` are further processes whose processor time counts. */
  const during = async (/** @type {() => Promise<unknown>} */ run, /** @type {number[]} */ ...others) => {
    const pids = [process.pid, node.pid, ...childrenOf(node.pid), ...others];
    const used = () => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
    const [before, running] = [used(), run()];
    const windows = (await Promise.all(loads.map((load) => load.during(() => running)))).map(({ window }) => window);
    const [gets, sets] = windows.map(({ waits }) => waits.percentile(0.99));
    return { gets, sets, cores: (used() - before) / (windows[0]?.seconds ?? NaN) };
  };
  const besideColdReads = async () => {
    const readers = spawn(process.execPath, [COLD_READERS, String(port), String(count)], { stdio: 'inherit' });
    try {
      await pause(WARM_MS);
      const waits = await during(() => pause(WINDOW_MS), Number(readers.pid));
      if (readers.exitCode !== null) throw new Error('the readers of cold values have failed');
      return waits;
    } finally {
      readers.kill();
    }
  };
  try {
    await pause(WARM_MS);
    const quiet = await during(() => pause(WINDOW_MS));
    const rows = [{ beside: 'nothing', ...quiet }];
    const besideSnapshot = () => during(() => node.takeSnapshot());
    for (const [beside, measure] of Object.entries({ 'cold reads': besideColdReads, 'a snapshot': besideSnapshot })) {
      const busy = await measure();
      const cores = Math.min(1, Math.max(0.01, busy.cores - quiet.cores));
      const burning = await during(() => burn(cores, WINDOW_MS / 1000, {}));
      rows.push({ beside, ...busy }, { beside: 'a burner', ...burning, cores: burning.cores + cores });
    }
    return rows;
  } finally {
    for (const load of loads) await load.stop();
  }
}

/**
 * @param {Options} options
 * @param {number} scale
 * @param {boolean} isWhole
 */
async function measureMixed(options, scale, isWhole) {
  const place = new Workplace(options, DISK_BYTES * scale);
  const count = Math.round((DATA_BYTES * scale) / VALUE_BYTES / KINDS.length);
  try {
    const node = await startTiered(place, scale);
    const memory = () => (node.pid === undefined ? 0 : machineBytes(node.pid, false));
    const timed = async (/** @type {string} */ what, /** @type {() => Promise<unknown>} */ run) => {
      const startMs = nowMs();
      const { peak } = await withPeak(memory, run);
      const result = { seconds: (nowMs() - startMs) / 1000, bytes: peak };
      process.stderr.write(`${what}: ${fixed(result.seconds, 1)} s, ${Math.round(peak / MiB)} MiB\n`);
      return result;
    };
    const writing = await timed('writing', () => writeAll(node.port, KINDS, count));
    const dataBytes = await figure(node, 'used_memory');
    await node.untilFollowed?.();
    const snapshot = await timed('snapshot', () => node.takeSnapshot());
    await node.kill();
    const restart = await timed('restart', () => node.start({ snapshotter: true }));
    const sizes = { dataBytes, writing, snapshot, restart };
    if (!isWhole) return { sizes };
    const rates = await hotRates(options, place, node, Math.ceil(HOT_SHARE * count));
    const { result: waits, peak: busyBytes } = await withPeak(memory, () => hotWaits(node, count));
    // The overwrites take longer than all the rest, so these figures do not wait for them.
    printTable(
      ['hot clients beside', 'cores in all', 'GET p99 ms', 'SET p99 ms'],
      waits.map(({ beside, cores, gets, sets }) => [beside, fixed(cores), fixed(gets), fixed(sets)]),
    );
    console.log(`hot GETs ${fixed(rates.hotGets)} and SETs ${fixed(rates.hotSets)} of the rate without a tier\n`);
    const waste = async () => (await figure(node, 'tier_file_bytes')) / (await figure(node, 'tier_live_bytes'));
    const overwrite = async () => {
      for (let i = 0; i < OVERWRITES; i++) await writeAll(node.port, KINDS, count, true);
    };
    const { result: overwriting, peak: wasteMax } = await withPeak(waste, () => timed('overwriting', overwrite));
    return { sizes, whole: { ...rates, waits, busyBytes, overwriting, waste: await waste(), wasteMax } };
  } finally {
    await place.close();
  }
}

/** @param {Options} options */
async function benchMixed(options) {
  const tenth = await measureMixed(options, options.scale / 10, false);
  const { sizes, whole } = await measureMixed(options, options.scale, true);
  if (whole === undefined) return;
  printTable(
    ['data MiB', 'writing s', 'snapshot s', 'restart s', 'memory, writing', 'snapshot', 'restart'],
    [tenth.sizes, sizes].map(({ dataBytes, writing, snapshot, restart }) => [
      Math.round(dataBytes / MiB),
      ...[writing, snapshot, restart].map(({ seconds }) => fixed(seconds, 1)),
      ...[writing, snapshot, restart].map(({ bytes }) => fixed(bytes / dataBytes)),
    ]),
  );
  console.log(
    `memory ${fixed(whole.busyBytes / sizes.dataBytes)} of the data beside hot clients, ` +
      `${fixed(whole.overwriting.bytes / sizes.dataBytes)} under overwrites\n` +
      `the tier's file is ${fixed(whole.waste)} times its live data after them, and ${fixed(whole.wasteMax)} at most\n`,
  );
  record(options, 'tier', { tenth: tenth.sizes, sizes, ...whole });
}

/** Kvrocks has no direct reads. This keeps its files out of the page cache, which would otherwise hold all the data. */
const UNCACHE = `
import glob, os, sys, time
while True:
    for name in glob.glob(sys.argv[1] + '/db/*.sst'):
        try:
            with open(name, 'rb') as file: os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        except FileNotFoundError: pass
    time.sleep(1)`;

/** @param {Options} options */
async function benchColdReads(options) {
  ensureNewerServers([KVROCKS]);
  if (whyMissing(KVROCKS) !== undefined) return console.log(`cold reads are skipped: ${whyMissing(KVROCKS)}\n`);
  const place = new Workplace(options, DISK_BYTES * options.scale);
  const count = Math.round((DATA_BYTES * options.scale) / VALUE_BYTES);
  const cacheMiB = Math.ceil((BLOCK_CACHE_SHARE * LIMIT_BYTES * options.scale) / MiB);
  const kvrocks = place.kvrocks(KVROCKS.program, ['--rocksdb.block_cache_size', String(cacheMiB)]);
  const uncache = spawn('python3', ['-c', UNCACHE, path.join(place.folder, 'kvrocks')], { stdio: 'inherit' });
  try {
    const node = await startTiered(place, options.scale);
    await kvrocks.start({ snapshotter: false });
    for (const { port } of [node, kvrocks]) await writeAll(port, ['strings'], count);
    await node.untilFollowed?.();
    await until('the end of the compactions of Kvrocks', SETTLE_MS_MAX, async () => {
      const before = cpuSeconds(kvrocks.pid);
      await pause(2000);
      return cpuSeconds(kvrocks.pid) - before < 0.1;
    });
    const servers = [node, kvrocks];
    const rates = await inTurn(options.rounds, servers, ['-r', count, '-n', 150_000, 'GET', 'string:__rand_int__']);
    const rows = servers.map(({ pid }, i) => ({
      server: i === 0 ? 'Holdfast' : 'Kvrocks',
      ...rates[i],
      bytes: machineBytes(pid, false),
    }));
    printTable(
      ['cold GETs on', 'a second', 'p99 ms', 'memory MiB'],
      rows.map(({ server, rps, p99, bytes }) => [server, fixed(rps, 0), fixed(p99), Math.round(bytes / MiB)]),
    );
    record(options, 'tier-cold', { count, rows });
  } finally {
    uncache.kill();
    await place.close();
  }
}

/** @param {Options} options */
export async function benchTier(options) {
  if ('mixed'.includes(options.case)) await benchMixed(options);
  if ('cold'.includes(options.case)) await benchColdReads(options);
}
