// `holdfast restore --from-node`: a new cluster of what one data directory has left, alone or with what was archived.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { copyBytes } from '../../src/base/bytes.ts';
import { entryTerm, entryTimeMs, sealEntry } from '../../src/base/entry.ts';
import { OperationalError } from '../../src/base/errors.ts';
import { LOG_START, type LogBase } from '../../src/base/log-base.ts';
import { Prng } from '../../src/base/prng.ts';
import { restore } from '../../src/cli/restore.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { initDataDir, openDataDir, setDamagedLogAside } from '../../src/log/disk/data-dir.ts';
import { openWalLog } from '../../src/log/disk/wal-log.ts';
import { SnapshotRestore } from '../../src/snapshots/format/machine-snapshot.ts';
import { RestoreFile } from '../../src/snapshots/format/restore-files.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { readFiles } from '../lib/read-files.ts';
import { freshSeed } from '../lib/seeds.ts';
import { flipBit, segmentsOf, tempDir } from '../lib/temp-dir.ts';
import { archived } from '../snapshots/archived.ts';
import { LogModel, silentReport } from '../snapshots/log-model.ts';

beforeEach(() => {
  // The command would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
});

/** A stopped node with these entries, one frame each; it knew `commit` to be committed. */
async function stoppedNode(
  dir: string,
  entries: readonly Uint8Array[],
  commit: number,
  base: LogBase = LOG_START,
): Promise<void> {
  initDataDir(dir, {
    clusterId: 'c',
    nodeName: 'n2',
    nodeId: 2,
    members: [1, 2, 3].map((id) => ({ id, name: `n${id}` })),
    bootstrap: {},
    logBase: base,
  });
  const dataDir = openDataDir(dir);
  const log = openWalLog({ path: dataDir.logPath, identity: dataDir.identity });
  for (const entry of entries) {
    const hardState = { term: entryTerm(entry), vote: 0, commit: Math.min(commit, log.lastIndex + 1) };
    await new Promise<void>((resolve, reject) =>
      log.append({ entries: [entry], hardState }, (error) => (error === undefined ? resolve() : reject(error))),
    );
  }
  log.close();
  dataDir.release();
}

function filesOf(dir: string): string[] {
  return [...readFiles(dir)].map(([file, bytes]) => `${file} ${createHash('sha256').update(bytes).digest('hex')}`);
}

async function run(...args: readonly string[]): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await restore(args);
  const text = write.mock.calls.map(([chunk]) => String(chunk)).join('');
  write.mockRestore();
  return text;
}

async function refusal(...args: readonly string[]): Promise<string> {
  const thrown: unknown = await run(...args).then(
    () => undefined,
    (error: unknown) => error,
  );
  expect(thrown).toBeInstanceOf(OperationalError);
  return (thrown as Error).message;
}

/** What a node of the new cluster would begin with. */
function restoredTo(dir: string): number {
  const loading = new SnapshotRestore(
    DEFINITION,
    silentReport,
    () => 0,
    fs.readFileSync(path.join(dir, 'n1', RestoreFile.sidecar)),
  );
  loading.feed(fs.readFileSync(path.join(dir, 'n1', RestoreFile.rdb)));
  return loading.end().appliedIndex;
}

