// A link's side of STARTTLS, against servers that lack the secret, or are slow.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import net from 'node:net';
import tls from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { openLink } from '../../src/client/link.ts';
import { RespClient } from '../../src/client/resp-client.ts';
import { acceptByKey, connectByKey } from '../../src/platform/tls-by-key.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';

/** Opens a link to a server that agrees to STARTTLS, and then gives its socket to `goOn`. */
async function linkTo(goOn: (socket: net.Socket) => void): Promise<unknown> {
  const server = net.createServer((socket) => {
    onTestFinished(() => void socket.destroy());
    socket.once('data', () => {
      socket.write('+OK\r\n');
      goOn(socket);
    });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as net.AddressInfo;
  return openLink({ host: '127.0.0.1', port, password: 'p' }, { secrets: ['s'], mayBeOlder: true });
}

test('a link refuses a server with another key', async () => {
  const link = linkTo((socket) => acceptByKey(socket, new Uint8Array(32), (secured) => secured.write('+OK\r\n')));
  await expect(link).rejects.toThrow('could not be encrypted');
});

test('a link refuses a certificate in place of the key', async () => {
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  const { cert, key } = ca.sign('localhost');
  const server = tls.createServer({ cert: readFileSync(cert), key: readFileSync(key) });
  await expect(linkTo((socket) => server.emit('connection', socket))).rejects.toThrow('in place of the key');
});

test('a link fails at once if the server ends in the handshake', async () => {
  await expect(linkTo((socket) => socket.end())).rejects.toThrow(/could not be encrypted: (?!no answer)/);
});

test('a link counts as silent only once the server takes no more of a large command', async () => {
  const key = new Uint8Array(32);
  const half = Promise.withResolvers<void>();
  const takeHalf = (secured: tls.TLSSocket): void => {
    onTestFinished(() => void secured.destroy());
    secured.on('data', () => {
      if (secured.bytesRead < 32 * MiB) return;
      secured.pause();
      half.resolve();
    });
  };
  const server = net.createServer((socket) => acceptByKey(socket, key, takeHalf));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const plain = net.connect((server.address() as net.AddressInfo).port, '127.0.0.1');
  const socket = await connectByKey(plain, key, 60_000);
  const client = new RespClient(socket, { address: 'the server', host: '' });
  const outcome = client.ask('PUBLISH', 'news', Buffer.alloc(96 * MiB)).catch(String);
  await half.promise;
  client.limitSilence(10);
  await once(socket, 'timeout');
  expect(client.closed).toBe(false);
  expect(await outcome).toContain('no answer');
});
