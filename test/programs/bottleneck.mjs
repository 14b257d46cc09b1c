import Bottleneck from 'bottleneck';
import { program, host, port, id, assert, note, sleep } from './lib.mjs';
await program('bottleneck (two limiters, one limit)', async () => {
  const limiter = () =>
    new Bottleneck({
      id: `limit-${id}`,
      datastore: 'ioredis',
      clientOptions: { host, port },
      maxConcurrent: 2,
      minTime: 10,
      timeout: 120_000,
      // A limiter that is a second late gets 1970 as the time when it was last seen, and is forgotten. It cannot register
      // again, since it does not expect the `ERR` before UNKNOWN_CLIENT that Redis has sent since 7.0.
      clientTimeout: 2 * Date.now(),
    });
  const both = [limiter(), limiter()];
  for (const one of both) {
    one.on('error', note);
    await one.ready();
  }
  let running = 0;
  let most = 0;
  let done = 0;
  const task = async () => {
    most = Math.max(most, ++running);
    await sleep(20);
    running--;
    done++;
  };
  await Promise.all(Array.from({ length: 20 }, (_, i) => both[i % 2].schedule(task)));
  assert.equal(done, 20);
  assert.ok(most <= 2, `${most} at a time`);
  for (const one of both) await one.disconnect();
});
