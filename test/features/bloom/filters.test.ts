// Bloom filters where Redis is no guide: limits, memory, digests, older logs, and the commands of all types.
import { describe, expect, onTestFinished, test } from 'vitest';
import { Crc64 } from '../../../src/base/crc64.ts';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { headerOf, shapeOf } from '../../../src/features/bloom/machine/header.ts';
import { MODULE_ID } from '../../../src/features/bloom/machine/rdb.ts';
import { HALVINGS_MAX, type Shape, type SubFilter } from '../../../src/features/bloom/machine/shape.ts';
import { oldAt } from '../../../src/old/old.ts';
import { FOOTER_BYTES } from '../../../src/store/rdb/payload-footer.ts';
import { Harness } from '../../commands/harness.ts';
import { type Connection, OneNode } from '../../commands/one-node.ts';
import { parseReply, type ReplyValue } from '../../commands/recorded-reply.ts';
import { load, write } from '../../snapshots/files.ts';
import { numbered } from './recorded.ts';

const TOO_LARGE = { error: 'ERR Bloom filter exceeds maximum allowed size (proto-max-bulk-len)' };
const BAD_HEADER = { error: 'ERR received bad data' };
const BAD_PAYLOAD = { error: 'ERR Bad data format' };

const bytesOf = (reply: ReplyValue | undefined): Buffer => Buffer.from(reply as string, 'latin1');
const valueOf = (node: Harness, key: string): Buffer => bytesOf(node.run('DUMP', key)).subarray(0, -FOOTER_BYTES);
const chunkOf = (node: Harness, key: string, cursor: number): [number, string] =>
  node.run('BF.SCANDUMP', key, cursor) as [number, string];

function withFooter(value: Uint8Array): Buffer {
  const payload = Buffer.concat([value, Buffer.of(10, 0), Buffer.alloc(8)]);
  const crc = new Crc64();
  crc.update(payload, 0, payload.length - 8);
  crc.write(payload, payload.length - 8);
  return payload;
}

/** Returns a node whose key `k` is a filter with several sub-filters. */
function withFilter(): Harness {
  const node = new Harness();
  node.run('BF.INSERT', 'k', 'CAPACITY', 4, 'ITEMS', ...numbered(20));
  return node;
}

function expectSound({ keyspace }: Harness): void {
  expect({ ...keyspace.digest() }).toEqual({ ...keyspace.digestSlow() });
  expect({ ...load(write(keyspace), {}, 100_000).keyspace.digest() }).toEqual({ ...keyspace.digest() });
}

