// A pulled snapshot is checked on its way into the store, and what the store then holds must be what was checked.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Crc64 } from '../../../src/base/crc64.ts';
import type { ChunkReader } from '../../../src/base/interfaces/snapshot-chunks.ts';
import { type GetOptions, type ObjectStore, readObject } from '../../../src/base/interfaces/object-store.ts';
import { SnapshotRestore } from '../../../src/snapshots/format/machine-snapshot.ts';
import { StreamCheck } from '../../../src/snapshots/format/stream-check.ts';
import { VerifiedSnapshot } from '../../../src/snapshots/install/verified-snapshot.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { silentLogger } from '../log-model.ts';
import { Crash } from '../memory-store.ts';
import { type Started, withPut, World } from '../snapshotter-world.ts';
import { nodesOf } from './model-nodes.ts';

const VALUE = 'v'.repeat(10_000);

/** Returns a cluster with data for several batches of the check. */
function cluster(keys = 200): World {
  const world = new World(freshSeed(), {}, ['n1']);
  world.log.run(1, ['ZADD', 'board', ...Array.from({ length: 1000 }, (_, i) => [i, `member ${i}`]).flat()]);
  for (let i = 0; i < keys; i++) world.log.run(0, ['SET', `k${i}`, VALUE]);
  return world;
}

async function save(world: World, started: Started): Promise<void> {
  world.order();
  const wanted = world.log.lastIndex;
  await world.until('published', started, () => world.publishedIndex >= wanted);
}

/** Returns a function that tells in which ways RDB files were loaded since its last call. */
function watchLoads(): () => string[] {
  const spies = Object.entries({
    passing: vi.spyOn(StreamCheck.prototype, 'feed'),
    stored: vi.spyOn(SnapshotRestore.prototype, 'feed'),
  });
  onTestFinished(() => spies.forEach(([, spy]) => spy.mockRestore()));
  return () => {
    const ways = spies.filter(([, spy]) => spy.mock.calls.length > 0).map(([way]) => way);
    for (const [, spy] of spies) spy.mockClear();
    return ways;
  };
}

/** Starts a snapshotter, and returns the reasons of its failed verifications too. */
function startNoting(world: World, store: ObjectStore, more = {}): { started: Started; reasons: string[] } {
  const reasons: string[] = [];
  const error = (fields: object): void => void reasons.push((fields as { reason: string }).reason);
  return { started: world.start(store, world.log.publisher, { logger: { ...silentLogger, error }, ...more }), reasons };
}

/** Changes a byte of a value, and gives the file the CRC that then fits. */
function forge(file: Buffer): Buffer {
  file[file.indexOf(VALUE)]! ^= 1;
  const crc = new Crc64();
  crc.update(file, 0, file.length - 8);
  crc.write(file, file.length - 8);
  return file;
}

test('the file is loaded once, as it passes, and is not hashed when it is read back', async () => {
  const world = cluster(2000);
  const loads = watchLoads();
  const gets: Array<GetOptions | undefined> = [];
  const started = world.start({
    ...withPut(world.store, (...put) => world.store.put(...put)),
    get: (key, options) => (key.endsWith('data.rdb') && gets.push(options), world.store.get(key, options)),
  });
  await save(world, started);
  expect(loads()).toEqual(['passing']);
  expect(gets.map((options) => options?.sha256)).toEqual([undefined]);
  await world.stop(started);
  await world.check();
});

test('the stored file is loaded while a key has an encoding that only the sidecar tells', async () => {
  const world = cluster();
  world.log.run(0, ['SET', 'raw', 'a']);
  world.log.run(0, ['APPEND', 'raw', 'b']);
  const loads = watchLoads();
  const started = world.start();
  const ways: string[][] = [];
  for (const change of [
    ['SET', 'a', 1],
    ['SET', 'b', 1],
    ['DEL', 'raw'],
    ['SET', 'c', 1],
  ]) {
    world.log.run(0, change);
    await save(world, started);
    ways.push(loads());
  }
  expect(ways).toEqual([['passing', 'stored'], ['stored'], ['stored'], ['passing']]);
  await world.stop(started);
  await world.check();
});

