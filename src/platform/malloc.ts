// Makes glibc's malloc give freed memory back to the system. It keeps what dead buffers once took, unless that lies at
// the end of its heap. Other allocators lack these functions, and give memory back by themselves.
import { MiB } from '../base/limits.ts';
import { cFunction } from './c-library.ts';

/** Parameters of `mallopt`. */
const [M_TRIM_THRESHOLD, M_MMAP_THRESHOLD] = [-1, -3];
/** Length from which a buffer gets pages of its own, and most free memory that stays at the end of a heap. */
const [LARGE_BYTES, KEPT_BYTES] = [1.25 * MiB, 8 * MiB];

const mallocTrim = cFunction('malloc_trim', { arguments: ['u64'], return: 'i32' });
const mallopt = cFunction('mallopt', { arguments: ['i32', 'i32'], return: 'i32' });

/** Gives back the free pages of all threads' heaps. */
export const trimHeaps = (): void => void mallocTrim?.(0n);

/** Gives each large buffer back as soon as it is freed. Each new one then pays for its page faults. */
export function releaseLargeBuffersAtOnce(): void {
  mallopt?.(M_MMAP_THRESHOLD, LARGE_BYTES);
  // A fixed threshold would leave this one at 128 KiB, and every smaller buffer would pay for its pages too.
  mallopt?.(M_TRIM_THRESHOLD, KEPT_BYTES);
}
