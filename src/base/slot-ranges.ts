// Sets of hash slots as ranges, and their text, as in CLUSTER NODES: "0-8191 9000".

export const SLOTS = 16_384;

/** Both ends belong to the range. */
export type SlotRange = readonly [first: number, last: number];

export const ALL_SLOTS: readonly SlotRange[] = [[0, SLOTS - 1]];

/** Returns the slots that pass the test as ascending ranges that do not touch. */
export function slotRangesWhere(test: (slot: number) => boolean): SlotRange[] {
  const ranges: SlotRange[] = [];
  for (let slot = 0; slot < SLOTS; slot++) {
    if (!test(slot)) continue;
    const first = slot;
    while (slot + 1 < SLOTS && test(slot + 1)) slot++;
    ranges.push([first, slot]);
  }
  return ranges;
}

/** Takes ranges in any order, and returns their slots as ascending ranges that do not touch. */
export function mergedSlotRanges(ranges: readonly SlotRange[]): SlotRange[] {
  const merged: [number, number][] = [];
  for (const [first, last] of ranges.toSorted((a, b) => a[0] - b[0])) {
    const before = merged.at(-1);
    if (before !== undefined && first <= before[1] + 1) before[1] = Math.max(before[1], last);
    else merged.push([first, last]);
  }
  return merged;
}

/** Reads ranges between spaces or commas, in any order, and merges them. Returns undefined for a faulty one. */
export function parseSlotRanges(text: string): SlotRange[] | undefined {
  const ranges: SlotRange[] = [];
  for (const [range] of text.matchAll(/[^ ,]+/g)) {
    const [, from, to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(range) ?? [];
    const [first, last] = [Number(from), Number(to)];
    if (!(first <= last && last < SLOTS)) return undefined;
    ranges.push([first, last]);
  }
  return mergedSlotRanges(ranges);
}

export const slotRangesText = (ranges: readonly SlotRange[]): string =>
  ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(' ');

export const slotCount = (ranges: readonly SlotRange[]): number =>
  ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);

/** Returns part `part`, from 0, of `parts` equal parts of all slots. */
export const shareOfSlots = (part: number, parts: number): SlotRange => [
  Math.round((SLOTS * part) / parts),
  Math.round((SLOTS * (part + 1)) / parts) - 1,
];
