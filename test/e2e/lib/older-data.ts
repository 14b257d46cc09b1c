// Fixtures written by earlier commits: a node's data directory, its object store, and a dump of the node's data.
// `makeOlderData` creates them.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { RARE, WRITES } from '../../snapshots/any-command.ts';
import { type Cluster, dumpOf, startCluster } from './cluster.ts';
import { runHoldfast, type TestNode } from './node-process.ts';
import { olderBuild } from './older-build.ts';
import { encodeCommand, type RespClient } from './resp.ts';
import { until } from './until.ts';

type Command = readonly (string | number)[];

export interface OlderData {
  /** Index of the last entry that the dump includes. */
  readonly index: number;
  /** DEBUG DIGEST, as stock Redis computes it. */
  readonly digest: string;
  /** All data, in the form of `dumpOf`. */
  readonly dump: Readonly<Record<string, string>>;
}

const FIXTURES = fileURLToPath(new URL('../fixtures/', import.meta.url));
const SUFFIX = '.tar.gz';
const archiveOf = (name: string): string => path.join(FIXTURES, name + SUFFIX);
/** Marks the data of a cluster with `reply-forms redis-8` and `admin-scope cluster`. The others have redis-7 and node. */
export const REDIS_8_SUFFIX = '-redis-8';

export const settingsOf = (name: string): Readonly<Record<string, string>> =>
  name.endsWith(REDIS_8_SUFFIX)
    ? { 'reply-forms': 'redis-8', 'admin-scope': 'cluster' }
    : { 'reply-forms': 'redis-7', 'admin-scope': 'node' };

/** Returns the names of the fixtures: a commit, which may be followed by `REDIS_8_SUFFIX`. */
export const keptData = (): string[] =>
  fs
    .readdirSync(FIXTURES)
    .filter((name) => name.endsWith(SUFFIX))
    .map((name) => name.slice(0, -SUFFIX.length));

/** Puts the files of a fixture into a directory. `name` is its path below the fixtures, without the suffix. */
export function unpack(name: string, dir: string): void {
  execFileSync('tar', ['-xzf', archiveOf(name), '-C', dir]);
}

/** Reads what the writer of an unpacked fixture has noted. */
export const expectedIn = (dir: string): unknown =>
  JSON.parse(fs.readFileSync(path.join(dir, 'expected.json'), 'utf8'));

/** Puts `n1`, the data directory, and `objects`, the object store, into a directory. */
export function unpackOlderData(name: string, dir: string): OlderData {
  unpack(name, dir);
  return expectedIn(dir) as OlderData;
}

/** The year 2100. */
const FAR_MS = 4_102_444_800_000;
/** Databases for random commands. The known items are in the databases after these. */
const ANY_DATABASES = 3;
const ANY_COMMANDS = 800;
const EVICTED_DATABASE = 14;
/** Script whose stored value depends on `reply-forms`. */
const SET_PRICE = "redis.call('SET', KEYS[1], 19.99)";
/** Matches blocking commands, which would block the only client on an empty key. */
const BLOCKING = /^b[lrz]/;

/** A key with a known expected value. */
interface Item {
  readonly db: number;
  readonly key: string;
  /** Commands to run before the snapshot, without the key argument. */
  readonly beforeSnapshot: readonly Command[];
  readonly afterSnapshot?: readonly Command[];
  readonly value: string | readonly string[];
  readonly deadlineMs?: number;
}

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const allBytes = String.fromCharCode(...times(256, (i) => i));
const longText = times(30_000, (i) => i % 1000)
  .join(' ')
  .slice(0, 200_000);

