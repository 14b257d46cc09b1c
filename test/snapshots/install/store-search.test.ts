// A search of the object store pulls a peer's copy while the store is silent, and uses it only if the silence lasts.
import fs from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { FetchedNow } from '../../../src/snapshots/install/fetched-snapshots.ts';
import { StoreSearch } from '../../../src/snapshots/install/store-search.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { ManualClock } from '../../server/manual-node.ts';
import { silentLogger } from '../log-model.ts';

test.each([
  ['stays silent', false],
  ['has answered meanwhile', true],
])("a peer's copy is complete, and the store %s", async (_, answers) => {
  const clock = new ManualClock();
  const folder = tempDir();
  let endCopy: () => void = () => expect.unreachable();
  let answer: () => void = () => expect.unreachable();
  const copy = (): Promise<FetchedNow> => new Promise((resolve) => (endCopy = () => resolve({ folder } as FetchedNow)));
  const fetched = { canFetch: true, copy };
  const search = new StoreSearch({ clock, logger: silentLogger, fetched, index: 1, mayCopy: () => true });
  const call = (): Promise<void> => search.watch.call(() => new Promise<void>((resolve) => (answer = resolve)));
  const outcome = search
    .run(() => call().then(call))
    .then(
      () => 'loaded',
      () => 'interrupted',
    );

  clock.pass(3000);
  if (answers) answer();
  await setImmediate();
  endCopy();
  await setImmediate();
  answer();
  expect(await outcome).toBe(answers ? 'loaded' : 'interrupted');
  expect([search.copy !== undefined, fs.existsSync(folder)]).toEqual([!answers, !answers]);
});
