// What goes cold and what stays, what reads the disk and what does not, and that memory stays near `tier-memory`.
import { describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { pushColdBlocks } from '../../../src/commands/stream/cold-blocks.ts';
import { streamsOf } from '../../../src/commands/stream/values.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Args } from '../../../src/resp/args.ts';
import { parseMultibulk } from '../../../src/resp/multibulk.ts';
import { SnapshotRestore, SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import type { Stub } from '../../../src/store/tier/stubs.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';
import { resp, silentReport } from '../../snapshots/log-model.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { TieredMachine, valueOf } from './tiered-machine.ts';

const MEMORY_BYTES = 2 * MiB;
const NEAR_BYTES = 1.15 * MEMORY_BYTES;
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Returns a machine with ten times as many strings as fit, `k0` and following. */
function crowded(): TieredMachine {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(5000)) node.run('SET', `k${i}`, valueOf(i, 4000));
  return node;
}

/** Returns the writer's file, and lets it fetch ahead before each chunk. `step` gets the number of chunks so far. */
function writtenFetchingAhead(node: TieredMachine, writer: SnapshotWriter, step: (chunks: number) => void): Buffer {
  const chunks: Uint8Array[] = [];
  for (;;) {
    if (writer.frozen!.fetchAhead(() => undefined)) node.disk.settle();
    step(chunks.length);
    const chunk = writer.next();
    if (chunk === undefined) return Buffer.concat(chunks);
    chunks.push(chunk);
  }
}

/** Returns the number of blocking reads that a command causes while a snapshot, which must stay whole, holds its key. */
function readsDuringSnapshot(node: TieredMachine, args: readonly (string | number)[]): number {
  const wanted = snapshotOf(node.machine).rdb;
  node.coolAll();
  expect(node.keyspace.cold!.count).toBe(1);
  node.tier.counts.readAtOnce = 0;
  const writer = new SnapshotWriter(node.machine, 1_700_000_000_000, { spill: new MemorySpill() });
  node.run(...args);
  const { readAtOnce } = node.tier.counts;
  expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
  expect(Buffer.concat([...writer.chunks()]).equals(wanted)).toBe(true);
  writer.frozen!.close();
  return readAtOnce;
}

describe('memory stays near its target', () => {
  test.each([
    ['short strings', 10_000, (i: number) => ['SET', `k${i}`, valueOf(i, 700)]],
    ['strings of several pieces', 100, (i: number) => ['SET', `k${i}`, valueOf(i, 100_000)]],
    ['documents', 5000, (i: number) => ['JSON.SET', `k${i}`, '$', JSON.stringify({ text: valueOf(i) })]],
    ['hashes with a long field', 5000, (i: number) => ['HSET', `k${i}`, 'name', i, 'data', valueOf(i)]],
    ['sets', 500, (i: number) => ['SADD', `k${i}`, ...range(200).map((j) => valueOf(j, 80))]],
    ['one stream', 5000, (i: number) => ['XADD', 's', '*', 'data', valueOf(i)]],
    ['short streams', 5000, (i: number) => ['XADD', `s${i % 500}`, '*', 'data', valueOf(i)]],
  ])('with %s, and after a snapshot is loaded', (_, count, write) => {
    const node = new TieredMachine(MEMORY_BYTES);
    let peakBytes = 0;
    for (const i of range(count)) {
      node.run(...write(i));
      peakBytes = Math.max(peakBytes, node.keyspace.residentBytes);
    }
    expect(node.keyspace.usedBytes).toBeGreaterThan(3 * MEMORY_BYTES);
    const { rdb, sidecar } = snapshotOf(node.machine);
    const restore = new SnapshotRestore(node.machine.definition, silentReport, () => 0, sidecar);
    for (let at = 0; at < rdb.length; at += 10_000) restore.feed(rdb.subarray(at, at + 10_000));
    const residents = [peakBytes, node.keyspace.residentBytes, restore.end().keyspace.residentBytes];
    expect(Math.max(...residents)).toBeLessThan(NEAR_BYTES + 200_000);
  });

  test('while one script reads and changes all values', () => {
    const node = crowded();
    const script = "for i = 0, 4999 do redis.call('GETRANGE', 'k' .. i, 0, 1); redis.call('APPEND', 'k' .. i, '') end";
    expect(node.run('EVAL', script, 0)).toBe('$-1\r\n');
    expect(node.keyspace.reservedBytes).toBeLessThan(3 * MEMORY_BYTES);
  });

  test('while SORT looks into all values', () => {
    const node = crowded();
    node.run('RPUSH', 'ids', ...range(5000));
    node.run('SORT', 'ids', 'BY', 'k*', 'ALPHA', 'LIMIT', 0, 1, 'STORE', 'sorted');
    expect(node.keyspace.residentBytes).toBeLessThan(1.3 * MEMORY_BYTES);
  });

  test('while a snapshot holds the values that clients read and give deadlines', () => {
    const node = crowded();
    const writer = new SnapshotWriter(node.machine, 1_700_000_000_000, { spill: new MemorySpill() });
    for (const i of range(5000)) node.run('GETEX', `k${i}`, 'EX', 100);
    expect(node.keyspace.residentBytes).toBeLessThan(NEAR_BYTES);
    writer.frozen!.close();
  });

  test('while a large stream is copied', () => {
    const node = new TieredMachine(MEMORY_BYTES);
    for (const i of range(5000)) node.run('XADD', 's', '*', 'data', valueOf(i));
    node.run('COPY', 's', 'other');
    expect(node.keyspace.residentBytes).toBeLessThan(2 * NEAR_BYTES);
    expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
  });

  test('while a sorted set is loaded behind the values', () => {
    const node = crowded();
    for (const i of range(100)) node.run('ZADD', 'z', ...range(200).flatMap((j) => [j, `member ${i} ${j}`]));
    const machine = restored(snapshotOf(node.machine), undefined, node.machine.definition);
    expect(machine.keyspace.residentBytes).toBeLessThan(NEAR_BYTES);
  });
});

test('lists, sorted sets, short values, large hashes and hashes with deadlines stay in memory', () => {
  const node = new TieredMachine(KiB);
  node.run('RPUSH', 'list', valueOf(1));
  node.run('ZADD', 'zset', ...range(20).flatMap((i) => [i, valueOf(i, 40)]));
  node.run('SET', 'short', valueOf(1, 100));
  node.run('HSET', 'large', ...range(600).flatMap((i) => [i, valueOf(i)]));
  node.run('HSET', 'dated', 'f', valueOf(1));
  node.run('HEXPIRE', 'dated', 1000, 'FIELDS', 1, 'f');
  node.run('SET', 'long', valueOf(1));
  node.coolAll();
  expect(['list', 'zset', 'short', 'large', 'dated', 'long'].filter((key) => node.isCold(key))).toEqual(['long']);
});

test('a script keeps its values hot, although other data fill the memory', () => {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(1000)) node.run('RPUSH', 'list', valueOf(i, 4000));
  node.run('EVAL', "for i = 1, 1500 do redis.call('HSET', 'h' .. i % 3, i, string.rep('v', 70)) end", 0);
  expect(node.tier.counts.cooled).toBeLessThan(30);
  node.run('SET', 'log', valueOf(0, MEMORY_BYTES / 4));
  node.run('EVAL', "for i = 1, 1000 do redis.call('APPEND', 'log', 'v') end", 0);
  expect(node.tier.counts.cooled).toBeLessThan(40);
});

