import os from 'node:os';
import { defineConfig } from 'vitest/config';
import { nativeSources } from './test/lib/native-sources.ts';
import { sharingFiles, SlowestFirst } from './test/lib/schedule.ts';
import { filesOutside, ONLY_TIER, TAGS } from './test/lib/tiers.ts';

// Node.js reads these certificates at every start, for 60 ms. Tests start thousands of processes, and none of them
// leaves this machine.
delete process.env['NODE_EXTRA_CA_CERTS'];
// A developer's proxy must not get the requests to the tests' S3 servers.
for (const name of Object.keys(process.env)) if (/^(?:https?|no)_proxy$/i.test(name)) delete process.env[name];

const common = {
  pool: 'forks',
  tags: TAGS,
  // Each keyspace takes 64 MiB outside the heap, which starts a major collection. Helper threads triple its cost.
  execArgv: ['--single-threaded-gc'],
  // These limits only end tests that hang: a busy machine must not reach them.
  testTimeout: 300_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 60_000, interval: 10 } },
};

const sharing = sharingFiles();
const otherTiers = ONLY_TIER === undefined ? [] : filesOutside(ONLY_TIER);
const globalSetup = ['test/e2e/global-setup.ts'];

// `unit` and `unit-shared` run src in the workers themselves. `e2e` starts real holdfast processes from dist, and
// `ecosystem` runs other people's libraries, programs and browsers against them.
const projects = [
  {
    name: 'unit',
    include: ['test/**/*.test.ts'],
    exclude: ['test/e2e/**', 'test/ecosystem/**', ...sharing],
  },
  // Loading and warming up src takes longer than most of these files' tests.
  { name: 'unit-shared', include: sharing, isolate: false, setupFiles: ['test/lib/fresh-helpers.ts'] },
  { name: 'e2e', include: ['test/e2e/**/*.test.ts'], globalSetup },
  { name: 'ecosystem', include: ['test/ecosystem/**/*.test.ts'], globalSetup },
];

export default defineConfig({
  test: {
    globalSetup: ['test/lib/native-sources.ts'],
    // The extra worker uses the time in which others wait for elections, timers and disks.
    maxWorkers: Math.min(os.availableParallelism() + 1, 8),
    sequence: { sequencer: SlowestFirst },
    projects: projects.map((project) => ({
      plugins: [nativeSources],
      test: { ...common, ...project, exclude: ['**/node_modules/**', ...(project.exclude ?? []), ...otherTiers] },
    })),
  },
});
