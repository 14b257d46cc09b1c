// `holdfast init`, `holdfast local` and embedded clusters found no cluster beside Redis's files.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type ClusterPlan, planNodes } from '../../src/cli/embedded/nodes.ts';
import { init } from '../../src/cli/init.ts';
import { planShards } from '../../src/features/shards/cli/local.ts';
import { redisFilesIn } from '../../src/node/redis-files.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { encodeRestoreMeta, RestoreFile } from '../../src/snapshots/format/restore-files.ts';

const REFUSED = /Redis has left its data in .*move these files away or set another dir, start Holdfast, and load/;

function put(dir: string, file: string, content: string | Uint8Array = 'REDIS0011'): void {
  fs.mkdirSync(path.dirname(path.join(dir, file)), { recursive: true });
  fs.writeFileSync(path.join(dir, file), content);
}

function dirWith(file: string): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-redis-files-'));
  onTestFinished(() => removeWhole(dir));
  put(dir, file);
  return dir;
}

const planIn = (dir: string): ClusterPlan => ({ dir, nodes: 3, port: 7000, snapshots: false, directives: [] });

test.each([
  ['dump.rdb', []],
  ['appendonly.aof', ['--appendonly', 'no']],
  ['appendonlydir/appendonly.aof.manifest', []],
  ['appendonlydir/other.aof.3.incr.aof', []],
  ['shop.db', ['--dbfilename', 'shop.db']],
  ['dump.rdb', ['--dbfilename', 'shop.db']],
  ['shop.log', ['--APPENDFILENAME', 'shop.log']],
  ['journal/shop.log.1.base.rdb', ['--appenddirname', 'journal', '--appendfilename', 'shop.log']],
])('init refuses a directory with %s, given %j, and writes nothing', (file, directives) => {
  const dir = dirWith(file);
  const [name = ''] = file.split('/');
  const run = (): unknown => init(undefined, ['--dir', dir, ...directives], false);
  expect(run).toThrow(REFUSED);
  expect(run).toThrow(path.join(dir, name));
  expect(fs.readdirSync(dir)).toEqual([name]);
});

test.each([
  ['moved/dump.rdb', []],
  ['appendonlydir/notes.txt', []],
  ['notes.txt', ['--dbfilename', '', '--appenddirname', '.']],
])('init takes a directory with %s, given %j', (file, directives) => {
  expect(init(undefined, ['--dir', dirWith(file), ...directives], false).nodeId).toBe(1);
});

test('a rejoin and a restore are not refused, and a second init is refused for its own reason', () => {
  const dir = dirWith('dump.rdb');
  const args = ['--dir', dir, '--node-id', 'a', '--peers', 'a=127.0.0.1:17001,b=127.0.0.1:17002'];
  expect(init(undefined, args, true).rejoining).not.toBeNull();
  expect(() => init(undefined, args, false)).toThrow('holds a node already');

  const restored = dirWith('dump.rdb');
  const meta = { clusterId: 'a1'.repeat(8), index: 9, term: 1, timeMs: 1, digest: '0'.repeat(16) };
  put(restored, path.join(RestoreFile.folder, path.basename(RestoreFile.meta)), encodeRestoreMeta(meta));
  expect(init(undefined, ['--dir', restored], false).clusterId).toBe(meta.clusterId);
});

test("a local cluster is refused for files in its own directory, a node's, or that of all shards", () => {
  for (const file of ['dump.rdb', 'n2/appendonly.aof']) expect(() => planNodes(planIn(dirWith(file)))).toThrow(REFUSED);
  for (const file of ['dump.rdb', 's2/dump.rdb', 's2/n3/dump.rdb'])
    expect(() => planShards(planIn(dirWith(file)), 2, 7000)).toThrow(REFUSED);
});

test('a local cluster that exists starts beside the files, also if a node has lost its directory', () => {
  const dir = dirWith('notes.txt');
  init(undefined, planNodes(planIn(dir))[0]!.args.slice(2), false);
  put(dir, 'dump.rdb');
  expect(planNodes(planIn(dir)).map(({ create }) => create !== undefined)).toEqual([false, true, true]);
});

test('a shard is added to a local set beside files in the directory of all shards', () => {
  const dir = dirWith('dump.rdb');
  init(undefined, ['--dir', path.join(dir, 's1', 'n1')], false);
  const plans = planShards({ ...planIn(dir), nodes: 1 }, 2, 7000);
  expect(plans.map(({ create }) => create !== undefined)).toEqual([false, true]);
});

test.each([
  ['statSync', 'ENOENT', ['appendonlydir']],
  ['statSync', 'EIO', ['appendonlydir']],
  ['readdirSync', 'ENOENT', ['dump.rdb']],
  ['readdirSync', 'EPERM', ['dump.rdb', 'appendonlydir']],
  ['readdirSync', 'EIO', ['dump.rdb', 'appendonlydir']],
] as const)('the search for the files outlasts a %s that fails with %s', (call, code, found) => {
  const dir = dirWith('dump.rdb');
  put(dir, 'appendonlydir/appendonly.aof.manifest');
  const spy = vi.spyOn(fs, call).mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
  try {
    expect(redisFilesIn(dir, { ignoredValues: new Map() })).toEqual(found.map((name) => path.join(dir, name)));
  } finally {
    spy.mockRestore();
  }
});
