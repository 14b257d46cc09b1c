import fs from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { DiskSpill } from '../../src/platform/spill-file.ts';
import { has } from '../lib/needs.ts';
import { freshSeed } from '../lib/seeds.ts';
import { tempDir } from '../lib/temp-dir.ts';

const LEAVE = { share: 0, bytesMax: 0 };

test.each([false, true])('any range reads back, and the file has no name; encrypted: %s', (isEncrypted) => {
  const random = new Prng(freshSeed());
  const dir = tempDir();
  const spill = new DiskSpill({ dir, isEncrypted, leave: LEAVE });
  const chunks = Array.from({ length: 30 }, (_, i) => Buffer.from(`secret ${i} `.repeat(random.between(1, 99))));
  for (const chunk of chunks) spill.append(chunk);
  const all = Buffer.concat(chunks);
  for (let i = 0; i < 100; i++) {
    const from = random.below(all.length);
    const target = Buffer.alloc(random.below(all.length - from + 1));
    spill.read(target, from);
    expect(target.equals(all.subarray(from, from + target.length))).toBe(true);
  }
  expect(() => spill.read(new Uint8Array(2), all.length - 1)).toThrow(`it ends at byte ${all.length}`);
  expect(fs.readdirSync(dir)).toEqual([]);
  if (has('procfs')) {
    const links = fs.readdirSync('/proc/self/fd').map((fd) => `/proc/self/fd/${fd}`);
    const open = links.find((link) => fs.existsSync(link) && fs.readlinkSync(link).startsWith(dir))!;
    expect(fs.readFileSync(open).includes('secret')).toBe(!isEncrypted);
  }
  spill.close();
});

test('a spill file leaves the last of the disk to the log', () => {
  const dir = tempDir();
  // Not every file system tells its size.
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...fs.statfsSync(dir), blocks: 1000, bavail: 1000 });
  onTestFinished(() => statfs.mockRestore());
  const spill = new DiskSpill({ dir, isEncrypted: false, leave: { share: 2, bytesMax: Infinity } });
  expect(() => spill.append(new Uint8Array(1))).toThrow(/MiB are reserved for the log; free some space/);
  spill.close();
});

test('a closed spill file is freed in steps, and its descriptor once', async () => {
  const truncate = vi.spyOn(fs, 'ftruncate');
  const close = vi.spyOn(fs, 'close');
  onTestFinished(() => void vi.restoreAllMocks());
  const spill = new DiskSpill({ dir: tempDir(), isEncrypted: false, leave: LEAVE });
  spill.append(new Uint8Array(7 * MiB));
  spill.close();
  spill.close();
  await vi.waitUntil(() => close.mock.calls.length > 0, 60_000);
  expect(truncate.mock.calls.map(([, length]) => length)).toEqual([5 * MiB, 3 * MiB, MiB]);
  expect(close).toHaveBeenCalledTimes(1);
});

test('a file system that tells no size takes a spill file', () => {
  const dir = tempDir();
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...fs.statfsSync(dir), blocks: 0, bavail: 0 });
  const spill = new DiskSpill({ dir, isEncrypted: false, leave: LEAVE });
  expect(() => spill.append(new Uint8Array(1))).not.toThrow();
  statfs.mockRestore();
  spill.close();
});
