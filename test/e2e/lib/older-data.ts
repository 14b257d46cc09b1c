// Fixtures written by earlier commits: a node's data directory, its object store, and a dump of the node's data.
// `makeOlderData` creates them.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { RARE, WRITES } from '../../snapshots/any-command.ts';
import { dumpOf, startCluster } from './cluster.ts';
import { runHoldfast, type TestNode } from './node-process.ts';
import { olderBuild } from './older-build.ts';
import type { RespClient } from './resp.ts';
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
const archiveOf = (commit: string): string => path.join(FIXTURES, commit + SUFFIX);

/** The commits whose data are kept. */
export const keptCommits = (): string[] =>
  fs
    .readdirSync(FIXTURES)
    .filter((name) => name.endsWith(SUFFIX))
    .map((name) => name.slice(0, -SUFFIX.length));

/** Puts `n1`, the data directory, and `objects`, the object store, into a directory. */
export function unpackOlderData(commit: string, dir: string): OlderData {
  execFileSync('tar', ['-xzf', archiveOf(commit), '-C', dir]);
  return JSON.parse(fs.readFileSync(path.join(dir, 'expected.json'), 'utf8')) as OlderData;
}

/** The year 2100. */
const FAR_MS = 4_102_444_800_000;
/** Databases for random commands. The known items are in the databases after these. */
const ANY_DATABASES = 3;
const ANY_COMMANDS = 2500;
const EVICTED_DATABASE = 14;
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

/** Extends the TTLs of a hash's fields. Builds before machine version 3 have none, and answer with an error. */
async function keepFieldsForLong(client: RespClient, key: string): Promise<void> {
  const fields = (await client.ask('HKEYS', key)) as readonly string[];
  if (fields.length === 0) return;
  const timesLeft = await client.send('HPTTL', key, 'FIELDS', fields.length, ...fields);
  if (!Array.isArray(timesLeft)) return;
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
    // Builds before machine version 5 refuse this.
    await client.send('HOLDFAST', 'ONCE', `${Date.now()}-kept`, 'INCR', 'counted once');
    await client.ask('SAVE');
    await write(client, 'afterSnapshot');
    await writeAnything(client, random, false);
    await keepForLong(client);
  });
}

/**
 * Recreates a commit's fixture: runs one node of that build, fills it with a snapshot half-way, and stops it once
 * everything is in the object store.
 */
export async function makeOlderData(commit: string): Promise<void> {
  const main = olderBuild(commit);
  if (main === undefined) throw new Error(`the git history has no ${commit}`);
  const cluster = await startCluster({
    nodes: 1,
    cold: true,
    directives: ['--enable-debug-command', 'yes', '--archive-interval-seconds', '1'],
  });
  const store = path.join(cluster.dir, 'objects');
  const node = cluster.node(0);
  node.main = main;
  await node.init('--object-store', store);
  node.start('--object-store', store);
  await node.waitReady();
  await fill(node);
  const index = await node.appliedIndex();
  const dump = Object.fromEntries(await dumpOf(node));
  for (const { db, key, value, deadlineMs = -1 } of items) {
    expect(dump[`${db}/${key}`], key).toBe(
      `${deadlineMs} ${typeof value === 'string' ? value : JSON.stringify(value)}`,
    );
  }
  const expected: OlderData = { index, digest: String(await node.ask('DEBUG', 'DIGEST')), dump };
  await until(
    'all of the log to be archived',
    async () => {
      const { output } = await runHoldfast(['snapshot', 'list', '--from', store], undefined, main);
      return Number(/every entry from \d+ to (\d+) /.exec(output)?.[1]) >= index;
    },
    { everyMs: 1000 },
  );
  expect(await node.stop()).toEqual({ code: 0, signal: null });
  fs.writeFileSync(path.join(cluster.dir, 'expected.json'), JSON.stringify(expected, undefined, 1));
  pack(cluster.dir, ['n1', 'objects', 'expected.json'], archiveOf(commit));
}

/** Packs these files and folders of `dir` into a fixture. */
export function pack(dir: string, names: readonly string[], archive: string): void {
  const tar = path.join(dir, 'all.tar');
  execFileSync('tar', ['--sparse', '--owner=0', '--group=0', '-C', dir, '-cf', tar, ...names]);
  execFileSync('gzip', ['-9n', tar]);
  fs.mkdirSync(path.dirname(archive), { recursive: true });
  fs.copyFileSync(`${tar}.gz`, archive);
}
