// `holdfast import` of a file that has more than Holdfast: all of that is named before anything is sent, and the rest
// loaded where asked.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { FileBuilder } from '../snapshots/files.ts';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';

const LIBRARY = `#!lua name=lib\nserver.register_function('one', function() return 1 end)`;

test('a dump of Valkey 9 with values of modules and functions, then an append-only file', async () => {
  const cluster = await startCluster({ nodes: 1 });
  const file = path.join(cluster.dir, 'dump.rdb');
  const dump = new FileBuilder(80, 'VALKEY080')
    .raw(245)
    .string(LIBRARY)
    .raw(7)
    .string('jobs')
    .raw(0x81, Buffer.alloc(8))
    .length(0)
    .raw(0)
    .string('greeting')
    .string('hello');
  fs.writeFileSync(file, dump.end());
  const args = ['import', file, '--to', `127.0.0.1:${cluster.node(0).port}`];
  const refused = await runHoldfast(args);
  expect(refused.exit.code).toBe(1);
  expect(refused.output).toBe(
    `holdfast: ${file} has data that Holdfast does not support:\n  1 values of the module AAAAAAAAA: "jobs"\nnothing was sent; --skip-unsupported loads the rest\n`,
  );
  expect(await cluster.node(0).ask('DBSIZE')).toBe(0);
  const loaded = await runHoldfast([...args, '--skip-unsupported']);
  expect(loaded.exit.code, loaded.output).toBe(0);
  expect(loaded.output).toMatch(
    /^imported 1 keys and 1 function libraries of an RDB file of version 80\n[^]*skipped:\n {2}1 values of the module AAAAAAAAA: "jobs"\n$/,
  );
  expect(await cluster.node(0).ask('GET', 'greeting')).toBe('hello');
  expect(await cluster.node(0).ask('FCALL', 'one', 0)).toBe(1);

  const log = path.join(cluster.dir, 'appendonlydir');
  fs.mkdirSync(log);
  fs.writeFileSync(path.join(log, 'a.manifest'), 'file a.1.base.rdb seq 1 type b\nfile a.1.incr.aof seq 1 type i\n');
  fs.writeFileSync(path.join(log, 'a.1.base.rdb'), new FileBuilder().raw(0).string('n').string('41').end());
  fs.writeFileSync(path.join(log, 'a.1.incr.aof'), '*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*2\r\n$4\r\nINCR');
  const followed = await runHoldfast(['import', log, ...args.slice(2), '--force']);
  expect(followed.exit.code, followed.output).toBe(0);
  expect(followed.output).toMatch(
    /^imported 1 keys of an append-only file\n[^]*skipped:\n {2}a truncated last command or transaction: 12 bytes after byte 21 of a\.1\.incr\.aof\n$/,
  );
  expect(await cluster.node(0).ask('GET', 'n')).toBe('42');
});
