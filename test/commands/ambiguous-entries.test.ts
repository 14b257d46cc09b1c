// Listpack entries whose backlen has two forms. test/e2e/round-trip.test.ts has real servers for them.
import { describe, expect, test } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { withLongBacklens, withShortBacklens } from '../../src/commands/dump/ambiguous-payloads.ts';
import { payloadOf } from '../../src/commands/dump/payload.ts';
import { oldAt } from '../../src/old/old.ts';
import { Args } from '../../src/resp/args.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { parseRequestInto } from '../../src/resp/multibulk.ts';
import { Dump } from '../../src/server/replicas/dump.ts';
import { wholeKeyCommands } from '../../src/server/replicas/whole-keys.ts';
import { AMBIGUOUS_ENTRY_HEADS, withBacklens } from '../../src/store/memory/ambiguous-entries.ts';
import { isListpack } from '../../src/store/memory/listpack.ts';
import { RdbReader } from '../../src/store/rdb/reader.ts';
import { AMBIGUOUS_LENGTHS, listpackOf, sealed, stringOf } from '../lib/payloads.ts';
import { ManualNode } from '../server/manual-node.ts';
import { FileBuilder } from '../snapshots/files.ts';
import { Harness } from './harness.ts';

const TEXT = 'x'.repeat(AMBIGUOUS_LENGTHS[0]!);

const convert = (form: 'long' | 'short', bytes: Buffer): Uint8Array | undefined =>
  withBacklens(form, bytes, 0, bytes.length);
const hasAmbiguousEntry = (bytes: Uint8Array): boolean =>
  AMBIGUOUS_ENTRY_HEADS.some((head) => Buffer.from(bytes).includes(head));
const handleOf = ({ keyspace }: Harness, key: string): number =>
  keyspace.database(0).find(Buffer.from(key), 0, key.length);

function loaded(file: Uint8Array): Harness {
  const node = new Harness();
  const reader = new RdbReader(node.keyspace, {});
  reader.feed(file);
  reader.end();
  return node;
}

test.for(AMBIGUOUS_LENGTHS)(
  'a listpack with texts of %i bytes is converted in both directions, also from a mixture',
  (length) => {
    const texts = ['a', 'x'.repeat(length), 'b', 'y'.repeat(length)];
    const [long, short, mixed] = [
      listpackOf(texts, 'long'),
      listpackOf(texts, 'short'),
      listpackOf(texts, 'long', 'short'),
    ];
    expect([long, short, mixed].map((bytes) => isListpack(bytes, 0, bytes.length))).toEqual([true, false, false]);
    for (const bytes of [short, mixed]) expect(long.equals(convert('long', bytes)!)).toBe(true);
    for (const bytes of [long, mixed]) expect(short.equals(convert('short', bytes)!)).toBe(true);
    expect([convert('long', long), convert('short', short)]).toEqual([undefined, undefined]);
    expect(hasAmbiguousEntry(long)).toBe(true);
  },
);

test('the conversion repairs no damage to the lengths of a listpack', () => {
  const short = listpackOf(['a', TEXT, 'b'], 'short');
  const textAt = short.indexOf(TEXT);
  const lengths = [0, 1, 2, 3, 4, 5, 8, 9, 10, 11, 12, 13, ...[0, 1, 4, 5].map((i) => textAt + TEXT.length + i)];
  for (const at of lengths)
    for (let bit = 0; bit < 8; bit++) {
      const damaged = Buffer.from(short);
      damaged[at]! ^= 1 << bit;
      const bytes = convert('long', damaged) ?? damaged;
      expect(isListpack(bytes, 0, bytes.length), `bit ${bit} of byte ${at}`).toBe(false);
    }
});

