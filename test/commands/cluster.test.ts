// CLUSTER: the shape of what libraries read, beside a redis-server in cluster mode, and the slots of keys.
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { DEFINITION } from '../../src/features/all.ts';
import { besideBoth } from './beside-redis.ts';
import { OneNode } from './one-node.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';
import { SessionHarness } from './session-harness.ts';

const [first, second, third] = ['1', '2', '3'].map((digit) => digit.repeat(40));

describe('the group of three, n1 leading, n3 out of reach', () => {
  const ask = (...args: string[]): ReplyValue => {
    const node = new SessionHarness({ specs: DEFINITION.table.specs });
    node.server.topology.clusterEnabled = true;
    node.run('cluster', ...args);
    return node.deferred();
  };

  test('SLOTS: the leader has all slots; a node that cannot be reached is not named', () => {
    expect(ask('slots')).toEqual([[0, 16_383, ['127.0.0.1', 6379, first, []], ['10.0.0.2', 6380, second, []]]]);
  });

  test('NODES names all', () => {
    expect((ask('nodes') as string).split('\n')).toEqual([
      `${first} 127.0.0.1:6379@16379 myself,master - 0 0 3 connected 0-16383`,
      `${second} 10.0.0.2:6380@16380 slave ${first} 0 0 3 connected`,
      `${third} 10.0.0.3:6381@16381 slave,fail ${first} 0 0 3 disconnected`,
      '',
    ]);
  });

  test('SHARDS: roles and health', () => {
    const [shard] = ask('shards') as ReplyValue[][];
    expect(shard!.slice(0, 2)).toEqual(['slots', [0, 16_383]]);
    const reported = (shard![3] as ReplyValue[][]).map((node) => [
      node[1],
      node[node.indexOf('role') + 1],
      node[node.indexOf('health') + 1],
    ]);
    expect(reported).toEqual([
      [first, 'master', 'online'],
      [second, 'replica', 'online'],
      [third, 'replica', 'fail'],
    ]);
  });

  test('REPLICAS: of the master only', () => {
    expect(ask('replicas', first!)).toHaveLength(2);
    expect(ask('slaves', second!)).toEqual({ error: 'ERR The specified node is not a master' });
  });
});

const NODES_FILE = path.join(os.tmpdir(), `holdfast-cluster-${randomUUID()}.conf`);

besideBoth('cluster mode', ['--cluster-enabled', 'yes', '--cluster-config-file', NODES_FILE], (redis, dialect) => {
  let node: OneNode;
  beforeAll(async () => {
    await redis().one('cluster', 'addslotsrange', 0, 16_383);
    node = await OneNode.startAs(dialect, '--cluster-enabled', 'yes');
  });
  afterAll(async () => {
    node.stop();
    await redis().stop();
    fs.rmSync(NODES_FILE);
  });

  const KEYS = [
    '',
    'a',
    'foo',
    '123456789',
    '{a}b',
    'b{a}',
    '{}a',
    '{a',
    'a}b{',
    '{{a}}',
    'a{b}{c}',
    'a{}{b}',
    '\xff\x00{\xe9}',
    'x'.repeat(100),
  ];
  const SAME: ReadonlyArray<readonly (string | number)[]> = [
    ...KEYS.map((key) => ['cluster', 'keyslot', key]),
    ['cluster'],
    ['cluster', 'nosuch'],
    ['cluster', 'slots', 'x'],
    ['cluster', 'keyslot'],
    ['cluster', 'countkeysinslot', 16_384],
    ['cluster', 'countkeysinslot', -1],
    ['cluster', 'countkeysinslot', 'x'],
    ['cluster', 'getkeysinslot', 1, -1],
    ['cluster', 'getkeysinslot', 'x', 1],
    ['cluster', 'getkeysinslot', 1, 'x'],
    ['cluster', 'getkeysinslot', 99_999, 1],
    ['cluster', 'replicas', 'x'],
    ['select', 0],
    ['select', 1],
    ['select', -1],
    ['select', 'x'],
    ['move', 'a', 1],
    ['swapdb', 0, 1],
    ['copy', 'a', 'a{a}', 'db', 1],
    ['copy', 'a', 'a{a}', 'db', 0],
    ['asking'],
    ['readonly'],
    ['readwrite'],
    ['info', 'cluster'],
  ];

  test('the same replies', async () => {
    await expect.poll(() => redis().one('cluster', 'info')).toContain('cluster_state:ok');
    const [ours, theirs] = [await node.connect().wire(SAME), await redis().wire(SAME)];
    for (const [i, args] of SAME.entries()) expect(ours[i], args.join(' ')).toBe(theirs[i]);
  });

  test('HELLO and INFO tell of the mode', async () => {
    const client = node.connect();
    expect((await client.wire([['hello']]))[0]).toContain('$4\r\nmode\r\n$7\r\ncluster\r\n');
    expect((await client.wire([['info', 'server']]))[0]).toContain('redis_mode:cluster\r\n');
  });

  test('keys by slot, an expired one not among them', async () => {
    const client = node.connect();
    const keys = Array.from({ length: 300 }, (_, i) => `{${i % 7}}${i}`);
    await client.wire([
      ['mset', ...keys.flatMap((key) => [key, 'v'])],
      ['set', '{3}gone', 'v', 'px', 1],
      ['set', 'other', 'v'],
    ]);
    const slot = parseReply((await client.wire([['cluster', 'keyslot', '3']]))[0]!) as number;
    await expect.poll(async () => (await client.wire([['exists', '{3}gone']]))[0]).toBe(':0\r\n');
    const [count, all, few] = (
      await client.wire([
        ['cluster', 'countkeysinslot', slot],
        ['cluster', 'getkeysinslot', slot, 1000],
        ['cluster', 'getkeysinslot', slot, 5],
      ])
    ).map(parseReply);
    const expected = keys.filter((key) => key.startsWith('{3}'));
    expect(count).toBe(expected.length);
    expect((all as string[]).sort()).toEqual(expected.sort());
    expect(few).toHaveLength(5);
  });
});
