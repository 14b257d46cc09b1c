// The room under the memory limit: holes start defragmentation, and lower the ceiling until they are closed.
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import type { Profile } from '../../src/server/member-profiles.ts';
import { Tier } from '../../src/store/tier/tier.ts';
import { Asker } from '../features/search/asker.ts';
import { pair } from '../features/standby/regions.ts';
import { MemoryDisk } from '../store/tier/memory-disk.ts';
import { ManualNode } from './manual-node.ts';

/** Limit with a ceiling of 32 MiB, under which data and holes may take 40 MiB. */
const LIMIT = ['--memory-limit', '276mb'];
const [CEILING_BYTES, ROOM_BYTES] = [32 * MiB, 40 * MiB];
const BATCH = 16;
/** Most that one batch of writes can take beyond the room. */
const OVERRUN_BYTES = MiB;
const LOWERED =
  /^OOM .* ceiling of node n\d \(\d+ MiB, lowered by fragmentation or connections\): try again once it has defragmented/;
const SET = `local v = string.rep('v', ARGV[3]) for i = ARGV[2], ARGV[2] + ${BATCH - 1} do redis.call('SET', ARGV[1] .. i, v) end`;
const THIN = `for i = 0, ARGV[2] do if i % 5 < 3 then redis.call('DEL', ARGV[1] .. i) end end`;

afterEach(() => {
  ManualNode.serverOptions = {};
  ManualNode.tier = undefined;
  ManualNode.hasShortSegments = false;
});

const infoOf = ({ server }: ManualNode, name: string): number =>
  Number(new RegExp(`^${name}:(.*)\r$`, 'm').exec(server.info(undefined, ['memory', 'search']))![1]);
const takenBytes = (node: ManualNode): number => infoOf(node, 'allocator_resident');

/** Writes values of this size until they are refused or have `totalBytes`. Returns the last key's number. */
function fill(asker: Asker, prefix: string, bytes: number, totalBytes = 2 * ROOM_BYTES, between?: () => void): number {
  let count = 0;
  for (; count * bytes < totalBytes && asker.ask('EVAL', SET, 0, prefix, count, bytes) === null; count += BATCH)
    between?.();
  return count;
}

/** Returns a full node that has lost three keys in five. */
function thinned(...directives: string[]): Asker {
  const asker = new Asker(ManualNode.leader(...LIMIT, ...directives));
  asker.ask('EVAL', THIN, 0, 'a', fill(asker, 'a', 7 * KiB, CEILING_BYTES));
  return asker;
}

/** Keeps defragmentation away as a snapshot does, until the result is called. */
function freeze(node: ManualNode): () => void {
  const frozen = node.machine.keyspace.database(0).freeze(() => undefined);
  return () => frozen.release();
}

const errorOf = (asker: Asker): string => (asker.ask('SET', 'k', 'v') as { error?: string }).error ?? '';

function deliver(node: ManualNode, profile: Profile): void {
  const question = JSON.stringify({ cluster: 'c', from: profile.id, profiles: [profile] });
  node.server.fromEngine(profile.id, Buffer.from(JSON.stringify(['ask', 1, 'profiles', question])));
}

test('a node that has no data yet runs its regular jobs under a memory limit', () => {
  const node = new ManualNode(...LIMIT);
  node.clock.pass(2000);
  expect(node.machine.bootstrapped).toBe(false);
  expect(node.server.ceiling.ownRoomBytes).toBeGreaterThan(CEILING_BYTES);
});

test('defragmentation starts by the room, so values of another size reach the ceiling without a refusal', () => {
  const asker = thinned();
  const { node } = asker;
  const digest = { ...node.machine.keyspace.digest() };
  node.clock.pass(2000);
  expect({ ...node.machine.keyspace.digest() }).toEqual(digest);
  fill(asker, 'b', 11 * KiB);
  expect(infoOf(node, 'used_memory')).toBeGreaterThan(CEILING_BYTES);
  expect(infoOf(node, 'memory_ceiling')).toBe(CEILING_BYTES);
  expect(takenBytes(node)).toBeLessThan(ROOM_BYTES);
});