describe.each([
  ['as it passes', false],
  ['from the store', true],
])('a snapshot that is checked %s is not published', (_, hasRawKey) => {
  test.each<[string, (file: Buffer) => Buffer]>([
    ['changes a value', (file) => file.fill('w', file.indexOf(VALUE), file.indexOf(VALUE) + 1)],
    ['changes a value, and the CRC with it', forge],
    ['zeroes the CRC', (file) => file.fill(0, file.length - 8)],
    ['loses the last byte', (file) => file.subarray(0, -1)],
    ['adds a byte', (file) => Buffer.concat([file, Buffer.of(0)])],
  ])('if the store %s', async (_, spoil) => {
    const world = cluster();
    if (hasRawKey) world.log.run(0, ['SETRANGE', 'raw', 1, 'a']);
    const { store } = world;
    const files: string[] = [];
    const lying = withPut(store, async (key, source, options) => {
      const result = await store.put(key, source, options);
      if (key.endsWith('data.rdb') && files.push(key) === 1)
        await store.put(key, [spoil(Buffer.from(await readObject(store, key)))]);
      return result;
    });
    const { started, reasons } = startNoting(world, lying);
    await save(world, started);
    expect([files.map((key) => store.objects.has(key)), reasons.length]).toEqual([[false, true], 1]);
    await world.stop(started);
    await world.check();
  });
});

test('a node that writes other data than its digest says gets nothing published', async () => {
  const world = cluster(5);
  const nodes = nodesOf(world.nodes);
  let file: Buffer | undefined;
  let isHonest = false;
  const forged = (reader: ChunkReader): ChunkReader['read'] => {
    const read = reader.read.bind(reader);
    return async (request) => {
      const chunk = await read(request);
      if (isHonest || request.part === 'manifest') return chunk;
      if (request.part === 'data') return { ...chunk, bytes: (file = forge(Buffer.from(chunk.bytes))) };
      // The sidecar names the file's CRC, and has one of its own.
      isHonest = true;
      const sidecar = Buffer.from(chunk.bytes);
      const name = '"rdbChecksum":"';
      sidecar.write(Buffer.from(file!.subarray(-8)).reverse().toString('hex'), sidecar.indexOf(name) + name.length);
      const crc = new Crc64();
      crc.update(sidecar, 0, sidecar.length - 8);
      crc.write(sidecar, sidecar.length - 8);
      return { ...chunk, bytes: sidecar };
    };
  };
  const open = (name: string): ChunkReader => {
    const reader = nodes.open(name);
    return Object.assign(reader, { read: forged(reader) });
  };
  const { started, reasons } = startNoting(world, world.store, { nodes: { ...nodes, open } });
  await save(world, started);
  expect(reasons).toEqual([expect.stringMatching(/^the snapshot has digest \w+ once loaded, and was written with/)]);
  await world.stop(started);
  await world.check();
});

test('a snapshotter does not hash its own snapshot again at its start, but replaces it if it is damaged', async () => {
  const world = cluster();
  const verified = new VerifiedSnapshot(tempDir(), silentLogger);
  const first = world.start(world.store, world.log.publisher, { verified });
  await save(world, first);
  await world.stop(first);
  const file = [...world.store.objects.keys()].find((key) => key.endsWith('data.rdb'))!;
  world.store.damage(file, 500);
  const { started, reasons } = startNoting(world, world.store, { verified });
  await world.until('replaced', started, () => world.log.published.length > 1);
  expect(reasons).toEqual([expect.stringContaining('does not have the length and checksum that it was written with')]);
  await world.stop(started);
});

test('a file that was checked and stored is not published after a crash before it was read back', async () => {
  const world = cluster();
  const { store } = world;
  let file = '';
  const crashing = withPut(store, async (key, source, options) => {
    const result = await store.put(key, source, options);
    if (key.endsWith('data.rdb')) store.damage((file = key), 500);
    if (key.endsWith('/state')) throw new Crash('after the last put');
    return result;
  });
  world.order();
  expect(await world.start(crashing).ended).toBeInstanceOf(Crash);
  const started = world.start();
  await save(world, started);
  expect(store.objects.has(file.replace('data.rdb', 'manifest.json'))).toBe(false);
  await world.stop(started);
  await world.check();
});
