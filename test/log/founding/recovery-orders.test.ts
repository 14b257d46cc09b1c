// Parts of a recovery order that the simulation does not have: its spelling, and the files.
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { initDataDir, openDataDir } from '../../../src/log/disk/data-dir.ts';
import { EmptyDir } from '../../../src/log/disk/empty-dir.ts';
import { readIdentity } from '../../../src/log/disk/identity-file.ts';
import { installSuccessor, successorIn } from '../../../src/log/disk/successor-dir.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { demandNoRecovery, recoveryOrderOf } from '../../../src/node/recovery-order.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { MemoryFiles } from '../../server/memory-files.ts';

describe('the setting', () => {
  const read = (line: string): string =>
    recoveryOrderOf(loadConfig(new MemoryFiles({}), undefined, line.split(' ')).values)?.text ?? '';

  test.each([
    [
      '--object-store /s --restore-to-moment a1 2026-01-31T13:00+01:00',
      'restore-to-moment a1 2026-01-31T12:00:00.000Z',
    ],
    ['--object-store /s --restore-to-moment a1 90416', 'restore-to-moment a1 90416'],
    ['--restore-from-survivor a1 n2', 'restore-from-survivor a1 n2'],
    ['--restore-from-survivor a1 n2 7', 'restore-from-survivor a1 n2 7'],
    ['--restore-from-survivor a1 n2 ignore-checkpoints', 'restore-from-survivor a1 n2 ignore-checkpoints'],
    ['--restore-from-survivor a1 n2 7 ignore-checkpoints', 'restore-from-survivor a1 n2 7 ignore-checkpoints'],
    ['--object-store /s --restore-to-moment a1 7 ignore-checkpoints', 'restore-to-moment a1 7 ignore-checkpoints'],
    [
      '--restore-from-survivor a1 n2 7 ignore-checkpoints users-of-moment',
      'restore-from-survivor a1 n2 7 users-of-moment ignore-checkpoints',
    ],
    ['--port 7000', ''],
  ])('%s', (line, text) => expect(read(line)).toBe(text));

  test.each([
    ['--object-store /s --restore-to-moment 2026-01-31T12:00:00Z', /restore-to-moment.*expected the cluster's id/],
    ['--object-store /s --restore-to-moment a1 2026-01-31T12:00:00', /a time with its zone/],
    ['--object-store /s --restore-to-moment a1 2026-02-30T12:00:00Z', /a time with its zone/],
    ['--restore-to-moment a1 5', /needs an object-store/],
    ['--restore-from-survivor n2', /the name of a member/],
    ['--restore-from-survivor a1 ignore-checkpoints', /the name of a member/],
    ['--restore-from-survivor a1 n2 ignore-checkpoints 7', /ignore-checkpoints may follow/],
    ['--object-store /s --restore-to-moment a1 ignore-checkpoints', /a time with its zone/],
    ['--restore-from-survivor a1 n2 yesterday', /a time with its zone/],
    [
      '--restore-from-survivor a1 n2 --restore-to-moment a1 5',
      /set only one. The line for a new recovery replaces the line of the earlier/,
    ],
    ['--restore-from-survivor a1 n2 --shard s1 --cluster-secret s', /cannot be used on a shard/],
  ])('%s is refused', (line, error) => expect(() => read(line)).toThrow(error));
});

test.each(['parts out', 'rename', 'aside', 'parts in', 'identity in', 'remove'])(
  'a crash before the step %s leaves both nodes whole',
  (step) => {
    const dir = tempDir();
    const init = { nodeName: 'n1', nodeId: 1, members: [{ id: 1, name: 'n1' }], bootstrap: {} };
    initDataDir(dir, { ...init, clusterId: 'old' });
    fs.mkdirSync(path.join(dir, 'damaged-once'));
    fs.writeFileSync(path.join(dir, 'holdfast.conf'), '');
    fs.writeFileSync(path.join(dir, 'lines.json'), 'noted');
    expect(installSuccessor(dir)).toBeUndefined();
    new EmptyDir(successorIn(dir), true).create({ ...init, clusterId: 'new' });
    const crash = (at: string): void => {
      if (at === step) throw new Error('crash');
    };
    expect(() => installSuccessor(dir, crash)).toThrow('crash');
    installSuccessor(dir);

    const names = fs.readdirSync(dir).filter((name) => name !== 'LOCK');
    const aside = path.join(
      dir,
      names.find((name) => name.startsWith('removed-'))!,
    );
    expect(names.sort()).toEqual([
      'holdfast.conf',
      'identity.copy.json',
      'identity.json',
      'lines.json',
      'log',
      path.basename(aside),
    ]);
    expect(fs.readdirSync(aside).sort()).toEqual([
      'damaged-once',
      'identity.copy.json',
      'identity.json',
      'lines.json',
      'log',
    ]);
    expect(fs.readFileSync(path.join(dir, 'lines.json'), 'utf8')).toBe('noted');
    expect([readIdentity(dir).clusterId, readIdentity(aside).clusterId]).toEqual(['new', 'old']);
    const header = fs.readFileSync(path.join(dir, 'log/0000000001.log')).toString('latin1', 0, 200);
    expect(header).toContain('"clusterId":"new"');
    openDataDir(dir).release();
  },
);

test('holdfast serve does not run a cluster that is being replaced, and otherwise gives the successor up', () => {
  const dir = tempDir();
  const init = { nodeName: 'n1', nodeId: 1, members: [{ id: 1, name: 'n1' }], bootstrap: {} };
  initDataDir(dir, { ...init, clusterId: 'old' });
  const serve = (id: string): void =>
    demandNoRecovery(
      loadConfig(new MemoryFiles({}), undefined, ['--dir', dir, '--restore-from-survivor', id, 'n1']).values,
    );
  fs.mkdirSync(successorIn(dir));
  expect(() => serve('old')).toThrow(/only holdfast start can do/);
  serve('other');
  expect(fs.existsSync(successorIn(dir))).toBe(false);
  new EmptyDir(successorIn(dir), true).create({ ...init, clusterId: 'new' });
  expect(() => serve('other')).toThrow(/only holdfast start can do/);
});
