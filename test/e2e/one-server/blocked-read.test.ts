// A blocked XREAD on any node gets an entry that the next command of the writer's pipeline deletes.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster } from '../lib/cluster.ts';
import { until } from '../lib/until.ts';

test('a reader on each node gets an entry that is added and deleted in one pipeline', async () => {
  const cluster = await startCluster({});
  const leader = await cluster.leader();
  for (const node of cluster.nodes)
    await node.withClient(async (reader) => {
      const reply = reader.send('XREAD', 'BLOCK', 0, 'STREAMS', 's', 0);
      await until('the reader to block', async () => (await node.info('clients')).get('blocked_clients') === '1');
      await leader.withClient((writer) =>
        writer.pipeline([
          ['XADD', 's', '1-1', 'n', 'wanted'],
          ['DEL', 's'],
          ['XADD', 's', '2-1', 'n', 'later'],
        ]),
      );
      expect(await reply).toEqual([['s', [['1-1', ['n', 'wanted']]]]]);
      await leader.ask('DEL', 's');
    });
});
