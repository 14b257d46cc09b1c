// Every command that loads the data looks at the free memory first, and is the first that the kernel kills.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { GiB, MiB } from '../../src/base/limits.ts';
import { keyCommand } from '../../src/cli/key-command.ts';
import { logCommand } from '../../src/cli/log-command.ts';
import { restore } from '../../src/cli/restore.ts';
import { snapshotCommand } from '../../src/cli/snapshot-command.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { needs } from '../lib/needs.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { backupFolder } from './backup-folder.ts';
import { type Outcome, outcomeOf } from './in-process.ts';

// Only on Linux do the commands go by the free memory and the control group, which these tests mock.
beforeEach((context) => needs(context, 'Linux'));
afterEach(() => void vi.restoreAllMocks());

const COMMANDS: Readonly<Record<string, (args: readonly string[]) => Promise<void>>> = {
  'snapshot verify': (args) => snapshotCommand(['verify', ...args]),
  'snapshot verify --all': (args) => snapshotCommand(['verify', '--all', ...args]),
  restore: (args) => restore(['--at', '-0s', '--dir', path.join(tempDir(), 'new'), ...args]),
  'log query': (args) => logCommand(['query', '--key', 'k', ...args]),
  'log deletions': (args) => logCommand(['deletions', ...args]),
  'key show': (args) => keyCommand(['show', '--match', 'none', '--at', '-0s', ...args]),
};

/** Returns the objects with data that are read whole from now on. `onRead` runs before each. */
function watchReads(onRead = (): void => {}): string[] {
  const keys: string[] = [];
  const get = Reflect.get(DirectoryStore.prototype, 'get');
  vi.spyOn(DirectoryStore.prototype, 'get').mockImplementation(function (this: DirectoryStore, key, options) {
    if (!key.endsWith('.json') && options?.range === undefined) {
      keys.push(key);
      onRead();
    }
    return get.call(this, key, options);
  });
  return keys;
}

describe.each(Object.entries(COMMANDS))('%s', (name, command) => {
  const run = (dir: string, ...more: string[]): Promise<Outcome> => outcomeOf(() => command(['--store', dir, ...more]));

  test('reads no data on a machine without room, unless --memory allows it', async () => {
    const dir = await backupFolder();
    vi.spyOn(os, 'freemem').mockReturnValue(130 * MiB);
    const reads = watchReads();
    expect((await run(dir)).failure).toMatch(
      /^there is no room .*: it needs about 64\.\d MiB, and may take .*--memory/,
    );
    expect((await run(dir, '--memory', '1mb')).failure).toMatch(
      /^(snapshot verify|restore)/.test(name)
        ? /may take 1\.0 MiB; raise --memory, or .* --tier-dir DIR$/
        : /may take 1\.0 MiB; raise --memory$/,
    );
    expect(reads).toEqual([]);
    expect((await run(dir, '--memory', '4gb')).failure).toBe('');
    expect(reads).not.toEqual([]);
    expect((await run(dir, '--memory', 'much')).failure).toContain("--memory must be a size such as 4gb, not 'much'");
  });

  test('offers itself to the kernel before it reads, and gives up when memory runs short', async () => {
    const dir = await backupFolder();
    const free = vi.spyOn(os, 'freemem').mockReturnValue(GiB);
    const write = vi.spyOn(fs, 'writeFileSync').mockReturnValue(undefined);
    watchReads(() => {
      expect(write).toHaveBeenCalledWith('/proc/self/oom_score_adj', '1000', expect.anything());
      free.mockReturnValue(MiB);
    });
    const { output, failure } = await run(dir);
    expect(failure).toMatch(/^there is no room .*: it was given up at /);
    expect(output).not.toMatch(/damaged|cannot be loaded|verification failed/);
  });
});

test("the limit of the process's control group counts, whatever the machine has free", async () => {
  const dir = await backupFolder();
  const files: Readonly<Record<string, string>> = {
    '/proc/self/cgroup': '0::/',
    '/sys/fs/cgroup/memory.max': String(GiB),
    '/sys/fs/cgroup/memory.stat': `anon ${900 * MiB}`,
  };
  const [read, exists] = [fs.readFileSync, fs.existsSync];
  vi.spyOn(os, 'freemem').mockReturnValue(64 * GiB);
  vi.spyOn(fs, 'existsSync').mockImplementation((file) => String(file).startsWith('/sys/fs/cgroup') || exists(file));
  vi.spyOn(fs, 'readFileSync').mockImplementation((file, options) => files[String(file)] ?? read(file, options));
  const { failure } = await outcomeOf(() => snapshotCommand(['verify', '--store', dir]));
  expect(failure).toMatch(/^there is no room for a second copy/);
});
