import os from 'node:os';
import { defineConfig } from 'vitest/config';
import { nativeSources } from './test/lib/native-sources.ts';

// Node.js reads these certificates at every start, for 60 ms. Tests start thousands of processes, and none of them
// leaves this machine.
delete process.env['NODE_EXTRA_CA_CERTS'];

const common = {
  pool: 'forks',
  // Each keyspace takes 64 MiB outside the heap, which starts a major collection. Helper threads triple its cost.
  execArgv: ['--single-threaded-gc'],
  // These limits only end tests that hang: a busy machine must not reach them.
  testTimeout: 300_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 60_000, interval: 10 } },
};

// Two projects: `unit` runs src in the workers themselves, and `e2e` starts real holdfast processes from dist.
export default defineConfig({
  test: {
    globalSetup: ['test/lib/native-sources.ts'],
    // The extra worker uses the time in which others wait for elections, timers and disks.
    maxWorkers: Math.min(os.availableParallelism() + 1, 8),
    projects: [
      {
        plugins: [nativeSources],
        test: {
          ...common,
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/e2e/**', '**/node_modules/**'],
        },
      },
      {
        plugins: [nativeSources],
        test: { ...common, name: 'e2e', include: ['test/e2e/**/*.test.ts'], globalSetup: ['test/e2e/global-setup.ts'] },
      },
    ],
  },
});
