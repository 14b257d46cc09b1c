// Frees the blocks of a large file without stalling other writers of its disk.
import { setTimeout as after } from 'node:timers/promises';
import { MiB } from '../base/limits.ts';

/** Bytes freed at once. Freeing blocks delays writes: by 7 to 30 ms for 16 MiB. */
const FREED_BYTES = 2 * MiB;
const REST_MS = 5;

/** Shortens a file of this length in steps, until one step is left or `isGivenUp` says so. */
export async function freeGradually(
  bytes: number,
  truncate: (length: number) => Promise<void>,
  isGivenUp: () => boolean = () => false,
): Promise<void> {
  for (let left = bytes - FREED_BYTES; left > 0 && !isGivenUp(); left -= FREED_BYTES) {
    await truncate(left);
    await after(REST_MS, undefined, { ref: false });
  }
}