describe('limits', () => {
  test('a filter larger than proto-max-bulk-len is not created', () => {
    const node = new Harness();
    expect(node.run('BF.RESERVE', 'k', '0.01', 2 ** 30)).toEqual(TOO_LARGE);
    expect(node.run('BF.INSERT', 'k', 'ERROR', '1e-300', 'CAPACITY', 1e7, 'ITEMS', 'x')).toEqual(TOO_LARGE);
    expect([node.run('DBSIZE'), node.keyspace.usedBytes, node.dirtyTotal]).toEqual([0, 0, 0]);
  });

  test('a filter stops growing there, keeps its items, and goes on under a higher limit', () => {
    const node = new Harness();
    node.settings['proto-max-bulk-len'] = MiB;
    node.run('BF.INSERT', 'k', 'CAPACITY', 30, 'ERROR', '1e-9', 'EXPANSION', 32_768, 'ITEMS', ...numbered(29));
    expect(node.run('BF.MADD', 'k', 'last', 'beyond', 'item:3', 'beyond')).toEqual([1, TOO_LARGE, 0, TOO_LARGE]);
    node.settings['proto-max-bulk-len'] = 10 * MiB;
    expect(node.run('BF.MADD', 'k', 'last', 'beyond')).toEqual([0, 1]);
    node.settings['proto-max-bulk-len'] = MiB;
    expectSound(node);
  });

  test('an import gets no error for items that its source has refused too, but for those beyond the limit', () => {
    const node = new Harness();
    node.context.isImported = true;
    node.settings['proto-max-bulk-len'] = MiB;
    expect(node.run('BF.INSERT', 'fixed', 'CAPACITY', 1, 'NONSCALING', 'ITEMS', 'a', 'b', 'c')).toEqual([1, 0]);
    const replies = node.run('BF.INSERT', 'k', 'CAPACITY', 40, 'EXPANSION', 32_768, 'ITEMS', ...numbered(50));
    expect(replies).toContainEqual(TOO_LARGE);
  });

  test('the longest chains end where they can still be loaded', () => {
    const node = withFilter();
    const shape = shapeOf(bytesOf(chunkOf(node, 'k', 0)[1]))!;
    const subFilters = Array<SubFilter>(HALVINGS_MAX).fill(shape.subFilters[0]!);
    expect(node.run('BF.LOADCHUNK', 'crafted', 1, headerOf({ ...shape, subFilters }))).toBe('OK');
    node.run('BF.INSERT', 'tiny', 'ERROR', '1e-320', 'CAPACITY', 1, 'EXPANSION', 1, 'ITEMS', ...numbered(20));
    for (const key of ['crafted', 'tiny'])
      expect(node.run('BF.ADD', key, 'one more')).toEqual({ error: 'ERR problem inserting into filter' });
    expectSound(node);
  });

  test('crafted headers are refused', () => {
    const node = withFilter();
    const shape = shapeOf(bytesOf(chunkOf(node, 'k', 0)[1]))!;
    const first = shape.subFilters[0]!;
    const loaded = (fields: Partial<Shape>): ReplyValue =>
      node.run('BF.LOADCHUNK', 'new', 1, headerOf({ ...shape, ...fields }));
    const one = (fields: Partial<SubFilter>): ReplyValue => loaded({ subFilters: [{ ...first, ...fields }] });
    expect(one({ bytes: 2 ** 45 })).toEqual(TOO_LARGE);
    expect(loaded({ subFilters: Array<SubFilter>(9).fill({ ...first, bytes: 60 * MiB }) })).toEqual(TOO_LARGE);
    for (const refused of [
      one({ bitsPerItem: 1e9, hashes: 693_147_181 }),
      one({ bitsPerItem: 0, hashes: 0 }),
      one({ bitsPerItem: NaN }),
      one({ errorRate: NaN }),
      one({ bitsLog2: 7 }),
      one({ capacity: 2 ** 50 }),
      one({ items: 2 ** 50 }),
      loaded({ options: 1 }),
      loaded({ subFilters: [] }),
      loaded({ subFilters: Array<SubFilter>(HALVINGS_MAX + 1).fill(first) }),
    ])
      expect(refused).toEqual(BAD_HEADER);
    expect(node.run('EXISTS', 'new')).toBe(0);
  });

  test('a payload with a bit changed in any byte, or cut off, is refused or makes a filter that works', () => {
    const node = new Harness();
    node.run('BF.INSERT', 'k', 'CAPACITY', 2, 'ITEMS', 'x');
    const value = valueOf(node, 'k');
    node.run('DEL', 'k');
    node.settings['proto-max-bulk-len'] = MiB;
    let restored = 0;
    for (let at = 1 + MODULE_ID.length; at < value.length; at++) {
      if (at % 8 === 0) expect(node.run('RESTORE', 'cut', 0, withFooter(value.subarray(0, at)))).toEqual(BAD_PAYLOAD);
      const changed = Buffer.from(value).fill(value[at]! ^ (1 << (at % 8)), at, at + 1);
      const reply = node.run('RESTORE', at, 0, withFooter(changed));
      if (reply !== 'OK') expect(reply).toEqual(BAD_PAYLOAD);
      else expect((node.run('BF.MADD', at, ...numbered(40)) as ReplyValue[]).length).toBeGreaterThan(0);
      if (reply === 'OK') restored++;
    }
    expect(restored).toBeGreaterThan(10);
    expectSound(node);
  });

  test.each([
    ['creates', `for i = 1, 80 do redis.call('BF.RESERVE', 'big', '0.01', 1e6) redis.call('DEL', 'big') end`],
    ['probes', `for i = 1, 300 do redis.call('BF.EXISTS', 'exact', 'x') end`],
    ['copies', `for i = 1, 400 do redis.call('COPY', 'large', 'copy', 'REPLACE') end`],
  ])('a script pays for the bits that it %s', (_, script) => {
    const node = new Harness();
    node.settings['script-steps-max'] = 1_000_000;
    node.run('BF.INSERT', 'exact', 'ERROR', '1e-300', 'ITEMS', 'x');
    node.run('BF.RESERVE', 'large', '0.01', 1e6);
    expect(node.run('EVAL', `for i = 1, 300 do redis.call('BF.ADD', 'usual', i) end`, 0)).toBe(null);
    expect(node.wire('EVAL', script, 0)).toContain('budget of steps');
  });
});

