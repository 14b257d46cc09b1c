// Random samples for HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. Their heap memory does not grow with the data.
import type { Prng } from '../../base/prng.ts';

/** Limit with repetition: more would block the node. Redis has none. */
export const SAMPLE_SIZE_MAX = 10_000_000;
/** Most positions that are remembered in a set; more are marked in a bitmap outside the heap. */
const SMALL_SAMPLE_MAX = 1024;

/** Picks `count` different positions. `size` must be much larger, since repeated draws are thrown away. */
export function drawDistinct(random: Prng, count: number, size: number, visit: (position: number) => void): void {
  const few = new Set<number>();
  const many = new Uint8Array(count > SMALL_SAMPLE_MAX ? Math.ceil(size / 8) : 0);
  for (let left = count; left > 0;) {
    const position = random.below(size);
    if (count <= SMALL_SAMPLE_MAX) {
      if (few.has(position)) continue;
      few.add(position);
    } else {
      const bit = 1 << (position & 7);
      if ((many[position >>> 3]! & bit) !== 0) continue;
      many[position >>> 3]! |= bit;
    }
    visit(position);
    left--;
  }
}

/**
 * Picks many of `size` elements in one pass (Knuth's selection sampling). `next` goes to the next element, `visit`
 * takes it.
 */
export function selectInOrder(random: Prng, count: number, size: number, next: () => void, visit: () => void): void {
  for (let left = size, wanted = count; wanted > 0; left--) {
    next();
    if (random.below(left) >= wanted) continue;
    visit();
    wanted--;
  }
}
