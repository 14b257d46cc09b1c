// TLS from this node to others: the certificate that it shows, and the check of theirs.
//
// What must hold: as in Redis, a node is trusted by who signed its certificate, whatever its name and address. Without
// tls-ca-cert-file its name must match too, and so must that of a server for which a command line names the CA.
import { isIP } from 'node:net';
import { checkServerIdentity, type ConnectionOptions, type SecureContextOptions, type TLSSocket } from 'node:tls';
import type { TlsIdentity } from './tls-acceptor.ts';

/** TLS settings of this node, or of a command. `certificate`: nodes that show the same one are trusted. */
export interface TlsCredentials extends Pick<TlsIdentity, 'options'>, Partial<Pick<TlsIdentity, 'certificate'>> {
  /** Present if the server's name must match although `options` has a CA. `advice` follows the refusal. */
  readonly nameCheck?: { readonly advice: string };
}

/** Returns options that accept every server: check it with `distrustOf`. */
export function credentialsOf({ options, nameCheck }: TlsCredentials): ConnectionOptions {
  const { cert, key, ca, ciphers, minVersion, maxVersion } = options as SecureContextOptions;
  const anyName = ca === undefined || nameCheck !== undefined ? {} : { checkServerIdentity: () => undefined };
  return { cert, key, ca, ciphers, minVersion, maxVersion, ...anyName, rejectUnauthorized: false };
}

/** Resolvers also read `127.1` and `0x7f000001` as addresses. No host name ends in such a label. */
const isAddress = (host: string): boolean => isIP(host) !== 0 || /(?:^|\.)(?:\d+|0x[\da-f]+)\.?$/i.test(host);

/**
 * Returns the options that name the server in the handshake (SNI), which front ends may route by. `givenHost` is the
 * host in the user's URL. A cluster may announce addresses and have a certificate only for that name, so the name stands
 * in for an address, and a certificate for either is accepted. RFC 6066 allows neither an address nor a final dot.
 */
export function serverNameOf(host: string, givenHost = host): ConnectionOptions {
  const name = isAddress(host) ? givenHost : host;
  if (isAddress(name)) return {};
  return {
    servername: name.replace(/\.$/, ''),
    checkServerIdentity: (_, shown) => checkServerIdentity(host, shown) && checkServerIdentity(name, shown),
  };
}

/** Returns why the server is not trusted. This node's own certificate is always trusted. */
export function distrustOf(socket: TLSSocket, { certificate, nameCheck }: TlsCredentials): string | undefined {
  if (
    socket.authorized ||
    (certificate !== undefined && socket.getPeerX509Certificate()?.raw.equals(certificate.raw) === true)
  )
    return undefined;
  const reason = String(socket.authorizationError);
  const advice = reason === 'ERR_TLS_CERT_ALTNAME_INVALID' && nameCheck !== undefined ? `; ${nameCheck.advice}` : '';
  return `its certificate is not trusted: ${reason}${advice}`;
}
