// Knows one node, finds the others, and kills the first (PID). All keys must then be there, through the others.
import { once } from 'node:events';
import { promisify } from 'node:util';
import Memcached from 'memcached-elasticache';
import { assert, host, id, note, port, program, sleep, until } from '../lib.mjs';
await program('memcached-elasticache', async () => {
  // The client takes a node out of its ring after the first failure.
  const client = new Memcached(`${host}:${port}`, { remove: true, failures: 0, retries: 0, timeout: 60_000 });
  client.on('autoDiscoverFailure', () => client._getCluster());
  const [nodes] = await once(client, 'autoDiscover');
  assert.equal(nodes.length, 3);
  const call = (name, ...args) => promisify(client[name])(...args);
  const keys = Array.from({ length: 30 }, (_, i) => `${id}:${i}`);
  for (const key of keys) await call('set', key, key, 600);
  process.kill(Number(process.env.PID), 'SIGKILL');
  // The client may never answer a call whose connection closes under it.
  const attempt = (...args) => Promise.race([call(...args).catch(note), sleep(5000)]);
  for (const key of keys) {
    await until(() => attempt('append', key, '!'), `a write of ${key}`);
    await until(async () => (await attempt('get', key))?.startsWith(`${key}!`), `a read of ${key}`);
  }
  return 'three nodes found, one killed';
});
