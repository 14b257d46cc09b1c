// Reads the file that token-key-file names, in the usual forms: a JWKS, one JWK, an object of certificates by name
// (Google's form), or PEM with public keys and certificates. Error texts tell the place of a fault, never the content.
//
// Invariants:
// - The key decides which algorithms are allowed, never the token. No key is a shared secret, so readers of the file
//   can't sign tokens.
// - All keys must be good, or none is accepted. Keys for encryption are ignored.
// - Only JSON can say that there are no keys. An empty file is a fault, since it may be in the middle of being written.
import { createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';
import { MiB, TOKEN_KEYS_MAX } from '../base/limits.ts';
import { savedText } from '../platform/text-file.ts';

export interface TokenKey {
  readonly key: KeyObject;
  /** Name in tokens; undefined for PEM. */
  readonly id: string | undefined;
  readonly algorithms: readonly string[];
}

export class KeyFileError extends Error {}

const FILE_BYTES_MAX = MiB;
const RSA_BITS_MIN = 2048;
const BLOCKS = /-----BEGIN ([A-Z0-9 ]+)-----[^-]*-----END [A-Z0-9 ]+-----/g;
const OF_RSA = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'];
const OF_CURVES: Readonly<Record<string, readonly string[]>> = {
  prime256v1: ['ES256'],
  secp384r1: ['ES384'],
  secp521r1: ['ES512'],
};
const PRIVATE =
  'is a private key, with which anybody who reads this file could sign tokens: put its public key here (openssl pkey -pubout)';

type Jwk = webcrypto.JsonWebKey & {
  readonly kid?: unknown;
  readonly alg?: unknown;
  readonly use?: unknown;
  readonly key_ops?: unknown;
};

export function readTokenKeys(file: string, bytes: Uint8Array): readonly TokenKey[] {
  if (bytes.length > FILE_BYTES_MAX) throw new KeyFileError(`${file} is larger than 1 MiB: it is not a key file`);
  const text = savedText(bytes);
  const keys = /^\s*[{[]/.test(text) ? fromJson(file, text) : fromPem(file, text);
  if (keys.length > TOKEN_KEYS_MAX)
    throw new KeyFileError(`${file} has ${keys.length} keys; the maximum is ${TOKEN_KEYS_MAX}`);
  return keys;
}

// --- PEM

function fromPem(file: string, text: string): TokenKey[] {
  // The text may come from an environment variable.
  const lines = text.replaceAll('\\n', '\n');
  const found: TokenKey[] = [];
  let end = 0;
  for (const block of lines.matchAll(BLOCKS)) {
    end = block.index + block[0].length;
    const where = `${file}:${lineAt(lines, block.index)}`;
    if (/PARAMETERS/.test(block[1]!)) continue;
    found.push(pemKey(where, block[0], undefined));
  }
  const ssh = /^(ssh-|ecdsa-sha2-)/m.exec(lines);
  if (ssh !== null)
    throw new KeyFileError(
      `${file}:${lineAt(lines, ssh.index)} is an SSH key: convert it to PEM with ssh-keygen -e -m PKCS8 -f FILE`,
    );
  const torn = lines.indexOf('-----BEGIN ', end);
  if (torn >= 0) throw new KeyFileError(`${file}:${lineAt(lines, torn)}: this key is truncated`);
  if (found.length === 0) throw new KeyFileError(`${file} has no public key: expected a JWKS, or PEM`);
  return found;
}

const lineAt = (text: string, at: number): number => text.slice(0, at).split('\n').length;

function pemKey(where: string, pem: string, id: string | undefined): TokenKey {
  if (/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(pem)) throw new KeyFileError(`${where} ${PRIVATE}`);
  return usable(
    where,
    imported(where, () => createPublicKey(pem)),
    id,
  );
}

function imported(where: string, run: () => KeyObject): KeyObject {
  try {
    return run();
  } catch {
    throw new KeyFileError(`${where} is not a public key that OpenSSL can read`);
  }
}

// --- JSON

function fromJson(file: string, text: string): TokenKey[] {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (thrown) {
    // The message may quote the file, so only its position is used.
    const at = /position (\d+)/.exec(String(thrown))?.[1];
    throw new KeyFileError(`${file}:${lineAt(text, at === undefined ? text.length : Number(at))} is not valid JSON`);
  }
  const { keys, kty } = json as { keys?: unknown; kty?: unknown };
  const list = Array.isArray(json) ? json : Array.isArray(keys) ? keys : kty === undefined ? undefined : [json];
  if (list !== undefined) return list.flatMap((jwk: unknown, i) => jwkKey(`${file}: key ${i + 1}`, jwk));
  return Object.entries(json as object).map(([id, pem]) => {
    if (typeof pem !== 'string' || !pem.includes('-----BEGIN '))
      throw new KeyFileError(`${file} is JSON, but not a JWKS: expected {"keys": [...]}`);
    return pemKey(`${file}: ${JSON.stringify(id.slice(0, 100))}`, pem, id);
  });
}

function jwkKey(where: string, given: unknown): TokenKey[] {
  if (typeof given !== 'object' || given === null) throw new KeyFileError(`${where} is not a JWK`);
  const jwk = given as Jwk;
  if (
    jwk.use === 'enc' ||
    (Array.isArray(jwk.key_ops) && !jwk.key_ops.includes('verify') && !jwk.key_ops.includes('sign'))
  )
    return [];
  const id = typeof jwk.kid === 'string' ? jwk.kid : undefined;
  const named = id === undefined ? where : `${where} (kid ${JSON.stringify(id.slice(0, 100))})`;
  if (jwk.kty === 'oct')
    throw new KeyFileError(
      `${named} is a shared secret, with which anybody who reads this file could sign tokens: sign them with a ` +
        'private key instead',
    );
  if (jwk.d !== undefined) throw new KeyFileError(`${named} ${PRIVATE}`);
  const key = usable(
    named,
    imported(named, () => createPublicKey({ key: jwk, format: 'jwk' })),
    id,
  );
  if (jwk.alg === undefined) return [key];
  const algorithms = key.algorithms.filter((algorithm) => algorithm === jwk.alg);
  if (algorithms.length === 0)
    throw new KeyFileError(`${named} has an alg that does not match the key: expected ${key.algorithms.join(', ')}`);
  return [{ ...key, algorithms }];
}

// --- both

function usable(where: string, key: KeyObject, id: string | undefined): TokenKey {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (type === 'rsa') {
    const bits = details?.modulusLength ?? 0;
    if (bits < RSA_BITS_MIN)
      throw new KeyFileError(`${where} is an RSA key of ${bits} bits: it needs at least ${RSA_BITS_MIN}`);
    return { key, id, algorithms: OF_RSA };
  }
  const algorithms =
    type === 'ed25519' ? ['EdDSA', 'Ed25519'] : type === 'ec' ? OF_CURVES[details?.namedCurve ?? ''] : undefined;
  if (algorithms === undefined)
    throw new KeyFileError(
      `${where} has an unsupported key type (${details?.namedCurve ?? type}): expected RSA, P-256, P-384, ` +
        'P-521 or Ed25519',
    );
  return { key, id, algorithms };
}
