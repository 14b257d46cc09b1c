// The harness can see: three redis-servers, whose failover by hand loses acknowledged writes.
// Tier: all
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

const cli = (port: number, ...args: string[]): string =>
  spawnSync('redis-cli', ['-p', String(port), ...args], { encoding: 'utf8' }).stdout.trim();

test('redis-servers with a failover by hand lose acknowledged writes, and holdfast chaos --target says so', async (context) => {
  if (spawnSync('redis-server', ['--version']).status !== 0 || spawnSync('redis-cli', ['--version']).status !== 0)
    return context.skip('redis-server and redis-cli are not installed');
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const ports = [await freePort(), await freePort(), await freePort()];
  for (const port of ports) {
    const server = spawn(
      'redis-server',
      ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--dir', dir, '--repl-diskless-sync-delay', '0'],
      { stdio: 'ignore' },
    );
    onTestFinished(() => void server.kill('SIGKILL'));
    await until(`redis-server on port ${port}`, () => cli(port, 'PING') === 'PONG');
  }
  for (const port of ports.slice(1)) cli(port, 'REPLICAOF', '127.0.0.1', String(ports[0]));
  await until('two replicas', () => /connected_slaves:2/.test(cli(ports[0]!, 'INFO', 'replication')));
  const { exit, output } = await runHoldfast(
    [
      'chaos',
      '--target',
      ports.map((port) => `127.0.0.1:${port}`).join(','),
      '--duration',
      '15s',
      '--dir',
      dir,
      '--stop',
      'redis-cli -p $OTHER_PORT replicaof no one',
      '--start',
      'redis-cli -p $PORT replicaof 127.0.0.1 $OTHER_PORT',
    ],
    90_000,
  );
  expect(exit.code, output).toBe(1);
  expect(output).toMatch(
    /VIOLATED (register|counter|append|set|hash|leaderboard): the history of .* is not linearizable/,
  );
  const history = fs.readFileSync(/^.*history\.jsonl$/m.exec(output)![0], 'utf8');
  expect(output).toContain(` faults, ${history.match(/^\{"violated":/gm)!.length} violations\n`);
});
