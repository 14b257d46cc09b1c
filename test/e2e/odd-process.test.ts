// A process whose configuration differs from the cluster's harms neither the backup nor the clients.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { readFiles } from '../lib/read-files.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

function folder(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

function snapshotterOf(node: TestNode, ...directives: string[]): HoldfastProcess {
  const run = new HoldfastProcess(['snapshotter', ...node.directives, ...directives]);
  onTestFinished(() => run.kill('SIGKILL'));
  return run;
}

const alerted = (node: TestNode, name: string): Promise<boolean> =>
  until(`the alert ${name}`, async () => JSON.stringify(await node.ask('HOLDFAST', 'ALERTS')).includes(name));

test("a separate snapshotter keeps the cluster's history, until an operator shortens it", async () => {
  const store = folder();
  const directives = ['--object-store', store, '--snapshotter', 'no', '--snapshot-interval', '1'];
  const node = (await startCluster({ nodes: 1, directives })).node(0);
  const manifests = (): string[] => fs.globSync('*/snapshots/*/manifest.json', { cwd: store }).sort();
  const save = async (): Promise<void> => {
    await node.ask('INCR', 'n');
    await node.save();
  };
  const short = snapshotterOf(node, '--snapshot-retention', '1');
  await short.says(/tailing the log/);
  await save();
  const [first] = manifests();
  for (let left = 4; left > 0; left--) await save();
  expect(manifests()).toContain(first);

  expect(await node.ask('CONFIG', 'SET', 'snapshot-retention', '1')).toBe('OK');
  await until('the first snapshot to go', () => save().then(() => !manifests().includes(first!)));
  short.kill('SIGKILL');
  snapshotterOf(node, '--snapshot-retention', '0');
  await alerted(node, 'retention-differs');
});

test('a member without the keys stores nothing in clear, and its cache is that of the others', async () => {
  const [store, keyFile] = [folder(), path.join(folder(), 'keys')];
  fs.writeFileSync(keyFile, `k1 ${randomBytes(32).toString('hex')}\n`);
  const usual = ['--object-store-key-file', keyFile, '--snapshotter', 'no', '--memcached-database', '3'];
  const cachePorts = [await freePort(), await freePort(), await freePort()];
  const cluster = await startCluster({
    directives: ['--object-store', store, '--archive-interval-seconds', '1'],
    nodeDirectives: (place) => ['--memcached-port', String(cachePorts[place]), ...(place === 2 ? [] : usual)],
  });
  const [first, odd] = [cluster.node(0), cluster.node(2)];
  const objects = (): Buffer[] =>
    [...readFiles(store)].flatMap(([file, bytes]) =>
      file.includes('cluster.json') || bytes.length === 0 ? [] : [bytes],
    );
  const inClear = (): Buffer[] => objects().filter((bytes) => !bytes.toString('latin1').startsWith('HOLDENC'));
  await until('the odd member to act', () => objects().length > 0 || odd.output.includes('stores nothing'));
  expect(objects()).toEqual([]);
  await alerted(first, 'backup-keys-missing');
  await alerted(first, 'do not agree on object-store-key-file');

  await until('the decision', async () => String(await odd.ask('CONFIG', 'GET', 'memcached-database')).endsWith(',3'));
  const cache = net.connect(cachePorts[2]!, '127.0.0.1');
  onTestFinished(() => void cache.destroy());
  cache.write('set item 0 0 1\r\nx\r\n');
  expect(String(await new Promise((resolve) => cache.once('data', resolve)))).toBe('STORED\r\n');
  expect(
    await first.withClient((client) =>
      client.pipeline([
        ['SELECT', 3],
        ['EXISTS', 'item'],
      ]),
    ),
  ).toEqual(['OK', 1]);

  await snapshotterOf(first).says(/tailing the log/);
  await first.save();
  expect(inClear()).toEqual([]);
});
