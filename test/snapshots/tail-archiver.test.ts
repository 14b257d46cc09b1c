// The archiver that a clean stop runs in a snapshotter's place, whatever that snapshotter was doing.
import { expect, onTestFinished, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { LogFeed } from '../../src/base/interfaces/log-feed.ts';
import { readCatalog, segmentChain } from '../../src/snapshots/archive/catalog.ts';
import { soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import type { TailArchiver, TailState } from '../../src/snapshots/snapshotter/tail-archiver.ts';
import { LogModel } from './log-model.ts';
import { HOUR, type Started, withPut, World } from './snapshotter-world.ts';

interface Tail {
  readonly tail: TailArchiver;
  readonly until: (holds: (state: TailState) => boolean) => Promise<unknown>;
}

function stopForTail(world: World, { snapshotter }: Started, index: number): Tail {
  const tail = snapshotter.stopForTail();
  tail.want(index);
  const ended = tail.run(() => undefined).catch((thrown: unknown) => thrown);
  onTestFinished(async () => {
    tail.stop();
    expect(await ended).toBeUndefined();
  });
  return { tail, until: (holds) => world.until('the tail', { snapshotter, ended }, () => holds(tail.state)) };
}

async function expectArchived(world: World, { until }: Tail): Promise<void> {
  const sinceMs = world.clock.monotonicMs();
  await until(({ restorableIndex }) => restorableIndex === world.log.lastIndex);
  expect(world.clock.monotonicMs() - sinceMs).toBeLessThan(1000);
  const catalog = await readCatalog(world.store, 'c');
  expect(segmentChain(catalog.segments, soundSnapshots(catalog)[0]?.index ?? 0).lastIndex).toBe(world.log.lastIndex);
  await world.check();
}

/** Returns a world with a snapshot and an archive behind it. From now on only an order makes an archiver store. */
async function filled(seed = 1): Promise<World> {
  const world = new World(seed);
  await world.fill(30);
  Object.assign(world.rules, { archiveIntervalMs: 1000 * HOUR, intervalMs: 1000 * HOUR });
  return world;
}

test('the log is archived at once, after any number of steps of a starting snapshotter', async () => {
  for (const steps of [0, 1, 10, 25, 60]) {
    const world = await filled();
    world.log.write(10);
    if (steps % 2 === 0) world.order();
    const started = world.start();
    for (let step = 0; step < steps; step++) await new Promise(setImmediate);
    world.log.write(10);
    await expectArchived(world, stopForTail(world, started, world.log.lastIndex));
  }
});

test('entries that the snapshotter has received are archived when no member is left', async () => {
  const world = await filled();
  world.log.write(10);
  let openFeed = (): LogFeed => world.log.feed();
  const started = world.start(world.store, world.log.publisher, { openFeed: () => openFeed() });
  await world.until('received', started, () => world.log.progress?.commitIndex === world.log.lastIndex);
  const empty = new LogModel(world.random);
  openFeed = () => {
    const feed = empty.feed();
    return { ...feed, entries: () => feed.entries(Infinity) };
  };
  const stopped = stopForTail(world, started, 0);
  await expectArchived(world, stopped);
  expect(await stopped.tail.askCommitIndex()).toBe(world.log.lastIndex);
});

test('a failing store is named, and asked again without a long pause', async () => {
  const world = await filled();
  world.log.write(10);
  let failures = 0;
  let isBroken = true;
  const store = withPut(world.store, (key, source, options) => {
    if (!isBroken) return world.store.put(key, source, options);
    failures++;
    throw new OperationalError('OBJECT_STORE_FULL', 'the bucket is full');
  });
  const stopped = stopForTail(world, world.start(store), world.log.lastIndex);
  await stopped.until(() => failures > 8);
  expect(stopped.tail.state).toMatchObject({ fault: 'the bucket is full', hasFailed: false });
  expect(stopped.tail.state.restorableIndex).toBeLessThan(world.log.lastIndex);
  isBroken = false;
  await expectArchived(world, stopped);
});

test('a damaged last segment is stored again', async () => {
  const world = await filled();
  const { key } = (await readCatalog(world.store, 'c')).segments.at(-1)!;
  const { etag } = await world.store.put(key, [Buffer.from('damaged')]);
  world.log.write(10);
  const stopped = stopForTail(world, world.start(), world.log.lastIndex);
  await stopped.until(({ restorableIndex }) => restorableIndex === world.log.lastIndex);
  // A restore passes over a damaged segment whose entries are in others.
  if ((await world.store.head(key))?.etag === etag) await world.store.delete(key);
  await expectArchived(world, stopped);
});

test.each([
  ['ends before the wanted entry', 100],
  ['goes beyond the wanted entry', 40],
  ['has a snapshot beyond the wanted entry', 10],
])('the archive of another log neither grows nor counts if it %s', async (_, wanted) => {
  const world = await filled();
  const other = new World(2);
  other.log.write(120);
  const keys = [...world.store.objects.keys()];
  const { tail, until } = stopForTail(other, other.start(world.store), wanted);
  await until(({ hasFailed }) => hasFailed && other.log.progress?.fault !== '');
  expect(tail.state).toMatchObject({
    restorableIndex: 0,
    fault: expect.stringContaining('belongs to another log') as string,
  });
  expect(other.log.progress).toMatchObject({ restorableIndex: undefined, segmentIndex: 0 });
  expect([...world.store.objects.keys()]).toEqual(keys);
});

test('an archive that shares only its beginning with the log counts up to there, and does not grow', async () => {
  const [world, other] = [new World(1), new World(1)];
  const grow = ({ log }: World, count: number, name: string): void => {
    for (let i = 0; i < count; i++) {
      log.timeMs += name.length;
      log.run(0, ['SET', name + i, 'v']);
    }
  };
  for (const each of [world, other]) grow(each, 10, 'shared');
  grow(world, 5, 'old');
  const started = world.start();
  await world.until('archived', started, () => world.log.progress?.archivedIndex === world.log.lastIndex);
  await world.stop(started);
  const [keys, sharedIndex] = [[...world.store.objects.keys()], other.log.lastIndex];
  const { tail, until } = stopForTail(other, other.start(world.store), sharedIndex);
  await until(({ restorableIndex }) => restorableIndex >= sharedIndex);
  grow(other, 10, 'later');
  tail.want(other.log.lastIndex);
  await until(({ hasFailed, restorableIndex }) => hasFailed || restorableIndex > sharedIndex);
  expect(tail.state).toMatchObject({ restorableIndex: sharedIndex, hasFailed: true });
  expect([...world.store.objects.keys()]).toEqual(keys);
});

test('a store that ends before the log begins is a lasting fault', async () => {
  const world = new World(1);
  world.log.write(20);
  world.log.cut = 10;
  const { tail, until } = stopForTail(world, world.start(), world.log.lastIndex);
  await until(({ hasFailed }) => hasFailed);
  expect(tail.state).toMatchObject({
    restorableIndex: 0,
    fault: expect.stringContaining('has no snapshot yet') as string,
  });
});

test("the order of a stopping node is followed, by a working snapshotter and during that one's own stop", async () => {
  const world = await filled();
  const started = world.start();
  const order = (): void => {
    world.log.write(10);
    world.log.orders = { snapshotIndexMin: 0, archiveIndex: world.log.lastIndex };
  };
  order();
  await world.until('reported', started, () => world.log.progress?.restorableIndex === world.log.lastIndex);
  const stopped = stopForTail(world, started, 0);
  order();
  await expectArchived(world, stopped);
  expect(stopped.tail.state.isAwaited).toBe(true);
  world.log.orders = { snapshotIndexMin: 0 };
  await stopped.until(({ isAwaited }) => !isAwaited);
});
