// A disk that fails under the leader: an fsync that errors, and a file system that is full.
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster, type Cluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { TestNode } from './lib/node-process.ts';
import { ErrorReply } from './lib/resp.ts';
import { resize, smallDisk } from './lib/small-disk.ts';
import { until } from './lib/until.ts';

const CANNOT_WRITE = /ERROR.*the log cannot be written: this node stops acknowledging writes/;
const NO_ROOM = /ERROR.*the disk is full: this node acknowledges nothing until there is space/;

/** The leader's disk fails under this load: it says so, acknowledges nothing more, and the others go on without it. */
async function expectToStepAside(
  cluster: Cluster,
  load: Load,
  failing: TestNode,
  says: RegExp,
  comesBack: string,
): Promise<TestNode[]> {
  const others = cluster.nodes.filter((node) => node !== failing);
  load.start();
  await load.pace.full(failing.running.says(says));
  // Writes that were committed before the failure may still be answered after its log line.
  await until(
    'the engine to know',
    async () => (await failing.info('persistence')).get('aof_last_write_status') === 'err',
  );
  await failing.ask('PING');
  const acked = load.ackedOn(failing);
  load.startStopwatch();
  const { firstMs } = await load.flowing(others);
  const leader = await until('another leader', async () => {
    const infos = await Promise.all(
      others.map(async (node) => ({ node, state: (await node.info()).get('raft_state') })),
    );
    return infos.find(({ state }) => state === 'leader')?.node;
  });
  expect(leader).not.toBe(failing);
  await load.more(500);
  expect(load.ackedOn(failing)).toBe(acked);
  expect((await failing.info()).get('raft_state')).not.toBe('leader');
  const refusal = await failing.withClient((client) => client.send('SET', 'after', 'failure'));
  expect(refusal).toBeInstanceOf(ErrorReply);
  expect((refusal as ErrorReply).text).toMatch(/^MISCONF the log of this node cannot be written /);
  expect((refusal as ErrorReply).text).toContain(`it accepts no writes until ${comesBack}`);
  // It is still there for those who take what it has.
  expect(
    await failing.withClient(async (client) => [await client.ask('READONLY'), typeof (await client.ask('DBSIZE'))]),
  ).toEqual(['OK', 'number']);
  console.log(`the others took over, writes flow after ${Math.round(firstMs)} ms; ${load.summary}`);
  return others;
}

test('an fsync that fails on the leader: no acknowledgement after it, leadership given up, the others go on', async () => {
  const cluster = await startCluster({
    nodeDirectives: (place) => (place === 0 ? ['--failpoint', 'log-fsync-error-after 300'] : []),
  });
  const failing = cluster.node(0);
  await cluster.lead(failing);
  const load = new Load(cluster.nodes);
  const others = await expectToStepAside(
    cluster,
    load,
    failing,
    CANNOT_WRITE,
    'its disk is repaired and it is restarted',
  );
  await load.stop();
  const { dump } = await cluster.agree(others);
  expect(load.faults(dump)).toEqual([]);
  expect(dump.has('0/after')).toBe(false);
});

test('an fsync that fails on a single node: no acknowledgement after it', async () => {
  const cluster = await startCluster({ nodes: 1, directives: ['--failpoint', 'log-fsync-error-after 40'] });
  const node = cluster.node(0);
  const acked: number[] = [];
  const outcome = await node.withClient(async (client) => {
    for (let i = 0; ; i++) {
      const reply = await client.send('SET', `key:${i}`, i);
      if (reply instanceof ErrorReply) return reply;
      acked.push(i);
    }
  });
  expect(outcome.text).toMatch(/^(UNCERTAIN|MISCONF|CLUSTERDOWN) /);
  await node.running.says(CANNOT_WRITE);
  expect(acked.length).toBeGreaterThan(5);
  expect(await node.withClient((client) => client.send('SET', 'after', 1))).toBeInstanceOf(ErrorReply);
  // The disk is fixed: all that was acknowledged is there.
  await node.kill9();
  const healthy = node.directives.filter((arg) => !arg.includes('failpoint') && !arg.startsWith('log-fsync'));
  const recovered = await startAgain(cluster, healthy);
  const values = await recovered.withClient((client) => client.pipeline(acked.map((i) => ['GET', `key:${i}`])));
  expect(values).toEqual(acked.map(String));
});

async function startAgain(cluster: Cluster, directives: readonly string[]): Promise<TestNode> {
  const old = cluster.node(0);
  const node = new TestNode({
    name: old.name,
    host: '127.0.0.1',
    port: old.port,
    peerPort: old.peerPort,
    dir: old.dir,
    directives,
  });
  onTestFinished(() => node.kill9());
  node.start();
  await node.waitReady();
  return node;
}

test('a full disk under the leader: no acknowledgement after it, the others go on, and with space it comes back', async (context) => {
  const mountPoint = smallDisk(context, 12);
  const cluster = await startCluster({
    nodeDir: (place, dir) => (place === 0 ? path.join(mountPoint, 'n1') : path.join(dir, `n${place + 1}`)),
  });
  const failing = cluster.node(0);
  await cluster.lead(failing);
  const load = new Load(cluster.nodes, { valueBytes: 4000 });
  const others = await expectToStepAside(cluster, load, failing, NO_ROOM, 'there is space on its disk');
  expect(failing.output).toMatch(/ENOSPC|no space left/);
  resize(mountPoint, 400);
  // Nobody restarts it.
  await failing.running.says(/the disk has space for the log again: this node resumes/);
  await failing.waitReady();
  await load.more(300);
  await cluster.lead(failing);
  expect(await failing.ask('SET', 'again', 'yes')).toBe('OK');
  await load.stop();
  const { dump } = await cluster.agree([failing, ...others]);
  expect(load.faults(dump)).toEqual([]);
});
