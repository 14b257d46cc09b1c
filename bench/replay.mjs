// Kills all three nodes at random moments of a BullMQ load, and measures the processor time that each takes to serve
// again, beside the estimate that its INFO gave just before.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { Workplace } from './lib/lone.mjs';
import { threadMs } from './lib/processes.mjs';
import { fixed, printTable, record } from './lib/results.mjs';
import { field, leaderOf } from './lib/three-nodes.mjs';

const JOBS = 100_000;
const KILLS = 5;
const REPLAY_SECONDS = 5;
const SECONDS_MAX = 10;
const ESTIMATE_FACTOR_MAX = 2;
const DISK_BYTES = 4e9;
/** Pause between the questions to a starting node, which cost it processor time too. */
const ASK_EVERY_MS = 50;
const LOAD = path.join(import.meta.dirname, 'workloads/jobs.mjs');

/** @typedef {import('./lib/three-nodes.mjs').Member} Member */

/** @param {import('./lib/three-nodes.mjs').Options} options */
export async function benchReplay(options) {
  const jobs = Math.ceil(JOBS * options.scale);
  const moments = Array.from({ length: KILLS }, () => Math.ceil(Math.random() * jobs)).sort((a, b) => a - b);
  const place = new Workplace(options, DISK_BYTES);
  try {
    const directives = ['--restart-replay-seconds', String(REPLAY_SECONDS), '--election-timeout-ms', '2000'];
    const members = place.cluster(['n1', 'n2', 'n3'], directives);
    await Promise.all(members.map(start));
    const kills = [];
    for (const [i, moment] of moments.entries()) {
      const expected = await killAfter(members, Math.max(1, moment - (moments[i - 1] ?? 0)));
      const seconds = await Promise.all(members.map(start));
      process.stderr.write(`after ${moment} jobs: ${list(seconds)} s, expected ${list(expected)}\n`);
      kills.push({ jobs: moment, seconds, expected });
    }
    report(options, kills);
  } finally {
    await place.close();
  }
}

/**
 * Resolves to the seconds of processor time that the engine thread has taken until its first answer.
 * @param {Member} member
 */
async function start(member) {
  await member.start({ snapshotter: true, askEveryMs: ASK_EVERY_MS });
  return threadMs(member.pid, member.pid) / 1000;
}

/**
 * Kills the members under load, once so many more jobs are completed. Resolves to the seconds that each has expected
 * for a restart; NaN for a build that gives none.
 * @param {Member[]} members
 * @param {number} jobs
 */
async function killAfter(members, jobs) {
  const { port } = await leaderOf(members);
  const load = spawn(process.execPath, [LOAD, String(port), String(jobs)], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(load, 'exit');
  try {
    await Promise.race([once(load.stdout, 'data'), ended]);
    if (load.exitCode !== null) throw new Error(`the load has ended with ${load.exitCode}`);
    const expected = await Promise.all(
      members.map((member) => field(member, 'persistence', 'restart_expected_seconds')),
    );
    load.kill('SIGKILL');
    await Promise.all(members.map((member) => member.kill()));
    return expected.map(Number);
  } finally {
    load.kill('SIGKILL');
  }
}

const list = (/** @type {number[]} */ values) =>
  values.map((one) => (Number.isNaN(one) ? '–' : fixed(one, 1))).join(', ');

/**
 * @param {import('./lib/three-nodes.mjs').Options} options
 * @param {{ jobs: number, seconds: number[], expected: number[] }[]} kills
 */
function report(options, kills) {
  printTable(
    ['killed after jobs', '', 'processor time of each node, s', "INFO's estimate, s"],
    kills.map(({ jobs, seconds, expected }) => [String(jobs), '', list(seconds), list(expected)]),
  );
  const secondsMax = kills.flatMap(({ seconds }) => seconds).reduce((a, b) => Math.max(a, b));
  const factorMax = kills
    .flatMap(({ seconds, expected }) => seconds.map((one, i) => one / (expected[i] ?? NaN)))
    .reduce((most, ratio) => Math.max(most, ratio, 1 / ratio), 1);
  console.log(`longest restart: ${fixed(secondsMax, 1)} s of processor time (to be at most ${SECONDS_MAX})`);
  if (!Number.isNaN(factorMax))
    console.log(`worst estimate: off by ${fixed(factorMax)}× (to be at most ${ESTIMATE_FACTOR_MAX})\n`);
  record(options, 'replay', { secondsMax, factorMax, kills });
}
