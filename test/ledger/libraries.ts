// The libraries of the ledger: how their programs start, where they keep jobs, and what they lose on Redis too.
import path from 'node:path';
import { ARQ, CELERY_5_6 } from '../../scripts/newer-servers.mjs';
import type { RespClient } from '../e2e/lib/resp.ts';
import type { Pops } from './verdict.ts';

export type Command = readonly [program: string, ...args: string[]];

/** A list, sorted set or hash with jobs that the library has not finished. */
export interface Place {
  readonly key: string;
  /** Tells whether this element waits for an operator, or for a timer of several minutes. */
  readonly isParked?: (client: RespClient, element: string) => boolean | Promise<boolean>;
}

export interface Library {
  readonly name: string;
  /** The program in test/programs/ledger that takes the roles `version`, `seed` and `produce`. */
  readonly program: Command;
  readonly worker: (who: string) => Command;
  readonly places: readonly Place[];
  /** The key of a job's data, without its id; and the field with its arguments, if that key is a hash. */
  readonly record?: { readonly prefix: string; readonly field?: string };
  /** The keys in which jobs of the backlog may be. All begin in the first. */
  readonly backlogKeys: readonly [string, ...string[]];
  readonly pops?: Pops;
}

const QUEUES = ['high', 'default', 'low'];

const pythonOf = ({ prefix }: { prefix: string }): string => path.join(prefix, 'bin/python');
const waiting = (prefix: string, names: readonly string[]): Place[] => names.map((name) => ({ key: prefix + name }));
const parked = (key: string): Place => ({ key, isParked: () => true });

/**
 * BullMQ moves a job between its keys by scripts, and takes a stalled one back from `active`, so it loses none. The
 * backlog is in `delayed`: no script walks the waiting jobs, and workers with an empty queue also try the blocking pop.
 */
const BULLMQ: Library = {
  name: 'bullmq',
  program: [process.execPath, 'bullmq.mjs'],
  worker: () => [process.execPath, 'bullmq.mjs', 'work'],
  places: [...waiting('bull:jobs:', ['delayed', 'prioritized', 'wait', 'active']), parked('bull:jobs:failed')],
  record: { prefix: 'bull:jobs:', field: 'data' },
  backlogKeys: ['bull:jobs:delayed'],
};

/**
 * Bull loses no job, for the same reasons as BullMQ. The backlog is in `wait`, where LINSERT walks all of it for each
 * job with a priority, up to 1,000 times in the script that moves due jobs.
 */
const BULL: Library = {
  name: 'bull',
  program: [process.execPath, 'bull.mjs'],
  worker: () => [process.execPath, 'bull.mjs', 'work'],
  places: [...waiting('bull:jobs:', ['delayed', 'wait', 'active']), parked('bull:jobs:failed')],
  record: { prefix: 'bull:jobs:', field: 'data' },
  backlogKeys: ['bull:jobs:wait', 'bull:jobs:active'],
};

/**
 * Sidekiq's ten threads take jobs by BRPOP, and its poller by a script that removes them. It drops a job if the
 * poller's push fails, or the write to `retry`. The backlog is in `schedule`, which that script searches.
 */
const SIDEKIQ: Library = {
  name: 'sidekiq',
  program: ['ruby', '-W0', 'sidekiq_jobs.rb'],
  worker: () => ['sidekiq', '--require', './sidekiq_jobs.rb', ...QUEUES.flatMap((name) => ['--queue', name])],
  places: [...waiting('', ['schedule', 'retry']), ...waiting('queue:', QUEUES), parked('dead')],
  backlogKeys: ['schedule'],
  pops: { perWorker: 11, lostWhen: ['killed'] },
};

/**
 * Celery takes a message by BRPOP, and then writes it to `unacked`, from where it returns after an hour. It drops a job
 * if that write fails, or the publication of a retry. When any of its connections breaks it gives up all of them, with
 * replies that it may not have read, so a clean stop can lose a pop too. The backlog is a queue without workers, since
 * workers would load delayed jobs into their memory.
 */
const CELERY: Library = {
  name: 'celery',
  program: [pythonOf(CELERY_5_6), 'celery_jobs.py'],
  worker: (who) => [CELERY_5_6.program, '--app', 'celery_jobs', 'worker', '--hostname', `${who}@ledger`],
  places: [...waiting('celery', ['', '\x06\x163', '\x06\x166']), parked('unacked')],
  backlogKeys: ['backlog'],
  pops: { perWorker: 1, lostWhen: ['killed', 'stopped'] },
};

/** RQ's scheduler renews its lock to 61 s every second. It ends at any error, and is replaced within 10 minutes. */
const hasNoScheduler = async (client: RespClient, queue: string): Promise<boolean> =>
  Number(await client.ask('TTL', `rq:scheduler-lock:${queue}`)) < 50;

/**
 * RQ takes a job's id by BLPOP, and drops the job if any command fails before it is in `rq:wip`, which workers clean
 * every 10 minutes. A worker survives a broken connection only while it waits for a job. The backlog is among the
 * scheduled jobs, which the scheduler searches.
 */
const RQ: Library = {
  name: 'rq',
  program: ['/usr/bin/python3', 'rq_jobs.py'],
  worker: () => ['/usr/bin/rq', 'worker', '--config', 'rq_jobs', '--with-scheduler'],
  places: QUEUES.flatMap((queue) => [
    { key: `rq:scheduled:${queue}`, isParked: (client: RespClient) => hasNoScheduler(client, queue) },
    { key: `rq:queue:${queue}` },
    parked(`rq:wip:${queue}`),
    parked(`rq:failed:${queue}`),
  ]),
  record: { prefix: 'rq:job:', field: 'description' },
  backlogKeys: ['rq:scheduled:default'],
  pops: { perWorker: 1, lostWhen: ['killed'] },
};

/** RQ's other worker runs jobs in its own process. The default one forks and connects for each job. */
const RQ_SIMPLE: Library = {
  ...RQ,
  name: 'rq-simple',
  worker: (who) => [...RQ.worker(who), '--worker-class', 'rq.worker.SimpleWorker'],
};

/**
 * arq keeps a job in its queue until it is finished, and no other worker takes a begun one for 310 s. Its producer
 * drops a job if the connection breaks at EXEC. A worker exits at any error. The backlog is in the queue, due in a day.
 */
const ARQ_LIBRARY: Library = {
  name: 'arq',
  program: [pythonOf(ARQ), 'arq_jobs.py'],
  worker: () => [ARQ.program, 'arq_jobs.WorkerSettings'],
  places: [
    { key: 'arq:queue', isParked: async (client, id) => (await client.ask('EXISTS', `arq:in-progress:${id}`)) === 1 },
  ],
  record: { prefix: 'arq:job:' },
  backlogKeys: ['arq:queue'],
};

export const LIBRARIES: readonly Library[] = [BULLMQ, BULL, SIDEKIQ, CELERY, RQ, RQ_SIMPLE, ARQ_LIBRARY];