test('going cold changes neither the memory that a key counts nor its version', () => {
  const node = new TieredMachine(MEMORY_BYTES);
  node.run('SET', 'inline', valueOf(1, 600), 'EX', 1000);
  node.run('SET', 'external', valueOf(1));
  node.run('HSET', 'table', 'f', valueOf(1));
  node.run('XADD', 'stream', '*', 'f', valueOf(1));
  const facts = (): number[] => [
    node.keyspace.usedBytes,
    ...['inline', 'external', 'table', 'stream'].flatMap((key) => [
      node.keyspace.memoryUsage(node.find(key)),
      node.keyspace.keyVersion(node.find(key)),
    ]),
  ];
  const before = facts();
  node.coolAll();
  expect(node.keyspace.cold!.count).toBe(4);
  expect(facts()).toEqual(before);
  node.keyspace.digestSlow();
  expect(facts()).toEqual(before);
});

test.each(
  [
    ['SET', 'k', 'other'],
    ['SET', 'k', valueOf(2), 'EX', 100],
    ['MSET', 'k', 'other'],
    ['DEL', 'k'],
    ['UNLINK', 'k'],
    ['EXPIRE', 'k', 100],
    ['PEXPIREAT', 'k', 1],
    ['MOVE', 'k', 1],
    ['FLUSHDB'],
  ].map((args) => [args.join(' ').slice(0, 20), args] as const),
)('%s reads nothing, also during a snapshot', (_, args) => {
  const makers = [
    ['SET', 'k', valueOf(1, 500)],
    ['SET', 'k', valueOf(1, 2 * MiB)],
    ['HSET', 'k', ...range(5).flatMap((i) => [i, valueOf(i, 60)])],
    ['HSET', 'k', 'f', valueOf(1)],
    ['SADD', 'k', ...range(300)],
    ['JSON.SET', 'k', '$', JSON.stringify(valueOf(1))],
    ['XADD', 'k', '*', 'data', valueOf(1)],
  ];
  for (const make of makers) {
    const node = new TieredMachine(MEMORY_BYTES);
    node.run(...make);
    expect(readsDuringSnapshot(node, args), String(make[0])).toBe(0);
    node.run('FLUSHALL');
    expect([node.keyspace.usedBytes, node.keyspace.cold!.count, node.disk.usedBytes]).toEqual([0, 0, 0]);
  }
});

