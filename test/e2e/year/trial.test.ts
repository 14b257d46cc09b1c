// A trial of restore-to-moment runs against the store of an idle production. It replaces that only with
// replaces-cluster, and is then disowned while production waits.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHoldfast } from '../lib/node-process.ts';
import { StatefulSet } from '../lib/stateful-set.ts';
import { until } from '../lib/until.ts';

test('production is warned of a trial, waits with whole data, and goes on once that is disowned', async () => {
  const [set, trial] = [await StatefulSet.make(3), await StatefulSet.make(1)];
  const [store, keys] = [path.join(set.dir, 'bucket'), path.join(set.dir, 'keys')];
  fs.mkdirSync(store);
  fs.writeFileSync(keys, `first ${'5'.repeat(64)}\n`);
  const common = [
    '--cluster-name',
    'shop',
    '--object-store',
    store,
    '--object-store-key-file',
    keys,
    '--archive-interval-seconds',
    '1',
  ];
  const restart = async (...more: readonly string[]): Promise<void> => {
    await set.kill(...set.all);
    set.directives = (pod) => [
      ...common,
      ...(pod === 0 ? ['--member-data', 'no'] : ['--snapshotter', pod === 1 ? 'yes' : 'no']),
      ...more,
    ];
    set.start(...set.all);
  };
  await restart();
  await set.voting(...set.all);
  const own = set.clusterId(1);
  await set.answers(1, 'SET k production', 'OK');
  await set.answers(1, 'SAVE', 'OK');

  const index = /snapshot_index:(\d+)/.exec((await set.send(1, 'INFO', 'persistence')) as string)![1]!;
  trial.directives = () => [...common, '--restore-to-moment', own, index];
  trial.start(0);
  await trial.shows('ready', new RegExp(`^503 .*may still run elsewhere.* set replaces-cluster ${own}`), 0);
  trial.directives = () => [...common, '--restore-to-moment', own, index, '--replaces-cluster', own];
  // An election on a busy machine lets the archive grow, and the trial then gives up until it is restarted.
  await until(
    'the trial',
    async () => {
      await trial.kill(0);
      trial.start(0);
      await trial.shows('ready', /^200|still grows/, 0);
      return (await trial.probe(0, 'ready')).startsWith('200');
    },
    { timeoutMs: 180_000 },
  );
  const successor = trial.clusterId(0);
  await trial.answers(0, 'SET k trial', 'OK');
  await trial.answers(0, 'SAVE', 'OK');
  await trial.kill(0);

  await set.shows('metrics', /^holdfast_successor_found 1$/m, 1, 2);
  expect(await set.send(2, 'INFO', 'persistence')).toContain(`successor_cluster_id:${successor}\r`);
  expect(await set.holdfast(2, 'status')).toMatch(new RegExp(`^1 [^]*critical .*holdfast disown ${successor}`));
  await until('the log line', () => set.log(1).includes('the object store shows a successor of this cluster'));

  await restart('--restore-if-empty', 'yes');
  await set.shows('ready', /restore-if-empty does not act/, 0);
  const whole = `^503 this node's data of cluster ${own} are whole, .* cluster ${successor} .* last archived write was at 2`;
  await set.shows('ready', new RegExp(whole), ...set.all);
  const { exit, output } = await runHoldfast(['disown', successor, ...set.argsOf(1)]);
  expect([exit.code, output]).toEqual([0, expect.stringContaining('must be stopped first')]);
  await set.voting(...set.all);
  await set.answers(2, 'GET k', 'production');
  await set.shows('metrics', /^holdfast_successor_found 0$/m, 1, 2);
  for (const pod of set.all) {
    expect(set.log(pod)).toContain('the successor was disowned');
    expect(fs.readdirSync(set.volume(pod)).filter((name) => /^(successor|removed-)/.test(name))).toEqual([]);
  }

  await set.lose(...set.all);
  await restart('--restore-if-empty', 'yes');
  await set.voting(...set.all);
  await set.answers(2, 'GET k', 'production');
});
