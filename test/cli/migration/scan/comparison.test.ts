// Walks visit every key, and a comparison leaves no key unseen that expires at the source meanwhile.
import { expect, test } from 'vitest';
import { SlotSet } from '../../../../src/base/slot-set.ts';
import { Comparison, type Sides } from '../../../../src/cli/migration/scan/comparison.ts';
import { type KeyHolder, KeyWalk } from '../../../../src/cli/migration/scan/key-holder.ts';
import { Pace } from '../../../../src/cli/migration/scan/pace.ts';

/** Server whose SCAN goes by the place of a name among `names`. */
class Holder implements KeyHolder {
  readonly names: readonly string[];
  readonly gone = new Set<string>();
  readonly databases: readonly number[];
  process = 'first';

  constructor(names: readonly string[], databases = [0]) {
    this.names = names;
    this.databases = databases;
  }

  keyCounts(): Promise<ReadonlyMap<number, number>> {
    return Promise.resolve(new Map(this.databases.map((db) => [db, this.names.length])));
  }

  scan(db: number, cursor: string, count: number): ReturnType<KeyHolder['scan']> {
    const end = Number(cursor) + count;
    const names = this.databases.includes(db) ? this.names.slice(Number(cursor), end) : [];
    const keys = names.filter((name) => !this.gone.has(name)).map((name) => Buffer.from(name));
    return Promise.resolve({ cursor: end >= this.names.length ? '0' : String(end), keys, process: this.process });
  }
}

test('a walk repeats a page that failed, goes through all databases, and starts over on another process', async () => {
  const holder = new Holder(['a', 'b'], [10, 2]);
  const walk = new KeyWalk(holder);
  const seen: string[] = [];
  const visit = (db: number, keys: readonly Uint8Array[]): Promise<void> =>
    Promise.resolve(void seen.push(`${db}${keys.join()}`));
  while (seen.length < 1) await walk.visitPage(1, visit);
  await expect(walk.visitPage(1, () => Promise.reject(new Error('away')))).rejects.toThrow('away');
  while (seen.length < 3) await walk.visitPage(1, visit);
  holder.process = 'second';
  while (!walk.place.isDone) await walk.visitPage(1, visit);
  expect(seen).toEqual(['2a', '2b', '10a', '2a', '2b', '10a', '10b']);
});

test('a key that expires at any step is compared or deleted, and the speed is known early', async () => {
  const names = Array.from({ length: 15 }, (_, i) => `k${i}`);
  for (let expiresAt = 0; expiresAt < 32; expiresAt++) {
    const [there, here] = [new Holder(names), new Holder(names.toReversed())];
    const settled = new Set<string>();
    let nowMs = 0;
    const settle = (keys: readonly string[], ms: number): Promise<void> => {
      for (const key of keys) settled.add(key);
      nowMs += ms;
      return Promise.resolve();
    };
    const copier: Sides['copier'] = {
      repair: (_source, _db, keys) => settle(keys.map(String), 3),
      deleteStrays: (_sources, _db, keys) =>
        settle(
          keys.map(String).filter((key) => there.gone.has(key)),
          1,
        ),
    };
    const unused = (): never => expect.unreachable();
    const part = { slots: SlotSet.ALL, address: { host: '', port: 0, password: '' } };
    const source = Object.assign(there, { address: '', part, dump: unused, lacking: unused, sizes: unused });
    const pace = new Pace({ keysPerSecond: 1, bytesPerSecond: 1 }, { nowMs: () => nowMs, sleep: unused });
    const comparison = new Comparison({ sources: [source], lanes: [here], copier }, pace);
    for (let step = 0; !comparison.isDone; step++) {
      if (step === expiresAt) there.gone.add('k14');
      if (step === 11) expect(comparison.speed).toEqual({ sourceKeyMs: 3, targetKeyMs: 1, keys: 10 });
      await comparison.advance();
    }
    expect(settled, `expiry at step ${expiresAt}`).toEqual(new Set(names));
  }
});
