// Wall clocks that are wrong, set by libfaketime in the processes' own environment; the monotonic clock is left alone.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const LIBRARY = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib']
  .map((dir) => path.join(dir, 'faketime/libfaketimeMT.so.1'))
  .find((file) => fs.existsSync(file));
const HOUR_MS = 3_600_000;

class SettableClock {
  readonly #file: string;

  constructor(node: TestNode, library: string) {
    this.#file = `${node.dir}.clock`;
    this.set('+0');
    node.env = {
      ...process.env,
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    };
  }

  set(offset: string): void {
    fs.writeFileSync(`${this.#file}.new`, `${offset}\n`);
    fs.renameSync(`${this.#file}.new`, this.#file);
  }
}

test('neither a follower nor a leader whose clock is two hours ahead lets keys expire early', async (context) => {
  const library = LIBRARY;
  if (library === undefined) return context.skip('libfaketime is not installed: no clock can be set');
  const cluster = await startCluster({ cold: true });
  const clocks = new Map(cluster.nodes.map((node) => [node, new SettableClock(node, library)]));
  await cluster.initAndStart();
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  expect(await leader.ask('SET', 'k', 'v', 'PX', HOUR_MS)).toBe('OK');

  clocks.get(follower)!.set('+2h');
  await until(
    'the follower to show that its clock is wrong',
    async () => Number((await follower.info('everything')).get('clock_ahead_ms')) > HOUR_MS,
  );
  clocks.get(follower)!.set('+0');
  await cluster.lead(follower);
  expect(await follower.ask('GET', 'k')).toBe('v');

  clocks.get(follower)!.set('+2h');
  const process = follower.running;
  await process.says(/the clock of this node differs from those of a majority/);
  expect(await follower.ask('SET', 'other', 'w', 'PX', HOUR_MS)).toBe('OK');
  for (const node of cluster.nodes) expect(await node.ask('GET', 'k')).toBe('v');
  expect(Number(await follower.ask('PTTL', 'k'))).toBeGreaterThan(HOUR_MS - 120_000);
  clocks.get(follower)!.set('+0');
  await process.says(/the clock of this node agrees with the others again/);
});
