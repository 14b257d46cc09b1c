// Limits the rate at which a snapshot is stored: at full speed it would take the store's disk or network for seconds,
// and delay the syncs of the log.
//
// What must hold: chunks come whole and in order. Time that passes elsewhere counts as pause, so a slow store or node
// is not slowed further, but no more than CREDIT_MS of it is made up for.
import type { ByteSource } from '../../base/interfaces/object-store.ts';
import type { ChangeSignal } from './change-signal.ts';

/** Longest delay that is made up for, such as a sync or a late timer. */
export const CREDIT_MS = 50;

export async function* paced(
  chunks: ByteSource,
  bytesPerSecond: number,
  signal: ChangeSignal,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const { clock } = signal;
  let dueMs = clock.monotonicMs();
  let bytes = 0;
  for await (const chunk of chunks) {
    onBytes((bytes += chunk.length));
    yield chunk;
    const nowMs = clock.monotonicMs();
    dueMs = Math.max(dueMs + (1000 * chunk.length) / bytesPerSecond, nowMs - CREDIT_MS);
    // The archive needs its turns also if neither the source nor the store ever waits.
    await (dueMs > nowMs ? signal.sleep(dueMs - nowMs) : signal.turn());
  }
}
