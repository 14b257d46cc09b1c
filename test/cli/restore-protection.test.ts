// A restore takes the data back in time, but neither a longer retention nor the encryption.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { NO, UNDECIDED, YES } from '../../src/base/replicated-settings.ts';
import { init } from '../../src/cli/init.ts';
import { restore } from '../../src/cli/restore.ts';
import { readIdentity } from '../../src/log/disk/identity-file.ts';
import { EncryptionKeys } from '../../src/platform/encryption-keys.ts';
import { readCatalog, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { disownedKey, writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { RestoreFile } from '../../src/snapshots/format/restore-files.ts';
import { decodeSidecar } from '../../src/snapshots/format/sidecar.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { EncryptedStore } from '../../src/snapshots/stores/encrypted-store.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { archived } from '../snapshots/archived.ts';
import { LogModel } from '../snapshots/log-model.ts';

const DAY = 86_400;

beforeEach(() => {
  // The command would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
});

const settingsOf = (retention: number, encryption: number) =>
  ({ 'snapshot-retention': retention, 'backup-encryption': encryption }) as const;
const setting = (retention: number, encryption: number) => (log: LogModel) =>
  log.set(Object.entries(settingsOf(retention, encryption)));

/** Makes a backup that has a week's retention at its first snapshot. A later snapshot follows all rounds but the third. */
async function backup(change: (log: LogModel) => void, changeRound = 3, encryption = UNDECIDED) {
  const dir = tempDir();
  const [objects, node] = [path.join(dir, 'objects'), path.join(dir, 'new', 'n1')];
  const { log, store } = await archived(1, await openDirectoryStore(objects), (round, each) => {
    if (round === 0) setting(7 * DAY, encryption)(each);
    if (round === changeRound) change(each);
  });
  /** Returns the settings that a cluster begins with if it is restored to the first snapshot. */
  const restored = async (): Promise<unknown> => {
    fs.rmSync(path.dirname(node), { recursive: true, force: true });
    const moment = ['--cluster', 'c', '--at', String(log.published[0]!.index)];
    await restore(['--store', objects, ...moment, '--dir', path.dirname(node), '--nodes', '1']);
    return Object.fromEntries(decodeSidecar(fs.readFileSync(path.join(node, RestoreFile.sidecar))).state.settings);
  };
  return { store, objects, node, restored };
}

test.each([
  ['a later snapshot', 1],
  ['the archive alone', 3],
])('a restore keeps the retention and the encryption that %s has', async (_, round) => {
  const { node, restored } = await backup(setting(90 * DAY, YES), round, NO);
  expect(await restored()).toMatchObject(settingsOf(90 * DAY, YES));
  init(undefined, ['--dir', node, '--node-id', 'n1', '--port', '7001'], false);
  expect(readIdentity(node).bootstrap).toEqual({ protection: settingsOf(90 * DAY, YES) });
});

test.each([YES, UNDECIDED])('a restore takes no later value that protects less: %i', async (encryption) => {
  const { restored } = await backup(setting(DAY, NO), 3, encryption);
  expect(await restored()).toMatchObject(settingsOf(7 * DAY, encryption));
});

test('a restore keeps a retention that came from another shard, also behind a damaged segment', async () => {
  const { store, objects, restored } = await backup((log) => {
    log.run(0, ['HOLDFAST', 'SHARDTAKE', 'setting', 'snapshot-retention', 0, log.timeMs, 0]);
  });
  const { segments, snapshots } = await readCatalog(store, 'c');
  for (const { folder } of snapshots.slice(1)) fs.writeFileSync(path.join(objects, folder, 'state'), 'damaged');
  fs.writeFileSync(path.join(objects, segments.find(({ lastIndex }) => lastIndex >= snapshots[2]!.index)!.key), 'x');
  expect(await restored()).toMatchObject(settingsOf(0, UNDECIDED));
});

test('a restore keeps what a successor has decided, and all if that is encrypted with other keys', async () => {
  const { store, restored } = await backup(() => {});
  const log = new LogModel(new Prng(1));
  setting(90 * DAY, UNDECIDED)(log);
  const key = segmentKey('e', 1, log.lastIndex);
  await store.put(key, encodeSegment('e', log.entries));
  await writeClusterRecord(store, { clusterId: 'd', name: '', shard: '', predecessor: 'c' });
  await writeClusterRecord(store, { clusterId: 'e', name: '', shard: '', predecessor: 'd' });
  expect(await restored()).toMatchObject(settingsOf(90 * DAY, UNDECIDED));

  const keys = new EncryptionKeys(`k1 ${'ab'.repeat(32)}\n`, 'keys');
  await new EncryptedStore(store, keys).put(key, encodeSegment('e', log.entries));
  expect(await restored()).toMatchObject(settingsOf(0, YES));
  await store.put(disownedKey('e'), []);
  expect(await restored()).toMatchObject(settingsOf(7 * DAY, UNDECIDED));
});
