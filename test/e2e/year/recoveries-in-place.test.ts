// Runs every end-to-end test of a recovery once more, on a store that keeps its modification times. By themselves they
// run on the times of a copy (../lib/store-copies.ts).
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { testFiles } from '../../lib/tiers.ts';
import { storeTimes } from '../lib/store-copies.ts';

const ROOT = path.join(import.meta.dirname, '../../..');

const recoveries = testFiles().filter((file) => {
  const text = fs.readFileSync(path.join(ROOT, file), 'utf8');
  return /StatefulSet\.make\(/.test(text) && /restore-(to-moment|from-survivor|if-empty)/.test(text);
});

storeTimes.areKept = true;

test('the tests of recoveries are found', () => {
  expect(recoveries).toEqual(expect.arrayContaining(['test/e2e/recovery-orders.test.ts', 'test/e2e/start.test.ts']));
});

describe.each(recoveries)('%s', async (file) => {
  await import(path.join(ROOT, file));
});
