// Runs garbage collections before V8 would. Nothing else frees a WebAssembly memory, and V8 lets 64 MiB of dead
// buffers gather in each thread.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { KiB, MiB } from '../base/limits.ts';
import { residentBytes } from './resident-bytes.ts';

/** Intervals between two looks at a thread's buffers: usually, and while they grow fast, as during a snapshot. */
const LOOK_MS = 25;
const BUSY_LOOK_MS = 4;
const BUSY_GROWTH_BYTES = 256 * KiB;
/** Growth of the buffers that is worth a collection of the young objects, which takes about a millisecond. */
const YOUNG_GROWTH_BYTES_MIN = 4 * MiB;
/** Growth that is worth a full collection. */
const GROWTH_BYTES_MIN = 12 * MiB;
/** Rest after a collection, as a multiple of the processor time that it took. */
const REST_FACTOR = 10;

type Collector = (options?: { readonly type: 'minor' }) => void;
let exposed: Collector | undefined;

function collector(): Collector {
  if (exposed === undefined) {
    // Only contexts that are made after the flag is set have the function.
    setFlagsFromString('--expose-gc');
    exposed = runInNewContext('gc') as Collector;
  }
  return exposed;
}

/** Stops this thread for some tens of milliseconds. */
export const collectGarbage = (): void => collector()();

/** Kind of collection, which runs whenever the buffers have grown enough and it has rested. */
class Collection {
  readonly #growthBytesMin: number;
  readonly #collect: () => void;
  #leastBytes = Infinity;
  #restsUntilMs = 0;

  constructor(growthBytesMin: number, collect: () => void) {
    this.#growthBytesMin = growthBytesMin;
    this.#collect = collect;
  }

  isDue(bufferBytes: number): boolean {
    this.#leastBytes = Math.min(this.#leastBytes, bufferBytes);
    return bufferBytes - this.#leastBytes >= this.#growthBytesMin && performance.now() >= this.#restsUntilMs;
  }

  run(): void {
    const [beganMs, cpu] = [performance.now(), process.cpuUsage()];
    this.#collect();
    // The process's time includes other threads, and the clock includes waits for a processor.
    const tookMs = Math.min(performance.now() - beganMs, process.cpuUsage(cpu).user / 1000);
    this.#restsUntilMs = performance.now() + REST_FACTOR * tookMs;
    this.#leastBytes = Infinity;
  }
}

/** Frees this thread's dead buffers early while the process has more than `crowdedBytes`. Returns how to stop that. */
export function collectAbove(crowdedBytes: number): () => void {
  if (crowdedBytes === Infinity) return () => undefined;
  const full = new Collection(GROWTH_BYTES_MIN, collectGarbage);
  const young = new Collection(YOUNG_GROWTH_BYTES_MIN, () => collector()({ type: 'minor' }));
  let lastBytes = Infinity;
  const look = (): void => {
    const bufferBytes = getHeapStatistics().external_memory;
    const [due] = [full, young].filter((collection) => collection.isDue(bufferBytes));
    if (due !== undefined && residentBytes() > crowdedBytes) due.run();
    const isBusy = Math.abs(bufferBytes - lastBytes) >= BUSY_GROWTH_BYTES;
    lastBytes = bufferBytes;
    timer = setTimeout(look, isBusy ? BUSY_LOOK_MS : LOOK_MS).unref();
  };
  let timer = setTimeout(look, LOOK_MS).unref();
  return () => clearTimeout(timer);
}
