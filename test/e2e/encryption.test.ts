// Data directories that are encrypted: nobody who has the disk alone finds a key or a value; keys are renewed, and a
// node without the right one refuses to start and loses nothing.
// Tier: all
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { readFiles } from '../lib/read-files.ts';
import { startCluster } from './lib/cluster.ts';
import { doctorSays } from './lib/doctor.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const KEY = 'key-that-nobody-finds';
const VALUE = 'value-that-nobody-finds';
const newLine = (id: string): string => `${id} ${randomBytes(32).toString('hex')}\n`;

/** The files under `dir` in which the text stands. */
function filesWith(dir: string, text: string): string[] {
  return [...readFiles(dir)].filter(([, bytes]) => bytes.includes(text)).map(([file]) => file);
}

async function write(node: TestNode, count: number): Promise<void> {
  await node.withClient((client) =>
    client.pipeline(
      Array.from({ length: count }, (_, i) => ['SET', `${KEY}:${i}`, `${VALUE}:${i}:${'x'.repeat(500)}`]),
    ),
  );
}

async function restart(node: TestNode, ...directives: string[]): Promise<void> {
  await node.kill9();
  node.start(...directives);
  await node.waitReady();
}

test('log, snapshots and what came from peers: no key and no value stands on the disk of any of three nodes', async () => {
  const keys = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-keys-'));
  onTestFinished(() => removeWhole(keys));
  const keyFile = path.join(keys, 'keys');
  fs.writeFileSync(keyFile, newLine('k1'));
  const cluster = await startCluster({
    ownStores: true,
    directives: [
      '--log-keep-bytes',
      '0',
      '--log-keep-bytes-max',
      '0',
      '--object-store-key-file',
      keyFile,
      '--disk-encryption',
      'yes',
    ],
  });
  const leader = await cluster.leader();
  await write(leader, 3000);
  await cluster.agree();
  await leader.save();
  await until('every log to be cut', () => cluster.nodes.every((node) => /the log was compacted/.test(node.output)));
  await write(leader, 100);
  const { dump } = await cluster.agree();
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  expect(cluster.nodes.filter(({ dir }) => fs.existsSync(path.join(dir, 'fetched')))).toHaveLength(2);
  for (const text of [KEY, VALUE]) expect(filesWith(cluster.dir, text)).toEqual([]);
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  expect((await cluster.agree()).dump).toEqual(dump);
});

test('on, with a newer key, and off again; without the right key a node says which it needs', async () => {
  const cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(0);
  const keyFile = path.join(cluster.dir, 'keys');
  const named = ['--object-store-key-file', keyFile];
  const encrypted = [...named, '--disk-encryption', 'yes'];
  const refusal = async (...directives: string[]): Promise<string> => {
    await node.kill9();
    node.start(...directives);
    expect((await node.running.exited).code).toBe(1);
    return node.output;
  };
  await write(node, 10);
  expect(filesWith(node.dir, `${VALUE}:9:`)).not.toEqual([]);

  const first = newLine('2026-01');
  fs.writeFileSync(keyFile, first);
  await restart(node, ...encrypted);
  await node.ask('SET', KEY, VALUE);
  expect(filesWith(node.dir, `${VALUE}\r\n`)).toEqual([]);
  fs.appendFileSync(keyFile, newLine('2026-02'));
  await doctorSays(
    [...node.directives, ...encrypted],
    / encryption .*needs key 2026-01, and the node still writes its log with 2026-01; restart it to write the log with 2026-02/,
  );
  await restart(node, ...encrypted);
  await node.ask('INCR', 'counter');
  await doctorSays(
    [...node.directives, ...encrypted],
    / encryption .*needs keys 2026-01, 2026-02, and an older part of the log is unencrypted/,
  );

  expect(await refusal()).toMatch(/is encrypted with key "2026-01", but no key file is set/);
  const both = fs.readFileSync(keyFile, 'utf8');
  fs.writeFileSync(keyFile, both.replace(first, ''));
  expect(await refusal(...encrypted)).toMatch(
    /is encrypted with key "2026-01", which is not in .*keys \(it has "2026-02"\)/,
  );
  fs.writeFileSync(keyFile, both.replace(first, newLine('2026-01')));
  expect(await refusal(...encrypted)).toMatch(
    /is encrypted with key "2026-01", but .*keys has a different key under that id/,
  );
  fs.writeFileSync(keyFile, both);

  await restart(node, ...named);
  expect([await node.ask('GET', KEY), await node.ask('INCR', 'counter'), await node.ask('DBSIZE')]).toEqual([
    VALUE,
    2,
    12,
  ]);
  await node.ask('SET', 'clear', `${VALUE} again`);
  expect(filesWith(node.dir, `${VALUE} again`)).not.toEqual([]);

  await node.kill9();
  const restore = (...args: string[]): ReturnType<typeof runHoldfast> =>
    runHoldfast(
      ['restore', '--from-node', node.dir, '--nodes', '1', '--dir', path.join(cluster.dir, 'new'), ...args],
      60_000,
    );
  expect((await restore()).output).toMatch(
    /is encrypted with key "2026-01", but no key file is set; set object-store-key-file, or use --key-file/,
  );
  expect((await restore('--key-file', keyFile)).output).toMatch(/13 keys/);
});
