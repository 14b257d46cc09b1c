// A copy of a snapshot outlives the retention of its cluster, and a new cluster starts from it.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHoldfast } from '../lib/node-process.ts';
import { StatefulSet } from '../lib/stateful-set.ts';
import { until } from '../lib/until.ts';

test('a cluster is restored from the copy of a snapshot that the retention has deleted', async () => {
  const set = await StatefulSet.make(1);
  const [kept, restored] = [path.join(set.dir, 'kept'), path.join(set.dir, 'restored')];
  // Without an object-store, only the newest two snapshots stay.
  set.directives = () => [];
  set.start(0);
  await set.answers(0, 'SET k first', 'OK');
  await set.answers(0, 'SAVE', 'OK');
  const copied = await runHoldfast(['snapshot', 'copy', '--to', kept, ...set.argsOf(0)]);
  expect([copied.exit.code, copied.output]).toEqual([0, expect.stringContaining('is copied to')]);

  const snapshots = `cluster-${set.clusterId(0)}/snapshots`;
  const [folder] = fs.readdirSync(path.join(kept, snapshots));
  for (const value of ['second', 'third']) {
    await set.answers(0, `SET k ${value}`, 'OK');
    await set.answers(0, 'SAVE', 'OK');
  }
  await until('the deletion', () => !fs.existsSync(path.join(set.volume(0), 'objects', snapshots, folder!)));
  await set.lose(0);

  const words = /holdfast (restore .*) NEW/.exec(copied.output)![1]!.split(' ');
  const { exit, output } = await runHoldfast([...words, restored, '--nodes', 'hf-0']);
  expect(exit.code, output).toBe(0);
  const made = path.join(restored, 'hf-0');
  fs.renameSync(fs.existsSync(made) ? made : restored, set.volume(0));
  set.start(0);
  await set.answers(0, 'GET k', 'first');
});
