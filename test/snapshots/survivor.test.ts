// A surviving node's own snapshot stands in for the store's damaged ones. e2e/last-disk.test.ts has the command.
import { expect, onTestFailed, test } from 'vitest';
import { entryTerm } from '../../src/base/entry.ts';
import type { Moment } from '../../src/base/moment.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { sourceOf } from '../../src/snapshots/archive/stored-snapshot.ts';
import { ReplayReport } from '../../src/snapshots/restore/replay.ts';
import { type ReplayObserver, Restore } from '../../src/snapshots/restore/restore.ts';
import { Survivor } from '../../src/snapshots/restore/survivor.ts';
import { freshSeed } from '../lib/seeds.ts';
import { archived } from './archived.ts';
import { silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

/** Models a restored cluster: its origin is only on the node's disk, and the node's log begins at a damaged snapshot. */
async function world(basePlace = 2) {
  const seed = freshSeed();
  onTestFailed(() => console.error(`seed ${seed}`));
  const { store, log } = await archived(seed, new MemoryStore());
  const { snapshots, segments } = await readCatalog(store, 'c');
  const [origin, base, newest] = [snapshots[0]!.manifest!, snapshots[basePlace]!.manifest!, snapshots[2]!.manifest!];
  const disk = new MemoryStore();
  for (const [key, object] of store.objects) disk.objects.set(key, object);
  for (const { key } of [...snapshots[0]!.objects, segments[0]!]) store.objects.delete(key);
  for (const { folder } of snapshots.slice(1)) store.damage(`${folder}data.rdb`, 20);
  const archivedIndex = log.lastIndex;
  log.write(5);
  const entry = (index: number) => log.entries[index - 1]!;
  const term = (index: number) => (index < base.index ? undefined : entryTerm(entry(index)));
  const onDisk = [origin];
  const restore = (target?: Moment, lastIndex = log.lastIndex, observer?: ReplayObserver) => {
    const report = new ReplayReport(silentLogger);
    return new Survivor({
      log: { place: 'log', base, lastIndex, commit: lastIndex, term, entry, behind: () => 0 },
      seeds: onDisk.map((one) => ({ ...one, source: sourceOf(disk, one) })),
      ...(observer && { observer }),
      archive: new Restore(store, 'c', DEFINITION, silentLogger, String, { observer, report }),
      report,
      definition: DEFINITION,
      logger: silentLogger,
    }).run(target, { progress: () => {} });
  };
  return { store, disk, onDisk, log, origin, base, newest, segments, archivedIndex, restore };
}

test("the archive leads from a snapshot on the disk to the node's log", async () => {
  const { log, origin, base, archivedIndex, restore } = await world();
  expect(await restore()).toMatchObject({ digest: log.digests[log.lastIndex], remarks: [] });
  for (const index of [origin.index, base.index - 1, archivedIndex + 1])
    expect((await restore({ kind: 'index', index })).digest).toBe(log.digests[index]);
});

test('archived entries count even if the node lacks them', async () => {
  const { log, base, archivedIndex, restore } = await world();
  expect((await restore(undefined, base.index)).digest).toBe(log.digests[archivedIndex]);
});

test('a target before the snapshot on the disk is refused', async () => {
  const { origin, restore } = await world();
  await expect(restore({ kind: 'index', index: origin.index - 1 })).rejects.toThrow('needs a snapshot');
  await expect(restore({ kind: 'time', timeMs: origin.timeMs - 1 })).rejects.toThrow('needs a snapshot');
});

test("an archive that ends before the node's log gives only the targets within it", async () => {
  const { log, store, origin, segments, restore } = await world();
  const kept = segments.find(({ lastIndex }) => lastIndex > origin.index)!;
  for (const key of store.objects.keys()) if (key !== kept.key) store.objects.delete(key);
  await expect(restore()).rejects.toThrow('needs a snapshot');
  expect((await restore({ kind: 'index', index: kept.lastIndex })).digest).toBe(log.digests[kept.lastIndex]);
});

test('the error names a damaged snapshot on the disk', async () => {
  const { disk, origin, restore } = await world();
  disk.damage(origin.parts.find(({ name }) => name === 'data')!.key, 20);
  await expect(restore()).rejects.toThrow(`from the snapshot of entry ${origin.index} on this disk: `);
});

test.each([
  ['lost', 'damaged'],
  ['damaged', 'damaged'],
  ['lost', 'sound'],
  ['damaged', 'sound'],
])("the node's log replaces a %s segment after a %s snapshot", async (segment, snapshot) => {
  const { store, disk, onDisk, log, segments, archivedIndex, restore } = await world();
  if (snapshot === 'sound') {
    for (const [key, object] of disk.objects) store.objects.set(key, object);
    onDisk.pop();
  }
  const { key, firstIndex, storedBytes } = segments.at(-2)!;
  if (segment === 'lost') store.objects.delete(key);
  else store.damage(key, storedBytes >> 1);
  expect(await restore()).toMatchObject({
    digest: log.digests[log.lastIndex],
    remarks: [`the archive has a gap after entry ${firstIndex - 1}`],
  });
  for (const index of [firstIndex - 2, firstIndex, archivedIndex + 1])
    expect((await restore({ kind: 'index', index })).digest).toBe(log.digests[index]);
  const timeMs = log.timeAt(firstIndex);
  const last = log.entries.findLastIndex((_, at) => log.timeAt(at + 1) <= timeMs) + 1;
  expect((await restore({ kind: 'time', timeMs })).digest).toBe(log.digests[last]);
});

test("a gap before the node's log is refused", async () => {
  const { store, base, segments, restore } = await world();
  store.objects.delete(segments.findLast(({ lastIndex }) => lastIndex < base.index)!.key);
  await expect(restore()).rejects.toThrow(/needs a snapshot.*has a gap/);
});

test('a snapshot on the disk wins if it is newer than a gap and than the log', async () => {
  const { store, disk, onDisk, base, newest, segments, archivedIndex, restore } = await world(1);
  for (const { key } of base.parts) store.objects.set(key, disk.objects.get(key)!);
  store.objects.delete(segments.findLast(({ lastIndex }) => lastIndex < newest.index)!.key);
  onDisk.unshift(newest);
  expect((await restore(undefined, newest.index - 1)).machine.appliedIndex).toBe(archivedIndex);
});

function observerOfAll() {
  const begun: number[] = [];
  const begin: ReplayObserver['begin'] = ({ appliedIndex }) => {
    begun.push(appliedIndex);
    return NO_CLIENTS;
  };
  return { from: undefined, begun, begin };
}

test('an observer of everything begins at the oldest snapshot on the disk', async () => {
  const { onDisk, log, origin, base, restore } = await world();
  onDisk.unshift(base);
  const observer = observerOfAll();
  await restore(undefined, log.lastIndex, observer);
  expect(observer.begun[0]).toBe(origin.index);
});

test('an observer of everything never begins after its target, and prefers the disk to an archive with a gap', async () => {
  const { store, disk, log, origin, newest, segments, restore } = await world(0);
  for (const { key } of newest.parts) store.objects.set(key, disk.objects.get(key)!);
  const upTo = (index: number) => restore({ kind: 'index', index }, log.lastIndex, observerOfAll());
  expect((await upTo(origin.index + 1)).machine.appliedIndex).toBe(origin.index + 1);
  await expect(upTo(origin.index - 1)).rejects.toThrow('needs a snapshot');
  store.objects.delete(segments.at(-2)!.key);
  const observer = observerOfAll();
  await restore(undefined, log.lastIndex, observer);
  expect(observer.begun).toEqual([origin.index]);
});

test("an observer of everything reads the node's log, not the archive from a later snapshot", async () => {
  const { store, onDisk, log, origin, newest, segments, restore } = await world(0);
  onDisk.unshift(newest);
  store.objects.delete(segments.findLast(({ lastIndex }) => lastIndex < newest.index)!.key);
  const observer = observerOfAll();
  await restore(undefined, log.lastIndex, observer);
  expect(observer.begun).toEqual([origin.index]);
});
