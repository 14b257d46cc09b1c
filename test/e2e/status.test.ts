// holdfast status on real nodes, while one member is paused or down.
import { expect, test } from 'vitest';
import type { Alert } from '../../src/base/alert.ts';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const status = (node: TestNode, ...more: string[]): ReturnType<typeof runHoldfast> =>
  runHoldfast(['status', '--to', `127.0.0.1:${node.port}`, ...more]);

async function alertsAt(node: TestNode): Promise<readonly Alert[]> {
  const { exit, output } = await status(node, '--json');
  return exit.code === 1 ? (JSON.parse(output) as { alerts: Alert[] }).alerts : [];
}

test('each member names the one that does not answer, and the exit status says whether there is an alert', async () => {
  const cluster = await startCluster();
  const [first, second, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  let output = '';
  await until('a status without alerts', async () => {
    const result = await status(second);
    output = result.output;
    return result.exit.code === 0 && /n1 .* ms +none\n.*n2 .* ms +none\n.*n3 .* ms +none\n/.test(output);
  });
  expect(output).toMatch(/as n2 sees it:[^]*\nNo alerts\.\n$/);

  const isNamed = async (node: TestNode, names: RegExp): Promise<boolean> =>
    (await alertsAt(node)).some(({ name, member }) => member === third.name && names.test(name));
  third.running.kill('SIGSTOP');
  await until('an alert about the paused member', () => isNamed(first, /^member-(silent|down)$/));
  await third.kill9();
  for (const node of [first, second])
    await until('an alert about the killed one', () => isNamed(node, /^member-down$/));
  expect((await status(third)).exit.code).toBe(2);
  expect((await status(first, '--jsno')).output).toContain('did you mean --json?');
});
