// `holdfast key` and `holdfast log query` beside a real node with a password, an encrypted store and an audit log.
// Tier: all
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { until } from './lib/until.ts';

test('deleted keys come back as they were, and nothing is overwritten unasked', async () => {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const [store, audit, keys] = [path.join(dir, 'objects'), path.join(dir, 'audit.json'), path.join(dir, 'keys')];
  fs.mkdirSync(store);
  fs.writeFileSync(keys, `k1 ${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  const cluster = await startCluster({
    nodes: 1,
    directives: [
      '--object-store',
      store,
      '--object-store-key-file',
      keys,
      '--archive-interval-seconds',
      '1',
      '--audit-log',
      audit,
    ],
  });
  const node = cluster.node(0);
  await node.ask('ACL', 'SETUSER', 'ada', 'on', '>secret', '+@all', '~*');
  // The store may still be empty, and then names no cluster.
  const status = (await node.ask('HOLDFAST', 'STATUS')) as string[];
  const from = ['--store', store, '--key-file', keys, '--cluster', status[status.indexOf('cluster') + 1]!];
  const key = async (...args: readonly string[]): Promise<string> => {
    const login = ['--to', `127.0.0.1:${node.port}`, '--user', 'ada', '--password', 'secret'];
    const { exit, output } = await runHoldfast(['key', ...args, '--wait-seconds', '120', ...from, ...login]);
    return `${exit.code} ${output}`;
  };
  const client = await node.connect();
  await client.ask('AUTH', 'ada', 'secret');
  await client.ask('CLIENT', 'SETNAME', 'cleanup');
  await client.ask('SELECT', 2);
  await client.ask('SET', 'k:\xff', 'binary');
  await client.ask('SET', 'k:kept', 'old');
  await client.ask('SET', 'k:later', 'v', 'PXAT', 4_000_000_000_000);
  await client.ask('XADD', 'k:stream', '1-1', 'a', 'b c');
  await client.ask('JSON.SET', 'k:json', '$', '[1,null]');
  await client.ask('EVAL', "for i = 1, 90 do redis.call('RPUSH', KEYS[1], i .. string.rep('x', 1e5)) end", 1, 'k:big');
  const digest = await client.ask('DUMP', 'k:stream');
  // The node deletes this key a moment after the entry that the test goes back to.
  await client.ask('EVAL', "redis.call('SET', KEYS[1], 'v', 'PX', 1)", 1, 'k:expired');
  const at = ['--at', String(Number(await client.ask('HOLDFAST', 'INDEX'))), '--db', '2'];
  await client.ask('FLUSHDB');
  await client.ask('SET', 'k:kept', 'new');

  expect(await key('restore', 'k:kept', ...at)).toMatch(/^1 holdfast: k:kept exists now; --replace/);
  const restored = await key('restore', '--match', 'k:*', ...at);
  expect(restored).toMatch(/^0 [^]*restored 5 keys in database 2 [^]*left out 2 keys: 1 existing, 1 expired/);
  expect(await client.ask('MGET', 'k:\xff', 'k:kept', 'k:expired')).toEqual(['binary', 'new', null]);
  expect(await client.ask('PEXPIRETIME', 'k:later')).toBe(4_000_000_000_000);
  expect(await client.ask('DUMP', 'k:stream')).toBe(digest);
  expect([await client.ask('LLEN', 'k:big'), await client.ask('TTL', 'k:big')]).toEqual([90, -1]);
  expect(await client.ask('JSON.GET', 'k:json')).toBe('[1,null]');
  expect(await client.ask('DBSIZE')).toBe(6);

  expect(await key('restore', 'k:expired', ...at, '--as', 'k:kept', '--replace', '--ttl', '5000')).toMatch(/^0 rest/);
  expect(await client.ask('GET', 'k:kept')).toBe('v');
  expect(await client.ask('TTL', 'k:kept')).toBeGreaterThan(1000);
  expect(await key('show', 'k:stream', ...at)).toMatch(/^0 k:stream: stream of 1, no TTL\n {2}1-1 a "b c"\n/);
  expect(await key('show', 'k:json', ...at)).toContain('k:json: ReJSON-RL of 8 bytes, no TTL\n  [1,null]\n');
  expect(await key('show', 'k:kept', '--at', '-0s')).toMatch(/^1 .*it was in database 2/);
  expect(await key('show', 'k:kept', ...at, '--memory', '1mb')).toMatch(/^1 .*no room for a second copy/);

  await until('the flush in the archive', async () => {
    const args = ['log', 'query', '--key', 'k:kept', '--store', store, '--key-file', keys, '--audit', audit];
    return /FLUSHDB {2}-> gone {2}by ada \(cleanup at 127\.0\.0\.1:\d+\)/.test((await runHoldfast(args)).output);
  });
  await node.kill9();
  const ofDisk = ['log', 'query', '--key', 'k:kept', '--from-node', node.dir, '--store', store, '--key-file', keys];
  expect((await runHoldfast(ofDisk)).output).toContain(`  ${node.name} client `);
}, 400_000);

test('a FLUSHALL is found without a key, and undone database by database, without its indexes', async () => {
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const cluster = await startCluster({
    nodes: 1,
    directives: ['--object-store', store, '--archive-interval-seconds', '1'],
  });
  const node = cluster.node(0);
  const client = await node.connect();
  const index = ['FT.CREATE', 'users', 'PREFIX', 1, 'user:', 'SCHEMA', 'n', 'NUMERIC'] as const;
  await client.ask(...index); // 8 arguments
  await client.ask('EVAL', "for i = 1, 3000 do redis.call('HSET', 'user:' .. i, 'n', i) end", 0);
  await client.ask('SELECT', 2);
  await client.ask('SET', 'other', 'old');
  await client.ask('FLUSHALL');
  await node.ask('HSET', 'user:1', 'n', -1);

  const at = await until('the flush in the archive', async () => {
    const { output } = await runHoldfast(['log', 'deletions', '--store', store]);
    return /FLUSHALL {2}-> keys gone: 3000 in db 0, 1 in db 2\n.* --at (\d+)\n/.exec(output)?.[1];
  });
  const undo = ['key', 'restore', '--match', '*', '--at', at, '--store', store, '--to', `127.0.0.1:${node.port}`];
  expect((await runHoldfast(undo)).output).toMatch(/restored 2999 keys in database 0 [^]*1 existing/);
  expect([await node.ask('DBSIZE'), await node.ask('HGET', 'user:1', 'n')]).toEqual([3000, '-1']);
  expect(await client.ask('GET', 'other')).toBeNull();
  await runHoldfast([...undo, '--db', '2']);
  expect(await client.ask('GET', 'other')).toBe('old');
  expect(await node.ask('FT._LIST')).toEqual([]);
  await node.ask(...index); // 8 arguments
  await node.ask('FT.INFO', 'users');
  expect(await node.ask('FT.SEARCH', 'users', '*', 'LIMIT', 0, 0)).toEqual([3000]);
});
