// Refusals and memory of the replay of older changes. test/e2e/changes.test.ts has the replay itself.
import { expect, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { LogFeed } from '../../src/base/interfaces/log-feed.ts';
import { GiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { PastLog, type PastLogOptions } from '../../src/features/changes/node/past-log.ts';
import type { OlderAnswer } from '../../src/features/changes/server/older-changes.ts';
import { NodeClock } from '../../src/platform/node-clock.ts';
import type { Seed } from '../../src/snapshots/archive/stored-snapshot.ts';
import { SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { watchMachines } from '../lib/machine-copies.ts';
import { freshSeed } from '../lib/seeds.ts';
import { archived } from '../snapshots/archived.ts';
import { LogModel } from '../snapshots/log-model.ts';
import { MemoryStore } from '../snapshots/memory-store.ts';

const nothing = (): undefined => undefined;

const cutFeed: LogFeed = {
  clusterId: 'c',
  entries: () => ({
    [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new OperationalError('LOG_CUT', 'the log is cut')) }),
  }),
  status: nothing,
  close: nothing,
};

const pastLog = (store?: PastLogOptions['store'], seeds: Seed[] = []): PastLog =>
  new PastLog({
    clusterId: 'c',
    store,
    seeds: () => seeds,
    openFeed: () => cutFeed,
    availableBytes: () => GiB,
    definition: DEFINITION,
    clock: new NodeClock(),
    logger: { debug: nothing, info: nothing, warn: nothing, error: nothing },
  });

function ask(dataBytes: number, log = pastLog(), index = 5): Promise<OlderAnswer> {
  const request = { start: { index, record: 0 }, untilIndex: index + 1, firstIndex: 50, dataBytes };
  return new Promise((resolve) => log.ask(request, resolve));
}

test('without memory for a copy of the data, the answer says how much is needed', async () => {
  const answer = await ask(2 * GiB);
  expect(answer.kind === 'failed' && answer.reason).toMatch(/^a replay needs 2\.\d.* and this machine has 1/);
});

test('a replay from an earlier snapshot frees the copy of the data that it replaces', async () => {
  const { log, store } = await archived(freshSeed(), new MemoryStore());
  const past = pastLog(store);
  const holding = watchMachines();
  for (const { index } of log.published.toReversed()) expect((await ask(0, past, index + 1)).kind).toBe('page');
  expect(holding()).toEqual([false, false, true]);
});

test('without a snapshot, a log that is cut leaves nothing older', async () => {
  expect(await ask(0)).toEqual({ kind: 'gone', oldest: undefined });
});

test.each([
  ['rdb', 'EMFILE', 'failed'],
  ['sidecar', 'EIO', 'failed'],
  ['rdb', 'ENOENT', 'gone'],
  ['sidecar', 'ENOENT', 'gone'],
])('if the %s of the only snapshot, on this disk, fails with %s, the answer is: %s', async (file, code, kind) => {
  const writer = new SnapshotWriter(new LogModel(new Prng(1)).machine, 0);
  expect([...writer.chunks()]).not.toEqual([]);
  const fail = () => Promise.reject(Object.assign(new Error(code), { code, syscall: 'open' }));
  const source = { sidecar: file === 'sidecar' ? fail : () => Promise.resolve(writer.sidecar()), rdb: fail };
  const seed = { index: writer.state.index, term: 1, digest: '', source };
  expect((await ask(0, pastLog(undefined, [seed]))).kind).toBe(kind);
});
