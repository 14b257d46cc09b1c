// A job queue with BullMQ: every job is done, although the leader is killed while the workers are busy.
// Run `npm start`, and in another terminal `npm run example job-queue`.
import { Queue, Worker } from 'bullmq';
import { check, leaderKiller, localCluster, until } from './lib/demo.mjs';

const NAME = 'invoices';
const JOBS = 300;

const ports = await localCluster();
/** Returns BullMQ's options for one node. Its own pauses between reconnections grow to 20 s. */
const at = (/** @type {number} */ port) => ({
  prefix: 'example:job-queue',
  connection: { host: '127.0.0.1', port, retryStrategy: () => 200 },
});
/** @type {Set<string>} */
const errors = new Set();
const note = (/** @type {Error} */ error) => errors.add(error.message);

const queues = ports.map((port) => new Queue(NAME, at(port)).on('error', note));
const queue = /** @type {Queue} */ (queues[0]);
await until('the jobs of the last run to be removed', () => queue.obliterate({ force: true }).then(() => true));

// An id makes it safe to add a job again after an error. A job needs more than one attempt, since BullMQ takes an error
// of the database at the end of a job for a failure of the job.
const jobs = Array.from({ length: JOBS }, (_, invoice) => ({
  name: 'send',
  data: { invoice },
  opts: { jobId: `invoice-${invoice}`, attempts: 20, backoff: 500 },
}));
await until('the jobs to be added', () => queue.addBulk(jobs));
console.log(`${JOBS} jobs wait for a worker on each of ${ports.length} nodes`);

const killLeader = await leaderKiller(ports);
/** @type {Set<number>} */
const sent = new Set();
let runs = 0;

/**
 * Does a job. As with Redis, a job runs again if its worker could not report its end, so it must be safe to repeat.
 *
 * @param {import('bullmq').Job<{ invoice: number }>} job
 */
function send(job) {
  sent.add(job.data.invoice);
  if (++runs === JOBS / 3) killLeader(`during job ${runs}`);
  return Promise.resolve();
}

// With BullMQ's defaults, a job whose worker has lost its connection waits 30 s or more for another worker.
const recovery = { lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 20, runRetryDelay: 500 };
const workers = ports.map((port) => new Worker(NAME, send, { ...at(port), ...recovery, concurrency: 5 }));
for (const worker of workers) worker.on('error', note);

await until('all jobs to end', async () => (await queue.getJobCountByTypes('completed', 'failed')) >= JOBS);
for (const message of errors) console.log(`BullMQ reported meanwhile: ${message}`);
check(sent.size === JOBS, `${sent.size} of ${JOBS} jobs were done; ${runs - sent.size} runs were repeats`);
for (const [i, each] of queues.entries()) {
  const { completed, failed } = await until(`port ${ports[i]}`, () => each.getJobCounts('completed', 'failed'));
  check(completed === JOBS && failed === 0, `port ${ports[i]} has ${completed} jobs completed, ${failed} failed`);
}
// All jobs have ended. Without `true`, a worker that is just reconnecting would wait for ever.
await Promise.all([...workers.map((worker) => worker.close(true)), ...queues.map((each) => each.close())]);
