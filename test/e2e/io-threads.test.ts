// What clumsy clients do to a node whose sockets belong to I/O threads.
// Tier: all
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { Cluster } from './lib/cluster.ts';
import { encodeCommand } from './lib/resp.ts';
import { until } from './lib/until.ts';

const MiB = 1024 * 1024;
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.make({ nodes: 1, directives: ['--io-threads', '2'] });
  await cluster.initAndStart();
});

afterAll(async () => {
  await cluster?.dispose();
});

function openSockets(): number {
  const folder = `/proc/${cluster.node(0).running.pid}/fd`;
  return fs.readdirSync(folder).filter((name) => {
    try {
      return fs.readlinkSync(`${folder}/${name}`).startsWith('socket:');
    } catch {
      return false; // Closed since the folder was read.
    }
  }).length;
}

async function raw(): Promise<net.Socket> {
  const socket = net.connect(cluster.node(0).port, '127.0.0.1');
  socket.on('error', () => undefined);
  await new Promise((resolve) => socket.once('connect', resolve));
  return socket;
}

test('300 connections that are reset in the middle of requests leave nothing behind', async (context) => {
  needs(context, 'procfs');
  const client = await cluster.node(0).connect();
  onTestFinished(() => client.close());
  const before = openSockets();
  const request = encodeCommand(['SET', 'half', 'v'.repeat(100_000)]);
  await Promise.all(
    Array.from({ length: 300 }, async (_, i) => {
      const socket = await raw();
      await new Promise<void>((resolve) =>
        socket.write(encodeCommand(['INCR', 'whole']).repeat(10) + request.slice(0, 1 + i * 300), () => resolve()),
      );
      socket.resetAndDestroy();
    }),
  );
  // The snapshotter may have connected meanwhile.
  await until('their sockets to be closed', () => openSockets() < before + 10);
  await until('no client but this one', async () =>
    /^connected_clients:1\r$/m.test((await client.ask('INFO', 'clients')) as string),
  );
  expect(await client.ask('EXISTS', 'half')).toBe(0);
  expect(await client.ask('CLIENT', 'LIST')).toMatch(/^id=\d+ [^\n]*\n$/);
});

test('INFO counts clients and their traffic at the thread that has them', async () => {
  const client = await cluster.node(0).connect();
  onTestFinished(() => client.close());
  await client.ask('PING');
  const threads = await client.ask('INFO', 'threads');
  expect(threads).toContain('io_thread_0:clients=0,reads=0,writes=0');
  expect(threads).toMatch(/^io_thread_[1-9]:clients=[1-9]\d*,reads=[1-9]\d*,writes=[1-9]/m);
});

test('a client that asks for 200 MB and reads nothing costs its buffers, until it is cut off', async () => {
  const node = cluster.node(0);
  const client = await node.connect();
  const greedy = await raw();
  onTestFinished(async () => {
    greedy.destroy();
    await client.ask('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 0 0 0');
    client.close();
  });
  await client.ask('SET', 'large', 'x'.repeat(2 * MiB));
  greedy.pause();
  // Only a client that still sends gets so much.
  greedy.write(encodeCommand(['GET', 'large']).repeat(100) + encodeCommand(['PING']).repeat(50_000));
  const held = async (): Promise<number> =>
    Math.max(
      ...[...((await client.ask('CLIENT', 'LIST')) as string).matchAll(/ omem=(\d+)/g)].map(([, bytes]) =>
        Number(bytes),
      ),
    );
  await until('all of it to be held for it', async () => (await held()) > 190 * MiB);
  expect(await client.ask('GET', 'none')).toBe(null);
  await client.ask('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 10mb 0 0');
  greedy.write(encodeCommand(['GET', 'large']));
  await until('it to be cut off', async () =>
    /^connected_clients:1\r$/m.test((await client.ask('INFO', 'clients')) as string),
  );
});

test('a value of 100 MB arrives whole, and leaves whole', async () => {
  const client = await cluster.node(0).connect();
  const value = randomBytes(50 * MiB).toString('hex');
  expect(await client.ask('SET', 'huge', value)).toBe('OK');
  expect((await client.ask('GET', 'huge')) === value).toBe(true);
  client.close();
});
