// Shards in the middle of an upgrade: one runs the last release whose links were promises, one this release, one both.
// Tier: all
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { shareOfSlots, slotRangesText } from '../../src/base/slot-ranges.ts';
import type { TestNode } from './lib/node-process.ts';
import { olderBuild } from './lib/older-build.ts';
import type { Reply } from './lib/resp.ts';
import { keyOfShard, Shards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const OLDER_COMMIT = '37df880f';
const NODES = [1, 1, 3];

async function subscriber(node: TestNode): Promise<Reply[]> {
  const client = await node.connect();
  onTestFinished(() => client.close());
  const received: Reply[] = [];
  client.onMessage = (message) => void received.push(message);
  await client.ask('SUBSCRIBE', 'news');
  return received;
}

test('shards of two releases share their map, users, publications and searches', async (context) => {
  const older = olderBuild(OLDER_COMMIT);
  if (older === undefined) context.skip(`the git history has no ${OLDER_COMMIT}`);
  const shards = new Shards();
  onTestFailed(() => console.error(shards.logs()));
  onTestFinished(() => shards.dispose());
  for (const [place, nodes] of NODES.entries())
    await shards.add({ nodes, directives: ['--shard-slots', slotRangesText([shareOfSlots(place, NODES.length)])] });
  const [old, current] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  old.main = shards.shard(2).node(2).main = older;
  await Promise.all(shards.clusters.map((cluster) => cluster.initAndStart()));
  await shards.whole();

  const everywhere = async (expected: Reply, ...args: string[]): Promise<void> => {
    for (const node of shards.alive)
      await until(`${args.join(' ')} at port ${node.port}`, async () => {
        expect(await node.ask(...args)).toEqual(expected); // at most 7: the commands below
        return true;
      });
  };
  for (const [name, node] of Object.entries({ old, current })) {
    await node.ask('ACL', 'SETUSER', name, 'on', '>secret');
    await everywhere('OK', 'AUTH', name, 'secret');
  }

  const received = await Promise.all(shards.alive.map(subscriber));
  const sent: Reply[] = [];
  for (const [name, node] of Object.entries({ old, current })) {
    for (let i = 0; i < 20; i++) {
      await node.ask('PUBLISH', 'news', `${name} ${i}`);
      sent.push(['message', 'news', `${name} ${i}`]);
    }
    await until(`the messages of the ${name} shard`, () => received.every(({ length }) => length >= sent.length));
  }
  for (const messages of received) expect(messages).toEqual(sent);

  await current.ask('FT.CREATE', 'i', 'ON', 'HASH', 'SCHEMA', 'n', 'NUMERIC', 'SORTABLE');
  const keys = NODES.map((_, place) => keyOfShard(place, NODES.length));
  for (const [place, key] of keys.entries()) await shards.shard(place).node(0).ask('HSET', key, 'n', place);
  await everywhere([keys.length, ...keys], 'FT.SEARCH', 'i', '*', 'NOCONTENT', 'SORTBY', 'n');
});
