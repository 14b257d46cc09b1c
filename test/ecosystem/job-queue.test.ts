// A BullMQ queue whose workers are spread over three nodes, and a kill -9 of the leader while jobs are added and worked
// on: each job is completed. One whose end the queue did not hear of runs again; how many did is printed.
// E2E_JOBS=20000 makes it longer.
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../e2e/lib/cluster.ts';
import { until } from '../e2e/lib/until.ts';

const PROGRAMS = path.join(import.meta.dirname, '../programs');
const WORKERS = 8;
const AT_ONCE = 10;
const JOBS = Number(process.env['E2E_JOBS'] ?? 200);
/** A node that comes back has all scripts of its log to run, on a machine that is busy with the other two. */
const PATIENCE = { timeoutMs: 120_000 + 50 * JOBS, everyMs: 100 };
/** A job whose worker says nothing for so long is given to another; BullMQ's own 30 s would hold up the test. */
const STALLING = { lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 100 };
/**
 * BullMQ takes any error from the database at the end of a job for the job's own: on a busy machine there may be no
 * leader for a while.
 */
const ATTEMPTS = 5;

interface Connection {
  readonly connection: { readonly host: string; readonly port: number; readonly retryStrategy: () => number };
}
interface Closing {
  on(event: 'error', onError: (error: Error) => void): unknown;
  close(force?: boolean): Promise<void>;
}
interface Queue extends Closing {
  add(name: string, data: { n: number }, options: { jobId: string; attempts: number }): Promise<unknown>;
  getJobCounts(): Promise<Record<string, number>>;
}
interface BullMq {
  readonly Queue: new (name: string, options: Connection) => Queue;
  readonly Worker: new (
    name: string,
    work: (job: { data: { n: number } }) => Promise<number>,
    options: Connection & Readonly<Record<string, unknown>>,
  ) => Closing;
}

test.skipIf(!fs.existsSync(path.join(PROGRAMS, 'node_modules')))(
  `${JOBS} jobs of BullMQ, ${WORKERS} workers on three nodes, kill -9 of the leader: each job is completed`,
  async () => {
    const { Queue, Worker } = createRequire(path.join(PROGRAMS, 'package.json'))('bullmq') as BullMq;
    const cluster = await startCluster();
    const at = (place: number): Connection => {
      const { port } = cluster.node(place % cluster.nodes.length);
      // BullMQ's own waits grow to 20 s, on a machine where a node takes long to start.
      return { connection: { host: '127.0.0.1', port, retryStrategy: () => 200 } };
    };
    const troubles = new Map<string, number>();
    const open = <T extends Closing>(opened: T): T => {
      opened.on('error', ({ message }) => {
        const kind = message.replace(/job-\d+/, 'a job');
        troubles.set(kind, (troubles.get(kind) ?? 0) + 1);
      });
      return opened;
    };
    const queues = cluster.nodes.map((_, place) => open(new Queue('jobs', at(place))));
    const runs = new Uint8Array(JOBS);
    const work = async ({ data: { n } }: { data: { n: number } }): Promise<number> => {
      runs[n]!++;
      return Promise.resolve(2 * n);
    };
    const workers = Array.from({ length: WORKERS }, (_, place) =>
      open(new Worker('jobs', work, { ...at(place), ...STALLING, concurrency: AT_ONCE })),
    );
    onTestFinished(
      async () =>
        void (await Promise.all([...queues.map((one) => one.close()), ...workers.map((one) => one.close(true))])),
    );

    const startedMs = performance.now();
    let next = 0;
    const add = async (queue: Queue): Promise<void> => {
      while (next < JOBS) {
        const n = next++;
        // Added twice, it is there once, by its id.
        await until(
          `job ${n} to be added`,
          async () => (await queue.add('double', { n }, { jobId: `job-${n}`, attempts: ATTEMPTS })) !== undefined,
          PATIENCE,
        );
      }
    };
    const adding = Array.from({ length: WORKERS }, (_, i) => add(queues[i % queues.length]!));
    await until('a third of the jobs to be there', () => next > JOBS / 3, PATIENCE);
    const leader = await cluster.leader();
    await leader.kill9();
    await cluster.leader();
    leader.start();
    await Promise.all(adding);

    const reader = queues.find((_, place) => cluster.node(place) !== leader)!;
    const completed = async (): Promise<true> => {
      const counts = await reader.getJobCounts();
      if (counts['completed'] === JOBS) return true;
      throw new Error(JSON.stringify({ ...counts, ...Object.fromEntries(troubles) }));
    };
    await until('all jobs to be completed', completed, PATIENCE);
    const seconds = (performance.now() - startedMs) / 1000;
    expect(await reader.getJobCounts()).toMatchObject({
      completed: JOBS,
      waiting: 0,
      active: 0,
      delayed: 0,
      failed: 0,
    });
    expect(runs.indexOf(0)).toBe(-1);
    const again = runs.reduce((sum, count) => sum + count - 1, 0);
    console.log(
      `${JOBS} jobs completed in ${seconds.toFixed(1)} s; ${again} ran twice. what went wrong for workers: ${JSON.stringify(Object.fromEntries(troubles))}`,
    );
  },
  2 * PATIENCE.timeoutMs,
);