describe.each([
  ['without maxmemory', []],
  ['as a cache', ['--maxmemory', '32mb', '--maxmemory-policy', 'allkeys-random']],
])('a node %s', (_kind, directives) => {
  test('refuses writes while a snapshot keeps its holes open, and takes them again afterwards', () => {
    const asker = thinned(...directives);
    const { node } = asker;
    const warn = vi.spyOn(node.server.log, 'warn');
    onTestFinished(() => warn.mockRestore());
    const thaw = freeze(node);
    const evictedKeys = node.machine.keyspace.evictedKeys;
    fill(asker, 'b', 11 * KiB);
    node.clock.pass(3000);
    expect(takenBytes(node)).toBeLessThan(ROOM_BYTES + OVERRUN_BYTES);
    expect(errorOf(asker)).toMatch(LOWERED);
    expect(node.machine.keyspace.evictedKeys).toBe(evictedKeys);
    expect(warn.mock.calls.map(([, message]) => message)).toEqual([
      expect.stringMatching(/^fragmentation or connections have lowered/),
    ]);
    expect(asker.ask('DEL', 'b0')).toBe(1);
    thaw();
    node.clock.pass(2000);
    expect(infoOf(node, 'memory_ceiling')).toBe(CEILING_BYTES);
    fill(asker, 'c', 11 * KiB, CEILING_BYTES / 2);
    expect(infoOf(node, 'used_memory')).toBeGreaterThan(0.95 * CEILING_BYTES);
    expect(takenBytes(node)).toBeLessThan(ROOM_BYTES + OVERRUN_BYTES);
  });
});

test('an evacuation under a small limit takes little more than the room', () => {
  ManualNode.hasShortSegments = true;
  const asker = new Asker(ManualNode.leader('--memory-limit', '420mb'));
  const { clock, machine, server } = asker.node;
  const roomBytes = server.ceiling.ownBytes + server.ceiling.room.marginBytes;
  const count = fill(asker, 'a', 39 * KiB, roomBytes);
  asker.ask('EVAL', `for i = 0, ${count}, 6 do redis.call('DEL', 'a' .. i) end`, 0);
  let peakBytes = 0;
  const step = machine.keyspace.defragStep.bind(machine.keyspace);
  vi.spyOn(machine.keyspace, 'defragStep').mockImplementation((...args) => {
    peakBytes = Math.max(peakBytes, machine.keyspace.reservedBytes);
    return step(...args);
  });
  for (let round = 0; round < 10; round++) {
    fill(asker, `b${round}-`, 59 * KiB, roomBytes);
    clock.pass(1000);
  }
  expect(infoOf(asker.node, 'used_memory')).toBeGreaterThan(0.95 * server.ceiling.ownBytes);
  expect(peakBytes).toBeLessThan(roomBytes + 20 * MiB);
});

test('the records of consumer groups, which never move, do not keep the ceiling lowered', () => {
  const asker = new Asker(ManualNode.leader(...LIMIT));
  let groups = 0;
  const addGroup = (): unknown =>
    asker.ask('XGROUP', 'CREATE', `s${groups}`, 'g'.repeat(1 + 8 * groups++), '$', 'MKSTREAM');
  const count = fill(asker, 'a', 7 * KiB, CEILING_BYTES - MiB, () => void (groups < 20 && addGroup()));
  asker.ask('EVAL', THIN, 0, 'a', count);
  for (let round = 0; round < 8; round++) {
    fill(asker, `b${round}-`, 200 * KiB);
    asker.node.clock.pass(3000);
  }
  expect(infoOf(asker.node, 'used_memory')).toBeGreaterThan(0.9 * CEILING_BYTES);
  expect(takenBytes(asker.node)).toBeLessThan(ROOM_BYTES + 4 * MiB);
  for (let i = 0; i < groups; i++) expect(asker.ask('XGROUP', 'DESTROY', `s${i}`, 'g'.repeat(1 + 8 * i))).toBe(1);
});

test('holes that cannot be closed are tried again only after a pause', () => {
  const asker = thinned();
  const { clock, machine } = asker.node;
  fill(asker, 'b', 11 * KiB);
  vi.spyOn(machine.keyspace.database(0), 'evacuate').mockReturnValue(0);
  const steps = vi.spyOn(machine.keyspace, 'defragStep');
  clock.pass(12_000);
  const cycles = steps.mock.results.filter(({ value }) => value === false).length;
  expect(cycles).toBeGreaterThan(1);
  expect(cycles).toBeLessThan(5);
  expect(errorOf(asker)).toMatch(LOWERED);
});

test('cycles that only undo each other are tried again only after a pause', () => {
  const asker = thinned();
  const { clock, machine } = asker.node;
  fill(asker, 'b', 11 * KiB);
  const steps = vi.spyOn(machine.keyspace, 'defragStep').mockImplementation(() => {
    expect(steps.mock.calls.length).toBeLessThan(10);
    return false;
  });
  vi.spyOn(machine.keyspace, 'sparseBytes', 'get').mockImplementation(() => (steps.mock.calls.length % 2) * 2 * MiB);
  clock.pass(12_000);
  expect(steps.mock.calls.length).toBeGreaterThan(2);
});

