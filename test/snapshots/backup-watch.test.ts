// The snapshotter reports the last verification, and a span whose every moment a restore reaches.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry, sealEntry } from '../../src/base/entry.ts';
import { OperationalError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { readCatalog, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { restorableSpan } from '../../src/snapshots/archive/restorable-span.ts';
import { soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import { verificationKey, writeVerification } from '../../src/snapshots/archive/verification-record.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { Restore } from '../../src/snapshots/restore/restore.ts';
import { archived } from './archived.ts';
import { LogModel, silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';
import { HOUR, World } from './snapshotter-world.ts';

test('the span begins after the last gap before the newest snapshot, and ends at the first gap after it', async () => {
  const { log, store } = await archived(1, new MemoryStore());
  const { segments } = await readCatalog(store, 'c');
  const [first, second, third] = log.published.map(({ index }) => index) as [number, number, number];
  const behind = (index: number): typeof segments => segments.filter(({ firstIndex }) => firstIndex > index);
  const expectSpan = async (fromIndex: number, toIndex: number): Promise<void> =>
    expect(await restorableSpan(store, await readCatalog(store, 'c'))).toEqual({
      fromMs: log.timeAt(fromIndex),
      toMs: log.timeAt(toIndex),
    });
  await expectSpan(1, log.lastIndex);
  store.damage(segments[0]!.key, 20);
  await expectSpan(first, log.lastIndex);
  await store.delete(behind(first)[0]!.key);
  await expectSpan(second, log.lastIndex);
  const restoring = new Restore(store, 'c', DEFINITION, silentLogger, String);
  await restoring.plan({ kind: 'time', timeMs: log.timeAt(second) });
  await expect(restoring.plan({ kind: 'time', timeMs: log.timeAt(second) - 1 })).rejects.toThrow('has a gap');
  await store.delete(behind(third)[1]!.key);
  await expectSpan(second, behind(third)[0]!.lastIndex);
  expect(await restorableSpan(store, { snapshots: [], segments: behind(third) })).toBeUndefined();
});

test("the span of a new cluster begins at its bootstrap entry, not at a leader's first entry without a time", async () => {
  const store = new MemoryStore();
  const noop = makeEntry(EntryKind.noop, 0, 0, 0, new Uint8Array(0));
  sealEntry(noop, 1, 1, 0);
  await store.put(segmentKey('c', 1, 1), encodeSegment('c', [noop]));
  expect(await restorableSpan(store, await readCatalog(store, 'c'))).toBeUndefined();
  const log = new LogModel(new Prng(1));
  await store.put(segmentKey('c', 2, 2), encodeSegment('c', log.entries.slice(1)));
  expect(await restorableSpan(store, await readCatalog(store, 'c'))).toEqual({ fromMs: log.timeMs, toMs: log.timeMs });
});

test('the reports follow the archive, the retention and each verification', async () => {
  const world = new World(1, { retention: { windowMs: 0, snapshotsMin: 1, unpublishedMs: HOUR } });
  const { log, store } = world;
  const started = world.start();
  const hasSpan = (fromMs: number): boolean => {
    const span = log.progress?.backup?.span;
    return span?.fromMs === fromMs && span.toMs === log.timeAt(log.lastIndex);
  };
  log.write(10);
  await world.until('the span from the first entry', started, () => hasSpan(log.timeAt(1)));
  expect(log.progress?.backup?.verification).toBeUndefined();
  log.timeMs += 1000;
  log.write(10);
  await world.until('the later end', started, () => hasSpan(log.timeAt(1)));
  world.order();
  await world.until('published', started, () => world.publishedIndex > 0);
  const { timeMs } = soundSnapshots(await readCatalog(store, 'c'))[0]!.manifest;
  await world.until('the span from the snapshot', started, () => hasSpan(timeMs));
  for (const fault of ['a segment is damaged', '']) {
    await writeVerification(store, 'c', { timeMs: 5, fault });
    await world.until('the result', started, () => log.progress?.backup?.verification?.fault === fault);
  }
  await world.stop(started);
});

test('a verification corrects the span after the loss of a segment', async () => {
  const world = new World(1);
  const { log, store } = world;
  const started = world.start();
  log.write(10);
  await world.until('the span', started, () => log.progress?.backup?.span !== undefined);
  for (const { key } of (await readCatalog(store, 'c')).segments) await store.delete(key);
  await writeVerification(store, 'c', { timeMs: 5, fault: 'entries are missing' });
  await world.until('no span', started, () => log.progress?.backup?.span === undefined);
  await world.stop(started);
});

test('a store that fails to give the result leaves the last one, and delays no snapshot', async () => {
  const world = new World(1);
  const { log, store } = world;
  await writeVerification(store, 'c', { timeMs: 5, fault: '' });
  const started = world.start();
  await world.until('the result', started, () => log.progress?.backup !== undefined);
  const get = store.get.bind(store);
  let failures = 0;
  store.get = (key, options) => {
    if (key !== verificationKey('c')) return get(key, options);
    failures++;
    return Promise.reject(new OperationalError('OBJECT_STORE_UNREACHABLE', 'no answer'));
  };
  log.write(10);
  world.order();
  await world.until('published', started, () => world.publishedIndex > 0 && failures > 2);
  expect(log.progress).toMatchObject({ fault: '', backup: { verification: { timeMs: 5, fault: '' } } });
  await world.stop(started);
});

test("a node's own folder is not reported as a backup", async () => {
  const world = new World(1, { isOwnStore: true });
  const started = world.start();
  world.log.write(10);
  world.order();
  await world.until('published', started, () => world.publishedIndex > 0);
  expect(started.snapshotter.progress()).toMatchObject({ backup: undefined });
  await world.stop(started);
});
