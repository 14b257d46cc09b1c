import { describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { BIG_BYTES, BLOCK_BYTES_MAX, Memory } from '../../../src/store/memory/allocator.ts';
import { PAGE_BYTES, SEGMENT_BYTES, SEGMENT_SHIFT, UNIT_MASK } from '../../../src/store/memory/segments.ts';
import { freshSeed } from '../../lib/seeds.ts';

interface Block {
  handle: number;
  bytes: number;
  canary: number;
}

/** Marks both ends of a block, so that overlapping blocks show. */
function writeCanary(memory: Memory, block: Block): void {
  const words = memory.words[block.handle >>> SEGMENT_SHIFT]!;
  const at = (block.handle & UNIT_MASK) << 1;
  words[at] = block.canary;
  words[at + (memory.usableBytes(block.handle) >>> 2) - 1] = block.canary;
}

function intact(memory: Memory, block: Block): boolean {
  const words = memory.words[block.handle >>> SEGMENT_SHIFT]!;
  const at = (block.handle & UNIT_MASK) << 1;
  return words[at] === block.canary && words[at + (memory.usableBytes(block.handle) >>> 2) - 1] === block.canary;
}

/** Frees one of the blocks, which must be as it was marked: the bytes that it had. */
function freeAny(memory: Memory, blocks: Block[], random: Prng, seed: number): number {
  const at = random.below(blocks.length);
  const block = blocks[at]!;
  blocks[at] = blocks.at(-1)!;
  blocks.pop();
  const bytes = memory.usableBytes(block.handle);
  if (!intact(memory, block)) expect.fail(`seed ${seed}: a block of ${bytes} was overwritten`);
  memory.free(block.handle);
  return bytes;
}

function randomSize(random: Prng): number {
  const kind = random.below(100);
  if (kind < 60) return random.between(1, 400);
  if (kind < 85) return random.between(1, 5000);
  if (kind < 97) return random.between(1, 70_000);
  return random.between(1, 3_000_000);
}

/** Returns the reserved memory, plus the few untouched pages at the ends of full segments, which a block may fit best. */
function withEnds(memory: Memory): number {
  const ends = memory.segments.pages.map(({ length, touched }) => (length - touched) * PAGE_BYTES);
  return ends.reduce((sum, bytes) => sum + (bytes < 128 * KiB ? bytes : 0), memory.reservedBytes);
}

const seeds = [1, freshSeed()];

describe('allocator', () => {
  test.each(seeds)('blocks never overlap, accounting is exact, all comes back (seed %i)', (seed) => {
    const random = new Prng(seed);
    const memory = new Memory();
    const blocks: Block[] = [];
    let used = 0;
    for (let round = 0; round < 4; round++) {
      const target = random.between(500, 20_000);
      for (let i = 0; i < 40_000; i++) {
        if (blocks.length < 2 * random.below(target)) {
          const bytes = randomSize(random);
          const block = { handle: memory.allocate(bytes), bytes, canary: random.uint32() };
          if (block.handle === 0) expect.fail(`seed ${seed}: no handle`);
          const usable = memory.usableBytes(block.handle);
          if (usable !== memory.roundUp(bytes) || usable < bytes) expect.fail(`seed ${seed}: ${bytes} got ${usable}`);
          if (usable - bytes > Math.max(7, Math.min(4095, bytes / 8)))
            expect.fail(`seed ${seed}: ${bytes} wastes ${usable - bytes}`);
          used += usable;
          writeCanary(memory, block);
          blocks.push(block);
        } else if (blocks.length > 0) {
          used -= freeAny(memory, blocks, random, seed);
        }
      }
      expect(memory.usedBytes, `seed ${seed}`).toBe(used);
      expect(memory.reservedBytes).toBeGreaterThanOrEqual(used);
      for (const block of blocks.splice(0)) {
        if (!intact(memory, block)) expect.fail(`seed ${seed}: a block of ${block.bytes} was overwritten`);
        memory.free(block.handle);
      }
      used = 0;
      expect(memory.usedBytes).toBe(0);
      expect(memory.segments.count).toBe(1);
      // Only if every page came back and joined is there room for two of half a segment in the segment that was kept.
      const halves = [memory.allocate(BLOCK_BYTES_MAX), memory.allocate(BLOCK_BYTES_MAX)];
      expect(memory.segments.count).toBe(1);
      for (const half of halves) memory.free(half);
    }
  });

  test('a big value counts as far as it is used', () => {
    const memory = new Memory();
    const big = memory.allocateBig(4 * BIG_BYTES);
    expect(memory.usedBytes).toBe(0);
    memory.growBig(big, 10_000);
    expect(memory.usedBytes).toBe(12_288);
    expect(memory.bigBytes[big]!.length).toBe(4 * BIG_BYTES);
    memory.freeBig(big);
    expect(memory.usedBytes).toBe(0);
    expect(memory.allocateBig(BIG_BYTES)).toBe(big);
  });

  test('a segment that goes is let go of at once', () => {
    const memory = new Memory();
    const handles = Array.from({ length: 5 }, () => memory.allocate(BLOCK_BYTES_MAX));
    expect(memory.segments.count).toBe(3);
    const buffers = [1, 2, 3].map((segment) => memory.bytes[segment]!.buffer);
    for (const handle of handles) memory.free(handle);
    expect(memory.segments.count).toBe(1);
    expect(buffers.filter((buffer) => buffer.byteLength > 0)).toHaveLength(1);
    memory.reset();
    expect(memory.segments.count).toBe(0);
    expect(buffers.filter((buffer) => buffer.byteLength > 0)).toHaveLength(0);
  });

  test('a handle that is no block is refused', () => {
    const memory = new Memory();
    const handle = memory.allocate(100);
    expect(() => memory.free(handle + 1)).toThrow('block in use');
    memory.free(handle);
    expect(() => memory.free(handle)).toThrow('block in use');
  });

  test.each(seeds)('evacuation gives segments back and loses nothing (seed %i)', (seed) => {
    const random = new Prng(seed);
    const memory = new Memory();
    let blocks: Block[] = [];
    while (memory.segments.count < 6) {
      const bytes = random.chance(0.02) ? random.between(30_000, 200_000) : random.between(1000, 9000);
      const block = { handle: memory.allocate(bytes), bytes, canary: random.uint32() };
      writeCanary(memory, block);
      blocks.push(block);
    }
    blocks = blocks.filter((block) => {
      const keep = random.chance(0.4);
      if (!keep) memory.free(block.handle);
      return keep;
    });
    const used = memory.usedBytes;
    for (let cycle = 0; cycle < 4 && memory.beginEvacuation(); cycle++) {
      for (const block of blocks) {
        if (!memory.isEvacuating(block.handle)) continue;
        const next = memory.allocate(block.bytes);
        expect(memory.isEvacuating(next)).toBe(false);
        if (!intact(memory, block)) expect.fail(`seed ${seed}: overwritten`);
        memory.free(block.handle);
        block.handle = next;
        writeCanary(memory, block);
      }
      memory.endEvacuation();
    }
    expect(memory.usedBytes, `seed ${seed}`).toBe(used);
    expect(memory.segments.count, `seed ${seed}, used ${used}`).toBeLessThanOrEqual(
      Math.ceil(used / SEGMENT_BYTES) + 1,
    );
    for (const block of blocks) {
      if (!intact(memory, block)) expect.fail(`seed ${seed}: overwritten`);
      memory.free(block.handle);
    }
    expect(memory.usedBytes).toBe(0);
    expect(memory.segments.count).toBe(1);
  });

  test('a short segment is lengthened for a block that needs it', () => {
    const memory = new Memory();
    memory.shortenSegments();
    const handles = [MiB, BLOCK_BYTES_MAX, 10 * MiB, 10 * MiB].map((bytes) => memory.allocate(bytes));
    expect(handles.map((handle) => handle >>> SEGMENT_SHIFT)).toEqual([1, 2, 1, 3]);
    for (const handle of handles) memory.free(handle);
    expect([memory.usedBytes, memory.segments.count]).toEqual([0, 1]);
  });

  const layouts = seeds.flatMap((seed) => ['whole', 'short'].map((segments) => [segments, seed] as const));
  test.each(layouts)('tight cycles keep to their growth and lose nothing (%s segments, seed %i)', (segments, seed) => {
    const random = new Prng(seed);
    const memory = new Memory();
    if (segments === 'short') memory.shortenSegments();
    const tight = { growthBytesMax: 0, gainBytesMin: MiB, isUrgent: false };
    let blocks: Block[] = [];
    const add = (bytes: number): Block => {
      const block = { handle: memory.allocate(bytes), bytes, canary: random.uint32() };
      writeCanary(memory, block);
      return block;
    };
    /** Moves this share of the blocks that should move, and returns the most memory that was taken meanwhile. */
    const move = (share: number): number => {
      let peakBytes = 0;
      blocks = blocks.map((block) => {
        if (!memory.isEvacuating(block.handle) || !random.chance(share)) return block;
        const next = add(block.bytes);
        peakBytes = Math.max(peakBytes, memory.reservedBytes);
        if (memory.isEvacuating(next.handle) || !intact(memory, block)) expect.fail(`seed ${seed}: overwritten`);
        memory.free(block.handle);
        return next;
      });
      memory.endEvacuation();
      return peakBytes;
    };
    for (const bytesMax of [4000, 9000, 60_000]) {
      while (memory.usedBytes < 80 * MiB) blocks.push(add(random.between(bytesMax / 2, bytesMax)));
      blocks = blocks.filter(({ handle }) => random.chance(0.7) || void memory.free(handle));
      // The first cycle is cut short.
      for (let share = 0.5, allowed = withEnds(memory); memory.beginEvacuation(tight); share = 1) {
        expect(move(share), `seed ${seed}`).toBeLessThanOrEqual(allowed);
        allowed = withEnds(memory);
      }
      expect(memory.sparseBytes).toBeLessThan(MiB);
    }
    for (
      let cycle = 0;
      cycle < (segments === 'short' ? 12 : 3) && memory.beginEvacuation({ ...tight, isUrgent: true });
      cycle++
    )
      move(1);
    expect(memory.holeBytes, `seed ${seed}`).toBeLessThan(4 * MiB);
    for (const block of blocks) {
      if (!intact(memory, block)) expect.fail(`seed ${seed}: overwritten`);
      memory.free(block.handle);
    }
    expect([memory.usedBytes, memory.sparseBytes]).toEqual([0, 0]);
  });

  test('a segment that has outlasted its evacuation gets another, although urgent cycles never run out of others', () => {
    const memory = new Memory();
    memory.shortenSegments();
    const fixed = memory.allocate(40 * KiB);
    let handles: number[] = [];
    const cycle = (): void => {
      memory.beginEvacuation({ growthBytesMax: 0, gainBytesMin: MiB, isUrgent: true });
      handles = handles.map((handle) => {
        if (!memory.isEvacuating(handle)) return handle;
        const next = memory.allocate(memory.usableBytes(handle));
        memory.free(handle);
        return next;
      });
      memory.finishEvacuation();
    };
    cycle();
    while (memory.usedBytes < 15.9 * MiB) handles.push(memory.allocate(40 * KiB));
    // The blocks of the second segment are too large for the holes of the first.
    while (memory.usedBytes < 30 * MiB) handles.push(memory.allocate(200 * KiB));
    const isFreed = (handle: number, i: number): boolean =>
      i % 2 === 0 && handle >>> SEGMENT_SHIFT === fixed >>> SEGMENT_SHIFT;
    handles = handles.filter((handle, i) => !isFreed(handle, i) || void memory.free(handle));
    expect(memory.holeBytes).toBeGreaterThan(7 * MiB);
    for (let i = 0; i < 4; i++) cycle();
    expect(memory.holeBytes).toBeLessThan(MiB);
  });

  test('a trimmed segment keeps its blocks and their free lists, and gives its free pages back', () => {
    const random = new Prng(7);
    const memory = new Memory();
    const blocks: Block[] = [];
    const fill = (): void => {
      while (memory.usedBytes < 20 * MiB) {
        const bytes = random.between(1, random.pick([400, 100_000]));
        blocks.push({ handle: memory.allocate(bytes), bytes, canary: random.uint32() });
        writeCanary(memory, blocks.at(-1)!);
      }
    };
    fill();
    while (memory.usedBytes > 5 * MiB) freeAny(memory, blocks, random, 7);
    expect(memory.beginEvacuation({ growthBytesMax: 0, gainBytesMin: Infinity, isUrgent: true })).toBe(true);
    memory.finishEvacuation();
    const { pagesUsed, touched } = memory.segments.pages[1]!;
    expect(touched).toBe(pagesUsed);
    expect(memory.reservedBytes).toBeLessThan(10 * MiB);
    fill();
    while (blocks.length > 0) freeAny(memory, blocks, random, 7);
    expect([memory.usedBytes, memory.segments.count]).toEqual([0, 1]);
  });

  test('a reset, as by FLUSHALL, does not leave big values to a major collection', () => {
    const memory = new Memory();
    const bytes = memory.bigBytes[memory.allocateBig(BIG_BYTES + 1)]!;
    memory.reset();
    expect(bytes.length).toBe(0);
  });

  test('a cycle cut short leaves everything usable', () => {
    const random = new Prng(5);
    const memory = new Memory();
    const handles: number[] = [];
    while (memory.segments.count < 4) handles.push(memory.allocate(5000));
    const kept = handles.filter((handle) => {
      const keep = random.chance(0.3);
      if (!keep) memory.free(handle);
      return keep;
    });
    expect(memory.beginEvacuation()).toBe(true);
    for (const handle of kept.splice(0, kept.length >> 1)) memory.free(handle);
    memory.endEvacuation();
    for (let i = 0; i < 30_000; i++) kept.push(memory.allocate(5000));
    expect(new Set(kept).size).toBe(kept.length);
    for (const handle of kept) memory.free(handle);
    expect(memory.usedBytes).toBe(0);
    expect(memory.segments.count).toBe(1);
  });
});
