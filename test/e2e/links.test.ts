// Encryption of the links to a client port without TLS, seen through a relay.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { linkProof } from '../../src/base/link-keys.ts';
import { join } from '../../src/cli/init.ts';
import { openLink } from '../../src/client/link.ts';
import { parseAddress } from '../../src/client/resp-client.ts';
import { RespPublisher } from '../../src/client/resp-publisher.ts';
import { withClusters } from '../../src/features/standby/cli/any-member.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { silentLogger } from '../snapshots/log-model.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { previousRelease } from './lib/older-build.ts';
import { type Tap, tapBefore } from './lib/relay.ts';
import { SHARD_SECRET, Shards } from './lib/shards.ts';
import { addressOf, caughtUp, fieldOf } from './lib/standby.ts';
import { until } from './lib/until.ts';
import { restartWith, startHeld } from './lib/upgrades.ts';

const MARKER = 'a-value-that-nobody-may-see';
const PASSWORD = 'the-password-of-the-link';
const LARGE = MARKER.repeat(100_000);

const single = (...directives: string[]): Promise<Cluster> => startCluster({ nodes: 1, directives });

/** Returns the advice of the node's alert about a link in clear, or undefined without that alert. */
async function clearAdvice(node: TestNode): Promise<string | undefined> {
  const alerts = JSON.stringify(await node.ask('HOLDFAST', 'ALERTS'));
  return /link-in-clear.*?advice[\\":,]+([^"\\]+)/.exec(alerts)?.[1];
}

/** Replicates through a tap, with a marker in the copy and in the stream. Given two addresses, a standby learns none. */
async function replicate(standby: Cluster, primary: Cluster): Promise<Tap> {
  const tap = await tapBefore(primary.node(0).port);
  await primary.node(0).ask('SET', 'copied', LARGE);
  await standby.node(0).ask('HOLDFAST', 'FOLLOW', `${tap.address},${tap.address.replace('127.0.0.1', 'localhost')}`);
  await caughtUp(standby, primary);
  await primary.node(0).ask('SET', 'streamed', MARKER);
  await caughtUp(standby, primary);
  expect((await standby.node(0).ask('GET', 'copied')) === LARGE).toBe(true);
  expect(tap.seen.length).toBeGreaterThan(LARGE.length);
  return tap;
}

const leaksOf = ({ seen }: Tap): string[] => [MARKER, PASSWORD].filter((text) => seen.includes(text));

test('a cluster-secret encrypts the link of a standby, also the previous one, and with I/O threads', async () => {
  const [east, west] = await Promise.all([
    single('--cluster-secret', 'old', '--io-threads', '2'),
    single('--cluster-secret', 'new', '--cluster-secret-previous', 'old'),
  ]);
  expect(leaksOf(await replicate(west, east))).toEqual([]);
  expect([await clearAdvice(east.node(0)), await clearAdvice(west.node(0))]).toEqual([undefined, undefined]);
});

test('a password encrypts the link of a standby with another secret, and nobody can force it into clear', async () => {
  const [east, west] = await Promise.all([
    single('--cluster-secret', 'east', '--requirepass', 'east'),
    single('--cluster-secret', 'west', '--standby-user', 'region', '--standby-password', PASSWORD),
  ]);
  const early = await tapBefore(east.node(0).port);
  await expect(west.node(0).ask('HOLDFAST', 'FOLLOW', early.address)).rejects.toThrow(/WRONGPASS.*standby-password/);
  expect(leaksOf(early)).toEqual([]);
  expect(JSON.stringify(await east.node(0).ask('ACL', 'LOG'))).toMatch(/"count",1,.*"STARTTLS".*"region"/);

  await east.node(0).ask('ACL', 'SETUSER', 'region', 'on', '>another', `>${PASSWORD}`, '+holdfast');
  const tap = await replicate(west, east);
  tap.strips = true;
  tap.cut();
  await until('the refusal', async () => (await fieldOf(west.node(0), 'follow_problem'))?.includes('in clear'));
  tap.strips = false;
  await caughtUp(west, east);
  expect(leaksOf(tap)).toEqual([]);
});

test('a standby that shares no secret with its primary replicates in clear, and both raise an alert', async () => {
  const [east, west] = await Promise.all([single('--cluster-secret', 'east'), single('--cluster-secret', 'west')]);
  expect(leaksOf(await replicate(west, east))).toEqual([MARKER]);
  for (const cluster of [east, west]) expect(await clearAdvice(cluster.node(0))).toContain('cluster-secret');
  await west.node(0).ask('HOLDFAST', 'PROMOTE', 'DETACH');
  for (const cluster of [east, west])
    await until('the alert to end', async () => (await clearAdvice(cluster.node(0))) === undefined);
});

test('a standby logs in at a primary of the previous release, and encrypts as soon as that can', async (context) => {
  const older = previousRelease(context);
  const [east, west] = await Promise.all([
    startCluster({ nodes: 1, cold: true, directives: ['--requirepass', PASSWORD] }),
    single('--standby-password', PASSWORD),
  ]);
  await startHeld(east, older);
  const tap = await replicate(west, east);
  expect(await clearAdvice(west.node(0))).toContain('Upgrade');
  await restartWith(east.node(0), undefined);
  tap.seen = '';
  await east.node(0).ask('SET', 'streamed', MARKER);
  await caughtUp(west, east);
  expect([leaksOf(tap), await clearAdvice(west.node(0))]).toEqual([[], undefined]);
  await restartWith(east.node(0), older);
  await caughtUp(west, east);
});

