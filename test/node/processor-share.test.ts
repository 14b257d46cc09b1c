import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { watchProcessorShare } from '../../src/node/thread-activity.ts';
import { needs } from '../lib/needs.ts';

test('a thread that hangs in a call is busy without a processor', async (context) => {
  needs(context, 'procfs');
  await nextTurn();
  const share = watchProcessorShare();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
  expect(share()).toBeLessThan(0.5);
  for (const untilMs = performance.now() + 50; performance.now() < untilMs;);
  expect(share()).toBeGreaterThan(0);
});
