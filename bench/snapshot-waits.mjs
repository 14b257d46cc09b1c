// Measures what clients of a cluster wait over a snapshot, while a large sorted set changes all the time: on the
// leader, and on the follower that writes the snapshot. A window with a burner on that follower's CPU is the control:
// it shows how much waits differ for reasons other than the snapshot.
import { execFileSync } from 'node:child_process';
import os from 'node:os';
import { loadBoard } from './lib/datasets.mjs';
import { Histogram } from './lib/histogram.mjs';
import { saturationOf, twelveDigits } from './lib/load.mjs';
import { pause, Workplace } from './lib/lone.mjs';
import { PacedLoad } from './lib/paced.mjs';
import { childrenOf, cpuSeconds } from './lib/processes.mjs';
import { encode } from './lib/resp.mjs';
import { fixed, printTable, record } from './lib/results.mjs';
import { saved, startMembers } from './lib/three-nodes.mjs';
import { burn } from './lib/windows.mjs';

const CLIENTS = 50;
/** Linearizable reads on the follower that writes. */
const READERS = { clients: 4, perSecond: 200 };
const WARM_UP_MS = 3000;
const LEADER_RATIO_MAX = 1.2;
const DISK_BYTES = 8e9;
const LAST_CPU = os.cpus().length - 1;
const WRITTEN = 'this node has written a snapshot';
const WINDOWS = ['no snapshot', 'a snapshot', 'a burner'];

/**
 * @typedef {import('./lib/load.mjs').Random} Random
 * @typedef {import('./lib/three-nodes.mjs').Member} Member
 * @typedef {import('./lib/three-nodes.mjs').Options} Options
 */

/**
 * Resolves to each load's waits while `run` runs, to its seconds, and to the CPU seconds of each group of processes.
 * @param {PacedLoad[]} loads
 * @param {number[][]} groups
 * @param {() => Promise<unknown>} run
 * @returns {Promise<{ waits: Histogram[], seconds: number, cpu: number[] }>}
 */
async function during(loads, groups, run) {
  const used = () => groups.map((pids) => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0));
  const before = used();
  const running = run();
  const windows = (await Promise.all(loads.map((load) => load.during(() => running)))).map(({ window }) => window);
  const cpu = used().map((seconds, at) => seconds - (before[at] ?? 0));
  return { waits: windows.map(({ waits }) => waits), seconds: windows[0]?.seconds ?? 0, cpu };
}

/**
 * @param {number} pid
 * @param {string} cpus
 */
const pin = (pid, cpus) => execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cpus, String(pid)]);

/**
 * Gives the follower that writes snapshots, and the snapshotters, one CPU of their own, as another machine would.
 * Resolves to that follower.
 * @param {Member[]} members
 * @param {Member} leader
 */
async function setWriterApart(members, leader) {
  await saved(leader);
  const writer = members.find((member) => member !== leader && member.logged(WRITTEN) !== undefined);
  if (writer === undefined) throw new Error('no follower has written the snapshot');
  if (LAST_CPU === 0) throw new Error('snapshot-waits needs two CPUs');
  for (const { pid } of members) {
    for (const child of childrenOf(pid)) pin(child, String(LAST_CPU));
    pin(pid, pid === writer.pid ? String(LAST_CPU) : `0-${LAST_CPU - 1}`);
  }
  pin(process.pid, `0-${LAST_CPU - 1}`);
  return writer;
}

/** @param {Options} options */
export async function benchSnapshotWaits(options) {
  const { members: count, repeats, share } = options;
  const player = (/** @type {Random} */ random) => `player:${twelveDigits(random.below(count))}`;
  const write = (/** @type {Random} */ random) => encode(['ZINCRBY', 'board', '1', player(random)]);
  const read = (/** @type {Random} */ random) => encode(['ZSCORE', 'board', player(random)]);
  const place = new Workplace(options, DISK_BYTES * options.scale);
  /** @type {PacedLoad[]} */
  const loads = [];
  try {
    const { members, leader } = await startMembers(place, false);
    await loadBoard(leader, count);
    const writer = await setWriterApart(members, leader);
    const perSecond = Math.round(share * (await saturationOf({ port: leader.port, clients: CLIENTS, first: write })));
    loads.push(await PacedLoad.start({ port: leader.port, clients: CLIENTS, perSecond, command: write }));
    loads.push(await PacedLoad.start({ port: writer.port, ...READERS, command: read }));
    await pause(WARM_UP_MS);
    const groups = [[leader.pid], [writer.pid, ...members.flatMap(({ pid }) => childrenOf(pid))]];
    const windows = ['leader', 'writing follower'].map((node) =>
      WINDOWS.map((window) => ({ node, window, waits: new Histogram(), cores: 0 })),
    );
    for (let i = 0; i < repeats; i++) {
      const before = writer.logged(WRITTEN)?.['index'];
      const saving = await during(loads, groups, () => saved(leader));
      const quiet = await during(loads, groups, () => pause(saving.seconds * 1000));
      const cores = ((saving.cpu[1] ?? 0) - (quiet.cpu[1] ?? 0)) / saving.seconds;
      const burning = await during(loads, groups, () => burn(cores, saving.seconds, { cpus: String(LAST_CPU) }));
      if (writer.logged(WRITTEN)?.['index'] === before) throw new Error('another node has written the snapshot');
      for (const [kind, { waits, cpu, seconds }] of [quiet, saving, burning].entries())
        for (const [node, one] of waits.entries()) {
          const sum = windows[node]?.[kind];
          if (sum === undefined) continue;
          sum.waits.add(one);
          sum.cores += (cpu[node] ?? 0) / seconds / repeats;
        }
      process.stderr.write(`snapshot ${i + 1} of ${repeats}: ${saving.seconds.toFixed(1)} s\n`);
    }
    report(
      options,
      perSecond,
      windows.flat().map(({ waits, ...row }) => ({ ...row, ...waits.summary() })),
    );
  } finally {
    for (const load of loads) await load.stop();
    await place.close();
    pin(process.pid, `0-${LAST_CPU}`);
  }
}

/**
 * @param {Options} options
 * @param {number} perSecond
 * @param {{ node: string, window: string, cores: number, p50: number, p99: number, p999: number, max: number }[]} rows
 */
function report(options, perSecond, rows) {
  const { members, repeats, share } = options;
  console.log(
    `${members} members; ${perSecond} ZINCRBYs a second, ${share} of what saturates the cluster; ${repeats} snapshots; ms\n`,
  );
  printTable(
    ['clients on the', 'window', 'cores', 'p50', 'p99', 'p99.9', 'longest'],
    rows.map(({ node, window, cores, p50, p99, p999, max }) => [
      node,
      window,
      fixed(cores),
      ...[p50, p99, p999, max].map((ms) => fixed(ms, 1)),
    ]),
  );
  const ratioOf = (/** @type {'p999' | 'max'} */ of) => (rows[1]?.[of] ?? NaN) / (rows[0]?.[of] ?? NaN);
  const ratios = { p999: ratioOf('p999'), max: ratioOf('max') };
  console.log(
    `on the leader, p99.9 is ${fixed(ratios.p999)}× and the longest wait ${fixed(ratios.max)}× that without a snapshot (to be at most ${LEADER_RATIO_MAX})\n`,
  );
  record(options, 'snapshot-waits', { members, repeats, share, perSecond, ratios, rows });
}
