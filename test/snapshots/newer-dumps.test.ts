// Dumps of Redis from 7.4 and Valkey from 8.1 on, byte by byte: what Holdfast has is loaded, and what it has not is
// passed over to the byte and named.
import { expect, test } from 'vitest';
import { leftOutText } from '../../src/store/rdb/left-out.ts';
import type { RdbReadOptions } from '../../src/store/rdb/report.ts';
import { contents, FileBuilder, listpack, load } from './files.ts';

const NOW_MS = 1_800_000_000_000;
const SOON_MS = NOW_MS + 60_000;
const options: RdbReadOptions = { nowMs: NOW_MS, leavesOut: true };

/** Keys with their elements, and what was left out; the same whole and byte by byte. */
function read(file: Uint8Array): { keys: Record<string, unknown>; leftOut: string[]; expiredKeys: number } {
  const [whole, bytewise] = [Infinity, 1].map((chunkMax) => {
    const { keyspace, report } = load(file, options, chunkMax);
    const keys = Object.fromEntries(
      contents(keyspace).map((line) => {
        const [, key, , , elements] = JSON.parse(line) as [number, string, string, number, unknown];
        return [key, elements];
      }),
    );
    return { keys, leftOut: report.leftOut.map(leftOutText), expiredKeys: report.expiredKeys };
  });
  expect(bytewise).toEqual(whole);
  return whole!;
}

const last = (file: FileBuilder): Uint8Array => file.raw(0).string('last').string('here').end();

test('a node of a cluster says how full its slots are', () => {
  const file = new FileBuilder(12)
    .raw(250)
    .string('redis-ver')
    .string('7.4.1')
    .raw(254, 0, 251, 2, 0, 244)
    .length(5461)
    .length(2)
    .length(0);
  expect(read(last(file))).toEqual({ keys: { last: ['here'] }, leftOut: [], expiredKeys: 0 });
});

test('Redis 7.4: fields are loaded with their deadlines, those past their time are gone', () => {
  const file = new FileBuilder(12);
  // The earliest deadline, then each field's from there on, plus 1; 0 is none.
  file
    .raw(24)
    .string('large')
    .int64(NOW_MS - 5)
    .length(4);
  file
    .length(0)
    .string('stays')
    .string('1')
    .length(1)
    .string('past')
    .string('2')
    .length(60_006)
    .string('soon')
    .string('3')
    .length(0)
    .string('too')
    .string('4');
  file
    .raw(25)
    .string('packed')
    .int64(SOON_MS)
    .string(listpack('soon', 'a', SOON_MS, 'stays', 7, 0, 'past', 'c', NOW_MS - 1));
  file
    .raw(25)
    .string('gone')
    .int64(NOW_MS - 9)
    .string(listpack('past', 'a', NOW_MS - 9));
  file
    .raw(25)
    .string('all soon')
    .int64(SOON_MS)
    .string(listpack('soon', 'a', SOON_MS));
  expect(read(last(file))).toEqual({
    keys: {
      large: ['stays=1', `soon=3 until ${SOON_MS}`, 'too=4'],
      packed: [`soon=a until ${SOON_MS}`, 'stays=7'],
      'all soon': [`soon=a until ${SOON_MS}`],
      last: ['here'],
    },
    leftOut: [],
    expiredKeys: 0,
  });
});

test('release candidates of 7.4 wrote deadlines as they are', () => {
  const file = new FileBuilder(12);
  file
    .raw(22)
    .string('large')
    .length(2)
    .length(0)
    .string('stays')
    .string('1')
    .raw(0x81, Buffer.from(BigInt(SOON_MS).toString(16).padStart(16, '0'), 'hex'))
    .string('soon')
    .string('2');
  file
    .raw(23)
    .string('packed')
    .string(listpack('stays', 'b', 0, 'soon', 'a', SOON_MS));
  expect(read(last(file))).toMatchObject({
    keys: {
      large: ['stays=1', `soon=2 until ${SOON_MS}`],
      packed: ['stays=b', `soon=a until ${SOON_MS}`],
      last: ['here'],
    },
    leftOut: [],
  });
});

