// Releases of Node.js before the one that package.json names are refused.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { nodeVersionError } from '../../scripts/node-version.mjs';
import { needs } from '../lib/needs.ts';

test('26 and later work', () => {
  for (const version of ['26.0.0', '26.15.1', '27.0.0-nightly', '100.1.0'])
    expect(nodeVersionError(version), version).toBeUndefined();
});

test('others are refused by a message that says what works', () => {
  for (const version of ['8.17.0', '20.20.2', '24.15.0', '25.9.0'])
    expect(nodeVersionError(version)).toBe(`Node.js ${version} cannot run Holdfast: it needs 26 or later`);
});

test('a Node.js without node:ffi is refused by a message that says what to install', (context) => {
  needs(context, 'procfs');
  const args = ['--no-experimental-ffi', 'scripts/holdfast.mjs', 'version'];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toBe('holdfast: this Node.js has no node:ffi: install the latest release of Node.js 26\n');
  expect(status).toBe(1);
});
