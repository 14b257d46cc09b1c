// Nodes that speak TLS to each other: who gets in, who does not and gets nothing, what the log says; and on the way
// from no to yes.
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect as connectPlain, type Socket } from 'node:net';
import { connect, type ConnectionOptions } from 'node:tls';
import { afterAll, describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import type { PeerAddress } from '../../../src/base/interfaces/transport.ts';
import type { PeerTls } from '../../../src/log/peers/peer-dial.ts';
import type { TlsIdentity } from '../../../src/platform/tls-acceptor.ts';
import { ThrowawayCa, type Pair } from '../../lib/throwaway-ca.ts';
import { addressBook, bothUp, closers, getsThrough, Node, pair, until } from './peer-node.ts';

const ca = new ThrowawayCa();
const otherCa = new ThrowawayCa('Another');
afterAll(() => {
  ca.dispose();
  otherCa.dispose();
});

const identityOf = ({ cert, key }: Pair, authority = ca): TlsIdentity => ({
  options: { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(authority.cert) },
  // Of clients; nodes always show a certificate.
  asksClients: 'no',
  certificate: new X509Certificate(readFileSync(cert)),
  expiresMs: Infinity,
});
const tlsOf = (name: string, isOptional = false): { tls: PeerTls } => {
  const identity = identityOf(ca.sign(name));
  return { tls: { identity: () => identity, isOptional } };
};
const framesOf = (node: Node): string[] =>
  node.log.flatMap((line) => /^connected to peer .*"frames":"(\w+)"/.exec(line)?.[1] ?? []);

/** What one hears until its connection is ended. */
function ended(socket: Socket): Promise<string> {
  const received: Buffer[] = [];
  closers.push(() => socket.destroy());
  socket.on('data', (chunk: Buffer) => received.push(chunk)).on('error', () => undefined);
  return new Promise((resolve) => void socket.on('close', () => resolve(Buffer.concat(received).toString('latin1'))));
}

test('two nodes with certificates of one authority speak, small and large', async () => {
  const [a, b] = await pair(tlsOf('a'), tlsOf('b'));
  await bothUp(a, b);
  expect([...framesOf(a), ...framesOf(b)]).toEqual(['tls', 'tls']);
  const part = Buffer.alloc(10 * MiB, 'x');
  a.send(2, 'bulk', [part]);
  await getsThrough(a, b, 2, 'beat');
  await until(() => b.heads().includes('bulk'), 'the bulk arrives');
  expect(b.received.find(({ head }) => head === 'bulk')?.body[0]?.length).toBe(part.length);
});

describe('a caller that does not belong gets nothing, and the log says why, once', () => {
  const stranger = identityOf(otherCa.sign('stranger'), ca);
  const expired = identityOf(ca.sign('expired', { days: -1 }));

  test.each<[string, TlsIdentity | undefined, RegExp]>([
    ['another authority', stranger, /the client certificate is not accepted: UNABLE_TO_/],
    ['an expired certificate', expired, /the client certificate is not accepted: CERT_HAS_EXPIRED/],
    ['no TLS', undefined, /the handshake of 127\.0\.0\.1 failed: .*(wrong version|unexpected message|packet length)/],
  ])('%s', async (_name, identity, reason) => {
    const [a, b, book] = await pair(
      tlsOf('a'),
      identity === undefined ? {} : { tls: { identity: () => identity, isOptional: false } },
    );
    const said = (): string[] =>
      a.log.filter((line) => line.startsWith('connection refused on the peer port') && reason.test(line));
    await until(() => said().length > 0, 'a says why');
    const { port } = book.get(1) as PeerAddress;
    for (let i = 0; i < 3; i++) {
      const again =
        identity === undefined
          ? connectPlain(port, '127.0.0.1')
          : connect({ port, host: '127.0.0.1', rejectUnauthorized: false, ...identity.options } as ConnectionOptions);
      again.write(Buffer.alloc(100, 'x'));
      await ended(again);
    }
    expect(said()).toHaveLength(1);
    expect([a.up.size, b.up.size, a.asked, b.asked]).toEqual([0, 0, [], []]);
    if (identity !== undefined)
      expect(a.log.filter((line) => /^peer refused .*its certificate is not trusted/.test(line))).toHaveLength(1);
  });

  test('a client that shows none', async () => {
    const [a, b, book] = await pair(tlsOf('a'), tlsOf('b'));
    await bothUp(a, b);
    const { port } = book.get(1) as PeerAddress;
    for (let i = 0; i < 3; i++) {
      const secured = connect({ port, host: '127.0.0.1', rejectUnauthorized: false });
      secured.write('hello?');
      expect(await ended(secured)).toBe('');
    }
    expect(a.log.filter((line) => line.includes('this port requires a client certificate (tls-cluster)'))).toHaveLength(
      1,
    );
    await getsThrough(b, a, 1, 'undisturbed');
  });
});

test('another identity counts for connections from then on', async () => {
  let now = identityOf(ca.sign('first'));
  const book = await addressBook(2);
  const a = await new Node(1, book, { tls: { identity: () => now, isOptional: false } }).start();
  const b = await new Node(2, book, tlsOf('b')).start();
  await bothUp(a, b);
  const shown = (): Promise<string> =>
    new Promise((resolve) => {
      const socket = connect(
        { port: (book.get(1) as PeerAddress).port, host: '127.0.0.1', rejectUnauthorized: false },
        () => {
          resolve(socket.getPeerX509Certificate()!.subject);
          socket.destroy();
        },
      );
    });
  expect(await shown()).toBe('CN=first');
  now = identityOf(ca.sign('second'));
  expect(await shown()).toBe('CN=second');
  await getsThrough(a, b, 2, 'on the connection that there was');
});

test.each([
  ['optional', 'no', 'encrypted'],
  ['optional', 'optional', 'tls'],
  ['optional', 'yes', 'tls'],
])('on the way to TLS: a node with %s and one with %s speak, %s', async (one, other, frames) => {
  const options = (wish: string): { tls?: PeerTls } =>
    wish === 'no' ? {} : tlsOf(`${one}-${other}-${wish}`, wish === 'optional');
  const [a, b] = await pair(options(one), options(other));
  await bothUp(a, b);
  expect([...framesOf(a), ...framesOf(b)]).toEqual([frames, frames]);
  await getsThrough(a, b, 2, 'there');
  await getsThrough(b, a, 1, 'and back');
});
