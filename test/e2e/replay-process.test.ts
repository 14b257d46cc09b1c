// The replay process of this build, as a running node of this or an older release asks it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ReplayOrder } from '../../src/node/key-replay.ts';
import { tempDir } from './lib/cluster.ts';
import { MAIN } from './lib/node-process.ts';

test('key-replay answers a question with an id, and one without, and ends with its node', async () => {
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
  expect(await ask(request)).toEqual(answer);
  child.disconnect();
  expect(await once(child, 'exit')).toEqual([0, null]);
});
