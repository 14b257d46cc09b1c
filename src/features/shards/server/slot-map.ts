// Map from slots to shards, as this node tells it to clients. It only follows what the shards say of themselves, and
// decides nothing: a wrong entry costs a client one more MOVED.
//
// What must hold: a slot that once had an owner keeps one. Reports are of different moments, so a slot on its way may
// be in none, and client libraries fail on a map with gaps.
import { SLOTS, slotRangesWhere, type SlotRange } from '../../../base/slot-ranges.ts';

export interface Claim {
  readonly name: string;
  readonly slots: readonly SlotRange[];
}

export class SlotMap {
  readonly #owners = new Array<string | undefined>(SLOTS).fill(undefined);
  /** Claims of the last update, to skip the next if nothing has changed. */
  #claimed = '';
  #ranges = new Map<string, readonly SlotRange[]>();

  /** Takes the shards' claims. If two name the same slot, the later in the list wins. */
  update(claims: readonly Claim[]): void {
    const claimed = claims.map(({ name, slots }) => `${name} ${slots.join()}`).join(';');
    if (claimed === this.#claimed) return;
    this.#claimed = claimed;
    for (const { name, slots } of claims) for (const [first, last] of slots) this.#owners.fill(name, first, last + 1);
    this.#ranges = new Map();
  }

  ownerOf(slot: number): string | undefined {
    return this.#owners[slot];
  }

  slotsOf(name: string): readonly SlotRange[] {
    let ranges = this.#ranges.get(name);
    if (ranges === undefined) this.#ranges.set(name, (ranges = slotRangesWhere((slot) => this.#owners[slot] === name)));
    return ranges;
  }
}
