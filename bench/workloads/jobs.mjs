// `node jobs.mjs PORT COUNT`: adds and processes BullMQ jobs until it is killed, and prints a line once COUNT are
// completed. It is a process of its own, so that it can be ended at once together with its servers.
import { Queue, Worker } from 'bullmq';
import { JOB } from './bullmq.mjs';

const CONCURRENCY = 50;
const UNDER_WAY_MAX = 500;

const [port = 0, count = 0] = process.argv.slice(2).map(Number);
const connection = { host: '127.0.0.1', port };
const queue = new Queue('mail', { connection, defaultJobOptions: { attempts: 3, removeOnComplete: 1000 } });
const worker = new Worker('mail', () => Promise.resolve({ sent: JOB.order }), { connection, concurrency: CONCURRENCY });
const add = () => void queue.add('send', JOB);
let completed = 0;
worker.on('completed', () => {
  if (++completed === count) console.log('completed');
  add();
});
for (let waiting = await queue.getWaitingCount(); waiting < UNDER_WAY_MAX; waiting++) add();