describe('short backlens', () => {
  const short = (...texts: string[]): string => stringOf(listpackOf(texts, 'short'));
  const VALUES = [
    ['a list', `\x12\x02\x01\x01p\x02${short('a', TEXT)}`, ['LRANGE', 'k', 0, -1], ['p', 'a', TEXT]],
    ['a set', `\x14${short(TEXT)}`, ['SMEMBERS', 'k'], [TEXT]],
    ['a hash', `\x10${short('f', TEXT)}`, ['HGETALL', 'k'], ['f', TEXT]],
    ['a sorted set', `\x11${short(TEXT, '1.5')}`, ['ZRANGE', 'k', 0, -1], [TEXT]],
    ['a hash with TTLs', `\x19${'\0'.repeat(8)}${short('f', TEXT, '0')}`, ['HGETALL', 'k'], ['f', TEXT]],
    ['a hash with TTLs of a release candidate', `\x17${short('f', TEXT, '0')}`, ['HGETALL', 'k'], ['f', TEXT]],
  ] as const;

  test.for(VALUES)('are read in %s of a file', ([, value, read, reply]) => {
    const node = loaded(new FileBuilder(14).raw(value[0]!).string('k').raw(value.slice(1)).end());
    expect(node.runList(read)).toEqual(reply);
  });

  test.for(VALUES)('are read in the payload of %s, also in a script', ([, value, read, reply]) => {
    for (const way of [[], ['EVAL', 'return redis.call(unpack(ARGV))', 0]]) {
      const node = new Harness();
      expect(node.runList([...way, 'RESTORE', 'k', 0, sealed(value, 14)])).toBe('OK');
      expect(node.runList(read)).toEqual(reply);
    }
  });

  test.for(VALUES)(
    "are converted in an import's payload of %s, for a cluster at the floor",
    ([, value, read, reply]) => {
      const node = new Harness({ dialect: { machineVersion: MACHINE_VERSION_FLOOR, forms: 'redis-7' } });
      expect(node.run('RESTORE', 'k', 0, withLongBacklens(sealed(value, 14))!)).toBe('OK');
      expect(node.runList(read)).toEqual(reply);
    },
  );

  test('are read under HOLDFAST ONCE', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.sendBytes(
      commandFrame(['HOLDFAST', 'ONCE', `${node.clock.wallMs()}-a`, 'RESTORE', 'k', 0, sealed(VALUES[0][1], 14)]),
    );
    while (node.commitAll().length > 0);
    expect(client.take()).toBe('+OK\r\n');
  });

  test('give no new checksum to a payload that is damaged or cut', () => {
    const [[, value]] = VALUES;
    const payload = sealed(value, 14);
    payload[100]! ^= 1;
    expect([withLongBacklens(payload), withLongBacklens(sealed(value.slice(0, -50), 14))]).toEqual([
      undefined,
      undefined,
    ]);
  });

  test("are read in Redis 8.10's compact hashes", () => {
    const node = new Harness();
    expect(node.run('RESTORE', 'k', 0, sealed(`\x1d\0${short(TEXT)}${short('0', TEXT)}`, 15))).toBe('OK');
    expect(node.run('HGETALL', 'k')).toEqual([TEXT, TEXT]);
  });
});

test.for([
  ['plain nodes', 18, [1]],
  ['elements', 1, []],
] as const)(
  'a list of another server is loaded although its %s together exceed the largest block',
  ([, type, head]) => {
    const elements = Array.from({ length: 40 }, (_, i) => String(i).padEnd(2 ** 20, '.'));
    const file = new FileBuilder(14).raw(type).string('k').length(elements.length);
    for (const element of elements) file.raw(...head).string(element);
    const node = loaded(file.end());
    expect(node.run('LLEN', 'k')).toBe(elements.length);
    expect(node.run('LINDEX', 'k', -1) === elements.at(-1)).toBe(true);
  },
);

test('an ambiguous element is found among thousands of small ones, and only there', () => {
  const node = new Harness();
  node.settings['list-max-listpack-size'] = -5;
  const numbers = Array.from({ length: 5000 }, (_, i) => i);
  node.runList(['RPUSH', 'k', ...numbers, TEXT, ...numbers]);
  node.runList(['RPUSH', 'decoy', ...numbers, AMBIGUOUS_ENTRY_HEADS[0]!, ...numbers]);
  const dumpOf = (key: string): Buffer => Buffer.from(node.run('DUMP', key) as string, 'latin1');
  expect(hasAmbiguousEntry(dumpOf('k'))).toBe(false);
  expect(node.run('RESTORE', 'copy', 0, dumpOf('k'))).toBe('OK');
  expect(node.run('LRANGE', 'copy', 0, -1)).toEqual(node.run('LRANGE', 'k', 0, -1));
  expect(dumpOf('decoy').equals(payloadOf(node.keyspace, handleOf(node, 'decoy')))).toBe(true);
});

test.for([
  ['RPUSH', 'k', 'a', TEXT, 'b'],
  ['HSET', 'k', 'f', TEXT],
  ['ZADD', 'k', 1, TEXT],
  ['XADD', 'k', 1, 'f', TEXT],
])('after %s, DUMP gives a script the same portable payload as a client, and RESTORE takes it', (write) => {
  const node = new Harness();
  node.settings['hash-max-listpack-value'] = node.settings['zset-max-listpack-value'] = TEXT.length;
  node.runList(write);
  const stored = Buffer.from(payloadOf(node.keyspace, handleOf(node, 'k')));
  const payload = Buffer.from(node.run('DUMP', 'k') as string, 'latin1');
  expect([stored, payload].map((each) => withShortBacklens(each) !== undefined)).toEqual([true, false]);
  expect(node.run('EVAL', "return redis.call('DUMP', 'k')", 0) === payload.toString('latin1')).toBe(true);
  expect(node.run('EVAL', "return redis.call('RESTORE', 'copy', 0, redis.call('DUMP', 'k'))", 0)).toBe('OK');
  expect(stored.equals(payloadOf(node.keyspace, handleOf(node, 'copy')))).toBe(true);
});

