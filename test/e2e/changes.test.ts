// The change stream on real nodes: over a failover, from the archive, and through `holdfast changes`.
// Tier: all
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { ErrorReply, type Reply } from './lib/resp.ts';
import { until } from './lib/until.ts';

const REPLAYS = 'replaying the log for a consumer';

/** Returns all changes behind a position, or the first error. */
async function readAll(node: TestNode, from: string): Promise<Reply[][] | string> {
  const client = await node.connect();
  onTestFinished(() => client.close());
  const all: Reply[][] = [];
  for (let position = from; ;) {
    const reply = await client.send('HOLDFAST', 'CHANGES', 'FROM', position, 'VALUES', 'COUNT', 70);
    if (reply instanceof ErrorReply) return reply.text;
    const [next, changes, more] = reply as [string, Reply[][], number];
    for (const change of changes) all.push(change);
    if (more === 0) return all;
    position = next;
  }
}

async function count(node: TestNode, times: number): Promise<void> {
  const client = await node.connect();
  await client.pipeline(Array.from({ length: times }, () => ['INCR', 'n']));
  client.close();
}

const valuesOf = (changes: Reply[][] | string): unknown =>
  typeof changes === 'string' ? changes : changes.map((change) => Number(change[9]));
const upTo = (last: number, first = 1): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);
const now = async (node: TestNode): Promise<string> =>
  ((await node.ask('HOLDFAST', 'CHANGES', 'FROM', '$')) as string[])[0]!;

test('holdfast changes --follow goes on at another node, and a restarted node has the same changes', async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const [second, third] = (await cluster.followers()) as [TestNode, TestNode];
  const at = (node: TestNode): string => `127.0.0.1:${node.port}`;
  const start = await now(leader);
  const follower = new HoldfastProcess(['changes', '--follow', '--values', '--to', at(leader), '--or', at(second)]);
  onTestFinished(() => follower.kill('SIGKILL'));
  await follower.says(/reading the change stream/);
  await count(leader, 100);
  await until('the other nodes to record', async () => (await third.info('stats')).get('changes_buffer_bytes') !== '0');
  leader.running.kill('SIGKILL');
  await until('a new leader', async () => (await second.ask('SET', 'probe', 1, 'XX')) === null);
  await count(second, 100);
  await follower.says(/"value":"200"/);
  const lines = follower.output.split('\n').filter((line) => line.startsWith('{'));
  expect(lines.map((line) => Number((JSON.parse(line) as { value: string }).value))).toEqual(upTo(200));
  expect(JSON.parse(lines[0]!)).toMatchObject({ last: true, db: 0, user: 'default', key: 'n', command: ['INCR', 'n'] });
  leader.start();
  await leader.waitReady();
  const changes = await readAll(third, start);
  expect(valuesOf(changes)).toEqual(upTo(200));
  expect(await readAll(leader, start)).toEqual(changes);
});

test('older changes come from a snapshot, the archive and the live log, as recorded; a restore ends them', async () => {
  const store = path.join(tempDir(), 'objects');
  const directives = ['--object-store', store, '--log-keep-bytes', '0', '--loglevel', 'notice'];
  const cluster = await startCluster({ nodes: 1, ownStores: true, directives });
  const node = cluster.node(0);
  await now(node);
  await count(node, 100);
  await until('a snapshot', async () => (await node.ask('SAVE')) === 'OK');
  const middle = await now(node);
  await count(node, 100);
  await until('a snapshot', async () => (await node.ask('SAVE')) === 'OK');
  await count(node, 100);
  const recorded = (await readAll(node, middle)) as Reply[][];
  expect(valuesOf(recorded)).toEqual(upTo(300, 101));
  expect(node.output).not.toContain(REPLAYS);
  await node.stop();
  node.start();
  await node.waitReady();
  await count(node, 100);
  expect((await readAll(node, middle)).slice(0, 200)).toEqual(recorded);
  expect(valuesOf(await readAll(node, '0'))).toEqual(upTo(400));
  const time = new Date(recorded[100]![1] as number).toISOString();
  const { exit, output } = await runHoldfast(['changes', '--from', time, '--to', `127.0.0.1:${node.port}`]);
  expect([exit.code, output.match(/"INCR"/g)?.length]).toEqual([0, 200]);
  expect(node.output.split(REPLAYS)).toHaveLength(2);

  // A restored cluster has another history, which begins at its snapshot.
  const made = path.join(tempDir(), 'restored');
  const index = Number.parseInt(middle) - 1;
  const restore = await runHoldfast([
    'restore',
    '--store',
    store,
    '--at',
    String(index),
    '--dir',
    made,
    '--nodes',
    '1',
  ]);
  expect(restore.exit.code, restore.output).toBe(0);
  const again = (await startCluster({ nodes: 1, ownStores: true, nodeDir: () => path.join(made, 'n1') })).node(0);
  await count(again, 5);
  expect(await readAll(again, middle)).toMatch(/^ERR this position is from another cluster/);
  const oldest = /^GONE .* the oldest position is (\S+)$/.exec((await readAll(again, '1-0')) as string)![1]!;
  expect(valuesOf(await readAll(again, oldest))).toEqual(upTo(105, 101));
});

test('no control character of a key, a value or an argument reaches the terminal', async () => {
  const node = await (await startCluster({ nodes: 1 })).leader();
  const [from, to] = [await now(node), `127.0.0.1:${node.port}`];
  const text = 'a\u009b2J\u007f';
  const bytes = Buffer.from(text).toString('latin1');
  await node.ask('SET', bytes, bytes);
  const { output } = await runHoldfast(['changes', '--from', from, '--values', '--to', to]);
  expect(JSON.parse(output.split('\n').find((line) => line.startsWith('{'))!)).toMatchObject({
    key: text,
    value: text,
  });
  const refusal = await runHoldfast(['members', text, '--to', to]);
  expect(refusal.output).toContain(String.raw`a\u009b2J`);
  expect(output + refusal.output).not.toMatch(/(?!\n)\p{Cc}/u);
});
