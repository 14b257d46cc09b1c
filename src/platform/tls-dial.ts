// TLS from this node to others: the certificate that it shows, and the check of theirs.
//
// What must hold: as in Redis, a node is trusted by who signed its certificate, whatever its name and address. Without
// tls-ca-cert-file its name must match too.
import type { ConnectionOptions, SecureContextOptions, TLSSocket } from 'node:tls';
import type { TlsIdentity } from './tls-acceptor.ts';

/** TLS settings of this node. `certificate`: nodes that show the same one are trusted. */
export type TlsCredentials = Pick<TlsIdentity, 'options'> & Partial<Pick<TlsIdentity, 'certificate'>>;

/** Returns options that accept every server: check it with `distrustOf`. */
export function credentialsOf({ options }: TlsCredentials): ConnectionOptions {
  const { cert, key, ca, ciphers, minVersion, maxVersion } = options as SecureContextOptions;
  const known = ca === undefined ? {} : { ca, checkServerIdentity: () => undefined };
  return { cert, key, ciphers, minVersion, maxVersion, ...known, rejectUnauthorized: false };
}

/** Returns why the server is not trusted. This node's own certificate is always trusted. */
export function distrustOf(socket: TLSSocket, { certificate }: TlsCredentials): string | undefined {
  if (
    socket.authorized ||
    (certificate !== undefined && socket.getPeerX509Certificate()?.raw.equals(certificate.raw) === true)
  )
    return undefined;
  return `its certificate is not trusted: ${String(socket.authorizationError)}`;
}
