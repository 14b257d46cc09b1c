// Named value in which the log store keeps this node's promise (src/log/raft/promise.ts): milliseconds, in decimal. The
// previous release carries the value along unread.
import type { LogStore } from '../../base/interfaces/log-store.ts';

const NAME = 'promise-ms';

/** Returns 0 if the node has stored no promise. */
export function storedPromiseMs(store: Pick<LogStore, 'meta'>): number {
  const bytes = store.meta(NAME);
  return bytes === undefined ? 0 : Number(new TextDecoder().decode(bytes));
}

export function promiseValue(ms: number): [string, Uint8Array][] {
  return [[NAME, new TextEncoder().encode(String(ms))]];
}
