// Writes that make a snapshot due under restart-replay-seconds 1.
import { expect } from 'vitest';
import type { TestNode } from '../lib/node-process.ts';

/** Script whose few bytes of log take long to apply. */
const SLOW_WRITE = "redis.call('INCR', KEYS[1]) for i = 1, 20000 do redis.call('HSET', KEYS[2], 'f', i) end";
/** Runs that take more than a second on any machine. */
const RUNS_MAX = 1000;

export const figure = async (node: TestNode, name: string): Promise<number> =>
  Number((await node.info('persistence')).get(name));

/** Writes until a replay would take more than a second, or the node has a snapshot after this index. */
export async function writeUntilDue(node: TestNode, index = 0): Promise<void> {
  const isDue = async (): Promise<boolean> =>
    (await figure(node, 'restart_expected_replay_seconds')) > 1.05 || (await figure(node, 'snapshot_index')) > index;
  for (let runs = 0; !(await isDue()); runs++) {
    expect(runs).toBeLessThan(RUNS_MAX);
    expect(await node.ask('EVAL', SLOW_WRITE, 2, 'runs', 'hash')).toBeNull();
  }
}
