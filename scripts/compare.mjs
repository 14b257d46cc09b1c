// Compares three nodes with one redis-server 8.8, on generated episodes (test/e2e/one-server/comparison).
//
//   npm run compare                          100,000 commands from a fresh seed; --commands N for another number
//   npm run compare -- --seed S --episode N  one episode, up to 30 times
//   npm run compare -- --replay 'TEXT'       the same for an episode that a failure has printed
//   npm run compare -- --leader              with all connections on the leader
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { ensureNewerServers, REDIS_8, whyMissing } from './newer-servers.mjs';

const { values } = parseArgs({
  options: {
    commands: { type: 'string', default: '100000' },
    seed: { type: 'string' },
    episode: { type: 'string' },
    replay: { type: 'string' },
    leader: { type: 'boolean' },
  },
});

/** @param {string} message */
function refuse(message) {
  console.error(`holdfast: ${message}`);
  process.exit(2);
}

for (const [name, value] of Object.entries({ commands: values.commands, seed: values.seed, episode: values.episode }))
  if (value !== undefined && !/^\d+$/.test(value)) refuse(`--${name} takes a whole number, not '${value}'`);
if (values.episode !== undefined && values.seed === undefined) refuse('--episode needs --seed');

ensureNewerServers([REDIS_8]);
const missing = whyMissing(REDIS_8);
if (missing !== undefined) refuse(missing);

const { status } = spawnSync(
  process.execPath,
  ['node_modules/vitest/vitest.mjs', 'run', 'test/e2e/one-server/comparison.test.ts'],
  {
    cwd: path.join(import.meta.dirname, '..'),
    env: { ...process.env, COMPARE: JSON.stringify(values) },
    stdio: 'inherit',
  },
);
process.exit(status ?? 1);
