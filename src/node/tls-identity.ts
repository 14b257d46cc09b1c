// Reads the TLS directives and their files, and checks them together: the result works, or one mistake names directive
// and file. OpenSSL alone would accept an expired certificate, or skip one behind a byte order mark, and only clients
// would notice.
import { constants, createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { createSecureContext, DEFAULT_CIPHERS, type SecureVersion, type TlsOptions } from 'node:tls';
import { errorText, OperationalError } from '../base/errors.ts';
import { greatest, least } from '../base/extremes.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { savedText } from '../platform/text-file.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import type { ConfigMistake, ConfigValues, DirectiveName } from '../server/config/directives.ts';

const VERSIONS: ReadonlyArray<readonly [SecureVersion, number]> = [
  ['TLSv1', constants.SSL_OP_NO_TLSv1],
  ['TLSv1.1', constants.SSL_OP_NO_TLSv1_1],
  ['TLSv1.2', constants.SSL_OP_NO_TLSv1_2],
  ['TLSv1.3', constants.SSL_OP_NO_TLSv1_3],
];
const CERTIFICATES = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^-]+-----END (?:TRUSTED |X509 )?CERTIFICATE-----/;

class Mistake extends Error {
  readonly directive: DirectiveName;
  constructor(directive: DirectiveName, problem: string) {
    super(problem);
    this.directive = directive;
  }
}

export function readTlsIdentity(values: Readonly<ConfigValues>, nowMs: number): TlsIdentity | ConfigMistake {
  try {
    return read(values, nowMs);
  } catch (thrown) {
    if (thrown instanceof Mistake) return { directive: thrown.directive, problem: thrown.message };
    // OpenSSL may find faults that the checks miss. They must not end a running node.
    return { directive: 'tls-cert-file', problem: `${values['tls-cert-file']} cannot be used: ${errorText(thrown)}` };
  }
}

/** Throws an error for the operator. */
export function tlsIdentityOf(values: Readonly<ConfigValues>, nowMs = Date.now()): TlsIdentity {
  const identity = readTlsIdentity(values, nowMs);
  if ('problem' in identity) throw new OperationalError('CONFIG', `${identity.directive}: ${identity.problem}`);
  return identity;
}

/** Returns undefined if nodes don't use TLS. */
export function peerTlsOf(values: Readonly<ConfigValues>, identity: () => TlsIdentity): PeerTls | undefined {
  const wish = values['tls-cluster'];
  return wish === 'no' ? undefined : { identity, isOptional: wish === 'optional' };
}

/**
 * Serves processes beside the node. Each connection reads the files again; if they are faulty, the last good ones
 * count.
 */
export function peerTlsFrom(values: Readonly<ConfigValues>): PeerTls | undefined {
  if (values['tls-cluster'] === 'no') return undefined;
  let last = tlsIdentityOf(values);
  return peerTlsOf(values, () => {
    const identity = readTlsIdentity(values, Date.now());
    if (!('problem' in identity)) last = identity;
    return last;
  });
}

function read(values: Readonly<ConfigValues>, nowMs: number): TlsIdentity {
  const certFile = values['tls-cert-file'];
  const asksClients = values['tls-auth-clients'];
  for (const name of ['tls-cert-file', 'tls-key-file'] as const)
    if (values[name] === '') throw new Mistake(name, 'is needed for tls-port and tls-cluster');
  const cert = pem('tls-cert-file', certFile);
  const chain = certificatesOf('tls-cert-file', certFile, cert);
  for (const { validTo } of chain) {
    if (Date.parse(validTo) <= nowMs)
      throw new Mistake('tls-cert-file', `${certFile} cannot be used: it expired on ${validTo}`);
  }
  const key = keyOf(values);
  if (!chain[0]!.checkPrivateKey(key))
    throw new Mistake('tls-key-file', `${values['tls-key-file']} is not the key of the certificate in ${certFile}`);
  const ca = authorities(values);
  if (ca.length === 0 && values['tls-cluster'] !== 'no') {
    throw new Mistake(
      'tls-ca-cert-file',
      "this or tls-ca-cert-dir is needed for tls-cluster: nodes verify each other's certificates against it",
    );
  }
  if (ca.length === 0 && asksClients !== 'no') {
    throw new Mistake(
      'tls-ca-cert-file',
      'this or tls-ca-cert-dir is needed to verify client certificates; if clients have none, set ' +
        'tls-auth-clients no',
    );
  }
  const options: TlsOptions = {
    cert,
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    ...(ca.length === 0 ? {} : { ca }),
    ...versionsOf(values),
    honorCipherOrder: values['tls-prefer-server-ciphers'],
    dhparam: 'auto',
  };
  return {
    options: { ...options, ciphers: ciphersOf(values, options) },
    asksClients,
    certificate: chain[0]!,
    expiresMs: endOf(chain, ca),
  };
}

/**
 * Returns when the certificate ceases to be accepted, because one in the chain or its authority expires. Of a renewed
 * authority, the later certificate counts.
 */
