// Sources that restrict their user as a managed service does, a proxy before them, and a comparison of all that clients
// can read.
import net from 'node:net';
import { expect, onTestFinished } from 'vitest';
import { Oracle } from '../../commands/oracle.ts';
import { HoldfastProcess } from './node-process.ts';
import type { HasPort } from './redis-cluster.ts';
import { ErrorReply, type Reply, RespClient } from './resp.ts';
import { until } from './until.ts';

/** Rights that docs/migration.md names, and no others: neither PSYNC, SYNC, CONFIG nor CLIENT PAUSE. */
export const SCAN_RIGHTS =
  '~* &* +scan +dump +pexpiretime +pttl +time +select +info +memory|usage +function|list +psubscribe +punsubscribe +ping +cluster|nodes';

export const addUser = (client: RespClient, ...more: string[]): Promise<Reply> =>
  client.ask('ACL', 'SETUSER', 'mover', 'reset', 'on', '>secret', ...SCAN_RIGHTS.split(' '), ...more);

export interface Source extends HasPort {
  readonly client: RespClient;
}

export async function startSource(program = 'redis-server', ...options: string[]): Promise<Source> {
  const server = await Oracle.startOf(program, ...options);
  onTestFinished(() => server.stop());
  const client = await RespClient.connect(server.port);
  await addUser(client);
  return { port: server.port, client };
}

export function startImportOf(url: string, to: HasPort, ...more: string[]): HoldfastProcess {
  const run = new HoldfastProcess(['import', url, '--to', `127.0.0.1:${to.port}`, ...more]);
  onTestFinished(() => run.kill('SIGKILL'));
  return run;
}

export const urlOf = ({ port }: HasPort): string => `redis://mover:secret@127.0.0.1:${port}`;

export const startScan = (from: HasPort, to: HasPort, ...more: string[]): HoldfastProcess =>
  startImportOf(urlOf(from), to, '--scan', ...more);

export interface SourceProxy extends HasPort {
  /** Runs the action before the server gets the next request that matches. */
  before(pattern: RegExp, action: () => Promise<unknown>): void;
  /** Replaces text in all later requests. */
  rewrite(pattern: RegExp, text: string): void;
}

