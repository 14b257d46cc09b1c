import { promisify } from 'node:util';
import Memcached from 'memcached';
import { assert, host, id, port, program } from '../lib.mjs';
await program('memcached', async () => {
  const client = new Memcached(`${host}:${port}`, { timeout: 60_000, namespace: id });
  const call = (name, ...args) => promisify(client[name]).apply(client, args);
  await call('set', 'o', { a: [1, 2] }, 600);
  await call('set', 'n', 41, 600);
  assert.equal(await call('incr', 'n', 1), 42);
  assert.deepEqual(await call('getMulti', ['o', 'n', 'none']), { o: { a: [1, 2] }, n: 42 });
  const { cas } = await call('gets', 'n');
  assert.equal(await call('cas', 'n', 7, cas, 600), true);
  assert.equal(await call('cas', 'n', 8, cas, 600), false);
  assert.equal(await call('del', 'o'), true);
  assert.equal(await call('get', 'o'), undefined);
  return 'JSON, counters, many keys, cas';
});
