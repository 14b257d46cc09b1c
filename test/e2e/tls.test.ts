// Clients over TLS as people have them: redis-cli and the libraries, with and without certificates, and what a wrong
// one is told.
// Tier: all
import { execFile } from 'node:child_process';
import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type ConnectionOptions } from 'node:tls';
import { promisify } from 'node:util';
import { Cluster as RedisCluster, Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { ThrowawayCa, type Pair } from '../lib/throwaway-ca.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { freePort, freePorts } from './lib/ports.ts';
import { findPython } from './lib/redis-py.ts';
import { PATIENCE_MS, until } from './lib/until.ts';

const run = promisify(execFile);
const ca = new ThrowawayCa();
const otherCa = new ThrowawayCa('Another');
afterAll(() => {
  ca.dispose();
  otherCa.dispose();
});
const server = ca.sign('server', { use: 'serverAuth' });
const client = ca.sign('client', { use: 'clientAuth' });
const expired = ca.sign('expired', { days: -1 });
const stranger = otherCa.sign('stranger');

const serving = ({ cert, key }: Pair): string[] => [
  '--tls-cert-file',
  cert,
  '--tls-key-file',
  key,
  '--tls-ca-cert-file',
  ca.cert,
];

/** `authority`: whom the client trusts. */
const optionsOf = (pair: Pair | undefined, authority = ca.cert): ConnectionOptions => ({
  ca: readFileSync(authority),
  ...(pair === undefined ? {} : { cert: readFileSync(pair.cert), key: readFileSync(pair.key) }),
});

/** What each says to a SET and a GET, or its error. */
type Way = (
  port: number,
  pair: Pair | undefined,
  authority?: string,
  login?: { readonly username: string; readonly password: string },
) => Promise<string>;

const redisCli: Way = async (port, pair, authority = ca.cert, login = undefined) => {
  const own = [
    ...(pair === undefined ? [] : ['--cert', pair.cert, '--key', pair.key]),
    ...(login === undefined ? [] : ['--user', login.username, '--pass', login.password, '--no-auth-warning']),
  ];
  const { stdout, stderr } = await run(
    'redis-cli',
    ['--tls', '-h', 'localhost', '-p', String(port), '--cacert', authority, ...own, 'SET', 'cli', 'value'],
    { timeout: PATIENCE_MS },
  ).catch((error: { stdout: string; stderr: string }) => error);
  return stdout + stderr;
};

const ioredis: Way = async (port, pair, authority, login) => {
  const redis = new Redis({
    ...login,
    port,
    host: 'localhost',
    tls: optionsOf(pair, authority),
    retryStrategy: () => null,
    lazyConnect: true,
    enableReadyCheck: false,
  });
  const errors: string[] = [];
  redis.on('error', (error) => errors.push(String(error)));
  try {
    return String(await redis.set('ioredis', 'value'));
  } catch (error) {
    return `${String(error)} ${errors.join()}`;
  } finally {
    redis.disconnect();
  }
};

const nodeRedis: Way = async (port, pair, authority, login) => {
  const redis = createClient({
    ...login,
    socket: { port, host: 'localhost', tls: true, ...optionsOf(pair, authority), reconnectStrategy: false },
  });
  const errors: string[] = [];
  redis.on('error', (error) => errors.push(String(error)));
  try {
    await redis.connect();
    return String(await redis.set('node-redis', 'value'));
  } catch (error) {
    return `${String(error)} ${errors.join()}`;
  } finally {
    if (redis.isOpen) redis.destroy();
  }
};

const redisPy: Way = async (port, pair, authority = ca.cert, login = undefined) => {
  const own = `${pair === undefined ? '' : `, ssl_certfile='${pair.cert}', ssl_keyfile='${pair.key}'`}${login === undefined ? '' : `, username='${login.username}', password='${login.password}'`}`;
  const script = `import redis\ntry:\n  print(redis.Redis(host='localhost', port=${port}, ssl=True, ssl_ca_certs='${authority}'${own}).set('py', 'value'))\nexcept Exception as e:\n  print(repr(e))`;
  return (await run(findPython()!, ['-c', script], { timeout: PATIENCE_MS })).stdout;
};

const ways: [string, Way][] = [
  ['redis-cli', redisCli],
  ['ioredis', ioredis],
  ['node-redis', nodeRedis],
  ...(findPython() === undefined ? [] : [['redis-py', redisPy] as [string, Way]]),
];

test('redis-cli and the libraries, with and without a client certificate', async () => {
  const tlsPort = await freePort();
  const cluster = await startCluster({ nodes: 1, directives: ['--tls-port', String(tlsPort), ...serving(server)] });
  const node = cluster.node(0);
  for (const [name, ask] of ways) {
    expect(await ask(tlsPort, client), name).toMatch(/^(OK|True)\s*$/);
    expect(await ask(tlsPort, undefined), name).toMatch(/DENIED this port requires a client certificate/);
    expect(await ask(tlsPort, expired), name).toMatch(
      /DENIED the client certificate is not accepted: CERT_HAS_EXPIRED/,
    );
    expect(await ask(tlsPort, stranger), name).toMatch(/DENIED the client certificate is not accepted: UNABLE_TO_/);
    expect(await ask(tlsPort, client, otherCa.cert), name).toMatch(/certificate|CERT/);
  }
  expect(await node.ask('CONFIG', 'SET', 'tls-auth-clients', 'no')).toBe('OK');
  for (const [name, ask] of ways) expect(await ask(tlsPort, undefined), name).toMatch(/^(OK|True)\s*$/);
  // A user is let in until it is revoked.
  const login = { username: 'app', password: 'secret' };
  expect(await node.ask('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all')).toBe('OK');
  for (const [name, ask] of ways) expect(await ask(tlsPort, undefined, ca.cert, login), name).toMatch(/^(OK|True)\s*$/);
  expect(await node.ask('ACL', 'SETUSER', 'app', 'off')).toBe('OK');
  for (const [name, ask] of ways)
    expect(await ask(tlsPort, undefined, ca.cert, login), name).toMatch(
      /invalid username-password pair or user is disabled/,
    );
  expect(await node.ask('CONFIG', 'GET', 'tls-port')).toEqual(['tls-port', String(tlsPort)]);
  expect(node.output).toMatch(/TLS: 127\.0\.0\.1 is rejected: /);
});

test('a certificate is replaced under a client that stays, by CONFIG SET and by its file; a wrong one is not', async () => {
  const tlsPort = await freePort();
  const pair = { cert: join(ca.dir, 'live.pem'), key: join(ca.dir, 'live.key') };
  copyFileSync(server.cert, pair.cert);
  copyFileSync(server.key, pair.key);
  const cluster = await startCluster({
    nodes: 1,
    directives: ['--tls-port', String(tlsPort), '--tls-auth-clients', 'no', ...serving(pair)],
  });
  const node = cluster.node(0);
  const stays = new Redis({ port: tlsPort, host: 'localhost', tls: optionsOf(undefined), retryStrategy: () => null });
  onTestFinished(() => stays.disconnect());
  const id = await stays.client('ID');
  const shown = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect({ port: tlsPort, host: 'localhost', ...optionsOf(undefined) }, () => {
        resolve(socket.getPeerX509Certificate()!.subject);
        socket.destroy();
      }).once('error', reject);
    });
  expect(await shown()).toBe('CN=server');

  const second = ca.sign('second');
  await expect(node.ask('CONFIG', 'SET', 'tls-cert-file', second.cert)).rejects.toThrow(
    /ERR CONFIG SET failed \(possibly related to argument 'tls-key-file'\) - .*live\.key is not the key of the certificate in .*second\.pem$/,
  );
  expect(await shown()).toBe('CN=server');
  expect(await node.ask('CONFIG', 'SET', 'tls-cert-file', second.cert, 'tls-key-file', second.key)).toBe('OK');
  expect(await shown()).toBe('CN=second');

  const third = ca.sign('third', { days: 20 });
  copyFileSync(third.cert, second.cert);
  copyFileSync(third.key, second.key);
  await until('the files to be read again', async () => (await shown()) === 'CN=third', { everyMs: 200 });
  expect(await stays.client('ID')).toBe(id);
  expect(node.output).toMatch(/the TLS certificate expires soon: replace its file/);
  const left = Number((await node.info('server')).get('tls_server_cert_expires_in_seconds'));
  expect(left / 86_400).toBeGreaterThan(19);
  expect(left / 86_400).toBeLessThanOrEqual(20);
});

