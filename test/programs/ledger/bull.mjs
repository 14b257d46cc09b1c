// Bull's producers and worker for the ledger.
import { setTimeout as sleep } from 'node:timers/promises';
import Bull from 'bull';
import { delayMs, host, logError, main, perform, RETRY_MS } from './ledger.mjs';

const BACKLOG_JOB_MS = 500;

const open = (port) => new Bull('jobs', { redis: { host, port } }).on('error', logError);

// Every job has a priority, or it would wait behind the backlog.
const offer = (queue, job) =>
  queue.add(job, {
    priority: job.priority,
    ...(job.isDelayed && { delay: delayMs() }),
    ...(job.failsOnce && { attempts: 3, backoff: RETRY_MS }),
  });

const seed = (queue, jobId) => queue.add({ isBacklog: true }, { jobId, attempts: 1e9 });

async function work(port) {
  const queue = open(port);
  void queue.process(async ({ data, attemptsMade }) => {
    if (!data.isBacklog) return perform(data, attemptsMade === 0);
    // The backlog is in the workers' own list. It keeps its size because Bull puts a failed job back at the end.
    await sleep(BACKLOG_JOB_MS);
    throw new Error('a job of the backlog stays');
  });
  await queue.getWaitingCount();
}

await main('bull', { open, offer, seed, work });
