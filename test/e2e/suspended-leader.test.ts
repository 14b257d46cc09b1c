// The leader's machine is suspended, with its monotonic clock, until another leader has overwritten a value. It wakes
// before its peers' packets reach it, and no time has passed for it.
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Network } from '../../src/cli/chaos/network.ts';
import { Suspensions } from '../../src/cli/chaos/suspension.ts';
import { startCluster } from './lib/cluster.ts';
import { ErrorReply, type Reply } from './lib/resp.ts';
import { until } from './lib/until.ts';

test('a leader that wakes from a suspension answers no read with an overwritten value', async () => {
  const network = new Network();
  onTestFinished(() => network.close());
  let places = 0;
  const between = (peerPort: number): Promise<number> => {
    network.identify(places, places + 1);
    return network.lead(places++, peerPort);
  };
  const cluster = await startCluster({ between, cold: true });
  const suspensions = new Suspensions(path.join(cluster.dir, 'clocks'));
  const [leader, other] = [cluster.node(0), cluster.node(1)];
  leader.env = suspensions.prepared(process.env);
  await cluster.initAndStart();
  await cluster.lead(leader);
  const client = await leader.connect();
  onTestFinished(() => client.close());
  await until('the first write', () => client.ask('SET', 'lock', 'old'));
  await until('the first read', () => client.ask('GET', 'lock'));

  const read = Promise.withResolvers<Reply>();
  await suspensions.suspend(leader.running.child, async () => {
    for (const from of [1, 2]) network.trouble(from, 0, { isCut: true });
    await until('a write on another leader', () => other.ask('SET', 'lock', 'new'));
    read.resolve(client.send('GET', 'lock'));
  });
  expect(await read.promise).toBeInstanceOf(ErrorReply);

  network.heal();
  expect(await until('a read on the former leader', () => leader.ask('GET', 'lock'))).toBe('new');
});
