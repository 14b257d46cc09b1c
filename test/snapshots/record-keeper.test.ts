// The cluster's record comes back after a lifecycle rule has expired it.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test, vi } from 'vitest';
import type { ClusterRecord } from '../../src/base/cluster-record.ts';
import { OperationalError } from '../../src/base/errors.ts';
import type { Founding } from '../../src/base/inquiry.ts';
import { descentOf, wasReplaced } from '../../src/log/founding/descent.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { readRecord, storedClusters, writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { NotedRecord } from '../../src/snapshots/install/noted-record.ts';
import { originOf, RecordKeeper } from '../../src/snapshots/snapshotter/record-keeper.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

const KEY = 'cluster-c/cluster.json';
const FOUNDED: ClusterRecord = {
  clusterId: 'c',
  name: 'shop',
  shard: 'a',
  predecessor: 'old',
  founders: ['ab'.repeat(16)],
  isOrdered: true,
  serial: 7,
  predecessorIndexes: { old: 9 },
};

/** Recovery to entry 5 of the cluster before `old`. */
const FOUNDING: Founding = {
  clusterId: 'c',
  founders: [{ id: 1, name: 'n1', host: 'n1', peerPort: 1, clientPort: 2, incarnation: 'ab'.repeat(16) }],
  backup: { clusterId: 'older', index: 5, term: 1, timeMs: 1, digest: '' },
  replaces: 'old',
};

/** Runs the check of a founder that has no note. */
const rebuild = (store: MemoryStore, founding = FOUNDING, name = 'shop'): Promise<boolean> =>
  new RecordKeeper(store, { clusterId: 'c', name, shard: name && 'a', ...originOf(founding) }, silentLogger).check();

async function world() {
  const store = new MemoryStore();
  await store.put(segmentKey('old', 1, 9), []);
  await writeClusterRecord(store, FOUNDED);
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) };
  /** Starts the snapshotter of the node in `dir`. */
  const start = async (dir = tempDir(), name = 'shop', clusterId = 'c'): Promise<RecordKeeper> => {
    const keeper = new RecordKeeper(
      store,
      { clusterId, name, shard: '' },
      logger,
      new NotedRecord(dir, clusterId, logger, store.location),
    );
    await keeper.check();
    return keeper;
  };
  return { store, warnings, start, stored: async (id = 'c') => (await readRecord(store, id)).record };
}

test('a record that is there is not written, and one that has expired comes back whole', async () => {
  const { store, warnings, start, stored } = await world();
  const put = vi.spyOn(store, 'put');
  const keeper = await start();
  await keeper.check();
  expect([put.mock.calls, warnings]).toEqual([[], []]);
  store.objects.delete(KEY);
  await keeper.check();
  expect(await stored()).toEqual(FOUNDED);
  expect(warnings).toEqual([expect.stringContaining('was missing')]);
});

test('a snapshotter that starts after the expiry has the record from its note, but no other cluster does', async () => {
  const { store, start, stored } = await world();
  const dir = tempDir();
  await start(dir);
  store.objects.delete(KEY);
  await start(dir, '');
  expect(await stored()).toEqual(FOUNDED);
  await start(dir, 'blog', 'next');
  expect(await stored('next')).toEqual({ clusterId: 'next', name: 'blog', shard: '', serial: 1 });
});

test('a note does not hold for another store', async () => {
  const { start } = await world();
  const dir = tempDir();
  await start(dir);
  const other = new MemoryStore();
  const note = new NotedRecord(dir, 'c', silentLogger, 'elsewhere');
  await new RecordKeeper(other, { clusterId: 'c', name: 'shop', shard: '' }, silentLogger, note).check();
  expect((await readRecord(other, 'c')).record).toEqual({ clusterId: 'c', name: 'shop', shard: '', serial: 1 });
});

test('the record that a new node has made up is completed by one that has seen the real one', async () => {
  const { store, start, stored } = await world();
  const idle = await start();
  store.objects.delete(KEY);
  const newcomer = await start();
  expect((await stored())?.predecessor).toBeUndefined();
  await idle.check();
  await newcomer.check();
  expect(await stored()).toEqual(FOUNDED);
});

test('a snapshotter that still has the old name does not rename the cluster back', async () => {
  const { store, start, stored } = await world();
  const earlier = await start();
  await start(tempDir(), 'market');
  await earlier.check();
  store.objects.delete(KEY);
  await earlier.check();
  expect(await stored()).toEqual({ ...FOUNDED, name: 'market' });
});

test('a trial does not renew its claim to replace a cluster that has gone on', async () => {
  const { store, warnings, start, stored } = await world();
  const keeper = await start();
  await store.put(segmentKey('old', 10, 12), []);
  store.objects.delete(KEY);
  await keeper.check();
  expect(await stored()).toEqual({ ...FOUNDED, isOrdered: undefined });
  expect(warnings.at(-1)).toContain('no longer claims');
});

test('a record without the index of its predecessor, as older releases wrote it, keeps its claim', async () => {
  const { store, warnings, start, stored } = await world();
  const older = { ...FOUNDED, serial: undefined, predecessorIndexes: undefined };
  await writeClusterRecord(store, older);
  const keeper = await start();
  store.objects.delete(KEY);
  await keeper.check();
  expect(await stored()).toEqual(older);
  expect(warnings).toEqual([expect.stringContaining('was missing')]);
});