test('values that clients use stay in memory under a snapshot and a stream of new values', () => {
  const node = crowded();
  const useAll = (): void => range(100).forEach((i) => node.run('GETEX', `k${i}`));
  useAll();
  useAll();
  snapshotOf(node.machine);
  const { readAtOnce } = node.tier.counts;
  for (const i of range(2000)) {
    node.run('SET', `new${i}`, valueOf(i, 4000));
    if (i % 20 === 0) useAll();
  }
  expect(node.tier.counts.readAtOnce).toBe(readAtOnce);
});

test.each([
  ['a long stream among strings', () => 's', true],
  ['short streams among strings', (i: number) => `s${i % 500}`, true],
  ['streams of which few fill a batch', (i: number) => `s${i % 180}`, false],
])('a snapshot fetches ahead %s, changed or not, and keeps memory near its target', (_, streamOf, hasStrings) => {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(5000)) {
    if (i >= 500) node.run('XADD', streamOf(i), '*', 'data', valueOf(i));
    if (hasStrings) node.run('SET', `k${i}`, valueOf(i));
  }
  const wanted = snapshotOf(node.machine).rdb;
  node.tier.counts.readAtOnce = 0;
  const writer = new SnapshotWriter(node.machine, 1_700_000_000_000, { spill: new MemorySpill(), chunkBytes: KiB });
  for (const i of range(50)) node.run('DEL', `s${i}`);
  let peakBytes = 0;
  const written = writtenFetchingAhead(node, writer, () => {
    peakBytes = Math.max(peakBytes, node.keyspace.residentBytes);
  });
  expect(written.equals(wanted)).toBe(true);
  // Of over 2,000 blocks, a few go cold after the writer has looked ahead at them.
  expect(node.tier.counts.readAtOnce).toBeLessThan(10);
  expect(peakBytes).toBeLessThan(1.3 * MEMORY_BYTES);
});

test.each([1, 2, 3])('a snapshot has streams as they were, while their blocks go cold and hot (seed %i)', (seed) => {
  const [node, random] = [new TieredMachine(MEMORY_BYTES / 4), new Prng(seed, 1)];
  const streams = 4 * seed;
  for (const i of range(2000)) node.run('XADD', `s${i % streams}`, i + 1, 'data', valueOf(i, 1300));
  const wanted = snapshotOf(node.machine).rdb;
  const writer = new SnapshotWriter(node.machine, 1_700_000_000_000, { spill: new MemorySpill(), chunkBytes: 8 * KiB });
  const written = writtenFetchingAhead(node, writer, (chunks) => {
    // The last streams change late, or never, so they get blocks that pinned ones have freed.
    const key = `s${random.below(Math.min(streams, 1 + (chunks >>> 6)))}`;
    node.run('XDEL', key, ...range(10).map(() => 1 + random.below(2000)));
    node.run('XADD', key, 'MINID', chunks, '*', 'data', valueOf(0));
  });
  expect(written.equals(wanted)).toBe(true);
});

