// Several snapshotters of one cluster, with a node that tells each of the others.
import { expect, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import type { Publisher, SnapshotterOrders } from '../../src/base/interfaces/publisher.ts';
import { Snapshots } from '../../src/server/snapshots.ts';
import { readCatalog, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import type { SnapshotterOptions } from '../../src/snapshots/snapshotter/snapshotter-options.ts';
import { TurnTaking } from '../../src/snapshots/snapshotter/turn-taking.ts';
import { freshSeed } from '../lib/seeds.ts';
import { MemoryStore } from './memory-store.ts';
import { type Started, withPut, World } from './snapshotter-world.ts';

class Cluster {
  readonly world = new World(freshSeed());
  readonly running = new Map<string, Started>();
  /** Time that the reply to a report takes. */
  replyMs = 0;
  readonly #node = new Snapshots({
    machine: () => this.world.log.machine,
    hasObjectStore: true,
    startedAtMs: 0,
    hasLeader: () => true,
    electionTimeoutMs: () => 500,
    logBytesMax: () => 0,
    monotonicMs: () => this.world.clock.monotonicMs(),
  });

  start(name: string, store: ObjectStore = this.world.store, rank = 2): void {
    const { log, clock } = this.world;
    const publisher: Publisher = {
      publish: (snapshot) => log.publisher.publish(snapshot),
      report: async (progress) => {
        const orders = await log.publisher.report(progress);
        this.#node.cron(clock.monotonicMs(), () => true);
        const { others = [] } = JSON.parse(
          this.#node.report(JSON.stringify({ name, ...progress }))!,
        ) as SnapshotterOrders;
        if (this.replyMs > 0) await new Promise<void>((resolve) => clock.after(this.replyMs, resolve));
        return { ...orders, others };
      },
    };
    this.running.set(name, this.world.start(store, publisher, { identity: { name, rank } }));
  }

  async stop(name: string): Promise<void> {
    await this.world.stop(this.running.get(name)!);
    this.running.delete(name);
  }

  get working(): string[] {
    return [...this.running].flatMap(([name, { snapshotter }]) =>
      snapshotter.progress()?.state === 'idle' ? [] : name,
    );
  }

  until(what: string, condition: () => boolean): Promise<boolean> {
    return this.world.until(what, [...this.running.values()][0]!, condition);
  }

  /** Writes something each second. */
  async pass(seconds: number): Promise<void> {
    const { clock, log } = this.world;
    for (let left = seconds; left > 0; left--) {
      log.command();
      await new Promise<void>((resolve) => clock.after(1000, resolve));
    }
  }

  async save(): Promise<void> {
    this.world.order();
    const wanted = this.world.log.lastIndex;
    await this.until('published', () => this.world.publishedIndex >= wanted);
    await this.pass(5);
  }

  async end(): Promise<void> {
    await this.world.check();
    for (const name of [...this.running.keys()]) await this.stop(name);
  }
}

const snapshotsIn = async (store: ObjectStore): Promise<number> => soundSnapshots(await readCatalog(store, 'c')).length;

test('three snapshotters on one store put each entry and each snapshot there once', async () => {
  const cluster = new Cluster();
  for (const name of ['c', 'b', 'a']) cluster.start(name);
  await cluster.pass(20);
  await cluster.save();
  const { store } = cluster.world;
  const { segments } = await readCatalog(store, 'c');
  const stored = segments.reduce((sum, { firstIndex, lastIndex }) => sum + lastIndex - firstIndex + 1, 0);
  expect([cluster.working.length, await snapshotsIn(store), stored]).toEqual([1, 1, segments.at(-1)!.lastIndex]);
  await cluster.end();
});

test('an idle snapshotter takes over when the working one dies, and that one idles when it is back', async () => {
  const cluster = new Cluster();
  cluster.start('a');
  await cluster.pass(5);
  for (const name of ['b', 'c']) cluster.start(name);
  await cluster.pass(5);
  expect(cluster.working).toEqual(['a']);
  await cluster.stop('a');
  await cluster.pass(15);
  const next = cluster.working;
  expect(next).toHaveLength(1);
  cluster.start('a');
  await cluster.save();
  expect(cluster.working).toEqual(next);
  await cluster.end();
});

