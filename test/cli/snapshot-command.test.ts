// `holdfast snapshot verify | export` in this process: what does not hold is named, and the command fails.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { Prng } from '../../src/base/prng.ts';
import { snapshotCommand } from '../../src/cli/snapshot-command.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { Restore } from '../../src/snapshots/restore/restore.ts';
import { DirectoryStore, openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { watchMachines } from '../lib/machine-copies.ts';
import { freshSeed } from '../lib/seeds.ts';
import { flipBit, tempDir } from '../lib/temp-dir.ts';
import { archived, type Archived } from '../snapshots/archived.ts';
import { LogModel, silentLogger } from '../snapshots/log-model.ts';

beforeEach(() => {
  // The command would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
});

async function world(): Promise<Archived & { readonly dir: string }> {
  const dir = tempDir();
  return { ...(await archived(freshSeed(), await openDirectoryStore(dir))), dir };
}

/** What it printed, and what it failed with. */
async function run(...args: readonly string[]): Promise<{ output: string; failure: string }> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  let failure = '';
  try {
    await snapshotCommand(args);
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(OperationalError);
    failure = (thrown as Error).message;
  }
  const output = write.mock.calls.map(([chunk]) => String(chunk)).join('');
  write.mockRestore();
  return { output, failure };
}

/** Returns a segment of a cluster that was made anew under the same id: its time stands still. */
function foreignSegment(firstIndex: number, lastIndex: number): ReturnType<typeof encodeSegment> {
  const other = new LogModel(new Prng(freshSeed()));
  while (other.lastIndex < lastIndex) other.run(0, ['INCR', 'other']);
  return encodeSegment('c', other.entries.slice(firstIndex - 1, lastIndex));
}

/** Removes these objects and folders just before the object `trigger` is read. */
function removeOnRead(
  { dir, store }: { dir: string; store: Archived['store'] },
  trigger: string,
  gone: string[],
): void {
  const get = store.get.bind(store);
  const spy = vi.spyOn(DirectoryStore.prototype, 'get').mockImplementation((key, options) => {
    if (key === trigger) for (const name of gone) removeWhole(path.join(dir, name));
    return get(key, options);
  });
  onTestFinished(() => spy.mockRestore());
}

test('verify fails where a snapshot, a segment or the chain does not hold, and goes on to the others', async () => {
  const { dir, store } = await world();
  const { snapshots, segments } = await readCatalog(store, 'c');
  expect(await run('verify', '--all', '--store', dir)).toMatchObject({
    failure: '',
    output: expect.stringMatching(/as written[\s\S]*are intact/) as string,
  });
  const [first, second] = snapshots;
  const behind = segments.filter(({ firstIndex }) => firstIndex > first!.index);
  const data = first!.manifest!.parts[0]!.key;
  flipBit(path.join(dir, data), 150, 1);
  flipBit(path.join(dir, behind[0]!.key), 150, 1);
  flipBit(path.join(dir, `${second!.folder}manifest.json`), 60, 1);
  const { output, failure } = await run('verify', '--all', '--store', dir);
  expect(failure).toMatch(/^3 of the above do not verify: check .*snapshot create/);
  expect(output).toContain(`${first!.folder}: verification failed: `);
  expect(output).toContain(`${second!.folder}: `);
  expect(output).toContain(`${behind[0]!.key}: verification failed: ${behind[0]!.key}, byte `);
  expect(output).toContain(`${snapshots[2]!.folder}: loaded`);
  fs.rmSync(path.join(dir, behind[1]!.key));
  expect((await run('verify', '--all', '--store', dir)).output).toContain(
    `archive: entries are missing after ${behind[0]!.lastIndex}`,
  );
  // The newest alone, which holds, with what is behind it.
  expect((await run('verify', '--index', String(snapshots[2]!.index), '--store', dir)).output).toContain('are intact');
});

test('verify --all frees each copy of the data, also after a damaged segment', async () => {
  const { dir, store } = await world();
  const { snapshots, segments } = await readCatalog(store, 'c');
  flipBit(path.join(dir, segments.find(({ firstIndex }) => firstIndex > snapshots[0]!.index)!.key), 150, 1);
  const holding = watchMachines();
  await run('verify', '--all', '--store', dir);
  expect(holding()).toEqual([false, false, false, true]);
});

test('verify finds a segment that is whole and belongs to another log, as a restore does', async () => {
  const { dir, store } = await world();
  const { snapshots, segments } = await readCatalog(store, 'c');
  const { key, firstIndex, lastIndex } = segments.find((segment) => segment.firstIndex > snapshots[0]!.index)!;
  await store.put(key, foreignSegment(firstIndex, lastIndex));
  const { output, failure } = await run('verify', '--all', '--store', dir);
  expect(failure).toMatch(/^1 of the above does not verify/);
  expect(output).toContain(`${key}: verification failed: ${key}: entry ${firstIndex} has term `);
  const restoring = new Restore(store, 'c', DEFINITION, silentLogger, String).run(
    { kind: 'index', index: lastIndex },
    { progress: () => {} },
  );
  await expect(restoring).rejects.toThrow(`ends at entry ${firstIndex - 1}`);
});

test.each(['sound', 'missing', 'of another log'])(
  'verify --all replays across a snapshot that is thinned meanwhile, with a segment behind it %s',
  async (state) => {
    const { dir, store } = await world();
    const { snapshots, segments } = await readCatalog(store, 'c');
    const { folder, index } = snapshots[1]!;
    const { key, firstIndex, lastIndex } = segments.find((segment) => segment.firstIndex > index)!;
    if (state === 'of another log') await store.put(key, foreignSegment(firstIndex, lastIndex));
    removeOnRead({ dir, store }, `${snapshots[0]!.folder}state`, state === 'missing' ? [folder, key] : [folder]);
    const { output, failure } = await run('verify', '--all', '--store', dir);
    expect(output).toContain(`${folder}: deleted meanwhile`);
    expect(failure).toMatch(state === 'sound' ? /^$/ : /^1 of the above/);
  },
);

test.each([
  { kept: 1, failure: /^$/ },
  { kept: 0, failure: /^2 of the above do not verify: snapshots were deleted meanwhile.* run this again/ },
])('verify --all needs a snapshot to restore from, with $kept left at its end', async ({ kept, failure }) => {
  const { dir, store } = await world();
  const { snapshots, segments } = await readCatalog(store, 'c');
  await store.delete(segments[0]!.key);
  const trigger = segments.find(({ firstIndex }) => firstIndex > snapshots[0]!.index)!.key;
  removeOnRead(
    { dir, store },
    trigger,
    snapshots.slice(kept).map(({ folder }) => folder),
  );
  expect((await run('verify', '--all', '--store', dir)).failure).toMatch(failure);
});

test('export gives no name to what does not hold, and says where it cannot write', async () => {
  const { dir, store } = await world();
  const out = path.join(tempDir(), 'dump.rdb');
  expect((await run('export', '--store', dir, '--out', out)).output).toContain('dump.rdb: snapshot at index');
  expect(fs.readFileSync(out).subarray(0, 5).toString()).toBe('REDIS');
  expect((await run('export', '--store', dir, '--out', path.join(out, 'below'))).failure).toMatch(
    /below cannot be written: ENOTDIR/,
  );
  const { snapshots } = await readCatalog(store, 'c');
  flipBit(path.join(dir, snapshots.at(-1)!.manifest!.parts[0]!.key), 150, 1);
  const again = `${out}.2`;
  expect((await run('export', '--store', dir, '--out', again)).failure).toContain('has SHA-256');
  expect(fs.readdirSync(path.dirname(out))).toEqual(['dump.rdb']);
});