test('a fetch that cannot begin ends the node, instead of leaving its readers waiting', () => {
  const node = crowded();
  const freed = node.keyspace.missingStub(node.find('k0'));
  node.run('DEL', 'k0');
  expect(() => node.keyspace.cold!.fetch([freed], () => undefined)).toThrow('a fetch could not begin');
});

test.each([
  ['JSON.SET', 'k', '$', '"short"'],
  ['JSON.SET', 'k', '.', JSON.stringify(valueOf(2, 9000)), 'XX'],
  ['JSON.MSET', 'k', '$', JSON.stringify(valueOf(2))],
  ['JSON.DEL', 'k'],
])('%s of a whole document reads nothing, also during a snapshot (%#)', (...args) => {
  for (const length of [500, 5000]) {
    const node = new TieredMachine(MEMORY_BYTES);
    node.run('JSON.SET', 'k', '$', JSON.stringify(valueOf(1, length)));
    expect(readsDuringSnapshot(node, args)).toBe(0);
    node.run('DEL', 'k');
    expect([node.keyspace.usedBytes, node.keyspace.cold!.count]).toEqual([0, 0]);
  }
});

test('a client that reads every value once displaces no hot one', () => {
  const node = crowded();
  const useHot = (): void => range(100).forEach((i) => node.run('GETEX', `k${i}`));
  useHot();
  useHot();
  for (const i of range(4000)) node.run('GETEX', `k${i + 100}`);
  const { readAtOnce } = node.tier.counts;
  useHot();
  expect(node.tier.counts.readAtOnce).toBe(readAtOnce);
});

test('no command pays for a lower target', () => {
  const node = new TieredMachine(100 * MiB);
  for (const i of range(5000)) node.run('SET', `k${i}`, valueOf(i, 4000));
  node.tier.memoryBytes = MEMORY_BYTES;
  for (const i of range(10)) node.run('SET', 'short', i);
  expect(node.tier.counts.cooled).toBe(0);
  expect(node.keyspace.coolStep(Number.MAX_SAFE_INTEGER)).toBe(false);
});

test.each([
  ['MAXLEN', 100],
  ['MINID', 4900],
])('XTRIM %s reads no block that it drops', (...threshold) => {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(5000)) node.run('XADD', 's', i + 1, 'data', valueOf(i, 500));
  node.coolAll();
  node.run('XTRIM', 's', ...threshold);
  expect(node.tier.counts.readAtOnce).toBeLessThanOrEqual(2);
  expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
});

test('XDEL asks once for each cold block, however many of its entries it names', () => {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(1000)) node.run('XADD', 's', i + 1, 'data', valueOf(i, 100));
  node.coolAll();
  const [args, bytes] = [new Args(), resp(['XDEL', 's', 1, 500, 2, 500, 3])];
  parseMultibulk(args, bytes, 0, bytes.length, KiB, KiB);
  const stubs: Stub[] = [];
  pushColdBlocks(streamsOf(node.keyspace), node.find('s'), { name: 'xdel', args, position: 1 }, stubs);
  expect([stubs.length, new Set(stubs).size]).toEqual([2, 2]);
});

test('no value is written twice, however often reads make it hot', () => {
  const node = crowded();
  for (const i of range(10_000)) for (const _ of range(2)) node.run('GETEX', `k${i % 5000}`);
  expect(node.tier.counts.cooled).toBeLessThanOrEqual(5000);
});

test('a fetch that arrives after its key was overwritten, or flushed, changes nothing', () => {
  for (const args of [['SET', 'k0', 'new'], ['FLUSHALL']]) {
    const node = crowded();
    let arrivals = 0;
    expect(node.keyspace.cold!.fetch([node.keyspace.missingStub(node.find('k0'))], () => arrivals++)).toBe(true);
    node.apply(args);
    for (const i of range(1000)) node.apply(['SET', `k${i + 1}`, valueOf(-i, 4000)]);
    node.disk.settle();
    expect([arrivals, node.run('GETEX', 'k0')]).toEqual([1, args[0] === 'SET' ? '$3\r\nnew\r\n' : '$-1\r\n']);
    expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
  }
});