test('two snapshotters that take over at once do not both write the snapshot that is due', async () => {
  const cluster = new Cluster();
  const { store } = cluster.world;
  const writers = new Set<string>();
  cluster.replyMs = 300;
  cluster.start('a');
  await cluster.pass(5);
  for (const name of ['b', 'c'])
    cluster.start(
      name,
      withPut(store, (key, source, options) => {
        if (key.includes('/snapshots/')) writers.add(name);
        return store.put(key, source, options);
      }),
    );
  await cluster.pass(5);
  await cluster.stop('a');
  await cluster.save();
  expect(writers.size).toBe(1);
  await cluster.end();
});

test('an idle snapshotter takes over from one that reports, but whose store refuses it', async () => {
  const cluster = new Cluster();
  const { store } = cluster.world;
  let isRefused = false;
  const refusal = new OperationalError('OBJECT_STORE_REFUSED', 'the credentials have expired');
  cluster.start(
    'a',
    withPut(store, (key, source, options) => (isRefused ? Promise.reject(refusal) : store.put(key, source, options))),
  );
  await cluster.pass(5);
  cluster.start('b');
  await cluster.pass(5);
  isRefused = true;
  await cluster.save();
  expect(cluster.working).toEqual(['a', 'b']);
  isRefused = false;
  await cluster.pass(60);
  expect(cluster.working).toHaveLength(1);
  await cluster.end();
});

test('a snapshotter that is far behind keeps the work while its archive grows, and loses it when that ends', async () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs };
  const store = new MemoryStore();
  const options = { clock, clusterId: 'c', rules: { archiveIntervalMs: 1000 }, store } as unknown as SnapshotterOptions;
  const turns = new TurnTaking({ name: 'b', rank: 2 }, options);
  const workerAfter = async (seconds: number, lastIndex: number): Promise<string | undefined> => {
    nowMs += 1000 * seconds;
    await store.put(segmentKey('c', lastIndex, lastIndex), []);
    const segment = { firstIndex: lastIndex, lastIndex };
    return turns.worker([{ name: 'a', rank: 2, isWorking: true, silentMs: 0, lagMs: 600_000, segment }], true);
  };
  for (const lastIndex of [1, 2, 3, 4]) expect(await workerAfter(10, lastIndex)).toBe('a');
  expect(await workerAfter(10, 4)).toBe('a');
  expect(await workerAfter(10, 4)).toBeUndefined();
});

test('a snapshotter that never gets beyond starting stops nobody, and keeps nobody idle for long', async () => {
  const cluster = new Cluster();
  const { store, log } = cluster.world;
  cluster.start('b');
  await cluster.pass(5);
  cluster.start('c');
  cluster.start('a', { ...withPut(store, (...put) => store.put(...put)), list: () => new Promise(() => undefined) }, 1);
  await cluster.pass(10);
  expect(cluster.working).toEqual(['b', 'a']);
  await cluster.stop('b');
  const before = log.lastIndex;
  await cluster.pass(40);
  expect((await readCatalog(store, 'c')).segments.at(-1)!.lastIndex).toBeGreaterThan(before);
  await cluster.stop('c');
  cluster.running.get('a')!.snapshotter.stop();
});

test('each store of its own gets the whole archive, and snapshots', async () => {
  const cluster = new Cluster();
  const own = new MemoryStore(() => 0);
  cluster.start('a');
  cluster.start('b', own);
  await cluster.pass(10);
  await cluster.save();
  expect(cluster.working).toEqual(['a', 'b']);
  expect([(await readCatalog(own, 'c')).segments[0]?.firstIndex, await snapshotsIn(own)]).toEqual([1, 1]);
  expect(await snapshotsIn(cluster.world.store)).toBe(1);
  for (const name of ['a', 'b']) await cluster.stop(name);
});

test('a snapshotter that runs apart from the nodes takes the work from theirs', async () => {
  const cluster = new Cluster();
  cluster.start('a');
  await cluster.pass(5);
  cluster.start('z', cluster.world.store, 1);
  await cluster.pass(5);
  expect(cluster.working).toEqual(['z']);
  await cluster.end();
});
