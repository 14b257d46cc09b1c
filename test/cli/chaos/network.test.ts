// The network between the nodes of a chaos run: what is cut, lost or delayed, and what comes through once it is whole
// again.
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Prng } from '../../../src/base/prng.ts';
import { Network } from '../../../src/cli/chaos/network.ts';

/** The first message of a peer with this raft id, as far as the network reads it. */
function hello(raftId: number): Buffer {
  const bytes = Buffer.alloc(20);
  bytes.writeUInt32LE(raftId, 14);
  return bytes;
}

/**
 * Two nodes; the second gives back what it is sent. A connection of the first to it, and how many bytes have come back.
 */
async function connected(): Promise<{
  network: Network;
  socket: net.Socket;
  back: () => number;
  echoed: (bytes: number) => Promise<void>;
}> {
  const echo = net.createServer((socket) => socket.on('error', () => undefined).pipe(socket));
  await new Promise<void>((resolve) => echo.listen(0, '127.0.0.1', resolve));
  const network = new Network();
  for (const node of [0, 1, 2]) network.identify(node, node + 1);
  const port = await network.lead(1, (echo.address() as net.AddressInfo).port);
  const socket = net.connect({ host: '127.0.0.1', port });
  onTestFinished(() => {
    socket.destroy();
    network.close();
    echo.close();
  });
  let bytes = 0;
  const lookers = new Set<() => void>();
  socket.on('error', () => undefined);
  socket.on('data', (chunk) => {
    bytes += chunk.length;
    for (const check of lookers) check();
  });
  const echoed = (wanted: number): Promise<void> =>
    new Promise((resolve) => {
      const check = (): void => void (bytes >= wanted && resolve());
      lookers.add(check);
      check();
    });
  socket.write(hello(1));
  await echoed(20);
  return { network, socket, back: () => bytes, echoed };
}

test.each([
  ['there', 0, 1],
  ['back', 1, 0],
] as const)('a road that is cut holds back what is sent, and gives it when it is whole (%s)', async (_, from, to) => {
  const { network, socket, back, echoed } = await connected();
  network.trouble(from, to, { isCut: true });
  socket.write('held');
  // Another connection, from another node, is not concerned: it has been there and back, and so would this one have
  // been.
  const other = net.connect({ host: '127.0.0.1', port: socket.remotePort! });
  onTestFinished(() => void other.destroy());
  other.write(hello(3));
  await new Promise((resolve) => other.once('data', resolve));
  expect(back()).toBe(20);
  network.heal();
  await echoed(24);
});

test('a lossy road ends connections', async () => {
  const { network, socket } = await connected();
  const closed = new Promise((resolve) => socket.once('close', resolve));
  network.trouble(0, 1, { loss: { chance: 1, random: { chance: () => true } as unknown as Prng } });
  socket.write('lost');
  await closed;
});

test('a slow one delays each chunk', async () => {
  const { network, socket, echoed } = await connected();
  network.trouble(0, 1, { delayMs: 50 });
  const startMs = performance.now();
  socket.write('slow');
  await echoed(24);
  expect(performance.now() - startMs).toBeGreaterThan(45);
});
