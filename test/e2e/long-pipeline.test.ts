// One client sends a long pipeline at once. What the others wait for is compared with the time that all of it takes:
// that holds on a slow machine too.
// Tier: all
import net from 'node:net';
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { encodeCommand, type Reply } from './lib/resp.ts';

const OK = '+OK\r\n';

/** Sends everything in one go, as redis-cli --pipe does, and returns when all of it is answered with OK. */
async function pipe(node: TestNode, commands: Buffer, count: number): Promise<void> {
  const socket = net.connect(node.port, '127.0.0.1');
  let received = 0;
  await new Promise<void>((resolve, reject) => {
    socket.on('error', reject).on('close', () => reject(new Error(`closed after ${received} bytes`)));
    socket.on('data', (chunk) => {
      received += chunk.length;
      const error = chunk.indexOf('-');
      if (error >= 0) reject(new Error(chunk.toString('latin1', error, error + 200)));
      if (received === count * OK.length) resolve();
    });
    socket.write(commands);
  });
  socket.destroy();
}

/** Reads on a connection of its own, one after the other, until told to stop. */
async function others(node: TestNode, isOver: () => boolean): Promise<{ waits: number[]; wrong: Set<Reply> }> {
  const client = await node.connect();
  const waits: number[] = [];
  const wrong = new Set<Reply>();
  while (!isOver()) {
    const startMs = performance.now();
    const reply = await client.send('GET', 'other');
    waits.push(performance.now() - startMs);
    if (reply !== 'here') wrong.add(reply);
  }
  client.close();
  return { waits, wrong };
}

test.each([
  { nodes: 1, to: 'the only node', writes: 150_000 },
  { nodes: 3, to: 'a follower', writes: 60_000 },
])(
  'a long pipeline to $to of $nodes holds nobody up for long, and nobody is told that there is no leader',
  async ({ nodes, writes }) => {
    const cluster = await startCluster({ nodes });
    const leader = await cluster.leader();
    const node = (await cluster.followers())[0] ?? leader;
    expect(await leader.ask('SET', 'other', 'here')).toBe('OK');
    const commands = Buffer.from(
      Array.from({ length: writes }, (_, i) => encodeCommand(['SET', `key:${i % 50_000}`, 'v'.repeat(64)])).join(''),
    );
    let isOver = false;
    const reading = [others(node, () => isOver), others(node, () => isOver)];
    const startMs = performance.now();
    await pipe(node, commands, writes);
    const tookMs = performance.now() - startMs;
    isOver = true;
    const results = await Promise.all(reading);
    expect(results.flatMap(({ wrong }) => [...wrong])).toEqual([]);
    const waits = results.flatMap((result) => result.waits).sort((a, b) => a - b);
    // Some 2 %, where it was 30 % while all that had come ran ahead of apply.
    expect(waits[Math.floor(waits.length * 0.99)]).toBeLessThan(0.1 * tookMs);
  },
);
