import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { collectAbove, collectGarbage } from '../../src/platform/collect-garbage.ts';

const above = (crowdedBytes: number) => ({ crowdedBytes, pressedBytes: Infinity });

afterEach(() => vi.useRealTimers());

test.each([
  ['are collected above', 0, true],
  ['are left to V8 below', 2 ** 50, false],
])('dead buffers %s the given resident size', async (_, residentBytes, isCollected) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  collectGarbage();
  onTestFinished(collectAbove(above(residentBytes)));
  vi.advanceTimersByTime(100);
  const held = [new ArrayBuffer(20 * MiB)];
  const buffer = new WeakRef(held[0]!);
  // Two collections make the buffer old, so that only a full one frees it. A WeakRef holds on until its task ends.
  collectGarbage();
  collectGarbage();
  await new Promise(setImmediate);
  held.pop();
  vi.advanceTimersByTime(100);
  expect(buffer.deref() === undefined).toBe(isCollected);
});

test('young dead buffers are collected before they are worth a full collection', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  collectGarbage();
  collectGarbage();
  onTestFinished(collectAbove(above(0)));
  vi.advanceTimersByTime(100);
  const bufferBytes = (): number => process.memoryUsage().arrayBuffers;
  const before = bufferBytes();
  expect(new ArrayBuffer(8 * MiB).byteLength).toBe(8 * MiB);
  vi.advanceTimersByTime(100);
  vi.useRealTimers();
  // Another thread frees the memory.
  await vi.waitFor(() => expect(bufferBytes()).toBeLessThan(before + 4 * MiB));
});

test('a process that is out of file descriptors, and so cannot read its resident size, goes on', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  collectGarbage();
  onTestFinished(collectAbove(above(2 ** 50)));
  vi.advanceTimersByTime(100);
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => {
    throw Object.assign(new Error('EMFILE: too many open files, uv_resident_set_memory'), { code: 'EMFILE' });
  });
  onTestFinished(() => rss.mockRestore());
  const held = [new ArrayBuffer(64 * MiB)];
  vi.advanceTimersByTime(100);
  held.pop();
  expect(rss).toHaveBeenCalled();
});
