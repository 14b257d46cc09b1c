// Retention keeps what the rebuild of a damaged snapshot needs. catalog.test.ts has the plan's rules.
import { expect, onTestFailed, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { NodeClock } from '../../src/platform/node-clock.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { ChangeSignal } from '../../src/snapshots/snapshotter/change-signal.ts';
import { Retention } from '../../src/snapshots/snapshotter/retention.ts';
import { freshSeed } from '../lib/seeds.ts';
import { archived } from './archived.ts';
import { silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

async function world() {
  const seed = freshSeed();
  onTestFailed(() => console.error(`seed ${seed}`));
  const { store, log } = await archived(seed, new MemoryStore());
  const clock = Object.assign(new NodeClock(), { wallMs: () => log.timeMs });
  const signal = new ChangeSignal(clock);
  const warnings: string[] = [];
  const retention = new Retention({
    store,
    clusterId: 'c',
    logger: { ...silentLogger, warn: (fields) => void warnings.push(JSON.stringify(fields)) },
    clock,
    signal,
    rules: { windowMs: 0, snapshotsMin: 2, unpublishedMs: 0 },
  });
  return { store, clock, signal, retention, warnings, ...(await readCatalog(store, 'c')) };
}

test('older backups stay while the snapshot that would replace them is damaged', async () => {
  const { store, retention, warnings, snapshots, segments } = await world();
  const data = `${snapshots[1]!.folder}data.rdb`;
  const sound = store.objects.get(data)!;
  store.damage(data, 20);
  await retention.once(snapshots[2]!.index);
  expect(await readCatalog(store, 'c')).toEqual({
    snapshots,
    segments: segments.filter(({ lastIndex }) => lastIndex > snapshots[0]!.index),
  });
  expect(warnings.join()).toContain(data);
  store.objects.set(data, sound);
  await retention.once(snapshots[2]!.index);
  expect((await readCatalog(store, 'c')).snapshots).toEqual(snapshots.slice(1));
});

test('the log before the first snapshot stays until the second is published', async () => {
  const { store, retention, snapshots, segments } = await world();
  await retention.once(snapshots[0]!.index);
  expect((await readCatalog(store, 'c')).segments).toEqual(segments);
  await retention.once(snapshots[1]!.index);
  expect((await readCatalog(store, 'c')).segments[0]!.lastIndex).toBeGreaterThan(snapshots[0]!.index);
});

test('retries back off while the store refuses deletions, and delete once it allows them', async () => {
  const { store, clock, signal, retention, snapshots } = await world();
  const refusal = vi.spyOn(store, 'delete').mockRejectedValue(new OperationalError('OBJECT_STORE_UNREACHABLE', 'no'));
  const get = vi.spyOn(store, 'get');
  let minutes = 0;
  clock.monotonicMs = () => minutes * 60_000;
  signal.wait = () => {
    if (++minutes === 24 * 60) refusal.mockRestore();
    return minutes > 30 * 60 ? Promise.reject(new Error('30 hours')) : Promise.resolve();
  };
  await expect(retention.run(() => snapshots[2]!.index)).rejects.toThrow('30 hours');
  expect(get.mock.calls.filter(([key]) => key.endsWith('data.rdb')).length).toBeLessThan(12);
  expect((await readCatalog(store, 'c')).snapshots).toEqual(snapshots.slice(1));
});
