// Tells large reads whether the process has more memory for their work (commands/common/working-memory.ts). It goes by
// the real resident size, which also has the garbage of earlier reads, and the work of the searches that are under way.
import { MiB } from '../base/limits.ts';
import type { ServerHost } from './host.ts';

/** Memory that a read and its reply leave: a little more than that below which clients with unsent replies are closed. */
const SPARE_BYTES_MIN = 32 * MiB;
/** V8 frees dead buffers on another thread. Only the next collection waits for that. */
const RELEASES_MAX = 2;

type Host = Pick<ServerHost, 'ceiling' | 'options'>;

export class ReadMemory {
  readonly #server: Host;
  /** Longest reply that fits beside the last large read; Infinity if there was none since the last cron. */
  replyBytesMax = Infinity;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Collects the garbage before it says no. */
  readonly hasFree = (bytes: number): boolean => {
    const { ceiling, options } = this.#server;
    const { processMemory } = options;
    if (processMemory === undefined || ceiling.processBytesMax === Infinity) return true;
    const look = (): number => ceiling.processBytesMax - SPARE_BYTES_MIN - processMemory.residentBytes();
    let freeBytes = look();
    for (let i = 0; i < RELEASES_MAX && freeBytes < bytes; i++) {
      processMemory.release();
      freeBytes = look();
    }
    if (freeBytes < bytes) return false;
    this.replyBytesMax = Math.max(ceiling.replyBytesBeside(Infinity), freeBytes);
    return true;
  };

  cron(): void {
    this.replyBytesMax = Infinity;
  }
}
