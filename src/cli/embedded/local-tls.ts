// TLS for trials (`holdfast local --tls`): an authority for the data directory, and certificates for the nodes and a
// client.
//
// What must hold: the authority stays the same, so that clients' files stay valid; certificates are new at each start.
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import { createDirectory, writeFile } from '../../platform/create.ts';
import { certificate } from './certificate.ts';
import type { Overrides } from './overrides.ts';

const DAY_MS = 86_400_000;
const AUTHORITY = 'Holdfast local';
const AUTHORITY_DAYS = 3650;
/** Longest validity that some programs accept. */
const CERTIFICATE_DAYS = 825;
const HOSTS = {
  names: ['localhost'],
  addresses: [Buffer.from([127, 0, 0, 1]), Buffer.from([...Array.from({ length: 15 }, () => 0), 1])],
};

export interface LocalTls {
  readonly ca: string;
  readonly clientCert: string;
  readonly clientKey: string;
  readonly overrides: Overrides;
}

/** Returns the paths in `dir`/tls. */
export function localTlsIn(dir: string): LocalTls {
  const file = (name: string): string => path.join(dir, 'tls', name);
  return {
    ca: file('ca.pem'),
    clientCert: file('client.pem'),
    clientKey: file('client.key'),
    overrides: {
      'tls-cert-file': file('node.pem'),
      'tls-key-file': file('node.key'),
      'tls-ca-cert-file': file('ca.pem'),
      'tls-auth-clients': 'optional',
      'tls-cluster': 'yes',
    },
  };
}

export function makeLocalTls(dir: string, nowMs: number): void {
  const file = (name: string): string => path.join(dir, 'tls', name);
  const write = (name: string, text: string): void =>
    writeFile(file(name), text, { access: name.endsWith('.key') ? 'owner' : 'group-reads' });
  try {
    createDirectory(path.join(dir, 'tls'), { recursive: true });
    // Valid from yesterday, for clocks that are behind.
    const fromMs = nowMs - DAY_MS;
    const isKnown = fs.existsSync(file('ca.pem')) && fs.existsSync(file('ca.key'));
    const issuer = { subject: AUTHORITY, key: isKnown ? createPrivateKey(fs.readFileSync(file('ca.key'))) : newKey() };
    if (!isKnown) {
      write('ca.key', pemOf(issuer.key));
      write('ca.pem', certificate({ ...issuer, issuer, fromMs, untilMs: nowMs + AUTHORITY_DAYS * DAY_MS }));
    }
    for (const name of ['node', 'client']) {
      const key = newKey();
      write(`${name}.key`, pemOf(key));
      write(
        `${name}.pem`,
        certificate({
          subject: `Holdfast ${name}`,
          key,
          issuer,
          fromMs,
          untilMs: nowMs + CERTIFICATE_DAYS * DAY_MS,
          hosts: HOSTS,
        }),
      );
    }
  } catch (thrown) {
    throw new OperationalError(
      'DATA_DIR',
      `certificates cannot be created in ${path.join(dir, 'tls')}: ${errorText(thrown)}`,
      { cause: thrown },
    );
  }
}

const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
const pemOf = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' });
