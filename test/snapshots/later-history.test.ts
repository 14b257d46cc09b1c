// The search for later settings and users neither ends a restore nor holds it up, whatever has become of the later objects.
import { expect, test, vi } from 'vitest';
import { entryTerm } from '../../src/base/entry.ts';
import { type OperationalCode, OperationalError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import type { Seed } from '../../src/snapshots/archive/stored-snapshot.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { laterDecisions } from '../../src/snapshots/restore/later-history.ts';
import { applyEntry } from '../../src/snapshots/restore/replay.ts';
import { LogModel, silentLogger, silentReport } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

const RETENTION = { 'snapshot-retention': 90 * 86_400 };
const SEGMENTS = 1000;
const WISH = { hasUsersOfMoment: false, logins: { requirepass: undefined, others: [] }, timeText: String };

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
  const { protection } = await laterDecisions(new LogModel(new Prng(1)).machine, history, WISH, {
    ...silentLogger,
    warn,
  });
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

test("the archive, a survivor's snapshot and its log each add their revocations", async () => {
  const log = new LogModel(new Prng(1));
  const names = ['archived', 'compacted', 'logged'];
  for (const name of names) log.run(0, ['ACL', 'SETUSER', name, 'on', 'nopass']);
  const moment = new Machine(DEFINITION, silentReport, () => 0);
  for (const entry of log.entries) applyEntry(moment, entry, 'the log');
  const store = new MemoryStore();
  log.run(0, ['ACL', 'DELUSER', 'archived']);
  await store.put(segmentKey('c', 1, log.lastIndex), encodeSegment('c', log.entries));
  log.run(0, ['ACL', 'DELUSER', 'compacted']);
  log.checkpoint();
  const writer = new SnapshotWriter(log.machine, 0);
  Array.from(writer.chunks());
  const [base, sidecar] = [{ index: log.lastIndex, term: 1, timeMs: log.timeMs }, writer.sidecar()];
  const seed = { ...base, source: { sidecar: () => Promise.resolve(sidecar) } } as unknown as Seed;
  log.run(0, ['ACL', 'DELUSER', 'logged']);

  const { lastIndex } = log;
  const entry = (index: number): Uint8Array => log.entries[index - 1]!;
  const term = (index: number): number => entryTerm(entry(index));
  const surviving = { place: 'log', base, lastIndex, commit: lastIndex, entry, term, behind: () => 0 };
  const deleted = async (seeds: readonly Seed[]): Promise<string[]> => {
    const history = { clusterId: 'c', store, openPlain: undefined, log: surviving, seeds };
    const { users } = await laterDecisions(moment, history, WISH, silentLogger);
    return users.filter(({ rules }) => rules === undefined).map(({ name }) => name);
  };
  expect([await deleted([seed]), await deleted([])]).toEqual([names, ['archived', 'logged']]);
});

test("the restore's catalog is not read again", async () => {
  const store = new MemoryStore();
  const list = vi.spyOn(store, 'list');
  const history = { clusterId: 'c', store, openPlain: undefined, catalog: { snapshots: [], segments: [] } };
  await laterDecisions(new LogModel(new Prng(1)).machine, history, WISH, silentLogger);
  expect(list).not.toHaveBeenCalled();
});
