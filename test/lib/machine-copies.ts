import { onTestFinished, vi } from 'vitest';
import { Machine } from '../../src/engine/machine/machine.ts';

/** Watches the machines that are used from now on. The result tells of each, oldest first, whether it holds memory. */
export function watchMachines(): () => boolean[] {
  const spy = vi.spyOn(Machine.prototype, 'keyspace', 'get');
  onTestFinished(() => spy.mockRestore());
  return () => [...new Set(spy.mock.contexts as Machine[])].map(({ keyspace }) => keyspace.reservedBytes > 0);
}
