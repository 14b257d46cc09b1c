// A directory store that other programs use too. test/e2e/shared-bucket.test.ts shows the same of a bucket.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFailed, test } from 'vitest';
import { AssertionError } from '../../../src/base/assert.ts';
import { NodeClock } from '../../../src/platform/node-clock.ts';
import { readCatalog } from '../../../src/snapshots/archive/catalog.ts';
import { ChangeSignal } from '../../../src/snapshots/snapshotter/change-signal.ts';
import { Retention } from '../../../src/snapshots/snapshotter/retention.ts';
import { openDirectoryStore } from '../../../src/snapshots/stores/directory-store.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { archived } from '../archived.ts';
import { silentLogger } from '../log-model.ts';
import { foreignKeys } from './foreign-names.ts';

const TEMPORARY = '.put-elsewhere-1-0123456789abcdef';

/** Makes files of long ago, and an empty folder for a name that ends with a slash. */
function make(root: string, names: readonly string[]): void {
  for (const name of names) {
    const file = path.join(root, name);
    fs.mkdirSync(name.endsWith('/') ? file : path.dirname(file), { recursive: true });
    if (!name.endsWith('/')) fs.writeFileSync(file, name);
    fs.utimesSync(file, 1, 1);
  }
}

const present = (root: string, names: readonly string[]): string[] =>
  names.filter((name) => fs.existsSync(path.join(root, name)));

test('the retention removes its own objects, temporary files and folders, and nothing else', async () => {
  const seed = freshSeed();
  onTestFailed(() => console.error(`seed ${seed}`));
  const root = path.join(tempDir(), 'store');
  const store = await openDirectoryStore(root);
  await archived(seed, store);
  const { snapshots, segments } = await readCatalog(store, 'c');
  const { folder, objects } = snapshots[0]!;
  const foreign = [
    ...foreignKeys('c', folder),
    ...['../', 'team/', 'other/cluster-c/log/', 'cluster-c/notes/', `${folder}more/`].map((at) => at + TEMPORARY),
    ...[`${TEMPORARY}.txt`, `my${TEMPORARY}`, `cluster-d/${TEMPORARY}/`],
    ...['empty/', 'cluster-empty/', 'cluster-c/log/empty/', `${folder}empty/`],
  ];
  const temporaries = ['', 'cluster-c/', 'cluster-c/log/', folder, 'cluster-gone/log/'].map((at) => at + TEMPORARY);
  make(root, [...foreign, ...temporaries]);

  const clock = new NodeClock();
  const retention = new Retention({
    store,
    clusterId: 'c',
    logger: silentLogger,
    clock,
    signal: new ChangeSignal(clock),
    rules: { windowMs: 0, snapshotsMin: 2, unpublishedMs: 0 },
  });
  await retention.once(snapshots[2]!.index);
  expect(present(root, foreign)).toEqual(foreign);
  const own = [...objects.map(({ key }) => key), segments[0]!.key, ...temporaries, 'cluster-gone/'];
  expect(present(root, own)).toEqual([]);
  expect((await readCatalog(store, 'c')).snapshots).toEqual(snapshots.slice(1));
});

test('a store refuses to delete a foreign object, or a record of a cluster', async () => {
  const root = tempDir();
  const store = await openDirectoryStore(root);
  const keys = [...foreignKeys('c'), 'cluster-c/cluster.json', 'cluster-c/disowned', 'cluster-c/verification.json'];
  make(root, keys);
  for (const key of keys) await expect(store.delete(key), key).rejects.toThrow(AssertionError);
  expect(present(root, keys)).toEqual(keys);
});