describe('an ambiguous stream', () => {
  function source(): Harness {
    const node = new Harness();
    for (let i = 1; i <= 300; i++)
      node.run('XADD', 'k', `${i}-1`, 'f', i === 250 ? TEXT : 'y'.repeat(i % 2 === 0 ? 17_000 : 5));
    node.run('XGROUP', 'CREATE', 'k', 'g', 0);
    node.run('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'k', '>');
    node.run('XDEL', 'k', '7-1', '300-1');
    node.run('PEXPIREAT', 'k', 9e12);
    return node;
  }
  const factsOf = (node: Harness): unknown[] => {
    const info = node.run('XINFO', 'STREAM', 'k', 'FULL', 'COUNT', 0) as unknown[];
    // The blocks are cut anew.
    return [node.run('PEXPIRETIME', 'k'), info.toSpliced(info.indexOf('radix-tree-keys'), 4)];
  };

  test('is dumped with short backlens, under a version that no server with only long ones takes', () => {
    const node = source();
    const payload = Buffer.from(node.run('DUMP', 'k') as string, 'latin1');
    expect(payload.equals(withShortBacklens(payloadOf(node.keyspace, handleOf(node, 'k')))!)).toBe(true);
    expect(payload.readUInt16LE(payload.length - 10)).toBe(14);
  });

  test('is dumped in a form that RESTORE takes while the upgrade to version 18 is unfinished', () => {
    const node = source();
    node.context.old = oldAt(17);
    expect(node.run('RESTORE', 'copy', 0, Buffer.from(node.run('DUMP', 'k') as string, 'latin1'))).toBe('OK');
  });

  test('goes to Redis by commands, none of which has a listpack with such an entry', () => {
    const [node, target] = [source(), new Harness()];
    for (const args of wholeKeyCommands(
      node.keyspace,
      { name: 'k', handle: handleOf(node, 'k') },
      { kind: 'redis', streamWay: 'commands' },
    )) {
      expect(args.some((arg) => arg instanceof Uint8Array && hasAmbiguousEntry(arg))).toBe(false);
      expect(target.runList(args)).not.toHaveProperty('error');
    }
    expect(factsOf(target)).toEqual(factsOf(node));
  });

  test('is whole in the file of a reader that gives no sign of lacking long backlens, such as a backup tool', () => {
    const node = source();
    const dump = new Dump(node.keyspace, { aux: [], hasKeys: true });
    const chunks: Uint8Array[] = [];
    while (!dump.isEnded) {
      dump.writeSome(1);
      for (let chunk = dump.take(); chunk !== undefined; chunk = dump.take()) chunks.push(chunk);
    }
    expect(dump.nextCommands()).toBeUndefined();
    expect(factsOf(loaded(Buffer.concat(chunks)))).toEqual(factsOf(node));
  });

  test('reaches a replica as it was when its turn came, although it changes between all slices of the dump', () => {
    const node = source();
    const before = factsOf(node);
    const [chunks, commands]: [Uint8Array[], Uint8Array[]] = [[], []];
    node.keyspace.pins.bytesMin = 1;
    const dump = new Dump(node.keyspace, { aux: [], hasKeys: true, mayLackLongBacklens: true });
    for (let slice = 1; node.keyspace.pins.count > 0 || !dump.isEnded; slice++) {
      if (dump.isEnded) commands.push(...dump.nextCommands()!);
      else dump.writeSome(1);
      for (let chunk = dump.take(); chunk !== undefined; chunk = dump.take()) chunks.push(chunk);
      node.run('XDEL', 'k', `${slice}-1`, `${300 - slice}-1`);
      node.run('XADD', 'k', '*', 'later', TEXT);
      node.run('XACK', 'k', 'g', `${slice}-1`);
      if (slice === 100) node.run('DEL', 'k');
    }
    expect(hasAmbiguousEntry(Buffer.concat(chunks))).toBe(false);
    const target = loaded(Buffer.concat(chunks));
    const args = new Args();
    for (const frame of commands.slice(1)) {
      parseRequestInto(args, frame, 0, frame.length);
      expect(target.runList(Array.from({ length: args.count }, (_, i) => args.copy(i)))).not.toHaveProperty('error');
    }
    expect(Buffer.from(commands[0]!).toString()).toBe('*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n');
    expect(factsOf(target)).toEqual(before);
  });
});
