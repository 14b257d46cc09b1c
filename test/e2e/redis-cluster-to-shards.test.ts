// The whole way of a Redis Cluster's user, under load: into two shards, a third one with a rebalance, and the first one
// drained and removed. Prints the longest wait of a client in each stage; a busy machine may make it long.
// Tier: all
import { Cluster as IoredisCluster } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { oracleMissing } from '../commands/oracle.ts';
import { runHoldfast } from './lib/node-process.ts';
import { cutOver, type HasPort, startImport, startRedisCluster } from './lib/redis-cluster.ts';
import { startShards } from './lib/shards.ts';
import { PATIENCE_MS, pause, until } from './lib/until.ts';

const NODES = Number(process.env['SHARD_NODES'] ?? 1);
const WORKERS = 16;
const COUNTERS = 2000;
/** Keys beside the counters, so that copies and moves take time. */
const OTHER_KEYS = Number(process.env['OTHER_KEYS'] ?? 2000);

function connect({ port }: HasPort): IoredisCluster {
  const client = new IoredisCluster([{ host: '127.0.0.1', port }], { slotsRefreshTimeout: PATIENCE_MS });
  onTestFinished(() => client.disconnect());
  return client;
}

/** Application that counts through a cluster client, and knows from the replies what each counter must be. */
class Counters {
  readonly counts = Array.from({ length: COUNTERS }, () => 0);
  readonly faults: string[] = [];
  readonly longestMs = new Map<string, number>();
  stage = 'before';
  answered = 0;
  #client: IoredisCluster;
  /** Ends each worker's wait for the old cluster. */
  readonly #giveUps: (() => void)[] = [];
  #isOver = false;
  readonly #workers: Promise<void>[];

  constructor(client: IoredisCluster) {
    this.#client = client;
    this.#workers = Array.from({ length: WORKERS }, (_, worker) => this.#work(worker));
  }

  /** Points the application at another cluster. Writes that the old one stalls are sent there. */
  switchTo(client: IoredisCluster): void {
    this.#client.disconnect();
    this.#client = client;
    for (const giveUp of this.#giveUps) giveUp();
  }

  /** Lets every counter be written about once. */
  async goOn(stage: string): Promise<void> {
    const wanted = this.answered + COUNTERS;
    await until(`writes in the stage ${this.stage}`, () => this.answered >= wanted, { timeoutMs: 2 * PATIENCE_MS });
    this.stage = stage;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#workers);
  }

  /** Each counter has one worker, so every reply is known beforehand. */
  async #work(worker: number): Promise<void> {
    for (let i = worker; !this.#isOver; i = (i + WORKERS) % COUNTERS) {
      const [stage, startedMs] = [this.stage, performance.now()];
      try {
        let value: number | undefined;
        while (value === undefined)
          value = await new Promise<number | undefined>((resolve, reject) => {
            this.#giveUps[worker] = () => resolve(undefined);
            this.#client.incr(`counter:${i}`).then(resolve, reject);
          });
        if (value !== ++this.counts[i]!) this.faults.push(`${stage}: counter ${i} is ${value}, not ${this.counts[i]}`);
        this.answered++;
      } catch (thrown) {
        this.faults.push(`${stage}: ${String(thrown)}`);
      }
      this.longestMs.set(stage, Math.max(this.longestMs.get(stage) ?? 0, Math.round(performance.now() - startedMs)));
      await pause(2);
    }
  }
}

test.skipIf(oracleMissing !== undefined)('a Redis Cluster moves into shards, which then grow and shrink', async () => {
  const [source, shards] = await Promise.all([startRedisCluster(3), startShards({ nodes: [NODES, NODES] })]);
  const entry = shards.shard(1).node(0);
  const operate = async (...args: string[]): Promise<void> => {
    const { exit, output } = await runHoldfast(['shards', ...args, '--to', `127.0.0.1:${entry.port}`], 3 * PATIENCE_MS);
    expect(exit.code, output).toBe(0);
  };
  await Promise.all(Array.from({ length: OTHER_KEYS }, (_, i) => source.ask('SET', `other:${i}`, 'x'.repeat(200))));
  const counters = new Counters(connect(source.masters[0]!));
  onTestFinished(() => void counters.stop());
  await counters.goOn('copy');

  const run = startImport(source.masters[0]!, entry);
  await run.says(/replicating from the 3 masters/);
  const client = connect(entry);
  await client.ping();
  await counters.goOn('cut-over');
  await cutOver(run);
  counters.switchTo(client);
  await counters.goOn('add and rebalance');
  await source.dispose();

  await (await shards.add({ nodes: NODES })).initAndStart();
  await until('s3 to be known', async () => String(await entry.ask('HOLDFAST', 'SHARDS')).includes('"name":"s3"'));
  await operate('rebalance', '--apply');
  expect(await shards.shard(2).node(0).ask('DBSIZE')).toBeGreaterThan(COUNTERS / 4);
  await counters.goOn('drain');
  await operate('drain', 's1', '--apply');
  await counters.goOn('remove');
  await operate('remove', 's1');
  await Promise.all(shards.shard(0).alive.map((node) => node.stop()));
  await counters.goOn('end');
  await counters.stop();

  expect(counters.faults.slice(0, 10)).toEqual([]);
  const stored = await Promise.all(counters.counts.map((_, i) => client.get(`counter:${i}`)));
  expect(stored.map(Number)).toEqual(counters.counts);
  await until('the remaining shards to have every key once', async () => {
    const sizes = await Promise.all([1, 2].map((place) => shards.shard(place).node(0).ask('DBSIZE')));
    return Number(sizes[0]) + Number(sizes[1]) === COUNTERS + OTHER_KEYS;
  });
  const waits = Array.from(counters.longestMs, ([stage, ms]) => `${stage} ${ms} ms`).join(', ');
  console.log(`${counters.answered} increments; longest waits: ${waits}`);
});