test('a fetched value that is larger than the room for copies stays until newer ones fill that room', () => {
  const node = new TieredMachine(MEMORY_BYTES);
  node.run('SET', 'large', valueOf(0, MEMORY_BYTES / 4));
  for (const i of range(5000)) node.run('SET', `k${i}`, valueOf(i, 4000));
  const { keyspace } = node;
  const stub = keyspace.missingStub(node.find('large'));
  let turns = 0;
  expect(keyspace.cold!.fetch([stub], () => undefined)).toBe(true);
  expect(keyspace.cold!.awaitsRoom(() => turns++)).toBe(true);
  node.disk.settle();
  expect([turns, keyspace.cold!.awaitsRoom(() => turns++)]).toEqual([1, false]);
  keyspace.cold!.shed(false);
  expect(keyspace.cold!.hasCopy(stub)).toBe(true);
  node.run('EVAL', "for i = 0, 199 do redis.call('GET', 'k' .. i) end", 0);
  expect(keyspace.cold!.hasCopy(stub)).toBe(false);
});

test('a fetched value waits for its reader through any number of laps, but not for ever', () => {
  const node = crowded();
  const cold = node.keyspace.cold!;
  const [old, young] = ['k0', 'k1'].map((key) => node.keyspace.missingStub(node.find(key))) as [number, number];
  const fetch = (stub: number): void => {
    cold.fetch([stub], () => undefined);
    node.disk.settle();
    for (const i of range(1500)) node.run('SET', `new${stub}:${i}`, valueOf(i, 4000));
    cold.shedOld();
  };
  fetch(old);
  expect(cold.hasCopy(old)).toBe(true);
  fetch(young);
  expect([cold.hasCopy(old), cold.hasCopy(young)]).toEqual([false, true]);
  cold.shedOld();
  expect(cold.copyBytes).toBe(0);
});

test('a full disk leaves values in memory, and cooling goes on when it has room', () => {
  const node = new TieredMachine(MEMORY_BYTES);
  node.disk.bytesMax = MEMORY_BYTES;
  for (const i of range(2000)) node.run('SET', `k${i}`, valueOf(i, 4000));
  expect([node.keyspace.cold!.extents.isFull, node.keyspace.residentBytes > 2 * MEMORY_BYTES]).toEqual([true, true]);
  node.disk.bytesMax = Infinity;
  node.keyspace.cold!.extents.tend();
  expect(node.keyspace.coolStep(10_000)).toBe(false);
  expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
});

test('defragmentation moves cold keys and the blocks of cold streams', () => {
  const node = new TieredMachine(400 * MiB);
  for (const i of range(300)) {
    for (const j of range(30)) node.run('SET', `gone ${i} ${j}`, valueOf(j, 30_000));
    node.run('XADD', 's', '*', 'f', valueOf(i, 3000));
    node.run('HSET', `h${i}`, 'f', valueOf(i));
    node.run('SET', `k${i}`, valueOf(i));
  }
  for (const i of range(300)) node.run('DEL', ...range(30).map((j) => `gone ${i} ${j}`));
  node.coolAll();
  for (const i of range(300)) node.run('GETEX', `k${i}`);
  const { reservedBytes } = node.keyspace;
  while (node.keyspace.defragStep(MiB));
  expect(node.keyspace.reservedBytes).toBeLessThanOrEqual(reservedBytes);
  expect(node.keyspace.digestSlow()).toEqual(node.keyspace.digest());
});

test("a snapshot's check needs no memory for a stream's blocks", () => {
  const node = new TieredMachine(MEMORY_BYTES);
  for (const i of range(5000)) node.run('XADD', 's', '*', 'data', valueOf(i));
  const { rdb, sidecar } = snapshotOf(node.machine);
  const options = { isSummedElsewhere: false, batchBytes: MiB };
  const restore = new SnapshotRestore(DEFINITION, silentReport, () => 0, sidecar, options);
  let peakBytes = 0;
  for (let at = 0; at < rdb.length; at += 10_000) {
    restore.feed(rdb.subarray(at, at + 10_000));
    peakBytes = Math.max(peakBytes, restore.usedBytes);
  }
  const digestOf = (machine: Machine): string => digestText(machine.digest());
  expect([digestOf(restore.end()), peakBytes < 100 * KiB]).toEqual([digestOf(node.machine), true]);
});
