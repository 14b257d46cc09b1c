// A node that may open few files, and has more clients than it can take.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import { ErrorReply, RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const OPEN_FILES = 256;
const CLIENTS = 400;
const VALUE = 'v'.repeat(1024 * 1024);

/** The process that `parent` has started, if there is one. */
function childOf(parent: number): number | undefined {
  const children = fs.readFileSync(`/proc/${parent}/task/${parent}/children`, 'utf8').trim();
  return children === '' ? undefined : Number(children.split(' ')[0]);
}

test('more clients than descriptors: the log, the peers and the snapshotter keep theirs', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({
    nodes: 1,
    cold: true,
    nodeDirectives: () => ['--archive-interval-seconds', '1'],
  });
  const node = cluster.node(0);
  const store = ['--object-store', path.join(cluster.dir, 'objects')];
  await node.init(...store);
  node.openFilesMax = OPEN_FILES;
  node.start(...store);
  await node.waitReady();
  const first = await node.connect();
  const maxClients = Number(((await first.ask('CONFIG', 'GET', 'maxclients')) as string[])[1]);
  expect(maxClients).toBeGreaterThanOrEqual(OPEN_FILES / 4);
  expect(maxClients).toBeLessThan(OPEN_FILES - 100);
  expect(node.output).toMatch(
    new RegExp(`maxclients is lowered.*maxclients=${maxClients} asked=10000 openFiles=${OPEN_FILES}`),
  );
  const tooMany = await first.send('CONFIG', 'SET', 'maxclients', 10_000);
  expect((tooMany as ErrorReply).text).toContain(
    `not able to handle the specified number of clients, try with ${maxClients}`,
  );

  // All at once; each stays open for as long as the node lets it.
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => RespClient.connect(node.port)));
  onTestFinished(() => clients.forEach((client) => client.close()));
  const answers = await Promise.all(clients.map((client) => client.send('PING').catch((error: Error) => error)));
  expect(answers.filter((answer) => answer === 'PONG').length).toBe(maxClients - 1);
  for (const answer of answers)
    if (answer instanceof ErrorReply) expect(answer.text).toBe('ERR max number of clients reached');

  // The snapshotter comes back while every place is taken.
  const before = await until('a snapshotter', () => childOf(node.running.pid));
  process.kill(before, 'SIGKILL');
  await until('another snapshotter', () => ![undefined, before].includes(childOf(node.running.pid)));
  for (let i = 0; i < 20; i++) expect(await first.ask('SET', `k${i}`, VALUE)).toBe('OK');
  expect(await first.ask('SAVE')).toBe('OK');
  expect(node.output).not.toMatch(/EMFILE|Writes wait|cannot be written/);
  expect(await first.ask('INFO', 'persistence')).toMatch(/aof_last_write_status:ok/);
});
