// `holdfast snapshot verify` records its result in the store, `snapshot list` shows it, and a store of several clusters
// lists them.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { snapshotCommand } from '../../src/cli/snapshot-command.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { readVerification } from '../../src/snapshots/archive/verification-record.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { openObjectStore } from '../../src/snapshots/stores/object-store-url.ts';
import { flipBit, tempDir } from '../lib/temp-dir.ts';
import { backupFolder, sharedBackup } from './backup-folder.ts';
import { type Outcome, outcomeOf } from './in-process.ts';

afterEach(() => void vi.restoreAllMocks());

const run = (...args: readonly string[]): Promise<Outcome> => outcomeOf(() => snapshotCommand(args));
const recordIn = (dir: string): string => path.join(dir, 'cluster-c/verification.json');
const timeOf = (ms: number): string => new Date(ms).toISOString();

/** Makes an encrypted copy of the backup. */
async function encryptedBackup(): Promise<{ dir: string; keyFile: string }> {
  const [dir, keyFile] = [tempDir(), path.join(tempDir(), 'keys')];
  fs.writeFileSync(keyFile, `k1 ${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const store = await openObjectStore({ kind: 'directory', path: dir }, { keyFile });
  for (const [key, { content }] of (await sharedBackup()).store.objects) await store.put(key, [content]);
  return { dir, keyFile };
}

describe('the result of a verification', () => {
  test('replaces the one before, good or failed, and the list shows it', async () => {
    const dir = await backupFolder();
    const { log } = await sharedBackup();
    const listed = async (): Promise<string> => (await run('list', '--store', dir)).output;
    expect(await listed()).toContain(
      `every moment from ${timeOf(log.timeAt(1))} to ${timeOf(log.timeAt(log.lastIndex))}\nlast verification: none`,
    );
    const beforeMs = Date.now();
    expect(await run('verify', '--store', dir)).toMatchObject({ failure: '' });
    const good = await readVerification(new DirectoryStore(dir), 'c');
    expect(good?.timeMs).toBeGreaterThanOrEqual(beforeMs);
    expect(await listed()).toContain(`last verification: good, at ${timeOf(good!.timeMs)}`);

    const { key } = (await readCatalog(new DirectoryStore(dir), 'c')).segments.at(-1)!;
    flipBit(path.join(dir, key), 150, 1);
    expect((await run('verify', '--store', dir)).failure).toMatch(/^1 of the above does not verify/);
    expect(await listed()).toMatch(new RegExp(`last verification: FAILED at \\S+: ${key}: verification failed`));
    flipBit(path.join(dir, key), 150, 1);
    await run('verify', '--all', '--store', dir);
    expect(await listed()).toContain('last verification: good');
  });

  test('is a failure if there was no memory for it', async () => {
    const dir = await backupFolder();
    await run('verify', '--store', dir, '--memory', '1mb');
    expect((await readVerification(new DirectoryStore(dir), 'c'))?.fault).toMatch(/^there is no room/);
  });

  test('is not recorded for one chosen snapshot, or a cluster without a backup', async () => {
    const dir = await backupFolder();
    const index = String((await sharedBackup()).log.published[0]!.index);
    expect((await run('verify', '--store', dir, '--index', index)).output).toMatch(/not recorded.*with --index/);
    expect((await run('verify', '--store', dir, '--cluster', 'typo')).output).toMatch(/not recorded.*no backup of/);
    expect([fs.existsSync(recordIn(dir)), fs.readdirSync(dir)]).toEqual([false, ['cluster-c']]);
  });

  test('is printed all the same if the store refuses writes', async () => {
    const dir = await backupFolder();
    vi.spyOn(DirectoryStore.prototype, 'put').mockRejectedValue(new OperationalError('OBJECT_STORE_REFUSED', 'denied'));
    const { output, failure } = await run('verify', '--store', dir);
    expect(failure).toBe('');
    expect(output).toMatch(/are intact\nwarning: the result is not recorded, .*: denied\n$/);
  });

  test('is encrypted like the backup, and a run without keys leaves it alone', async () => {
    const { dir, keyFile } = await encryptedBackup();
    expect((await run('verify', '--store', dir, '--key-file', keyFile)).failure).toBe('');
    expect(fs.readFileSync(recordIn(dir), 'latin1')).toMatch(/^HOLDENC/);
    expect((await run('verify', '--store', dir)).output).toMatch(/not recorded.*no key was given/);
    expect((await run('list', '--store', dir, '--key-file', keyFile)).output).toContain('last verification: good');
    expect((await run('list', '--store', dir)).output).toMatch(/verification: the result cannot be read: .* encrypted/);
  });

  test.each([
    '{"format":1,"clusterId":"c","timeMs":5',
    '{"format":2,"clusterId":"c","timeMs":5,"fault":""}',
    '{"format":1,"clusterId":"d","timeMs":5,"fault":""}',
    '{"format":1,"clusterId":"c","timeMs":9000000000000000,"fault":""}',
    '{"format":1,"clusterId":"c","timeMs":5}',
  ])('is not taken for good from %s', async (text) => {
    const dir = tempDir();
    fs.mkdirSync(path.dirname(recordIn(dir)));
    fs.writeFileSync(recordIn(dir), text);
    expect((await readVerification(new DirectoryStore(dir), 'c'))?.fault).toContain('verification.json is damaged');
  });

  test.skipIf(process.geteuid?.() !== 0)("belongs to the nodes' user when root has verified", async () => {
    const dir = await backupFolder();
    fs.chownSync(path.dirname(recordIn(dir)), 1234, 5678);
    await run('verify', '--store', dir);
    expect(fs.statSync(recordIn(dir))).toMatchObject({ uid: 1234, gid: 5678 });
  });
});

describe('a store of several clusters', () => {
  /** Adds the cluster `old`, which `c` has replaced, and two shards of another name. */
  async function addClusters(dir: string): Promise<void> {
    const plain = new DirectoryStore(dir);
    for (const id of ['old', 's1', 's2'])
      await plain.put(`cluster-${id}/log/${'1'.padStart(16, '0')}-${'2'.padStart(16, '0')}.segment`, []);
    await writeClusterRecord(plain, { clusterId: 'old', name: 'shop', shard: '' });
    await writeClusterRecord(plain, { clusterId: 'c', name: 'shop', shard: '', predecessor: 'old' });
    for (const shard of ['s1', 's2']) await writeClusterRecord(plain, { clusterId: shard, name: 'b\x1b[2Jig', shard });
  }

  test('is listed with names and dates, also if it is encrypted or a record is damaged', async () => {
    const { dir, keyFile } = await encryptedBackup();
    const { log } = await sharedBackup();
    await addClusters(dir);
    fs.writeFileSync(path.join(dir, 'cluster-s2/cluster.json'), '{');
    const [text, table = ''] = (await run('list', '--store', dir, '--key-file', keyFile)).failure.split('\n\n');
    expect(text).toContain('has several clusters (c, old, s1, s2); name one with --cluster');
    const stored = expect.stringMatching(/^20\d\d-/) as string;
    expect(table.split('\n').map((line) => line.split(/ {2,}/))).toEqual([
      ['cluster', 'name', 'shard', 'restorable from', 'to', 'last stored', 'replaces'],
      ['c', 'shop', '-', timeOf(log.timeAt(1)), timeOf(log.timeAt(log.lastIndex)), stored, 'old'],
      ['old', 'shop', '-', '-', '-', stored, '-'],
      ['s1', 'b?[2Jig', 's1', '-', '-', stored, '-'],
      ['s2', '(its record is damaged)', '-', '-', '-', stored, '-'],
    ]);
  });

  test('gives the cluster that has a name now, also to a configuration without a data directory', async () => {
    const dir = await backupFolder();
    await addClusters(dir);
    await writeClusterRecord(new DirectoryStore(dir), { clusterId: 's2', name: 'shop', shard: 's2' });
    const listed = (...args: readonly string[]): Promise<Outcome> => run('list', '--store', dir, ...args);
    const configured = ['list', '--object-store', dir, '--dir', tempDir(), '--cluster-name', 'shop'];
    expect((await run(...configured)).output).toMatch(/^cluster c in /);
    expect((await listed('--cluster-name', 'shop')).output).toMatch(/^cluster c in /);
    expect((await listed('--cluster-name', 'shop', '--shard', 's2')).output).toMatch(/^cluster s2 in /);
    // Another's backup must not be verified in place of a missing one.
    expect((await run('verify', '--store', await backupFolder(), '--cluster-name', 'shop')).failure).toMatch(
      /no single current cluster with the name 'shop'; .*\n\ncluster +name/,
    );
    // The replaced cluster goes on writing, so nobody can tell which one is meant.
    const later = new Date(Date.now() + 60_000);
    for (const name of fs.readdirSync(path.join(dir, 'cluster-old/log')))
      fs.utimesSync(path.join(dir, 'cluster-old/log', name), later, later);
    expect((await run(...configured)).failure).toContain('several clusters');
    await writeClusterRecord(new DirectoryStore(dir), { clusterId: 'c', name: 'shop', shard: '', copyOf: 'old' });
    expect((await listed('--cluster-name', 'shop')).failure).toMatch(/set replaces-cluster[^]*\(copy of old\)/);
  });
});
