// Who gets in by TLS, who does not and what they are told; and that nobody waits for those who say nothing.
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectPlain, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { afterAll, afterEach, expect, test } from 'vitest';
import {
  refuseInReplies,
  TlsAcceptor,
  type TlsAcceptorOptions,
  type TlsIdentity,
} from '../../src/platform/tls-acceptor.ts';
import { ThrowawayCa, type Pair } from '../lib/throwaway-ca.ts';

const ca = new ThrowawayCa();
const otherCa = new ThrowawayCa('Another');
afterAll(() => {
  ca.dispose();
  otherCa.dispose();
});
const read = ({ cert, key }: Pair): { cert: Buffer; key: Buffer } => ({
  cert: readFileSync(cert),
  key: readFileSync(key),
});
const first = read(ca.sign('first', { use: 'serverAuth' }));

function identityOf(pair: { cert: Buffer; key: Buffer }, asksClients: TlsIdentity['asksClients'] = 'no'): TlsIdentity {
  return {
    options: { ...pair, ca: readFileSync(ca.cert) },
    asksClients,
    certificate: new X509Certificate(pair.cert),
    expiresMs: Infinity,
  };
}

const cleanUp: (() => void)[] = [];
afterEach(() => {
  for (const end of cleanUp.splice(0)) end();
});

