import { expect, test } from 'vitest';
import { ChangeSignal } from '../../src/snapshots/snapshotter/change-signal.ts';
import { CREDIT_MS, paced } from '../../src/snapshots/snapshotter/pacing.ts';
import { FastClock } from './fast-clock.ts';

/** Returns the times at which chunks are given that take 10 ms each at the limit. */
async function timesOf(count: number, storeMs: (chunk: number) => number): Promise<number[]> {
  const signal = new ChangeSignal(new FastClock());
  const chunks = Array.from({ length: count }, () => new Uint8Array(1000));
  const times: number[] = [];
  for await (const _chunk of paced(chunks, 100_000, signal, () => undefined)) {
    times.push(signal.clock.monotonicMs());
    await signal.sleep(storeMs(times.length - 1));
  }
  return times;
}

test('a fast store gets chunks at the limit', async () => {
  expect(await timesOf(4, () => 3)).toEqual([0, 10, 20, 30]);
});

test('a slow store gets them without a pause', async () => {
  expect(await timesOf(4, () => 25)).toEqual([0, 25, 50, 75]);
});

test('a store that has hung gets only a short burst', async () => {
  const times = await timesOf(20, (chunk) => (chunk === 0 ? 5000 : 0));
  expect(times.filter((ms) => ms === 5000)).toHaveLength(1 + CREDIT_MS / 10);
  expect(times.at(-1)! - times.at(-2)!).toBe(10);
});
