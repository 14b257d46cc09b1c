// Decides where the snapshotter beside a node gets its snapshots, for `snapshot-source auto`. A single node has no
// follower to write them, and its clients would wait whenever a large value is copied. So it keeps a second copy of the
// data in its snapshotter, as long as that fits.
import { MiB } from '../../base/limits.ts';
import { fittingBytes, SPARE_BYTES_MIN } from '../../base/memory-needs.ts';

export type SourceInUse = 'node' | 'replay';

/** Share of the room for two copies at which the second is given up; it leaves time to do so under fast writes. */
const LEAVE_SHARE = 0.8;
/** Share below which it is made again. The gap keeps the snapshotter from restarting all the time. */
const RETURN_SHARE = 0.5;

export interface SourceFacts {
  /** True if no other member has data. */
  readonly isSingle: boolean;
  /** Undefined while they are loaded. */
  readonly dataBytes: number | undefined;
  /** Most data since the newest snapshot. A new second copy goes through all of that. */
  readonly peakBytes: number;
  /** Memory for the node and its snapshotter, and what of it is free. */
  readonly memoryBytes: number;
  readonly spareBytes: () => number;
}

export function sourceFor(facts: SourceFacts, present: SourceInUse | undefined): SourceInUse {
  const { isSingle, dataBytes, peakBytes, memoryBytes, spareBytes } = facts;
  if (!isSingle || dataBytes === undefined) return 'node';
  const roomBytes = fittingBytes(memoryBytes, 'replay');
  const fits =
    present === 'replay'
      ? dataBytes < LEAVE_SHARE * roomBytes && spareBytes() > SPARE_BYTES_MIN
      : peakBytes < (present === undefined ? LEAVE_SHARE : RETURN_SHARE) * roomBytes &&
        spareBytes() > 2 * (SPARE_BYTES_MIN + peakBytes);
  return fits ? 'replay' : 'node';
}

/** Most data that a node has had since its newest snapshot, from samples. */
export class DataPeak {
  /** Sizes in falling order, each with the last entry at which the data may have had it. */
  #sizes: { readonly bytes: number; readonly untilIndex: number }[] = [];
  #lastBytes = 0;

  /** Takes the size of the data at this entry. The previous size counts up to here: nobody saw it end. */
  sample(dataBytes: number, untilIndex: number): void {
    // Whole MiB keep the list short while the data shrink slowly.
    const bytes = Math.ceil(Math.max(dataBytes, this.#lastBytes) / MiB) * MiB;
    this.#lastBytes = dataBytes;
    while ((this.#sizes.at(-1)?.bytes ?? Infinity) <= bytes) this.#sizes.pop();
    this.#sizes.push({ bytes, untilIndex });
  }

  /** `snapshotIndex` must not fall. */
  since(snapshotIndex: number): number {
    this.#sizes = this.#sizes.filter(({ untilIndex }) => untilIndex >= snapshotIndex);
    return this.#sizes[0]?.bytes ?? 0;
  }
}
