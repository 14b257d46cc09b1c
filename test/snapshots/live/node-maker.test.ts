// The snapshotter pulls snapshots from serving nodes: which node writes, and what happens when it can't go on.
import { describe, expect, test, vi } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import type { Publisher, SnapshotterProgress } from '../../../src/base/interfaces/publisher.ts';
import { MiB } from '../../../src/base/limits.ts';
import { SAVE_ERROR_AFTER_MS } from '../../../src/server/snapshots.ts';
import { PULLER_SILENT_MS } from '../../../src/snapshots/live/writer.ts';
import { LATE_MS } from '../../../src/snapshots/snapshotter/checkpoints.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { silentLogger } from '../log-model.ts';
import { type Started, withPut, World } from '../snapshotter-world.ts';
import { type ModelNode, nodesOf } from './model-nodes.ts';

const VALUE = 'v'.repeat(10_000);

/** Returns a cluster that n1 leads, with data for several chunks. */
function cluster(names = ['n1', 'n2', 'n3']): { world: World; n1: ModelNode; n2: ModelNode; n3: ModelNode } {
  const world = new World(freshSeed(), {}, names);
  for (let i = 0; i < 400; i++) world.log.run(0, ['SET', `k${i}`, VALUE]);
  world.nodes['n1']!.isElected = true;
  return { world, ...(world.nodes as Record<'n1' | 'n2' | 'n3', ModelNode>) };
}

async function save(world: World, started: Started): Promise<void> {
  world.order();
  const wanted = world.log.lastIndex;
  await world.until('published', started, () => world.publishedIndex >= wanted);
  await world.check();
}

const attempts = (world: World): number[] => Object.values(world.nodes).map(({ spills }) => spills.length);
const folders = (world: World): Set<string> =>
  new Set([...world.store.objects.keys()].flatMap((key) => /snapshots\/[^/]+/.exec(key) ?? []));

/** Runs `act` once, when the node is asked for the second chunk of a snapshot. */
function midway(node: ModelNode, act: () => void): void {
  node.onRequest = ({ part, from }) => {
    if (part !== 'data' || from === 0) return;
    node.onRequest = () => undefined;
    act();
  };
}

const overwrite = (world: World): void => {
  for (let i = 0; i < 400; i++) world.log.run(0, ['SET', `k${i}`, `new ${VALUE}`]);
};

test('a follower writes the snapshot, and the leader only if none can', async () => {
  const { world, n2, n3 } = cluster();
  const started = world.start();
  await save(world, started);
  expect(attempts(world)).toEqual([0, 1, 0]);
  n2.isBehind = true;
  await save(world, started);
  expect(attempts(world)).toEqual([0, 1, 1]);
  n3.isDown = true;
  await save(world, started);
  expect(attempts(world)).toEqual([1, 1, 1]);
  await world.stop(started);
});

test('reports name the open request, and no total that the snapshot has outgrown', async () => {
  const { world, n2 } = cluster();
  const started = world.start();
  const seen: SnapshotterProgress[] = [];
  n2.onRequest = ({ part }) => void (part === 'state' && seen.push(started.snapshotter.progress()!));
  await save(world, started);
  expect(seen[0]).toMatchObject({ wantedIndex: world.log.orders.snapshotIndexMin, bytesTotal: 0 });
  expect(seen[0]!.bytesDone).toBeGreaterThan(0);
  expect(started.snapshotter.progress()).toMatchObject({ wantedIndex: 0 });
  await world.stop(started);
});

test('a snapshot that cannot be published for half a minute is a fault, until it is', async () => {
  const { world } = cluster();
  const { log, clock } = world;
  let firstMs: number | undefined;
  const publish = vi.fn<Publisher['publish']>(() => {
    firstMs ??= clock.monotonicMs();
    return Promise.reject(new OperationalError('PEER', 'NOPERM'));
  });
  const started = world.start(world.store, { ...log.publisher, publish });
  world.order();
  await world.until('a fault', started, () => (log.progress?.fault ?? '') !== '');
  expect(log.progress!.fault).toBe('the snapshot cannot be published: NOPERM');
  expect(clock.monotonicMs() - firstMs!).toBeGreaterThanOrEqual(LATE_MS);
  publish.mockImplementation((snapshot) => log.publisher.publish(snapshot));
  const mendedMs = clock.monotonicMs();
  await world.until('no fault', started, () => log.progress!.fault === '');
  expect(clock.monotonicMs() - mendedMs, 'a stale fault would fail the next SAVE').toBeLessThan(SAVE_ERROR_AFTER_MS);
  expect(log.published).toHaveLength(1);
  await world.stop(started);
});

