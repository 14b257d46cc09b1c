// A running cluster learns from its store that another one has replaced it, and an operator disowns that one.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { disown } from '../../src/cli/disown.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import {
  findSuccessors,
  nameCluster,
  storedClusters,
  writeClusterRecord,
} from '../../src/snapshots/archive/cluster-records.ts';
import { SuccessorWatch } from '../../src/snapshots/snapshotter/successor-watch.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { tempDir } from '../lib/temp-dir.ts';

const LABEL = { name: 'shop', shard: '' };

async function production() {
  const dir = tempDir();
  const store = new DirectoryStore(dir);
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const watch = new SuccessorWatch(store, 'own', logger);
  const found = (clusterId: string, predecessor: string, isOrdered = true): Promise<void> =>
    writeClusterRecord(store, { ...LABEL, clusterId, predecessor, isOrdered });
  const archive = (id: string, index = 1): Promise<unknown> => store.put(segmentKey(id, index, index), []);
  /** Runs the rounds of one look, in a store with few clusters. */
  const look = async (): Promise<string | undefined> => {
    for (let i = 0; i < 6; i++) await watch.round();
    return watch.successor;
  };
  const [stdout, stderr] = [process.stdout, process.stderr].map((out) => vi.spyOn(out, 'write').mockReturnValue(true));
  onTestFinished(() => void vi.restoreAllMocks());
  await found('own', 'older');
  await archive('own');
  return { dir, store, logger, found, archive, look, stdout: stdout!, stderr: stderr! };
}

test('a successor counts from its first archived object until it is disowned, and is logged once', async () => {
  const { dir, store, logger, found, archive, look, stderr } = await production();
  await found('copy', 'own', false);
  await archive('copy');
  await found('trial', 'own');
  expect(await look()).toBeUndefined();
  await archive('trial');
  expect([await look(), await look()]).toEqual(['trial', 'trial']);
  expect(logger.error.mock.calls).toEqual([
    [{ cluster: 'own', successor: 'trial' }, expect.stringContaining('disown')],
  ]);

  const before = fs.readdirSync(dir, { recursive: true, encoding: 'utf8' });
  await disown(['trial', '--store', dir]);
  expect(String(stderr.mock.calls)).toContain('all nodes of cluster trial must be stopped first');
  expect(fs.readdirSync(dir, { recursive: true, encoding: 'utf8' })).toEqual(expect.arrayContaining(before));
  await nameCluster(store, { name: 'renamed', shard: '', clusterId: 'trial' });
  expect(await look()).toBeUndefined();
  expect((await storedClusters(store, { name: '', shard: '' })).filter((one) => one.isDisowned)).toMatchObject([
    { id: 'trial' },
  ]);
});

test('a look costs the same at any age of the archives', async () => {
  const { store, found, archive, look } = await production();
  await found('trial', 'own');
  await archive('trial');
  const spies = (['list', 'head', 'get'] as const).map((name) => vi.spyOn(store, name));
  const requests = async (): Promise<number> => {
    for (const spy of spies) spy.mockClear();
    await look();
    return spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
  };
  const young = await requests();
  for (let index = 2; index <= 2500; index++)
    for (const id of ['own', 'trial']) fs.writeFileSync(path.join(store.location, segmentKey(id, index, index)), '');
  expect([young > 0 && young <= 10, await requests()]).toEqual([true, young]);
});

test('the search for records in a directory opens no folder of a log, which a share may take long to read', async () => {
  const { store, found, archive } = await production();
  await found('trial', 'own');
  await archive('trial');
  const readdir = vi.spyOn(fs.promises, 'readdir');
  syncBuiltinESMExports();
  onTestFinished(() => {
    readdir.mockRestore();
    syncBuiltinESMExports();
  });
  const read: string[] = [];
  await findSuccessors(store, 'own', (id) => read.push(id));
  const folders = new Set(readdir.mock.calls.map(([folder]) => path.relative(store.location, String(folder))));
  expect([read, folders]).toEqual([['own', 'trial'], new Set(['', 'cluster-own', 'cluster-trial'])]);
});

test('a damaged record of another cluster neither hides a successor nor keeps it from being disowned', async () => {
  const { dir, store, logger, found, archive, look } = await production();
  await store.put('cluster-a/cluster.json', [Buffer.from('{')]);
  await found('trial', 'own');
  await archive('trial');
  expect([await look(), logger.warn.mock.calls.length]).toEqual(['trial', 1]);
  await disown(['trial', '--store', dir]);
  expect(await look()).toBeUndefined();
});

test.each([
  ['own', /cluster own is not disowned, since it has a successor itself: cluster trial/],
  ['first', /cluster first has replaced no other cluster/],
  ['typo', /has no cluster typo/],
  ['../own', /needs the successor's id first/],
  ['--store', /needs the successor's id first/],
])('disown %s is refused, and writes nothing', async (id, error) => {
  const { dir, found, archive } = await production();
  await found('trial', 'own');
  for (const each of ['trial', 'first']) await archive(each);
  const before = fs.readdirSync(dir, { recursive: true, encoding: 'utf8' });
  await expect(disown([id, '--store', dir])).rejects.toThrow(error);
  expect(fs.readdirSync(dir, { recursive: true, encoding: 'utf8' })).toEqual(before);
});
