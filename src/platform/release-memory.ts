// Gives freed memory back to the system. glibc's malloc keeps what dead buffers once took, unless it lies at the end of
// its heap. Other allocators have no `malloc_trim`, and give memory back by themselves.
import { collectGarbage } from './collect-garbage.ts';

/** Time in which V8 frees dead buffers after a collection, on another thread. */
const SWEEP_MS = 30;

let trim: (() => void) | undefined;

function loadTrim(): () => void {
  // node:ffi warns that it is experimental, which would be a line in the node's log that no operator can act on.
  const { emitWarning } = process as { emitWarning: typeof process.emitWarning };
  process.emitWarning = () => undefined;
  try {
    const { dlopen } = process.getBuiltinModule('node:ffi');
    const { functions } = dlopen(null, { malloc_trim: { arguments: ['u64'], return: 'i32' } });
    return () => void functions.malloc_trim(0n);
  } catch {
    // The C library is not glibc, or this Node.js has no FFI.
    return () => undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Stops this thread for some tens of milliseconds. */
export function releaseMemory(): void {
  collectGarbage();
  trim ??= loadTrim();
  trim();
  setTimeout(trim, SWEEP_MS).unref();
}