describe('a filter as a value', () => {
  test('sub-filters in buffers of their own survive chunks, copies and snapshots, and are freed', () => {
    const node = new Harness();
    const items = numbered(500);
    node.run('BF.INSERT', 'k', 'CAPACITY', 350, 'EXPANSION', 32_768, 'ITEMS', ...items);
    const [size] = node.run('BF.INFO', 'k', 'SIZE') as [number];
    expect(size).toBeGreaterThan(16 * MiB);
    expect(node.run('MEMORY', 'USAGE', 'k')).toBeGreaterThanOrEqual(size);
    const other = new Harness();
    for (let [cursor, chunk] = chunkOf(node, 'k', 0); cursor !== 0; [cursor, chunk] = chunkOf(node, 'k', cursor))
      expect(other.run('BF.LOADCHUNK', 'k', cursor, chunk)).toBe('OK');
    expect({ ...other.keyspace.digest() }).toEqual({ ...node.keyspace.digest() });
    expectSound(node);
    node.run('COPY', 'k', 'copy');
    node.run('DEL', 'k');
    expect(node.run('BF.MEXISTS', 'copy', ...items)).toEqual(items.map(() => 1));
    node.run('DEL', 'copy');
    expect(node.keyspace.usedBytes).toBeLessThan(MiB);
  });

  test('many sub-filters are written over several chunks, and freed bit by bit', () => {
    const node = withFilter();
    const shape = shapeOf(bytesOf(chunkOf(node, 'k', 0)[1]))!;
    const before = node.keyspace.usedBytes;
    const subFilters = Array<SubFilter>(200).fill({ ...shape.subFilters[0]!, bytes: 5001 });
    node.run('BF.LOADCHUNK', 'long', 1, headerOf({ ...shape, subFilters }));
    for (let i = 1; i <= subFilters.length; i++) node.run('BF.LOADCHUNK', 'long', 1 + i * 5001, `end of ${i}`);
    expectSound(node);
    node.run('UNLINK', 'long');
    expect(node.keyspace.lazyFreeing.pending).toBe(1);
    while (node.keyspace.rehashStep(10));
    expect(node.keyspace.usedBytes).toBe(before);
  });

  test('defragmentation moves filters and keeps them', () => {
    const node = new Harness();
    const keys = numbered(45);
    for (const key of keys) node.run('BF.INSERT', key, 'CAPACITY', 70, 'EXPANSION', 32_768, 'ITEMS', ...numbered(80));
    node.run('DEL', ...keys.filter((_, i) => i % 9 !== 0));
    const before = node.keyspace.reservedBytes;
    while (node.keyspace.defragStep(MiB));
    expect(node.keyspace.reservedBytes).toBeLessThan(before / 2);
    expect({ ...node.keyspace.digest() }).toEqual({ ...node.keyspace.digestSlow() });
  });

  test('the digest tells every bit apart', () => {
    const node = withFilter();
    const random = new Prng(1);
    const digests = new Set<string>();
    const values = new Set<string>();
    for (let i = 0; i < 300; i++) {
      node.run('BF.LOADCHUNK', 'k', random.between(2, 25), Uint8Array.of(1 << random.below(8)));
      digests.add(JSON.stringify(node.keyspace.digest()));
      values.add(valueOf(node, 'k').toString('hex'));
    }
    expect(values.size).toBeGreaterThan(200);
    expect(digests.size).toBe(values.size);
  });

  test('COPY, RENAME, MOVE and deadlines keep it, and a copy is independent', () => {
    const node = withFilter();
    const value = valueOf(node, 'k');
    node.run('PEXPIRE', 'k', 100);
    node.run('COPY', 'k', 'copy');
    expect(node.run('BF.ADD', 'k', 'more')).toBe(1);
    node.run('RENAME', 'copy', 'a much longer name than before');
    node.run('MOVE', 'a much longer name than before', 1);
    node.run('SET', 'text', 1);
    expect(node.run('SCAN', 0, 'TYPE', 'mbbloom--')).toEqual(['0', ['k']]);
    node.db = 1;
    expect(valueOf(node, 'a much longer name than before')).toEqual(value);
    expectSound(node);
    node.db = 0;
    node.nowMs += 101;
    expect(node.run('BF.ADD', 'k', 'more')).toBe(1);
    expect([node.run('BF.CARD', 'k'), node.run('PTTL', 'k')]).toEqual([1, -1]);
  });

  test('a log of version 4 gets none, by RESTORE or by a script', () => {
    const value = valueOf(withFilter(), 'k');
    // The access frequency 0, and then a whole key with the filter.
    const smuggled = withFooter(Buffer.concat([Buffer.of(249, 7, 0), value.subarray(1)]));
    expect(new Harness().run('RESTORE', 'k', 0, smuggled)).toBe('OK');
    const node = new Harness();
    node.context.old = oldAt(4);
    expect(node.run('RESTORE', 'k', 0, withFooter(value))).toEqual({
      error: 'ERR Bad data format: it holds a value of a module, which Holdfast does not have yet',
    });
    expect(node.run('RESTORE', 'k', 0, smuggled)).toEqual(BAD_PAYLOAD);
    for (const name of ['BF.ADD', 'BF.EXISTS'])
      expect(node.wire('EVAL', `return redis.call('${name}', 'k', 'x')`, 0)).toContain('Unknown Redis command');
    expect(node.run('DBSIZE')).toBe(0);
  });
});