test('Valkey 9 has a header and a form of hashes of its own', () => {
  const file = new FileBuilder(80, 'VALKEY080').raw(250).string('valkey-ver').string('9.0.0');
  file
    .raw(22)
    .string('hash')
    .length(3)
    .string('stays')
    .string('1')
    .int64(-1)
    .string('soon')
    .string('2')
    .int64(SOON_MS)
    .string('past')
    .string('3')
    .int64(0);
  file.raw(16).string('plain').string(listpack('f', 'v')).raw(252).int64(SOON_MS).raw(0).string('dated').string('x');
  expect(read(last(file))).toEqual({
    keys: { hash: ['stays=1', `soon=2 until ${SOON_MS}`], plain: ['f=v'], dated: ['x'], last: ['here'] },
    leftOut: [],
    expiredKeys: 0,
  });
});

test('streams of every release are read, and the value of a module is passed over to the byte', () => {
  const id = Buffer.alloc(16, 1);
  const stream = (file: FileBuilder, version: number): FileBuilder => {
    file
      .length(1)
      .string(id)
      .string(listpack(1, 0, 1, 'f', 0, 2, 0, 0, 'v', 4))
      .length(1)
      .length(5)
      .length(0);
    if (version >= 2) file.length(5).length(0).length(0).length(0).length(1);
    file.length(1).string('group').length(5).length(0);
    if (version >= 2) file.length(1);
    file.length(1).raw(id).int64(NOW_MS).length(1).length(2).string('bob').int64(NOW_MS);
    if (version >= 3) file.int64(NOW_MS);
    file.length(1).raw(id).string('idle').int64(NOW_MS);
    if (version >= 3) file.int64(NOW_MS);
    file.length(0);
    // Entries that XNACK has taken from their consumer.
    if (version >= 5) file.length(0);
    if (version >= 4)
      file
        .length(100)
        .length(100)
        .length(1)
        .string('producer')
        .length(2)
        .string('i1')
        .length(5)
        .length(0)
        .string('i2')
        .length(5)
        .length(1)
        .length(2)
        .length(0);
    return file;
  };
  const file = new FileBuilder(13);
  for (const [type, version] of [
    [15, 1],
    [19, 2],
    [21, 3],
    [26, 4],
    [27, 5],
  ] as const)
    stream(file.raw(type).string(`x${version}`), version);
  // "TSDB-TYPE", 6 bits a letter, and version 3.
  const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
  const name =
    [...'TSDB-TYPE'].map((letter) => letters.indexOf(letter).toString(2).padStart(6, '0')).join('') + '0000000011';
  const moduleId = Buffer.from(BigInt(`0b${name}`).toString(16).padStart(16, '0'), 'hex');
  file
    .raw(7)
    .string('doc')
    .raw(0x81, moduleId)
    .length(2)
    .length(7)
    .length(5)
    .string('{}')
    .length(3)
    .raw('abcd')
    .length(4)
    .double(1)
    .length(0);
  stream(
    file
      .raw(252)
      .int64(NOW_MS - 1)
      .raw(15)
      .string('past'),
    1,
  );
  // What a module has to say of the next key.
  file.raw(243).length(1).raw('spec').length(2).length(5).length(0).raw(0).string('told of').string('x');
  const entries = ['72340172838076673-72340172838076673', 'f', 'v'];
  expect(read(last(file))).toEqual({
    keys: { x1: entries, x2: entries, x3: entries, x4: entries, x5: entries, 'told of': ['x'], last: ['here'] },
    leftOut: ['1 values of the module TSDB-TYPE: "doc"'],
    expiredKeys: 1,
  });
});

test('Redis 8.8: pending entries of no consumer stay pending, an array is passed over to the byte', () => {
  const id = Buffer.alloc(16, 1);
  const file = new FileBuilder(14).raw(27).string('x');
  file
    .length(1)
    .string(id)
    .string(listpack(1, 0, 1, 'f', 0, 2, 0, 0, 'v', 4))
    .length(1)
    .length(5)
    .length(0)
    .length(5)
    .length(0)
    .length(0)
    .length(0)
    .length(1);
  file.length(1).string('group').length(5).length(0).length(1).length(1).raw(id).int64(0).length(3);
  file.length(0).length(1).raw(id).length(100).length(100).length(0).length(0).length(0);
  file.raw(28).string('plain').length(4).length(0);
  file
    .length(0)
    .length(3)
    .string('short')
    .length(1)
    .length(1)
    .int64(7)
    .length(2)
    .length(2)
    .double(1.5)
    .length(1000)
    .length(0)
    .string('long');
  file.raw(28).string('ring').length(1).length(1).length(9).length(8).length(3).string('x');
  expect(read(last(file))).toEqual({
    keys: { x: ['72340172838076673-72340172838076673', 'f', 'v'], last: ['here'] },
    leftOut: ['2 arrays: "plain", "ring"'],
    expiredKeys: 0,
  });
});

