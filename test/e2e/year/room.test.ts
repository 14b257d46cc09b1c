// Memory that a real process holds after its data have changed: holes stay within the limit, and vectors go back.
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { needs } from '../../lib/needs.ts';
import { startCluster } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';
import { ErrorReply } from '../lib/resp.ts';
import { until } from '../lib/until.ts';

const DIRECTIVES = ['--snapshotter', 'no', '--election-timeout-ms', '3000'];
const BATCH = 50;
const SET = `local v = string.rep('v', ARGV[3]) for i = ARGV[2], ARGV[2] + ${BATCH - 1} do redis.call('SET', ARGV[1] .. i, v) end`;

const memoryOf = async (node: TestNode, name: string): Promise<number> => Number((await node.info('memory')).get(name));

function anonymousBytes({ running }: TestNode): number {
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(fs.readFileSync(`/proc/${running.pid}/status`, 'latin1'))![1]) * KiB;
}

/** Writes values of this size until they are refused. Returns how many there are. */
function fill(node: TestNode, prefix: string, bytes: number): Promise<number> {
  return node.withClient(async (client) => {
    for (let count = 0; ; count += BATCH) {
      const reply = await client.send('EVAL', SET, 0, prefix, count, bytes);
      if (!(reply instanceof ErrorReply)) continue;
      expect(reply.text).toContain('OOM');
      return count;
    }
  });
}

test('a full node whose values change their size fills up again within its limit', async () => {
  const node = (await startCluster({ nodes: 1, directives: [...DIRECTIVES, '--memory-limit', '350mb'] })).node(0);
  const ceilingBytes = await memoryOf(node, 'memory_ceiling');
  const count = await fill(node, 'a', 7 * KiB);
  await node.ask('EVAL', `for i = 0, ${count}, 2 do redis.call('DEL', 'a' .. i) end`, 0);
  let round = 0;
  await until('data up to the usual ceiling', async () => {
    await fill(node, `b${round++}:`, 11 * KiB);
    return (await memoryOf(node, 'used_memory')) >= ceilingBytes;
  });
  await until(
    'holes within the margin',
    async () => (await memoryOf(node, 'allocator_resident')) < 1.12 * ceilingBytes,
  );
});

test('a dropped index gives the memory of its vectors back while another index stays', async (context) => {
  needs(context, 'procfs');
  const node = (await startCluster({ nodes: 1, directives: DIRECTIVES })).node(0);
  const vector = ['VECTOR', 'FLAT', 6, 'TYPE', 'INT8', 'DIM', 8192, 'DISTANCE_METRIC', 'L2'];
  const fields = Array.from({ length: 12 }, (_, i) => ['v', 'AS', `v${i}`, ...vector]).flat();
  await node.ask('FT.CREATE', 'stays', 'PREFIX', 1, 'd:1', 'SCHEMA', 'v', ...vector);
  await node.ask('FT.CREATE', 'goes', 'PREFIX', 1, 'd:', 'SCHEMA', ...fields);
  await node.ask('EVAL', "for i = 1, 1000 do redis.call('HSET', 'd:' .. i, 'v', ARGV[1]) end", 0, 'a'.repeat(8192));
  await until('the vectors', async () => Number((await node.info('search')).get('search_used_memory')) > 100 * MiB);
  const beforeBytes = anonymousBytes(node);
  await node.ask('FT.DROPINDEX', 'goes');
  await until('the memory to go back', () => anonymousBytes(node) < beforeBytes - 70 * MiB);
  expect(await node.ask('FT.SEARCH', 'stays', '*', 'LIMIT', 0, 0)).toEqual([112]);
});
