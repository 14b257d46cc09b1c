// Tier: all
// Queues of BullMQ and Bull that have filled the memory are worked off through a follower. With the libraries' defaults
// completed jobs stay, so every job is taken above the limit.
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { Queue, Worker } from 'bullmq';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../e2e/lib/cluster.ts';
import { until } from '../e2e/lib/until.ts';

const PROGRAMS = path.join(import.meta.dirname, '../programs');
const PAYLOAD = 'x'.repeat(10_000);
/** No job is delayed: a script that promotes one has written, so it may take a job however full the memory is. */
const KINDS: readonly JobOptions[] = [{}, { priority: 2 }];
const LIMITS = [
  ['maxmemory', ['--maxmemory', '1mb']],
  ['the memory ceiling', ['--memory-limit', '16mb']],
] as const;

interface JobOptions {
  readonly priority?: number;
}

interface Data {
  readonly n: number;
  readonly payload: string;
}

interface Connection {
  readonly host: string;
  readonly port: number;
}

/** Queue of either library. */
interface Jobs {
  add(data: Data, options: JobOptions): Promise<unknown>;
  work(run: (data: Data) => void): void;
  completed(): Promise<number>;
}

interface BullQueue {
  add(data: Data, options: JobOptions): Promise<unknown>;
  process(run: (job: { readonly data: Data }) => Promise<void>): Promise<void>;
  getCompletedCount(): Promise<number>;
  on(event: 'error', onError: (error: Error) => void): unknown;
  close(): Promise<void>;
}

function bullMq(connection: Connection, onError: (error: Error) => void): Jobs {
  const queue = new Queue<Data>('jobs', { connection }).on('error', onError);
  onTestFinished(() => queue.close());
  return {
    add: (data, options) => queue.add('job', data, options),
    work: (run) => {
      const worker = new Worker<Data>('jobs', ({ data }) => Promise.resolve(run(data)), { connection });
      worker.on('error', onError);
      onTestFinished(() => worker.close(true));
    },
    completed: () => queue.getCompletedCount(),
  };
}

function bull(redis: Connection, onError: (error: Error) => void): Jobs {
  const Bull = createRequire(path.join(PROGRAMS, 'package.json'))('bull') as new (
    name: string,
    options: { readonly redis: Connection },
  ) => BullQueue;
  const queue = new Bull('jobs', { redis });
  queue.on('error', onError);
  onTestFinished(() => queue.close());
  return {
    add: (data, options) => queue.add(data, options),
    work: (run) => void queue.process(({ data }) => Promise.resolve(run(data))).catch(onError),
    completed: () => queue.getCompletedCount(),
  };
}

/** Adds jobs until the memory is full. Returns how many were taken. */
async function fill(jobs: Jobs): Promise<number> {
  for (let n = 0; ; n++) {
    try {
      await jobs.add({ n, payload: PAYLOAD }, KINDS[n % KINDS.length]!);
    } catch (thrown) {
      expect(String(thrown)).toContain('OOM');
      return n;
    }
  }
}

async function worksOff(open: typeof bullMq, directives: readonly string[]): Promise<void> {
  const cluster = await startCluster({ directives });
  const leader = await cluster.leader();
  const { port } = cluster.nodes.find((node) => node !== leader)!;
  const errors = new Set<string>();
  const jobs = open({ host: '127.0.0.1', port }, ({ message }) => errors.add(message));
  const count = await fill(jobs);
  expect(count).toBeGreaterThan(50);
  const done: number[] = [];
  jobs.work(({ n }) => done.push(n));
  await until(`${count} jobs to be completed`, async () => {
    const completed = await jobs.completed();
    if (completed === count) return true;
    throw new Error(`${completed} are; the errors: ${[...errors].join('; ')}`);
  });
  expect(done.sort((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, n) => n));
  await expect(jobs.add({ n: count, payload: PAYLOAD }, {})).rejects.toThrow('OOM');
}

test.each(LIMITS)('BullMQ works off a queue that has reached %s', (_, directives) => worksOff(bullMq, directives));

test.skipIf(!fs.existsSync(path.join(PROGRAMS, 'node_modules'))).each(LIMITS)(
  'Bull works off a queue that has reached %s',
  (_, directives) => worksOff(bull, directives),
);
