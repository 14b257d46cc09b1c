// SHA-1 and SHA-256. Both are functions of their argument alone, so replicated code may use them.
import { createHmac, hash, scrypt, scryptSync } from 'node:crypto';

export const SHA1_BYTES = 20;

/** Returns the hash as one character per byte: a string costs half as much as a new Buffer. */
export const sha1Latin1 = (bytes: Uint8Array): string => hash('sha1', bytes, 'binary');

/** Hashes a text with one character per byte. */
export const sha1Hex = (text: string): string => hash('sha1', Buffer.from(text, 'latin1'));

/** Hashes a text with one character per byte. */
export const sha256Hex = (text: string): string => hash('sha256', Buffer.from(text, 'latin1'));

/** Returns the HMAC-SHA-256 of a text. */
export const hmacHex = (key: string, text: string): string => createHmac('sha256', key).update(text).digest('hex');

const SLOW_SALT = 'holdfast';
const SLOW_BYTES = 16;
const SLOW_COST = { N: 4096 };

/** Hashes a secret so that each guess costs milliseconds. The salt is fixed, since nodes compare the results. */
export const slowHashHex = (text: string): string => scryptSync(text, SLOW_SALT, SLOW_BYTES, SLOW_COST).toString('hex');

/** Makes the same hash in the thread pool, so replicated code must not use it. */
export function slowHashLater(text: string, done: (hex: string) => void): void {
  scrypt(text, SLOW_SALT, SLOW_BYTES, SLOW_COST, (error, key) => {
    if (error !== null) throw error;
    done(key.toString('hex'));
  });
}