test('a founder without a note rebuilds the record of a recovery', async () => {
  const { store, stored } = await world();
  await store.put(segmentKey('c', 1, 20), []);
  store.objects.delete(KEY);
  await rebuild(store);
  expect(await stored()).toEqual({ ...FOUNDED, serial: 1 });
  const all = await storedClusters(store, FOUNDED);
  expect([wasReplaced('old', all, []), descentOf(all, []).kind]).toEqual([true, 'one']);
});

test('a rebuilt record that stands for more of the predecessor gives way to a note', async () => {
  const { store, start, stored } = await world();
  const keeper = await start();
  await store.put(segmentKey('c', 1, 20), []);
  await store.put(segmentKey('old', 10, 12), []);
  store.objects.delete(KEY);
  await rebuild(store);
  await keeper.check();
  expect(await stored()).toEqual({ ...FOUNDED, isOrdered: undefined });
});

test('a first cluster without a name gets its founders back', async () => {
  const store = new MemoryStore();
  await store.put(segmentKey('c', 1, 20), []);
  await rebuild(store, { clusterId: 'c', founders: FOUNDING.founders }, '');
  expect((await readRecord(store, 'c')).record?.founders).toEqual(FOUNDED.founders);
});

test('a founder makes no claim in a store that is new to its cluster', async () => {
  const store = new MemoryStore();
  await rebuild(store);
  expect((await readRecord(store, 'c')).record).not.toHaveProperty('isOrdered');
});

test('a store that fails, a record of a later release and a note that cannot be used are logged', async () => {
  const { store, warnings, start } = await world();
  const dir = tempDir();
  fs.mkdirSync(path.join(dir, 'cluster-record.json'));
  const keeper = await start(dir);
  expect(warnings[0]).toContain('the note');
  vi.spyOn(store, 'head').mockRejectedValueOnce(new OperationalError('OBJECT_STORE_UNREACHABLE', 'away'));
  expect(await keeper.check()).toBe(false);
  await store.put(KEY, [Buffer.from('{"format":2}')]);
  expect(await keeper.check()).toBe(false);
  expect(String(store.objects.get(KEY)?.content)).toBe('{"format":2}');
  expect(warnings.slice(-2)).toEqual(Array(2).fill(expect.stringContaining('not in the object store yet')));
});

test.each([
  ['holdfast init', undefined],
  ['holdfast start', { clusterId: 'c', founders: FOUNDING.founders, isCopy: true }],
])('a restore that %s has begun is a successor only once replaces-cluster names its original', async (_, founding) => {
  const store = new MemoryStore();
  const label = { name: 'shop', shard: '' };
  await writeClusterRecord(store, { ...label, clusterId: 'old', serial: 1 });
  for (const id of ['old', 'c']) await store.put(segmentKey(id, 1, 9), []);
  const warn = vi.fn();
  const descentWith = async (...replaced: string[]): Promise<unknown> => {
    const wanted = { ...label, clusterId: 'c', ...originOf(founding, 'old') };
    await new RecordKeeper(store, wanted, { ...silentLogger, warn }, undefined, replaced).check();
    return descentOf(await storedClusters(store, label), []);
  };
  expect(await descentWith('other')).toEqual({ kind: 'several', ids: ['c', 'old'] });
  expect(await descentWith('old')).toMatchObject({ kind: 'one', last: { id: 'c' } });
  expect(await descentWith()).toMatchObject({ kind: 'one', last: { id: 'c' } });
  expect(warn.mock.calls).toEqual([[{ original: 'old' }, expect.stringContaining('set replaces-cluster old')]]);
});

test('replaces-cluster also reaches a copy that this cluster has replaced since', async () => {
  const store = new MemoryStore();
  const label = { name: 'shop', shard: '' };
  const record = { ...label, clusterId: 'c', predecessor: 'copy', serial: 3, predecessorIndexes: { copy: 9 } };
  await writeClusterRecord(store, { ...label, clusterId: 'old', serial: 1 });
  await writeClusterRecord(store, { ...label, clusterId: 'copy', copyOf: 'old', serial: 2 });
  await writeClusterRecord(store, record);
  for (const id of ['old', 'copy', 'c']) await store.put(segmentKey(id, 1, 9), []);
  const warn = vi.fn();
  const check = (...replaced: string[]): Promise<boolean> =>
    new RecordKeeper(store, record, { ...silentLogger, warn }, undefined, replaced).check();
  await check('copy');
  expect(descentOf(await storedClusters(store, label), [])).toEqual({ kind: 'several', ids: ['c', 'old'] });
  await check('old');
  expect(descentOf(await storedClusters(store, label), [])).toMatchObject({ kind: 'one', last: { id: 'c' } });
  await store.put('cluster-copy/cluster.json', [Buffer.from('damaged')]);
  expect(await check('old')).toBe(true);
  expect(warn.mock.calls).toEqual([[{ original: 'old' }, expect.stringContaining('set replaces-cluster old')]]);
});
