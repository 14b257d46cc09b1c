// Creates a short-lived certificate for tests and benches.
import { spawnSync } from 'node:child_process';
import path from 'node:path';

/**
 * Creates a certificate and key for localhost. Returns the directives with which Holdfast or redis-server presents it
 * on `port`, without requiring client certificates.
 */
export function showCertificate(dir, port) {
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => path.join(dir, name));
  const made = spawnSync(
    'openssl',
    [
      'req',
      '-x509',
      '-newkey',
      'rsa:2048',
      '-nodes',
      '-keyout',
      key,
      '-out',
      cert,
      '-days',
      '2',
      '-subj',
      '/CN=localhost',
    ],
    { encoding: 'utf8' },
  );
  if (made.status !== 0) throw new Error(`openssl makes no certificate: ${made.stderr ?? made.error}`);
  return ['--tls-port', String(port), '--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'];
}
