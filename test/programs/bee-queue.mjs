import BeeQueue from 'bee-queue';
import { program, host, port, id, assert, note } from './lib.mjs';
await program('bee-queue (jobs, delayed jobs, health)', async () => {
  const queue = new BeeQueue(`bee-${id}`, { redis: { host, port }, activateDelayedJobs: true });
  queue.on('error', note);
  queue.process(2, async (job) => {
    job.reportProgress({ half: true });
    return job.data.x * 2;
  });
  const run = async (job) => {
    const result = new Promise((resolve, reject) => {
      job.on('succeeded', resolve);
      job.on('failed', reject);
    });
    await job.save();
    return result;
  };
  assert.equal(await run(queue.createJob({ x: 4 }).retries(2).timeout(60_000)), 8);
  assert.equal(await run(queue.createJob({ x: 5 }).delayUntil(Date.now() + 200)), 10);
  assert.equal((await queue.checkHealth()).succeeded, 2);
  await queue.close();
});
