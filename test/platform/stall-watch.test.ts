import { Worker } from 'node:worker_threads';
import { describe, expect, test } from 'vitest';
import { StallWatch, watchStalls } from '../../src/platform/stall-watch.ts';

const STALL_MS = 120;
/** The watch may miss the part of a stall before its timer was due, and a machine under load makes any stall longer. */
const LEAST_MS = STALL_MS - 15;

const delay = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

function stall(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

/** Stalls until the watch has seen it: it misses a stall that begins before its timer has fired once. */
async function stallUntilSeen(watch: StallWatch, begin: () => void): Promise<void> {
  const seenMs = async (): Promise<number> => {
    begin();
    await delay(2 * STALL_MS);
    return watch.stallMsMax;
  };
  await expect.poll(seenMs).toBeGreaterThanOrEqual(LEAST_MS);
}

describe('the stall watch', () => {
  test('shows the longest stall, and none after a reset', { tags: 'timed' }, async () => {
    const watch = new StallWatch(watchStalls(5), 5);
    expect(watch.stallMsMax).toBe(0);
    await stallUntilSeen(watch, () => stall(STALL_MS));
    stall(10);
    await delay(20);
    expect(watch.stallMsMax).toBeGreaterThanOrEqual(LEAST_MS);
    watch.reset();
    expect(watch.stallMsMax).toBeLessThan(LEAST_MS);
  });

  test("reads and resets another thread's", { tags: 'timed' }, async () => {
    // The same call as watchStalls: a worker cannot import TypeScript here.
    const worker = new Worker(
      `const { parentPort } = require('node:worker_threads');
       globalThis.kept = require('node:perf_hooks').monitorEventLoopDelay({ resolution: 5 });
       kept.enable();
       parentPort.postMessage(kept);
       parentPort.on('message', (ms) => {
         const until = performance.now() + ms;
         while (performance.now() < until);
       });`,
      { eval: true },
    );
    try {
      const watch = new StallWatch(
        await new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject)),
        5,
      );
      await stallUntilSeen(watch, () => worker.postMessage(STALL_MS));
      watch.reset();
      expect(watch.stallMsMax).toBeLessThan(LEAST_MS);
      await stallUntilSeen(watch, () => worker.postMessage(STALL_MS));
    } finally {
      await worker.terminate();
    }
  });
});
