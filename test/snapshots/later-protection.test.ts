// The search for later settings neither ends a restore nor holds it up, whatever has become of the later objects.
import { expect, test, vi } from 'vitest';
import { type OperationalCode, OperationalError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { laterProtection } from '../../src/snapshots/restore/later-protection.ts';
import { LogModel, silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

const RETENTION = { 'snapshot-retention': 90 * 86_400 };
const SEGMENTS = 1000;

/** Searches a store in which the cluster `c` has two successors: `d` with many segments, and `e` with a long retention. */
async function search(failingPrefix: string, code: OperationalCode) {
  const store = new MemoryStore();
  for (const clusterId of ['d', 'e'])
    await writeClusterRecord(store, { clusterId, name: '', shard: '', predecessor: 'c' });
  for (let index = 1; index <= SEGMENTS; index++) await store.put(segmentKey('d', index, index), []);
  const log = new LogModel(new Prng(1));
  log.set(Object.entries(RETENTION));
  await store.put(segmentKey('e', 1, log.lastIndex), encodeSegment('e', log.entries));

  const get = store.get.bind(store);
  const gets = vi
    .spyOn(store, 'get')
    .mockImplementation((key, options) =>
      key.startsWith(failingPrefix) ? Promise.reject(new OperationalError(code, key)) : get(key, options),
    );
  const warn = vi.fn<(fields: object, message: string) => void>();
  const history = { clusterId: 'c', store, openPlain: () => Promise.resolve(store) };
  const protection = await laterProtection(new LogModel(new Prng(1)).machine, history, { ...silentLogger, warn });
  return { protection, gets: gets.mock.calls.length, warning: warn.mock.calls[0]?.[1] };
}

test.each([
  ['OBJECT_DAMAGED', RETENTION],
  ['OBJECT_STORE_REFUSED', RETENTION],
  ['ENCRYPTION_KEY', { 'snapshot-retention': 0 }],
] as const)(
  'a successor whose segments all fail with %s costs few requests, and hides no other',
  async (code, kept) => {
    const { protection, gets, warning } = await search('cluster-d/log/', code);
    expect(protection).toMatchObject(kept);
    expect(gets).toBeLessThan(SEGMENTS / 10);
    expect(warning).toContain('cannot be read');
  },
);

test("a restore needs no right to other clusters' folders", async () => {
  const { protection, warning } = await search('cluster-d/', 'OBJECT_STORE_REFUSED');
  expect([protection, warning]).toEqual([{}, expect.stringContaining('cannot be read')]);
});

test('a restore fails if the store cannot be reached, since another try may find the settings', async () => {
  await expect(search('cluster-e/log/', 'OBJECT_STORE_UNREACHABLE')).rejects.toThrow('cluster-e/log/');
});
