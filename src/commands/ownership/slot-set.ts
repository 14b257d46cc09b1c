// Immutable sets of hash slots. `has` is on the path of every command of a shard.
import { must } from '../../base/assert.ts';
import {
  ALL_SLOTS,
  parseSlotRanges,
  slotCount,
  type SlotRange,
  slotRangesText,
  slotRangesWhere,
  SLOTS,
} from '../../base/slot-ranges.ts';

/** Longest text that is parsed. The text of any set is shorter. */
const TEXT_BYTES_MAX = 6 * SLOTS;

export class SlotSet {
  static readonly NONE = new SlotSet([]);
  static readonly ALL = new SlotSet(ALL_SLOTS);

  /** Ascending ranges that do not touch. */
  readonly ranges: readonly SlotRange[];
  readonly size: number;
  readonly text: string;
  readonly #members = new Uint8Array(SLOTS);

  private constructor(ranges: readonly SlotRange[]) {
    this.ranges = ranges;
    this.size = slotCount(ranges);
    this.text = slotRangesText(ranges);
    for (const [first, last] of ranges) this.#members.fill(1, first, last + 1);
  }

  /** Takes ranges in any order. */
  static of(ranges: readonly SlotRange[]): SlotSet {
    return SlotSet.#where(new SlotSet(ranges), () => true);
  }

  /** Returns undefined for a malformed text. */
  static parse(text: string): SlotSet | undefined {
    const ranges = text.length > TEXT_BYTES_MAX ? undefined : parseSlotRanges(text);
    return ranges && new SlotSet(ranges);
  }

  /** Takes the text of a set, or one that `parse` has accepted. */
  static ofText(text: string): SlotSet {
    return must(SlotSet.parse(text), 'the text of a set of slots must parse');
  }

  static #where(set: SlotSet, test: (slot: number) => boolean): SlotSet {
    return set.isEmpty ? set : new SlotSet(slotRangesWhere((slot) => set.has(slot) && test(slot)));
  }

  get isEmpty(): boolean {
    return this.size === 0;
  }

  has(slot: number): boolean {
    return this.#members[slot] === 1;
  }

  with(other: SlotSet): SlotSet {
    return other.isEmpty ? this : SlotSet.#where(SlotSet.ALL, (slot) => this.has(slot) || other.has(slot));
  }

  without(other: SlotSet): SlotSet {
    return other.isEmpty ? this : SlotSet.#where(this, (slot) => !other.has(slot));
  }

  common(other: SlotSet): SlotSet {
    return other.isEmpty ? other : SlotSet.#where(this, (slot) => other.has(slot));
  }

  /** Returns the lowest `count` slots. */
  first(count: number): SlotSet {
    let left = count;
    const ranges: SlotRange[] = [];
    for (const [first, last] of this.ranges) {
      if (left <= 0) break;
      ranges.push([first, Math.min(last, first + left - 1)]);
      left -= last - first + 1;
    }
    return new SlotSet(ranges);
  }
}
