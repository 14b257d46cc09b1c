// Commands over a value that is far larger than the JavaScript heap could copy: the node answers all of them, and
// starts again from a log that holds them.
// Tier: all
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import type { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const MEMBERS = 500_000;
const FIELDS = 100_000;
const PER_COMMAND = 2000;
/** A node at rest needs half of it; as objects the members would need the double. */
const HEAP_MIB = 48;

type Command = readonly (string | number)[];

async function fill(
  client: RespClient,
  name: string,
  key: string,
  count: number,
  element: (i: number) => Command,
): Promise<void> {
  const commands: (string | number)[][] = [];
  for (let from = 0; from < count; from += PER_COMMAND) {
    const args: (string | number)[] = [name, key];
    for (let i = from; i < from + PER_COMMAND; i++) args.push(...element(i));
    commands.push(args);
  }
  await client.pipeline(commands);
}

async function start(node: TestNode): Promise<RespClient> {
  node.start();
  await node.waitReady();
  return node.connect();
}

test('no command over a large value ends a node with a small heap, nor does its log', async () => {
  const cluster = await startCluster({ nodes: 1, cold: true });
  const node = cluster.node(0);
  node.runtime = [`--max-old-space-size=${HEAP_MIB}`];
  await node.init();
  let client = await start(node);
  await fill(client, 'ZADD', 'z', MEMBERS, (i) => [i, `member:${i}`]);
  await fill(client, 'HSET', 'h', FIELDS, (i) => [`field:${i}`, i]);

  const writes: readonly (readonly [Command, number])[] = [
    [['ZUNIONSTORE', 'union', 2, 'z', 'none', 'WEIGHTS', 2, 1], MEMBERS],
    [['ZRANGESTORE', 'z', 'z', 0, MEMBERS - 11], MEMBERS - 10],
    [['ZINTERSTORE', 'inter', 2, 'z', 'union'], MEMBERS - 10],
    [['ZDIFFSTORE', 'union', 2, 'union', 'inter'], 10],
  ];
  for (const [command, reply] of writes) expect(await client.ask(...command), command.join(' ')).toBe(reply);

  const reads: readonly (readonly [Command, number])[] = [
    [['ZUNION', 2, 'z', 'union'], MEMBERS],
    [['ZRANDMEMBER', 'z', MEMBERS], MEMBERS - 10],
    [['ZRANDMEMBER', 'z', MEMBERS / 4], MEMBERS / 4],
    [['HRANDFIELD', 'h', FIELDS / 4], FIELDS / 4],
  ];
  for (const [command, length] of reads) expect(await client.ask(...command), command.join(' ')).toHaveLength(length);
  const [cursor, found] = (await client.ask('ZSCAN', 'z', 0, 'COUNT', 1_000_000_000)) as [string, string[]];
  expect(cursor).toBe('0');
  expect(found).toHaveLength(2 * (MEMBERS - 10));
  client.close();

  await node.kill9();
  client = await start(node);
  expect(await client.ask('ZCARD', 'inter')).toBe(MEMBERS - 10);
  expect(await client.ask('ZCARD', 'union')).toBe(10);
  client.close();
});

const STRING_MIB = 128;

test('a long string takes twice its length on its way in, and leaves nothing behind when it goes', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(0);
  const client = await node.connect();
  const beforeMiB = node.rssKb() / 1024;
  expect(await client.ask('SET', 'long', 'x'.repeat(STRING_MIB * 1024 * 1024))).toBe('OK');
  const status = fs.readFileSync(`/proc/${node.running.pid}/status`, 'utf8');
  const peakMiB = Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1]) / 1024;
  expect(peakMiB - beforeMiB).toBeLessThan(2.5 * STRING_MIB);
  expect(await client.ask('DEL', 'long')).toBe(1);
  await until('the memory to be given back', () => node.rssKb() / 1024 - beforeMiB < STRING_MIB / 2);
  client.close();
});
