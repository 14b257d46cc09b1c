// The lint rule that keeps comparisons of machine versions out of the handlers: what it finds, and what it lets pass.
import { Linter } from 'eslint';
import { expect, test } from 'vitest';
import { versions } from '../../scripts/lint/versions.mjs';

const rulesBrokenBy = (code: string): string[] =>
  new Linter().verify(code, [versions]).map(({ ruleId, message }) => ruleId ?? message);

test.each([
  'context.old.version >= 18',
  'engine.machine.version < QUEUES_SINCE',
  '5 <= machineVersion',
  'peer?.machineVersion === MACHINE_VERSION - 1',
  '(report.machineVersion ?? 0) > 7',
  'entryMachineVersion(entry) < 3',
  'const { version } = this.machine; version >= 9',
  'function f({ old: { version } }) { return version !== 17 }',
])('a version is compared with a constant: %s', (code) => {
  expect(rulesBrokenBy(code)).toEqual(['versions/named-behaviour']);
});

test.each([
  'context.old.lexRangeByTreeShape',
  'member.machineVersion > 0',
  'peer.machineVersion < machine.version',
  'header.version >= 10',
  'function f(version) { return version >= 10 }',
  'const { version } = header; version >= 10',
])('no gate: %s', (code) => {
  expect(rulesBrokenBy(code)).toEqual([]);
});
