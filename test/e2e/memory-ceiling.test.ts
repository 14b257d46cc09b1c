// The memory ceiling on real processes: a full cluster refuses writes before its processes outgrow their limit.
// Tier: all
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { statusBytes } from './lib/process-status.ts';
import { ErrorReply } from './lib/resp.ts';
import { until } from './lib/until.ts';

const LIMIT_BYTES = 400 * MiB;
const VALUE = 'v'.repeat(10_000);
const PIPELINE = 200;

/** Adds the peaks of both processes. A control group counts the pages of Node.js itself once. */
const peakBytes = (node: number, snapshotter: number): number =>
  statusBytes(node, 'VmHWM') + statusBytes(snapshotter, 'VmHWM') - statusBytes(snapshotter, 'RssFile');

/** Writes until a write is refused, and returns that error. */
async function fill(node: TestNode): Promise<string> {
  return node.withClient(async (client) => {
    for (let first = 0; first * VALUE.length < LIMIT_BYTES; first += PIPELINE) {
      const replies = await client.pipeline(
        Array.from({ length: PIPELINE }, (_, i) => ['SET', `k${first + i}`, VALUE]),
      );
      const refusal = replies.find((reply) => reply instanceof ErrorReply);
      if (refusal !== undefined) return refusal.text;
    }
    return 'nothing was refused';
  });
}

async function snapshotterOf(node: TestNode): Promise<number> {
  return Number(await until('a snapshotter', () => /snapshotter started.* pid=(\d+)/.exec(node.output)?.[1]));
}

const lowestOf = async (node: TestNode): Promise<string> => {
  const info = await node.info('memory');
  return `${Number(info.get('memory_ceiling_lowest')) / MiB} ${info.get('memory_ceiling_lowest_member')}`;
};

test('under a limit of 400 MiB, writes get OOM while node and snapshotter are below it', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster({
    ownStores: true,
    directives: ['--election-timeout-ms', '3000'],
    nodeDirectives: (place) =>
      place === 0 ? ['--memory-limit', '400mb'] : ['--memory-limit', '8gb', '--snapshotter', 'no'],
  });
  const [small, other, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  await cluster.lead(small);
  await small.running.says(/memory ceiling of this node ceilingBytes=56623104 limitBytes=419430400/);
  for (const node of [other, third])
    await until(`${node.name} to know the lowest ceiling`, async () => (await lowestOf(node)) === '54 n1');
  expect(await fill(other)).toMatch(/^OOM .* memory ceiling of node n1 \(54 MiB\)/);
  await small.save();
  const snapshotter = await snapshotterOf(small);
  expect(fs.readFileSync(`/proc/${snapshotter}/oom_score_adj`, 'latin1')).toBe('1000\n');
  expect(peakBytes(small.running.pid, snapshotter)).toBeLessThan(LIMIT_BYTES);

  await small.kill9();
  await cluster.leader();
  await third.waitReady();
  expect(await third.ask('GET', 'k0')).toBe(VALUE);
  await expect(third.ask('SET', 'more', VALUE.repeat(40))).rejects.toThrow(/OOM/);
  expect(await third.ask('DEL', 'k0')).toBe(1);
  await until('n1 to be removed', async () => {
    await (await cluster.leader()).withClient((client) => client.send('HOLDFAST', 'REMOVENODE', 'n1'));
    return (await lowestOf(third)) === '7010 n2';
  });
  await until('a write', async () => (await third.ask('SET', 'more', VALUE.repeat(40))) === 'OK');
});

test('a snapshotter verifies a snapshot without a second copy', async (context) => {
  needs(context, 'procfs');
  const node = (await startCluster({ nodes: 1, ownStores: true, directives: ['--snapshot-source', 'replay'] })).node(0);
  const dataBytes = 200 * MiB;
  // The script spares the log and the network the bytes, and leaves no garbage that would count towards the peak.
  const script = `for i = 1, 25 do redis.call('SETRANGE', ARGV[1] .. i, ${MiB - 1}, 'v') end`;
  for (let i = 0; i < 8; i++) await node.ask('EVAL', script, 0, `${i}:`);
  await node.save();
  const peak = statusBytes(await snapshotterOf(node), 'VmHWM');
  expect(peak).toBeLessThan(2 * dataBytes);
});
