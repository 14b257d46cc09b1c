import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Logger } from '../../../src/base/interfaces/logger.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { AuditFile, auditFileError } from '../../../src/server/sockets/audit-file.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { tempDir } from '../../lib/temp-dir.ts';

const PATIENCE_MS = 30_000;
const said: string[] = [];
const note = (fields: object, message: string): void => void said.push(`${message} ${JSON.stringify(fields)}`);
const logger: Logger = { debug: note, info: note, warn: note, error: note };
const linesOf = (path: string): unknown[] =>
  readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as unknown);

test('a line an event, whatever is in it; a file that was moved away is followed by a new one', () => {
  const path = join(tempDir(), 'audit.json');
  const audit = new AuditFile('n1', new StepClock(), PATIENCE_MS);
  audit.write({ event: 'none' }, logger);
  audit.path = path;
  const names = ['Zoë', 'a\r\n"b"', 'esc \x1b[2J \x7f \x9b', 'turned \u202e around \u2028 \u{e0041}', '\ud800'];
  for (const user of names) audit.write({ event: 'login', user }, logger);
  expect(linesOf(path)).toEqual(
    names.map((user) => ({ time: '1970-01-01T00:00:00.000Z', node: 'n1', event: 'login', user })),
  );
  expect(readFileSync(path, 'utf8')).toMatch(/^([ -~ë]+\n){5}$/);
  expect(statSync(path).mode & 0o007).toBe(0);
  renameSync(path, `${path}.1`);
  audit.write({ event: 'next' }, logger);
  expect([linesOf(path).length, linesOf(`${path}.1`).length]).toEqual([1, 5]);
  expect(said).toEqual([]);
});

test('if the file cannot be written the node goes on, and says so once, and how much is missing', () => {
  const dir = join(tempDir(), 'logs');
  mkdirSync(dir);
  const audit = new AuditFile('n1', new StepClock(), PATIENCE_MS);
  audit.path = join(dir, 'audit.json');
  removeWhole(dir);
  for (let i = 0; i < 3; i++) audit.write({ i }, logger);
  mkdirSync(dir);
  audit.write({ i: 3 }, logger);
  expect(linesOf(audit.path)).toHaveLength(1);
  expect(said.splice(0)).toEqual([
    expect.stringMatching(/^the audit log cannot be written: events are lost until it can .*ENOENT/),
    expect.stringMatching(/^the audit log can be written again .*"missing":3/),
  ]);
});

test('lines wait in order while the disk hangs, and those beyond the queue are counted', async () => {
  const audit = new AuditFile('n1', new StepClock(), 20);
  // Opening a pipe hangs until it has a reader.
  audit.path = join(tempDir(), 'pipe');
  execFileSync('mkfifo', [audit.path]);
  const pipe = audit.path;
  audit.write({ event: 'first' }, logger);
  audit.path = join(tempDir(), 'audit.json');
  for (let i = 0; i < 10; i++) audit.write({ i, user: 'x'.repeat(2 ** 20) }, logger);
  expect(linesOf(pipe)).toMatchObject([{ event: 'first' }]);
  await expect.poll(() => said.length, { timeout: PATIENCE_MS }).toBe(3);
  expect(linesOf(audit.path)).toMatchObject(Array.from({ length: 8 }, (_, i) => ({ i })));
  expect(said.splice(0)).toEqual([
    expect.stringMatching(/^the disk of the audit log hangs/),
    expect.stringMatching(/^the audit log cannot be written: .*the queue is full/),
    expect.stringMatching(/^the audit log can be written again .*"missing":2/),
  ]);
});

test('a file of no use is known beforehand', () => {
  const dir = tempDir();
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  expect(auditFileError(pipe)).toMatch(/pipe is a pipe$/);
  expect(auditFileError(dir)).toMatch(/cannot be written: .*EISDIR/);
  expect(auditFileError(join(dir, 'new'))).toBeUndefined();
});
