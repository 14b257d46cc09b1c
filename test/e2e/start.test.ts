// `holdfast start` on real processes whose volumes are lost, one, most or all.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { localTlsIn, makeLocalTls } from '../../src/cli/embedded/local-tls.ts';
import { runHoldfast } from './lib/node-process.ts';
import { unpackOlderData } from './lib/older-data.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

test('a cluster is founded only by all, heals a lost volume, and is never founded again beside its data', async () => {
  const set = await StatefulSet.make(3);
  const why = /no answer from hf-2 \(connection refused at 127.0.0.1:\d+\)/;
  set.start(0, 1);
  await set.shows('ready', new RegExp(`^503 .*${why.source}`), 0, 1);
  expect(await set.probe(0, 'health')).toBe('200 ok');
  expect(JSON.stringify(await set.send(0, 'SET', 'k', 'v'))).toMatch(/CLUSTERDOWN this node is empty/);
  expect(await set.info(0, 'waiting_reason')).toMatch(/^this node is empty/);
  await until('the reason in the log', () => set.log(0).includes('this node has no data yet, and waits'));

  set.start(2);
  await set.voting(0, 1, 2);
  await set.answers(2, 'SET k 1', 'OK');
  expect(await set.replyForms(2)).toBe('redis-8');
  expect(await set.send(2, 'CONFIG', 'GET', 'admin-scope')).toEqual(['admin-scope', 'cluster']);
  const cluster = set.clusterId(0);

  await set.lose(0);
  set.start(0);
  await set.voting(0);
  await set.answers(0, 'GET k', '1');
  expect([set.clusterId(0), /way=rejoins/.test(set.log(0))]).toEqual([cluster, true]);

  await set.kill(2);
  await set.lose(0, 1);
  set.start(0, 1);
  await set.shows('ready', new RegExp(`^503 .*${why.source}`), 0, 1);
  set.start(2);
  await set.shows('ready', /^503 cluster \w+ exists on hf-2, but has no leader.*restore --from-node/, 0, 1);
  expect(fs.readdirSync(set.volume(0))).not.toContain('identity.json');

  // The advice works.
  await set.kill(0, 1, 2);
  const restored = path.join(set.dir, 'restored');
  expect((await runHoldfast(['restore', '--from-node', set.volume(2), '--dir', restored])).exit.code).toBe(0);
  await set.lose(2);
  const seed = (pod: number): void => fs.cpSync(path.join(restored, `hf-${pod}`), set.volume(pod), { recursive: true });
  set.all.forEach(seed);
  set.start(0, 1, 2);
  await set.answers(1, 'GET k', '1');
  expect(set.clusterId(0)).not.toBe(cluster);
  expect(await set.replyForms(1)).toBe('redis-8');

  // The same restore on two lost volumes is no second beginning.
  await set.voting(0, 1, 2);
  await set.kill(2);
  await set.lose(0, 1);
  [0, 1].forEach(seed);
  set.start(0, 1);
  await set.shows('ready', new RegExp(`^503 .*${why.source}`), 0, 1);
});

test('with all volumes lost the members wait beside their backup, or restore it if they may', async () => {
  const set = await StatefulSet.make(3);
  const store = path.join(set.dir, 'bucket');
  fs.mkdirSync(store);
  const directives =
    (...more: readonly string[]) =>
    (pod: number) => [
      ...['--object-store', store, '--cluster-name', 'shop', '--archive-interval-seconds', '1', ...more],
      ...(pod === 0 ? ['--member-data', 'no'] : ['--snapshotter', pod === 1 ? 'yes' : 'no']),
    ];
  const recordOf = (id: string): unknown =>
    JSON.parse(fs.readFileSync(path.join(store, `cluster-${id}`, 'cluster.json'), 'utf8'));
  const snapshot = (): Promise<unknown> =>
    until('a snapshot', async () => (await set.holdfast(1, 'snapshot', 'create')).startsWith('0 '), {
      timeoutMs: 180_000,
    });
  set.directives = directives();
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  const first = set.clusterId(1);
  expect(recordOf(first)).toMatchObject({ name: 'shop', clusterId: first });
  await set.answers(1, 'SET k 1', 'OK');
  await snapshot();

  await set.lose(0, 1, 2);
  set.start(0, 1, 2);
  await set.shows(
    'ready',
    new RegExp(`^503 all members are empty, .* backup of cluster ${first}.*restore-if-empty`),
    0,
    1,
    2,
  );

  await set.kill(0, 1, 2);
  set.directives = directives('--restore-if-empty', 'yes');
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(2, 'GET k', '1');
  expect(await set.replyForms(2)).toBe('redis-8');
  expect(await set.send(2, 'CONFIG', 'GET', 'admin-scope')).toEqual(['admin-scope', 'cluster']);
  expect(set.log(2)).not.toMatch(/reply-forms|admin-scope/);
  const second = set.clusterId(1);
  expect(recordOf(second)).toMatchObject({ name: 'shop', predecessor: first });

  // The new cluster has backups of its own, and a lost volume heals from them.
  await set.answers(1, 'SET k 2', 'OK');
  await snapshot();
  await set.lose(2);
  set.start(2);
  await set.voting(2);
  await set.answers(2, 'GET k', '2');
});

