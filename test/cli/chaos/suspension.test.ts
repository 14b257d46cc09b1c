// The fault `suspend` of holdfast chaos, on a process that only tells its clocks.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Suspensions } from '../../../src/cli/chaos/suspension.ts';

const SUSPENDED_MS = 400;
/** Answers each message with the monotonic clocks of the main thread and of a worker. */
const PROGRAM = `
  const clocks = () => [performance.now(), Number(process.hrtime.bigint()) / 1e6];
  const source = "import { parentPort as port } from 'node:worker_threads';" +
    "port.on('message', () => port.postMessage((" + clocks + ")()));";
  const worker = new (require('node:worker_threads').Worker)(new URL('data:text/javascript,' + source), { execArgv: [] });
  worker.on('message', (theirs) => process.send([...clocks(), ...theirs]));
  process.on('message', () => worker.postMessage(''));
`;

test('the monotonic clocks of all threads miss each suspension, and never go back', async () => {
  const suspensions = new Suspensions(fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-clocks-')));
  const child = spawn(process.execPath, ['-e', PROGRAM], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    env: suspensions.prepared(process.env),
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
    suspensions.close();
  });
  const clocks = async (): Promise<number[]> => {
    child.send('');
    return (await once(child, 'message'))[0] as number[];
  };
  await clocks();

  const fromMs = performance.now();
  const before = await clocks();
  for (let i = 0; i < 2; i++) await suspensions.suspend(child, () => pause(SUSPENDED_MS));
  const counted = (await clocks()).map((ms, i) => ms - before[i]!);
  const passedMs = performance.now() - fromMs;

  expect(counted).toHaveLength(4);
  for (const ms of counted) {
    expect(ms).toBeGreaterThan(-1);
    expect(ms).toBeLessThan(passedMs - 1.5 * SUSPENDED_MS);
  }
});
