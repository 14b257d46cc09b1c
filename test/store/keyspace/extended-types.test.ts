// Extended types: a definition is all that the keyspace, the commands on keys, snapshots and replication need.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { partSubcommands } from '../../../src/commands/parts/commands.ts';
import { partsOf } from '../../../src/commands/parts/cut.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { isItem } from '../../../src/commands/string/items.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { keyAt, wholeKeyCommands } from '../../../src/server/replicas/whole-keys.ts';
import { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { Encoding, EXTENDED_TYPES_MAX, extendedType, type Handle } from '../../../src/store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../../src/store/keyspace/value-type.ts';
import { RdbReader } from '../../../src/store/rdb/reader.ts';
import { Harness } from '../../commands/harness.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { contents, load, write } from '../../snapshots/files.ts';
import { type Blobs, blobType, spanOf } from './blob-types.ts';

const NUMBERS = Array.from({ length: EXTENDED_TYPES_MAX }, (_, i) => i);
// Numbers that a feature has taken keep their type.
const FREE = NUMBERS.filter((number) => !DEFINITION.types.some(({ type }) => type === extendedType(number)));
const types = [...DEFINITION.types, ...FREE.map(blobType)];

const keyspaceOf = (all: readonly ValueTypeDefinition[]): Keyspace =>
  new Keyspace({ databases: 16, hashKey: new Uint8Array(16), types: all });
const blobsOf = (keyspace: Keyspace, number: number): Blobs => keyspace.values(extendedType(number)) as Blobs;
const find = (keyspace: Keyspace, key: string): Handle => keyspace.database(0).find(Buffer.from(key), 0, key.length);
const create = (keyspace: Keyspace, number: number, key: string, value: string): Handle =>
  blobsOf(keyspace, number).create(keyspace.database(0), spanOf(Buffer.from(key)), Buffer.from(value));

describe.each(FREE)('extended type %i', (number) => {
  test('is a type of its own to commands', () => {
    const node = new Harness({ types });
    for (const each of FREE) create(node.keyspace, each, `k${each}`, 'value');
    const key = `k${number}`;
    expect(node.run('TYPE', key)).toBe(`blob${number}`);
    expect(node.run('SCAN', 0, 'COUNT', 1000, 'TYPE', `blob${number}`)).toEqual(['0', [key]]);
    expect(node.run('OBJECT', 'ENCODING', key)).toBe('raw');
    expect(node.keyspace.encoding(find(node.keyspace, key))).toBe(Encoding.raw);
    expect(isItem(node.keyspace, find(node.keyspace, key))).toBe(false);
    for (const read of ['GET', 'LLEN', 'SCARD', 'ZCARD', 'HLEN', 'XLEN', 'BF.CARD', 'SORT'])
      expect(node.wire(read, key), read).toMatch(/^-WRONGTYPE/);
  });

  test('without parts a large value travels whole', () => {
    const [source, target] = [new Harness({ types }), new Harness({ types })];
    const key = keyAt(source.keyspace, create(source.keyspace, number, 'k', 'v'.repeat(500)));
    const to = { kind: 'holdfast', id: 1, partBytes: 24 } as const;
    const commands = [...wholeKeyCommands(source.keyspace, key, to)];
    expect(commands.map(([name]) => name)).toEqual(['RESTORE']);
    expect(target.runList(commands[0]!)).toBe('OK');
    expect(target.keyspace.digest()).toEqual(source.keyspace.digest());
  });
});

test('the same key and bytes have another digest in each type', () => {
  const digests = FREE.map((number) => {
    const keyspace = keyspaceOf(types);
    create(keyspace, number, 'k', 'value');
    return JSON.stringify(keyspace.digest());
  });
  expect(new Set(digests).size).toBe(FREE.length);
});

test('DEBUG DIGEST sees the value of a module, whichever number its type has', () => {
  const keyspace = keyspaceOf(types);
  const digestOf = (number: number, value: string): string =>
    new DatasetDigest(keyspace).value(create(keyspace, number, `${number}${value}`, value));
  const first = digestOf(FREE[0]!, 'a');
  expect(digestOf(FREE[1]!, 'a')).toBe(first);
  expect(digestOf(FREE[0]!, 'b')).not.toBe(first);
});

test('a packed value takes the memory of a string', () => {
  const node = new Harness({ types });
  for (let length = 1; length < 80; length++) {
    node.run('FLUSHALL');
    node.run('SET', 's', 'v'.repeat(length));
    const h = create(
      node.keyspace,
      FREE.find((number) => number % 2 === 0)!,
      'b',
      'v'.repeat(length),
    );
    expect(node.keyspace.memoryUsage(h)).toBe(node.keyspace.memoryUsage(find(node.keyspace, 's')));
  }
});

test('random changes keep types and values, the digest, the accounting and a snapshot right', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const node = new Harness({ types });
  const { keyspace } = node;
  const model = new Map<string, { readonly type: string; readonly value: string }>();
  // Long keys have a word more in their records, and long values a block of their own.
  const keys = ['a', 'b', 'c', 'dd', 'eee', 'f'.repeat(5000)];
  const anyValue = (): string => random.pick(['x', 'y', 'z']).repeat(random.pick([1, 7, 28, 1024, 1025, 9000]));
  const changes: ReadonlyArray<(key: string, other: string) => void> = [
    (key) => {
      const [number, value] = [random.pick(FREE), anyValue()];
      node.run('DEL', key);
      create(keyspace, number, key, value);
      model.set(key, { type: `blob${number}`, value });
    },
    (key) => {
      const [old, h, value] = [model.get(key), find(keyspace, key), anyValue()];
      if (old === undefined || old.type === 'string') return;
      (keyspace.values(keyspace.type(h)) as Blobs).replace(keyspace.database(0), h, Buffer.from(value));
      model.set(key, { ...old, value });
    },
    (key) => {
      const value = anyValue();
      node.run('SET', key, value);
      model.set(key, { type: 'string', value });
    },
    (key, other) => {
      if (node.run('COPY', key, other, 'REPLACE') === 1) model.set(other, model.get(key)!);
    },
    (key, other) => {
      if (node.run('RENAME', key, other) !== 'OK' || key === other) return;
      model.set(other, model.get(key)!);
      model.delete(key);
    },
    (key, other) => {
      if (!model.has(key)) return;
      expect(node.run('RESTORE', other, 0, node.run('DUMP', key) as string, 'REPLACE')).toBe('OK');
      model.set(other, model.get(key)!);
    },
    (key) => void node.run('EXPIRE', key, 100),
    (key) => void node.run('PERSIST', key),
  ];
  for (let step = 0; step < 1500; step++) {
    random.pick(changes)(random.pick(keys), random.pick(keys));
    const where = `seed ${seed}, step ${step}`;
    const db = keyspace.database(0);
    const handles = Array.from({ length: db.size }, (_, i) => db.at(i));
    const held = handles.map((h) => {
      const [span] = keyspace.values(keyspace.type(h)).elements(h);
      const value = Buffer.from(span!.bytes.subarray(span!.start, span!.end)).toString();
      return [keyspace.keyText(h), { type: keyspace.typeName(h), value }] as const;
    });
    expect(new Map(held), where).toEqual(model);
    expect(keyspace.digest(), where).toEqual(keyspace.digestSlow());
    expect(db.keyBytes, where).toBe(handles.reduce((sum, h) => sum + keyspace.memoryUsage(h), 0));
    if (step % 50 !== 0) continue;
    const loaded = keyspaceOf(types);
    const reader = new RdbReader(loaded, {});
    reader.feed(write(keyspace));
    reader.end();
    expect(contents(loaded), where).toEqual(contents(keyspace));
    expect(loaded.digest(), where).toEqual(keyspace.digest());
  }
  node.runList(['DEL', ...keys]);
  expect(keyspace.usedBytes, `seed ${seed}`).toBe(0);
});

