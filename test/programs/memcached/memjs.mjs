import memjs from 'memjs';
import { assert, host, id, port, program } from '../lib.mjs';
await program('memjs', async () => {
  const login = { username: process.env.CACHE_USER, password: process.env.CACHE_PASSWORD };
  const client = memjs.Client.create(`${host}:${port}`, { ...login, timeout: 60, conntimeout: 60 });
  const key = `app:${id}`;
  assert.equal(await client.set(key, 'mid', { expires: 600 }), true);
  assert.equal(await client.add(key, 'other', {}), false);
  await client.append(key, '>');
  assert.equal(String((await client.get(key)).value), 'mid>');
  assert.equal((await client.increment(`${key}:n`, 1, { initial: 41 })).value, 41);
  assert.equal((await client.increment(`${key}:n`, 1, {})).value, 42);
  assert.equal(await client.touch(key, 60), true);
  assert.equal(await client.delete(key), true);
  assert.equal((await client.get(key)).value, null);
  await assert.rejects(client.get('of-another-user'));
  return 'SASL, and the rules of its user';
});
