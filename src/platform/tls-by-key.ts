// TLS 1.3 on an open connection, with a pre-shared key in place of certificates.
//
// What must hold: a handshake succeeds only if both sides have the key. So the caller accepts no certificate, and each
// connection gets a server of its own, which takes no session ticket of another.
import type { Socket } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { TLS_HANDSHAKE_MS_MAX } from '../base/limits.ts';

/** OpenSSL takes such a key only for suites with SHA-256. The empty `ca` saves the loading of the public authorities. */
const OPTIONS = { minVersion: 'TLSv1.3' as const, ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] };

/** Calls back once the caller has proved the key. Otherwise the socket is destroyed. */
export function acceptByKey(socket: Socket, key: Uint8Array, done: (secured: TLSSocket) => void): void {
  // A caller that ends in the handshake must not leave the connection half open.
  socket.allowHalfOpen = false;
  createServer({ ...OPTIONS, pskCallback: () => Buffer.from(key), handshakeTimeout: TLS_HANDSHAKE_MS_MAX }, done)
    .on('tlsClientError', (_, secured) => secured.destroy())
    .emit('connection', socket);
}

/** Resolves once the server has proved the key. Otherwise the socket is destroyed. */
export function connectByKey(socket: Socket, key: Uint8Array, msMax: number): Promise<TLSSocket> {
  const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>();
  const pskCallback = (): { psk: Buffer; identity: string } => ({ psk: Buffer.from(key), identity: 'holdfast' });
  const secured = connect({ ...OPTIONS, socket, pskCallback, rejectUnauthorized: false });
  const fail = (error: Error): void => {
    secured.destroy();
    reject(error);
  };
  const timer = setTimeout(() => fail(new Error('no answer')), msMax);
  secured.on('error', fail);
  secured.once('secureConnect', () => {
    // OpenSSL counts a handshake by the key as a resumed session.
    if (secured.isSessionReused()) resolve(secured);
    else fail(new Error('it has shown a certificate in place of the key'));
  });
  return promise.finally(() => clearTimeout(timer));
}