test('the archive goes on while the snapshot of the start is read; a damaged one is replaced unasked', async () => {
  const { world } = cluster();
  await world.fill(20);
  const { store, log } = world;
  const key = [...store.objects.keys()].find((one) => one.endsWith('data.rdb'))!;
  store.damage(key, 100);
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const started = world.start({
    ...withPut(store, (...put) => store.put(...put)),
    get: async (asked, options) => {
      if (asked === key) await released;
      return store.get(asked, options);
    },
  });
  log.write(20);
  await world.until('archived', started, () => log.progress?.archivedIndex === log.lastIndex);
  expect(log.published).toHaveLength(1);
  release();
  await world.until('replaced', started, () => log.published.length > 1);
  expect(world.publishedIndex).toBeGreaterThan(log.published[0]!.index);
  await world.stop(started);
});

test('keys that change meanwhile are in it as they were, and of a large one only what has changed is copied', async () => {
  const { world, n2 } = cluster();
  world.log.run(0, ['ZADD', 'board', ...Array.from({ length: 30_000 }, (_, i) => [i, `member ${i}`]).flat()]);
  let spilledBytes = 0;
  midway(n2, () => {
    overwrite(world);
    spilledBytes = n2.spills[0]!.length;
    world.log.run(0, ['ZINCRBY', 'board', 5, 'member 7']);
  });
  const started = world.start();
  await save(world, started);
  expect(n2.spills.map(({ isClosed, length }) => [isClosed, length - spilledBytes < 100_000])).toEqual([[true, true]]);
  await world.stop(started);
});

test('a writer that becomes the leader finishes its snapshot', async () => {
  const { world, n1, n2 } = cluster();
  // The snapshot must last until the node next checks its role, although some MiB are pulled ahead.
  for (let i = 0; i < 400; i++) world.log.run(0, ['SET', `more${i}`, VALUE]);
  Object.assign(world.rules, { bytesPerSecond: 4 * MiB });
  midway(n2, () => ([n1.isElected, n2.isElected] = [false, true]));
  const started = world.start();
  await save(world, started);
  expect([n2.isElected, attempts(world)]).toEqual([true, [0, 1, 0]]);
  await world.stop(started);
});

test('a snapshot that only shortens a restart is marked as interim, and one that is asked for meanwhile is not', async () => {
  const { world } = cluster();
  const { log, store } = world;
  const flags = (): string[] => [...store.objects.keys()].flatMap((key) => /(?:scheduled|interim)$/.exec(key) ?? []);
  log.orders = { snapshotIndexMin: 0, dueIndex: 1, isForRestart: true };
  const started = world.start();
  await world.until('published', started, () => log.published.length === 1);
  expect(flags().sort()).toEqual(['interim', 'scheduled']);
  log.orders = { snapshotIndexMin: log.lastIndex, dueIndex: world.publishedIndex + 1, isForRestart: true };
  await world.until('published again', started, () => log.published.length === 2);
  expect(flags()).toHaveLength(2);
  await world.check();
  await world.stop(started);
});

test('snapshots for a restart that keep failing take at most a tenth of the time', async () => {
  const { world } = cluster();
  const { log, store, clock } = world;
  const beganMs: number[] = [];
  const failing = withPut(store, async (key, source, options) => {
    if (!key.endsWith('data.rdb')) return store.put(key, source, options);
    beganMs.push(clock.monotonicMs());
    await new Promise<void>((resolve) => clock.after(5000, resolve));
    throw new OperationalError('OBJECT_STORE_FULL', 'the bucket is full');
  });
  log.orders = { snapshotIndexMin: 0, dueIndex: 1, isForRestart: true };
  const started = world.start(failing);
  await world.until('a second attempt', started, () => beganMs.length === 2);
  expect(beganMs[1]! - beganMs[0]!).toBeGreaterThanOrEqual(50_000);
  await world.stop(started);
});