describe('a surviving data directory', () => {
  test('alone gives all of its log, says what may be missing, and is not changed', async () => {
    const log = new LogModel(new Prng(freshSeed()));
    log.write(80);
    const root = tempDir();
    const dir = path.join(root, 'n2');
    const last = log.lastIndex;
    await stoppedNode(dir, log.entries, last - 3);
    const before = filesOf(dir);
    const output = await run('--from-node', dir, '--dir', path.join(root, 'all'), '--nodes', '1');
    expect(filesOf(dir)).toEqual(before);
    expect(output).toContain(`ends at entry ${last} of ${new Date(log.timeAt(last)).toISOString()}`);
    expect(output).toMatch(
      new RegExp(
        `knew of commits up to entry ${last - 3} .*the 3 entries after it may or may not have been acknowledged`,
      ),
    );
    expect(output).toMatch(/MAY BE MISSING: later writes that the other nodes acknowledged/);
    expect(output).toContain(`digest ${log.digests[last]}`);
    expect(restoredTo(path.join(root, 'all'))).toBe(last);
    expect(
      await run('--from-node', dir, '--dir', path.join(root, 'known'), '--nodes', '1', '--at', String(last - 3)),
    ).toContain(`left out: entry ${last - 2}`);
    expect(restoredTo(path.join(root, 'known'))).toBe(last - 3);
    expect(await refusal('--from-node', dir, '--dir', path.join(root, 'more'), '--at', String(last + 1))).toContain(
      `ends at entry ${last}, before ${last + 1}`,
    );
    expect(await run('--from-node', dir, '--dry-run')).toMatch(/ends at entry.*nothing was written/s);
    // A former name of --at must not be taken for no limit.
    expect(await refusal('--from-node', dir, '--dry-run', '--to-index', '5')).toContain('to-index: unknown directive');
  });

  test('names the members of the new cluster, as its log says at the end', async () => {
    const log = new LogModel(new Prng(freshSeed()));
    log.write(10);
    log.configure('n1', 'n3', 'n4');
    log.write(5);
    const root = tempDir();
    await stoppedNode(path.join(root, 'n1'), log.entries, log.lastIndex);
    await run('--from-node', path.join(root, 'n1'), '--dir', path.join(root, 'new'), '--at', '8');
    expect(fs.readdirSync(path.join(root, 'new'))).toEqual(['n1', 'n3', 'n4']);
  });

  test('whose node runs is refused, and so is what is none', async () => {
    const log = new LogModel(new Prng(freshSeed()));
    log.write(10);
    const dir = path.join(tempDir(), 'n2');
    await stoppedNode(dir, log.entries, 5);
    const held = openDataDir(dir);
    expect(await refusal('--from-node', dir, '--dir', path.join(dir, 'new'))).toMatch(
      /is in use by process \d+; stop it first/,
    );
    held.release();
    expect(await refusal('--from-node', path.join(dir, 'none'), '--dir', path.join(dir, 'new'))).toContain(
      'does not exist',
    );
    expect(await refusal('--from-node', path.join(dir, 'log'), '--dir', path.join(dir, 'new'))).toContain(
      'holds no node',
    );
  });

  test('with a torn tail, damage in the middle, or a log that was set aside gives what can be read, and says so', async () => {
    const log = new LogModel(new Prng(freshSeed()));
    log.write(60);
    const last = log.lastIndex;
    const placeOf = (dir: string, index: number): { path: string; at: number } => {
      for (const file of segmentsOf(path.join(dir, 'log'))) {
        const at = fs.readFileSync(file).indexOf(log.entries[index - 1]!);
        if (at >= 0) return { path: file, at };
      }
      throw new Error(`entry ${index} is nowhere`);
    };
    const made = async (): Promise<{ dir: string; to: string }> => {
      const root = tempDir();
      await stoppedNode(path.join(root, 'n2'), log.entries, last - 1);
      return { dir: path.join(root, 'n2'), to: path.join(root, 'new') };
    };
    const torn = await made();
    const end = placeOf(torn.dir, last);
    flipBit(end.path, end.at + 50, 1);
    expect(await run('--from-node', torn.dir, '--dir', torn.to)).toMatch(/ends in a torn write/);
    expect(restoredTo(torn.to)).toBe(last - 1);

    const damaged = await made();
    const middle = placeOf(damaged.dir, 40);
    flipBit(middle.path, middle.at + 50, 1);
    const output = await run('--from-node', damaged.dir, '--dir', damaged.to);
    expect(output).toMatch(
      /MISSING: the later entries on this disk, because .* is damaged: the frame at byte \d+ does not verify/,
    );
    expect(restoredTo(damaged.to)).toBe(39);

    // The node had found that itself, and was waiting for its peers.
    const dataDir = openDataDir(damaged.dir);
    setDamagedLogAside(dataDir, 'a flipped bit');
    dataDir.release();
    expect(await run('--from-node', damaged.dir, '--dir', `${damaged.to}-aside`)).toMatch(
      /damaged-\S+ was set aside as damaged, but has later entries than the log that replaced it/,
    );
    expect(restoredTo(`${damaged.to}-aside`)).toBe(39);
  });

  test('whose log begins behind a snapshot needs that, from its own folder or the object store, and goes on behind the archive', async () => {
    const root = tempDir();
    const [dir, objects] = [path.join(root, 'n2'), path.join(root, 'objects')];
    const { log } = await archived(freshSeed(), await openDirectoryStore(objects));
    const { index, term } = log.published[2]!;
    const ended = log.lastIndex;
    log.write(20);
    await stoppedNode(dir, log.entries.slice(index), ended + 10, { index, term, timeMs: log.timeAt(index) });
    expect(await refusal('--from-node', dir, '--dir', path.join(root, 'a'))).toMatch(
      /begins after entry \d+, so that point needs a snapshot .*name the object store/,
    );
    expect(await run('--from-node', dir, '--store', objects, '--dir', path.join(root, 'b'))).toContain(
      `digest ${log.digests.at(-1)}`,
    );
    expect(restoredTo(path.join(root, 'b'))).toBe(log.lastIndex);
    // Before where the node's log begins, and between that and the end of the archive.
    for (const to of [index - 3, index + 2]) {
      expect(
        await run('--from-node', dir, '--store', objects, '--dir', path.join(root, `to-${to}`), '--at', String(to)),
      ).toContain(`digest ${log.digests[to]}`);
    }
    fs.renameSync(objects, path.join(dir, 'objects'));
    expect(await run('--from-node', dir, '--dir', path.join(root, 'c'))).toContain(`digest ${log.digests.at(-1)}`);
  });

  test('gives no entries of a leader which lost, where the archive knows better', async () => {
    const root = tempDir();
    const [dir, objects] = [path.join(root, 'n2'), path.join(root, 'objects')];
    const { log } = await archived(freshSeed(), await openDirectoryStore(objects));
    // From here on its leader was alone, in an old term.
    const parted = 20;
    const ended = log.lastIndex;
    log.write(10);
    const stale = log.entries.slice(parted).map((entry, i) => {
      const own = copyBytes(entry);
      sealEntry(own, entryTerm(log.entries[parted - 1]!), parted + 1 + i, entryTimeMs(entry));
      return own;
    });
    await stoppedNode(dir, [...log.entries.slice(0, parted), ...stale], parted);
    const output = await run('--from-node', dir, '--store', objects, '--dir', path.join(root, 'new'));
    expect(output).toMatch(/differs from the archive at entry \d+: its entries from there on were never committed/);
    expect(output).toContain(`digest ${log.digests[ended]}`);
  });
});

