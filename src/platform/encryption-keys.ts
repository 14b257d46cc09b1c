// File with the keys for src/snapshots/stores/encrypted-store.ts, one per line.
//
//   # ID      32 bytes, as 64 hex digits or in base64 (openssl rand -hex 32)
//   2026-01   8f0c…
//   2026-11   3b77…
//   plain
//
// The last key encrypts, all decrypt. To rotate, append a line; remove one only when no object uses its id any more.
// The line `plain` allows unencrypted objects, for stores that have some from before the first key. Without it they are
// refused, since anyone with write access could forge them.
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { OperationalError, errorText } from '../base/errors.ts';
import { savedText } from './text-file.ts';

const ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const KEY_BYTES = 32;

export class EncryptionKeys {
  /** Path of the file, for messages. */
  readonly path: string;
  /** Oldest first. */
  readonly ids: readonly string[];
  readonly newest: { readonly id: string; readonly key: Uint8Array };
  readonly plain: 'refused' | 'readable';
  readonly #keys: ReadonlyMap<string, Uint8Array>;

  /** `text`: content of the file at `path`. */
  constructor(text: string, path: string) {
    const keys = new Map<string, Uint8Array>();
    let newest: { id: string; key: Uint8Array } | undefined;
    let plain: EncryptionKeys['plain'] = 'refused';
    text.split(/\r\n?|\n/).forEach((line, at) => {
      const tokens = line.replace(/#.*/, '').trim().split(/\s+/);
      if (tokens[0] === '') return;
      if (tokens.length === 1 && tokens[0] === 'plain') {
        plain = 'readable';
        return;
      }
      const where = `${path}, line ${at + 1}`;
      const [id = '', encoded = ''] = tokens;
      // Messages must never contain the key.
      if (tokens.length !== 2) throw refuse(`${where}: a line must be an id and a key, not ${tokens.length} words`);
      if (!ID.test(id))
        throw refuse(`${where}: an id must have 1 to 63 letters, digits and . _ -, and begin with a letter or a digit`);
      if (keys.has(id)) throw refuse(`${where}: key ${id} appears twice; a new key needs its own id`);
      newest = { id, key: decodeKey(encoded, `${where}: key ${id}`) };
      keys.set(id, newest.key);
    });
    if (newest === undefined)
      throw refuse(`${path} has no key; write a line with an id and 32 random bytes in hex (openssl rand -hex 32)`);
    this.path = path;
    this.plain = plain;
    this.ids = [...keys.keys()];
    this.newest = newest;
    this.#keys = keys;
  }

  /** Hash of all keys with their ids, in their order. */
  get fingerprint(): string {
    const hash = createHash('sha256');
    for (const [id, key] of this.#keys) hash.update(`${id} `).update(key);
    return hash.digest('hex');
  }

  byId(id: string): Uint8Array | undefined {
    return this.#keys.get(id);
  }
}

export function readEncryptionKeys(path: string): EncryptionKeys {
  let text: string;
  try {
    text = savedText(fs.readFileSync(path));
  } catch (thrown) {
    throw refuse(
      `the key file ${path} cannot be read: ${errorText(thrown)}; check the path and its permissions`,
      thrown,
    );
  }
  return new EncryptionKeys(text, path);
}

function decodeKey(encoded: string, what: string): Uint8Array {
  const isHex = /^[0-9a-f]{64}$/i.test(encoded);
  const key = isHex ? Buffer.from(encoded, 'hex') : Buffer.from(encoded, 'base64');
  const isBase64 = /^[A-Za-z0-9+/]{43}=$/.test(encoded);
  if ((!isHex && !isBase64) || key.length !== KEY_BYTES)
    throw refuse(`${what}: a key must be 32 bytes, as 64 hex digits or as 44 characters of base64`);
  return key;
}

function refuse(text: string, cause?: unknown): OperationalError {
  return new OperationalError('CONFIG', text, cause === undefined ? undefined : { cause });
}