test('a build without the type refuses its snapshot, and names the key', () => {
  const keyspace = keyspaceOf(types);
  create(keyspace, FREE[0]!, 'doc', 'value');
  expect(() => load(write(keyspace), {})).toThrow(/doc.*which Holdfast does not have yet/);
});

test('a type with a command for its parts is cut by itself, and HOLDFAST PART acts as that command', () => {
  const blob = blobType(FREE[0]!);
  const cutting: ValueTypeDefinition = {
    ...blob,
    partCommand: 'BLOB.ADD',
    open: (internals) =>
      Object.assign(blob.open(internals), { parts: (_: Handle, bytes: number) => [[bytes], ['end']] }),
  };
  const keyspace = keyspaceOf([cutting]);
  expect([...partsOf(keyspace, create(keyspace, FREE[0]!, 'k', 'v'), 24)]).toEqual([
    ['BLOB.ADD', 24],
    ['BLOB.ADD', 'end'],
  ]);
  const actsAs = Object.keys(partSubcommands([...DEFINITION.types, cutting])[0]!.actsAs!);
  expect(actsAs).toEqual(expect.arrayContaining(['bf.loadchunk', 'blob.add']));
});

test('numbers and encodings that a record cannot tell apart are refused', () => {
  for (const number of [-1, 0.5, EXTENDED_TYPES_MAX]) expect(() => extendedType(number)).toThrow('is one of 0 to 15');
  expect(() => keyspaceOf([blobType(3), { ...blobType(3), name: 'twin' }])).toThrow('blob3 and twin');
  const keyspace = keyspaceOf([blobType(0)]);
  const db = keyspace.database(0);
  const h = create(keyspace, 0, 'k', 'v');
  for (const change of [
    () => db.create(Buffer.from('n'), 0, 1, extendedType(0), Encoding.listpack, 0, 0),
    () => db.convert(h, Encoding.hashtable, () => undefined),
    () => db.repack(h, Encoding.listpack, 8, () => undefined),
  ])
    expect(change).toThrow('an extended type has the encoding raw');
});
