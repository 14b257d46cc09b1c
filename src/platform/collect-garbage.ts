// Runs garbage collections before V8 would. Nothing else frees a WebAssembly memory, and V8 lets 64 MiB of dead
// buffers gather in each thread.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { KiB, MiB } from '../base/limits.ts';
import type { Crowding } from '../base/memory-needs.ts';
import { trimHeaps } from './malloc.ts';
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
/** Near the memory limit, this share of the growth is enough, and the rest is this multiple. */
const [PRESSED_GROWTH_SHARE, PRESSED_REST_FACTOR] = [1 / 2, 2];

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
  readonly #collect: (isPressed: boolean) => void;
  #leastBytes = Infinity;
  #endedMs = 0;
  #tookMs = 0;

  constructor(growthBytesMin: number, collect: (isPressed: boolean) => void) {
    this.#growthBytesMin = growthBytesMin;
    this.#collect = collect;
  }

  endRest(): void {
    this.#tookMs = 0;
  }

  /** Collects if that is due, and returns the memory of the buffers afterwards. */
  runIfDue(bytes: number, { crowdedBytes, pressedBytes }: Crowding): number {
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    const grownBytes = bytes - this.#leastBytes;
    if (grownBytes < PRESSED_GROWTH_SHARE * this.#growthBytesMin) return bytes;
    const [beganMs, resident] = [performance.now(), residentBytes()];
    const isPressed = resident > pressedBytes;
    if (!isPressed && (resident <= crowdedBytes || grownBytes < this.#growthBytesMin)) return bytes;
    if (beganMs < this.#endedMs + (isPressed ? PRESSED_REST_FACTOR : REST_FACTOR) * this.#tookMs) return bytes;
    const cpu = process.cpuUsage();
    this.#collect(isPressed);
    this.#endedMs = performance.now();
    // The process's time includes other threads, and the clock includes waits for a processor.
    this.#tookMs = Math.min(this.#endedMs - beganMs, process.cpuUsage(cpu).user / 1000);
    return (this.#leastBytes = bufferBytes());
  }
}

const bufferBytes = (): number => getHeapStatistics().external_memory;

let duringWork: (() => void) | undefined;

/**
 * Does what the timer of `collectAbove` does, for work that keeps the thread from its timers. The work since the last
 * call counts as the young collection's rest.
 */
export const collectIfDue = (): void => duringWork?.();

/** Frees this thread's dead buffers early while the process is crowded. Returns how to stop that. */
export function collectAbove(crowding: Crowding): () => void {
  if (crowding.crowdedBytes === Infinity) return () => undefined;
  const young = new Collection(YOUNG_GROWTH_BYTES_MIN, () => collector()({ type: 'minor' }));
  const full = new Collection(GROWTH_BYTES_MIN, (isPressed) => {
    collectGarbage();
    if (isPressed) trimHeaps();
  });
  const collect = (bytes: number): number => full.runIfDue(young.runIfDue(bytes, crowding), crowding);
  duringWork = () => {
    young.endRest();
    collect(bufferBytes());
  };
  let lastBytes = Infinity;
  const look = (): void => {
    const bytes = bufferBytes();
    const isBusy = Math.abs(bytes - lastBytes) >= BUSY_GROWTH_BYTES;
    lastBytes = collect(bytes);
    timer = setTimeout(look, isBusy ? BUSY_LOOK_MS : LOOK_MS).unref();
  };
  let timer = setTimeout(look, LOOK_MS).unref();
  return () => {
    clearTimeout(timer);
    duringWork = undefined;
  };
}
