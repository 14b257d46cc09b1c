// Collects the garbage, and gives the freed memory back to the system.
import { collectGarbage } from './collect-garbage.ts';
import { trimHeaps } from './malloc.ts';

/** Time in which V8 frees dead buffers after a collection, on another thread. */
const SWEEP_MS = 30;

/** Stops this thread for some tens of milliseconds. */
export function releaseMemory(): void {
  collectGarbage();
  trimHeaps();
  setTimeout(trimHeaps, SWEEP_MS).unref();
}
