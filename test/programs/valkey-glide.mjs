import { GlideClient, Logger, NodeDiscoveryMode } from '@valkey/valkey-glide';
import { program, host, port, id, assert } from './lib.mjs';
Logger.init('off');
await program('valkey-glide (strings, hash, sorted set, batch)', async () => {
  // Static: it takes the node that it is given for the master, which a node that does not lead denies.
  const client = await GlideClient.createClient({
    addresses: [{ host, port }],
    nodeDiscoveryMode: NodeDiscoveryMode.Static,
    requestTimeout: 60_000,
  });
  const key = (name) => `${id}:${name}`;
  assert.equal(await client.set(key('cart'), 'book'), 'OK');
  assert.equal(await client.get(key('cart')), 'book');
  await client.hset(key('user'), { name: 'Ann', age: '30' });
  assert.equal(await client.hget(key('user'), 'name'), 'Ann');
  await client.zadd(key('scores'), { ann: 5, bob: 7 });
  assert.equal(await client.zscore(key('scores'), 'bob'), 7);
  assert.deepEqual([await client.incr(key('n')), await client.incr(key('n'))], [1, 2]);
  client.close();
  await assert.rejects(GlideClient.createClient({ addresses: [{ host, port }] }), /No primary node found/);
});
