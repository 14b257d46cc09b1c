// A cluster that came from a recovery goes back to a moment. Each start finds the modification times of a copied store.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { StatefulSet } from '../lib/stateful-set.ts';
import { until } from '../lib/until.ts';

/** Returns a time after all writes so far and before all later ones. The log's clock may differ a little from this one. */
async function moment(): Promise<string> {
  const timeMs = Date.now() + 300;
  await until('a later time', () => Date.now() > timeMs + 300);
  return new Date(timeMs).toISOString();
}

test('a time means the cluster whose archive covers it, and is refused if none does', async () => {
  const set = await StatefulSet.make(1);
  const [store, keys] = [path.join(set.dir, 'bucket'), path.join(set.dir, 'keys')];
  fs.mkdirSync(store);
  fs.writeFileSync(keys, `first ${'5'.repeat(64)}\n`);
  const restart = async (...more: readonly string[]): Promise<void> => {
    await set.kill(0);
    set.directives = () => [
      '--object-store',
      store,
      '--object-store-key-file',
      keys,
      '--archive-interval-seconds',
      '1',
      ...more,
    ];
    set.start(0);
  };
  const recover = async (time: string): Promise<void> => {
    await restart('--restore-to-moment', set.clusterId(0), time);
    await set.shows('ready', /^200/, 0);
  };
  /** Writes a value, and then spoils it. Returns a time between the two, which the archive covers. */
  const writeAndSpoil = async (value: string): Promise<string> => {
    await set.answers(0, `SET orders ${value}`, 'OK');
    const time = await moment();
    await set.answers(0, 'SET orders spoilt', 'OK');
    await set.answers(0, 'SAVE', 'OK');
    return time;
  };
  await restart();
  await set.shows('ready', /^200/, 0);
  const first = set.clusterId(0);
  const [early, late] = [await writeAndSpoil('early'), await writeAndSpoil('late')];
  await set.answers(0, 'CONFIG SET snapshot-retention 7776000', 'OK');
  await set.answers(0, 'SAVE', 'OK');
  await set.kill(0);
  const between = await moment();
  await recover(early);
  const second = set.clusterId(0);
  expect(await set.send(0, 'GET', 'orders')).toBe('early');
  const retention = (): Promise<unknown> => set.send(0, 'CONFIG', 'GET', 'snapshot-retention');
  expect(await retention()).toEqual(['snapshot-retention', '7776000']);
  await set.answers(0, 'CONFIG SET snapshot-retention 0', 'OK');
  await set.answers(0, 'SAVE', 'OK');
  const own = await writeAndSpoil('new');

  await restart('--restore-to-moment', second, between);
  const span = (id: string): string => `the backup of cluster ${id} reaches from \\S+Z to \\S+Z`;
  await set.shows(
    'ready',
    new RegExp(`^503 no backup covers ${between}: ${span(second)}; before it, ${span(first)}`),
    0,
  );
  await recover(own);
  expect(await set.send(0, 'GET', 'orders')).toBe('new');
  await set.answers(0, 'SAVE', 'OK');
  await recover(late);
  expect(await set.send(0, 'GET', 'orders')).toBe('late');
  expect(await retention()).toEqual(['snapshot-retention', '0']);
});
