// Finds the members of a packed object by name. Hot: indexes typed arrays directly.
import type { KeyedHash } from '../../../store/memory/hash.ts';
import { type Meter, Ticks } from './meter.ts';
import { CONTAINER_HEAD_BYTES, countAt, endOf, textAt } from './packed.ts';

/** Most members that are searched one by one for each of many names. */
const SCANNED_MAX = 8;

function areSameNames(a: Uint8Array, aAt: number, b: Uint8Array, bAt: number): boolean {
  if (a[aAt] !== b[bAt]) return false;
  const length = endOf(a, aAt) - aAt;
  for (let i = 1; i < length; i++) if (a[aAt + i] !== b[bAt + i]) return false;
  return true;
}

/** Returns the position of the first member whose name equals the packed string at name[nameAt]; otherwise −1. */
export function findMember(bytes: Uint8Array, object: number, name: Uint8Array, nameAt: number, meter: Meter): number {
  const end = endOf(bytes, object);
  const nameTicks = Ticks.value + (endOf(name, nameAt) - nameAt) * Ticks.compared;
  for (let at = object + CONTAINER_HEAD_BYTES; at < end; at = endOf(bytes, endOf(bytes, at))) {
    meter.spend(bytes[at] === name[nameAt] ? nameTicks : Ticks.value);
    if (areSameNames(bytes, at, name, nameAt)) return at;
  }
  return -1;
}

/** Table of an object's members, for many lookups. Of members with one name it has the last. */
export class Members {
  /** Number of different names. */
  size = 0;
  readonly #bytes: Uint8Array;
  readonly #hasher: KeyedHash | undefined;
  /** Open addressing: positions of members, or 0. Without a hasher all begin at slot 0, which makes it a list. */
  readonly #slots: Uint32Array | number[];

  /** The work depends on the hasher's key only by chance, so the meter need not count it exactly. */
  constructor(bytes: Uint8Array, object: number, hasher: KeyedHash, meter: Meter) {
    const count = countAt(bytes, object);
    const end = endOf(bytes, object);
    meter.spend(4 * count * Ticks.value);
    this.#bytes = bytes;
    this.#hasher = count > SCANNED_MAX ? hasher : undefined;
    this.#slots =
      count > SCANNED_MAX ? new Uint32Array(4 << (31 - Math.clz32(count))) : new Array<number>(2 * SCANNED_MAX).fill(0);
    for (let at = object + CONTAINER_HEAD_BYTES; at < end; at = endOf(bytes, endOf(bytes, at))) {
      meter.spend((endOf(bytes, at) - at) * Ticks.text);
      const slot = this.#slotOf(bytes, at);
      if (this.#slots[slot] === 0) this.size++;
      this.#slots[slot] = at;
    }
  }

  /** Returns the position of the member with the name of the packed string at name[nameAt]; otherwise −1. */
  find(name: Uint8Array, nameAt: number): number {
    return this.#slots[this.#slotOf(name, nameAt)] || -1;
  }

  #slotOf(name: Uint8Array, nameAt: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = (this.#hasher?.hash(name, textAt(name, nameAt), endOf(name, nameAt)) ?? 0) & mask;
    while (slots[slot] !== 0 && !areSameNames(this.#bytes, slots[slot]!, name, nameAt)) slot = (slot + 1) & mask;
    return slot;
  }
}
