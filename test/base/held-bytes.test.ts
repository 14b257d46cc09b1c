import { describe, expect, test } from 'vitest';
import { HeldQueue, heldBytesOf, PackedBytes } from '../../src/base/held-bytes.ts';
import { KiB } from '../../src/base/limits.ts';
import { liveBytes } from '../lib/garbage.ts';

describe('a queue of held bytes', () => {
  test('counts at least the memory that small items take', () => {
    const queue = new HeldQueue<{ index: number; bytes: Uint8Array }>();
    const before = liveBytes();
    for (let index = 0; index < 20_000; index++) queue.push({ index, bytes: new Uint8Array(100) });
    expect(liveBytes() - before).toBeLessThan(queue.heldBytes);
    expect(queue.heldBytes).toBe(20_000 * heldBytesOf(new Uint8Array(100)));
  });

  test('counts a shared buffer once, until its last item has left at either end', () => {
    const queue = new HeldQueue<{ bytes: Uint8Array }>();
    const buffersHeld = (): number => Math.floor(queue.heldBytes / (64 * KiB));
    for (const buffer of [new Uint8Array(64 * KiB), new Uint8Array(64 * KiB)])
      for (const at of [0, 10]) queue.push({ bytes: buffer.subarray(at, at + 10) });
    const counts = [buffersHeld()];
    for (const remove of [() => queue.shift(), () => queue.truncate(2), () => queue.shift()]) {
      remove();
      counts.push(buffersHeld());
    }
    queue.truncate(0);
    expect([counts, queue.heldBytes, queue.shift()]).toEqual([[2, 2, 2, 1], 0, undefined]);
  });

  test('keeps its order while thousands of items pass', () => {
    const queue = new HeldQueue<{ index: number; bytes: Uint8Array }>();
    for (let index = 0; index < 5000; index++) {
      queue.push({ index, bytes: new Uint8Array(1) });
      if (queue.length > 3) queue.shift();
    }
    const indexes = [...queue, queue.first, queue.at(1), queue.last].map((item) => item?.index);
    expect(indexes).toEqual([4997, 4998, 4999, 4997, 4998, 4999]);
  });
});

describe('packed bytes', () => {
  test('come back in order, whatever the sizes of the pieces', () => {
    const packed = new PackedBytes();
    const pieces = [0, 1, 16_383, 16_384, 5, 40_000, 16_380, 7, 70_000].map((bytes, i) => Buffer.alloc(bytes, i));
    for (const piece of pieces) packed.keep(piece);
    const reused = Buffer.alloc(50_000, 'r');
    packed.copy(reused, 40_000);
    const expected = Buffer.concat([...pieces, reused.subarray(0, 40_000)]);
    reused.fill(0);
    expect(packed.length).toBe(expected.length);
    expect(Buffer.concat(packed.take()).equals(expected)).toBe(true);
    expect([packed.length, packed.take()]).toEqual([0, []]);
  });

  test('share few blocks if they are small, and are not copied if they are large', () => {
    const packed = new PackedBytes();
    const large = new Uint8Array(100 * KiB);
    for (let i = 0; i < 1000; i++) packed.keep(new Uint8Array(30));
    packed.keep(large);
    expect(packed.take().map((block) => block === large)).toEqual([false, false, true]);
  });
});
