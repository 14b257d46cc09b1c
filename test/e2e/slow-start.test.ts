// A node that has much to apply at its start: clients, elections and operators go to the members that can serve.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { startCluster } from './lib/cluster.ts';
import { HoldfastProcess } from './lib/node-process.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

/** V8 with its interpreter alone takes some twenty times as long for loops. */
const SLOWLY = ['--no-opt', '--no-maglev', '--no-sparkplug'];
const LOOP = 'local n = 0 for i = 1, 500000 do n = n + i % 7 end return redis.call("INCR", KEYS[1])';
const LOOPS = 30;

test('while a node applies its log its port is closed, and another leads', async () => {
  const httpPort = (port: number): string => String(port + HTTP_PORT_OFFSET);
  const cluster = await startCluster({ nodeDirectives: (_, port) => ['--http-port', httpPort(port)] });
  const leader = await cluster.leader();
  const [slow, other] = await cluster.followers();
  if (slow === undefined || other === undefined) throw new Error('there are two followers');
  for (let i = 0; i < LOOPS; i++) await leader.ask('EVAL', LOOP, 1, 'runs');
  await cluster.agree();
  await slow.kill9();
  slow.runtime = SLOWLY;
  slow.start();
  const health = await until(
    '/health to answer',
    async () => (await fetch(`http://127.0.0.1:${httpPort(slow.port)}/health`)).status,
  );
  expect(health).toBe(200);
  await leader.kill9();
  // A majority is there as soon as the slow node votes.
  await until('a write to be taken', () => other.ask('SET', 'k', 'v'));
  expect((await other.info()).get('raft_state')).toBe('leader');
  expect(slow.output).not.toMatch(/accepting clients.*accepting clients/s);
  // A balancer connects as soon as /ready says so.
  await until(
    'the slow node to be ready',
    async () => (await fetch(`http://127.0.0.1:${httpPort(slow.port)}/ready`)).ok,
  );
  const client = await RespClient.connect(slow.port);
  expect(await client.ask('GET', 'runs')).toBe(String(LOOPS));
  client.close();

  // An upgrade goes on to the next member only once such a node serves.
  leader.start();
  await cluster.waitReady();
  const asked = path.join(cluster.dir, 'asked');
  fs.writeFileSync(asked, '');
  const run = new HoldfastProcess([
    'upgrade',
    '--to',
    `127.0.0.1:${other.port}`,
    '--restart',
    `echo $NAME >> ${asked}`,
  ]);
  onTestFinished(() => run.kill('SIGKILL'));
  const names = (): string[] => fs.readFileSync(asked, 'utf8').split('\n').slice(0, -1);
  const first = await until(
    () => `a restart; so far:\n${run.output}`,
    () => cluster.nodes.find(({ name }) => name === names()[0]),
  );
  await first.stop();
  first.runtime = SLOWLY;
  const from = first.output.length;
  first.start();
  await until('the next restart', () => names().length === 2);
  expect(first.output.slice(from)).toMatch(/accepting clients/);
});
