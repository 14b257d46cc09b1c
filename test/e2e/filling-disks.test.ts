// Tier: all
// Disks that the log fills. No operator frees any space in these tests.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, type TestContext } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster, tempDir, type Cluster } from './lib/cluster.ts';
import { outcomeOf } from './lib/load.ts';
import type { TestNode } from './lib/node-process.ts';
import type { ErrorReply } from './lib/resp.ts';
import { smallDisk } from './lib/small-disk.ts';
import { until } from './lib/until.ts';

const KEYS = 20;
const PADDING = 'x'.repeat(250_000);
const WRITES_A_MEGABYTE = 4;

/** Overwrites 5 MB of data, one write at a time. */
class Writer {
  readonly #acknowledged = new Map<string, number>();
  #count = 0;

  /** Returns the error, if the write fails. */
  async write(node: TestNode): Promise<string | undefined> {
    const [key, number] = [`k${this.#count % KEYS}`, this.#count];
    const reply = await node.withClient((client) => client.send('SET', key, `${number}:${PADDING}`));
    if (outcomeOf(reply) !== 'acked') return (reply as ErrorReply).text;
    this.#acknowledged.set(key, this.#count++);
    return undefined;
  }

  async writeMegabytes(node: TestNode, megabytes: number): Promise<void> {
    for (let left = megabytes * WRITES_A_MEGABYTE; left > 0; left--)
      if ((await this.write(node)) !== undefined)
        await until('a write to be taken again', async () => (await this.write(node)) === undefined);
  }

  async expectAll(cluster: Cluster): Promise<void> {
    for (const node of cluster.nodes)
      for (const [key, number] of this.#acknowledged)
        expect(await node.ask('GETRANGE', key, 0, String(number).length)).toBe(`${number}:`);
  }
}

function onDisks(context: TestContext, ...megabytes: number[]) {
  const disks = megabytes.map((size) => smallDisk(context, size));
  return { nodes: disks.length, nodeDir: (place: number) => path.join(disks[place]!, 'node') };
}

/** A store in a directory behind a link, which points to a file while the store is out. */
function sharedStore() {
  const top = tempDir();
  onTestFinished(() => removeWhole(top));
  const [dir, file, link] = [path.join(top, 'dir'), path.join(top, 'file'), path.join(top, 'store')];
  fs.mkdirSync(dir);
  fs.writeFileSync(file, '');
  const point = (target: string): void => {
    fs.symlinkSync(target, `${link}.new`);
    fs.renameSync(`${link}.new`, link);
  };
  point(dir);
  return { directives: ['--object-store', link], fail: () => point(file), mend: () => point(dir) };
}

async function tailing(cluster: Cluster): Promise<void> {
  await until('a snapshotter to work', () => cluster.nodes.some(({ output }) => output.includes('tailing the log')));
}

test('with the store out, writes are refused before the disks are full, and go on when it is back', async (context) => {
  const store = sharedStore();
  const cluster = await startCluster({ ...onDisks(context, 128, 128, 128), directives: store.directives });
  const [follower] = await cluster.followers();
  await tailing(cluster);
  store.fail();
  const writer = new Writer();
  let error: string | undefined;
  while (error === undefined) error = await writer.write(follower!);
  expect(error).toMatch(/^MISCONF the disks have too little space/);
  await writer.expectAll(cluster);
  store.mend();
  await writer.writeMegabytes(follower!, 150);
  await writer.expectAll(cluster);
  for (const node of cluster.nodes) expect(node.output).not.toContain('the disk is full');
}, 240_000);

test('nodes that keep their snapshots beside the log take three times the size of their disks', async (context) => {
  const cluster = await startCluster({ ...onDisks(context, 160, 160, 160), ownStores: true });
  const writer = new Writer();
  await writer.writeMegabytes(await cluster.leader(), 480);
  await writer.expectAll(cluster);
}, 400_000);

test('a member with a smaller disk stops no writes, and comes back by a snapshot', async (context) => {
  const store = sharedStore();
  const cluster = await startCluster({ ...onDisks(context, 64, 400, 400), directives: store.directives });
  const small = cluster.node(0);
  await cluster.lead(small);
  await tailing(cluster);
  store.fail();
  const writer = new Writer();
  await writer.writeMegabytes(cluster.node(1), 100);
  await small.running.says(/handing leadership to a member with more free disk space/);
  await small.running.says(/the disk is full: this node acknowledges nothing/);
  expect(await writer.write(small)).toMatch(/^MISCONF the log of this node cannot be written/);
  store.mend();
  await until('the member to serve again', async () => (await writer.write(small)) === undefined);
  await writer.expectAll(cluster);
}, 240_000);

test('a single node without snapshots refuses writes for its disk, and still serves reads', async (context) => {
  const cluster = await startCluster(onDisks(context, 40));
  const writer = new Writer();
  let error: string | undefined;
  while (error === undefined) error = await writer.write(cluster.node(0));
  expect(error).toMatch(/^MISCONF the disks have too little space/);
  await writer.expectAll(cluster);
  await cluster.node(0).running.says(/the disks are nearly full: writes are refused/);
});
