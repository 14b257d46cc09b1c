// What operators do with shards: a backup of all at one moment, and members that move to another machine.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import type { MemberAnswer } from '../../src/base/inquiry.ts';
import { RespClient, type RespAddress } from '../../src/client/resp-client.ts';
import { sizeOf } from '../../src/log/consensus/cluster-size.ts';
import { inquire } from '../../src/log/peers/inquiries.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { tempDir } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast, TestNode } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { keyOfShard, SHARD_SECRET, startShards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const KEYS = [keyOfShard(0, 2), keyOfShard(1, 2)];

async function startLocal(
  dir: string,
  ...more: readonly string[]
): Promise<{ port: number; stop(): Promise<unknown> }> {
  const port = await freePorts(2);
  const local = new HoldfastProcess([
    'local',
    '--shards',
    '2',
    '--nodes',
    '1',
    '--port',
    String(port),
    '--dir',
    dir,
    ...more,
  ]);
  const stop = (): Promise<unknown> => (local.kill('SIGTERM'), local.exited);
  onTestFailed(() => console.error(local.output));
  onTestFinished(async () => void (await stop()));
  await local.says(/ready\. 2 shards/);
  return { port, stop };
}

async function connectBoth(port: number, how: Pick<RespAddress, 'password' | 'tls'>): Promise<RespClient[]> {
  const clients = await Promise.all(
    [0, 1].map((i) => RespClient.connect({ host: '127.0.0.1', port: port + i, ...how })),
  );
  onTestFinished(() => clients.forEach((client) => client.close()));
  return clients;
}

test('a backup under load restores both shards to one moment, with TLS and a password', async () => {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const [data, file, restored] = ['data', 'backup.json', 'new'].map((name) => path.join(dir, name)) as [
    string,
    string,
    string,
  ];
  const old = await startLocal(data, '--tls', '--requirepass', 'pw', '--archive-interval-seconds', '1');
  const ca = path.join(data, 'tls/ca.pem');
  const clients = await connectBoth(old.port, {
    password: 'pw',
    tls: () => ({ options: { ca: fs.readFileSync(ca) } }),
  });
  let isOver = false;
  // Each round increments the first shard's counter, then the second's: at no moment do they differ by more than one.
  const counting = (async () => {
    while (!isOver) for (const [i, client] of clients.entries()) await client.ask('INCR', KEYS[i]!);
  })();
  await until('both counters', async () => Number(await clients[1]!.askText('GET', KEYS[1]!)) > 10);
  const to = ['--to', `127.0.0.1:${old.port}`, '--tls', '--cacert', ca, '--password', 'pw'];
  const backup = await runHoldfast(['shards', 'backup', '--out', file, ...to]);
  isOver = true;
  await counting;
  expect(backup.exit.code, backup.output).toBe(0);
  const last = Number(await clients[1]!.askText('GET', KEYS[1]!));
  await old.stop();
  // The file has been through an editor on Windows.
  fs.writeFileSync(file, `\ufeff${fs.readFileSync(file, 'utf8')}`, 'utf16le');

  const restore = await runHoldfast([
    'shards',
    'restore',
    file,
    '--dir',
    restored,
    '--nodes',
    '1',
    '--store',
    path.join(data, 'objects'),
  ]);
  expect(restore.exit.code, restore.output).toBe(0);
  const again = await connectBoth((await startLocal(restored, '--snapshotter', 'no')).port, { password: '' });
  const [first = 0, second = 0] = await until('the restored slots to open', () =>
    Promise.all(again.map(async (client, i) => Number(await client.askText('GET', KEYS[i]!)))),
  );
  expect([0, 1]).toContain(first - second);
  expect(second).toBeGreaterThan(10);
  expect(second).toBeLessThan(last);

  const without = await runHoldfast(['local', '--nodes', '1', '--port', '0', '--dir', restored]);
  expect(without.output).toContain('holds 2 shards; start it with --shards 2');
});

test('spread moves a member to a new machine, and clients find it there', async (context) => {
  needs(context, 'loopback range');
  const shards = await startShards({ nodes: [1, 1] });
  const [old, other] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  await old.ask('SET', KEYS[0]!, 'kept');
  const args = ['shards', 'spread', '127.0.0.2', '--to', `127.0.0.1:${old.port}`];
  const spread = new HoldfastProcess([
    ...args,
    '--apply',
    '--start',
    'echo "start $SHARD $NODE $HOST $PORT $PEER_PORT $JOIN"',
  ]);
  onTestFinished(() => spread.kill('SIGKILL'));
  await spread.says(new RegExp(`start s1 n2 127.0.0.2 ${old.port} ${old.peerPort} 127.0.0.1:${old.port}`));
  const dir = path.join(shards.shard(0).dir, 'n2');
  const { port, peerPort } = old;
  const successor = new TestNode({
    ...{ name: 'n2', host: '127.0.0.2', port, peerPort, dir },
    directives: [
      ...['--node-id', 'n2', '--dir', dir, '--object-store', '', '--shard', 's1', '--cluster-secret', SHARD_SECRET],
      ...['--bind', '127.0.0.2', '--port', String(port), '--peer-bind', '127.0.0.2', '--peer-port', String(peerPort)],
    ],
  });
  shards.shard(0).nodes.push(successor);
  await successor.init('--join', `127.0.0.1:${old.port}`);
  successor.start();
  expect((await spread.exited).code, spread.output).toBe(0);
  await until('the old member to stop', () => !old.alive);
  await until('the new address', async () => {
    await expect(other.ask('GET', KEYS[0]!)).rejects.toThrow(`127.0.0.2:${port}`);
    return true;
  });
  expect(await successor.ask('GET', KEYS[0]!)).toBe('kept');

  // The shard has no room left, in which the old member could join again under holdfast start.
  const from = { name: old.name, host: '127.0.0.1', peerPort, clientPort: port };
  const answer = await inquire(
    { ...from, name: 'n2', host: '127.0.0.2' },
    { from, incarnation: '0a'.repeat(16), wish: 'look' },
    { secrets: [SHARD_SECRET], tls: undefined, timeoutMs: 60_000 },
  );
  expect((answer as MemberAnswer).committed.configuration.members).toHaveLength(1);
  expect(sizeOf((answer as MemberAnswer).committed.configuration)).toBe(1);
});
