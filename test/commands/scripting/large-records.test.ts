// Scripts and transactions at the sizes of production, with the default budgets: none is cut.
// Tier: all
import { expect, test } from 'vitest';
import { KiB, MiB, RECORD_BYTES_MAX } from '../../../src/base/limits.ts';
import { Harness } from '../harness.ts';
import { moveBullJobs, moveRedissonMessages } from './queue-scripts.ts';

const LONG = { timeout: 3_600_000 };

test("Bull's script moves 10,000 delayed jobs with a priority into 300,000 waiting ones", LONG, () => {
  expect(moveBullJobs(new Harness(), 300_000, 10_000)).toEqual({ errors: [], waiting: 310_000, delayed: 0 });
});

test("Redisson's script delivers 100 due messages from the far end of 3,000,000", LONG, () => {
  expect(moveRedissonMessages(new Harness(), 3_000_000, 'tail')).toEqual({
    errors: [],
    delivered: 100,
    left: 2_999_900,
  });
});

const DOCUMENT = JSON.stringify(
  Array.from({ length: 640 }, (_, i) => ({ id: 1000 + i, name: 'n'.repeat(16), isDone: false })),
);
/** A larger transaction is refused as a whole. */
const DOCUMENTS_MAX = Math.floor((RECORD_BYTES_MAX - 2 * MiB) / DOCUMENT.length);

test.each([6000, DOCUMENTS_MAX])('a transaction of %i JSON.SET of 32 kB is applied whole', LONG, (count) => {
  expect(DOCUMENT.length).toBeGreaterThan(31 * KiB);
  const node = new Harness();
  const bytes = Buffer.from(DOCUMENT);
  let applied = 0;
  for (let i = 0; i < count; i++) {
    // All commands belong to one record, which the first has written in.
    node.index = 0;
    node.context.dirtyBeforeRecord = i === 0 ? 0 : -1;
    if (node.run('JSON.SET', `j${i % 100}`, '$', bytes) === 'OK') applied++;
  }
  expect(applied).toBe(count);
});
