// Snapshots that restart-replay-seconds makes due, in real processes.
import fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';
import { until } from '../lib/until.ts';

/** Script whose few bytes of log take long to apply. */
const SLOW_WRITE = "redis.call('INCR', KEYS[1]) for i = 1, 20000 do redis.call('HSET', KEYS[2], 'f', i) end";
/** Runs that take more than a second on any machine. */
const RUNS_MAX = 1000;

const figure = async (node: TestNode, name: string): Promise<number> =>
  Number((await node.info('persistence')).get(name));

/** Writes until a replay would take more than a second, or the node has a snapshot. */
async function writeUntilDue(node: TestNode): Promise<void> {
  const isDue = async (): Promise<boolean> =>
    (await figure(node, 'restart_expected_replay_seconds')) > 1.05 || (await figure(node, 'snapshot_index')) > 0;
  for (let runs = 0; !(await isDue()); runs++) {
    expect(runs).toBeLessThan(RUNS_MAX);
    expect(await node.ask('EVAL', SLOW_WRITE, 2, 'runs', 'hash')).toBeNull();
  }
}

test.each(['node', 'replay'])(
  'a log that is short but slow to apply gets a snapshot with snapshot-source %s, also if it dates from before a restart',
  async (source) => {
    const store = tempDir();
    onTestFinished(() => removeWhole(store));
    const cluster = await startCluster({
      nodes: 1,
      directives: ['--object-store', store, '--snapshot-source', source],
    });
    const node = cluster.node(0);
    await writeUntilDue(node);
    expect(await figure(node, 'snapshot_index')).toBe(0);
    await node.kill9();

    node.start('--restart-replay-seconds', '1');
    await node.waitReady();
    await until(
      'the replay',
      async () =>
        (await figure(node, 'restart_expected_replay_seconds')) > 0.1 || (await figure(node, 'snapshot_index')) > 0,
    );
    await writeUntilDue(node);
    await until('a snapshot', async () => (await figure(node, 'snapshot_index')) > 0);
    expect(await figure(node, 'restart_expected_replay_seconds')).toBeLessThan(1);
    const files = fs.readdirSync(store, { recursive: true, encoding: 'utf8' });
    expect(files.filter((file) => file.endsWith('/interim'))).toHaveLength(1);
  },
);
