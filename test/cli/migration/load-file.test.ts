// Dumps and append-only files of all forms, as `holdfast import` reads them: real ones of redis-server, with its own
// digest, and others by hand.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { type LoadedFile, loadFile } from '../../../src/cli/migration/load-file.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { leftOutText } from '../../../src/store/rdb/left-out.ts';
import { Oracle, oracleMissing } from '../../commands/oracle.ts';
import { settledWrites } from '../../e2e/lib/any-writes.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { contents, FileBuilder } from '../../snapshots/files.ts';

const DATABASES = 16;
const LATER_MS = 4_000_000_000_000;

function folder(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-load-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

const load = (name: string): Promise<LoadedFile> => loadFile(name, DATABASES, () => {});

/** Commands as RESP; a text that begins with # stands as it is. */
function commands(...lines: string[]): Buffer {
  return Buffer.from(
    lines
      .map((line) => {
        if (line.startsWith('#')) return `${line}\r\n`;
        const args = line.split(' ');
        return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
      })
      .join(''),
    'latin1',
  );
}

/** A file with these parts, and what comes of it: keys with their elements by database. */
async function read(...parts: Uint8Array[]): Promise<{ keys: unknown[]; leftOut: string[] }> {
  const file = path.join(folder(), 'appendonly.aof');
  fs.writeFileSync(file, Buffer.concat(parts));
  const { keyspace, leftOut, remarks } = await load(file);
  const keys = contents(keyspace).map((line) => {
    const [db, key, , expiryMs, elements] = JSON.parse(line) as [number, string, string, number, string[]];
    return `${db} ${key}=${elements.join(' ')}${expiryMs === -1 ? '' : ` until ${expiryMs}`}`;
  });
  return { keys, leftOut: [...leftOut.map(leftOutText), ...remarks] };
}

test.skipIf(oracleMissing !== undefined).each(['yes', 'no'])(
  'the files that a redis-server writes, with aof-use-rdb-preamble %s: its folder, its manifest, and the single file of older releases',
  async (preamble) => {
    const dir = folder();
    const seed = freshSeed();
    const random = new Prng(seed);
    const source = await Oracle.start(
      '--dir',
      dir,
      '--appendonly',
      'yes',
      '--appendfsync',
      'no',
      '--aof-use-rdb-preamble',
      preamble,
      '--aof-timestamp-enabled',
      'yes',
    );
    onTestFinished(() => source.stop());
    const write = async (rounds: number): Promise<void> => {
      await source.wire(
        Array.from({ length: rounds }, () => settledWrites({ random, timeMs: Date.now(), appliedIndex: 1 })).flat(),
      );
    };
    await write(1000);
    await source.one('BGREWRITEAOF');
    await write(1000);
    while ((await source.one('INFO', 'persistence')).includes('aof_rewrite_in_progress:1')) await write(10);
    await write(100);
    const log = path.join(dir, 'appendonlydir');
    const manifest = path.join(log, 'appendonly.aof.manifest');
    const parts = fs
      .readFileSync(manifest, 'latin1')
      .split('\n')
      .map((line) => line.split(' '))
      .filter(([, , , , , type]) => type === 'b' || type === 'i');
    const single = path.join(dir, 'appendonly.aof');
    fs.writeFileSync(single, Buffer.concat(parts.map(([, name]) => fs.readFileSync(path.join(log, name!)))));
    for (const name of [log, manifest, single]) {
      // Keys run out meanwhile.
      for (let tries = 0; ; tries++) {
        const loaded = await load(name);
        if ((await source.one('DEBUG', 'DIGEST')).includes(new DatasetDigest(loaded.keyspace).all())) {
          const libraries = await source.one('FUNCTION', 'LIST', 'WITHCODE');
          expect(loaded.functionLibraries.filter((source) => !libraries.includes(source))).toEqual([]);
          expect(loaded.functionLibraries).toHaveLength(libraries.split('library_name').length - 1);
          break;
        }
        if (tries === 50)
          throw new Error(
            `seed ${seed}: ${name} gives other data; left out: ${loaded.leftOut.map(leftOutText).join('\n')}`,
          );
      }
    }
  },
);

test('an old file: databases, transactions, times, and a deadline that was lifted in time', async () => {
  const file = commands(
    'SELECT 0',
    'set a 1',
    '#TS:1700000000',
    'MULTI',
    'incr a',
    '#TS:1700000001',
    'SELECT 3',
    'rpush l x y',
    'EXEC',
    'SET b 1',
    'SELECT 0',
    'SET c 1',
    'PEXPIREAT c 1000',
    'PERSIST c',
    'SET d 1 PXAT 1000',
    `SET e 1 PXAT ${LATER_MS}`,
  );
  expect(await read(file)).toEqual({
    keys: ['0 a=2', '0 c=1', `0 e=1 until ${LATER_MS}`, '3 l=x y', '3 b=1'],
    leftOut: ['1 expired keys'],
  });
});

test('a file with an RDB head, whose keys may be past a deadline that a command lifts', async () => {
  const head = new FileBuilder()
    .raw(250)
    .string('aof-preamble')
    .raw(0xc0, 1)
    .raw(252)
    .int64(1000)
    .raw(0)
    .string('a')
    .string('1')
    .raw(252)
    .int64(1000)
    .raw(0)
    .string('b')
    .string('1')
    .end();
  expect(await read(head, commands('PERSIST a', 'APPEND a 2'))).toEqual({
    keys: ['0 a=12'],
    leftOut: ['1 expired keys'],
  });
});

test.each([
  ['command', commands('SET a 2').subarray(0, -1)],
  ['transaction', commands('MULTI', 'SET a 2')],
])('a last %s that was cut off is left out, and named', async (_, rest) => {
  const whole = commands('SET a 1');
  expect(await read(whole, rest)).toEqual({
    keys: ['0 a=1'],
    leftOut: [
      `a truncated last command or transaction: ${rest.length} bytes after byte ${whole.length} of appendonly.aof`,
    ],
  });
});

test.each([
  ['Valkey', new FileBuilder(80, 'VALKEY080').raw(250).string('valkey-ver').string('9.0.0').end(), true],
  ['Redis', new FileBuilder().end(), false],
  ['a server that it does not name', Buffer.alloc(0), true],
])('a write that means something else in Valkey, in a file of %s', async (_, head, isRefused) => {
  const { leftOut } = await read(head, commands('JSON.CLEAR k'));
  expect(leftOut.some((text) => text.includes('otherwise than in Valkey'))).toBe(isRefused);
});

test('commands that Holdfast does not have are named with their keys', async () => {
  const { keys, leftOut } = await read(
    commands('SET a 1', 'TS.ADD doc * 1', 'SELECT 2', 'TS.ADD more * 1', 'RPUSH more 1', 'SADD more 1'),
  );
  expect(keys).toEqual(['0 a=1', '2 more=1']);
  expect(leftOut).toEqual([
    `2 commands TS.ADD (ERR unknown command 'TS.ADD'): "doc", "more" of database 2`,
    '1 commands SADD (WRONGTYPE Operation against a key holding the wrong kind of value): "more" of database 2',
  ]);
});

test.each([
  ['rubbish', Buffer.from('rubbish\r\n'), 'the data after byte 27 is not a command'],
  [
    'a wrong length',
    Buffer.from('*1\r\n$x\r\n'),
    'the data after byte 27 is not a command: byte 32 is "x", where a digit must be',
  ],
  [
    'a database too many',
    commands('SELECT 16', 'SET a 1'),
    'a command after byte 51 is for database 16, but there are only 16 (directive databases)',
  ],
])('%s is an error that names the place', async (_, rest, error) => {
  await expect(read(commands('SET a 1'), rest)).rejects.toThrow(`/appendonly.aof: ${error}`);
});

test('a dump ends where it says, as with redis-server: a diskless sync leaves its delimiter behind it', async () => {
  const dump = new FileBuilder().raw(0).string('a').string('1').end();
  expect(await read(dump, Buffer.from('0123456789'.repeat(4)))).toEqual({ keys: ['0 a=1'], leftOut: [] });
  expect(await read(dump, dump, dump, dump)).toEqual({
    keys: ['0 a=1'],
    leftOut: [`${3 * dump.length} bytes after the end of the dump`],
  });
});

test('commands behind a dump that does not say that it is a base are read', async () => {
  const dump = new FileBuilder().raw(252).int64(1000).raw(0).string('a').string('1').end();
  expect(await read(dump, commands('PERSIST a', 'SET b 2'))).toEqual({ keys: ['0 a=1', '0 b=2'], leftOut: [] });
});

test('a block of zeros before more commands is an error, wherever it begins', async () => {
  const whole = commands('SET a 1', 'MULTI', 'SET b 2', 'EXEC', ...Array.from({ length: 8 }, (_, i) => `SET k${i} 1`));
  for (let at = 1; at < 100; at++)
    await expect(read(Buffer.from(whole).fill(0, at, at + 30)), `at byte ${at}`).rejects.toThrow(/ after byte \d+ /);
});

test.each([
  ['zeros between commands', [Buffer.alloc(4096), commands('SET b 1')], 'more commands follow from byte 4123 on'],
  ['a length that is too large', [Buffer.from('*2\r\n$3\r\nDEL\r\n$9001\r\na\r\n'), commands('SET b 1')], 'damaged'],
  ['a transaction without EXEC', [commands('MULTI', 'SET b 1', 'MULTI', 'SET c 1', 'EXEC')], 'has no EXEC'],
  ['a negative database', [commands('SELECT -1', 'SET b 1')], 'is for database -1'],
])('%s is no truncated last command', async (_, rest, error) => {
  await expect(read(commands('SET a 1'), ...rest)).rejects.toThrow(error);
});

test('zeros up to the end, as a crash leaves them, are left out and named', async () => {
  expect(await read(commands('SET a 1'), Buffer.alloc(4096))).toMatchObject({
    keys: ['0 a=1'],
    leftOut: [expect.stringContaining('4096 bytes after byte 27')],
  });
});

describe('a folder', () => {
  const [BASE, SECOND, THIRD, MANIFEST] = [
    'x.aof.2.base.rdb',
    'x.aof.2.incr.aof',
    'x.aof.3.incr.aof',
    'x.aof.manifest',
  ];
  const LINES = [`file ${BASE} seq 2 type b`, `file ${SECOND} seq 2 type i`, `file ${THIRD} seq 3 type i`] as const;
  const DUMP = new FileBuilder().raw(0).string('a').string('1').end();
  type Files = Readonly<Record<string, string | Uint8Array | undefined>>;

  /** Loads `name` in a folder with three keys in three files, after these changes. */
  function loadWith(changed: Files, name = ''): Promise<LoadedFile> {
    const dir = folder();
    const whole = { [BASE]: DUMP, [SECOND]: commands('SET b 1'), [THIRD]: commands('SET c 1') };
    const files: Files = { ...whole, [MANIFEST]: `${LINES.join('\n')}\n`, ...changed };
    for (const [file, bytes] of Object.entries(files))
      if (bytes !== undefined) fs.writeFileSync(path.join(dir, file), bytes);
    return load(path.join(dir, name));
  }

  test.each<[string, Files]>([
    ['CR alone', { [MANIFEST]: LINES.join('\r') }],
    ['a byte-order mark, CR LF and empty lines', { [MANIFEST]: `\uFEFF${LINES.join('\r\n\r\n')}` }],
    ['leftovers of rewrites', { 'x.aof.1.incr.aof': 'old', 'x.aof.3.base.rdb': 'new', 'x.aof.4.incr.aof': '' }],
  ])('with %s is read whole', async (_, changed) => {
    expect(await loadWith(changed)).toMatchObject({ keys: 3, remarks: [] });
  });

  test.each<[string, Files, string, string]>([
    ['its base', {}, BASE, `only a part of an append-only file, which also has ${SECOND}`],
    ['its base, without the manifest', { [MANIFEST]: undefined }, BASE, `put ${MANIFEST} back`],
    ['an earlier base', { 'x.aof.1.base.rdb': DUMP }, 'x.aof.1.base.rdb', 'only a part'],
    [
      'a base from before Redis 7.0',
      { 'x.aof': commands('SET a 1'), [MANIFEST]: ['file x.aof seq 1 type b', ...LINES.slice(1)].join('\n') },
      'x.aof',
      'only a part',
    ],
    ['a manifest that is cut off', { [MANIFEST]: LINES.slice(0, 2).join('\n') }, '', `does not name ${THIRD}`],
    ['a manifest without its base', { [MANIFEST]: LINES.slice(1).join('\n') }, '', `does not name ${BASE}`],
    ['a manifest on one line', { [MANIFEST]: LINES.join(' ') }, '', 'line 1 does not name a file'],
    ['a manifest with a line twice', { [MANIFEST]: [...LINES, LINES[2]].join('\n') }, '', 'twice'],
    ['an empty base', { [BASE]: '' }, '', 'is empty or damaged'],
  ])('is not imported in part, given %s', async (_, changed, name, error) => {
    await expect(loadWith(changed, name)).rejects.toThrow(error);
  });

  test('may be given by its base if that has everything; a base on its own gets a remark', async () => {
    expect(await loadWith({ [SECOND]: '', [THIRD]: '' }, BASE)).toMatchObject({ keys: 1, remarks: [] });
    expect(await loadWith({ [SECOND]: undefined, [THIRD]: undefined, [MANIFEST]: undefined }, BASE)).toMatchObject({
      keys: 1,
      remarks: [expect.stringContaining('changes after this base')],
    });
  });
});

test('folders and manifests that do not say what to read', async () => {
  const dir = folder();
  const manifest = path.join(dir, 'a b.manifest');
  await expect(load(dir)).rejects.toThrow(`${dir} has no manifest of an append-only file`);
  for (const [text, error] of [
    ['# nothing\n', 'names no file'],
    ['file ../x seq 1 type b\n', 'line 1 does not name a file and its type: file ../x seq 1 type b'],
    ['file x seq 1 type b\nfile y seq 2\n', 'line 2 does not name a file and its type: file y seq 2'],
    ['file x seq 1 type b\nfile y seq 2 type b\n', 'names 2 bases'],
  ] as const) {
    fs.writeFileSync(manifest, text);
    await expect(load(manifest)).rejects.toThrow(error);
  }
  fs.writeFileSync(
    manifest,
    'file "a b.1.base.aof" seq 1 type b\nfile old seq 1 type h\nfile a.1.incr.aof seq 1 type i startoffset 5\n',
  );
  fs.writeFileSync(path.join(dir, 'a b.1.base.aof'), commands('SET a 1', 'SET a').subarray(0, -1));
  fs.writeFileSync(path.join(dir, 'a.1.incr.aof'), commands('SET b 1'));
  await expect(load(dir)).rejects.toThrow(
    'a b.1.base.aof: a command is truncated after byte 27, but another file follows',
  );
  await expect(load(path.join(dir, 'a.1.incr.aof'))).rejects.toThrow('name its folder');
  fs.writeFileSync(path.join(dir, 'second.manifest'), '');
  await expect(load(dir)).rejects.toThrow(
    'has several append-only files: name one of the manifests a b.manifest, second.manifest',
  );
});
