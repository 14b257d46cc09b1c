// Gives freed memory back to the system. glibc's malloc keeps what dead buffers once took, unless it lies at the end of
// its heap. Other allocators have no `malloc_trim`, and give memory back by themselves.
import { cFunction } from './c-library.ts';
import { collectGarbage } from './collect-garbage.ts';

/** Time in which V8 frees dead buffers after a collection, on another thread. */
const SWEEP_MS = 30;

const mallocTrim = cFunction('malloc_trim', { arguments: ['u64'], return: 'i32' });
const trim = (): void => void mallocTrim?.(0n);

/** Stops this thread for some tens of milliseconds. */
export function releaseMemory(): void {
  collectGarbage();
  trim();
  setTimeout(trim, SWEEP_MS).unref();
}
