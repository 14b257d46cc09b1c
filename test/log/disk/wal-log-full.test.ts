// A log on a full disk. A cut that comes before the last segment is full lets it go on without an operator.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test, type TestContext, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { createWalLog, openWalLog, type WalLog } from '../../../src/log/disk/wal-log.ts';
import { appended, framesIn, onSmallDisk, sealed, segmentsOf } from '../../lib/temp-dir.ts';

const identity = { clusterId: 'c1', incarnation: '0123456789abcdef0123456789abcdef' };
const SEGMENT_BYTES = 256 * KiB;
/** A segment holds twelve such entries. */
const ENTRY_BYTES = 20_000;

afterEach(() => void vi.restoreAllMocks());

class SmallLog {
  readonly path: string;
  readonly log: WalLog;
  readonly trouble: string[] = [];
  readonly others: string;

  constructor(dir: string, segmentBytes: number) {
    this.path = join(dir, 'log');
    this.others = join(dir, 'others');
    createWalLog(this.path, identity);
    const onTrouble = (text: string) => void this.trouble.push(text);
    this.log = openWalLog({ path: this.path, identity, segmentBytes, onTrouble });
  }

  add(bytes = ENTRY_BYTES): Promise<void> {
    return appended(this.log, { entries: [sealed(this.log.lastIndex + 1, 1, bytes)] });
  }

  get hasNext(): boolean {
    return framesIn(segmentsOf(this.path).at(-1)!).length === 0;
  }

  /** Writes six entries into a new segment. The log then wants the one after it. */
  async halfFillSegment(): Promise<void> {
    const active = () => segmentsOf(this.path).findLast((file) => framesIn(file).length > 0);
    for (const before = active(); active() === before;) await this.add();
    for (let i = 0; i < 5; i++) await this.add();
  }

  fillDisk(): void {
    const fd = fs.openSync(this.others, 'a');
    expect(() => {
      for (;;) fs.writeSync(fd, Buffer.alloc(4 * KiB));
    }).toThrow(/ENOSPC/);
    fs.closeSync(fd);
  }

  async cutAll(): Promise<void> {
    this.log.cut(this.log.lastIndex);
    await expect.poll(() => this.log.isTrimmed).toBe(true);
  }

  /** Leaves the log with one full segment, one that is half full, and no room for a third. */
  async exhaust(): Promise<void> {
    // The first segment is larger than the others, and can't be reused.
    await this.halfFillSegment();
    await this.cutAll();
    await expect.poll(() => this.hasNext).toBe(true);
    this.fillDisk();
    await this.halfFillSegment();
    await expect.poll(() => this.trouble.join()).toMatch(/cannot be preallocated: ENOSPC/);
    expect(fs.readdirSync(this.path).filter((name) => name.endsWith('.blank'))).toEqual([]);
  }
}

/** Runs `check`, and then finds all entries in the reopened log. */
function withSmallLog(
  context: TestContext,
  check: (small: SmallLog) => Promise<void>,
  segmentBytes = SEGMENT_BYTES,
): Promise<void> {
  return onSmallDisk(context, '4m', async (dir) => {
    const small = new SmallLog(dir, segmentBytes);
    try {
      await check(small);
      expect(small.log.waitsForRoom).toBeUndefined();
      await expect.poll(() => small.log.isTrimmed).toBe(true);
    } finally {
      small.log.close();
    }
    const again = openWalLog({ path: small.path, identity });
    again.close();
    expect(again.lastIndex).toBe(small.log.lastIndex);
  });
}

