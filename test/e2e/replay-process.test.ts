// The replay process of this build, as a running node asks it.
// Tier: all
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import type { ReplayOrder } from '../../src/node/key-replay.ts';
import type { PastChange } from '../../src/server/console/key-history.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { MAIN } from './lib/node-process.ts';

test('key-replay answers a question, and ends with its node', async () => {
  const child = spawn(process.execPath, [MAIN, 'key-replay'], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const request: ReplayOrder = {
    question: { kind: 'changes', db: 0, key: Buffer.from('k'), liveIndex: 1, fromMs: 0 },
    store: { url: path.join(tempDir(), 'none'), keyFile: '', isOwn: true },
    clusterId: 'c',
    auditFile: '',
  };
  const ask = async (message: object): Promise<unknown> => {
    child.send(message);
    return (await once(child, 'message'))[0];
  };
  const answer = { kind: 'error', text: expect.stringContaining('This node has no archive') as unknown };
  expect(await ask({ id: 7, request })).toEqual({ id: 7, answer });
  child.disconnect();
  expect(await once(child, 'exit')).toEqual([0, null]);
});

test("the console shows a key's history and brings the key back, each by a replay of its own", async () => {
  const cluster = await startCluster({
    nodes: 1,
    directives: ['--object-store', tempDir(), '--archive-interval-seconds', '1'],
    nodeDirectives: (_, port) => ['--http-port', String(port + HTTP_PORT_OFFSET)],
  });
  const node = cluster.node(0);
  await node.ask('SET', 'k', 'v');
  await node.ask('DEL', 'k');
  let cookie = '';
  const post = async (name: string, body: object): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${node.port + HTTP_PORT_OFFSET}/console/${name}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', cookie },
      body: JSON.stringify(body),
    });
    cookie ||= response.headers.get('set-cookie')?.split(';')[0] ?? '';
    return response.json();
  };
  await post('login', { user: 'default', password: node.password ?? '' });
  const history = await post('key-history', { db: 0, key: 'k', fromMs: 0 });
  expect(history).toMatchObject({ changes: [{ cause: 'DEL' }, { cause: 'SET' }] });
  const { index } = (history as { changes: PastChange[] }).changes[1]!;
  expect(await post('bring-back', { db: 0, key: 'k', index })).toEqual({ expiredFields: 0 });
  expect(await node.ask('GET', 'k')).toBe('v');
});
