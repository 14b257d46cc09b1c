// Assertions, which stay on in production. A failure is a broken invariant and ends the process, or the run in a
// simulation. Never use one for bad input.

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Throws AssertionError unless `condition`. On hot paths pass the message as a function, which is only called on
 * failure.
 */
export function assert(condition: unknown, message?: string | (() => string)): asserts condition {
  if (!condition) {
    throw new AssertionError(typeof message === 'function' ? message() : (message ?? 'assertion failed'));
  }
}

/** Error caused by this process's memory or its layout. Other nodes do not have it. */
export class LocalFault extends AssertionError {}

/**
 * Asserts a condition that depends on more than the log, as all of src/store/memory does. A failure ends this node
 * alone.
 */
export function assertLocal(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) throw new LocalFault(typeof message === 'function' ? message() : message);
}

/**
 * Returns true if other nodes may apply the same command without this error: available memory and stack are local too.
 */
export function isLocalFault(thrown: unknown): boolean {
  return (
    thrown instanceof LocalFault ||
    // Not protocol: V8 gives these errors no code.
    (thrown instanceof RangeError && /allocation failed|out of memory|call stack/i.test(thrown.message))
  );
}

/** Throws; for the default branch of an exhaustive switch, and for code that no input can reach. */
export function unreachable(value?: never, message = 'unreachable'): never {
  throw new AssertionError(value === undefined ? message : `${message}: ${String(value)}`);
}

export function must<T>(value: T | undefined | null, message: string | (() => string) = 'value is missing'): T {
  if (value === undefined || value === null) {
    throw new AssertionError(typeof message === 'function' ? message() : message);
  }
  return value;
}