/** An acceptor that lets in who may, and greets each. */
async function open(
  options: Partial<TlsAcceptorOptions>,
): Promise<{ port: number; admitted: TLSSocket[]; troubles: string[]; server: Server }> {
  const admitted: TLSSocket[] = [];
  const troubles: string[] = [];
  const acceptor = new TlsAcceptor({
    directive: 'tls-auth-clients',
    identity: () => still,
    room: () => 10_000,
    refuse: refuseInReplies,
    admit: (socket) => {
      admitted.push(socket);
      socket.on('error', () => undefined);
      socket.on('data', (chunk: Buffer) => socket.write(chunk));
      socket.write('in');
    },
    trouble: (text) => troubles.push(text),
    ...options,
  });
  const still = identityOf(first);
  const server = createServer((socket) => acceptor.take(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanUp.push(() => {
    acceptor.close();
    for (const socket of admitted) socket.destroy();
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, admitted, troubles, server };
}

function dial(port: number, options: ConnectionOptions = {}): TLSSocket {
  const client = connect({ port, host: '127.0.0.1', servername: 'localhost', ca: readFileSync(ca.cert), ...options });
  client.on('error', () => undefined);
  client.write('?');
  cleanUp.push(() => client.destroy());
  return client;
}

async function says(client: Socket): Promise<string> {
  const [chunk] = (await once(client, 'data')) as [Buffer];
  return chunk.toString();
}

async function plain(port: number): Promise<Socket> {
  const socket = connectPlain(port, '127.0.0.1');
  socket.on('error', () => undefined);
  cleanUp.push(() => socket.destroy());
  await once(socket, 'connect');
  return socket;
}

const count = (server: Server): Promise<number> =>
  new Promise((resolve, reject) => server.getConnections((error, n) => (error === null ? resolve(n) : reject(error))));

test('a client that says nothing holds nobody up, and is closed after a while', async () => {
  const { port, troubles, admitted } = await open({ handshakeMsMax: 300 });
  const silent = await Promise.all(Array.from({ length: 20 }, () => plain(port)));
  const closed = Promise.all(silent.map((socket) => once(socket.resume(), 'close')));
  expect(await says(dial(port))).toBe('in');
  await closed;
  expect(troubles).toContain('TLS: 127.0.0.1 has not finished its handshake within 300 ms');
  expect(admitted.length).toBe(1);
});

test('a client that is slow is closed too, however often it sends a byte', async () => {
  const { port } = await open({ handshakeMsMax: 300 });
  const slow = await plain(port);
  // The head of a record that would be 16 KiB long.
  slow.write(Buffer.from([22, 3, 1, 64, 0, 1]));
  const timer = setInterval(() => slow.write(Buffer.alloc(1)), 20);
  cleanUp.push(() => clearInterval(timer));
  // If the last byte is still unread, the close is a reset, at which `once` would reject.
  await new Promise((resolve) => slow.resume().once('close', resolve));
});

test('the oldest handshake goes if there is no room for more', async () => {
  const { port, admitted } = await open({ room: () => 3, handshakeMsMax: 60_000 });
  const silent: Socket[] = [];
  for (let i = 0; i < 3; i++) silent.push(await plain(port));
  const gone = once(silent[0]!.resume(), 'close');
  expect(await says(dial(port))).toBe('in');
  await gone;
  expect(silent.map((socket) => socket.destroyed)).toEqual([true, false, false]);
  expect(admitted.length).toBe(1);
});

test('plain commands are closed, and a health check that only connects is not worth a word', async () => {
  const { port, troubles, server } = await open({ handshakeMsMax: 60_000 });
  const check = await plain(port);
  check.end();
  await once(check.resume(), 'close');
  expect(troubles).toEqual([]);
  const client = await plain(port);
  client.write('*1\r\n$4\r\nPING\r\n');
  await once(client.resume(), 'close');
  expect(troubles.join()).toMatch(/^TLS: the handshake of 127\.0\.0\.1 failed: .*wrong version number/);
  await expect.poll(() => count(server)).toBe(0);
});

test('tls-auth-clients yes: a good certificate gets in, any other is told why', async () => {
  const identity = identityOf(first, 'yes');
  const { port, admitted } = await open({ identity: () => identity });
  expect(await says(dial(port, read(ca.sign('good'))))).toBe('in');
  expect(admitted.length).toBe(1);
  const refused: [ConnectionOptions, RegExp][] = [
    [{}, /^-DENIED this port requires a client certificate \(tls-auth-clients\)\r\n$/],
    [read(ca.sign('over', { days: -1 })), /^-DENIED the client certificate is not accepted: CERT_HAS_EXPIRED\r\n$/],
    [read(otherCa.sign('stranger')), /^-DENIED the client certificate is not accepted: UNABLE_TO_/],
    [
      read(ca.sign('server-only', { use: 'serverAuth' })),
      /^-DENIED the client certificate is not accepted: INVALID_PURPOSE/,
    ],
  ];
  for (const [options, text] of refused) {
    const client = dial(port, options);
    expect(await says(client)).toMatch(text);
    await once(client, 'close');
  }
  expect(admitted.length).toBe(1);
});

test("this node's own certificate gets in, also where it is for servers only", async () => {
  const identity = identityOf(first, 'yes');
  const { port } = await open({ identity: () => identity });
  expect(await says(dial(port, first))).toBe('in');
});

test.each(['TLSv1.2', 'TLSv1.3'] as const)(
  '%s: a session that is resumed shows the certificate that it began with, or none',
  async (version) => {
    const identity = identityOf(first, 'yes');
    const { port, admitted } = await open({ identity: () => identity });
    for (const [options, answer] of [
      [{}, /^-DENIED/],
      [read(ca.sign(`again-${version}`)), /^in$/],
    ] as const) {
      const client = dial(port, { ...options, maxVersion: version });
      const session = once(client, 'session') as Promise<[Buffer]>;
      expect(await says(client)).toMatch(answer);
      const before = admitted.length;
      const again = dial(port, { maxVersion: version, session: (await session)[0] });
      expect(await says(again)).toMatch(answer);
      expect(again.isSessionReused()).toBe(true);
      expect(admitted.length - before).toBe(answer.test('in') ? 1 : 0);
    }
  },
);

test('tls-auth-clients optional: none will do, a bad one will not', async () => {
  const identity = identityOf(first, 'optional');
  const { port } = await open({ identity: () => identity });
  expect(await says(dial(port))).toBe('in');
  expect(await says(dial(port, read(otherCa.sign('stranger-2'))))).toMatch(/^-DENIED/);
});

test('another certificate counts from the next handshake on; connections stay', async () => {
  let identity = identityOf(first);
  const { port } = await open({ identity: () => identity });
  const before = dial(port);
  let heard = '';
  before.on('data', (chunk: Buffer) => (heard += chunk.toString()));
  expect(await says(before)).toBe('in');
  const second = read(ca.sign('second'));
  identity = identityOf(second);
  const after = dial(port);
  expect(await says(after)).toBe('in');
  expect(after.getPeerX509Certificate()!.subject).toBe('CN=second');
  before.write('still here');
  // The echo of the first byte may still be on its way.
  while (heard.length < 'in?still here'.length) await says(before);
  expect(heard).toBe('in?still here');
});
