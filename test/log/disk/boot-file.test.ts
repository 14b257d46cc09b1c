import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BOOT_FILE, exchangeBoot } from '../../../src/log/disk/boot-file.ts';

test('a process learns the boot of the last one, but not from another incarnation or a damaged file', () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'holdfast-boot-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  const boots = [exchangeBoot(dir, 'aa', 0xffff_ffff), exchangeBoot(dir, 'aa', 2), exchangeBoot(dir, 'bb', 34)];
  fs.truncateSync(join(dir, BOOT_FILE), 4);
  expect([...boots, exchangeBoot(dir, 'bb', 5)]).toEqual([undefined, 0xffff_ffff, undefined, undefined]);
});
