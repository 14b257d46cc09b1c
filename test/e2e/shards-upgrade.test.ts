// A held upgrade of shards under load: forward, back to the previous release, forward again, and finished.
// Tier: all
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { Load } from './lib/load.ts';
import type { TestNode } from './lib/node-process.ts';
import { previousRelease } from './lib/older-build.ts';
import type { Reply } from './lib/resp.ts';
import { Shards, slotOfKey } from './lib/shards.ts';
import { addressOf, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';
import { complaintsOf, finishAt, restartWith, startHeld, untilFinished, untilVersion } from './lib/upgrades.ts';

/** Hash tags of a slot of each shard. */
const TAGS = ['{b}', '{a}'] as const;
/** Key in another slot of the first shard. */
const MOVED_KEY = 'c';

async function subscriber(node: TestNode): Promise<Reply[]> {
  const client = await node.connect();
  onTestFinished(() => client.close());
  const received: Reply[] = [];
  client.onMessage = (message) => void received.push(message);
  await client.ask('SUBSCRIBE', 'news');
  return received;
}

/** Checks that the shards share their users, publications and searches, and move a slot both ways. */
async function expectCooperation(shards: Shards): Promise<void> {
  const members = shards.clusters.map((cluster) => cluster.node(0));
  const everywhere = async (expected: Reply, ...args: string[]): Promise<void> => {
    for (const node of shards.alive)
      await until(`${args.join(' ')} at port ${node.port}`, async () => {
        expect(await node.ask(...args)).toEqual(expected); // at most 7: the commands below
        return true;
      });
  };
  for (const node of members) {
    await node.ask('ACL', 'SETUSER', `of-${node.port}`, 'on', '>secret');
    await everywhere('OK', 'AUTH', `of-${node.port}`, 'secret');
  }

  const received = await Promise.all(shards.alive.map(subscriber));
  const sent: Reply[] = [];
  for (const node of members) {
    for (let i = 0; i < 20; i++) {
      await node.ask('PUBLISH', 'news', `${node.port} ${i}`);
      sent.push(['message', 'news', `${node.port} ${i}`]);
    }
    await until(`the messages of port ${node.port}`, () => received.every(({ length }) => length >= sent.length));
  }
  for (const messages of received) expect(messages).toEqual(sent);

  const [first] = members as [TestNode];
  await first.ask('FT.CREATE', 'i', 'ON', 'HASH', 'SCHEMA', 'n', 'NUMERIC', 'SORTABLE');
  for (const [place, node] of members.entries()) await node.ask('HSET', TAGS[place]!, 'n', place);
  await everywhere([TAGS.length, ...TAGS], 'FT.SEARCH', 'i', '*', 'NOCONTENT', 'SORTBY', 'n');

  await first.ask('SET', MOVED_KEY, 'moved');
  for (const into of ['s2', 's1'])
    await holdfast('shards', 'move', '--to', addressOf(first), '--slots', String(slotOfKey(MOVED_KEY)), '--into', into);
}

test('shards go forward and back without losing a write, and finish all together or not at all', async (context) => {
  const older = previousRelease(context);
  const shards = new Shards();
  onTestFailed(() => console.error(shards.logs()));
  onTestFinished(() => shards.dispose());
  const first = await shards.add({ nodes: 3, directives: ['--shard-slots', '0-8191'] });
  const second = await shards.add({ nodes: 1, directives: ['--shard-slots', '8192-16383'] });
  await Promise.all(shards.clusters.map((cluster) => startHeld(cluster, older)));
  await shards.whole();
  const loads = shards.clusters.map(
    ({ nodes }, place) => new Load(nodes, { writersPerNode: 1, lanesPerWriter: 3, keyPrefix: TAGS[place]! }),
  );
  for (const load of loads) load.start();
  const restart = async (nodes: readonly TestNode[], main: string | undefined): Promise<void> => {
    for (const node of nodes) {
      await restartWith(node, main);
      await Promise.all(loads.map((load) => load.more(50)));
    }
    await shards.whole();
  };

  await restart(first.nodes, undefined);
  await expectCooperation(shards);
  expect(await finishAt(first.node(0))).toMatch(/^1 .*cannot be finished, and nothing was changed: .*s2/);
  await restart(second.nodes, undefined);
  await restart(shards.alive, older);
  await restart(shards.alive, undefined);
  await untilVersion(shards.alive, MACHINE_VERSION_FLOOR);

  expect(await untilFinished(first.node(0))).toBe(
    `0 ${['s1', 's2'].map((name) => `shard ${name} has risen to machine version ${MACHINE_VERSION}`).join('\n')}`,
  );
  await untilVersion(shards.alive, MACHINE_VERSION);
  for (const [place, load] of loads.entries()) {
    await load.more(50);
    await load.stop();
    expect(load.faults((await shards.shard(place).agree()).dump)).toEqual([]);
  }
  expect(await first.node(0).ask('GET', MOVED_KEY)).toBe('moved');
  expect(complaintsOf(shards.alive)).toEqual([]);
});
