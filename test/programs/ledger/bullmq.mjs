// BullMQ's producers and worker for the ledger.
import { Queue, Worker } from 'bullmq';
import { DAY_MS, delayMs, host, logError, main, perform, RETRY_MS } from './ledger.mjs';

const open = (port) => new Queue('jobs', { connection: { host, port } }).on('error', logError);

// BullMQ keeps jobs without a priority in a list of their own, and takes them first.
const offer = (queue, job) =>
  queue.add('job', job, {
    ...(job.priority > 1 && { priority: job.priority }),
    ...(job.isDelayed && { delay: delayMs() }),
    ...(job.failsOnce && { attempts: 3, backoff: RETRY_MS }),
  });

const seed = (queue, jobId) => queue.add('job', { name: jobId }, { jobId, delay: DAY_MS });

const work = (port) =>
  new Worker('jobs', async (job) => perform(job.data, job.attemptsMade === 0), { connection: { host, port } })
    .on('error', logError)
    .waitUntilReady();

await main('bullmq', { open, offer, seed, work });
