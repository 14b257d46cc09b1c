// Restarts of three nodes in turn, which the libraries in test/programs/restarts must not notice.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { REDIS_PY_7, whyMissing } from '../../scripts/newer-servers.mjs';
import { PEER_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { Cluster, tempDir } from '../e2e/lib/cluster.ts';
import { TestNode } from '../e2e/lib/node-process.ts';
import { freePorts } from '../e2e/lib/ports.ts';
import { findPython } from '../e2e/lib/redis-py.ts';
import { needs } from '../lib/needs.ts';

const PROGRAMS = path.join(import.meta.dirname, '../programs');
/** Each node has a host of its own and all have one port, because redis-py keeps its port when it moves. */
const HOSTS = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
/** Long enough that a busy machine causes no election, and cuts no move short. */
const PATIENT = ['--election-timeout-ms', '3000', '--shutdown-timeout', '100'];

async function startOnOwnHosts(): Promise<Cluster> {
  const dir = tempDir();
  const port = await freePorts(HOSTS.length);
  const places = HOSTS.map((host, i) => ({ name: `n${i + 1}`, host, port, peerPort: port + i + PEER_PORT_OFFSET }));
  const peers = places.map(({ name, host, peerPort }) => `${name}=${host}:${peerPort}/${port}`).join(',');
  const nodes = places.map((place) => {
    const own = path.join(dir, place.name);
    const directives = ['--node-id', place.name, '--bind', place.host, '--port', String(port), '--dir', own];
    directives.push('--peers', peers, '--peer-bind', place.host, '--cluster-secret', 'a secret of this test');
    directives.push('--object-store', '', '--shutdown-moves-clients', 'all', ...PATIENT);
    return new TestNode({ ...place, dir: own, directives });
  });
  const cluster = new Cluster(dir, nodes);
  onTestFailed(() => console.error(cluster.logs()));
  onTestFinished(() => cluster.dispose());
  await cluster.initAndStart();
  return cluster;
}

/** Starts a program. Returns a function that lets it do some more rounds, and resolves with its failures. */
function startLoad(interpreter: string, file: string, port: number): () => Promise<unknown> {
  const env = {
    ...process.env,
    HOST: HOSTS[0],
    HOSTS: HOSTS.join(','),
    PORT: String(port),
    PYTHONPATH: REDIS_PY_7.prefix,
  };
  const child = spawn(interpreter, [path.join(PROGRAMS, 'restarts', file)], { env });
  onTestFinished(() => void child.kill('SIGKILL'));
  let errors = '';
  child.stderr.on('data', (text: Buffer) => (errors += text.toString()));
  child.stdin.on('error', (error) => (errors += error.message));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async () => {
    child.stdin.write('\n');
    const line = await lines.next();
    if (line.done === true) throw new Error(`${file} has ended: ${errors}`);
    return JSON.parse(line.value) as unknown;
  };
}

test('a rolling restart fails no GET, SET or EXEC of node-redis, ioredis and redis-py', async (context) => {
  needs(context, 'loopback range');
  if (!fs.existsSync(path.join(PROGRAMS, 'node_modules')))
    context.skip('the libraries are not installed: npm run test:ecosystem does it, or npm ci in test/programs');
  const cluster = await startOnOwnHosts();
  const { port } = cluster.node(0);
  const loads = [startLoad(process.execPath, 'node-clients.mjs', port)];
  const python = whyMissing(REDIS_PY_7) === undefined ? findPython() : undefined;
  if (python !== undefined) loads.push(startLoad(python, 'redis_py.py', port));
  const expectNoFailure = async (): Promise<void> =>
    expect((await Promise.all(loads.map((more) => more()))).flat()).toEqual([]);

  await expectNoFailure();
  // The first stop is that of a leader, with all clients on it.
  await cluster.lead(cluster.node(0));
  await expectNoFailure();
  for (const node of cluster.nodes) {
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    await expectNoFailure();
    node.start();
    await node.waitReady();
    await expectNoFailure();
  }
  // The node that took the clients had to move them again.
  const moves = cluster.nodes.filter(({ output }) => output.includes('clients were told to move'));
  expect(moves.length).toBeGreaterThanOrEqual(2);
  if (python === undefined) context.skip(`redis-py was left out: ${whyMissing(REDIS_PY_7) ?? 'no Python was found'}`);
});