describe('another node writes it, no SAVE fails and nothing is left', () => {
  test.each<[string, (node: ModelNode, world: World) => void]>([
    [
      'if its disk is full',
      (node, world) => {
        node.spills[0]!.lengthMax = 0;
        overwrite(world);
      },
    ],
    ['if it loads a snapshot', (node) => node.writer.abandon('it is loading a snapshot itself')],
  ])('%s', async (_, act) => {
    const { world, n2 } = cluster();
    // The snapshot must last until the node next checks its state, although some MiB are pulled ahead.
    for (let i = 0; i < 400; i++) world.log.run(0, ['SET', `more${i}`, VALUE]);
    Object.assign(world.rules, { bytesPerSecond: 4 * MiB });
    midway(n2, () => act(n2, world));
    const faults = new Set<string>();
    const started = world.start(world.store, {
      ...world.log.publisher,
      report: (progress) => {
        faults.add(progress.fault);
        return world.log.publisher.report(progress);
      },
    });
    await save(world, started);
    expect([attempts(world), n2.spills[0]!.isClosed, folders(world).size, [...faults]]).toEqual([
      [0, 1, 1],
      true,
      1,
      [''],
    ]);
    await world.stop(started);
  });
});

test('a follower that keeps failing gives way to the leader, and is asked again for the next snapshot', async () => {
  const { world, n2 } = cluster(['n1', 'n2']);
  n2.onRequest = ({ part }) => void (part === 'state' && n2.writer.abandon('its disk is broken'));
  const started = world.start();
  await save(world, started);
  expect(attempts(world)).toEqual([1, 2]);
  n2.onRequest = () => undefined;
  await save(world, started);
  expect(attempts(world)).toEqual([1, 3]);
  await world.stop(started);
});

test('the leader writes the snapshot before a SAVE fails, if all followers fail', async () => {
  const { world, n2, n3 } = cluster();
  const faults = new Set<string | undefined>();
  for (const node of [n2, n3]) node.onRequest = ({ part }) => void (part === 'state' && node.writer.abandon('no disk'));
  const { publisher } = world.log;
  const report: typeof publisher.report = (progress) => (faults.add(progress.fault), publisher.report(progress));
  const started = world.start(world.store, { publish: (snapshot) => publisher.publish(snapshot), report });
  await save(world, started);
  expect([attempts(world), [...faults]]).toEqual([[1, 2, 2], ['']]);
  await world.stop(started);
});

test('if no node can write, the fault has the reason of each', async () => {
  const { world, n1, n2, n3 } = cluster();
  n1.isDown = n2.isDown = n3.isBehind = true;
  world.order();
  const started = world.start();
  await world.until('a fault', started, () => (world.log.progress?.fault ?? '') !== '');
  expect(world.log.progress!.fault).toBe(
    'no node can write a snapshot: n1: it is down; n2: it is down; n3: it is catching up',
  );
  n2.isDown = false;
  await save(world, started);
  await world.stop(started);
});

test('the fault that no node can write ends once no snapshot is due', async () => {
  const { world, n1 } = cluster(['n1']);
  const { log } = world;
  n1.isBehind = true;
  log.orders = { snapshotIndexMin: 0, dueIndex: log.lastIndex };
  const started = world.start();
  await world.until('a fault', started, () => (log.progress?.fault ?? '') !== '');
  log.orders = { snapshotIndexMin: 0 };
  const withdrawnMs = world.clock.monotonicMs();
  const isLate = (): boolean => world.clock.monotonicMs() - withdrawnMs > SAVE_ERROR_AFTER_MS;
  await world.until('no fault', started, () => log.progress!.fault === '' || isLate());
  expect([log.progress!.fault, log.published]).toEqual(['', []]);
  await world.stop(started);
});

test('the fault of a node that took long to start ends before it can fail a SAVE, and is logged once', async () => {
  const { world, n1 } = cluster(['n1']);
  const { log, clock } = world;
  n1.isBehind = true;
  world.order();
  const warn = vi.fn();
  const started = world.start(world.store, log.publisher, { logger: { ...silentLogger, warn } });
  const readyMs = clock.monotonicMs() + 100_000;
  await world.until('a long start', started, () => clock.monotonicMs() >= readyMs);
  expect(log.progress!.fault).toBe('no node can write a snapshot: n1: it is catching up');
  // The snapshot itself takes longer than a SAVE bears a fault.
  Object.assign(world.rules, { bytesPerSecond: 0.4 * MiB });
  n1.isBehind = false;
  await world.until('no fault', started, () => log.progress!.fault === '');
  expect(clock.monotonicMs() - readyMs).toBeLessThan(SAVE_ERROR_AFTER_MS);
  expect([log.published.length, warn.mock.calls.length]).toEqual([0, 1]);
  await save(world, started);
  await world.stop(started);
});