test('a node does not start with files that clients would refuse, and says which', async () => {
  const port = await freePort();
  const start = (pair: Pair): ReturnType<typeof runHoldfast> =>
    runHoldfast(['serve', '--port', '0', '--tls-port', String(port), ...serving(pair)]);
  const { exit, output } = await start(expired);
  expect(exit.code).toBe(1);
  expect(output).toMatch(/tls-cert-file: .*expired\.pem cannot be used: it expired on /);
  expect((await start({ cert: server.cert, key: client.key })).output).toMatch(
    /tls-key-file: .*client\.key is not the key of the certificate in .*server\.pem/,
  );
});

test('each client is told of the ports of its kind', async () => {
  const tlsPort = await freePort();
  const cluster = await startCluster({
    nodes: 1,
    directives: [
      '--cluster-enabled',
      'yes',
      '--tls-port',
      String(tlsPort),
      '--tls-auth-clients',
      'no',
      ...serving(server),
    ],
  });
  const node = cluster.node(0);
  const redis = new Redis({ port: tlsPort, host: 'localhost', tls: optionsOf(undefined), retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  const portIn = (slots: unknown): unknown => (slots as [[number, number, [string, number]]])[0][2][1];
  expect([portIn(await redis.cluster('SLOTS')), portIn(await node.ask('CLUSTER', 'SLOTS'))]).toEqual([
    tlsPort,
    node.port,
  ]);
  const [shard] = (await redis.cluster('SHARDS')) as [[string, unknown, string, [unknown[]]]];
  expect(shard[3][0].slice(2, 6)).toEqual(['port', node.port, 'tls-port', tlsPort]);
  expect((await redis.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[]).toEqual([
    '127.0.0.1',
    String(tlsPort),
  ]);
});

test('three nodes with TLS only: clients are sent to ports that work, and snapshots are made', async () => {
  const cluster = await startCluster({
    ownStores: true,
    cold: true,
    directives: ['--cluster-enabled', 'yes', '--follower-writes', 'moved', ...serving(server)],
  });
  const only = cluster.nodes.map(({ port }) => ['--port', '0', '--tls-port', String(port)]);
  await Promise.all(cluster.nodes.map((node, i) => node.init(...only[i]!)));
  cluster.nodes.forEach((node, i) => node.start(...only[i]!));
  await Promise.all(cluster.nodes.map((node) => node.running.says(/ready to serve/)));
  const redis = new RedisCluster(
    cluster.nodes.map(({ port }) => ({ host: 'localhost', port })),
    { redisOptions: { tls: { ...optionsOf(client), checkServerIdentity: () => undefined } } },
  );
  onTestFinished(() => redis.disconnect());
  for (let i = 0; i < 20; i++) expect(await redis.set(`key-${i}`, i)).toBe('OK');
  // Where the leadership has moved meanwhile, the next snapshotter begins once the first has been silent for a while.
  for (const node of redis.nodes('all'))
    await until('a snapshot', async () => (await node.call('SAVE')) === 'OK', { timeoutMs: 120_000, everyMs: 500 });
  const via = cluster.node(0).port;
  const tls = ['--to', `127.0.0.1:${via}`, '--tls', '--cacert', ca.cert, '--cert', client.cert, '--key', client.key];
  expect((await runHoldfast(['members', ...tls])).output).toMatch(/n1 .*\n.*n2 .*\n.*n3 /);
  expect((await runHoldfast(['members', ...tls.slice(0, 5)])).output).toMatch(
    /DENIED this port requires a client certificate/,
  );
  expect((await runHoldfast(['members', ...tls.slice(0, 3), '--cacert', otherCa.cert])).output).toMatch(
    /its certificate is not trusted: /,
  );
  // A new member asks the others with its own certificate.
  const both = ca.sign('both');
  const fourth = await cluster.another('n4', ['--object-store', '', ...serving(both)]);
  const added = ['--port', '0', '--tls-port', String(fourth.port)];
  expect((await runHoldfast(['addnode', 'n4', `127.0.0.1:${fourth.peerPort}/${fourth.port}`, ...tls])).output).toMatch(
    /n4 was added to the cluster/,
  );
  await fourth.init(...added, '--join', `127.0.0.1:${via}`);
  await fourth.start(...added).says(/ready to serve/);

  const info = await redis.nodes('master')[0]!.info('server');
  expect(cluster.nodes.map(({ port }) => `${port}`)).toContain(/tcp_port:(\d+)/.exec(info)?.[1]);
});

test('holdfast local gives each node a TLS port of its own, and the tools find the leader by any of them', async () => {
  const dir = tempDir();
  const [port, tlsPort] = [await freePorts(3), await freePorts(3)];
  const local = new HoldfastProcess([
    'local',
    '--port',
    String(port),
    '--dir',
    dir,
    '--tls-port',
    String(tlsPort),
    ...serving(server),
  ]);
  onTestFinished(async () => {
    local.kill('SIGTERM');
    await local.exited;
    rmSync(dir, { recursive: true, force: true });
  });
  await local.says(/ready\. 3 nodes/);
  for (const at of [tlsPort, tlsPort + 1, tlsPort + 2]) {
    const { exit, output } = await runHoldfast([
      'members',
      '--to',
      `127.0.0.1:${at}`,
      '--tls',
      '--cacert',
      ca.cert,
      '--cert',
      client.cert,
      '--key',
      client.key,
    ]);
    expect([exit.code, output]).toEqual([0, expect.stringMatching(/n1 .*\n.*n2 .*\n.*n3 /)]);
    expect(output.match(/^n\d .* yes$/gm)).toHaveLength(1);
  }
});

test('holdfast local --tls makes certificates, and says how redis-cli connects; they are good at the next start', async () => {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const port = await freePorts(3);
  for (const start of [1, 2]) {
    const local = new HoldfastProcess(['local', '--tls', '--port', String(port), '--dir', dir, '--loglevel', 'notice']);
    onTestFinished(() => local.kill('SIGKILL'));
    const said = await local.says(/redis-cli -p \d+ --tls --cacert \S+/);
    const [command, ...args] = said.split(' ');
    expect((await run(command!, [...args, 'INCR', 'starts'], { timeout: PATIENCE_MS })).stdout).toBe(`${start}\n`);
    expect(
      await redisCli(
        port,
        { cert: join(dir, 'tls/client.pem'), key: join(dir, 'tls/client.key') },
        join(dir, 'tls/ca.pem'),
      ),
    ).toBe('OK\n');
    if (start === 1 && findPython() !== undefined)
      expect(await redisPy(port + 1, undefined, join(dir, 'tls/ca.pem'))).toBe('True\n');
    expect(local.output).toMatch(/connected to peer .*frames=tls/);
    local.kill('SIGTERM');
    await local.exited;
  }
});
