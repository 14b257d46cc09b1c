// An object store in a folder whose volume is away for a while. Whoever made the folder again would get snapshots that
// the returning volume hides, after the logs were compacted up to them.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHoldfast } from './lib/node-process.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

test('no node and no command makes the folder again, and snapshots go on when it is back', async () => {
  const set = await StatefulSet.make(3);
  const [store, away] = [path.join(set.dir, 'objects'), path.join(set.dir, 'away')];
  fs.mkdirSync(store);
  set.directives = () => ['--object-store', store];
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(0, 'SET k 1', 'OK');

  await set.kill(0, 1, 2);
  fs.renameSync(store, away);
  const logged = set.all.map((pod) => set.log(pod).length);
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(2, 'SET k 2', 'OK');
  for (const pod of set.all)
    await until(`hf-${pod} to open the store`, () => set.log(pod).includes('snapshotter started', logged[pod]));
  expect(fs.existsSync(store)).toBe(false);

  const listing = await runHoldfast(['snapshot', 'list', '--store', store]);
  expect([listing.exit.code, listing.output]).toEqual([1, expect.stringMatching(/the directory is mounted/)]);
  expect((await runHoldfast(['doctor', ...set.argsOf(0)])).output).toMatch(/is gone; mount its volume/);
  expect(fs.existsSync(store)).toBe(false);

  fs.renameSync(away, store);
  await set.answers(0, 'SAVE', 'OK');
  expect(fs.readdirSync(path.join(store, `cluster-${set.clusterId(0)}`, 'snapshots'))).not.toEqual([]);
});

test('a node makes the folder of a store that it has not had before', async () => {
  const set = await StatefulSet.make(1);
  set.start(0);
  await set.answers(0, 'SET k 1', 'OK');
  for (const name of ['first', 'second']) {
    await set.kill(0);
    const store = path.join(set.dir, name, 'objects');
    set.directives = () => ['--object-store', store];
    set.start(0);
    await set.answers(0, 'SAVE', 'OK');
    expect(fs.readdirSync(store)).toContain(`cluster-${set.clusterId(0)}`);
  }
});

test('a node with a malformed object-store serves, and says what is wrong', async () => {
  const set = await StatefulSet.make(1);
  set.start(0);
  await set.answers(0, 'SET k 1', 'OK');
  await set.kill(0);
  set.directives = () => ['--object-store', 'gs://bucket'];
  set.start(0);
  await set.answers(0, 'GET k', '1');
  await until('the reason in the log', () => set.log(0).includes('gs:// is not known'));
});
