// Imports and exports meet the ways of managed services one at a time, and --check names what would fail.
// Tier: all
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { oracleMissing } from '../commands/oracle.ts';
import { datedValkeyHash, sealed } from '../lib/payloads.ts';
import { sharedCluster, tempDir } from './lib/cluster.ts';
import {
  everyType,
  expectSameContents,
  libraryOf,
  SCAN_RIGHTS,
  type Source,
  startProxy,
  startSource,
} from './lib/managed-source.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { cutOver, ended, startImport } from './lib/redis-cluster.ts';
import { EXPORT_RIGHTS, LIVE_RIGHTS, StandIn } from './lib/stand-in.ts';
import { pause, until } from './lib/until.ts';

const INVITED = /kill -USR2/;
const COMPARED = /all keys were compared.*kill -USR2/;
const SERVICE_KEY = 'ElastiCacheMasterReplicationTimestamp';
const BEAT_MS = 20;
const SHAPES = [
  ['one server', undefined],
  ['a cluster', 2],
] as const;

/** Returns all that a check must leave as it was. */
async function stateOf({ client }: Source): Promise<unknown> {
  const info = (await client.ask('INFO', 'all')) as string;
  const fields = info.match(/^(?:rdb_changes_since_last_save|role|sync_full|number_of_libraries|db\d+):[^,\r]*/gm);
  return [
    fields,
    await client.ask('CONFIG', 'GET', '*'),
    await client.ask('ACL', 'LIST'),
    await client.ask('DEBUG', 'DIGEST'),
  ];
}

/** Makes the stand-in answer DUMP of a new key with another payload. */
async function addForeignValue(service: StandIn, key: string, payload: Buffer): Promise<void> {
  const { client } = service.servers[0]!;
  await client.ask('HSET', key, 'stands', 'in');
  const bulk = (bytes: string): string => `$${bytes.length}\r\n${bytes}`;
  service.swap = [bulk((await client.ask('DUMP', key)) as string), bulk(payload.toString('latin1'))];
}

