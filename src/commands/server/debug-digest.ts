// DEBUG DIGEST and DIGEST-VALUE, equal to those of redis-server: SHA-1 of keys and values, mixed if their order
// counts, otherwise xored. Includes expired keys that are not deleted yet. Reads everything in one go, so only for
// tests and comparisons with Redis.
import { formatDouble17, type ReplyForms } from '../../base/double.ts';
import { SHA1_BYTES, sha1Latin1 } from '../../base/sha.ts';
import { shortestFloatText } from '../../base/shortest-double.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueDigest } from '../../store/keyspace/value-type.ts';

const EXPIRE = Buffer.from('!!expire!!', 'latin1');
const FIELD_EXPIRE = Buffer.from('!!hexpire!!', 'latin1');

/** Redis's numbers of the types where they are not Holdfast's. The values of all modules share one. */
const REDIS_MODULE = 5;
const REDIS_STREAM = 6;

export class DatasetDigest {
  readonly #keyspace: Keyspace;
  readonly #value = new Uint8Array(SHA1_BYTES);
  readonly #element = new Uint8Array(SHA1_BYTES);
  readonly #word = new Uint8Array(4);
  readonly #scoreText: (score: number) => string;

  /** Scores count by their text, which is that of Redis 7.0 unless `forms` says otherwise. */
  constructor(keyspace: Keyspace, forms?: ReplyForms) {
    this.#scoreText = forms?.hasRedis8Forms === true ? shortestFloatText : formatDouble17;
    this.#keyspace = keyspace;
  }

  all(): string {
    const keyspace = this.#keyspace;
    const total = new Uint8Array(SHA1_BYTES);
    for (let number = 0; number < keyspace.databases; number++) {
      const database = keyspace.database(number);
      if (database.size === 0) continue;
      this.#mixWord(total, number);
      for (let position = 0; position < database.size; position++) {
        keyspace.relieve();
        const h = database.at(position);
        const value = this.#value.fill(0);
        const { bytes, start, end } = keyspace.keySpan(h);
        this.#mix(value, bytes, start, end);
        this.#xorValue(value, h);
        this.#xor(total, value, 0, SHA1_BYTES);
      }
    }
    return hexadecimal(total);
  }

  /** Covers the value and whether it has a deadline; zeros without a key. */
  value(h: Handle): string {
    const value = this.#value.fill(0);
    if (h !== 0) this.#xorValue(value, h);
    return hexadecimal(value);
  }

  /** Leaves the deadline out, and covers the contents of every type. */
  valueAlone(h: Handle): string {
    const value = this.#value.fill(0);
    this.#xorElements(value, h, true);
    return hexadecimal(value);
  }

  #xorValue(digest: Uint8Array, h: Handle): void {
    this.#xorElements(digest, h, this.#keyspace.definition(h).module?.hasDigest !== false);
    if (this.#keyspace.expiryMs(h) !== -1) this.#xor(digest, EXPIRE, 0, EXPIRE.length);
  }

  #xorElements(digest: Uint8Array, h: Handle, withContents: boolean): void {
    const keyspace = this.#keyspace;
    const { module, type } = keyspace.definition(h);
    this.#mixWord(digest, module !== undefined ? REDIS_MODULE : type === ValueType.stream ? REDIS_STREAM : type);
    if (withContents) keyspace.values(type).digest(h, this.#into(digest));
  }

  #into(digest: Uint8Array): ValueDigest {
    const element = this.#element;
    return {
      scoreText: this.#scoreText,
      mix: (bytes, start, end) => this.#mix(digest, bytes, start, end),
      add: (bytes, start, end) => this.#xor(digest, bytes, start, end),
      addPair: (a, aStart, aEnd, b, bStart, bEnd, hasDeadline) => {
        this.#mix(element.fill(0), a, aStart, aEnd);
        this.#mix(element, b, bStart, bEnd);
        if (hasDeadline === true) this.#xor(element, FIELD_EXPIRE, 0, FIELD_EXPIRE.length);
        this.#xor(digest, element, 0, SHA1_BYTES);
      },
    };
  }

  /** Adds bytes whose order counts. */
  #mix(digest: Uint8Array, bytes: Uint8Array, start: number, end: number): void {
    this.#xor(digest, bytes, start, end);
    const hash = sha1Latin1(digest);
    for (let i = 0; i < SHA1_BYTES; i++) digest[i] = hash.charCodeAt(i);
  }

  #mixWord(digest: Uint8Array, value: number): void {
    this.#word[2] = value >>> 8;
    this.#word[3] = value;
    this.#mix(digest, this.#word, 0, 4);
  }

  /** Adds bytes whose order does not count. */
  #xor(digest: Uint8Array, bytes: Uint8Array, start: number, end: number): void {
    const hash = sha1Latin1(bytes.subarray(start, end));
    for (let i = 0; i < SHA1_BYTES; i++) digest[i]! ^= hash.charCodeAt(i);
  }
}

function hexadecimal(digest: Uint8Array): string {
  return Buffer.from(digest.buffer, digest.byteOffset, digest.length).toString('hex');
}
