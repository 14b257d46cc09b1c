// Finds keys, and remembers where recent ones were in the order of their table. A script names the same few keys again
// and again, and the price of a call looks at them too. From its third lookup on, a key needs no keyed hash or search.
//
// What must hold: a remembered position is only a guess, which counts if the record that is there now has the key. So
// no change has to be reported here, and keys that are chosen to collide only miss. Hot: indexes typed arrays directly.
import type { Dictionary } from '../memory/dictionary.ts';
import type { KeyedHash } from '../memory/hash.ts';
import { SEGMENT_SHIFT } from '../memory/segments.ts';
import type { Records } from './record.ts';
import type { Handle } from './types.ts';

const SLOT_BITS = 8;

/** Returns a cheap tag of a key: from its length and its last four bytes, where keys mostly differ. */
function tagOf(bytes: Uint8Array, start: number, end: number): number {
  let last = 0;
  for (let i = Math.max(start, end - 4); i < end; i++) last = (last << 8) | bytes[i]!;
  return Math.imul(last ^ ((end - start) << 26), 0x9e37_79b1);
}

export class RecentKeys {
  readonly #dictionary: Dictionary;
  readonly #hasher: KeyedHash;
  readonly #records: Records;
  /** Tag of the key for which a slot's position is tried. An inverted tag belongs to another slot, so no key has it. */
  readonly #tags = new Int32Array(1 << SLOT_BITS);
  readonly #positions = new Uint32Array(1 << SLOT_BITS);

  constructor(dictionary: Dictionary, hasher: KeyedHash, records: Records) {
    this.#dictionary = dictionary;
    this.#hasher = hasher;
    this.#records = records;
  }

  /**
   * Returns the record of the key bytes[start, end), or 0. `keys`: the words of any database's dictionary. With
   * `comesAgain`, the next lookup is likely for the same key.
   */
  find(keys: Uint32Array, bytes: Uint8Array, start: number, end: number, comesAgain = false): Handle {
    const dictionary = this.#dictionary;
    const tag = tagOf(bytes, start, end);
    const slot = tag >>> (32 - SLOT_BITS);
    const position = this.#positions[slot]!;
    if (this.#tags[slot] === tag && position < dictionary.size(keys, 0)) {
      const guess = dictionary.at(keys, 0, position);
      if (this.#hasKey(guess, bytes, start, end)) return guess;
    }
    const h = dictionary.find(keys, 0, this.#hasher.hash(bytes, start, end), bytes, start, end);
    if (h === 0) return 0;
    // A guess in a large table misses the processor's cache, so only a key that comes twice in a row earns one.
    this.#positions[slot] = dictionary.position(h);
    this.#tags[slot] = comesAgain || this.#positions[slot] === position ? tag : ~tag;
    return h;
  }

  #hasKey(h: Handle, bytes: Uint8Array, start: number, end: number): boolean {
    const records = this.#records;
    if (records.keyLength(h) !== end - start) return false;
    const own = records.memory.bytes[h >>> SEGMENT_SHIFT]!;
    for (let i = records.keyAt(h), j = start; j < end; i++, j++) if (own[i] !== bytes[j]) return false;
    return true;
  }
}