test('shards that can both encrypt refuse a link in clear', async () => {
  const shards = new Shards();
  onTestFinished(() => shards.dispose());
  const first = await shards.add({ nodes: 1, directives: ['--shard-slots', '0-16383'] });
  await first.initAndStart();
  const tap = await tapBefore(first.node(0).port);
  tap.strips = true;
  const directives = ['--shard', 's2', '--cluster-secret', SHARD_SECRET, '--shard-seeds', tap.address];
  shards.clusters.push(await single(...directives));
  await until('the refusal', () => tap.seen.includes('has prevented it'));
  expect(tap.seen).not.toContain('SHARDASK');
  tap.strips = false;
  await shards.whole();
  expect(tap.seen).toContain('+OK\r\n');
  expect(tap.seen).not.toContain('SHARDASK');
});

test("neither a snapshotter nor init --join shows its login, with the cluster's secret or another", async () => {
  const node = (await single('--cluster-secret', 's', '--requirepass', PASSWORD)).node(0);
  const tap = await tapBefore(node.port);
  for (const secret of ['s', 'another']) {
    const publisher = new RespPublisher([parseAddress(tap.address, PASSWORD)], silentLogger, 'n1', [secret]);
    onTestFinished(() => publisher.close());
    const snapshot = { index: 1, term: 1, manifestKey: MARKER, manifestSha256: 'wrong', digest: 'wrong' };
    await expect(publisher.publish(snapshot)).rejects.toThrow('HOLDFAST PUBLISH was answered with: ERR');
    const directives = ['--node-id', 'n9', '--cluster-secret', secret, '--requirepass', PASSWORD];
    await expect(join(undefined, directives, tap.address, false)).rejects.toThrow('has no member n9');
  }
  expect(leaksOf(tap)).toEqual([]);
});

test('holdfast standby and promote do not show their password, nor a wrong one', async () => {
  const [east, west] = await Promise.all([single(), single('--requirepass', PASSWORD)]);
  const tap = await tapBefore(west.node(0).port);
  const run = async (password: string, ...args: string[]): Promise<string> => {
    const { exit, output } = await runHoldfast([...args, '--to', tap.address, '--password', password]);
    return `${exit.code} ${output}`;
  };
  expect(await run(MARKER, 'standby', addressOf(east.node(0)))).toMatch(/^1 .*WRONGPASS(?!.*cluster-secret)/);
  expect(await run(PASSWORD, 'standby', addressOf(east.node(0)))).toMatch(/^0 /);
  expect(await run(PASSWORD, 'promote')).toMatch(/^0 /);
  expect(leaksOf(tap)).toEqual([]);
});

test('holdfast standby needs no key for a token, nor for a password that is meant for other servers', async () => {
  const tap = await tapBefore((await single()).node(0).port);
  const report = (...args: string[]): Promise<void> =>
    withClusters(['--to', tap.address, ...args], 'standby', async ([cluster]) => void (await cluster!.report()));
  vi.stubEnv('REDISCLI_AUTH', PASSWORD);
  onTestFinished(() => void vi.unstubAllEnvs());
  await report();
  expect(leaksOf(tap)).toEqual([]);
  await report('--user', 'default', '--password', 'eyJhbGciOiJFUzI1NiJ9.e30.c2ln');
});

test.each([0, 2])('with %i I/O threads, no byte in clear becomes part of an encrypted link', async (threads) => {
  const node = (await single('--cluster-secret', 's', '--requirepass', 'p', '--io-threads', String(threads))).node(0);
  const request = Buffer.from(commandFrame(['STARTTLS', 'n', linkProof('s', 'n')])).toString();
  const repliesTo = async (...parts: string[]): Promise<string> => {
    const socket = net.connect(node.port, '127.0.0.1').setEncoding('latin1');
    let replies = '';
    socket.on('data', (text: string) => (replies += text));
    const closed = once(socket, 'close');
    for (const part of parts) {
      socket.write(part);
      await Promise.race([once(socket, 'data'), closed]);
    }
    socket.end();
    await closed;
    return replies;
  };
  expect(await repliesTo(`${request}*2\r\n$4\r\nECHO\r\n$99\r\n`)).toMatch(/^-ERR STARTTLS must come first/);
  expect(await repliesTo('AUTH p\r\n', request)).toMatch(/^\+OK\r\n-ERR STARTTLS must come first/);
  expect(await repliesTo(request, 'AUTH p\r\nPING\r\n')).not.toContain('PONG');
  expect(await repliesTo(request)).toBe('+OK\r\n');

  const { client } = await openLink(parseAddress(addressOf(node), ''), { secrets: ['s'] });
  onTestFinished(() => client.close());
  await expect(client.ask('STARTTLS', 'n', linkProof('s', 'n'))).rejects.toThrow('must come first');
  await expect(client.ask('PING')).rejects.toThrow('NOAUTH');
  await client.ask('AUTH', 'p');
  expect((await client.askText('ECHO', LARGE)) === LARGE).toBe(true);
  client.close();
  await until('all to be closed', async () => (await node.info('clients')).get('connected_clients') === '1');
});
