// Nodes with a password give nothing away through their peer ports and command lines, with default settings.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { init } from '../../src/cli/init.ts';
import { ObserverConnection } from '../../src/log/peers/observer-connection.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess } from './lib/node-process.ts';
import { RespClient } from './lib/resp.ts';
import { PATIENCE_MS, until } from './lib/until.ts';

const PASSWORD = 'the-password-of-this-test';

function scratch(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

function run(args: readonly string[], env?: NodeJS.ProcessEnv): HoldfastProcess {
  const running = new HoldfastProcess(args, { env: { ...process.env, ...env } });
  onTestFinished(async () => {
    running.kill('SIGKILL');
    await running.exited;
  });
  return running;
}

test('a single node gives its log to a snapshotter that reads its directory, and to no other', async () => {
  const directives = ['--requirepass', PASSWORD, '--object-store', scratch(), '--snapshotter', 'no'];
  const node = (await startCluster({ nodes: 1, directives, cold: true })).node(0);
  await node.init();
  // The directory is as an earlier release has left it, and the separate snapshotter is upgraded first.
  fs.rmSync(path.join(node.dir, 'own-secret.conf'), { force: true });
  await run(['snapshotter', ...node.directives]).says(/snapshotter started/);
  node.start();
  await node.waitReady();
  await node.ask('SET', 'card', '4111');
  await until('a snapshot', async () => (await node.ask('SAVE')) === 'OK');

  const member = { name: node.name, host: '127.0.0.1', port: node.peerPort };
  const stranger = new ObserverConnection(member, {
    name: 'no secret',
    secrets: [''],
    clusterId: '',
    timings: { handshakeTimeoutMs: PATIENCE_MS, idleTimeoutMs: PATIENCE_MS },
  });
  onTestFinished(() => stranger.end({ kind: 'lost', text: 'the test has ended' }));
  expect(await stranger.opened).toMatchObject({ kind: 'refused', fault: 'secret' });
});

test('start founds no cluster of several nodes with a password and no secret', async () => {
  const directives = ['--requirepass', PASSWORD, '--cluster-secret', ''];
  const { nodes } = await startCluster({ nodes: 2, directives, cold: true });
  const [first] = nodes.map((node) => run(['start', ...node.directives]));
  await first!.says(/no cluster is founded .*set the same long random cluster-secret on every node/);
});

test('a single node with a password grows only with a given secret, and the new node says so', async () => {
  const { nodes } = await startCluster({ nodes: 2, cold: true });
  const [first, second] = [nodes[0]!, nodes[1]!];
  const password = ['--requirepass', PASSWORD];
  init(undefined, ['--dir', first.dir, '--port', String(first.port), ...password], false);
  const alone = run(['start', ...first.directives, ...password]);
  const refused = run(['start', ...second.directives, ...password]);
  await refused.says(/n1 .*set the same cluster-secret on every node/);
  for (const one of [refused, alone]) one.kill('SIGKILL');
  await Promise.all([refused.exited, alone.exited]);

  const given = [...password, '--cluster-secret', 'the secret of this test'];
  run(['start', ...first.directives, ...given]);
  const joining = run(['start', ...second.directives, ...given]);
  await until('the new size', () =>
    first.withClient(async (client) => {
      await client.ask('AUTH', PASSWORD);
      return (await client.send('HOLDFAST', 'RESIZE', 2)) === 'OK';
    }),
  );
  await joining.says(/made the data directory/);
});

test('no process of holdfast local shows a secret, and each has them all', async (context) => {
  needs(context, 'procfs');
  const secrets = ['--requirepass', PASSWORD, '--cluster-secret=hidden-1', '--user', 'ann', 'on', '>hidden-2'];
  const args = ['local', '--nodes', '1', '--port', '0', '--dir', path.join(scratch(), 'data'), ...secrets];
  const local = run(args, { AWS_SECRET_ACCESS_KEY: 'hidden-3' });
  const client = await RespClient.connect(Number(/\d+/.exec(await local.says(/redis-cli -p \d+/))![0]));
  await client.ask('AUTH', PASSWORD);
  await until('a snapshot', async () => (await client.ask('SAVE')) === 'OK');
  expect(await client.ask('AUTH', 'ann', 'hidden-2')).toBe('OK');
  client.close();

  const shown = (pid: number, file: string): string => fs.readFileSync(`/proc/${pid}/${file}`, 'latin1');
  const childOf = (pid: number): number => parseInt(shown(pid, `task/${pid}/children`));
  const node = childOf(local.pid);
  const snapshotter = childOf(node);
  expect(shown(local.pid, 'cmdline')).toContain('local --nodes 1');
  expect(shown(snapshotter, 'cmdline')).toContain('\0snapshotter\0');
  for (const pid of [local.pid, node, snapshotter]) expect(shown(pid, 'cmdline')).not.toMatch(/hidden|the-password/);
  for (const pid of [node, snapshotter]) expect(shown(pid, 'environ')).not.toMatch(/hidden-\d|the-password/);
  local.kill('SIGTERM');
  await local.exited;
});

test("a node's title and its snapshotter's environment show no secret", async (context) => {
  needs(context, 'procfs');
  const directives = ['--requirepass', PASSWORD];
  const node = (await startCluster({ nodes: 1, ownStores: true, directives, cold: true })).node(0);
  await node.init();
  node.env = { ...process.env, HOLDFAST_CLUSTER_SECRET: 'hidden-1' };
  const { pid } = node.start();
  await node.waitReady();
  await until('a snapshot', async () => (await node.ask('SAVE')) === 'OK');
  const snapshotter = parseInt(fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1'));
  for (const file of [`${pid}/cmdline`, `${snapshotter}/cmdline`, `${snapshotter}/environ`])
    expect(fs.readFileSync(`/proc/${file}`, 'latin1'), file).not.toMatch(/hidden-\d|the-password/);
});
