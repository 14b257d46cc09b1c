// `holdfast snapshot copy` in this process, and the commands that read the copy.
import fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { restore } from '../../src/cli/restore.ts';
import { snapshotCommand } from '../../src/cli/snapshot-command.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { readCatalog, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { readRecord, writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { copySnapshot } from '../../src/snapshots/archive/snapshot-copy.ts';
import { soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import { DirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { openObjectStore } from '../../src/snapshots/stores/object-store-url.ts';
import { flipBit, tempDir } from '../lib/temp-dir.ts';
import { archived } from '../snapshots/archived.ts';
import { Faults, FaultyStore, MemoryStore } from '../snapshots/memory-store.ts';

const history = archived(1, new MemoryStore());

beforeEach(() => {
  // The commands would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
});

function keyFileWith(id: string, byte: string): string {
  const file = path.join(tempDir(), 'keys');
  fs.writeFileSync(file, `${id} ${byte.repeat(32)}\n`, { mode: 0o600 });
  return file;
}

async function world(keyFile?: string) {
  const { log, store: made } = await history;
  const [from, dir] = [tempDir(), tempDir()];
  const store = await openObjectStore({ kind: 'directory', path: from }, keyFile === undefined ? {} : { keyFile });
  for (const [key, { content }] of made.objects) await store.put(key, [content]);
  const snapshots = soundSnapshots(await readCatalog(store, 'c'));
  const to = path.join(dir, 'kept');
  const copy = (...more: string[]): Promise<string> =>
    run('copy', '--store', from, ...(keyFile === undefined ? [] : ['--key-file', keyFile]), '--to', to, ...more);
  return { log, from, dir, to, snapshots, newest: snapshots[0]!, copy };
}

/** Runs `holdfast restore` or `holdfast snapshot`, and returns what it has printed. */
async function run(...args: string[]): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  try {
    await (args[0] === 'restore' ? restore(args.slice(1)) : snapshotCommand(args));
    return write.mock.calls.map(([chunk]) => String(chunk)).join('');
  } finally {
    write.mockRestore();
  }
}

/** Runs the restore that a copy has printed. */
const restoreAsPrinted = (printed: string): Promise<string> =>
  run(.../holdfast (restore .*) NEW/.exec(printed)![1]!.split(' '), path.join(tempDir(), 'new'));

test('copies are listed, verified, exported and restored after their source is gone', async () => {
  const { log, from, dir, to, snapshots, newest, copy } = await world();
  const oldest = snapshots.at(-1)!;
  const rdb = fs.readFileSync(path.join(from, newest.folder, 'data.rdb'));
  const printed = [await copy(), await copy('--index', String(oldest.index))];
  removeWhole(from);
  for (const [i, { index }] of [newest, oldest].entries())
    expect(await restoreAsPrinted(printed[i]!)).toMatch(new RegExp(`to entry ${index} .*digest ${log.digests[index]}`));
  expect(await run('list', '--store', to)).toMatch(
    new RegExp(`${oldest.index} .*a copy.*\\n.*${newest.index} .*a copy`),
  );
  expect((await run('verify', '--all', '--store', to)).match(/as written/g)).toHaveLength(2);
  await run('export', '--store', to, '--out', path.join(dir, 'out.rdb'));
  expect(fs.readFileSync(path.join(dir, 'out.rdb')).equals(rdb)).toBe(true);
  const between = String(newest.index - 1);
  await expect(run('restore', '--store', to, '--at', between, '--dir', path.join(dir, 'new'))).rejects.toThrow(
    `ends at entry ${oldest.index}`,
  );
});

test('a restore says that the archive ends before its time only if that is so', async () => {
  const { to, newest, copy } = await world();
  await copy();
  const restoreAt = (timeMs: number): Promise<string> =>
    run('restore', '--store', to, '--at', new Date(timeMs).toISOString(), '--dir', path.join(tempDir(), 'new'));
  expect(await restoreAt(newest.manifest.timeMs)).not.toContain('ends here, before');
  expect(await restoreAt(newest.manifest.timeMs + 1)).toContain('ends here, before');
});

test('a repeated copy writes nothing again, unless the first is damaged', async () => {
  const { to, newest, copy } = await world();
  await copy();
  const file = path.join(to, newest.folder, 'data.rdb');
  const { ino } = fs.statSync(file);
  expect([await copy(), fs.statSync(file).ino]).toEqual([expect.stringContaining('was already in'), ino]);
  flipBit(file, 20, 1);
  expect(await copy()).toContain('is copied to');
  await run('verify', '--store', to);
});

test('a copy that ends at any step is a whole snapshot or none, and the next run completes it', async () => {
  const { store } = await history;
  const [snapshot] = soundSnapshots(await readCatalog(store, 'c'));
  for (let step = 1, isCut = true; isCut; step++) {
    const [target, faults] = [new MemoryStore(), new Faults(step, 'crashes, but was done')];
    const copyTo = (to: MemoryStore | FaultyStore) =>
      copySnapshot(store, snapshot!, { store: to, encryptionKeyId: null }, () => {});
    const [outcome] = await Promise.allSettled([copyTo(new FaultyStore(target, faults))]);
    isCut = faults.hit;
    expect(outcome.status).toBe(isCut ? 'rejected' : 'fulfilled');
    const isThere = soundSnapshots(await readCatalog(target, 'c')).length > 0;
    expect(await copyTo(target)).toEqual({ manifest: snapshot!.manifest, wasThere: isThere });
  }
});

test('a target that changes the bytes gets no manifest', async () => {
  const { store } = await history;
  const [snapshot] = soundSnapshots(await readCatalog(store, 'c'));
  const target = new MemoryStore();
  const damage = (phase: string): void => void (phase === 'checking' && target.damage(`${snapshot!.folder}state`, 0));
  const once = vi.fn().mockImplementationOnce(damage);
  const progress = (phase: string): void => void (phase === 'checking' && once(phase));
  await expect(copySnapshot(store, snapshot!, { store: target, encryptionKeyId: null }, progress)).rejects.toThrow(
    /state/,
  );
  expect(soundSnapshots(await readCatalog(target, 'c'))).toEqual([]);
});

test('a source that is damaged, or deleted meanwhile, leaves no copy', async () => {
  const { from, to, newest, copy } = await world();
  flipBit(path.join(from, newest.folder, 'data.rdb'), 20, 1);
  await expect(copy()).rejects.toThrow(/data\.rdb.*SHA-256/);
  const reader = new DirectoryStore(from);
  const spy = vi.spyOn(DirectoryStore.prototype, 'put').mockImplementation(async (key) => {
    removeWhole(path.join(from, newest.folder));
    await reader.get(key);
    throw new Error(`${key} is still there`);
  });
  onTestFinished(() => spy.mockRestore());
  await expect(copy()).rejects.toThrow(/was deleted from .* while it was copied/);
  expect(soundSnapshots(await readCatalog(new DirectoryStore(to), 'c'))).toEqual([]);
});

test('a copy is encrypted with the keys of its source, or with those that are given', async () => {
  const [own, other] = [keyFileWith('own', '11'), keyFileWith('other', '22')];
  const { log, to, snapshots, copy } = await world(own);
  const choices = [[], ['--to-key-file', other], ['--to-key-file', '']];
  for (const [i, words] of ['the key own', 'the key other', 'not encrypted'].entries()) {
    const { index, folder } = snapshots[i]!;
    const printed = await copy('--index', String(index), ...choices[i]!);
    expect(printed).toContain(words);
    expect(fs.readFileSync(path.join(to, folder, 'data.rdb'), 'latin1')).toMatch(i < 2 ? /^HOLDENC/ : /^REDIS/);
    expect(await restoreAsPrinted(printed)).toContain(`digest ${log.digests[index]}`);
  }
  for (const keys of [other, '']) await expect(copy('--to-key-file', keys)).rejects.toThrow(/these keys cannot read/);
  const verify = ['verify', '--store', to, '--key-file', other];
  expect(await run(...verify, '--index', String(snapshots[1]!.index))).toContain('as written');
  await expect(run(...verify, '--index', String(snapshots[0]!.index))).rejects.toThrow('no complete snapshot');
  await expect(run(...verify, '--all')).rejects.toThrow('give a --key-file');
});

test('a copy keeps the name and shard of its cluster, but not the order that founded it', async () => {
  const { from, to, copy } = await world();
  const label = { clusterId: 'c', name: 'shop', shard: 'a' };
  await writeClusterRecord(new DirectoryStore(from), { ...label, predecessor: 'old', isOrdered: true });
  await copy();
  expect((await readRecord(new DirectoryStore(to), 'c')).record).toEqual(label);
  expect(await run('list', '--store', to, '--cluster-name', 'shop', '--shard', 'a')).toContain('a copy');
});

test('a place where a cluster looks is refused, and another folder of the source is not', async () => {
  const { from, dir } = await world();
  const other = tempDir();
  await new DirectoryStore(other).put(segmentKey('other', 1, 2), []);
  fs.symlinkSync(from, path.join(dir, 'link'));
  const files = (): unknown => [from, other].map((root) => fs.readdirSync(root, { recursive: true }));
  const before = files();
  for (const [to, why] of [
    [`${from}/`, 'is the store that has the snapshot'],
    [path.join(dir, 'link'), 'is the store that has the snapshot'],
    [path.join(dir, 'link', 'cluster-c', 'kept'), 'begins with cluster-'],
    [path.join(from, 'cluster-copies'), 'begins with cluster-'],
    [other, 'cluster other archives its log'],
    ['127.0.0.1:6379', 'needs --to URL'],
  ] as const)
    await expect(run('copy', '--store', from, '--to', to)).rejects.toThrow(why);
  await expect(run('copy', '--store', from, '--to', `${from}/kept`, '--index', '1')).rejects.toThrow(
    /at index 1; available/,
  );
  expect(files()).toEqual(before);
  await run('copy', '--store', from, '--to', `${from}/kept`);
  expect(await run('list', '--store', from)).not.toContain('a copy');
});

test('--to-profile gives the target its own credentials', async () => {
  const { from, dir } = await world();
  const signers = new Set<string>();
  const server = createServer(({ headers }, response) => {
    signers.add(/Credential=(\w+)/.exec(headers.authorization ?? '')?.[1] ?? '');
    response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.close();
    vi.unstubAllEnvs();
  });
  const file = path.join(dir, 'credentials');
  const profile = (name: string): string => `[${name}]\naws_access_key_id=${name}key\naws_secret_access_key=made-up\n`;
  fs.writeFileSync(file, profile('source') + profile('vault'));
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file);
  vi.stubEnv('AWS_CONFIG_FILE', path.join(dir, 'none'));
  vi.stubEnv('AWS_PROFILE', 'source');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  const to = `s3://vault/kept?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await expect(run('copy', '--store', from, '--to', to, '--to-profile', 'vault')).rejects.toThrow(OperationalError);
  expect([...signers]).toEqual(['vaultkey']);
});
