// Pipelines of short writes that make large values: no member passes its memory limit, or maxmemory by much.
import { expect, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { needs } from '../lib/needs.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { statusBytes } from './lib/process-status.ts';
import { ErrorReply, type Reply } from './lib/resp.ts';
import { until } from './lib/until.ts';

const LIMIT_BYTES = 512 * MiB;
const DIRECTIVES = ['--enable-debug-command', 'yes', '--election-timeout-ms', '3000'];

type Command = readonly (string | number)[];

const times = (count: number, command: (i: number) => Command): Command[] =>
  Array.from({ length: count }, (_, i) => command(i));
const pipeline = (node: TestNode, commands: readonly Command[]): Promise<Reply[]> =>
  node.withClient((client) => client.pipeline(commands));

/** Returns how many writes have succeeded, and checks that the others lacked memory. */
function successesOf(replies: readonly Reply[]): number {
  const errors = replies.filter((reply) => reply instanceof ErrorReply);
  for (const { text } of errors) expect(text).toMatch(/^OOM command not allowed when used memory > /);
  return replies.length - errors.length;
}

async function expectWithinLimit(cluster: Cluster): Promise<void> {
  await cluster.sameDigest();
  for (const node of cluster.nodes) expect(statusBytes(node.running.pid, 'VmHWM'), node.name).toBeLessThan(LIMIT_BYTES);
}

test.for([
  ['COPY of 30 MiB through a follower', 1, (i: number): Command => ['COPY', 'template', `key:${i}`]],
  ['SETBIT that make 32 MiB, through all nodes', 3, (i: number): Command => ['SETBIT', `key:${i}`, 2 ** 28 - 1, 1]],
] as const)('24 %s stop at the ceiling, also at replay', async ([_what, senders, command], context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({ directives: [...DIRECTIVES, '--memory-limit', String(LIMIT_BYTES)] });
  const leader = await cluster.leader();
  await leader.ask('SETRANGE', 'template', 30 * MiB - 1, 'x');
  const nodes = [...(await cluster.followers()), leader].slice(0, senders);
  const each = 24 / senders;
  const replies = await Promise.all(
    nodes.map((node, n) =>
      pipeline(
        node,
        times(each, (i) => command(n * each + i)),
      ),
    ),
  );
  await expectWithinLimit(cluster);
  const made = successesOf(replies.flat());
  const memory = await leader.info('memory');
  const roomBytes = Number(memory.get('memory_ceiling')) - Number(memory.get('used_memory'));
  expect(roomBytes).toBeGreaterThanOrEqual(0);
  expect(roomBytes).toBeLessThan(64 * MiB);
  expect(await leader.ask('DBSIZE')).toBe(1 + made);

  const restarted = nodes[0]!;
  await restarted.kill9();
  restarted.start();
  await restarted.waitReady();
  await expectWithinLimit(cluster);
});

test('a transaction that makes 24 copies of its own large value is undone', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({ directives: [...DIRECTIVES, '--memory-limit', String(LIMIT_BYTES)] });
  const [follower] = await cluster.followers();
  const writes = [['SETRANGE', 't', 20 * MiB, 'x'], ...times(24, (i) => ['BITOP', 'NOT', `t${i}`, 't'])];
  const replies = await pipeline(follower!, [['MULTI'], ...writes, ['EXEC']]);
  await expectWithinLimit(cluster);
  expect((replies.at(-1) as ErrorReply).text).toContain('OOM command not allowed');
  expect(await follower!.ask('DBSIZE')).toBe(0);
});

test('the working memory of one write in a script is freed before the next', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({ nodes: 1, directives: ['--memory-limit', String(LIMIT_BYTES)] });
  const node = await cluster.leader();
  await node.ask('SETRANGE', 'source', 17 * MiB, 'x');
  const beforeBytes = statusBytes(node.running.pid, 'VmHWM');
  const script = `for i = 1, 10 do redis.call('BITOP', 'NOT', KEYS[2], KEYS[1]) end`;
  await node.ask('EVAL', script, 2, 'source', 'result');
  // The last result, the next one and its copy, with room for the heap. Without the collections it is over 100 MiB.
  expect(statusBytes(node.running.pid, 'VmHWM') - beforeBytes).toBeLessThan(5 * 17 * MiB);
});

test('a script that keeps all of its budget stays within the limit of a node that has been busy', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({ nodes: 1, directives: ['--memory-limit', String(LIMIT_BYTES)] });
  const node = await cluster.leader();
  const set = (i: number): Command => ['SET', `key:${i}`, 'x'.repeat(4000)];
  await pipeline(node, times(30_000, set));
  await until('the budget to follow the data', async () => {
    const memory = await node.info('memory');
    return Number(memory.get('script_bytes_ceiling')) + Number(memory.get('used_memory')) < LIMIT_BYTES - 224 * MiB;
  });
  const script = `redis.call('SET', 'a', 1) local kept = {} for i = 1, 1e9 do kept[i] = { i, i + 1 } end`;
  const [reply] = await pipeline(node, [['EVAL', script, 0]]);
  expect((reply as ErrorReply).text).toContain('budget of memory');
  expect(statusBytes(node.running.pid, 'VmHWM')).toBeLessThan(LIMIT_BYTES);
});

test('40 SETBIT that make 5 MiB each stop at the first that passes maxmemory, as in Redis', async () => {
  const cluster = await startCluster({ directives: [...DIRECTIVES, '--maxmemory', '20mb'] });
  const [follower] = await cluster.followers();
  const bits = times(40, (i) => ['SETBIT', `key:${i}`, 8 * 5 * MiB - 1, 1]);
  const usedBytes = async (): Promise<number> => Number((await follower!.info('memory')).get('used_memory'));
  const made = successesOf(await pipeline(follower!, bits));
  expect(await usedBytes()).toBeGreaterThan(20 * MiB);
  expect(made).toBeLessThanOrEqual(4);

  await follower!.ask('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
  expect(successesOf(await pipeline(follower!, bits))).toBe(40);
  await until('the evictions', async () => (await usedBytes()) <= 20 * MiB);
  await cluster.sameDigest();
});
