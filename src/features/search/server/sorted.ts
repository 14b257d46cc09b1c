// Sorts in slices.
import type { Pace, Work } from './pace.ts';

/** Merge sort, which keeps the order of equal items. It may overwrite `items`. */
export function* sorted<Item>(items: Item[], compare: (a: Item, b: Item) => number, pace: Pace): Work<Item[]> {
  let [from, to] = [items, items.slice()];
  for (let width = 1; width < items.length; width *= 2, [from, to] = [to, from])
    for (let start = 0; start < items.length; start += 2 * width) {
      const [middle, end] = [Math.min(items.length, start + width), Math.min(items.length, start + 2 * width)];
      for (let at = start, left = start, right = middle; at < end; at++) {
        const takesLeft = right === end || (left < middle && compare(from[left]!, from[right]!) <= 0);
        to[at] = from[takesLeft ? left++ : right++]!;
        if (pace.spend(10)) yield;
      }
    }
  return from;
}
