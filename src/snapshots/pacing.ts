// Paces the bytes of a snapshot: unpaced they would take the store's disk or network for seconds, and delay each sync
// of the log and clients.
//
// What must hold: chunks come whole and in order. After each there is a pause of REST_SHARE times the time that the
// store took, a few milliseconds at most.
import type { ByteSource } from '../base/interfaces/object-store.ts';
import type { ChangeSignal } from './change-signal.ts';

/** Ratio of pause to the store's time. Measured in bench/README.md. */
const REST_SHARE = 3;
/** Shortest pause: timers are no finer, so shorter ones are added up. */
const REST_MS_MIN = 2;
/**
 * Longest pause per chunk. A busy store is slow enough by itself, and the log must not grow faster than it can be cut.
 */
const REST_MS_MAX = 5;

export async function* paced(
  chunks: ByteSource,
  signal: ChangeSignal,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const { clock } = signal;
  let owedMs = 0;
  let bytes = 0;
  for await (const chunk of chunks) {
    onBytes((bytes += chunk.length));
    const givenMs = clock.monotonicMs();
    yield chunk;
    const takenMs = clock.monotonicMs();
    owedMs += Math.min(REST_MS_MAX, REST_SHARE * (takenMs - givenMs));
    if (owedMs < REST_MS_MIN) continue;
    await signal.sleep(owedMs);
    // Count a late timer as part of the pause.
    owedMs -= clock.monotonicMs() - takenMs;
  }
}
