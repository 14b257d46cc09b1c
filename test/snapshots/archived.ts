// A store with what a snapshotter leaves in it: for tests of what is made of that.
import { createHash } from 'node:crypto';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import { Prng } from '../../src/base/prng.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Snapshotter } from '../../src/snapshots/snapshotter/snapshotter.ts';
import { FastClock } from './fast-clock.ts';
import { LogModel, silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

export interface Archived<Store extends ObjectStore = ObjectStore> {
  readonly log: LogModel;
  readonly store: Store;
  readonly random: Prng;
}

/**
 * A cluster's history of some hundred entries, with three snapshots in the store, and all of the log. `begins`: may
 * write to the log before each of four rounds.
 */
export async function archived<Store extends ObjectStore>(
  seed: number,
  store: Store,
  begins: (round: number, log: LogModel) => void = () => {},
): Promise<Archived<Store>> {
  const random = new Prng(seed);
  const log = new LogModel(random);
  const clock = new FastClock();
  // The fast clock spins while a store waits for its disk, so the objects are made in memory and copied.
  const made = new MemoryStore();
  const snapshotter = new Snapshotter({
    clusterId: 'c',
    store: made,
    publisher: log.publisher,
    clock,
    logger: silentLogger,
    definition: DEFINITION,
    release: 'test',
    encryptionKeyId: null,
    sha256: (bytes) => createHash('sha256').update(bytes).digest('hex'),
    openFeed: () => log.feed(),
    entropy: { uint32: () => random.below(0x1_0000_0000) },
    rules: {
      logBytes: 1e9,
      intervalMs: 1e9,
      archiveIntervalMs: 2000,
      bytesPerSecond: 1e8,
      retention: { windowMs: Infinity, snapshotsMin: 1, unpublishedMs: 1e9 },
    },
  });
  const ended = snapshotter.run();
  const until = async (condition: () => boolean): Promise<void> => {
    while (!condition())
      await Promise.race([
        new Promise((resolve) => setImmediate(resolve)),
        ended.then(() => {
          throw new Error('ended');
        }),
      ]);
  };
  for (let round = 0; round < 4; round++) {
    begins(round, log);
    for (let part = 0; part < 4; part++) {
      log.write(random.between(5, 25));
      await until(() => snapshotter.progress()?.archivedIndex === log.lastIndex);
    }
    if (round === 3) break;
    log.orders = { snapshotIndexMin: log.lastIndex };
    await until(() => log.published.length > round);
  }
  await until(() => snapshotter.progress()?.archivedIndex === log.lastIndex);
  snapshotter.stop();
  await ended;
  clock.close();
  for (const [key, { content }] of made.objects) await store.put(key, [content]);
  return { log, store, random };
}
