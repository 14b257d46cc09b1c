// The GitHub workflow is valid, and gives .ci/run what its tests need.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ACTIONLINT, whyMissing } from '../../scripts/newer-servers.mjs';
import { read, root } from '../docs/markdown.ts';

const WORKFLOW = '.github/workflows/ci.yml';

test('actionlint accepts the workflow', (context) => {
  if (whyMissing(ACTIONLINT) !== undefined) return context.skip(whyMissing(ACTIONLINT));
  // Without these flags the result would depend on which other linters are installed.
  const args = ['-shellcheck=', '-pyflakes=', WORKFLOW];
  const { status, stdout, stderr } = spawnSync(ACTIONLINT.program, args, { cwd: root, encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
});

test('the workflow calls .ci/run with the whole history, and may only read the repository', () => {
  const workflow = read(WORKFLOW);
  expect(workflow).toContain('run: .ci/run\n');
  expect(workflow).toContain('fetch-depth: 0\n');
  expect(workflow).toContain('\npermissions:\n  contents: read\n\n');
});