const items: readonly Item[] = [
  ...times(60, (i) => ({
    db: 3,
    key: `number:${i}`,
    beforeSnapshot: [['SET', 37 * i - 500]],
    afterSnapshot: i % 2 === 0 ? [] : [['INCRBY', 5]],
    value: String(37 * i - 500 + 5 * (i % 2)),
  })),
  ...times(100, (i) => ({
    db: 4,
    key: `text:${i}`,
    beforeSnapshot: [['SET', 'x'.repeat(i), 'PXAT', FAR_MS + i]],
    value: 'x'.repeat(i),
    deadlineMs: FAR_MS + i,
  })),
  ...times(20, (i) => ({
    db: 15,
    key: `hash:${i}`,
    beforeSnapshot: [['HSET', 'a', i, 'b', allBytes, 'c', '']],
    afterSnapshot: [
      ['HDEL', 'c'],
      ['PEXPIREAT', FAR_MS],
    ],
    value: ['a', String(i), 'b', allBytes],
    deadlineMs: FAR_MS,
  })),
  ...times(20, (i) => ({
    db: 15,
    key: `zset:${i}`,
    beforeSnapshot: [['ZADD', 3, 'c', '-inf', 'a', 0.1, allBytes]],
    afterSnapshot: [['ZINCRBY', 0.2, allBytes]],
    value: ['a', '-inf', allBytes, '0.30000000000000004', 'c', '3'],
  })),
  { db: 3, key: 'greatest', beforeSnapshot: [['SET', '9223372036854775807']], value: '9223372036854775807' },
  {
    db: 3,
    key: 'bytes',
    beforeSnapshot: [['SET', allBytes]],
    afterSnapshot: [['APPEND', allBytes]],
    value: allBytes + allBytes,
  },
  { db: 3, key: allBytes, beforeSnapshot: [], afterSnapshot: [['SET', '']], value: '' },
  {
    db: 3,
    key: 'long',
    beforeSnapshot: [['SET', longText]],
    afterSnapshot: [['SETRANGE', 100_000, 'here']],
    value: `${longText.slice(0, 100_000)}here${longText.slice(100_004)}`,
  },
  {
    db: 3,
    key: 'large hash',
    beforeSnapshot: [['HSET', ...times(1500, (i) => [`field ${i}`, i]).flat()]],
    value: times(1500, (i) => [`field ${i}`, String(i)]).flat(),
  },
  {
    db: 3,
    key: 'large zset',
    beforeSnapshot: [['ZADD', ...times(1500, (i) => [i / 4, `member ${i}`]).flat()]],
    value: times(1500, (i) => [`member ${i}`, String(i / 4)]).flat(),
  },
  {
    db: 3,
    key: 'packed no longer',
    beforeSnapshot: [['HSET', 'a', 1]],
    afterSnapshot: [['HSET', 'b', 'y'.repeat(100)]],
    value: ['a', '1', 'b', 'y'.repeat(100)],
  },
];

const dumpLineOf = ({ db, key, value, deadlineMs = -1 }: Item): [string, string] => [
  `${db}/${key}`,
  `${deadlineMs} ${typeof value === 'string' ? value : JSON.stringify(value)}`,
];

/** The last write to this key, which comes after the snapshot, is the middle moment of every fixture. */
export const MIDDLE_KEY = 'number:31';

/** Returns a part of the dump at the middle moment. It has keys that were changed just before, and just after. */
export function middleDump(): Record<string, string> {
  const middle = items.findIndex(({ key }) => key === MIDDLE_KEY);
  const known = items.flatMap((item, i) => {
    if (i <= middle || (item.afterSnapshot ?? []).length === 0) return item;
    const [name, value] = item.beforeSnapshot[0] ?? [];
    return name === 'SET' ? { ...item, value: String(value) } : [];
  });
  return Object.fromEntries(known.map(dumpLineOf));
}

async function write(client: RespClient, part: 'beforeSnapshot' | 'afterSnapshot'): Promise<void> {
  for (const item of items) {
    await client.ask('SELECT', item.db);
    for (const [name = '', ...rest] of item[part] ?? []) await client.ask(name, item.key, ...rest);
  }
}