test('the memory of a keyspace that was emptied key by key goes back', () => {
  const asker = new Asker(ManualNode.leader(...LIMIT));
  const count = fill(asker, 'a', 7 * KiB);
  asker.ask('EVAL', `for i = 0, ${count} do redis.call('DEL', 'a' .. i) end`, 0);
  asker.node.clock.pass(2000);
  expect(takenBytes(asker.node)).toBeLessThan(2 * MiB);
});

test('a node with a tier states its lowered ceiling for all data, hot and cold', () => {
  const disk = new MemoryDisk(1024 * KiB);
  ManualNode.tier = new Tier(disk, 24 * MiB);
  const asker = new Asker(ManualNode.leader(...LIMIT, '--tier-dir', 'tier', '--tier-memory', '24mb'));
  const { node } = asker;
  node.clock.pass(200);
  const usualBytes = infoOf(node, 'memory_ceiling');
  fill(asker, 'a', 7 * KiB, 48 * MiB, () => disk.settle());
  expect(infoOf(node, 'used_memory')).toBeGreaterThan(48 * MiB);
  node.server.ceiling.room.derivedHoleBytes = 20 * MiB;
  node.clock.pass(200);
  expect(errorOf(asker)).toMatch(LOWERED);
  expect(infoOf(node, 'memory_ceiling')).toBeGreaterThan(ROOM_BYTES);
  node.server.ceiling.room.derivedHoleBytes = 0;
  node.clock.pass(200);
  expect([errorOf(asker), infoOf(node, 'memory_ceiling')]).toEqual(['', usualBytes]);
});

describe("another member's lowered ceiling", () => {
  const lowered = { id: 2, sinceMs: 1, ceilingBytes: MiB, usualCeilingBytes: 64 * MiB };

  test('is sent in the profile, and changes in few steps', () => {
    const asker = thinned();
    const { node } = asker;
    freeze(node);
    fill(asker, 'b', 11 * KiB, undefined, () => node.clock.pass(10));
    const sent = node.outbox.flatMap((message) =>
      message.type === 'to-engine'
        ? (/ceilingBytes\W+\d+\W+usualCeilingBytes\W+\d+/.exec(Buffer.from(message.payload).toString()) ?? [])
        : [],
    );
    expect(new Set(sent).size).toBeLessThan(4);
    expect(sent.at(-1)!.match(/\d+/g)!.map(Number)).toEqual([infoOf(node, 'memory_ceiling'), CEILING_BYTES]);
  });

  test('holds also for a cache, but not while that member is down', () => {
    const asker = new Asker(ManualNode.leader('--maxmemory', '32mb', '--maxmemory-policy', 'allkeys-lru'));
    fill(asker, 'a', 7 * KiB, 2 * MiB);
    deliver(asker.node, lowered);
    expect(errorOf(asker)).toMatch(LOWERED);
    expect(infoOf(asker.node, 'memory_ceiling_lowest_usual')).toBe(64 * MiB);
    asker.node.othersRun(0);
    expect([errorOf(asker), infoOf(asker.node, 'memory_ceiling_lowest')]).toEqual(['', 64 * MiB]);
  });

  test("delays a standby's changes, but refuses no full copy", async () => {
    const { regions, a, b } = await pair();
    a.ask(['SET', 'large', 'v'.repeat(2 * MiB)]);
    await regions.caughtUp(b, a);
    const { ceiling, profiles } = b.node.server;
    const of = vi.spyOn(profiles, 'of').mockReturnValue(lowered);
    ceiling.findLowest();
    a.ask('SET later 1');
    await regions.until('the reason', () => b.node.server.info(undefined, ['following']).includes('has defragmented'));
    expect(ceiling.copyError(60 * MiB)).toBeUndefined();
    of.mockRestore();
    ceiling.findLowest();
    await regions.caughtUp(b, a);
    expect(b.digest).toBe(a.digest);
  });
});

