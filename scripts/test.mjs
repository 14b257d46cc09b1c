// `npm test`: everything that CI runs after type check and lint. Installs, builds, runs the end-to-end and unit tests
// in one pool of workers, and closes with the slowest files and the true counts of all that ran.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { install, root } from './prepare.mjs';
import { ensureTools } from './tools.mjs';

const FAILURE_CHARS_MAX = 4000;
const SLOWEST_FILES = 10;

/** Returns vitest's exit, and its JSON report unless it ended without one. */
function runVitest() {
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
      ...process.argv.slice(2),
    ],
    { cwd: root, stdio: 'inherit' },
  );
  const report = fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, 'utf8')) : undefined;
  fs.rmSync(out, { recursive: true, force: true });
  return { status, signal, report };
}

function printSlowest(files) {
  const times = files.map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1000 }));
  console.log('The slowest files:');
  for (const { name, seconds } of times.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${path.relative(root, name)}`);
}

/** Repeats the failures, for readers who see only the last page of a log. */
function printFailures(files) {
  for (const file of files) {
    const failedTests = file.assertionResults.filter((test) => test.status === 'failed');
    const messages = failedTests.map((test) => `${test.fullName}\n${test.failureMessages.join('\n')}`);
    if (file.status === 'failed' && failedTests.length === 0) messages.push(file.message);
    for (const message of messages)
      console.error(`\nFAILED ${path.relative(root, file.name)}: ${message.slice(0, FAILURE_CHARS_MAX)}`);
  }
}

install();
install('test/programs');
ensureTools();

const { status, signal, report } = runVitest();
if (report === undefined) {
  console.error(`holdfast: the tests left no report (status ${status}, signal ${signal})`);
  console.log('\n0 passed, 1 failed');
  process.exit(1);
}
printSlowest(report.testResults);
printFailures(report.testResults);
// A file that cannot be loaded, a hook that fails and an unhandled error fail the run without failing a test.
const failed =
  status !== 0 && report.numFailedTests === 0 ? Math.max(1, report.numFailedTestSuites) : report.numFailedTests;
const skipped = report.numPendingTests + report.numTodoTests;
console.log(`\n${report.numPassedTests} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exitCode = failed > 0 ? 1 : 0;
