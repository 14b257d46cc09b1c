// `holdfast import --scan` on its bad days and from other servers, and the import of one file for each shard.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { REDIS_8, VALKEY_9, whyMissing } from '../../scripts/newer-servers.mjs';
import { oracleMissing } from '../commands/oracle.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { sharedCluster, tempDir } from './lib/cluster.ts';
import {
  addUser,
  everyType,
  expectSameContents,
  libraryOf,
  SCAN_RIGHTS,
  type Source,
  startImportOf,
  startProxy,
  startScan,
  startSource,
  urlOf,
} from './lib/managed-source.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { cutOver, ended, type RedisCluster, startRedisCluster } from './lib/redis-cluster.ts';
import { startShards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const READY = /all keys were compared, and (\d+) repaired.*kill -USR2/;
const SCAN = /\bSCAN\r\n/;

const fill = async (cluster: RedisCluster): Promise<unknown> =>
  Promise.all(Array.from({ length: 300 }, (_, i) => cluster.ask('INCR', `counter:${i}`)));

async function callsOf({ client }: Source, name: string): Promise<number> {
  const stats = (await client.ask('INFO', 'commandstats')) as string;
  return Number(new RegExp(`cmdstat_${name}:calls=(\\d+)`).exec(stats)?.[1] ?? 0);
}

describe.skipIf(oracleMissing !== undefined)('an import from a managed service', () => {
  const cluster = sharedCluster({ nodes: 1 });
  const node = (): TestNode => cluster().node(0);
  const forgetLibraries = (): void => onTestFinished(async () => void (await node().ask('FUNCTION', 'FLUSH')));

  test('needs the rights that the manual names', () => {
    const manual = fs.readFileSync(path.join(import.meta.dirname, '../../docs/migration.md'), 'utf8');
    expect(manual).toContain(SCAN_RIGHTS);
  });

  test('aborts the cut-over at a write without a notification, and at a write to the target', async () => {
    const source = await startSource();
    const proxy = await startProxy([source]);
    await source.client.pipeline(everyType());
    const run = startScan(proxy, node());
    expect(await run.says(READY)).toContain('and 0 repaired');
    await source.client.ask('SET', 'unheard', 1);
    await run.says(/takes writes, but sends no notifications/);
    proxy.before(SCAN, () => source.client.ask('XACK', 'jobs', 'workers', '1-1'));
    run.kill('SIGUSR2');
    await run.says(/the cut-over was aborted: .* has run XACK\. The import continues.*kill -USR2/);
    proxy.before(SCAN, () => node().ask('DEL', 'a list'));
    run.kill('SIGUSR2');
    await run.says(/aborted: .* has 8 keys, and should have 9: another client writes there.*kill -USR2/);
    await cutOver(run);
    await expectSameContents([source], [node()]);
  });

  test('ends at a write with --cut-over, and is resumed', async () => {
    const source = await startSource();
    const proxy = await startProxy([source]);
    await source.client.pipeline([
      ['SET', 'a', 1],
      ['FUNCTION', 'LOAD', libraryOf('one', 1)],
    ]);
    forgetLibraries();
    // Only the check, the start and the cut-over read the libraries.
    const atRead = (count: number): void =>
      proxy.before(/WITHCODE/, () =>
        count === 1 ? source.client.ask('INCR', 'a') : Promise.resolve(atRead(count - 1)),
      );
    atRead(3);
    expect(await ended(startScan(proxy, node(), '--cut-over'), 1)).toMatch(
      /aborted: .* has run INCR\. Stop all writers/,
    );
    expect(await ended(startScan(source, node(), '--cut-over'), 0)).toContain('resuming the import after 1 of 1 keys');
    await expectSameContents([source], [node()]);
  });

  test('does not resume from another source, which would delete the keys of the first', async () => {
    const [first, second] = [await startSource(), await startSource()];
    await Promise.all([first.client.ask('SET', 'first', 1), second.client.ask('SET', 'second', 1)]);
    const run = startScan(first, node());
    await run.says(READY);
    run.kill('SIGKILL');
    await run.exited;
    expect(await ended(startScan(second, node(), '--cut-over'), 1)).toMatch(/came from another source.*--flush/);
    expect(await node().ask('MGET', 'first', 'second')).toEqual(['1', null]);
    await ended(startScan(second, node(), '--cut-over', '--flush'), 0);
    await expectSameContents([second], [node()]);
  });

  test('follows a planned failover behind one name, and resumes after it', async () => {
    const notifying = ['--notify-keyspace-events', 'EA', '--repl-diskless-sync-delay', '0'];
    notifying.push('--repl-diskless-load', 'swapdb');
    const old = await startSource('redis-server', ...notifying);
    const next = await startSource('redis-server', ...notifying);
    await old.client.ask('SET', 'before', 1);
    await next.client.ask('REPLICAOF', '127.0.0.1', old.port);
    await until('the replica to have the key', async () => (await next.client.ask('EXISTS', 'before')) === 1);
    const behindName = [old];
    const name = await startProxy(behindName);
    const run = startScan(name, node());
    await run.says(READY);
    await next.client.ask('REPLICAOF', 'NO', 'ONE');
    behindName[0] = next;
    // The old master keeps its connections, and gets no more writes.
    await old.client.ask('REPLICAOF', '127.0.0.1', await freePort());
    await run.says(
      /has restarted or failed over[^]*were lost \(another master has its keys\)[^]*all keys were compared/,
    );
    await next.client.ask('SET', 'after', 1);
    await until('the new key to be copied', async () => (await node().ask('GET', 'after')) === '1');
    run.kill('SIGKILL');
    await run.exited;
    expect(await ended(startScan(name, node(), '--cut-over'), 0)).toContain('resuming the import');
    await expectSameContents([next], [node()]);
  });

  test('lets nothing expire here before the cut-over, which an expiry at the source does not abort', async () => {
    const source = await startSource();
    const { client } = source;
    const proxy = await startProxy([source]);
    await client.pipeline([
      ['MSET', 'stays', 1, 'lapses', 1],
      ['SET', 'extended', 1, 'EX', 100_000],
    ]);
    const run = startScan(proxy, node());
    await run.says(READY);
    // This stands for a deadline that has passed here, and that the source has extended without a notification.
    await node().withClient((own) =>
      own.pipeline([['MULTI'], ['HOLDFAST', 'IMPORTED'], ['PEXPIREAT', 'extended', 1000], ['EXEC']]),
    );
    expect([await node().ask('GET', 'extended'), await node().ask('DBSIZE')]).toEqual([null, 3 + 1]);
    await client.ask('PEXPIRE', 'lapses', 1000);
    proxy.before(SCAN, () => until('the key to expire', async () => (await client.ask('EXISTS', 'lapses')) === 0));
    expect(await cutOver(run)).toContain('repaired 2 keys');
    await expectSameContents([source], [node()]);
  });

  test('keeps to its rate, resumes after a kill without copying again, and outlasts a restart of the target', async () => {
    const source = await startSource();
    await source.client.ask('DEBUG', 'POPULATE', 3000);
    const startMs = performance.now();
    const first = startScan(source, node(), '--keys-per-second', '200');
    await until('a part to be copied', async () => Number(await node().ask('DBSIZE')) > 600);
    first.kill('SIGKILL');
    await first.exited;
    expect(await callsOf(source, 'dump')).toBeLessThan((200 * (performance.now() - startMs)) / 1000 + 250);
    expect(await ended(startImportOf(`redis://127.0.0.1:${source.port}`, node()), 1)).toContain('--flush');

    const dumps = await callsOf(source, 'dump');
    const second = startScan(source, node());
    const resumed = Number(/\d+/.exec(await second.says(/resuming the import after \d+ of 3000 keys/))![0]);
    expect(resumed).toBeGreaterThan(300);
    expect(await second.says(READY)).toContain('and 0 repaired');
    // The check read its sample, the rest was copied, and all was compared once.
    const sampled = 1000;
    expect((await callsOf(source, 'dump')) - dumps).toBeLessThan(sampled + 3000 - resumed + 3000 + 250);
    await node().kill9();
    node().start();
    await source.client.ask('DEL', 'key:7');
    await cutOver(second);
    await expectSameContents([source], [node()]);
  });

  test.for([REDIS_8, VALKEY_9])('takes field TTLs and large values from $name $version', async (server, { skip }) => {
    skip(whyMissing(server) !== undefined);
    const source = await startSource(server.program);
    const { client } = source;
    const members = Array.from({ length: 3000 }, (_, i) => `${i}`.padEnd(1000, String(i)));
    await client.pipeline([...everyType(), ['SADD', 'large', ...members], ['HSET', 'small', 'a', 1, 'b', 2]]);
    await client.ask('HEXPIRE', 'a hash', 100_000, 'FIELDS', 2, 5, 6);
    await client.ask('HEXPIRE', 'small', 100_000, 'FIELDS', 1, 'a');
    const run = startScan(source, node());
    expect(await run.says(READY)).toContain('and 0 repaired');
    await client.ask('HEXPIRE', 'a hash', 200_000, 'FIELDS', 1, 5);
    await client.ask('SREM', 'large', members[7]!);
    // A new hash table has the same members in another order.
    await client.pipeline([
      ['SUNIONSTORE', 'other', 'a set'],
      ['RENAME', 'other', 'a set'],
    ]);
    expect(await cutOver(run)).toContain('repaired 2 keys');
    await expectSameContents([source], [node()]);
  });

  test.skipIf(whyMissing(REDIS_8) !== undefined)('stops at unsupported data, unless told to skip them', async () => {
    const { client, port } = await startSource(REDIS_8.program);
    await client.pipeline([
      ['ARSET', 'array', 0, 'x'],
      ['SET', 'kept', 1],
    ]);
    expect(await ended(startScan({ port }, node()), 1)).toMatch(/1 arrays: "array"\n.*--skip-unsupported/);
    await client.ask('SET', 'holdfast:import', 'mine');
    const output = await ended(startScan({ port }, node(), '--skip-unsupported', '--cut-over'), 0);
    const report = output.slice(output.indexOf('except for what was skipped'));
    for (const line of ['1 arrays: "array"', 'the import needs: "holdfast:import"']) expect(report).toContain(line);
    expect(await node().ask('KEYS', '*')).toEqual(['kept']);
  });

  test('reads by TLS from a server without PEXPIRETIME, MEMORY, FUNCTION and PSUBSCRIBE', async () => {
    const ca = new ThrowawayCa();
    onTestFinished(() => ca.dispose());
    const [{ cert, key }, tlsPort] = [ca.sign('source'), await freePort()];
    const tls = [
      '--tls-port',
      `${tlsPort}`,
      '--tls-cert-file',
      cert,
      '--tls-key-file',
      key,
      '--tls-auth-clients',
      'no',
    ];
    const absent = ['PEXPIRETIME', 'MEMORY', 'FUNCTION', 'PSUBSCRIBE', 'PSYNC', 'CONFIG'];
    const { client } = await startSource(
      'redis-server',
      ...tls,
      ...absent.flatMap((name) => ['--rename-command', name, `hidden-${name}`]),
    );
    await client.pipeline([
      ['SET', 'dated', 1, 'PXAT', 4e12],
      ['SET', 'plain', 2],
    ]);
    const start = (...more: string[]): ReturnType<typeof startImportOf> =>
      startImportOf(`rediss://127.0.0.1:${tlsPort}`, node(), '--source-cacert', ca.cert, ...more);
    expect(await ended(start(), 1)).toMatch(/answered PSYNC with: ERR unknown command.*\n.*add --scan/);
    expect(await ended(start('--scan', '--cut-over'), 0)).toMatch(/warning: .* answered PSUBSCRIBE with: ERR unknown/);
    expect([await node().ask('PEXPIRETIME', 'plain'), await node().ask('GET', 'dated')]).toEqual([-1, '1']);
    expect(Math.abs(Number(await node().ask('PEXPIRETIME', 'dated')) - 4e12)).toBeLessThan(60_000);
  });

  test('refuses bad options, a missing right, and a target with data of its own', async () => {
    const source = await startSource();
    const refusal = (...more: string[]): Promise<string> => ended(startScan(source, node(), ...more), 1);
    await source.client.ask('SET', 'a', 1);
    expect(await refusal('--keys-per-second', '0')).toContain(
      "--keys-per-second must be a whole number from 1 to 999999999, not '0'",
    );
    expect(await ended(startImportOf(urlOf(source), node(), '--mib-per-second', '5'), 1)).toContain('needs --scan');
    expect(await ended(startImportOf(`redis://127.0.0.1:${node().port}`, node(), '--scan'), 1)).toContain(
      'is a Holdfast node',
    );
    forgetLibraries();
    await node().ask('FUNCTION', 'LOAD', libraryOf('mine', 1));
    expect(await refusal()).toContain('has the function library mine, which the source lacks');
    await node().ask('SET', 'mine', 1);
    expect(await refusal()).toContain('is not empty');
    await addUser(source.client, '-dump');
    expect(await refusal('--flush')).toMatch(/answered DUMP with: NOPERM/);
    expect(await node().ask('GET', 'mine')).toBe('1');
    await addUser(source.client);
    await ended(startScan(source, node(), '--flush', '--cut-over'), 0);
    await expectSameContents([source], [node()]);
  });

  test('finds the masters behind a name that leads to any of them, and follows a failover', async () => {
    const source = await startRedisCluster(2);
    const replica = await source.addReplica(source.masters[0]!);
    await Promise.all([...source.masters, replica].map(({ client }) => addUser(client)));
    await fill(source);
    const run = startScan(await startProxy(source.masters), node());
    await run.says(/300 keys were copied[^]*kill -USR2/);
    await source.masters[0]!.client.ask('WAIT', 1, 0);
    await source.masters[0]!.server.stop();
    await replica.client.ask('CLUSTER', 'FAILOVER', 'TAKEOVER');
    source.masters[0] = replica;
    await run.says(/were lost[^]*all keys were compared/);
    await until('the new master to take writes', () => fill(source));
    await cutOver(run);
    await expectSameContents(source.masters, [node()]);
  });

  test('takes a file for each master into one cluster and into shards, and refuses files that overlap', async () => {
    const [source, shards] = await Promise.all([startRedisCluster(3), startShards({ nodes: [1, 1] })]);
    const dir = tempDir();
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    forgetLibraries();
    await source.onAll('FUNCTION', 'LOAD', libraryOf('everywhere', 3));
    await Promise.all([fill(source), ...source.masters.map(({ client }) => client.pipeline(everyType()))]);
    await source.onAll('SAVE');
    const folder = ((await source.masters[0]!.client.ask('CONFIG', 'GET', 'dir')) as string[])[1]!;
    const files = source.masters.map(({ busPort }) => path.join(folder, `${busPort}.rdb`));
    const importInto = async ({ port }: TestNode, names: readonly string[]): Promise<string> =>
      (await runHoldfast(['import', ...names, '--to', `127.0.0.1:${port}`])).output;

    const [again, damaged] = [path.join(dir, 'again.rdb'), path.join(dir, 'damaged.rdb')];
    fs.copyFileSync(files[0]!, again);
    fs.writeFileSync(damaged, fs.readFileSync(files[2]!).subarray(0, -20));
    expect(await importInto(node(), [...files, again])).toMatch(/again.rdb both have keys of slot.*nothing was sent/);
    expect(await importInto(node(), [...files.slice(0, 2), damaged])).toMatch(/damaged.rdb: .*nothing was sent/);
    expect(await importInto(node(), [...files, '--check'])).toMatch(/^the check found no problem/);
    const gap = /^warning: no file has a key in the slots 5\d{3}-1[01]\d{3},/;
    expect(await importInto(node(), [files[0]!, files[2]!, '--check'])).toMatch(gap);
    expect(await node().ask('DBSIZE')).toBe(0);
    expect(await importInto(node(), [files[0]!, files[2]!])).toMatch(gap);
    await node().ask('FLUSHALL');
    await node().ask('FUNCTION', 'FLUSH');
    for (const targets of [[node()], shards.alive]) {
      expect(await importInto(targets.at(-1)!, files)).toContain(
        'imported 307 keys and 1 function libraries of 3 files',
      );
      await expectSameContents(source.masters, targets);
      for (const target of targets) expect(await target.ask('FCALL_RO', 'everywhere', 0)).toBe(3);
    }
  });
});
