import { Mutex, Semaphore, MultiSemaphore, RedlockMutex } from 'redis-semaphore';
import { Redis } from 'ioredis';
import { program, host, port, id, assert, note, sleep } from './lib.mjs';
await program('redis-semaphore (mutex, semaphore, refreshed)', async () => {
  const client = new Redis({ host, port });
  client.on('error', note);
  const first = new Mutex(client, `m-${id}`, { lockTimeout: 6000, refreshInterval: 300 });
  await first.acquire();
  const second = new Mutex(client, `m-${id}`, { acquireTimeout: 500 });
  await sleep(6500);
  await assert.rejects(second.acquire());
  await first.release();
  await second.acquire();
  await second.release();
  const places = [
    new Semaphore(client, `s-${id}`, 2),
    new Semaphore(client, `s-${id}`, 2),
    new MultiSemaphore(client, `p-${id}`, 5, 3),
    new RedlockMutex([client], `r-${id}`),
  ];
  for (const one of places) await one.acquire();
  for (const one of places) await one.release();
  await client.quit();
});
