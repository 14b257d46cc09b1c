// `npm test`, `npm run test:ecosystem` and `npm run test:all`, as `test.mjs own|ecosystem|all [vitest's arguments]`.
// Installs, builds, runs the tests in one pool of workers, and closes with the slowest files and the true counts of all
// that ran. With RECORD_TIMES=1 it writes the time of each file to test/times.json.
import { spawnSync } from 'node:child_process';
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
/** Vitest's arguments for each suite. */
const SUITES = new Map([
  ['own', ['--project=!ecosystem']],
  ['ecosystem', ['--project=ecosystem']],
  ['all', []],
]);

/** @typedef {import('vitest/node').JsonTestResults} Report */
/** @typedef {Report['testResults']} Files */

/** @type {(file: string) => unknown} */
const readJson = (file) => JSON.parse(fs.readFileSync(file, 'utf8'));

/**
 * Returns vitest's exit, and its JSON report unless it ended without one.
 * @param {readonly string[]} args
 */
function runVitest(args) {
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
    { cwd: root, stdio: 'inherit' },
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

const [suite = '', ...more] = process.argv.slice(2);
const projects = SUITES.get(suite);
if (projects === undefined) {
  console.error(`holdfast: the first argument must be one of ${[...SUITES.keys()].join(', ')}, not '${suite}'`);
  process.exit(1);
}
install();
ensureTools();
if (suite !== 'own') {
  install('test/programs');
  install('test/programs/search');
  ensureLibraries();
}

const { status, signal, report } = runVitest([...projects, ...more]);
if (report === undefined) {
  console.error(`holdfast: the tests left no report (status ${status}, signal ${signal})`);
  console.log('\n0 passed, 1 failed');
  process.exit(1);
}
if (process.env['RECORD_TIMES'] === '1') recordTimes(report.testResults);
printSlowest(report.testResults);
printFailures(report.testResults);
// A file that cannot be loaded, a hook that fails and an unhandled error fail the run without failing a test.
const failed =
  status !== 0 && report.numFailedTests === 0 ? Math.max(1, report.numFailedTestSuites) : report.numFailedTests;
const skipped = report.numPendingTests + report.numTodoTests;
console.log(`\n${report.numPassedTests} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exitCode = failed > 0 ? 1 : 0;
