// Runs full garbage collections before V8 would. Nothing else frees a WebAssembly memory, and V8 lets 64 MiB of dead
// buffers gather in each thread.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MiB } from '../base/limits.ts';

const LOOK_MS = 100;
/** Growth of a thread's buffers that is worth a collection. */
const GROWTH_BYTES_MIN = 12 * MiB;
/** Rest after a collection, as a multiple of the processor time that it took. */
const REST_FACTOR = 10;

let collect: (() => void) | undefined;

/** Stops this thread for some tens of milliseconds. */
export function collectGarbage(): void {
  if (collect === undefined) {
    // Only contexts that are made after the flag is set have the function.
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc') as () => void;
  }
  collect();
}

/** Frees this thread's dead buffers early while the process has more than `residentBytes`. Returns how to stop that. */
export function collectAbove(residentBytes: number): () => void {
  if (residentBytes === Infinity) return () => undefined;
  let leastBytes = Infinity;
  let restsUntilMs = 0;
  const timer = setInterval(() => {
    const bufferBytes = getHeapStatistics().external_memory;
    leastBytes = Math.min(leastBytes, bufferBytes);
    if (bufferBytes - leastBytes < GROWTH_BYTES_MIN || performance.now() < restsUntilMs) return;
    if (process.memoryUsage.rss() <= residentBytes) return;
    const [beganMs, cpu] = [performance.now(), process.cpuUsage()];
    collectGarbage();
    // The process's time includes other threads, and the clock includes waits for a processor.
    const tookMs = Math.min(performance.now() - beganMs, process.cpuUsage(cpu).user / 1000);
    restsUntilMs = performance.now() + REST_FACTOR * tookMs;
    leastBytes = Infinity;
  }, LOOK_MS).unref();
  return () => clearInterval(timer);
}
