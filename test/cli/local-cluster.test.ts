// Other commands find the cluster that `holdfast local` runs.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../src/cli/doctor-checks.ts';
import { mergedFindings } from '../../src/cli/doctor.ts';
import { findLocalCluster, recordLocalCluster } from '../../src/cli/local-cluster.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';

const NODES = [
  { name: 'n1', args: ['--port', '7001', '--requirepass=p'] },
  { name: 'n2', args: ['--port', '7002'] },
];

function scratch(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-local-'));
  onTestFinished(() => removeWhole(dir));
  return dir;
}

test("a running cluster is found with each node's configuration, which only its user may read", () => {
  const dir = scratch();
  expect(findLocalCluster(dir)).toBeUndefined();
  const forget = recordLocalCluster(dir, process.pid, NODES);
  const found = findLocalCluster(dir)?.nodes.map(({ name, config: { values } }) => [
    name,
    values.port,
    values.requirepass,
  ]);
  expect(found).toEqual([
    ['n1', 7001, 'p'],
    ['n2', 7002, ''],
  ]);
  expect(fs.statSync(path.join(dir, 'local.json')).mode & 0o077).toBe(0);
  forget();
  expect(fs.readdirSync(dir)).toEqual([]);
});

test('the record of a killed process is no cluster, and a damaged one is named', () => {
  const dir = scratch();
  recordLocalCluster(dir, spawnSync('true').pid, NODES);
  expect(findLocalCluster(dir)).toBeUndefined();
  for (const text of ['{', 'null', '{"pid":1,"nodes":[{}]}']) {
    fs.writeFileSync(path.join(dir, 'local.json'), text);
    expect(() => findLocalCluster(dir)).toThrow(/local\.json cannot be read/);
  }
});

test('doctor prints a finding once, and names its nodes unless all have it', () => {
  const cpu: Finding = { check: 'CPU', level: 'ok', text: '2' };
  const free: Finding = { check: 'ports', level: 'ok', text: 'free' };
  const taken: Finding = { check: 'ports', level: 'problem', text: 'taken' };
  expect(
    mergedFindings([
      { name: 'n1', findings: [free, cpu] },
      { name: 'n2', findings: [taken, cpu] },
      { name: 'n3', findings: [free, cpu] },
    ]),
  ).toEqual([{ ...free, text: 'n1, n3: free' }, { ...taken, text: 'n2: taken' }, cpu]);
});
