// The floor's keyspace: slots outside the heap, as Holdfast has them, found by a hash of the key. A key overwrites
// whatever else had its slot.
import { HEAD_BYTES } from './replication.mjs';

/** Length of `*3\r\n$3\r\nSET\r\n`. */
export const SET_PREFIX_BYTES = 13;
const SLOT_BYTES = 128;
const SLOTS = 1 << 18;
const FNV_PRIME = 16777619;
const CR = 13;
const ZERO = 48;

/**
 * Returns the length of the bulk string whose `$` is at `at`.
 * @param {Buffer} bytes
 * @param {number} at
 */
export function bulkLength(bytes, at) {
  let length = 0;
  for (let i = at + 1; (bytes[i] ?? CR) !== CR; i++) length = length * 10 + (bytes[i] ?? 0) - ZERO;
  return length;
}

/**
 * Returns where the content of the bulk string at `at` begins.
 * @param {Buffer} bytes
 * @param {number} at
 */
export function bulkStart(bytes, at) {
  let i = at + 2;
  while ((bytes[i] ?? CR) !== CR) i++;
  return i + 2;
}

export class Table {
  #slots = new Uint8Array(SLOT_BYTES * SLOTS);

  /**
   * Applies the SETs of a log entry.
   * @param {Buffer} entry
   */
  apply(entry) {
    const slots = this.#slots;
    for (let at = HEAD_BYTES + SET_PREFIX_BYTES; at < entry.length; at += SET_PREFIX_BYTES) {
      let length = bulkLength(entry, at);
      at = bulkStart(entry, at);
      let hash = 0;
      for (let i = 0; i < length; i++) hash = Math.imul(hash ^ (entry[at + i] ?? 0), FNV_PRIME);
      let to = ((hash >>> 0) % SLOTS) * SLOT_BYTES;
      for (let i = 0; i < length; i++) slots[to++] = entry[at++] ?? 0;
      length = bulkLength(entry, at + 2);
      at = bulkStart(entry, at + 2);
      for (let i = 0; i < length; i++) slots[to++] = entry[at++] ?? 0;
      at += 2;
    }
  }
}
