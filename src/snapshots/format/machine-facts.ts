// Number of keys and state of the data of a machine, while nothing is applied to it.
import { settingNamesAt } from '../../base/replicated-settings.ts';
import type { Machine } from '../../engine/machine/machine.ts';

export function keysOf({ keyspace }: Machine): number {
  return keyspace.visibleDatabases.reduce((keys, { size, forgottenKeys }) => keys + size + forgottenKeys, 0);
}

/** Returns a text that differs if data or settings do. Ignores records about the log itself (terms, publishing). */
export function dataOf(machine: Machine): string {
  if (!machine.bootstrapped) return '';
  const { low, high } = machine.keyspace.digest();
  return `${low} ${high} ${JSON.stringify(settingNamesAt(machine.version).map((name) => [name, machine.settings[name]]))}`;
}
