// What `holdfast disown` says about a successor, and about a copy that never was one.
import { afterEach, expect, test, vi } from 'vitest';
import { disown } from '../../src/cli/disown.ts';
import { writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { outcomeOf } from './in-process.ts';

afterEach(() => void vi.restoreAllMocks());

test.each([
  ['a successor', { predecessor: 'old' }, 'no longer replaces cluster old'],
  ['a copy', { copyOf: 'old' }, 'was a copy of cluster old, and never replaced it'],
])('disown says what %s was to its original', async (_, origin, said) => {
  const dir = tempDir();
  await writeClusterRecord(new DirectoryStore(dir), { clusterId: 'trial', name: 'shop', shard: '', ...origin });
  expect(JSON.stringify(await outcomeOf(() => disown(['trial', '--store', dir])))).toContain(said);
});
