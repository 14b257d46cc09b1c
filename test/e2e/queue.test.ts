// A queue of jobs with workers on every node that wait for them, while leaders are killed: no job is lost, and none is
// given twice.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster, type Cluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { ErrorReply, type RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const WORKERS = 10;
const PRODUCERS = 2;
const KILLS = process.env['E2E_LONG'] === '1' ? 10 : 2;
const JOBS_BETWEEN = 150;

/** A connection to some node that is alive, made again when it is lost. */
class Roaming {
  readonly #cluster: Cluster;
  #turn: number;
  #client: RespClient | undefined;

  constructor(cluster: Cluster, turn: number) {
    this.#cluster = cluster;
    this.#turn = turn;
  }

  /** The reply; undefined if it is not known what became of the command, or it was refused. */
  async send(...args: (string | number)[]): Promise<string | number | null | undefined> {
    try {
      if (this.#client === undefined || this.#client.isClosed) {
        const { alive } = this.#cluster;
        this.#client = await alive[this.#turn++ % alive.length]!.connect();
      }
      const reply = await this.#client.send(...args);
      if (!(reply instanceof ErrorReply)) return reply as string | number | null;
      expect(reply.text).toMatch(/^(CLUSTERDOWN|UNCERTAIN|MISCONF|LOADING)/);
    } catch (thrown) {
      // Its node was killed.
      if (!(thrown instanceof Error) || thrown.name === 'AssertionError') throw thrown;
    }
    return undefined;
  }

  close(): void {
    this.#client?.close();
  }
}

test(`${WORKERS} workers in BLMOVE on three nodes, kill -9 of the leader ${KILLS} times: each job goes to one of them, once`, async () => {
  const cluster = await startCluster();
  const pushed = new Set<string>();
  const given: string[][] = Array.from({ length: WORKERS }, () => []);
  let isProducing = true;
  let isDrained = false;

  const produce = async (p: number): Promise<void> => {
    const connection = new Roaming(cluster, p);
    for (let n = 0; isProducing; n++) {
      // Never pushed again, so that a job that is there twice was given twice.
      const job = `${p}:${n}`;
      if (typeof (await connection.send('RPUSH', 'jobs', job)) === 'number') pushed.add(job);
    }
    connection.close();
  };
  const work = async (w: number): Promise<void> => {
    const connection = new Roaming(cluster, w);
    while (!isDrained) {
      const job = await connection.send('BLMOVE', 'jobs', `worker:${w}`, 'LEFT', 'RIGHT', w % 2 === 0 ? 1 : 0.05);
      if (typeof job === 'string') given[w]!.push(job);
    }
    connection.close();
  };
  const producers = Array.from({ length: PRODUCERS }, (_, p) => produce(p));
  const workers = Array.from({ length: WORKERS }, (_, w) => work(w));
  const more = async (): Promise<void> => {
    const target = pushed.size + JOBS_BETWEEN;
    await until('more jobs', () => pushed.size >= target);
  };

  let killed: TestNode | undefined;
  for (let kill = 0; kill < KILLS; kill++) {
    await more();
    killed = await cluster.leader();
    await killed.kill9();
    await more();
    killed.start();
    await killed.waitReady();
  }
  isProducing = false;
  await Promise.all(producers);
  const reader = await cluster.leader();
  await until('all jobs to be taken', async () => (await reader.ask('LLEN', 'jobs')) === 0);
  isDrained = true;
  await Promise.all(workers);

  await cluster.agree();
  const taken = await Promise.all(
    given.map(async (_, w) => (await reader.ask('LRANGE', `worker:${w}`, 0, -1)) as string[]),
  );
  const all = taken.flat();
  expect(new Set(all).size).toBe(all.length);
  const here = new Set(all);
  expect([...pushed].filter((job) => !here.has(job))).toEqual([]);
  // What a worker was told it has, it has.
  for (const [w, jobs] of given.entries()) expect(jobs.filter((job) => !taken[w]!.includes(job))).toEqual([]);
  console.log(
    `${pushed.size} jobs, ${given.flat().length} of them told to their workers; ${given.map((jobs) => jobs.length).join(' ')} each`,
  );
});

test('a clean stop of a node disconnects those who wait there, and leaves nobody in the queue behind it; started again it lets clients wait', async () => {
  const cluster = await startCluster();
  const [node, other] = await cluster.followers();
  const client = await node!.connect();
  const reply = client.send('BLPOP', 'jobs', 0).catch(() => 'closed');
  await until('it to wait', async () => String(await node!.ask('INFO', 'clients')).includes('blocked_clients:1'));
  expect(await node!.stop()).toEqual({ code: 0, signal: null });
  expect(await reply).toBe('closed');
  await other!.ask('RPUSH', 'jobs', 'kept');
  expect(await other!.ask('LLEN', 'jobs')).toBe(1);

  // The leader has taken the waits of this member for lost meanwhile.
  const leader = await cluster.leader();
  await until('the leader to miss it', async () => {
    const members = ((await leader.ask('HOLDFAST', 'STATUS')) as unknown[]).at(-1) as (string | number)[][];
    return members.some((fields) => Number(fields[fields.indexOf('lag-ms') + 1]) > 2500);
  });
  // A starting member opens its port for a moment to check it, and a connection made just then is reset.
  await node!.start().says(/accepting clients/);
  const [waiting, asking] = [await node!.connect(), await node!.connect()];
  const id = Number(await waiting.ask('CLIENT', 'ID'));
  const unblocked = waiting.send('BLPOP', 'nothing', 0);
  // The node may read the two connections in either order.
  await until('it to be unblocked', async () => (await asking.ask('CLIENT', 'UNBLOCK', id)) === 1);
  expect(await unblocked).toBeNull();
  const served = waiting.send('BLPOP', 'next', 0);
  await other!.ask('RPUSH', 'next', 'job');
  expect(await served).toEqual(['next', 'job']);
});
