// Named value in which the log store keeps this node's promise (src/log/raft/promise.ts): milliseconds, in decimal. The
// previous release carries the value along unread.
import type { LogStore } from '../../base/interfaces/log-store.ts';
import { type NamedValue, namedValue, storedText } from './named-values.ts';

const NAME = 'promise-ms';

/** Returns 0 if the node has stored no promise. */
export const storedPromiseMs = (store: Pick<LogStore, 'meta'>): number => Number(storedText(store, NAME) ?? 0);

export const promiseValue = (ms: number): NamedValue[] => [namedValue(NAME, ms)];
