// Compares the process's real resident size with the memory limit. The formula (memory-needs.ts) knows neither the
// heaps' present size, nor the threads that replay the log, nor what malloc keeps of dead buffers. Replies can use
// that kept memory again, but the data cannot, so it is given back to the system.
import { MiB } from '../base/limits.ts';
import { UNDER_LOAD } from '../base/memory-needs.ts';

/** Growth of the memory without a known owner that is worth a release. */
const GROWTH_BYTES_MIN = 16 * MiB;
/** Rest after a release, as a multiple of the time for which it has stopped the thread. */
const REST_FACTOR = 8;
/** A release is worth that stop only with less memory to spare, or if it may free this share of the limit. */
const NEAR_BYTES = 128 * MiB;
const GARBAGE_SHARE = 1 / 16;

export interface ProcessMemory {
  residentBytes(): number;
  /** Collects the garbage, and gives the freed memory back to the system. */
  release(): void;
}

export class ResidentMemory {
  readonly #process: ProcessMemory | undefined;
  readonly #monotonicMs: () => number;
  /** Memory that the process could still take at the last look; Infinity without a limit. */
  spareBytes = Infinity;
  /** Memory that was probably garbage at the last look. `spareBytes` counts it as taken. */
  garbageBytes = 0;
  /** Least memory without a known owner since the last release. */
  #leastOtherBytes = UNDER_LOAD.nodeBytes;
  #restsUntilMs = -Infinity;

  constructor(process: ProcessMemory | undefined, monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
    this.#process = process;
  }

  /** `limitBytes`: most that the process may take. `knownBytes`: memory of data, holes, buffers and connections. */
  look(limitBytes: number, knownBytes: number): void {
    if (this.#process === undefined || limitBytes === Infinity) {
      this.spareBytes = Infinity;
      return;
    }
    const residentBytes = this.#process.residentBytes();
    const otherBytes = Math.max(residentBytes - knownBytes, UNDER_LOAD.nodeBytes - GROWTH_BYTES_MIN);
    this.#leastOtherBytes = Math.min(this.#leastOtherBytes, otherBytes);
    this.spareBytes = limitBytes - residentBytes;
    this.garbageBytes = otherBytes - this.#leastOtherBytes;
    const isWorth = this.spareBytes < NEAR_BYTES || this.garbageBytes > GARBAGE_SHARE * limitBytes;
    const beganMs = this.#monotonicMs();
    if (!isWorth || this.garbageBytes < GROWTH_BYTES_MIN || beganMs < this.#restsUntilMs) return;
    this.#process.release();
    this.#restsUntilMs = beganMs + (1 + REST_FACTOR) * (this.#monotonicMs() - beganMs);
    this.#leastOtherBytes = otherBytes;
  }
}