/** Laid out as the tests of Redis 8.10 say: a template has its number, and its fields by length and bytes. */
const compact = (): FileBuilder =>
  new FileBuilder(15)
    .raw(242)
    .length(0)
    .length(3)
    .string('f1')
    .string('f2')
    .string('long')
    .raw(242)
    .length(7)
    .length(1)
    .string('only')
    .raw(254, 0);

test('Redis 8.10: compact hashes, whose fields stand once at the head of the file', () => {
  const file = compact()
    .raw(30)
    .string('packed')
    .string(listpack(0, 'a', 2, 'c'))
    .raw(30)
    .string('one')
    .string(listpack(7, 'x'));
  file.raw(32).string('large').length(0).raw(0xc0, 5).string('b'.repeat(100)).string('');
  file
    .raw(252)
    .int64(NOW_MS - 1)
    .raw(32)
    .string('past')
    .length(7)
    .string('x');
  expect(read(last(file))).toEqual({
    keys: {
      packed: ['f1=a', 'f2=2', 'long=c'],
      one: ['only=x'],
      large: ['f1=5', `f2=${'b'.repeat(100)}`, 'long='],
      last: ['here'],
    },
    leftOut: [],
    expiredKeys: 1,
  });
  const { keyspace } = load(
    last(
      compact()
        .raw(30)
        .string('packed')
        .string(listpack(0, 'a', 2, 'c')),
    ),
    options,
  );
  expect(keyspace.encodingName(keyspace.database(0).at(0))).toBe('listpack');
});

test('unasked, the first value that has no place is refused', () => {
  const ofModule = new FileBuilder(12).raw(7).string('m').raw(0x81, Buffer.alloc(8)).length(0).end();
  expect(() => load(ofModule, {})).toThrow(
    'key "m" of database 0 holds a value of a module, which Holdfast does not have yet, at byte 9',
  );
});

test('damage in them is refused with its key', () => {
  const packed = (...entries: (string | number)[]): Uint8Array =>
    new FileBuilder(12)
      .raw(25)
      .string('h')
      .int64(SOON_MS)
      .string(listpack(...entries))
      .end();
  expect(() => load(packed('f', 'v'), options)).toThrow(
    'key "h" of database 0 has a hash in a listpack whose entries are no fields, values and deadlines',
  );
  expect(() => load(packed('f', 'v', 'x'), options)).toThrow('a field with a deadline that is none ("x")');
  expect(() => load(packed('f', 'v', 0, 'f', 'w', 0), options)).toThrow('a hash that has a field twice');
  expect(() => load(compact().raw(30).string('h').string(listpack(1, 'a')).end(), options)).toThrow(
    'key "h" of database 0 has a hash whose fields are those of template 1, which is not in the file',
  );
  expect(() => load(compact().raw(30).string('h').string(listpack(0, 'a')).end(), options)).toThrow(
    'a hash with 1 values for 3 fields',
  );
  expect(() => load(compact().raw(30).string('h').string(listpack('a')).end(), options)).toThrow(
    'a hash in a listpack that names no template',
  );
  expect(() => load(compact().raw(242).length(7).length(1).string('f').end(), options)).toThrow(
    'template 7 of hashes has no fields, or comes twice',
  );
  expect(() => load(new FileBuilder(14).raw(242).length(0).length(1).string('f').end(), options)).toThrow(
    'an unknown type or opcode (242)',
  );
  expect(() => load(new FileBuilder(80, 'VALKEY080').raw(243).end(), options)).toThrow(
    'an unknown type or opcode (243), at byte 9',
  );
});
