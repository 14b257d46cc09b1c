// Text in the values that the log store keeps beside the log, each under a name.
import type { LogStore } from '../../base/interfaces/log-store.ts';

export type NamedValue = readonly [name: string, value: Uint8Array];

export const namedValue = (name: string, text: string | number): NamedValue => [
  name,
  new TextEncoder().encode(String(text)),
];

/** Returns undefined if the store has no value of that name. */
export function storedText(store: Pick<LogStore, 'meta'>, name: string): string | undefined {
  const bytes = store.meta(name);
  return bytes && new TextDecoder().decode(bytes);
}
