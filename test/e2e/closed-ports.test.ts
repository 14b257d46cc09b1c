// With close-when-unavailable, a node without a majority closes all its TCP ports for clients, and opens them again.
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import tls from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { tempDir } from '../lib/temp-dir.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { until } from './lib/until.ts';

/** Resolves with the first reply, with the code of the socket's error, or with '' if it closes without either. */
function answer(socket: net.Socket, command: string): Promise<string> {
  onTestFinished(() => void socket.destroy());
  return new Promise((resolve) => {
    socket.once('data', (data) => resolve(data.toString().trim()));
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    socket.once('close', () => resolve(''));
    socket.write(`${command}\r\n`);
  });
}

test('the plain, TLS and Sentinel ports close and reopen beside I/O threads, and the Unix socket stays', async () => {
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  const { cert, key } = ca.sign('server', { use: 'serverAuth' });
  const [tlsPort, sentinelPort] = [await freePort(), await freePort()];
  const unixSocket = path.join(tempDir(), 's');
  const own = [
    ...['--close-when-unavailable', 'yes', '--io-threads', '2', '--unixsocket', unixSocket],
    ...['--sentinel-port', String(sentinelPort), '--tls-port', String(tlsPort), '--tls-auth-clients', 'no'],
    ...['--tls-cert-file', cert, '--tls-key-file', key],
  ];
  const cluster = await startCluster({ nodes: 2, nodeDirectives: (place) => (place === 0 ? own : []) });
  const [node, other] = [cluster.node(0), cluster.node(1)];
  const dialAll = (): net.Socket[] => [
    net.connect(node.port, '127.0.0.1'),
    net.connect(sentinelPort, '127.0.0.1'),
    tls.connect({ port: tlsPort, host: '127.0.0.1', ca: fs.readFileSync(ca.cert) }),
  ];
  const allAnswer = (command: string, wanted: string): Promise<net.Socket[]> =>
    until(`${wanted} on all ports`, async () => {
      const sockets = dialAll();
      expect(await Promise.all(sockets.map((socket) => answer(socket, command)))).toEqual(sockets.map(() => wanted));
      return sockets;
    });
  const idle = await allAnswer('PING', '+PONG');
  const operator = net.connect(unixSocket);
  expect(await answer(operator, 'PING')).toBe('+PONG');

  await other.kill9();
  expect(await answer(net.connect(node.port, '127.0.0.1'), 'SET k lost')).toMatch(/^(|ECONNRESET|ECONNREFUSED)$/);
  await until('the idle connections to be closed', () => idle.every(({ closed }) => closed));
  await allAnswer('PING', 'ECONNREFUSED');
  expect(await answer(operator, 'PING')).toBe('+PONG');
  expect(await answer(net.connect(unixSocket), 'GET k')).toMatch(/^-CLUSTERDOWN /);
  const config = path.join(tempDir(), 'holdfast.conf');
  fs.writeFileSync(config, `port ${node.port}\nunixsocket ${unixSocket}\n`);
  await until('a status through the Unix socket', async () =>
    (await runHoldfast(['status', '--config', config])).output.includes('n2 does not answer'),
  );
  await until("doctor's alerts through the Unix socket", async () =>
    (await runHoldfast(['doctor', config, '--dir', node.dir, '--node-id', node.name])).output.includes(
      'n2 does not answer',
    ),
  );

  other.start();
  await allAnswer('SET k v', '+OK');
});
