// Holdfast's own tools move the same values, whichever reply forms the clusters at their ends have.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { addressOf, holdfast } from './lib/standby.ts';

const OLD = { forms: 'redis-7', score: '0.10000000000000001', price: '19.989999999999998' };
const NEW = { forms: 'redis-8', score: '0.1', price: '19.99' };

async function startNode(forms: string, ...more: readonly string[]): Promise<TestNode> {
  return (await startCluster({ nodes: 1, directives: ['--reply-forms', forms, ...more] })).node(0);
}

const valuesOf = (node: TestNode): Promise<unknown[]> =>
  Promise.all([node.ask('ZSCORE', 'scores', 'a'), node.ask('GET', 'price'), node.ask('SMEMBERS', 'set')]);

test.skipIf(oracleMissing !== undefined).each([
  [OLD, NEW],
  [NEW, OLD],
])('key restore, import and export keep the values that were written with $forms', async (from, to) => {
  const dir = tempDir();
  const [store, file] = [path.join(dir, 'objects'), path.join(dir, 'dump.rdb')];
  fs.mkdirSync(store);
  const source = await startNode(from.forms, '--object-store', store, '--archive-interval-seconds', '1');
  const target = await startNode(to.forms);
  // The writes come behind a snapshot, so the restore must run the script again, in the forms that the snapshot has.
  await source.save();
  await source.ask('ZADD', 'scores', 0.1, 'a');
  await source.ask('SADD', 'set', 'a');
  await source.ask('EVAL', "redis.call('SET', KEYS[1], 19.99)", 1, 'price');
  const at = ['--at', String(await source.appliedIndex()), '--wait-seconds', '120'];
  await source.ask('FLUSHALL');
  await holdfast('key', 'restore', '--match', '*', ...at, '--store', store, '--to', addressOf(source));
  expect(await valuesOf(source)).toEqual([from.score, from.price, ['a']]);

  await source.save();
  await holdfast('snapshot', 'export', '--store', store, '--out', file);
  for (const args of [[file], [`redis://${addressOf(source)}`, '--cut-over']]) {
    await target.ask('FLUSHALL');
    await holdfast('import', ...args, '--to', addressOf(target)); // at most 2: the lists above
    expect(await valuesOf(target)).toEqual([to.score, from.price, ['a']]);
  }

  const redis = await Oracle.start('--dir', dir, '--dbfilename', 'exported.rdb');
  onTestFinished(() => redis.stop());
  await holdfast('export', `redis://${addressOf(redis)}`, '--from', addressOf(target), '--cut-over');
  expect(await redis.one('ZSCORE', 'scores', 'a')).toContain(`\n${OLD.score}\r`);
  expect(await redis.one('GET', 'price')).toContain(`\n${from.price}\r`);
});
