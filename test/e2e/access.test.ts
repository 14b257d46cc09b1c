// Who comes in, with real clients: tokens in place of passwords, and what the audit log has of that.
// Tier: all
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { SignJWT } from 'jose';
import { createClient } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const issuer = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const next = generateKeyPairSync('ed25519');
const pemOf = ({ publicKey }: { publicKey: KeyObject }): string =>
  publicKey.export({ type: 'spki', format: 'pem' }).toString();

/** Long enough for a busy machine to log in with it. */
const SHORT_SECONDS = 8;

const tokenFor = (seconds: number, key = issuer.privateKey): Promise<string> =>
  new SignJWT()
    .setSubject('app')
    .setExpirationTime(Math.floor(Date.now() / 1000) + seconds)
    .setProtectedHeader({ alg: key === issuer.privateKey ? 'ES256' : 'EdDSA' })
    .sign(key);

test('libraries log in by tokens, a connection ends with its own, and keys are replaced without a restart', async () => {
  const cluster = await startCluster({ nodes: 1, cold: true });
  const node = cluster.node(0);
  const keys = join(cluster.dir, 'keys.pem');
  await node.init();
  writeFileSync(keys, issuer.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const { exit, output } = await runHoldfast([
    'serve',
    '--port',
    String(node.port),
    '--dir',
    node.dir,
    '--token-key-file',
    keys,
  ]);
  expect([exit.code, output]).toEqual([1, expect.stringMatching(/token-key-file: .*keys\.pem:1 is a private key/)]);
  writeFileSync(keys, pemOf(issuer));
  const audit = join(cluster.dir, 'audit.json');
  node.start('--token-key-file', keys, '--audit-log', audit);
  await node.waitReady();
  expect(await node.ask('ACL', 'SETUSER', 'app', 'on', '~*', '&*', '+@all')).toBe('OK');

  const connect = async (): Promise<Redis> => {
    const redis = new Redis({
      port: node.port,
      username: 'app',
      password: await tokenFor(600),
      retryStrategy: () => null,
    });
    redis.on('error', () => undefined);
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  const [stays, blocked, subscribed] = [await connect(), await connect(), await connect()];
  const other = createClient({
    socket: { port: node.port, reconnectStrategy: false },
    username: 'app',
    password: await tokenFor(600),
    RESP: 3,
  });
  onTestFinished(() => other.destroy());
  await other.connect();
  expect([await stays.acl('WHOAMI'), await other.aclWhoAmI()]).toEqual(['app', 'app']);
  const short = await tokenFor(SHORT_SECONDS);
  const logins = [stays.auth(short), blocked.auth(short), subscribed.auth(short)];
  const popped = blocked.blpop('queue', 0).catch((error: unknown) => String(error));
  void subscribed.subscribe('news');
  expect(await Promise.all(logins)).toEqual(['OK', 'OK', 'OK']);
  expect(await stays.auth(await tokenFor(600))).toBe('OK');
  expect(await popped).toMatch(/Connection is closed/);
  await until('the subscriber to be gone', () => subscribed.status === 'end');
  expect(await stays.acl('WHOAMI')).toBe('app');

  writeFileSync(keys, pemOf(issuer) + pemOf(next));
  expect(await node.ask('CONFIG', 'SET', 'token-key-file', keys)).toBe('OK');
  expect(await stays.auth(await tokenFor(600, next.privateKey))).toBe('OK');
  other.on('error', () => undefined);
  writeFileSync(keys, pemOf(next));
  await until('the connection of the removed key to end', () => !other.isReady);
  await expect(stays.auth(await tokenFor(600))).rejects.toThrow(
    'WRONGPASS the token is refused: it is not signed by a key that this node knows',
  );
  const lines = readFileSync(audit, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  const count = (wanted: object): number =>
    lines.filter((line) => Object.entries(wanted).every(([name, value]) => line[name] === value)).length;
  expect([
    count({ event: 'users', user: 'default' }),
    count({ event: 'login', by: 'token', user: 'app', node: 'n1' }),
    count({ event: 'token-over' }),
    count({ event: 'config' }),
  ]).toEqual([1, 9, 3, 1]);
  expect(count({ event: 'login-failed', reason: 'it is not signed by a key that this node knows' })).toBe(1);
  writeFileSync(keys, 'nothing');
  await expect(node.ask('CONFIG', 'SET', 'token-key-file', keys)).rejects.toThrow(
    /related to argument 'token-key-file'\) - .*keys\.pem has no public key/,
  );
  const alerts = async (): Promise<string> => JSON.stringify(await node.ask('HOLDFAST', 'ALERTS'));
  await until('the alert', async () => /token-keys-unusable.*To revoke/.test(await alerts()));
  expect(await stays.acl('WHOAMI')).toBe('app');

  writeFileSync(keys, '{"keys":[]}');
  await until('the last connection to end', () => stays.status === 'end');
  expect(await alerts()).not.toContain('token-keys-unusable');
  await node.kill9();
  node.start('--token-key-file', keys);
  await node.waitReady();
  await expect(node.ask('AUTH', 'app', await tokenFor(600, next.privateKey))).rejects.toThrow('not signed by a key');
});

test('holdfast rescue: a way in for whoever has the machine, when nobody has a password', async () => {
  const cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(0);
  expect(await node.ask('ACL', 'SETUSER', 'default', 'off', 'resetpass')).toBe('OK');
  await expect(node.ask('PING')).rejects.toThrow('NOAUTH');
  const { exit, output } = await runHoldfast(['rescue', '--dir', node.dir, '--port', String(node.port)]);
  expect([exit.code, output]).toEqual([0, expect.stringMatching(/--user rescue --pass \S+/)]);
  const client = await node.connect();
  expect(await client.ask('AUTH', 'rescue', /--pass (\S+)/.exec(output)![1]!)).toBe('OK');
  expect(await client.ask('ACL', 'SETUSER', 'default', 'on', 'nopass')).toBe('OK');
  client.close();
  expect(existsSync(join(node.dir, 'rescue-request'))).toBe(false);
  expect((await runHoldfast(['rescue', '--dir', cluster.dir])).output).toMatch(/is not a node's data directory/);
});