test("a node whose data differ from the leader's gets nothing published", async () => {
  const { world, n2 } = cluster();
  const db = n2.machine.keyspace.database(0);
  db.remove(db.at(0));
  world.order();
  const started = world.start();
  await world.until('a fault', started, () => (world.log.progress?.fault ?? '') !== '');
  expect(world.log.progress!.fault).toMatch(
    /^node n2 has written a snapshot with digest \w+ at entry \d+, where the log has/,
  );
  expect([world.log.published, folders(world).size]).toEqual([[], 0]);
  // Such a node stops itself at the next checkpoint.
  n2.isDown = true;
  await save(world, started);
  await world.stop(started);
});

test('a node frees everything when its snapshotter dies, or when it needs the memory of flushed keys', async () => {
  for (const isFlushed of [false, true]) {
    const { world, n2 } = cluster();
    world.order();
    const started = world.start();
    let sinceMs = 0;
    midway(n2, () => {
      started.snapshotter.stop();
      sinceMs = world.clock.monotonicMs();
      n2.isShortOfMemory = true;
      if (isFlushed) world.log.run(0, ['FLUSHALL']);
    });
    await started.ended;
    await expect.poll(() => n2.spills[0]!.isClosed, { timeout: 60_000 }).toBe(true);
    expect(n2.machine.keyspace.heldBytes).toBe(0);
    expect(world.clock.monotonicMs() - sinceMs >= PULLER_SILENT_MS).toBe(!isFlushed);
  }
});

test('a second snapshotter waits for a busy follower, and does not trouble the leader', async () => {
  const { world, n2 } = cluster(['n1', 'n2']);
  const other = new World(freshSeed()).store;
  let second: Started | undefined;
  let asked = 0;
  n2.onRequest = ({ manifestSha256 }) => void (asked += Number(manifestSha256.startsWith('b')));
  const slow = withPut(world.store, async (key, source, options) => {
    if (key.endsWith('data.rdb')) {
      second ??= world.start(other, world.log.publisher, { nodes: nodesOf(world.nodes, 'b') });
      await world.until('asked twice', second, () => asked > 1);
    }
    return world.store.put(key, source, options);
  });
  const started = world.start(slow);
  await save(world, started);
  await world.until('its own', second!, () => [...other.objects.keys()].some((key) => key.endsWith('manifest.json')));
  expect(attempts(world)).toEqual([0, 2]);
  for (const one of [started, second!]) await world.stop(one);
});

test('a value that the snapshotter has no memory to check is a fault with advice, and not published', async () => {
  const { world } = cluster(['n1']);
  for (let i = 0; i < 50; i++)
    world.log.run(0, ['EVAL', `for i = 1, 60 do redis.call('RPUSH', 'long', ARGV[1]) end`, 0, VALUE]);
  let spareBytes = MiB;
  world.order();
  const started = world.start(world.store, world.log.publisher, { spareBytes: () => spareBytes });
  await world.until('a fault', started, () => (world.log.progress?.fault ?? '') !== '');
  expect(world.log.progress!.fault).toMatch(/^the snapshot has a value of more than 16 MiB, .* add memory/);
  expect(world.log.published).toEqual([]);
  spareBytes = Infinity;
  await save(world, started);
  await world.until('no fault', started, () => world.log.progress?.fault === '');
  await world.stop(started);
});

test('values of a few MiB are checked although no memory is spare', async () => {
  const { world } = cluster(['n1']);
  for (const [i, megabytes] of [7, 12, 8, 8].entries())
    world.log.run(0, ['SETRANGE', `long${i}`, megabytes * MiB, 'x']);
  const started = world.start(world.store, world.log.publisher, { spareBytes: () => 0 });
  await save(world, started);
  expect(attempts(world)).toEqual([1]);
  await world.stop(started);
});
