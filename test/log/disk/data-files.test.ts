// Large files of a data directory in both forms: what is written in chunks, with breaks, is what is read, whole and in
// any range.
import fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { DataFiles } from '../../../src/log/disk/data-files.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { flipBit, tempDir } from '../../lib/temp-dir.ts';
import { FORMS, logKeys } from './log-forms.ts';

test.each(FORMS)('a file that is written with breaks, %s', async (form) => {
  const seed = freshSeed();
  const prng = new Prng(seed);
  const files = new DataFiles(logKeys(form));
  for (const bytes of [0, 1, 262_143, 262_144, 262_145, 524_288, 900_000]) {
    const path = join(tempDir(), 'file');
    const content = Buffer.alloc(bytes, 'what stands in this file. ');
    let growing = await files.grow(path, bytes);
    while (growing.have < bytes) {
      if (prng.chance(0.15)) {
        // As after a kill, now and then with a torn end.
        await growing.close();
        if (prng.chance(0.3)) fs.truncateSync(path, Math.max(0, fs.statSync(path).size - prng.below(5000)));
        growing = await files.grow(path, bytes);
        continue;
      }
      await growing.append(content.subarray(growing.have, growing.have + 1 + prng.below(200_000)));
    }
    await growing.finish();
    await growing.close();
    const note = `seed ${seed}, ${bytes} bytes`;
    const again = await files.grow(path, bytes);
    expect(again.have, note).toBe(bytes);
    await again.close();
    expect(Buffer.compare(await files.readAll(path), content), note).toBe(0);
    for (let i = 0; i < 20; i++) {
      const from = prng.below(bytes + 1);
      const to = from + prng.below(400_000);
      const read: Uint8Array[] = [];
      for await (const chunk of files.read(path, from, to)) read.push(chunk);
      expect(Buffer.compare(Buffer.concat(read), content.subarray(from, to)), `${note}, from ${from} to ${to}`).toBe(0);
    }
    expect(fs.readFileSync(path).includes('what stands')).toBe(form === 'plain' && bytes > 11);
    if (form === 'plain' || bytes === 0) continue;
    flipBit(path, 120 + prng.below(fs.statSync(path).size - 120), prng.below(8));
    await expect(files.readAll(path), note).rejects.toMatchObject({ code: 'OBJECT_DAMAGED' });
  }
});
