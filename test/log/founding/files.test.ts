// The files by which `holdfast start` knows what was before: in an empty directory, and in the object store.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { EmptyDir, finishDirectory, hasNode, setRemovedAside } from '../../../src/log/disk/empty-dir.ts';
import { readIdentity } from '../../../src/log/disk/identity-file.ts';
import { openNodeStore } from '../../../src/node/store-options.ts';
import { hasArchived, manifestKey, segmentKey, snapshotFolder } from '../../../src/snapshots/archive/catalog.ts';
import {
  findSuccessors,
  hasBackup,
  nameCluster,
  readRecord,
  storedClusters,
  writeClusterRecord,
} from '../../../src/snapshots/archive/cluster-records.ts';

function folder(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-start-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

/** Returns a copy of the directory as a crash would leave it: without its lock. */
function afterCrash(dir: string): string {
  const copy = folder();
  fs.cpSync(dir, copy, { recursive: true });
  return copy;
}

const INIT = { clusterId: 'c', nodeName: 'n1', nodeId: 1, members: [{ id: 1, name: 'n1' }], bootstrap: {} };

test('an incarnation survives a crash in the making of the node, and never the node itself', () => {
  const dir = folder();
  const { incarnation } = new EmptyDir(dir, true);
  expect(() => new EmptyDir(dir, true)).toThrow(/in use/);
  for (const name of ['log', 'creating', 'restoring']) fs.mkdirSync(path.join(dir, name));
  const again = afterCrash(dir);
  new EmptyDir(again, true).create({ ...INIT, rejoinReason: 'empty', logBase: { index: 5, term: 1, timeMs: 0 } });
  expect(readIdentity(again)).toMatchObject({ incarnation, rejoining: { reason: 'empty' } });
  finishDirectory(again);
  expect(fs.readdirSync(again).filter((name) => /^(restor|creat|incar)/.test(name))).toEqual(['restore']);

  const damaged = afterCrash(again);
  for (const name of ['identity.json', 'identity.copy.json']) fs.rmSync(path.join(damaged, name));
  expect(() => new EmptyDir(damaged, true)).toThrow(/has log but no identity.json/);

  fs.writeFileSync(path.join(again, 'holdfast.conf'), '');
  const removed = setRemovedAside(again);
  expect([hasNode(again), hasNode(removed), fs.existsSync(path.join(again, 'holdfast.conf'))]).toEqual([
    false,
    true,
    true,
  ]);
  const empty = new EmptyDir(again, true);
  expect([empty.removed, empty.incarnation === incarnation]).toEqual([removed, false]);
});

test('files that an operator copies into the directory of a waiting node are never deleted', () => {
  const dir = folder();
  const empty = new EmptyDir(dir, true);
  fs.mkdirSync(path.join(dir, 'log'));
  expect(() => empty.create(INIT)).toThrow(/log has appeared in its directory/);
  expect(() => new EmptyDir(afterCrash(dir), true)).toThrow(/has log but no identity.json/);
  expect(fs.existsSync(path.join(dir, 'log'))).toBe(true);
});

test('an unnamed backup belongs to the cluster that has replaced it', async () => {
  const store = await openNodeStore({ url: folder(), keyFile: '', isOwn: false });
  await store.put(segmentKey('old', 1, 7), [new Uint8Array(1)]);
  await nameCluster(store, { clusterId: 'new', name: 'shop', shard: '', predecessor: 'old' });
  expect(await storedClusters(store, { name: 'blog', shard: '' })).toEqual([]);
  expect(await storedClusters(store, { name: 'shop', shard: '' })).toHaveLength(2);
  expect([await hasBackup(store, 'old'), await hasBackup(store, 'new')]).toEqual([true, false]);
});

test('a record keeps its place through a new name, and a copy of the store does not change it', async () => {
  const dir = folder();
  const store = await openNodeStore({ url: dir, keyFile: '', isOwn: false });
  await store.put(segmentKey('old', 1, 7), [new Uint8Array(1)]);
  await nameCluster(store, { clusterId: 'new', name: '', shard: '', predecessor: 'old' });
  await nameCluster(store, { clusterId: 'new', name: 'shop', shard: '' });
  expect((await readRecord(store, 'new')).record).toMatchObject({ serial: 1, predecessorIndexes: { old: 7 } });
  fs.utimesSync(path.join(dir, 'cluster-new/cluster.json'), 1, 1);
  expect(await storedClusters(store, { name: 'blog', shard: '' })).toEqual([]);
  await store.put(segmentKey('old', 8, 9), [new Uint8Array(1)]);
  fs.utimesSync(path.join(dir, 'cluster-new/cluster.json'), 4e9, 4e9);
  expect(await storedClusters(store, { name: 'blog', shard: '' })).toMatchObject([{ id: 'old' }]);
});

test('a backup counts as this cluster’s unless its record has another name or shard', async () => {
  const store = await openNodeStore({ url: folder(), keyFile: '', isOwn: false });
  const labels = { old: ['', ''], shop: ['shop', ''], blog: ['blog', ''], a: ['shop', 'a'], b: ['shop', 'b'] } as const;
  for (const [clusterId, [name, shard]] of Object.entries(labels)) {
    await store.put(segmentKey(clusterId, 1, 7), [new Uint8Array(1)]);
    await nameCluster(store, { clusterId, name, shard });
  }
  const idsFor = async (name: string, shard: string) =>
    (await storedClusters(store, { name, shard })).map(({ id }) => id);
  expect(await idsFor('shop', 'a')).toEqual(['a', 'old', 'shop']);
  expect(await idsFor('', '')).toHaveLength(5);

  await nameCluster(store, { clusterId: 'old', name: 'blog', shard: '' });
  await nameCluster(store, { clusterId: 'old', name: '', shard: '', predecessor: 'older' });
  expect(await idsFor('news', '')).toEqual([]);
  await store.put('cluster-old/cluster.json', [Buffer.from('{')]);
  await expect(idsFor('news', '')).rejects.toThrow(/cluster-old\/cluster.json in .* is damaged/);
});

test('a cluster has archived something once it has a segment or a manifest', async () => {
  const store = await openNodeStore({ url: folder(), keyFile: '', isOwn: false });
  for (const key of ['cluster-c/log/0-notes', `${snapshotFolder('c', 5, 'aaaaaaaa')}data.rdb`])
    await store.put(key, []);
  expect(await hasArchived(store, 'c')).toBe(false);
  for (const key of [segmentKey('c', 1, 7), manifestKey('c', 9, 'bbbbbbbb')]) {
    await store.put(key, []);
    expect(await hasArchived(store, 'c')).toBe(true);
    await store.delete(key);
  }
});

test('the damaged record of another cluster hides no successor', async () => {
  const store = await openNodeStore({ url: folder(), keyFile: '', isOwn: false });
  await store.put('cluster-a/cluster.json', [Buffer.from('{')]);
  await writeClusterRecord(store, { clusterId: 'copy', name: '', shard: '', predecessor: 'old' });
  await writeClusterRecord(store, { clusterId: 'new', name: '', shard: '', predecessor: 'old', isOrdered: true });
  const read: Record<string, boolean> = {};
  await expect(findSuccessors(store, 'old', (id, is) => (read[id] = is))).rejects.toThrow(/is damaged/);
  expect(read).toEqual({ copy: false, new: true });
});
