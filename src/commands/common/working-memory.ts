// Stops a read whose working memory, such as a union or a text that is built before the reply, outgrows the node.
//
// A read that runs on one node asks that node. A read in a script, in HOLDFAST ONCE or in an atomic transaction runs on
// every node, and has a fixed limit that follows from the replicated settings.
//
// What must hold: the bytes that a read reports follow from its data and arguments, never from an allocator or from a
// buffer that earlier commands have used. They decide outcomes at apply, so a change of them needs a machine version.
import { MiB } from '../../base/limits.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';

/** Working memory that no read is refused. The memory that the formula reserves for load covers it. */
const WORKING_BYTES_ALWAYS = 32 * MiB;
/** Growth between two questions to the node. */
const INTERVAL_BYTES = 4 * MiB;

/** Returns whether the node has so many bytes free now. */
export type HasFree = (bytes: number) => boolean;

/** Limit of a command's working memory: a question to the node, or a number of bytes. Undefined: none. */
export type WorkingLimit = HasFree | number | undefined;

interface Rules {
  readonly old: Old;
  readonly settings: ReplicatedSettings;
}

/** Returns a part of the memory that every member can spare; undefined if that is all of `script-bytes-max`. */
function partOfCeiling({ 'script-bytes-ceiling': bytes }: ReplicatedSettings, parts: number): number | undefined {
  return bytes === 0 ? undefined : Math.max(WORKING_BYTES_ALWAYS, Math.floor(bytes / parts));
}

/** Returns the working memory of a read that runs on every node. Its reply may take as much again. */
export function sharedWorkingBytesOf({ old, settings }: Rules): number | undefined {
  if (old.sharedReadsTakeAnyMemory) return undefined;
  return partOfCeiling(settings, 3) ?? Math.max(WORKING_BYTES_ALWAYS, settings['script-bytes-max']);
}

/** Returns the most bytes for the reply of one read in a script: half of the spare memory, as for a client's read. */
export function scriptReadBytesOf({ old, settings }: Rules): number | undefined {
  return old.sharedReadsTakeAnyMemory ? undefined : partOfCeiling(settings, 2);
}

export class ReadTooLarge extends Error {
  override readonly name = 'ReadTooLarge';

  /** `bytesMax`: fixed limit that the read has exceeded, if it has one. */
  constructor(bytesMax?: number) {
    super(
      bytesMax === undefined
        ? 'this read needs more memory than the node has free; read less at a time, try again, or raise memory-limit'
        : `this read needs more than the ${Math.floor(bytesMax / MiB)} MiB that every member can spare for it; ` +
            'read less at a time, or raise memory-limit or script-bytes-max',
    );
  }
}

/** Working memory of one read. If the node is asked, the figures only say when: it looks at its real size. */
export class WorkingMemory {
  readonly #hasFree: HasFree | undefined;
  /** Total up to which the node need not be asked again, or the fixed limit. */
  #grantedBytes: number;

  constructor(limit: WorkingLimit) {
    this.#hasFree = typeof limit === 'function' ? limit : undefined;
    this.#grantedBytes = typeof limit === 'function' ? WORKING_BYTES_ALWAYS : (limit ?? Infinity);
  }

  /** Returns whether the read may go on, which has taken `takenBytes` and is sure to take `comingBytes` more. */
  fits(takenBytes: number, comingBytes = 0): boolean {
    if (takenBytes + comingBytes <= this.#grantedBytes) return true;
    if (this.#hasFree?.(comingBytes + INTERVAL_BYTES) !== true) return false;
    this.#grantedBytes = takenBytes + comingBytes + INTERVAL_BYTES;
    return true;
  }

  /** Throws ReadTooLarge unless it `fits`. A read must call it before it begins its reply. */
  need(takenBytes: number, comingBytes = 0): void {
    if (this.fits(takenBytes, comingBytes)) return;
    throw new ReadTooLarge(this.#hasFree === undefined ? this.#grantedBytes : undefined);
  }

  /** Notes that a read that asks the node has given memory back, which others may then take. */
  shrinkTo(takenBytes: number): void {
    this.#grantedBytes = Math.min(this.#grantedBytes, Math.max(WORKING_BYTES_ALWAYS, takenBytes + INTERVAL_BYTES));
  }
}