test("a restore without room for the archive's data fails, though the node's shorter log would fit", async () => {
  const root = tempDir();
  const [store, node, to] = [tempDir(), path.join(root, 'node'), path.join(root, 'new')];
  const { log } = await archived(1, await openDirectoryStore(store));
  await stoppedNode(node, log.entries.slice(0, 5), 5);
  // There is room for the empty state, and then for nothing more.
  const free = vi
    .spyOn(os, 'freemem')
    .mockReturnValueOnce(2 ** 30)
    .mockReturnValue(0);
  onTestFinished(() => free.mockRestore());
  expect(await refusal('--store', store, '--from-node', node, '--dir', to)).toMatch(/^there is no room/);
  expect(fs.existsSync(to)).toBe(false);
});

test("the node's directory names the cluster in a configured store that has several", async () => {
  const root = tempDir();
  const [store, node] = [path.join(root, 'store'), path.join(root, 'node')];
  fs.mkdirSync(store);
  const { log } = await archived(1, await openDirectoryStore(store));
  fs.cpSync(path.join(store, 'cluster-c'), path.join(store, 'cluster-d'), { recursive: true });
  await stoppedNode(node, log.entries.slice(0, 5), 5);
  const report = await run('--object-store', store, '--from-node', node, '--dir', path.join(root, 'new'));
  expect(report).toContain(`the archive, to entry ${log.lastIndex}`);
});

test('a restore to an earlier entry keeps the longer retention that only the log has', async () => {
  const [dir, log] = [tempDir(), new LogModel(new Prng(1))];
  log.write(3);
  const at = String(log.lastIndex);
  log.set([['snapshot-retention', 0]]);
  await stoppedNode(path.join(dir, 'n2'), log.entries, log.lastIndex);
  const output = await run('--from-node', path.join(dir, 'n2'), '--at', at, '--dir', path.join(dir, 'new'));
  expect(output).toContain('keeps these settings from after the restored moment {"snapshot-retention":0}');
});
