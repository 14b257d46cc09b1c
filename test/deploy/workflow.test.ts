// The GitHub workflows are valid, and give the tests what they need.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ACTIONLINT, whyMissing } from '../../scripts/newer-servers.mjs';
import { GiB } from '../../src/base/limits.ts';
import { read, root } from '../docs/markdown.ts';
import { FREE_BYTES_MIN } from '../lib/temp-root.ts';

const CI = '.github/workflows/ci.yml';
const NIGHTLY = '.github/workflows/nightly.yml';

test('actionlint accepts the workflows', (context) => {
  if (whyMissing(ACTIONLINT) !== undefined) return context.skip(whyMissing(ACTIONLINT));
  // Without these flags the result would depend on which other linters are installed.
  const args = ['-shellcheck=', '-pyflakes=', CI, NIGHTLY];
  const { status, stdout, stderr } = spawnSync(ACTIONLINT.program, args, { cwd: root, encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
});

test.each([
  [CI, '.ci/run'],
  [NIGHTLY, 'npm run test:all'],
])('%s calls %s with the whole history and room in memory, and may only read the repository', (file, command) => {
  const workflow = read(file);
  expect(workflow).toContain(`run: ${command}\n`);
  expect(workflow).toContain('fetch-depth: 0\n');
  expect(workflow).toContain('\npermissions:\n  contents: read\n\n');
  expect(Number(/--tmpfs \S+:exec,size=(\d+)g/.exec(workflow)?.[1]) * GiB).toBeGreaterThan(FREE_BYTES_MIN);
});

test('each change gets the quick tests on macOS, and each night all tests', () => {
  expect(read(CI)).toMatch(/runs-on: macos-[^]*run: npm test\n/);
  expect(read(NIGHTLY)).toMatch(/cron: '\d+ \d+ \* \* \*'/);
});