describe.skipIf(oracleMissing !== undefined)('beside a managed service', () => {
  const cluster = sharedCluster({ nodes: 1, directives: ['--enable-debug-command', 'yes'] });
  const node = (): TestNode => cluster().node(0);
  const tidyTarget = (): void =>
    onTestFinished(async () => {
      await node().ask('HOLDFAST', 'WRITABLE');
      await node().ask('FUNCTION', 'FLUSH');
    });

  test('the manual names the rights that these tests give', () => {
    const manual = fs.readFileSync(path.join(import.meta.dirname, '../../docs/migration.md'), 'utf8');
    for (const rights of [EXPORT_RIGHTS, LIVE_RIGHTS]) expect(manual).toContain(rights);
  });

  test('an import from a cluster needs no login after its start', async () => {
    const service = await StandIn.start({ expiresLogins: true, masters: 2 });
    await Promise.all(service.servers.map(({ client }) => client.pipeline(everyType())));
    const run = service.startImport(node(), '--scan');
    await run.says(COMPARED);
    await service.expireToken();
    expect(await cutOver(run)).not.toContain('WRONGPASS');
    await expectSameContents(service.servers, [node()]);
  });

  test.for(SHAPES)('an import by replication from %s outlives its tokens', async ([, masters]) => {
    const service = await StandIn.start({ expiresLogins: true, masters });
    await service.onAll('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    await service.grant(`${LIVE_RIGHTS} +cluster|nodes +function|list`);
    await Promise.all(service.servers.map(({ client }) => client.pipeline(everyType())));
    const run = service.startImport(node());
    await run.says(INVITED);
    await service.expireToken();
    service.cutConnections();
    await run.says(/waiting: .*WRONGPASS.* No cut-over is possible meanwhile/);
    service.renewToken();
    await run.says(/all nodes answer again.*kill -USR2/);
    await service.untilSlotsAreAsked();
    await service.expireToken();
    await cutOver(run);
    await service.onAll('CLIENT', 'UNPAUSE');
    await expectSameContents(service.servers, [node()]);
  });

  test('an import by replication pauses the new master after a failover behind one name', async () => {
    const options = ['--repl-diskless-sync-delay', '0', '--repl-diskless-load', 'swapdb'];
    const [old, next] = [await startSource('redis-server', ...options), await startSource('redis-server', ...options)];
    await old.client.ask('SET', 'before', 1);
    await next.client.ask('REPLICAOF', '127.0.0.1', old.port);
    await until('the replica to have the key', async () => (await next.client.ask('EXISTS', 'before')) === 1);
    const behindName = [old];
    const run = startImport(await startProxy(behindName), node());
    await run.says(INVITED);
    behindName[0] = next;
    // The old master becomes a replica, and keeps its clients.
    await old.client.ask('FAILOVER', 'TO', '127.0.0.1', next.port);
    await until('the new master to take a write', () => next.client.ask('SET', 'after', 1));
    await until('the new key to be copied', async () => (await node().ask('GET', 'after')) === '1');
    await cutOver(run);
    // The pause is set for the last writes, then made to last, and confirmed at the end.
    expect(await next.client.ask('INFO', 'commandstats')).toMatch(/^cmdstat_client\|pause:calls=3,/m);
  });

  test('an import by replication calls the cut-over off if its master is demoted during the pause', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await service.grant(LIVE_RIGHTS);
    await client.pipeline([
      ['CONFIG', 'SET', 'repl-diskless-sync-delay', 0],
      ['SET', 'a', 1],
    ]);
    const run = service.startImport(node());
    await run.says(INVITED);
    const demote = async (): Promise<unknown> => client.ask('REPLICAOF', '127.0.0.1', await freePort());
    // The second CLIENT PAUSE comes once the last write has arrived.
    service.before('CLIENT', () => Promise.resolve(service.before('CLIENT', demote)));
    run.kill('SIGUSR2');
    expect(await ended(run, 1)).toMatch(/called off, and writes resume: .* is no longer the master/);
    expect(await client.ask('INFO', 'commandstats')).toContain('cmdstat_client|unpause:calls=1');
  });

  test('an export to a replica is resumed, and one as a client passes beside a full target and the key of its service', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    tidyTarget();
    await service.grant('~* +@all');
    await client.ask('CONFIG', 'SET', 'repl-diskless-load', 'swapdb');
    await node().withClient((own) => own.pipeline(everyType()));
    const first = service.startExport(node());
    await first.says(INVITED);
    first.kill('SIGKILL');
    await first.exited;
    await ended(service.startExport(node(), '--cut-over'), 0);
    await node().ask('HOLDFAST', 'WRITABLE');

    await service.grant(EXPORT_RIGHTS);
    await client.ask('CONFIG', 'SET', 'maxmemory', 1);
    expect(await ended(service.startExport(node(), '--as-client', '--flush', '--check'), 0)).toMatch(
      /^not tried: .*OOM/m,
    );
    await client.pipeline([['CONFIG', 'SET', 'maxmemory', 0], ['FLUSHALL'], ['SET', SERVICE_KEY, 1]]);
    await ended(service.startExport(node(), '--as-client', '--cut-over'), 0);
    expect(await client.ask('DEL', SERVICE_KEY)).toBe(1);
    await expectSameContents(service.servers, [node()]);
  });

  test('an order to cut over waits for a login that fails, and compares nothing meanwhile', async () => {
    const service = await StandIn.start({ expiresLogins: true });
    await service.servers[0]!.client.pipeline(everyType());
    const run = service.startImport(node(), '--scan');
    await run.says(COMPARED);
    await service.expireToken();
    service.cutConnections();
    await run.says(/WRONGPASS/);
    const from = run.output.length;
    run.kill('SIGUSR2');
    await run.says(/the cut-over will begin when all nodes answer again/);
    expect(run.output.slice(from)).not.toMatch(/cutting over|kill -USR2/);
    service.renewToken();
    await ended(run, 0);
    await expectSameContents(service.servers, [node()]);
  });

  test.for(SHAPES)('an import sends the name of the service to %s', async ([, masters]) => {
    const service = await StandIn.start({ routesByName: true, masters });
    await Promise.all(service.servers.map(({ client }) => client.pipeline(everyType())));
    await ended(service.startImport(node(), '--scan', '--cut-over'), 0);
    await expectSameContents(service.servers, [node()]);
  });

  test('a cut-over names the key that the service writes, ignores it if told to, and ignores no other', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await client.pipeline(everyType());
    let isBeating = true;
    const beat = (): Promise<unknown> => client.ask('SET', SERVICE_KEY, Date.now(), 'EX', 1000);
    const beating = (async () => {
      while (isBeating) await beat().then(() => pause(BEAT_MS));
    })();
    const plain = service.startImport(node(), '--scan');
    expect(await plain.says(/warning: .* has the key .*/)).toContain(`--ignore-keys ${SERVICE_KEY}`);
    await plain.says(COMPARED);
    service.before('SCAN', beat);
    plain.kill('SIGUSR2');
    expect(await plain.says(/was aborted.*/)).toContain(`has run SET; its notifications name "${SERVICE_KEY}"`);
    plain.kill('SIGKILL');
    await plain.exited;

    const run = service.startImport(node(), '--scan', '--ignore-keys', 'other', '--ignore-keys', 'ElastiCache*');
    await run.says(COMPARED);
    const abortAt = async (...args: string[]): Promise<string> => {
      const from = run.output.length;
      service.before('SCAN', () => Promise.all([beat(), client.ask(...args)]));
      run.kill('SIGUSR2');
      return run.says(/was aborted.*kill -USR2/, { from });
    };
    expect(await abortAt('SET', 'order:1', 'new')).toContain('has run SET; its notifications name "order:1".');
    expect(await abortAt('XACK', 'jobs', 'workers', '1-1')).toContain('has run XACK, which the notifications for');
    service.before('SCAN', beat);
    expect(await cutOver(run)).toContain(`may be outdated here: "${SERVICE_KEY}"`);
    isBeating = false;
    await beating;
    await Promise.all([client.ask('DEL', SERVICE_KEY), node().ask('DEL', SERVICE_KEY)]);
    await expectSameContents(service.servers, [node()]);
  });

  test('--ignore-keys needs --scan, a real pattern, and the right to subscribe', async () => {
    const service = await StandIn.start();
    const refusal = (...more: string[]): Promise<string> => ended(service.startImport(node(), ...more), 1);
    expect(await refusal('--ignore-keys', 'a')).toContain('--ignore-keys needs --scan');
    expect(await refusal('--scan', '--ignore-keys', '*')).toContain('must match some keys but not all');
    await service.grant(`${SCAN_RIGHTS} -psubscribe`);
    expect(await refusal('--scan', '--ignore-keys', 'a')).toMatch(/answered PSUBSCRIBE with: NOPERM.*--ignore-keys/);
  });

  test('an import takes a hash of Valkey 9.2 with a TTL on a field', async () => {
    const service = await StandIn.start();
    await addForeignValue(service, 'session', sealed(datedValkeyHash(4e12), 81));
    await ended(service.startImport(node(), '--scan', '--cut-over'), 0);
    expect(await node().ask('HPEXPIRETIME', 'session', 'FIELDS', 2, 'token', 'user')).toEqual([4e12, -1]);
  });

  test('an import by SCAN and its check warn once of the keys that Redis 8.12 has blessed', async () => {
    const service = await StandIn.start();
    service.swap = ['total_connections_received:', 'other_info:0\r\nblessed_keys:'];
    for (const flag of ['--check', '--cut-over'])
      expect((await ended(service.startImport(node(), '--scan', flag), 0)).match(/^warning: .*BLESS/gm)).toHaveLength(
        1,
      );
  });

  test('a live import passes over the BLESS of Redis 8.12, and names a new type at which it stops', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await service.grant(LIVE_RIGHTS);
    await service.onAll('CONFIG', 'SET', 'repl-diskless-sync-delay', 0);
    const run = service.startImport(node());
    await until('the full sync', () => run.output.includes('replicating from'));
    service.swap = ['RPUSH', 'BLESS'];
    await client.pipeline([
      ['RPUSH', 'SET', 'a', 'NO-EVICT'],
      ['RPUSH', 'SET', 'b', 'NO-EVICT'],
      ['SET', 'later', 1],
    ]);
    await until('the later write', async () => (await node().ask('GET', 'later')) === '1');
    const [string, bitmap] = [sealed('\x00\x03abc', 10), sealed('\x21\x01\x02ab', 17)];
    service.swap = [string.toString('latin1'), bitmap.toString('latin1')];
    await client.ask('RESTORE', 'seen', 0, service.swap[0]);
    const output = await ended(run, 1);
    expect(output).toContain('has restored "seen" as a compressed bitmap');
    expect(output.match(/^warning: .*BLESS/gm)).toHaveLength(1);
  });

  test('import --check names a wrong password, a missing right and an unknown type, and changes nothing', async () => {
    const service = await StandIn.start({ expiresLogins: true, refusesCommands: true, routesByName: true });
    const server = service.servers[0]!;
    await server.client.pipeline([...everyType(), ['SELECT', 3], ['SET', 'a', 1], ['SELECT', 0]]);
    const check = async (code: number, ...more: string[]): Promise<string> => {
      const before = await stateOf(server);
      const output = await ended(service.startImport(node(), '--scan', '--check', '--flush', ...more), code);
      expect(await stateOf(server)).toEqual(before);
      return output;
    };
    await node().ask('SET', 'mine', 1);
    const fit = await check(0);
    for (const line of [/^ok: logged in at localhost/m, /^ok: read values .*3 of type string/m, /^not tried: whether/m])
      expect(fit).toMatch(line);
    expect(await node().ask('KEYS', '*')).toEqual(['mine']);
    await service.expireToken();
    expect(await check(1)).toMatch(/^problem: .* answered AUTH with: WRONGPASS/m);
    await service.grant(`${SCAN_RIGHTS} -dump -select`);
    expect(await check(1)).toMatch(
      /^problem: .* DUMP with: NOPERM.*\nproblem: .* SELECT with: NOPERM[^]*found 2 problems/m,
    );
    await service.grant(SCAN_RIGHTS);
    await addForeignValue(service, 'paths', sealed('\x17\x00', 81));
    expect(await check(1)).toMatch(
      /^problem: .*\n +1 values of an unknown type \(number 23 in RDB version 81\): "paths"/m,
    );
    expect(await check(0, '--skip-unsupported')).toMatch(/^warning: .*\n.*unknown type/m);
    expect(await ended(service.startImport(node(), '--scan', '--flush'), 1)).toContain('unknown type');
    expect(await node().ask('KEYS', '*')).toEqual(['mine']);
  });

  test('a check names a refused certificate, and the problem of the other side with it', async () => {
    const service = await StandIn.start({ routesByName: true });
    const { output, exit } = await runHoldfast([
      'import',
      service.url,
      '--scan',
      '--check',
      '--to',
      `${node().port}`,
      '--user',
      'nobody',
      '--password',
      'x',
    ]);
    expect(output).toMatch(/^problem: .* its certificate is not trusted: .*\nproblem: .* WRONGPASS/m);
    expect(exit.code).toBe(1);
    const outward = await runHoldfast(['export', service.url, '--check', '--from', `${node().port}`]);
    expect(outward.output).toMatch(/^problem: .* its certificate is not trusted/m);
  });

  test('a check logs in to every master of a cluster', async () => {
    const service = await StandIn.start({ masters: 3 });
    await service.servers[2]!.client.ask('ACL', 'SETUSER', 'mover', '-pttl');
    const output = await ended(service.startImport(node(), '--scan', '--check'), 1);
    expect([output.match(/^ok: .* takes SCAN/gm)?.length, output.match(/^problem: .*PTTL/gm)?.length]).toEqual([3, 1]);
    await service.servers[1]!.client.ask('ACL', 'SETUSER', 'mover', 'resetpass');
    expect(await ended(service.startImport(node(), '--scan', '--check'), 1)).toMatch(/^problem: .*WRONGPASS/m);
  });

  test('an import by replication finds at its start that it may not pause the source, and its check starts no sync', async () => {
    const service = await StandIn.start();
    const server = service.servers[0]!;
    await server.client.pipeline(everyType());
    await service.grant(LIVE_RIGHTS);
    const before = await stateOf(server);
    expect(await ended(service.startImport(node(), '--check'), 0)).toMatch(/^not tried: CLIENT UNPAUSE[^]*first copy/m);
    expect(await stateOf(server)).toEqual(before);
    await service.grant(`${LIVE_RIGHTS} -psync`);
    expect(await ended(service.startImport(node(), '--check'), 1)).toContain('answered PSYNC with: NOPERM');
    await service.grant(`${LIVE_RIGHTS} -client|pause`);
    expect(await ended(service.startImport(node()), 1)).toContain('answered CLIENT PAUSE with: NOPERM');
    expect(await node().ask('DBSIZE')).toBe(0);
  });

  test("a check finds a right that the import's user in Holdfast needs only at the cut-over", async () => {
    const service = await StandIn.start();
    await node().ask('ACL', 'SETUSER', 'importer', 'on', '>secret', '~*', '+@all', '-dbsize');
    const output = await ended(service.startImport(node(), '--scan', '--user', 'importer', '--password', 'secret'), 1);
    expect(output).toContain('answered DBSIZE with: NOPERM');
    expect(await node().ask('DBSIZE')).toBe(0);
  });

  test('export --check names the values, rights and databases that the target would refuse, and changes nothing', async () => {
    const service = await StandIn.start();
    const server = service.servers[0]!;
    const check = async (code: number, ...more: string[]): Promise<string> => {
      const before = await stateOf(server);
      const output = await ended(service.startExport(node(), '--check', ...more), code);
      expect(await stateOf(server)).toEqual(before);
      return output;
    };
    await node().withClient((client) => client.pipeline(everyType()));
    await service.grant('~* +@all');
    expect(await check(0)).toMatch(/^ok: .* takes REPLICAOF[^]*takes values of type stream/m);
    await service.grant('~* +@all -replicaof');
    expect(await check(1)).toMatch(/answered REPLICAOF with: NOPERM.*\n.*--as-client/);
    await service.grant(`${EXPORT_RIGHTS} -time`);
    await server.client.ask('SET', 'theirs', 1);
    expect(await check(1, '--as-client')).toMatch(/is not empty.*\n.*answered TIME with: NOPERM/);
    await service.grant(EXPORT_RIGHTS);
    await node().ask('JSON.SET', 'document', '$', '{}');
    expect(await check(1, '--as-client', '--flush')).toMatch(/takes no values of type ReJSON-RL.*\n.*--skip-type/);
    await check(0, '--flush', '--skip-type', 'ReJSON-RL');
    await node().ask('MOVE', 'document', 1);
    expect(await check(1, '--flush', '--skip-type', 'ReJSON-RL')).toContain('uses database 1');
  });

  test('an export as a client keeps to --memory, and brings the libraries when it skips a type', async () => {
    const service = await StandIn.start({ refusesCommands: true });
    await service.grant(EXPORT_RIGHTS);
    tidyTarget();
    await node().ask('FUNCTION', 'LOAD', libraryOf('mine', 7));
    await node().ask('SET', 'a', 1);
    expect(await ended(service.startExport(node(), '--as-client', '--memory', '10mb'), 1)).toContain(
      'no room for a second copy',
    );
    await ended(service.startExport(node(), '--skip-type', 'ReJSON-RL', '--cut-over'), 0);
    expect(await service.servers[0]!.client.ask('FCALL_RO', 'mine', 0)).toBe(7);
  });

  test('an export names a function of the same name, and a target that evicts, before it invites a cut-over', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await service.grant(EXPORT_RIGHTS);
    tidyTarget();
    await node().ask('FUNCTION', 'LOAD', libraryOf('mine', 7));
    await client.ask('FUNCTION', 'LOAD', libraryOf('mine', 8).replace('name=mine', 'name=theirs'));
    expect(await ended(service.startExport(node(), '--as-client'), 1)).toContain('run FUNCTION DELETE theirs');
    await client.ask('FUNCTION', 'DELETE', 'theirs');
    await client.pipeline([
      ['SETRANGE', 'old', 2 ** 23, 'x'],
      ['CONFIG', 'SET', 'maxmemory', '5mb'],
    ]);
    await ended(service.startExport(node(), '--as-client', '--flush', '--cut-over'), 0);
    await node().ask('HOLDFAST', 'WRITABLE');
    expect(await client.ask('FCALL_RO', 'mine', 0)).toBe(7);
    await client.ask('CONFIG', 'SET', 'maxmemory', '5mb', 'maxmemory-policy', 'allkeys-random');
    await node().withClient((own) =>
      own.pipeline(Array.from({ length: 1000 }, (_, i) => ['SETRANGE', i, 10_000, 'x'])),
    );
    const output = await ended(service.startExport(node(), '--as-client'), 1);
    expect(output).toMatch(/^warning: the data take .* maxmemory[^]*has evicted keys/);
    expect(output).not.toMatch(INVITED);

    await service.grant('~* +@all');
    await client.ask('CONFIG', 'SET', 'repl-diskless-load', 'swapdb');
    const asReplica = await ended(service.startExport(node(), '--flush'), 1);
    expect(asReplica).toContain('would evict keys after the cut-over');
    expect(asReplica).not.toMatch(INVITED);
  });

  test('a library that the other side cannot load is named before any key is copied', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    tidyTarget();
    await client.ask('FUNCTION', 'LOAD', libraryOf('odd', 1));
    service.swap = ['redis.register', 'other.register'];
    expect(await ended(service.startImport(node(), '--scan', '--check'), 1)).toContain("can't load the library odd");
    service.swap = undefined;

    await service.grant(EXPORT_RIGHTS);
    await node().ask('SET', 'a', 1);
    await node().ask('FUNCTION', 'LOAD', libraryOf('mine', 1).replace('name=mine', 'name=ours'));
    // The check calls TIME, and so has ended its look at the functions.
    service.before('TIME', () => client.ask('FUNCTION', 'LOAD', libraryOf('mine', 2)));
    expect(await ended(service.startExport(node(), '--as-client'), 1)).toContain('Function mine already exists');
    expect(await client.ask('DBSIZE')).toBe(0);
  });

  test('keys that have expired at the target of an export do not make up for one that it has lost', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await service.grant(EXPORT_RIGHTS);
    await client.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    await node().ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    onTestFinished(async () => void (await node().ask('DEBUG', 'SET-ACTIVE-EXPIRE', 1)));
    await node().ask('MSET', 'lost', 1, 'lapses', 1);
    await node().ask('JSON.SET', 'skipped', '$', '{}');
    const run = service.startExport(node(), '--skip-type', 'ReJSON-RL');
    await run.says(INVITED);
    await node().ask('PEXPIRE', 'skipped', 500);
    await node().ask('PEXPIRE', 'lapses', 1000);
    const deadlineMs = Number(await node().ask('PEXPIRETIME', 'lapses'));
    await until('the key to expire', () => Date.now() > deadlineMs);
    await client.ask('DEL', 'lost');
    run.kill('SIGUSR2');
    expect(await ended(run, 1)).toContain('the key counts differ');
  });

  test('a key that expires while an export counts does not make up for a lost key without a TTL', async () => {
    const service = await StandIn.start();
    const { client } = service.servers[0]!;
    await service.grant(EXPORT_RIGHTS);
    await client.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    await node().ask('MSET', 'lost', 1, 'lapses', 1);
    const run = service.startExport(node(), '--as-client');
    await run.says(INVITED);
    await node().ask('PEXPIRE', 'lapses', 3000);
    const deadlineMs = Number(await node().ask('PEXPIRETIME', 'lapses'));
    await client.ask('DEL', 'lost');
    service.before('DBSIZE', () => until('the key to expire', () => Date.now() > deadlineMs));
    run.kill('SIGUSR2');
    expect(await ended(run, 1)).toContain('the key counts differ');
  });

  test('an export names a value that is too large for its target', async () => {
    const service = await StandIn.start();
    await service.grant(EXPORT_RIGHTS);
    await service.onAll('CONFIG', 'SET', 'proto-max-bulk-len', '1mb');
    await node().ask('SET', 'large', randomBytes(2 ** 21).toString('hex'));
    const output = await ended(service.startExport(node(), '--as-client'), 1);
    expect(output).toMatch(/A command of 4.* proto-max-bulk-len: RESTORE large/);
  });

  test('an export as a client is given up when the data outgrow --memory', async () => {
    const service = await StandIn.start({ refusesCommands: true });
    await service.grant(EXPORT_RIGHTS);
    const run = service.startExport(node(), '--as-client', '--memory', '100mb');
    await run.says(INVITED);
    let keys = 0;
    await until('the export to end', async () => {
      await node().ask('SETRANGE', `large:${keys++}`, 2 ** 22, 'x');
      return run.exit !== undefined;
    });
    expect(await ended(run, 1)).toContain('it was given up at');
  });

  test('a file is checked without being sent, and a compressed backup is named as such', async () => {
    const dir = tempDir();
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    const { client } = await startSource('redis-server', '--dir', dir);
    await client.pipeline([['SET', 'a', 1], ['SAVE']]);
    const [dump, packed] = [path.join(dir, 'dump.rdb'), path.join(dir, 'dump.rdb.gz')];
    fs.writeFileSync(packed, zlib.gzipSync(fs.readFileSync(dump)));
    const check = async (file: string): Promise<string> =>
      (await runHoldfast(['import', file, '--check', '--to', `${node().port}`])).output;
    expect(await check(dump)).toContain('no problem for the import of 1 keys');
    expect(await check(packed)).toContain('is compressed by gzip');
    expect(await node().ask('DBSIZE')).toBe(0);
  });
});
