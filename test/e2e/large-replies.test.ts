// Clients that ask for more than a node has memory for: it answers them all, or refuses, and stays within its limit.
// Tier: all
import net from 'node:net';
import { describe, expect, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { needs } from '../lib/needs.ts';
import { type Cluster, startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { statusBytes } from './lib/process-status.ts';
import { encodeCommand, ErrorReply } from './lib/resp.ts';

type Command = readonly (string | number)[];

const LIMIT_BYTES = 512 * MiB;
const BULK_BYTES = `$${MiB}\r\n`.length + MiB + 2;
const OK_BYTES = '+OK\r\n'.length;
const GET = ['GET', 'big'];
const SET = ['SET', 'a', 1];

const repeated = <Item>(count: number, ...items: Item[]): Item[] => Array.from({ length: count }, () => items).flat();

async function start(): Promise<{ cluster: Cluster; leader: TestNode; follower: TestNode }> {
  const cluster = await startCluster({ directives: ['--memory-limit', '512mb', '--election-timeout-ms', '3000'] });
  const leader = await cluster.leader();
  await leader.ask('SET', 'big', 'v'.repeat(MiB));
  const follower = (await cluster.followers())[0]!;
  // Cold code takes a pipeline in small pieces, each of which fits into memory.
  await replyBytes(follower, [...repeated(5000, SET, ['GET', 'a']), ...repeated(20_000, ['GET', 'a'])]);
  return { cluster, leader, follower };
}

/** Sends the commands and QUIT, and reads at full speed. Returns the length of the commands' replies. */
function replyBytes(node: TestNode, commands: readonly Command[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const socket = net.connect({ host: '127.0.0.1', port: node.port });
    socket.on('error', reject).on('end', () => resolve(socket.bytesRead - OK_BYTES));
    socket.resume().write([...commands, ['QUIT']].map(encodeCommand).join(''));
  });
}

function expectWithinLimit({ alive }: Cluster): void {
  for (const { name, running } of alive) expect(statusBytes(running.pid, 'VmHWM'), name).toBeLessThan(LIMIT_BYTES);
}

describe('a gigabyte of replies is answered within the limit', () => {
  test.for<[string, 'leader' | 'follower', Command[], number]>([
    ['reads through a follower', 'follower', repeated(1000, GET), 0],
    ['reads behind a write', 'leader', [SET, ...repeated(1000, GET)], 1],
    ['reads between writes', 'follower', repeated(1000, SET, GET), 1000],
    ['writes', 'leader', repeated(1000, ['GETEX', 'big', 'EX', 1000]), 0],
  ])('%s', async ([, role, commands, oks], context) => {
    needs(context, 'procfs');
    const nodes = await start();
    expect(await replyBytes(nodes[role], commands)).toBe(1000 * BULK_BYTES + oks * OK_BYTES);
    expectWithinLimit(nodes.cluster);
  });

  test.for<[string, number, Command[]]>([
    ['reads between writes', 100, repeated(10, SET, GET)],
    ['one read behind a write', 1000, [SET, GET]],
  ])('%s, on each of %d connections', async ([, connections, commands], context) => {
    needs(context, 'procfs');
    const { cluster, follower } = await start();
    const lengths = await Promise.all(Array.from({ length: connections }, () => replyBytes(follower, commands)));
    expect(new Set(lengths)).toEqual(new Set([(commands.length / 2) * (BULK_BYTES + OK_BYTES)]));
    expectWithinLimit(cluster);
  });
});

test('memory that unread replies have taken goes to the data, within the limit', async (context) => {
  needs(context, 'procfs');
  const { cluster, leader } = await start();
  const sockets = Array.from({ length: 8 }, () => net.connect({ host: '127.0.0.1', port: leader.port }));
  // Only a client that still sends gets more than its allowance. The node may close these clients.
  for (const socket of sockets)
    socket.on('error', () => undefined).write(repeated(20_000, GET).map(encodeCommand).join(''));
  const usedBytes = async (): Promise<number> =>
    Number(/^clients_budget_used:(\d+)/m.exec(String(await leader.ask('INFO', 'clients')))?.[1]);
  await expect.poll(usedBytes, { timeout: 20_000 }).toBeGreaterThan(150 * MiB);
  for (let i = 0; i < 220; i++) await leader.ask('COPY', 'big', `copy:${i}`);
  for (const socket of sockets) socket.destroy();
  expectWithinLimit(cluster);
});

test('a reply of three gigabytes is refused within the limit, however often it is asked for', async (context) => {
  needs(context, 'procfs');
  const { cluster, leader } = await start();
  const mget = ['MGET', ...repeated(3000, 'big')];
  const replies = await leader.withClient((client) => client.pipeline([...repeated(5, mget), ['PING']]));
  const refusal = new ErrorReply(expect.stringMatching(/^ERR a reply is longer than \d+ bytes/) as string);
  expect(replies).toEqual([...repeated(5, refusal), 'PONG']);
  expectWithinLimit(cluster);
});

test('waits for a million keys are refused within the limit, in one command or in ten', async (context) => {
  needs(context, 'procfs');
  const { cluster, follower } = await start();
  const blpop = (first: number, count: number): Promise<unknown> =>
    follower.withClient(async (client) => {
      const keys = Array.from({ length: count }, (_, i) => `k${first + i}`);
      return (await client.pipeline([['BLPOP', ...keys, 5]]))[0];
    });
  const one = await blpop(0, 1_000_000);
  const ten = await Promise.all(Array.from({ length: 10 }, (_, i) => blpop(i * 100_000, 100_000)));
  expectWithinLimit(cluster);
  expect(one).toEqual(new ErrorReply(expect.stringMatching(/^ERR a blocking command may wait for \d+ keys/) as string));
  expect(ten).toContainEqual(null);
  expect(ten).toContainEqual(new ErrorReply(expect.stringMatching(/^ERR blocking commands wait for more/) as string));
});
