// Snapshotters that keep reporting while their work stands still, and what a client's SAVE gets.
import { expect, onTestFinished, test } from 'vitest';
import type { LogFeed } from '../../src/base/interfaces/log-feed.ts';
import type { ByteSource, ObjectStore } from '../../src/base/interfaces/object-store.ts';
import type { Publisher, SnapshotterOrders } from '../../src/base/interfaces/publisher.ts';
import { SNAPSHOT_CHUNK_BYTES_MAX } from '../../src/base/interfaces/snapshot-chunks.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { Snapshots } from '../../src/server/snapshots.ts';
import type { SnapshotterOptions } from '../../src/snapshots/snapshotter/snapshotter-options.ts';
import { withPut, World } from './snapshotter-world.ts';

class Cluster {
  readonly world = new World(1, {}, ['n1', 'n2']);
  readonly node = new Snapshots({
    machine: () => {
      const { log, publishedIndex: index } = this.world;
      return {
        seenIndex: log.lastIndex,
        appliedIndex: log.lastIndex,
        dirty: 0,
        seenDirty: 0,
        publishing: { index },
      } as Machine;
    },
    hasObjectStore: true,
    startedAtMs: 0,
    hasLeader: () => true,
    electionTimeoutMs: () => 500,
    logBytesMax: () => 0,
    monotonicMs: () => this.world.clock.monotonicMs(),
  });
  repair = (): void => {};
  readonly repaired = new Promise<void>((resolve) => (this.repair = resolve));

  async start(name: string, more: Partial<SnapshotterOptions> = {}): Promise<void> {
    const { log, store } = this.world;
    const publisher: Publisher = {
      publish: (snapshot) => log.publisher.publish(snapshot),
      report: async (progress) => {
        await log.publisher.report(progress);
        return JSON.parse(this.node.report(JSON.stringify({ name, ...progress }))!) as SnapshotterOrders;
      },
    };
    const { snapshotter } = this.world.start(store, publisher, { identity: { name, rank: 2 }, ...more });
    onTestFinished(() => {
      snapshotter.stop();
      this.world.clock.close();
    });
    await this.pass(5);
  }

  /** Returns the store, in which puts of such keys wait for the repair. */
  hangingAt(pattern: RegExp): ObjectStore {
    const { store } = this.world;
    return withPut(store, async (key, source, options) => {
      if (pattern.test(key)) await this.repaired;
      return store.put(key, source, options);
    });
  }

  /** Returns a feed that reaches no member until the repair. */
  blockedFeed(): LogFeed {
    const { world, repaired } = this;
    const feed = world.log.feed();
    let isConnected = false;
    return {
      clusterId: 'c',
      status: () => (isConnected ? feed.status() : undefined),
      close: () => feed.close(),
      async *entries(from) {
        await repaired;
        isConnected = true;
        yield* feed.entries(from);
      },
    };
  }

  sleep(seconds: number): Promise<void> {
    return new Promise((resolve) => this.world.clock.after(1000 * seconds, resolve));
  }

  /** Writes something each second. */
  async pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left--) {
      this.world.log.run(0, ['INCR', 'a']);
      this.node.cron(this.world.clock.monotonicMs(), () => true);
      await this.sleep(1);
    }
  }

  /** Resolves to the reply of a SAVE, if it comes in time. */
  async save(secondsMax: number): Promise<string> {
    let reply = this.node.request();
    if (reply === undefined) this.node.whenPublished(1, (error) => (reply = error ?? 'OK'));
    for (let left = secondsMax; left > 0 && reply === undefined; left--) await this.pass(1);
    return reply ?? 'no reply';
  }
}

test.each([
  ['a segment', /./],
  ['the data', /\/snapshots\//],
  ['the manifest', /manifest/],
])('SAVE fails while the put of %s hangs, and works afterwards', async (_, pattern) => {
  const cluster = new Cluster();
  await cluster.start('a', { store: cluster.hangingAt(pattern) });
  expect(await cluster.save(320)).toMatch(/^ERR .*no progress for 5 minutes/);
  expect(cluster.node.info()).toMatchObject({ saving: false, lastOk: false, snapshotterState: 'stalled' });
  expect(await cluster.save(10)).toMatch(/^ERR .*no progress for 5 minutes/);
  cluster.repair();
  await cluster.pass(60);
  expect(await cluster.save(30)).toBe('OK');
  expect(cluster.node.info().lastOk).toBe(true);
});

test('a snapshotter that hangs in a snapshot is relieved, and refuses no later SAVE', async () => {
  const cluster = new Cluster();
  await cluster.start('a', { store: cluster.hangingAt(/\/snapshots\//) });
  await cluster.start('b');
  expect(await cluster.save(330)).toBe('OK');
  await cluster.pass(5);
  expect(await cluster.save(30)).toBe('OK');
});

test('a slow snapshot is not stalled', async () => {
  const cluster = new Cluster();
  const { store, log } = cluster.world;
  for (let key = 0; key < 20; key++) log.run(0, ['SET', `large${key}`, 'v'.repeat(SNAPSHOT_CHUNK_BYTES_MAX)]);
  async function* slowly(source: ByteSource): AsyncGenerator<Uint8Array> {
    for await (const chunk of source) {
      await cluster.sleep(20);
      yield chunk;
    }
  }
  const slow = withPut(store, (key, source, options) =>
    store.put(key, key.endsWith('.rdb') ? slowly(source) : source, options),
  );
  await cluster.start('a', { store: slow });
  expect(await cluster.save(900)).toBe('OK');
  expect(cluster.node.info().lastSaveSeconds).toBeGreaterThan(400);
});

test('a snapshotter of an idle cluster is not stalled', async () => {
  const cluster = new Cluster();
  await cluster.start('a');
  await cluster.sleep(900);
  expect(cluster.node.info()).toMatchObject({ lastOk: true, snapshotterState: 'following' });
});

test('SAVE fails while the snapshotter reaches no peer port, and works afterwards', async () => {
  const cluster = new Cluster();
  await cluster.start('a', { openFeed: () => cluster.blockedFeed() });
  expect(await cluster.save(40)).toMatch(/^ERR .*peer ports/);
  cluster.repair();
  await cluster.pass(10);
  expect(await cluster.save(30)).toBe('OK');
  expect(cluster.node.info().lastOk).toBe(true);
});

test('a snapshotter that has never reached a peer port takes the work from nobody', async () => {
  const cluster = new Cluster();
  await cluster.start('a');
  await cluster.start('z', { identity: { name: 'z', rank: 1 }, openFeed: () => cluster.blockedFeed() });
  expect(await cluster.save(5)).toBe('OK');
});
