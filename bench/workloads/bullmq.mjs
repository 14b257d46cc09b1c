// Workloads of the real BullMQ: each job is added, processed and completed.
import { setTimeout as pause } from 'node:timers/promises';
import { createPostgresBackend, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';

/** @typedef {import('./load.mjs').Load} Load */

export const JOB = {
  to: 'someone@example.org',
  template: 'order-shipped',
  order: 1234567,
  items: ['a-17', 'b-4', 'c-230'],
  note: 'x'.repeat(100),
};

/**
 * Returns a connection that, on Redis, holds back the replies of scripts until two disks have their writes. All that
 * are answered during one WAITAOF share the next.
 * @param {Load} load
 */
function connectionOf(load) {
  // Redis answers the request for notifications with an error, and a run with errors does not count.
  const options = { maxRetriesPerRequest: null, maintNotifications: /** @type {const} */ ('disabled') };
  const redis = new Redis({ host: '127.0.0.1', port: load.nextPort(), ...options });
  if (!load.waits) return redis;
  /** @type {(() => void)[]} */
  const held = [];
  let isWaiting = false;
  const release = async () => {
    if (isWaiting) return;
    isWaiting = true;
    while (held.length > 0) {
      const covered = held.splice(0);
      await redis
        .call('WAITAOF', 1, 1, 0)
        .catch((/** @type {Error} */ error) => load.isOver || load.fail(error.message));
      load.reads++;
      for (const reply of covered) reply();
    }
    isWaiting = false;
  };
  const send = redis.sendCommand.bind(redis);
  redis.sendCommand = (command, stream) => {
    const { resolve } = command;
    if (command.name.startsWith('eval'))
      command.resolve = (value) => {
        if (held.push(() => resolve(value)) === 1) process.nextTick(release);
      };
    return send(command, stream);
  };
  return redis;
}

const JOB_OPTIONS = { attempts: 3, removeOnComplete: 1000 };
const work = () => Promise.resolve({ sent: JOB.order });

/**
 * @param {Load} load
 * @param {string} name
 * @param {number} concurrency
 */
function openOnRedis(load, name, concurrency) {
  const [ofQueue, ofWorker] = [connectionOf(load), connectionOf(load)];
  return {
    queue: new Queue(name, { connection: ofQueue, defaultJobOptions: JOB_OPTIONS }),
    worker: new Worker(name, work, { connection: ofWorker, concurrency }),
    connections: [ofQueue, ofWorker],
  };
}

/**
 * @param {import('bullmq').PostgresPoolConfig} connection
 * @param {string} name
 * @param {number} concurrency
 */
function openOnPostgres(connection, name, concurrency) {
  const migrating = { ...connection, migrate: true };
  return {
    queue: new Queue(name, { connection: migrating, defaultJobOptions: JOB_OPTIONS }, createPostgresBackend),
    worker: new Worker(name, work, { connection: migrating, concurrency }, createPostgresBackend),
    connections: [],
  };
}

/**
 * Starts a worker, and as many producers as it takes jobs at a time.
 * @param {Load} load
 * @param {number} concurrency
 * @param {(added: number) => Promise<unknown> | undefined} awaitTurn Returns nothing if the next job may be added.
 */
async function run(load, concurrency, awaitTurn) {
  const name = `mail${concurrency}`;
  const { postgres } = load.server;
  const { queue, worker, connections } =
    postgres === undefined ? openOnRedis(load, name, concurrency) : openOnPostgres(postgres, name, concurrency);
  const failed = (/** @type {Error} */ error) => load.isOver || load.fail(error.message);
  queue.on('error', failed);
  worker.on('error', failed).on('completed', () => load.finish());
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  let added = 0;
  const produce = async () => {
    while (!load.isOver) {
      const turn = awaitTurn(added);
      if (turn === undefined) added++;
      await (turn ?? queue.add('send', JOB));
    }
  };
  for (let i = 0; i < concurrency; i++) load.loops.push(produce());
  load.check = async () => {
    await load.until(() => load.ops >= added);
    load.expect('completed jobs', load.ops, added);
    await Promise.all([worker.close(), queue.close()]);
    for (const redis of connections) redis.disconnect();
  };
}

/**
 * @param {number} concurrency
 * @param {number} underWayMax
 */
export const asFastAsPossible = (concurrency, underWayMax) => ({
  // A new worker takes its first jobs one by one.
  rampOps: underWayMax,
  start: (/** @type {Load} */ load) =>
    run(load, concurrency, (added) =>
      added - load.ops < underWayMax ? undefined : new Promise((resolve) => load.parked.push(() => resolve(undefined))),
    ),
});

/**
 * @param {Load} load
 * @param {number} jobsPerSecond
 */
export function atFixedRate(load, jobsPerSecond) {
  const startMs = performance.now();
  return run(load, 1, (added) => {
    const earlyMs = startMs + (added * 1000) / jobsPerSecond - performance.now();
    return earlyMs > 0 ? pause(Math.ceil(earlyMs)) : undefined;
  });
}
