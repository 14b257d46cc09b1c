// Finds the heaviest keys of a stream in bounded memory: Space-Saving (Metwally, Agrawal, El Abbadi 2005), with
// evictions in batches. A new key's rank starts at that of the heaviest evicted one, so a key that becomes hot late
// still gets in.
//
// What must hold: a reported weight is never too high. It is exact while at most TALLY_KEYS_MAX keys have been seen.
import type { WeightedKey } from '../../commands/server/watching.ts';
import type { Args } from '../../resp/args.ts';

export const TALLY_KEYS_MAX = 4096;
/** Longer keys are counted and shown by their first bytes. */
export const TALLY_KEY_BYTES_MAX = 1024;

interface Entry {
  readonly key: string;
  /** Weight since the key came in. */
  weight: number;
  /** Most weight that the key can have had before. */
  readonly before: number;
}

export class KeyTally {
  readonly #entries = new Map<string, Entry>();
  #evictedRank = 0;

  add(key: string, weight: number): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      entry.weight += weight;
      return;
    }
    if (this.#entries.size === TALLY_KEYS_MAX) this.#evictHalf();
    this.#entries.set(key, { key, weight, before: this.#evictedRank });
  }

  #evictHalf(): void {
    const rankOf = ({ before, weight }: Entry): number => before + weight;
    const evicted = [...this.#entries.values()].sort((a, b) => rankOf(b) - rankOf(a)).slice(TALLY_KEYS_MAX / 2);
    this.#evictedRank = rankOf(evicted[0]!);
    for (const { key } of evicted) this.#entries.delete(key);
  }

  weightOf(key: string): number {
    return this.#entries.get(key)?.weight ?? 0;
  }

  /** Returns them heaviest first. */
  heaviest(count: number): WeightedKey[] {
    return [...this.#entries.values()].sort((a, b) => b.weight - a.weight).slice(0, count);
  }
}

/** Returns the key at argument `i` for a tally, as latin1. */
export const talliedKey = (args: Args, i: number): string =>
  Buffer.from(args.view(i).subarray(0, TALLY_KEY_BYTES_MAX)).toString('latin1');
