// Commands that end every node that applies them: the members agree to refuse those, and go on with all that was
// acknowledged.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster, type Cluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

/**
 * With POISON_KEYS=1000000 the nodes have as much to apply at their start as in use, and a record has its usual time.
 */
const KEYS = Number(process.env['POISON_KEYS'] ?? 1000);
const DIRECTIVES = [
  '--enable-debug-command',
  'yes',
  ...(process.env['POISON_KEYS'] === undefined ? ['--record-seconds-max', '2'] : []),
];
const WITNESS = ['--member-data', 'no'];
const SLOW_SCRIPT = "for i = 1, 300000 do redis.call('INCR', KEYS[1]) end";
const PIPELINE = 1000;
const RECOVERY_MS = 120_000;

let supervised: AbortController | undefined;
afterEach(() => supervised?.abort());

/** Starts each process again when it has ended, as systemd would. */
function supervise(cluster: Cluster): void {
  const { signal } = (supervised = new AbortController());
  const keep = async (node: TestNode): Promise<void> => {
    while (!signal.aborted) {
      await node.running.exited;
      if (!signal.aborted) node.start();
    }
  };
  for (const node of cluster.nodes) void keep(node);
}

async function fill(node: TestNode): Promise<void> {
  await node.withClient(async (client) => {
    for (let from = 0; from < KEYS; from += PIPELINE)
      await client.pipeline(Array.from({ length: PIPELINE }, (_, i) => ['SET', `key:${from + i}`, from + i]));
  });
}

/** Sends a command to a node that it may end; a broken connection is an answer. */
async function sendFatal(node: TestNode, ...args: string[]): Promise<unknown> {
  return node.withClient((client) => client.send(...args)).catch((thrown: unknown) => thrown);
}

async function expectAll(cluster: Cluster): Promise<void> {
  const sinceMs = performance.now();
  const writer = await until(
    'writes to be taken again',
    async () => {
      for (const node of cluster.alive) {
        const reply = await node.withClient((client) => client.send('SET', 'after', 'all')).catch(() => undefined);
        if (reply === 'OK') return node;
      }
      return undefined;
    },
    { timeoutMs: RECOVERY_MS },
  );
  if (process.env['POISON_KEYS'] !== undefined)
    console.log(`writes were taken again after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`);
  await writer.withClient(async (client) => {
    expect(await client.ask('DBSIZE')).toBe(KEYS + 1);
    expect(await client.ask('GET', `key:${KEYS - 1}`)).toBe(String(KEYS - 1));
  });
  await cluster.waitReady(RECOVERY_MS);
  await cluster.sameDigest();
}

test.for([
  ['throws', 3, 'THROW'],
  ['never ends', 3, 'LOOP'],
  ['throws on the only node', 1, 'THROW'],
] as const)('a record that %s is refused, and everything else stays', async ([_what, nodes, kind], context) => {
  // A node reads its processor time from /proc.
  if (kind === 'LOOP') needs(context, 'procfs');
  const cluster = await startCluster({ nodes, directives: DIRECTIVES });
  await fill(cluster.node(0));
  supervise(cluster);
  await sendFatal(cluster.node(0), 'DEBUG', 'RECORD', kind);
  await expectAll(cluster);
  for (const node of cluster.nodes)
    expect(node.output).toMatch(
      /this command crashed the nodes that applied it, and is refused.* command=debug user=default bytes=\d+/,
    );
  // A client whose connection broke sends it again.
  const pids = cluster.nodes.map((node) => node.running.pid);
  for (const node of cluster.nodes)
    expect(await node.withClient((client) => client.send('DEBUG', 'RECORD', kind))).toMatchObject({ code: 'REFUSED' });
  expect(cluster.nodes.map((node) => node.running.pid)).toEqual(pids);
});

test('a record that ends one node only stays: that node goes on from a snapshot taken behind it', async () => {
  const cluster = await startCluster({ directives: DIRECTIVES, ownStores: true });
  await fill(cluster.node(0));
  supervise(cluster);
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  expect(await sendFatal(leader, 'DEBUG', 'RECORD', 'THROW', follower!.name)).toBe('OK');
  await leader.ask('SET', 'after', 'all');
  // It is applied again there first, since the others could.
  await until('the node to ask for a snapshot', () => follower!.output.split('DEBUG RECORD THROW').length > 2, {
    timeoutMs: RECOVERY_MS,
  });
  await leader.save();
  await follower!.waitReady(RECOVERY_MS);
  await cluster.agree();
});

/** Starts two members with data and a witness, and kills the second with data. Returns the first. */
async function withoutSecond(): Promise<{ readonly cluster: Cluster; readonly node: TestNode }> {
  const cluster = await startCluster({
    cold: true,
    directives: ['--enable-debug-command', 'yes'],
    nodeDirectives: (place) => (place === 2 ? WITNESS : []),
  });
  const [node, second] = [cluster.node(0), cluster.node(1)];
  await Promise.all(cluster.nodes.map((each) => each.init()));
  for (const each of cluster.nodes) each.start();
  await Promise.all([node.waitReady(), second.waitReady()]);
  await second.kill9();
  await untilWritten(node, 'before');
  return { cluster, node };
}

const untilWritten = (node: TestNode, key: string): Promise<boolean> =>
  until(`${node.name} to take a write`, async () => (await sendFatal(node, 'SET', key, 'kept')) === 'OK', {
    timeoutMs: RECOVERY_MS,
  });

test('while a member is away, the leader opens its port for HOLDFAST REFUSE', async () => {
  const { node } = await withoutSecond();
  await sendFatal(node, 'DEBUG', 'RECORD', 'THROW');
  await until(
    'the operator to be heard',
    async () => {
      // The node may have tried the record again, if this machine is slow.
      if (!node.alive) node.start();
      const info = await node.info().catch(() => undefined);
      if (info?.get('raft_held_reason') === 'n2 cannot be asked')
        await sendFatal(node, 'HOLDFAST', 'REFUSE', ...info.get('raft_held_at')!.split(' ')); // at most 2: entry and record
      return info?.get('raft_refused_records') === '1' && info.get('raft_held_at') === '';
    },
    { timeoutMs: RECOVERY_MS },
  );
  await untilWritten(node, 'after');
  expect(await node.ask('GET', 'before')).toBe('kept');
});

test('a harmless script during which a node was killed is tried again while a member is away', async () => {
  const { cluster, node } = await withoutSecond();
  /** Returns the index of the entry whose record the node has noted as being applied, from the file `applying`. */
  const trying = (): number => fs.readFileSync(path.join(node.dir, 'applying')).readDoubleLE(8 * 8);
  // After a kill the node notes each record before it applies it.
  await node.kill9();
  node.start();
  await untilWritten(node, 'careful');
  // On a busy machine the script may end before the kill comes.
  let counter = 0;
  while (!node.output.includes('trying it again')) {
    const before = trying();
    void sendFatal(node, 'EVAL', SLOW_SCRIPT, '1', `counter:${++counter}`);
    await until('the script to run', () => trying() > before, { everyMs: 1 });
    await node.kill9();
    node.start();
    await untilWritten(node, 'after');
  }
  cluster.node(1).start();
  await cluster.node(1).waitReady();
  expect(await cluster.node(1).ask('MGET', 'before', 'after')).toEqual(['kept', 'kept']);
  expect((await node.info()).get('raft_refused_records')).toBe('0');
});
