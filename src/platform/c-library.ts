// Finds functions of Linux's C library, for what Node.js has no interface.
import type { FunctionSignature } from 'node:ffi';

/**
 * Returns undefined on another system, or if the library has no such function. Any other failure is thrown, so call it
 * when a module loads: a node then fails at its start, and not under load.
 */
export function cFunction(name: string, signature: FunctionSignature): ((...args: unknown[]) => unknown) | undefined {
  if (process.platform !== 'linux') return undefined;
  // node:ffi warns that it is experimental, which would be a line in the node's log that no operator can act on.
  const { emitWarning } = process as { emitWarning: typeof process.emitWarning };
  process.emitWarning = () => undefined;
  try {
    const { dlopen } = process.getBuiltinModule('node:ffi');
    return dlopen(null, { [name]: signature }).functions[name] as (...args: unknown[]) => unknown;
  } catch (thrown) {
    // The error's code is the same for every failure.
    if (thrown instanceof Error && thrown.message.startsWith('dlsym failed')) return undefined;
    throw thrown;
  } finally {
    process.emitWarning = emitWarning;
  }
}
