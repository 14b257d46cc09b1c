// Clean stops: the leadership is handed over, nothing acknowledged is lost, and nobody is left in doubt for long.
// Tier: all
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { sharedCluster, tempDir } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { HoldfastProcess, TestNode } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { sampleOf } from './lib/sample.ts';
import { spreadText, until } from './lib/until.ts';

const STOPS = process.env['E2E_LONG'] === '1' ? 10 : 3;
const ELECTION_TIMEOUT_MS = 500;
const shared = sharedCluster();

test(`SIGTERM to the leader under load, ${STOPS} times: leadership is handed over and no acknowledged write is lost`, async () => {
  const cluster = shared();
  const load = new Load(cluster.nodes);
  load.start();
  const handovers: number[] = [];
  for (let stop = 0; stop < STOPS; stop++) {
    await load.more(700);
    const leader = await cluster.leader();
    const others = cluster.nodes.filter((node) => node !== leader);
    const unknownBefore = others.map((node) => load.unknownOn(node));
    load.startStopwatch();
    const stopped = leader.stop();
    handovers.push((await load.flowing(others)).lastMs);
    expect(await stopped).toEqual({ code: 0, signal: null });
    expect(leader.output).toMatch(/transferring leadership before stopping/);
    await load.more(300);
    // Whoever was connected to another node has a yes or a no for each write.
    expect(others.map((node) => load.unknownOn(node))).toEqual(unknownBefore);
    leader.start();
    await leader.waitReady();
  }
  await load.stop();
  console.log(
    `${STOPS} clean stops, ${load.summary}; writes flow again on every connection to another node: ${spreadText(handovers)}`,
  );
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
  expect(Math.min(...handovers)).toBeLessThan(2 * ELECTION_TIMEOUT_MS);
});

test('SIGTERM to a follower: of 300 writes in flight through it, exactly those that were applied are answered', async () => {
  const cluster = shared();
  const [follower, other] = await cluster.followers();
  if (follower === undefined || other === undefined) throw new Error('three nodes');
  const clients = await Promise.all(Array.from({ length: 30 }, () => follower.connect()));
  // Accepted, all of them.
  await Promise.all(clients.map((client) => client.ask('PING')));
  const keys = clients.map((_, c) => Array.from({ length: 10 }, (_each, i) => `flight:${c}:${i}`));
  const replies = Promise.all(
    clients.flatMap((client, c) =>
      keys[c]!.map((key) => client.send('SET', key, 'x'.repeat(100)).catch(() => 'closed')),
    ),
  );
  // The last write of all is on its way; what the kernel has taken by then is in flight.
  const stopped = follower.stop();
  const answers = await replies;
  expect(await stopped).toEqual({ code: 0, signal: null });
  const applied = (await other.withClient((client) => client.pipeline(keys.flat().map((key) => ['EXISTS', key])))).map(
    (reply) => reply === 1,
  );
  expect(answers).toEqual(applied.map((isApplied) => (isApplied ? 'OK' : 'closed')));
  console.log(`${applied.filter(Boolean).length} of ${answers.length} were applied, and said so`);
  expect(applied.filter(Boolean).length).toBeGreaterThan(0);
});

test('HOLDFAST TRANSFER under load: the named node leads, and no write is lost or in doubt', async () => {
  const cluster = shared();
  const load = new Load(cluster.nodes);
  load.start();
  for (const target of [cluster.node(1), cluster.node(2), cluster.node(0)]) {
    await load.more(300);
    await cluster.lead(target);
    expect((await target.info()).get('raft_state')).toBe('leader');
  }
  await load.stop();
  console.log(`3 transfers, ${load.summary}`);
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
  expect(load.unknown).toBe(0);
});

test('HOLDFAST TRANSFER through a follower: the named node leads, and no write is lost or in doubt', async () => {
  const cluster = shared();
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(300);
  const [asked, target] = (await cluster.followers()) as [TestNode, TestNode];
  await until(`${target.name} to lead`, async () => {
    if ((await cluster.leader()) === target) return true;
    await asked.ask('HOLDFAST', 'TRANSFER', target.name);
    return undefined;
  });
  await load.more(300);
  await load.stop();
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
  expect(load.unknown).toBe(0);
});

test('all nodes stopped cleanly and started again hold the same as before', async () => {
  const cluster = shared();
  const load = new Load(cluster.nodes);
  load.start();
  await load.more(500);
  await load.stop();
  const before = await cluster.agree();
  await Promise.all(cluster.nodes.map(async (node) => expect(await node.stop()).toEqual({ code: 0, signal: null })));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  const after = await cluster.agree();
  expect(after.dump).toEqual(before.dump);
  expect(load.faults(after.dump)).toEqual([]);
});

test.each(sampleOf([{ nodes: 3 }, { nodes: 1 }]))(
  'holdfast local with $nodes nodes: ready, Ctrl-C stops all, and the data are there again',
  async ({ nodes }) => {
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const port = await freePorts(nodes);
    const places = Array.from({ length: nodes }, (_, i) => {
      return new TestNode({
        name: `n${i + 1}`,
        host: '127.0.0.1',
        port: port + i,
        peerPort: port + 10_000 + i,
        dir,
        directives: [],
      });
    });
    for (let round = 0; round < 2; round++) {
      const local = new HoldfastProcess(['local', '--nodes', String(nodes), '--port', String(port), '--dir', dir]);
      onTestFinished(async () => {
        local.kill('SIGTERM');
        await local.exited;
      });
      await local.says(/holdfast: ready\. .*any of which takes reads and writes:/);
      const [first, last] = [places[0], places.at(-1)];
      if (round === 0) expect(await first?.ask('SET', 'kept', 'yes')).toBe('OK');
      expect(await last?.ask('GET', 'kept')).toBe('yes');
      local.kill('SIGINT');
      expect(await local.exited).toEqual({ code: 0, signal: null });
      for (const place of places) {
        const refused = await until(`${place.name} to be gone`, () =>
          place.connect().then(
            (client) => client.close(),
            () => true,
          ),
        );
        expect(refused).toBe(true);
      }
    }
  },
);
