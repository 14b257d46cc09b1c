import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { filesBelow, unlessGone } from '../../src/platform/changing-files.ts';
import { underChurn } from '../lib/churn.ts';
import { readFiles } from '../lib/read-files.ts';
import { tempDir } from '../lib/temp-dir.ts';

test('a file that stays is read while others come and go', async () => {
  const dir = tempDir();
  const file = path.join(dir, 'stays/file');
  fs.mkdirSync(path.dirname(file));
  fs.writeFileSync(file, 'content');
  await underChurn(dir, () => expect(readFiles(dir).get(file)?.toString()).toBe('content'));
});

test('a file that is renamed after the listing is read under its new name', () => {
  const dir = tempDir();
  const [spare, segment] = [path.join(dir, '1.blank'), path.join(dir, '2.log')];
  fs.writeFileSync(spare, 'content');
  const contents = readFiles(dir, (listed) => {
    if (listed === spare) fs.renameSync(spare, segment);
    return true;
  });
  expect([...contents]).toEqual([[segment, Buffer.from('content')]]);
});

test('a missing root and other errors are thrown', () => {
  const dir = tempDir();
  expect(() => filesBelow(path.join(dir, 'missing'))).toThrow('ENOENT');
  expect(() => unlessGone(() => fs.readFileSync(dir))).toThrow('EISDIR');
});
