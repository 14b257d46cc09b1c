// A verification's result reaches INFO and the metrics through an encrypted store.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { filesBelow } from '../../src/platform/changing-files.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { Cluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

interface Setup {
  readonly node: TestNode;
  readonly dir: string;
  /** Options that name the store and the cluster, as for a job without a data directory. */
  readonly job: readonly string[];
  readonly http: number;
}

/** Starts a node, and has it make a snapshot. */
async function nodeWithBackup(): Promise<Setup> {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const [store, keys, http] = [path.join(dir, 'objects'), path.join(dir, 'keys'), await freePort()];
  fs.mkdirSync(store);
  fs.writeFileSync(keys, `k1 ${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const cluster = await Cluster.make({
    nodes: 1,
    directives: [
      ...['--object-store', store, '--object-store-key-file', keys, '--cluster-name', 'shop'],
      ...['--archive-interval-seconds', '1', '--http-port', String(http)],
    ],
  });
  onTestFinished(() => cluster.dispose());
  const node = cluster.node(0);
  await cluster.initAndStart();
  await node.ask('SET', 'a', 1);
  await node.save();
  return { node, dir, http, job: ['--store', store, '--key-file', keys, '--cluster-name', 'shop'] };
}

async function succeeds(args: readonly string[], main?: string): Promise<string> {
  const { exit, output } = await runHoldfast(args, undefined, main);
  expect(exit.code, output).toBe(0);
  return output;
}

test('a node shows a good and a failed verification, and a span that a restore accepts', async () => {
  const { node, dir, job, http } = await nodeWithBackup();
  const shows = (status: string): Promise<string> =>
    until(`the status ${status}`, async () => {
      const info = String(await node.ask('INFO', 'persistence'));
      return info.includes(`backup_verification_status:${status}\r`) && !info.includes('restorable_from:0') && info;
    });
  await shows('none');
  await succeeds(['snapshot', 'verify', ...job]);
  const fromSeconds = Number(/backup_restorable_from:(\d+)/.exec(await shows('ok'))?.[1]);
  const at = new Date(1000 * fromSeconds).toISOString();
  await succeeds(['restore', ...job, '--at', at, '--dir', path.join(dir, 'restored')]);

  for (const file of filesBelow(job[1]!))
    if (file.endsWith('data.rdb')) fs.truncateSync(path.resolve(job[1]!, file), 130);
  expect((await runHoldfast(['snapshot', 'verify', ...job])).exit.code).toBe(1);
  await shows('err');
  expect(String(await node.ask('HOLDFAST', 'SNAPSHOTS'))).toMatch(/verification-fault,.*verification failed/);
  expect(await (await fetch(`http://127.0.0.1:${http}/metrics`)).text()).toContain(
    '\nholdfast_backup_verification_ok 0\n',
  );
});

test('neither a plain run nor one with other keys replaces a failure of --all', async () => {
  const { node, dir, job } = await nodeWithBackup();
  const store = job[1]!;
  const [first] = await until('a segment', () => {
    const segments = [...filesBelow(store)].filter((file) => file.endsWith('.segment')).sort();
    return segments.length > 0 && segments;
  });
  await node.ask('SET', 'b', 2);
  await node.save();
  const file = path.resolve(store, first!);
  const sound = fs.readFileSync(file);
  fs.writeFileSync(file, Buffer.from(sound).fill(0, sound.length - 4));
  const verified = async (...args: readonly string[]): Promise<string> =>
    (await runHoldfast(['snapshot', 'verify', ...args])).output;
  expect(await verified('--all', ...job)).toMatch(/verification failed[^]*the result is recorded/);
  expect(await succeeds(['snapshot', 'verify', ...job])).toMatch(
    /not recorded.*a failure stands until --all passes \(with --all: /,
  );
  fs.writeFileSync(file, sound);
  expect(await succeeds(['snapshot', 'verify', '--all', ...job])).toContain('the result is recorded');

  const other = path.join(dir, 'other-keys');
  fs.writeFileSync(other, `k1 ${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const cluster = (await node.info()).get('raft_cluster_id')!;
  expect(await verified('--store', store, '--key-file', other, '--cluster', cluster)).toMatch(
    /not recorded.*right keys/,
  );
  expect(await succeeds(['snapshot', 'list', ...job])).toContain('last verification: good');
});