/** Sends every kind of write, some in transactions. The older build refuses those that it does not know. */
async function writeAnything(client: RespClient, random: Prng, rare: boolean): Promise<void> {
  const names = Object.keys(WRITES).filter(
    (name) => name !== 'holdfast|publish' && !BLOCKING.test(name) && !/^(acl|memcached)/.test(name),
  );
  for (let i = 0; i < ANY_COMMANDS; i++) {
    const call = (): Command => {
      const name = random.pick(names);
      if (RARE.has(name) && !(rare && random.chance(0.1))) return ['PERSIST', 's1'];
      return WRITES[name]!({ random, timeMs: Date.now(), appliedIndex: 1 }).map((arg) => arg as string | number);
    };
    if (i % 100 === 0) await client.ask('SELECT', random.below(ANY_DATABASES));
    if (i % 10 > 0) await client.send(...call());
    else
      await client.pipeline([
        ['WATCH', 's1'],
        ...(random.chance(0.3) ? [['INCR', 's1']] : []),
        ['MULTI'],
        call(),
        call(),
        call(),
        ['EXEC'],
      ]);
  }
}

/** Extends the short TTLs that the random commands have set, so that the keys outlive the fixture. */
async function keepForLong(client: RespClient): Promise<void> {
  for (let db = 0; db < ANY_DATABASES; db++) {
    await client.ask('SELECT', db);
    for (const key of (await client.ask('KEYS', '*')) as readonly string[]) {
      if (Number(await client.ask('PTTL', key)) > 0) await client.ask('PEXPIREAT', key, FAR_MS);
      if ((await client.ask('TYPE', key)) === 'hash') await keepFieldsForLong(client, key);
    }
  }
}

/** Extends the TTLs of a hash's fields. */
async function keepFieldsForLong(client: RespClient, key: string): Promise<void> {
  const fields = (await client.ask('HKEYS', key)) as readonly string[];
  if (fields.length === 0) return;
  const timesLeft = (await client.ask('HPTTL', key, 'FIELDS', fields.length, ...fields)) as readonly number[];
  const limited = fields.filter((_, i) => Number(timesLeft[i]) > 0);
  if (limited.length > 0) await client.ask('HPEXPIREAT', key, FAR_MS, 'FIELDS', limited.length, ...limited);
}

async function evictSome(node: TestNode, client: RespClient): Promise<void> {
  await client.ask('SELECT', EVICTED_DATABASE);
  await client.ask(
    'CONFIG',
    'SET',
    'maxmemory-policy',
    'volatile-ttl',
    'maxmemory',
    Number((await node.info('memory')).get('used_memory')) + 300_000,
  );
  await until('evictions', async () => {
    for (let i = 0; i < 50; i++) await client.send('SET', `evicted:${i}`, 'e'.repeat(9000), 'EX', 1000 + i);
    return Number((await node.info('stats')).get('evicted_keys')) > 0;
  });
  await client.ask('CONFIG', 'SET', 'maxmemory', 0);
  await client.ask('FLUSHDB');
}

async function fill(node: TestNode): Promise<void> {
  const random = new Prng(1);
  await node.withClient(async (client) => {
    await evictSome(node, client);
    await client.ask('CONFIG', 'SET', 'zset-max-listpack-entries', 100);
    await writeAnything(client, random, true);
    await write(client, 'beforeSnapshot');
    await client.ask('HOLDFAST', 'ONCE', `${Date.now()}-kept`, 'INCR', 'counted once');
    await client.ask('EVAL', SET_PRICE, 1, 'price before');
    await client.ask('SAVE');
    await write(client, 'afterSnapshot');
    await client.ask('EVAL', SET_PRICE, 1, 'price after');
    await writeAnything(client, random, false);
    await keepForLong(client);
  });
}

/** Starts one node of a commit's build, with `objects` as its object store. */
async function startOlder(commit: string, directives: readonly string[]): Promise<Cluster> {
  const main = olderBuild(commit);
  if (main === undefined) throw new Error(`the git history has no ${commit}`);
  const cluster = await startCluster({
    nodes: 1,
    cold: true,
    directives: ['--enable-debug-command', 'yes', '--archive-interval-seconds', '1', ...directives],
  });
  const places = ['--object-store', path.join(cluster.dir, 'objects'), '--unixsocket', path.join(cluster.dir, 'sock')];
  const node = cluster.node(0);
  node.main = main;
  await node.init(...places);
  node.start(...places);
  await node.waitReady();
  return cluster;
}