test('a single container without a volume comes back from its bucket, but not as a shard', async () => {
  const set = await StatefulSet.make(1);
  const store = path.join(set.dir, 'bucket');
  const keys = path.join(set.dir, 'keys');
  fs.writeFileSync(keys, `first ${'5'.repeat(64)}\n`);
  const encrypted = ['--object-store-key-file', keys, '--disk-encryption', 'yes'];
  const common = [
    ...encrypted,
    ...['--cluster-name', 'shop'],
    '--object-store',
    store,
    '--restore-if-empty',
    'yes',
    '--archive-interval-seconds',
    '1',
  ];
  const snapshotAndLose = async (): Promise<void> => {
    await until('a snapshot', async () => (await set.holdfast(0, 'snapshot', 'create')).startsWith('0 '), {
      timeoutMs: 180_000,
    });
    await set.lose(0);
  };
  set.directives = () => [...common, '--reply-forms', 'redis-7'];
  set.start(0);
  await set.shows('ready', /^503 no cluster is founded until the object store .* does not exist/, 0);
  fs.mkdirSync(store);
  await set.shows('ready', /^200/, 0);
  await set.answers(0, 'SET k 1', 'OK');
  await snapshotAndLose();

  set.directives = () => [
    ...common,
    '--shard',
    'a',
    '--shard-slots',
    '0-16383',
    '--cluster-secret',
    'a-secret-of-this-test',
  ];
  set.start(0);
  await set.answers(0, 'GET k', '1');
  expect(await set.replyForms(0)).toBe('redis-7');
  await until('the shard', async () =>
    JSON.stringify(await set.send(0, 'CLUSTER', 'INFO')).includes('cluster_state:ok'),
  );
  await snapshotAndLose();
  set.start(0);
  await set.shows('ready', /^503 the backup of cluster \w+ is not restored: it was a shard/, 0);
});

test('a cluster that init has made heals a lost volume under start, with TLS between its nodes', async () => {
  const set = await StatefulSet.make(3);
  makeLocalTls(set.dir, Date.now());
  const tls = Object.entries(localTlsIn(set.dir).overrides).flatMap(([name, value]) => [`--${name}`, value]);
  set.directives = () => ['--object-store', '', '--peer-bind', '*', ...tls];
  for (const pod of set.all) expect((await runHoldfast(['init', ...set.argsOf(pod)])).exit.code).toBe(0);
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(0, 'SET k 1', 'OK');
  await set.lose(1);
  set.start(1);
  await set.voting(1);
  await set.answers(1, 'GET k', '1');
  expect(set.clusterId(1)).toBe(set.clusterId(0));
  expect(await set.replyForms(1)).toBe('redis-8');
});

test('a cluster that an older release has founded keeps the old reply forms, upgraded or restored', async () => {
  const set = await StatefulSet.make(1);
  const { digest } = unpackOlderData('4f90635', set.dir);
  fs.renameSync(path.join(set.dir, 'n1'), set.volume(0));
  const unnamed = set.clusterId(0);
  set.directives = () => [
    ...['--node-id', 'n1', '--enable-debug-command', 'yes', '--replaces-cluster', unnamed],
    // Without a snapshotter, the backup stays that of the older release.
    ...['--object-store', path.join(set.dir, 'objects'), '--restore-if-empty', 'yes', '--snapshotter', 'no'],
  ];
  for (const way of ['upgraded', 'restored']) {
    set.start(0);
    await set.answers(0, 'DEBUG DIGEST', digest);
    expect(await set.replyForms(0), way).toBe('redis-7');
    expect(await set.send(0, 'CONFIG', 'GET', 'admin-scope'), way).toEqual(['admin-scope', 'node']);
    await set.lose(0);
  }
  expect(set.log(0)).not.toContain('reply-forms');
});

test('a volume that returns after its replacement is set aside, and its node rejoins', async () => {
  const set = await StatefulSet.make(3);
  set.start(0, 1, 2);
  await set.voting(0, 1, 2);
  await set.answers(1, 'SET k old', 'OK');
  const unmounted = path.join(set.dir, 'unmounted');
  await set.kill(1);
  fs.renameSync(set.volume(1), unmounted);
  set.start(1);
  await set.voting(1);
  await set.answers(1, 'SET k new', 'OK');

  await set.lose(1);
  fs.renameSync(unmounted, set.volume(1));
  set.start(1);
  await until('the second rejoining', () => set.log(1).match(/way=rejoins/g)?.length === 2, { timeoutMs: 120_000 });
  await set.voting(1);
  await set.answers(1, 'GET k', 'new');
  const aside = fs.readdirSync(set.volume(1)).filter((name) => name.startsWith('removed-'));
  expect(aside.map((name) => fs.readdirSync(path.join(set.volume(1), name)).includes('log'))).toEqual([true]);
});
