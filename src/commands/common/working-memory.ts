// Stops a read whose working memory, such as a union or a text that is built before the reply, outgrows the node.
//
// What must hold: the answer is local to the node, so only reads outside the log and outside scripts ask for it.
import { MiB } from '../../base/limits.ts';

/** Working memory that no read is refused. The memory that the formula reserves for load covers it. */
const WORKING_BYTES_ALWAYS = 32 * MiB;
/** Growth between two questions to the node. */
const INTERVAL_BYTES = 4 * MiB;

/** Returns whether the node has so many bytes free now. */
export type HasFree = (bytes: number) => boolean;

export class ReadTooLarge extends Error {
  override readonly name = 'ReadTooLarge';

  constructor() {
    super('this read needs more memory than the node has free; read less at a time, try again, or raise memory-limit');
  }
}

/** Working memory of one read. Its figures only say when to ask the node, which looks at its real size. */
export class WorkingMemory {
  readonly #hasFree: HasFree | undefined;
  /** Total up to which the node need not be asked again. */
  #grantedBytes: number;

  /** Without `hasFree`, everything fits. */
  constructor(hasFree: HasFree | undefined) {
    this.#hasFree = hasFree;
    this.#grantedBytes = hasFree === undefined ? Infinity : WORKING_BYTES_ALWAYS;
  }

  /** Returns whether the read may go on, which has taken `takenBytes` and is sure to take `comingBytes` more. */
  fits(takenBytes: number, comingBytes = 0): boolean {
    if (takenBytes + comingBytes <= this.#grantedBytes) return true;
    if (this.#hasFree?.(comingBytes + INTERVAL_BYTES) === false) return false;
    this.#grantedBytes = takenBytes + comingBytes + INTERVAL_BYTES;
    return true;
  }

  /** Throws ReadTooLarge unless it `fits`. */
  need(takenBytes: number, comingBytes = 0): void {
    if (!this.fits(takenBytes, comingBytes)) throw new ReadTooLarge();
  }

  /** Notes that the read has given memory back, which others may then take. */
  shrinkTo(takenBytes: number): void {
    this.#grantedBytes = Math.min(this.#grantedBytes, Math.max(WORKING_BYTES_ALWAYS, takenBytes + INTERVAL_BYTES));
  }
}