async function untilArchived(cluster: Cluster, index: number): Promise<void> {
  const list = ['snapshot', 'list', '--store', path.join(cluster.dir, 'objects')];
  await until(
    'all of the log to be archived',
    async () => {
      const { output } = await runHoldfast(list, undefined, cluster.node(0).main);
      return Number(/every entry from \d+ to (\d+) /.exec(output)?.[1]) >= index;
    },
    { everyMs: 1000 },
  );
}

/**
 * Recreates a fixture: runs one node of its commit, fills it with a snapshot half-way, and stops it once everything is
 * in the object store.
 */
export async function makeOlderData(name: string): Promise<void> {
  const settings = Object.entries(settingsOf(name)).flatMap(([directive, value]) => [`--${directive}`, value]);
  const cluster = await startOlder(name.replace(REDIS_8_SUFFIX, ''), settings);
  const node = cluster.node(0);
  await fill(node);
  const index = await node.appliedIndex();
  const dump = Object.fromEntries(await dumpOf(node));
  expect(dump).toMatchObject(Object.fromEntries(items.map(dumpLineOf)));
  const expected: OlderData = { index, digest: String(await node.ask('DEBUG', 'DIGEST')), dump };
  await untilArchived(cluster, index);
  expect(await node.stop()).toEqual({ code: 0, signal: null });
  fs.writeFileSync(path.join(cluster.dir, 'expected.json'), JSON.stringify(expected, undefined, 1));
  pack(cluster.dir, ['n1', 'objects', 'expected.json'], archiveOf(name));
}

/** Elements of two queues. The first is too long for a socket's buffer, so a client that does not read never has it. */
export const JOBS = ['j'.repeat(1_000_000), 'second'] as const;

/**
 * Recreates the fixture of a node that was killed with two kept pops: one in the snapshot, from the list `queue:list`,
 * and one after it, from the sorted set `queue:zset`.
 */
export async function makeKeptPops(commit: string): Promise<void> {
  const cluster = await startOlder(commit, ['--reliable-pops', 'queue:*']);
  const node = cluster.node(0);
  const popUnread = async (command: readonly string[], kept: string): Promise<void> => {
    const socket = connect(path.join(cluster.dir, 'sock')).pause();
    onTestFinished(() => void socket.destroy());
    socket.write(encodeCommand(command));
    await until('the pop', async () => (await node.info('stats')).get('kept_pops') === kept);
  };
  await node.ask('RPUSH', 'queue:list', ...JOBS);
  await node.ask('ZADD', 'queue:zset', 1, JOBS[0], 2, JOBS[1]);
  await popUnread(['LPOP', 'queue:list'], '1');
  await node.save();
  await popUnread(['ZPOPMIN', 'queue:zset'], '2');
  const index = await node.appliedIndex();
  await untilArchived(cluster, index);
  expect((await node.info('stats')).get('kept_pops')).toBe('2');
  await node.kill9();
  fs.writeFileSync(path.join(cluster.dir, 'expected.json'), JSON.stringify({ index }));
  pack(cluster.dir, ['n1', 'objects', 'expected.json'], archiveOf(`kept-pops/${commit}`));
}

/** Packs these files and folders of `dir` into a fixture. */
export function pack(dir: string, names: readonly string[], archive: string): void {
  const tar = path.join(dir, 'all.tar');
  execFileSync('tar', ['--sparse', '--owner=0', '--group=0', '-C', dir, '-cf', tar, ...names]);
  execFileSync('gzip', ['-9n', tar]);
  fs.mkdirSync(path.dirname(archive), { recursive: true });
  fs.copyFileSync(`${tar}.gz`, archive);
}
