// A program that starts its cluster again with another value of a replicated setting gets that value.
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import type { startCluster as Start } from '../../src/cli/embedded/index.ts';
import { tempDir } from './lib/cluster.ts';
import { MAIN } from './lib/node-process.ts';
import { RespClient } from './lib/resp.ts';

const ENTRY = pathToFileURL(path.join(path.dirname(MAIN), '../embedded/index.js')).href;
const { startCluster } = (await import(ENTRY)) as { startCluster: typeof Start };

test('a changed directive is in force once the cluster has started, and an unchanged one leaves CONFIG SET alone', async () => {
  const directory = path.join(tempDir(), 'data');
  /** Returns the value in force after a start with this directive, and then sets another. */
  const startWith = async (maxmemory: number): Promise<unknown> => {
    const cluster = await startCluster({ directory, directives: { maxmemory } });
    try {
      const client = await RespClient.connect(cluster.port);
      const found = await client.ask('CONFIG', 'GET', 'maxmemory');
      expect(await client.ask('CONFIG', 'SET', 'maxmemory', 7e8)).toBe('OK');
      client.close();
      return found;
    } finally {
      await cluster.close();
    }
  };
  expect(await startWith(1e8)).toEqual(['maxmemory', '100000000']);
  expect(await startWith(2e8)).toEqual(['maxmemory', '200000000']);
  expect(await startWith(2e8)).toEqual(['maxmemory', '700000000']);
});
