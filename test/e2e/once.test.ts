// Runs the wrappers of docs/clients.md and the recipe of docs/fencing.md, as they are printed, while the leader is killed.
// Tier: all
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { compileFunction } from 'node:vm';
import { Redis } from 'ioredis';
import { createClient, ErrorReply } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { fences, page } from '../docs/markdown.ts';
import { sharedCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { findPython } from './lib/redis-py.ts';
import { pause, until } from './lib/until.ts';

/** Increments under way at once, so that the kill is likely to meet one that is applied and not answered. */
const WORKERS = 16;
const STOP_KEY = 'stop';

const cluster = sharedCluster();

function wrapperOf(language: string, call: string): string {
  const code = fences(page('docs/clients.md'), language).find((block) => block.includes(call));
  if (code === undefined) throw new Error(`docs/clients.md has no wrapper with ${call}`);
  return code;
}

/** Increments the key through a wrapper until told to stop. Returns all replies. */
async function incrementInNode(call: string, client: unknown, key: string, stops: () => boolean): Promise<number[]> {
  const body = `${wrapperOf('js', call).replace(/^import .*$|^export /gm, '')}\nreturn once;`;
  const make = compileFunction(body, ['randomUUID', 'sleep', 'ErrorReply']) as (
    ...imports: unknown[]
  ) => (client: unknown, ...command: string[]) => Promise<number>;
  const once = make(randomUUID, pause, ErrorReply);
  const replies: number[] = [];
  const work = async (): Promise<void> => {
    while (!stops()) replies.push(await once(client, 'INCR', key));
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
  return replies;
}

/** Does the same with redis-py, until STOP_KEY is set. */
async function incrementInPython(python: string, port: number, key: string): Promise<number[]> {
  const program = `${wrapperOf('python', 'def once')}
from concurrent.futures import ThreadPoolExecutor
from redis.backoff import NoBackoff
from redis.retry import Retry
r = redis.Redis(host='127.0.0.1', port=${port}, socket_timeout=30, retry=Retry(NoBackoff(), 0))
def work(_):
    replies = []
    while once(r, 'INCRBY', '${STOP_KEY}', 0) == 0:
        replies += [once(r, 'INCR', '${key}') for _ in range(10)]
    return replies
print(sum(ThreadPoolExecutor(${WORKERS}).map(work, range(${WORKERS})), []))`;
  const running = promisify(execFile)(python, ['-c', program], { maxBuffer: Infinity });
  onTestFinished(() => void running.child.kill('SIGKILL'));
  return JSON.parse((await running).stdout) as number[];
}

async function killAndRestart(node: TestNode): Promise<void> {
  await node.kill9();
  node.start();
  await cluster().waitReady();
}

test('counters incremented through the wrappers are exact after the leader is killed', async () => {
  const leader = await cluster().leader();
  const address = { host: '127.0.0.1', port: leader.port };
  const ioredis = new Redis({ ...address, autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0 });
  const nodeRedis = createClient({ socket: { ...address, reconnectStrategy: () => 50 } });
  const losses = { ioredis: 0, nodeRedis: 0 };
  ioredis.on('error', () => losses.ioredis++);
  nodeRedis.on('error', () => losses.nodeRedis++);
  await nodeRedis.connect();
  let stops = false;
  onTestFinished(() => {
    stops = true;
    ioredis.disconnect();
    nodeRedis.destroy();
  });
  const runs = new Map([
    ['ioredis', incrementInNode('redis.call(', ioredis, 'ioredis', () => stops)],
    ['node-redis', incrementInNode('redis.sendCommand(', nodeRedis, 'node-redis', () => stops)],
  ]);
  const python = findPython();
  if (python === undefined) console.warn('redis-py is not installed: its wrapper is not run');
  else runs.set('redis-py', incrementInPython(python, leader.port, 'redis-py'));

  const counts = async (): Promise<number[]> => ((await leader.ask('MGET', ...runs.keys())) as unknown[]).map(Number);
  const allAdvance = async (): Promise<void> => {
    const before = await counts();
    await until('every counter advances', async () => (await counts()).every((n, i) => n > before[i]! + WORKERS));
  };
  const disturb = async (): Promise<void> => {
    await allAdvance();
    await killAndRestart(leader);
    await allAdvance();
    stops = true;
    await leader.ask('SET', STOP_KEY, 1);
  };
  const [replies] = await Promise.all([Promise.all(runs.values()), disturb()]);
  expect(losses.nodeRedis).toBeGreaterThan(0);
  expect(await counts()).toEqual(replies.map(({ length }) => length));
  for (const own of replies) expect(own.sort((a, b) => a - b)).toEqual(own.map((_, i) => i + 1));
});

test('fencing tokens rise over a failover, and a lost reply can be asked for again', async () => {
  const [take, release] = fences(page('docs/fencing.md'), 'redis').map((block) => block.trim().split('\n'));
  /** Returns the reply to the last line. The lock must outlast a failover on a busy machine. */
  const run = (node: TestNode, lines: readonly string[], owner: string): Promise<unknown> =>
    node.withClient(async (client) => {
      const commands = lines.map((line) => line.replace(' me', ` ${owner}`).replace('30000', '600000').split(' '));
      return (await client.pipeline(commands)).at(-1);
    });
  const takeOnce = [...take!.slice(0, -1), `HOLDFAST ONCE ${Date.now()}-ann EXEC`];
  const leader = await cluster().leader();
  expect(await run(leader, takeOnce, 'ann')).toEqual(['OK', 1]);
  await leader.kill9();
  const next = await cluster().leader();
  expect(await run(next, takeOnce, 'ann')).toEqual(['OK', 1]);
  expect(await run(next, take!, 'bob')).toEqual([null, 2]);
  expect(await run(next, release!, 'bob')).toBe(0);
  expect(await run(next, release!, 'ann')).toBe(1);
  expect(await run(next, take!, 'bob')).toEqual(['OK', 3]);
});