describe('indexes', () => {
  const DIMENSIONS = 8192;
  const create = (name: string): string =>
    `FT.CREATE ${name} PREFIX 1 d: SCHEMA v VECTOR FLAT 6 TYPE INT8 DIM ${DIMENSIONS} DISTANCE_METRIC L2`;

  function addVectors(asker: Asker, count: number): void {
    asker.ask(
      'EVAL',
      `for i = 1, ${count} do redis.call('HSET', 'd:' .. i, 'v', ARGV[1]) end`,
      0,
      'a'.repeat(DIMENSIONS),
    );
    asker.ask('FT.INFO i');
  }

  test('the holes that a dropped index leaves in a shared store count', () => {
    const asker = new Asker(ManualNode.leader(...LIMIT));
    for (let i = 0; i < 16; i++) asker.ask(`FT.CREATE other${i} PREFIX 1 e: SCHEMA t TAG`);
    asker.ask(create('i'));
    addVectors(asker, 1500);
    asker.ask('FT.DROPINDEX i');
    asker.node.clock.pass(200);
    expect(infoOf(asker.node, 'search_used_memory')).toBeLessThan(MiB);
    fill(asker, 'a', 7 * KiB);
    expect(errorOf(asker)).toMatch(LOWERED);
    expect(takenBytes(asker.node)).toBeLessThan(ROOM_BYTES + OVERRUN_BYTES);
    asker.node.clock.pass(11_000);
    expect(errorOf(asker)).toBe('');
  });

  test('an index whose unused rows keep the data at the usual ceiling is named, and filled anew', () => {
    const asker = new Asker(ManualNode.leader(...LIMIT));
    asker.ask(create('i'));
    addVectors(asker, 1000);
    asker.ask('EVAL', "for i = 2, 1000 do redis.call('DEL', 'd:' .. i) end", 0);
    asker.node.clock.pass(2000);
    fill(asker, 'a', 7 * KiB);
    expect(errorOf(asker)).toMatch(/\(32 MiB\): try again .* counts \d+ MiB of unused rows in search indexes$/);
    asker.node.clock.pass(11_000);
    expect([errorOf(asker), asker.keys('i', '*')]).toEqual(['', ['d:1']]);
  });

  test('many small indexes leave a cache all the room up to its maxmemory', () => {
    const asker = new Asker(ManualNode.leader(...LIMIT, '--maxmemory', '32mb', '--maxmemory-policy', 'volatile-lru'));
    for (let i = 0; i < 16; i++) asker.ask(`FT.CREATE i${i} PREFIX 1 d: SCHEMA t TEXT g TAG n NUMERIC`);
    const text = "string.rep('word ' .. i, i)";
    asker.ask('EVAL', `for i = 1, 60 do redis.call('HSET', 'd:' .. i, 't', ${text}, 'g', i % 9, 'n', i) end`, 0);
    asker.node.clock.pass(2000);
    fill(asker, 'a', 7 * KiB);
    asker.node.clock.pass(2000);
    expect(infoOf(asker.node, 'memory_ceiling')).toBe(CEILING_BYTES);
    expect(errorOf(asker)).toMatch(/^OOM .*'maxmemory'/);
  });

  test('an index that shrank in a cache neither passes the limit nor refuses writes for good', () => {
    const asker = new Asker(ManualNode.leader(...LIMIT, '--maxmemory', '32mb', '--maxmemory-policy', 'volatile-lru'));
    const { node } = asker;
    asker.ask(create('i'));
    addVectors(asker, 1500);
    asker.ask('EVAL', "for i = 2, 1500 do redis.call('DEL', 'd:' .. i) end", 0);
    node.clock.pass(2000);
    fill(asker, 'a', 7 * KiB, undefined, () => node.clock.pass(20));
    expect(errorOf(asker)).toMatch(LOWERED);
    expect(takenBytes(node)).toBeLessThan(ROOM_BYTES + OVERRUN_BYTES);
    node.clock.pass(11_000);
    expect([errorOf(asker), asker.keys('i', '*')]).toEqual(['', ['d:1']]);
  });

  test('such an index does not refuse scripts that begin with a deletion for good either', () => {
    const asker = new Asker(ManualNode.leader(...LIMIT, '--maxmemory', '32mb', '--maxmemory-policy', 'volatile-lru'));
    asker.ask(create('i'));
    addVectors(asker, 1500);
    asker.ask('EVAL', "for i = 2, 1500 do redis.call('DEL', 'd:' .. i) end", 0);
    asker.node.clock.pass(2000);
    const write = (count: number): unknown =>
      asker.ask('EVAL', `redis.call('DEL', 'none') ${SET}`, 0, 'a', count, 7 * KiB);
    let count = 0;
    for (; write(count) === null; count += BATCH) asker.node.clock.pass(20);
    expect(errorOf(asker)).toMatch(LOWERED);
    expect(takenBytes(asker.node)).toBeLessThan(ROOM_BYTES + 3 * MiB);
    asker.node.clock.pass(11_000);
    expect(write(count)).toBeNull();
  });
});
