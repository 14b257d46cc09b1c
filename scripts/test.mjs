// `npm test`, `npm run test:ci`, `test:ecosystem` and `test:all`, as `test.mjs SUITE [vitest's arguments]`. Installs,
// builds, runs the tests in one pool of workers, and closes with the slowest files, what did not run, and the true
// counts. With RECORD_TIMES=1 it writes the time of each file to test/times.json. test/lib/tiers.ts defines the tiers.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { install, root } from './prepare.mjs';
import { ensureLibraries, ensureTools } from './tools.mjs';

const FAILURE_CHARS_MAX = 4000;
const SLOWEST_FILES = 10;
const TIMES = path.join(root, 'test/times.json');
/** Faster files are not recorded: their order does not matter. */
const RECORDED_SECONDS_MIN = 2;
/** The seed of the first two tiers, which must fail only because of a change. */
const FIXED_SEED = 'holdfast';

/**
 * @typedef {object} Suite
 * @property {string} [tier] Limits the run to the files of this tier, and to their tests without a tag.
 * @property {string[]} args Vitest's arguments.
 * @property {() => void} prepare Installs what the suite needs beyond the project's own packages.
 * @property {string} [rest] Tells the reader how to run what the suite leaves out.
 */

function prepareEcosystem() {
  ensureTools();
  install('test/programs');
  install('test/programs/search');
  ensureLibraries();
}

/** @type {Record<string, Suite>} */
const SUITES = {
  quick: {
    tier: 'quick',
    args: [],
    prepare: () => undefined,
    rest:
      'This was the quick tier, which installs no system packages such as redis-server, memcached and lua5.1.\nThese commands install them, and run the rest:\n' +
      '  npm run test:ci     the slower unit tests, and the end-to-end tests that guard data\n' +
      '  npm run test:all    every test, with fresh seeds; about an hour on two cores',
  },
  ci: {
    tier: 'ci',
    args: [],
    prepare: ensureTools,
    rest: 'This was the second tier. `npm run test:all` runs every test.',
  },
  ecosystem: { args: ['--project=ecosystem'], prepare: prepareEcosystem },
  all: { args: [], prepare: prepareEcosystem },
};

/** @typedef {import('vitest/node').JsonTestResults} Report */
/** @typedef {Report['testResults']} Files */

/** @type {(file: string) => unknown} */
const readJson = (file) => JSON.parse(fs.readFileSync(file, 'utf8'));

/**
 * Returns vitest's exit, and its JSON report unless it ended without one.
 * @param {readonly string[]} args
 * @param {NodeJS.ProcessEnv} env
 */
function runVitest(args, env) {
  const out = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-test-'));
  const file = path.join(out, 'report.json');
  const { status, signal } = spawnSync(
    process.execPath,
    [
      path.join(root, 'node_modules/vitest/vitest.mjs'),
      'run',
      '--reporter=default',
      '--reporter=json',
      `--outputFile.json=${file}`,
      ...args,
    ],
    { cwd: root, stdio: 'inherit', env },
  );
  const report = fs.existsSync(file) ? /** @type {Report} */ (readJson(file)) : undefined;
  fs.rmSync(out, { recursive: true, force: true });
  return { status, signal, report };
}

/** @param {Files} files */
const timesOf = (files) =>
  files.map(({ name, startTime, endTime }) => ({
    name: path.relative(root, name),
    seconds: (endTime - startTime) / 1000,
  }));

/**
 * Records the times of the files that ran, and keeps those of the others that still exist.
 * @param {Files} files
 */
function recordTimes(files) {
  const times = /** @type {Record<string, number>} */ (readJson(TIMES));
  for (const { name, seconds } of timesOf(files)) times[name] = Math.round(seconds);
  const kept = Object.entries(times)
    .filter(([name, seconds]) => seconds >= RECORDED_SECONDS_MIN && fs.existsSync(path.join(root, name)))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  fs.writeFileSync(TIMES, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}

/** @param {Files} files */
function printSlowest(files) {
  const times = timesOf(files);
  console.log('The slowest files:');
  for (const { name, seconds } of times.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${name}`);
}

/**
 * Repeats the failures, for readers who see only the last page of a log.
 * @param {Files} files
 */
function printFailures(files) {
  for (const file of files) {
    const failedTests = file.assertionResults.filter((test) => test.status === 'failed');
    const messages = failedTests.map((test) => `${test.fullName}\n${(test.failureMessages ?? []).join('\n')}`);
    if (file.status === 'failed' && failedTests.length === 0) messages.push(file.message);
    for (const message of messages)
      console.error(`\nFAILED ${path.relative(root, file.name)}: ${message.slice(0, FAILURE_CHARS_MAX)}`);
  }
}

/**
 * Names the files with tests that were skipped, and returns the number of those tests. Tests that a tag moves to the
 * third tier do not count.
 * @param {Files} files
 * @param {boolean} runsTags
 */
function printSkipped(files, runsTags) {
  let total = 0;
  for (const { name, assertionResults } of files) {
    const { length } = assertionResults.filter(
      ({ status, tags }) => status !== 'passed' && status !== 'failed' && (runsTags || tags.length === 0),
    );
    if (length === 0) continue;
    if (total === 0) console.log('Skipped tests, most for want of a tool (--reporter=verbose gives each reason):');
    console.log(`${String(length).padStart(7)}    ${path.relative(root, name)}`);
    total += length;
  }
  return total;
}

const [name = '', ...more] = process.argv.slice(2);
const suite = Object.hasOwn(SUITES, name) ? SUITES[name] : undefined;
if (suite === undefined) {
  console.error(`holdfast: the first argument must be one of ${Object.keys(SUITES).join(', ')}, not '${name}'`);
  process.exit(1);
}
install();
suite.prepare();

// Files that are asked for by name run whole, whatever their tier.
const namesFiles = more[0]?.startsWith('-') === false || more.some((arg) => /(^|\/)test\//.test(arg));
const tier = namesFiles ? undefined : suite.tier;
const seed = process.env['TEST_SEED'] ?? (suite.tier === undefined ? randomBytes(6).toString('hex') : FIXED_SEED);
console.log(`TEST_SEED=${seed}`);
const { status, signal, report } = runVitest(
  [...suite.args, ...(tier === undefined ? [] : ['--tagsFilter=!timed && !long']), ...more],
  { ...process.env, TEST_TIER: tier, TEST_SEED: seed },
);
if (report === undefined) {
  console.error(`holdfast: the tests left no report (status ${status}, signal ${signal})`);
  console.log('\n0 passed, 1 failed');
  process.exit(1);
}
if (process.env['RECORD_TIMES'] === '1') recordTimes(report.testResults);
printSlowest(report.testResults);
const skipped = printSkipped(report.testResults, tier === undefined);
if (tier !== undefined) console.log(`\n${suite.rest}`);
printFailures(report.testResults);
// A file that cannot be loaded, a hook that fails and an unhandled error fail the run without failing a test.
const failed =
  status !== 0 && report.numFailedTests === 0 ? Math.max(1, report.numFailedTestSuites) : report.numFailedTests;
if (failed > 0) console.error(`\nTEST_SEED=${seed} repeats the seeds of this run.`);
console.log(`\n${report.numPassedTests} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exitCode = failed > 0 ? 1 : 0;
