import Bull from 'bull';
import { program, host, port, id, assert, note, until } from './lib.mjs';
await program('bull (jobs, delay, retry, repeat, pause)', async () => {
  const queue = new Bull(`bull-${id}`, { redis: { host, port } });
  queue.on('error', note);
  void queue.process(3, async (job) => {
    if (job.data.fails && job.attemptsMade === 0) throw new Error('once');
    await job.progress(40);
    return job.data.n + 1;
  });
  assert.equal(await (await queue.add({ n: 1 })).finished(), 2);
  assert.equal(await (await queue.add({ n: 5 }, { delay: 200, priority: 3 })).finished(), 6);
  assert.equal(await (await queue.add({ n: 7, fails: true }, { attempts: 2, backoff: 50 })).finished(), 8);
  assert.equal((await queue.getJobCounts()).completed, 3);
  await queue.add({ n: 1 }, { repeat: { every: 200 } });
  await until(async () => (await queue.getCompletedCount()) >= 5, 'two repeated jobs');
  await queue.pause();
  await queue.resume();
  await queue.empty();
  await queue.close();
});
