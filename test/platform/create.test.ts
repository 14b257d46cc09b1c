// Checks the modes of what Holdfast creates, under several umasks.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { exchangeBoot } from '../../src/log/disk/boot-file.ts';
import { makeDirectory } from '../../src/log/disk/data-dir.ts';
import { lockDirectory } from '../../src/log/disk/directory-lock.ts';
import { nodeConfigFiles } from '../../src/node/config-files.ts';
import { historyFile } from '../../src/node/history-file.ts';
import { filesBelow } from '../../src/platform/changing-files.ts';
import { logOutputOf } from '../../src/platform/log-output.ts';
import { openSqlite } from '../../src/platform/sqlite.ts';
import { auditFileError } from '../../src/server/sockets/audit-file.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { tempDir } from '../lib/temp-dir.ts';

function folderUnder(umask: number): string {
  const dir = tempDir();
  const before = process.umask(umask);
  onTestFinished(() => void process.umask(before));
  return dir;
}

const modeOf = (file: string): string => (fs.statSync(file).mode & 0o777).toString(8);

test.each([
  ['000', '660', '640'],
  ['022', '640', '640'],
  ['077', '600', '600'],
])('the umask %s gives logs the mode %s and the audit log %s, but opens no data', async (umask, file, audit) => {
  const dir = folderUnder(parseInt(umask, 8));
  historyFile(dir).read(1);
  logOutputOf(path.join(dir, 'node.log'));
  expect(auditFileError(path.join(dir, 'audit.log'))).toBeUndefined();
  onTestFinished(lockDirectory(dir));
  makeDirectory(path.join(dir, 'data'));
  exchangeBoot(path.join(dir, 'data'), 'one', 1);
  using database = openSqlite(path.join(dir, 'changes.sqlite'));
  database.exec('BEGIN; CREATE TABLE t (a)');
  await (await openDirectoryStore(path.join(dir, 'store'))).put('a/b', [Uint8Array.of(1)]);
  nodeConfigFiles.replace(path.join(dir, 'holdfast.conf'), Buffer.from('requirepass x'));

  const names = [...filesBelow(dir).map((one) => path.relative(dir, one)), 'data', 'store', 'store/a'];
  expect(Object.fromEntries(names.map((name) => [name, modeOf(path.join(dir, name))]))).toEqual({
    'history.sqlite': file,
    'node.log': file,
    'audit.log': audit,
    LOCK: file,
    'changes.sqlite': file,
    'changes.sqlite-journal': file,
    data: '700',
    'data/boot': '600',
    store: '700',
    'store/a': '700',
    'store/a/b': '600',
    'holdfast.conf': '600',
  });
});

test("an earlier release's history is closed to others, but an operator's directory and log file keep their modes", async () => {
  const dir = folderUnder(0o022);
  const [history, log, store] = ['history.sqlite', 'node.log', 'store'].map((name) => path.join(dir, name));
  fs.writeFileSync(history!, '');
  fs.writeFileSync(log!, '');
  fs.mkdirSync(store!);
  historyFile(dir).read(1);
  logOutputOf(log!);
  await openDirectoryStore(store!);
  expect([history!, log!, store!].map(modeOf)).toEqual(['640', '644', '755']);
});
