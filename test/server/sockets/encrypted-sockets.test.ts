// Connections of the client port that have switched to TLS by a key.
import { once } from 'node:events';
import net from 'node:net';
import { duplexPair } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { Worker } from 'node:worker_threads';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { ClientSocket } from '../../../src/base/interfaces/client-listener.ts';
import { MiB } from '../../../src/base/limits.ts';
import { connectByKey } from '../../../src/platform/tls-by-key.ts';
import { createClientListener, type ListenerWays } from '../../../src/server/sockets/client-listener.ts';
import type { IoThreadData } from '../../../src/server/sockets/io-frames.ts';
import { importInWorker } from '../../lib/native-sources.ts';

const KEY = new Uint8Array(32);
const IO_THREAD = `${importInWorker('src/server/sockets/io-thread.ts')}.then(({ IoThread }) => new IoThread(require('node:worker_threads').workerData))`;
const ioThreads = { count: 1, start: (data: IoThreadData) => new Worker(IO_THREAD, { eval: true, workerData: data }) };

describe.each<[string, ListenerWays]>([
  ['on the engine thread', {}],
  ['on an I/O thread', { ioThreads }],
])('%s', (_, ways) => {
  /** Returns both ends of a connection whose server awaits the handshake, and what the server has seen since. */
  async function agreed(): Promise<{ client: net.Socket; server: ClientSocket; seen: typeof seen }> {
    const seen = { bytes: 0, drains: 0, isClosed: false };
    const accepted = Promise.withResolvers<ClientSocket>();
    const listener = createClientListener(
      { bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 0 },
      {
        connected: accepted.resolve,
        data: (socket, { length }) => void (socket.isClear ? socket.encrypt?.(KEY, length) : (seen.bytes += length)),
        ended: (socket) => socket.end(),
        drained: () => void seen.drains++,
        closed: () => void (seen.isClosed = true),
        trouble: (text) => expect.unreachable(text),
      },
      ways,
    );
    onTestFinished(() => listener.close());
    await listener.listen();
    const client = net.connect({ port: listener.port!, host: '127.0.0.1', allowHalfOpen: true });
    onTestFinished(() => void client.destroy());
    client.write('!');
    await once(client, 'data');
    return { client, server: await accepted.promise, seen };
  }

  const secure = (client: net.Socket): Promise<TLSSocket> => connectByKey(client.pause(), KEY, 60_000);

  test('a damaged record ends the connection, although the client keeps it open', async () => {
    const { client, seen } = await agreed();
    // The relay keeps the server's alert from the client, which would close.
    const [near, relay] = duplexPair();
    client.pipe(relay).pipe(client);
    const secured = await secure(near as net.Socket);
    secured.write('a');
    await expect.poll(() => seen.bytes).toBe(1);
    client.unpipe(relay);
    client.write(Buffer.concat([Buffer.from([23, 3, 3, 0, 32]), Buffer.alloc(32)]));
    await expect.poll(() => seen.isClosed).toBe(true);
  });

  test.each(['end', 'destroy'] as const)('%s closes a connection in its handshake', async (how) => {
    const { server, seen } = await agreed();
    server.writeShort(Buffer.from('-ERR full\r\n'), 11);
    server[how]();
    await expect.poll(() => seen.isClosed).toBe(true);
  });

  test('replies for a client that does not read are counted, and drain when it does', async () => {
    const { client, server, seen } = await agreed();
    const secured = await secure(client);
    secured.write('a');
    await expect.poll(() => seen.bytes).toBe(1);
    server.write([Buffer.alloc(32 * MiB)], () => undefined);
    expect(server.bufferedBytes).toBeGreaterThan(0);
    let bytes = 0;
    secured.on('data', ({ length }: Buffer) => (bytes += length));
    await expect.poll(() => [bytes, server.bufferedBytes, seen.drains > 0]).toEqual([32 * MiB, 0, true]);
  });
});
