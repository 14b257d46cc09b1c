// Runs node-redis's tests of search and JSON from its sources in SUITE_SOURCE. They are written for Mocha, of which they
// use only `describe` and `it`.
import { createRequire } from 'node:module';
import { defineConfig } from 'vitest/config';

const { resolve } = createRequire(import.meta.url);
const packages = `${process.env['SUITE_SOURCE']}/packages`;

// eslint-disable-next-line no-restricted-syntax -- Vitest demands it
export default defineConfig({
  root: packages,
  resolve: {
    alias: [
      { find: '@redis/test-utils', replacement: resolve('./stand-ins/test-utils.ts') },
      { find: /^(?:redis$|@redis\/client(?:\/dist)?)/, replacement: `${packages}/client` },
      { find: 'cluster-key-slot', replacement: resolve('cluster-key-slot') },
    ],
  },
  test: {
    include: ['{search,json}/lib/**/*.spec.ts'],
    globals: true,
    passWithNoTests: true,
    isolate: false,
    fileParallelism: false,
    testTimeout: 60_000,
  },
});