/** Starts a proxy that leads each connection to the next of the servers. */
export async function startProxy(servers: readonly HasPort[]): Promise<SourceProxy> {
  let trap: { readonly pattern: RegExp; readonly action: () => Promise<unknown> } | undefined;
  let rewritten = (chunk: Buffer): Buffer => chunk;
  let turn = 0;
  const proxy = net.createServer((socket) => {
    const upstream = net.connect(servers[turn++ % servers.length]!.port, '127.0.0.1');
    let passed: Promise<unknown> = Promise.resolve();
    socket.on('data', (chunk: Buffer) => {
      const sprung = trap?.pattern.test(chunk.toString('latin1')) === true ? trap : undefined;
      if (sprung !== undefined) trap = undefined;
      passed = passed.then(() => sprung?.action()).then(() => upstream.write(rewritten(chunk)));
    });
    upstream.pipe(socket);
    for (const [one, other] of [
      [socket, upstream],
      [upstream, socket],
    ] as const)
      one.on('error', () => other.destroy()).on('close', () => other.destroy());
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void proxy.close());
  return {
    port: (proxy.address() as net.AddressInfo).port,
    before: (pattern, action) => (trap = { pattern, action }),
    rewrite: (pattern, text) =>
      (rewritten = (chunk) => Buffer.from(chunk.toString('latin1').replace(pattern, text), 'latin1')),
  };
}

const listOf = (reply: Reply | undefined): readonly Reply[] => reply as readonly Reply[];
const pairsOf = (reply: Reply): (readonly [string, Reply])[] =>
  listOf(reply).flatMap((name, i) => (i % 2 === 0 ? [[name as string, listOf(reply)[i + 1]!] as const] : []));

async function hashOf(client: RespClient, key: string): Promise<unknown> {
  const pairs = pairsOf(await client.ask('HGETALL', key)).sort(([a], [b]) => (a < b ? -1 : 1));
  const deadlines = await client.send('HPEXPIRETIME', key, 'FIELDS', pairs.length, ...pairs.map(([field]) => field));
  // Redis 7.0 has no field TTLs.
  return [pairs, deadlines instanceof ErrorReply ? pairs.map(() => -1) : deadlines];
}

async function streamOf(client: RespClient, key: string): Promise<unknown> {
  const groups = listOf(await client.ask('XINFO', 'GROUPS', key)).map(async (fields) => {
    const group = new Map(pairsOf(fields));
    const pending = listOf(await client.ask('XPENDING', key, group.get('name') as string, '-', '+', 1e6)).map(listOf);
    const entries = pending.map(([id, consumer, , deliveries]) => [id, consumer, deliveries]);
    return [group.get('name'), group.get('consumers'), group.get('last-delivered-id'), entries];
  });
  return [await Promise.all(groups), await client.ask('XRANGE', key, '-', '+')];
}

async function valueOf(client: RespClient, key: string): Promise<unknown> {
  const type = await client.ask('TYPE', key);
  if (type === 'hash') return hashOf(client, key);
  if (type === 'stream') return streamOf(client, key);
  if (type === 'list') return client.ask('LRANGE', key, 0, -1);
  if (type === 'set') return (listOf(await client.ask('SMEMBERS', key)) as string[]).toSorted();
  if (type !== 'zset') return client.ask('GET', key);
  const scored = pairsOf(await client.ask('ZRANGE', key, 0, -1, 'WITHSCORES'));
  return scored.map(([member, score]) => [member, String(Number((score as string).replace('inf', 'Infinity')))]);
}

/** Returns a line for each key of each database. */
async function linesOf({ port }: HasPort): Promise<string[]> {
  const client = await RespClient.connect(port);
  try {
    const lines: string[][] = [];
    for (const [, db] of ((await client.ask('INFO', 'keyspace')) as string).matchAll(/^db(\d+):/gm)) {
      await client.ask('SELECT', db!);
      const lineOf = async (key: string): Promise<string> =>
        JSON.stringify([db, key, await client.ask('PEXPIRETIME', key), await valueOf(client, key)]);
      lines.push(await Promise.all(((await client.ask('KEYS', '*')) as string[]).map(lineOf)));
    }
    return lines.flat();
  } finally {
    client.close();
  }
}

/** Waits until both sides have the same keys, deadlines and contents: a key may expire between the two looks. */
export async function expectSameContents(
  ones: readonly HasPort[],
  others: readonly HasPort[],
  why = '',
): Promise<void> {
  const all = async (servers: readonly HasPort[]): Promise<Set<string>> =>
    new Set((await Promise.all(servers.map(linesOf))).flat());
  const keys = await until(`the same contents ${why}`, async () => {
    const [first, second] = await Promise.all([all(ones), all(others)]);
    const only = (these: Set<string>, those: Set<string>): string[] =>
      [...these].filter((line) => !those.has(line)).map((line) => line.slice(0, 400));
    const differing = [only(first, second), only(second, first)];
    if (differing.flat().length > 0)
      throw new Error(differing.map((lines) => lines.slice(0, 5).join(' ')).join(' <> '));
    return first.size;
  });
  expect(keys).toBeGreaterThan(0);
}

export const libraryOf = (name: string, result: number): string =>
  `#!lua name=${name}\nredis.register_function{function_name='${name}', callback=function() return ${result} end, flags={'no-writes'}}`;

/** Returns commands that make a key of every type. Some have other payloads in Redis than in Holdfast. */
export function everyType(): (string | number)[][] {
  const many = Array.from({ length: 600 }, (_, i) => [i, `member:${i}`]).flat();
  return [
    ['SET', 'binary \x00\xff\r\n', '\x00\xfe'],
    ['SET', 'compressed', 'a'.repeat(500), 'EX', 100_000],
    ['RPUSH', 'a list', ...many],
    ['SADD', 'a set', ...many],
    ['HSET', 'a hash', ...many],
    ['ZADD', 'a zset', ...many],
    ['XADD', 'jobs', '1-1', 'f', 'v'],
    ['XADD', 'jobs', '1-2', 'f', 'w'],
    ['XGROUP', 'CREATE', 'jobs', 'workers', 0],
    ['XREADGROUP', 'GROUP', 'workers', 'one', 'STREAMS', 'jobs', '>'],
  ];
}
