// Members whose addresses change: by the name that they are known by, and by command.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { Cluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

const resolver = fileURLToPath(new URL('fixtures/names.cjs', import.meta.url));

interface NamedCluster {
  readonly cluster: Cluster;
  readonly nodes: readonly TestNode[];
  /** Addresses of the members' names; a change takes effect with `resolve`. */
  readonly names: Record<string, string>;
  readonly resolve: () => void;
}

/** Returns three members that know each other by name, and have not started. */
async function namedCluster(): Promise<NamedCluster> {
  const dir = tempDir();
  const namesFile = path.join(dir, 'names.json');
  const names: Record<string, string> = { 'n1.test': '127.0.0.1', 'n2.test': '127.0.0.1', 'n3.test': '127.0.0.1' };
  // Nodes may read the file at any moment.
  const resolve = (): void => {
    fs.writeFileSync(`${namesFile}.new`, JSON.stringify(names));
    fs.renameSync(`${namesFile}.new`, namesFile);
  };
  const ports = [await freePort(), await freePort(), await freePort()];
  const peers = ports.map((port, i) => `n${i + 1}=n${i + 1}.test:${port + 10_000}/${port}`).join(',');
  const nodes = ports.map((port, i) => {
    const name = `n${i + 1}`;
    const node = new TestNode({
      name,
      host: '127.0.0.1',
      port,
      peerPort: port + 10_000,
      dir: path.join(dir, name),
      directives: [
        '--node-id',
        name,
        '--port',
        String(port),
        '--bind',
        '127.0.0.1',
        '--dir',
        path.join(dir, name),
        '--peers',
        peers,
        '--object-store',
        '',
      ],
    });
    node.runtime = ['--require', resolver];
    node.env = { ...process.env, NAMES: namesFile };
    return node;
  });
  const cluster = new Cluster(dir, nodes);
  onTestFinished(() => cluster.dispose());
  resolve();
  return { cluster, nodes, names, resolve };
}

test('a member that comes back under another address is found by all, by its name or after MOVENODE', async (context) => {
  needs(context, 'loopback range');
  const { cluster, nodes, names, resolve } = await namedCluster();
  await cluster.initAndStart();
  const [n1, n2, n3] = nodes as [TestNode, TestNode, TestNode];
  const allMeet = (): Promise<boolean> =>
    until('every node to be connected with all others', async () => {
      const seen = await Promise.all(
        nodes.map((node) => node.ask('HOLDFAST', 'MEMBERS') as Promise<readonly unknown[][]>),
      );
      return seen.every(
        (members) =>
          members.length === 3 && members.every((fields) => Number(fields[fields.indexOf('connected') + 1]) === 1),
      );
    });
  await allMeet();

  await n2.kill9();
  names['n2.test'] = '127.0.0.2';
  resolve();
  n2.start('--peer-bind', '127.0.0.2');
  await allMeet();

  await n3.kill9();
  // The command needs a leader, and n3 may have been it.
  await cluster.lead(n1);
  const peerPort = (await freePort()) + 10_000;
  const moved = await runHoldfast([
    'movenode',
    'n3',
    `127.0.0.3:${peerPort}/${n3.port}`,
    '--to',
    `127.0.0.1:${n1.port}`,
  ]);
  expect(moved).toEqual({
    exit: { code: 0, signal: null },
    output: `all members now connect to n3 at 127.0.0.3:${peerPort}/${n3.port}.\n`,
  });
  n3.start('--peer-bind', '127.0.0.3', '--peer-port', String(peerPort));
  await allMeet();

  // What their `peers` say of n3 is of before, also after a restart.
  await n1.kill9();
  n1.start();
  await allMeet();
  await cluster.waitReady();
  await n1.ask('SET', 'here', 'yes');
  expect(await n3.ask('GET', 'here')).toBe('yes');
});

test('two members find each other while the look-up of the third does not end', async (context) => {
  needs(context, 'loopback range');
  const { cluster, nodes, names, resolve } = await namedCluster();
  const [n1, n2] = nodes as [TestNode, TestNode, TestNode];
  await cluster.initAndStart();
  await Promise.all(nodes.map((node) => node.kill9()));
  names['n3.test'] = 'silent';
  resolve();
  n1.start();
  await until('a dial of n3 to give up', async () =>
    /n3 \(no connection within/.test((await n1.info()).get('waiting_reason') ?? ''),
  );

  // With a new address, n1 can reach n2 only through a new look-up.
  names['n2.test'] = '127.0.0.2';
  resolve();
  n2.start('--peer-bind', '127.0.0.2');
  await until('a write to be taken', async () => (await n1.ask('SET', 'here', 'yes')) === 'OK');
});