function endOf(chain: readonly X509Certificate[], ca: readonly string[]): number {
  const timeOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);
  const authorities = ca.map((one) => new X509Certificate(one)).filter((one) => chain.at(-1)!.checkIssued(one));
  return least(chain.map(timeOf), authorities.length === 0 ? Infinity : greatest(authorities.map(timeOf)));
}

function bytesOf(directive: DirectiveName, file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (thrown) {
    throw new Mistake(directive, `${file} cannot be read: ${errorText(thrown)}`);
  }
}

const pem = (directive: DirectiveName, file: string): string => savedText(bytesOf(directive, file));

function certificatesOf(directive: DirectiveName, file: string, text: string): X509Certificate[] {
  const found = text.match(new RegExp(CERTIFICATES, 'g')) ?? [];
  if (found.length === 0) throw new Mistake(directive, `${file} holds no certificate in PEM form`);
  return found.map((one, i) => {
    try {
      return new X509Certificate(one);
    } catch (thrown) {
      throw new Mistake(directive, `${file}: certificate ${i + 1} is damaged: ${errorText(thrown)}`);
    }
  });
}

function keyOf(values: Readonly<ConfigValues>): KeyObject {
  const file = values['tls-key-file'];
  const passphrase = values['tls-key-file-pass'];
  const key = pem('tls-key-file', file);
  try {
    return createPrivateKey({ key, passphrase });
  } catch (thrown) {
    if (!/ENCRYPTED/.test(key))
      throw new Mistake('tls-key-file', `${file} holds no private key in PEM form: ${errorText(thrown)}`);
    throw new Mistake(
      'tls-key-file-pass',
      passphrase === '' ? `is needed: ${file} is encrypted` : `does not decrypt ${file}`,
    );
  }
}

/** Ignores files in the directory that have no certificate. */
function authorities(values: Readonly<ConfigValues>): string[] {
  const file = values['tls-ca-cert-file'];
  const dir = values['tls-ca-cert-dir'];
  const found = new Set<string>();
  const add = (directive: DirectiveName, from: string, text: string): void => {
    for (const certificate of certificatesOf(directive, from, text)) found.add(certificate.toString());
  };
  if (file !== '') add('tls-ca-cert-file', file, pem('tls-ca-cert-file', file));
  if (dir === '') return [...found];
  const before = found.size;
  for (const each of filesIn(dir)) {
    const text = pem('tls-ca-cert-dir', each);
    if (CERTIFICATES.test(text)) add('tls-ca-cert-dir', each, text);
  }
  if (found.size === before && file === '')
    throw new Mistake('tls-ca-cert-dir', `${dir} has no file with a certificate in PEM form`);
  return [...found];
}

function filesIn(dir: string): string[] {
  try {
    return readdirSync(dir, { withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map((entry) => path.join(dir, entry.name))
      .sort();
  } catch (thrown) {
    throw new Mistake('tls-ca-cert-dir', `${dir} cannot be read: ${errorText(thrown)}`);
  }
}

function versionsOf(values: Readonly<ConfigValues>): TlsOptions {
  const wanted = (values['tls-protocols'] || 'TLSv1.2 TLSv1.3').toLowerCase().split(/ +/);
  const on = VERSIONS.filter(([name]) => wanted.includes(name.toLowerCase()));
  const off = VERSIONS.filter((version) => !on.includes(version));
  // Clients resume sessions by tickets.
  const tickets = values['tls-session-caching'] ? 0 : constants.SSL_OP_NO_TICKET;
  return {
    minVersion: on[0]![0],
    maxVersion: on.at(-1)![0],
    secureOptions: off.reduce((all, [, bit]) => all | bit, tickets),
  };
}

/** Joins OpenSSL's two lists, up to TLS 1.2 and from 1.3 on. Node takes one, in which names tell them apart. */
function ciphersOf(values: Readonly<ConfigValues>, options: TlsOptions): string {
  const defaults = DEFAULT_CIPHERS.split(':');
  const isSuite = (name: string): boolean => name.startsWith('TLS_');
  const suites = values['tls-ciphersuites'] || defaults.filter(isSuite).join(':');
  const older = values['tls-ciphers'] || defaults.filter((name) => !isSuite(name)).join(':');
  for (const [directive, list] of [
    ['tls-ciphers', older],
    ['tls-ciphersuites', suites],
  ] as const) {
    const isOther = list.split(':').some((name) => isSuite(name) !== (directive === 'tls-ciphersuites'));
    try {
      if (isOther)
        throw new Error(`names like TLS_AES_128_GCM_SHA256 belong in tls-ciphersuites, all others in tls-ciphers`);
      createSecureContext({ ciphers: directive === 'tls-ciphers' ? list : `${list}:${older}` });
    } catch (thrown) {
      throw new Mistake(directive, `'${list}' is not a list of ciphers that OpenSSL knows: ${errorText(thrown)}`);
    }
  }
  const ciphers = `${suites}:${older}`;
  createSecureContext({ ...options, ciphers });
  return ciphers;
}
