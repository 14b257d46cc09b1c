// Immutable sets of hash slots. `has` is on the path of every command of a shard.
import { must } from './assert.ts';
import {
  ALL_SLOTS,
  mergedSlotRanges,
  parseSlotRanges,
  slotCount,
  type SlotRange,
  slotRangesText,
  SLOTS,
} from './slot-ranges.ts';

/** Longest text that is parsed. The text of any set is shorter. */
const TEXT_BYTES_MAX = 6 * SLOTS;

export class SlotSet {
  // tsc compiles the class's own name to an alias that is not yet set here.
  static readonly NONE: SlotSet = new this([]);
  static readonly ALL: SlotSet = new this(ALL_SLOTS);

  /** Ascending ranges that do not touch. */
  readonly ranges: readonly SlotRange[];
  readonly size: number;
  readonly text: string;
  #members: Uint8Array | undefined;

  private constructor(ranges: readonly SlotRange[]) {
    this.ranges = ranges;
    this.size = slotCount(ranges);
    this.text = slotRangesText(ranges);
  }

  /** Takes ranges in any order. */
  static of(ranges: readonly SlotRange[]): SlotSet {
    return new SlotSet(mergedSlotRanges(ranges));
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

  get isEmpty(): boolean {
    return this.size === 0;
  }

  has(slot: number): boolean {
    return (this.#members ??= membersOf(this.ranges))[slot] === 1;
  }

  with(other: SlotSet): SlotSet {
    return SlotSet.of([...this.ranges, ...other.ranges]);
  }

  without(other: SlotSet): SlotSet {
    return other.isEmpty ? this : this.#complement.with(other).#complement;
  }

  common(other: SlotSet): SlotSet {
    return this.without(other.#complement);
  }

  get #complement(): SlotSet {
    const gaps: SlotRange[] = [];
    let next = 0;
    for (const [first, last] of [...this.ranges, [SLOTS, SLOTS] as const]) {
      if (first > next) gaps.push([next, first - 1]);
      next = last + 1;
    }
    return new SlotSet(gaps);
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

function membersOf(ranges: readonly SlotRange[]): Uint8Array {
  const members = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) members.fill(1, first, last + 1);
  return members;
}