describe('a log on a full disk', () => {
  test('goes on for as long as it is cut', (context) =>
    withSmallLog(context, async (small) => {
      await small.exhaust();
      for (let round = 0; round < 30; round++) {
        await small.cutAll();
        for (let i = 0; i < 10; i++) await small.add();
      }
    }));

  test('ends the wait of an append when a segment that was cut off is ready for it', (context) =>
    withSmallLog(context, async (small) => {
      await small.exhaust();
      // Within this turn of the event loop the thread pool can't hand back the segment.
      small.log.cut(small.log.lastIndex);
      const waiting = small.add(10 * ENTRY_BYTES);
      await new Promise((resolve) => setImmediate(resolve));
      expect(small.log.waitsForRoom).toMatch(/ENOSPC/);
      await waiting;
    }));

  test('ends the wait of an append when a cut has freed room for a small segment only', (context) =>
    withSmallLog(
      context,
      async (small) => {
        await small.halfFillSegment();
        await expect.poll(() => small.trouble.join()).toMatch(/cannot be preallocated/);
        await expect.poll(() => fs.readdirSync(small.path)).toEqual(['0000000001.log', '0000000002.log']);
        small.fillDisk();
        small.log.cut(small.log.lastIndex);
        await small.add(50 * ENTRY_BYTES);
      },
      16 * MiB,
    ));

  test('ends the wait of an append when there is room for one segment', (context) =>
    withSmallLog(context, async (small) => {
      await small.exhaust();
      small.fillDisk();
      const waiting = small.add(10 * ENTRY_BYTES);
      await expect.poll(() => small.log.waitsForRoom).toMatch(/ENOSPC/);
      fs.truncateSync(small.others, fs.statSync(small.others).size - SEGMENT_BYTES);
      await waiting;
    }));

  test('lets a waiting append try again if the file system tells no size', (context) =>
    withSmallLog(context, async (small) => {
      await small.exhaust();
      small.fillDisk();
      vi.spyOn(fs.promises, 'statfs').mockResolvedValue({ ...fs.statfsSync(small.path), blocks: 0, bavail: 0 });
      const waiting = small.add(10 * ENTRY_BYTES);
      await expect.poll(() => small.log.waitsForRoom).toMatch(/ENOSPC/);
      fs.rmSync(small.others);
      await expect.poll(() => small.log.waitsForRoom).toBeUndefined();
      await waiting;
    }));

  test('warns of a missing next segment, also after a slow check for room', (context) =>
    withSmallLog(context, async (small) => {
      // From its second new segment on, a log checks whether there is room for spares.
      const { statfs } = fs.promises;
      let answer: (() => void) | undefined;
      vi.spyOn(fs.promises, 'statfs').mockImplementationOnce(async (path) => {
        await new Promise<void>((resolve) => (answer = resolve));
        return statfs(path);
      });
      await small.halfFillSegment();
      await expect.poll(() => small.hasNext).toBe(true);
      await small.halfFillSegment();
      await expect.poll(() => answer).toBeDefined();
      small.fillDisk();
      await small.halfFillSegment();
      answer!();
      await expect.poll(() => small.trouble.join()).toMatch(/cannot be preallocated: ENOSPC/);
    }));
});

test('a disk whose free space cannot be read is reported once', (context) =>
  withSmallLog(context, async (small) => {
    await small.add();
    // The open log goes on without its path.
    fs.renameSync(small.path, small.others);
    const spaces = [small.log.space!(), small.log.space!()];
    fs.renameSync(small.others, small.path);
    expect(spaces).toEqual([undefined, undefined]);
    expect(small.trouble).toEqual([expect.stringMatching(/the free space cannot be read.*ENOENT/)]);
    expect(small.log.space!()).toBeDefined();
  }));

test('a log keeps spare segments on a file system that tells no size', (context) =>
  withSmallLog(context, async (small) => {
    vi.spyOn(fs.promises, 'statfs').mockResolvedValue({ ...fs.statfsSync(small.path), blocks: 0, bavail: 0 });
    for (let i = 0; i < 2; i++) await small.halfFillSegment();
    await expect
      .poll(() => small.hasNext && fs.readdirSync(small.path).some((name) => name.endsWith('.blank')))
      .toBe(true);
  }));
