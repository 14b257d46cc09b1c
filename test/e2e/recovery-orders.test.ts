// Both disasters on real processes: back to a moment, and on from one survivor, each by one setting of `holdfast start`.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { readIdentity } from '../../src/log/disk/identity-file.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

/** Returns the ids of the clusters whose directories a pod has set aside. */
const asideIn = (set: StatefulSet, pod: number): string[] =>
  fs
    .readdirSync(set.volume(pod))
    .filter((name) => name.startsWith('removed-'))
    .sort()
    .map((name) => readIdentity(path.join(set.volume(pod), name)).clusterId);

async function restartAll(set: StatefulSet, directives: StatefulSet['directives']): Promise<void> {
  await set.kill(...set.all);
  set.directives = directives;
  set.start(...set.all);
}

/** Kills a pod, and returns the function that mounts its present volume again. */
async function keepVolume(set: StatefulSet, pod: number): Promise<() => void> {
  const copy = `${set.volume(pod)}-kept`;
  await set.kill(pod);
  fs.cpSync(set.volume(pod), copy, { recursive: true });
  return () => {
    removeWhole(set.volume(pod));
    fs.renameSync(copy, set.volume(pod));
  };
}

test('a cluster goes back to a moment once all have the order, and only once', async () => {
  const set = await StatefulSet.make(3);
  const store = path.join(set.dir, 'bucket');
  fs.mkdirSync(store);
  const directives =
    (...more: readonly string[]) =>
    (pod: number) => [
      ...['--object-store', store, '--cluster-name', 'shop', '--archive-interval-seconds', '1', ...more],
      ...(pod === 0 ? ['--member-data', 'no'] : ['--snapshotter', pod === 1 ? 'yes' : 'no']),
    ];
  const snapshot = (): Promise<unknown> =>
    until('a snapshot', async () => (await set.holdfast(1, 'snapshot', 'create')).startsWith('0 '), {
      timeoutMs: 180_000,
    });
  await restartAll(set, directives());
  await set.voting(...set.all);
  const first = set.clusterId(1);
  await set.answers(1, 'SET k before', 'OK');
  // The log's clock may differ a little from this one.
  const moment = new Date(Date.now() + 500).toISOString();
  await until('a later time', () => Date.now() > Date.parse(moment) + 500);
  await set.answers(1, 'FLUSHALL', 'OK');
  await snapshot();
  const ordered = directives('--restore-to-moment', first, moment);

  // One node with the order changes nothing, and can go on without it.
  await set.kill(2);
  set.directives = ordered;
  set.start(2);
  await set.shows(
    'ready',
    new RegExp(`^503 cluster ${first} still runs on .* restore-to-moment ${first} ${moment}`),
    2,
  );
  await set.answers(1, 'SET k after', 'OK');
  await set.kill(2);
  set.directives = directives();
  set.start(2);
  await set.answers(2, 'GET k', 'after');
  expect(fs.readdirSync(set.volume(2))).not.toContain('successor');

  const returns = [await keepVolume(set, 1), await keepVolume(set, 2)];
  await restartAll(set, ordered);
  await set.voting(...set.all);
  await set.answers(2, 'GET k', 'before');
  const second = set.clusterId(1);
  expect(set.all.map((pod) => asideIn(set, pod))).toEqual([[first], [first], [first]]);
  const record: unknown = JSON.parse(fs.readFileSync(path.join(store, `cluster-${second}/cluster.json`), 'utf8'));
  expect(record).toMatchObject({ predecessor: first, isOrdered: true });

  // The setting may stay.
  await set.answers(1, 'SET k later', 'OK');
  await snapshot();
  await restartAll(set, ordered);
  await set.answers(2, 'GET k', 'later');
  expect([set.clusterId(2), set.log(2).includes('names another cluster')]).toEqual([second, false]);

  // A majority of the old volumes returns, and only the store knows better.
  await set.lose(...set.all);
  for (const mount of returns) mount();
  const waitsBesideSecond = new RegExp(
    `^503 (this node's data .* are whole, .*)?no member has a newer directory, .* backup of cluster ${second}`,
  );
  for (const each of [directives(), ordered]) {
    await restartAll(set, each);
    await set.shows('ready', waitsBesideSecond, 1, 2);
    expect([set.clusterId(1), asideIn(set, 1)]).toEqual([first, []]);
  }
});

test('a cluster without a store goes on from its last member, and a lost volume that returns is set aside', async () => {
  const set = await StatefulSet.make(3);
  await restartAll(set, () => []);
  await set.voting(...set.all);
  const first = set.clusterId(2);
  await set.answers(2, 'SET k 1', 'OK');
  const mountOld = await keepVolume(set, 0);
  await set.lose(0, 1);

  await set.kill(2);
  set.directives = () => ['--restore-from-survivor', first, 'hf-1'];
  set.start(2);
  await set.shows('ready', /^503 this node keeps its old data, and gets no answer from hf-0/, 2);
  set.start(0, 1);
  await set.shows('ready', new RegExp(`^503 .*names hf-1, which has no directory of cluster ${first}`), 0, 1, 2);
  await restartAll(set, () => ['--restore-from-survivor', first, 'hf-2']);
  await set.voting(...set.all);
  for (const pod of set.all) await set.answers(pod, 'GET k', '1');
  expect(set.all.map((pod) => asideIn(set, pod))).toEqual([[], [], [first]]);
  expect(set.log(2)).toContain('MAY BE MISSING');
  const second = set.clusterId(2);

  // The others have the data on their own disks now.
  await set.answers(0, 'SET k 2', 'OK');
  await set.kill(2);
  await set.kill(0);
  set.start(0);
  await set.answers(0, 'GET k', '2');

  set.directives = () => [];
  set.start(2);
  await set.voting(2);
  await set.kill(0);
  mountOld();
  set.start(0);
  await set.voting(0);
  await set.answers(0, 'GET k', '2');
  expect([set.clusterId(0), asideIn(set, 0)]).toEqual([second, [first]]);
});
