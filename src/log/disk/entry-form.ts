// Form of the entries in a segment on disk: plain, or each encrypted by itself. Owns both forms, and the key part in a
// segment's header. log-keys.ts chooses the key.
//
// Encrypted entry:
//  offset size
//    0    12   nonce
//   12     4   bytes of the entry
//   16     …   the entry, encrypted with AES-256-GCM
//    …    16   its tag
// Key part of the header, 112 bytes: length of the key's id (u8), the id in ASCII and zeros up to 63 bytes, salt (32
// random bytes), check (16 bytes). The segment's key (32 bytes) and the check after it are HKDF-SHA-256(the operator's
// key, salt, "holdfast log 1").
//
// What must hold:
// - No nonce is used twice with a key. Each segment has its own salt, and so its own key. Within a segment a nonce is
//   64 random bits, new whenever it is opened, and a rising number. So entries written after a truncated tail, or to a
//   copy of the directory, have other nonces.
// - The check distinguishes a wrong key from damage before any entry is read.
// - Heads of frames are not encrypted: whether a frame is whole, torn or damaged is judged alike in both forms.
import { createCipheriv, createDecipheriv, hkdfSync, randomFillSync } from 'node:crypto';
import { assert, must } from '../../base/assert.ts';
import { ENTRY_HEADER_BYTES, entryRecordBytes } from '../../base/entry.ts';
import { MiB } from '../../base/limits.ts';
import { readUint32, writeUint32 } from '../../base/uint.ts';
import type { EncryptionKeys } from '../../platform/encryption-keys.ts';

const SALT_AT = 64;
const SALT_BYTES = 32;
const CHECK_AT = SALT_AT + SALT_BYTES;
const CHECK_BYTES = 16;
export const KEY_PART_BYTES = CHECK_AT + CHECK_BYTES;
const KEY_BYTES = 32;
const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const DRAWN_BYTES = 8;
const LENGTH_AT = NONCE_BYTES;
const BODY_AT = 16;
const TAG_BYTES = 16;
/** Bytes encrypted in one step, which holds the thread for a few milliseconds. */
const SLICE_BYTES = 4 * MiB;

export interface EntryForm {
  /** Id of the key; undefined if entries are not encrypted. */
  readonly keyId: string | undefined;
  /** Key part for the header of the segment. */
  readonly keyPart: Uint8Array | undefined;
  /** Bytes that an entry takes on disk besides its own. */
  readonly extraBytes: number;
  /** Returns the size of an entry, from its first ENTRY_HEADER_BYTES on disk. */
  entryBytes(start: Uint8Array): number;
  /** Yields undefined after each short step, and finally the bytes to store for `entry`. */
  encode(entry: Uint8Array): Iterable<Uint8Array | undefined>;
  /** Returns the entry, valid as long as `stored` is; undefined if the bytes were not written with this key. */
  decode(stored: Uint8Array): Uint8Array | undefined;
}

export const plainForm: EntryForm = {
  keyId: undefined,
  keyPart: undefined,
  extraBytes: 0,
  entryBytes: (start) => ENTRY_HEADER_BYTES + entryRecordBytes(start),
  encode: (entry) => [entry],
  decode: (stored) => stored,
};

/** Encodes an entry in one go. */
export function encoded(form: EntryForm, entry: Uint8Array): Uint8Array {
  let stored: Uint8Array | undefined;
  for (stored of form.encode(entry));
  return must(stored);
}

export class EncryptedForm implements EntryForm {
  readonly keyId: string;
  readonly extraBytes = BODY_AT + TAG_BYTES;
  readonly keyPart: Uint8Array;
  readonly #key: Uint8Array;
  readonly #check: Uint8Array;
  /** Random part of the nonces, drawn when the first entry is encrypted. */
  #drawn: Uint8Array | undefined;
  /** Number of entries encrypted since. */
  #count = 0;

  /** Creates the form of a new segment. */
  static make({ id, key }: EncryptionKeys['newest']): EncryptedForm {
    const keyPart = new Uint8Array(KEY_PART_BYTES);
    keyPart[0] = id.length;
    keyPart.set(Buffer.from(id, 'latin1'), 1);
    randomFillSync(keyPart, SALT_AT, SALT_BYTES);
    const form = new EncryptedForm(id, key, keyPart);
    keyPart.set(form.#check, CHECK_AT);
    return form;
  }

  /** Returns the form of an existing segment with this key part, or undefined if it was made with another key. */
  static of(id: string, key: Uint8Array, keyPart: Uint8Array): EncryptedForm | undefined {
    const form = new EncryptedForm(id, key, keyPart);
    return Buffer.compare(form.#check, keyPart.subarray(CHECK_AT, CHECK_AT + CHECK_BYTES)) === 0 ? form : undefined;
  }

  private constructor(keyId: string, master: Uint8Array, keyPart: Uint8Array) {
    const made = new Uint8Array(
      hkdfSync('sha256', master, keyPart.subarray(SALT_AT, CHECK_AT), 'holdfast log 1', KEY_BYTES + CHECK_BYTES),
    );
    this.keyId = keyId;
    this.keyPart = keyPart;
    this.#key = made.subarray(0, KEY_BYTES);
    this.#check = made.subarray(KEY_BYTES);
  }

  entryBytes(start: Uint8Array): number {
    return readUint32(start, LENGTH_AT);
  }

  *encode(entry: Uint8Array): Iterable<Uint8Array | undefined> {
    const stored = new Uint8Array(BODY_AT + entry.length + TAG_BYTES);
    this.#writeNonce(stored);
    writeUint32(stored, LENGTH_AT, entry.length);
    const cipher = createCipheriv(CIPHER, this.#key, stored.subarray(0, NONCE_BYTES));
    for (let at = 0; at < entry.length; at += SLICE_BYTES) {
      if (at > 0) yield undefined;
      stored.set(cipher.update(entry.subarray(at, at + SLICE_BYTES)), BODY_AT + at);
    }
    cipher.final();
    stored.set(cipher.getAuthTag(), BODY_AT + entry.length);
    yield stored;
  }

  #writeNonce(stored: Uint8Array): void {
    this.#drawn ??= randomFillSync(new Uint8Array(DRAWN_BYTES));
    assert(this.#count < 2 ** 32, 'a segment must have fewer entries than there are nonces');
    stored.set(this.#drawn);
    writeUint32(stored, DRAWN_BYTES, this.#count++);
  }

  decode(stored: Uint8Array): Uint8Array | undefined {
    const bodyBytes = stored.length - BODY_AT - TAG_BYTES;
    if (bodyBytes < 0 || this.entryBytes(stored) !== bodyBytes) return undefined;
    const decipher = createDecipheriv(CIPHER, this.#key, stored.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES });
    decipher.setAuthTag(stored.subarray(-TAG_BYTES));
    const entry = decipher.update(stored.subarray(BODY_AT, BODY_AT + bodyBytes));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    return entry;
  }
}

/** Returns the id of the key that a segment is encrypted with. */
export const keyIdIn = (keyPart: Uint8Array): string =>
  Buffer.from(keyPart.subarray(1, 1 + keyPart[0]!)).toString('latin1');