describe('on a node', () => {
  async function start(...directives: string[]): Promise<OneNode> {
    const node = await OneNode.start(...directives);
    onTestFinished(() => node.stop());
    return node;
  }

  async function ask(client: Connection, ...lines: string[]): Promise<ReplyValue[]> {
    return (await client.wire(lines.map((line) => line.split(' ')))).map(parseReply);
  }

  test('only a new key has an event, and only a change invalidates a cache', async () => {
    const node = await start('--notify-keyspace-events', 'EAn');
    const [writer, listener, cache] = [node.connect(), node.connect(), node.connect()];
    await ask(listener, 'PSUBSCRIBE __keyevent@0__:*');
    await ask(writer, 'BF.ADD k x');
    await ask(cache, 'HELLO 3', 'CLIENT TRACKING ON', 'BF.EXISTS k y');
    await ask(writer, 'BF.ADD k x');
    expect(await ask(cache, 'PING')).toEqual(['PONG']);
    await ask(writer, 'BF.ADD k y');
    expect((await cache.wire([], 1)).map(parseReply)).toEqual([['invalidate', ['k']]]);
    await ask(writer, 'DEL k');
    const events = (await listener.wire([], 2)).map((text) => (parseReply(text) as string[])[2]);
    expect(events).toEqual(['__keyevent@0__:new', '__keyevent@0__:del']);
  });

  test('@bloom names its commands, and key patterns tell reads from writes', async () => {
    const client = (await start()).connect();
    const [names] = await ask(client, 'ACL CAT bloom', 'ACL SETUSER u on nopass +@bloom ~mine %R~theirs');
    expect(names).toHaveLength(11);
    const replies = await ask(client, 'AUTH u x', 'BF.ADD mine x', 'BF.EXISTS theirs x', 'BF.ADD theirs x', 'GET mine');
    const refused = { error: expect.stringMatching(/^NOPERM/) as string };
    expect(replies).toEqual(['OK', 1, 0, refused, refused]);
  });

  test('filters count for maxmemory', async () => {
    const client = (await start('--maxmemory', '2mb')).connect();
    expect(await ask(client, 'BF.RESERVE big 0.01 3000000')).toEqual(['OK']);
    expect(await ask(client, 'BF.ADD big x')).toEqual([{ error: expect.stringMatching(/^OOM/) as string }]);
    await ask(client, 'CONFIG SET maxmemory-policy allkeys-lru');
    expect(await ask(client, 'BF.ADD small x', 'EXISTS big')).toEqual([1, 0]);
  });
});
