// Judges the memory of a serving node for its snapshots: whether there is room for a second copy of data, for a while.
import { MiB } from '../base/limits.ts';
import { neededBytes, type SnapshotterBeside, SPARE_BYTES_MIN } from '../base/memory-needs.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { machineBytes } from '../platform/machine-bytes.ts';
import { spareBytes } from '../platform/spare-memory.ts';
import type { ConfigValues } from '../server/config/directives.ts';

/** Data below which dropping them for a snapshot gains too little to stop serving. */
const DROPPED_BYTES_MIN = 16 * MiB;
/** Memory for each byte of an RDB file, as a guess on the safe side. */
const LOADED_PER_FILE_BYTE = 2;
/** Share of the segments from which memory is short. It lies above what writes may fill, which freeing lags behind. */
const SEGMENTS_SHORT = 0.9;
/** Interval at which the control group is read again, since a container may be resized while it runs. */
const READ_MS = 10_000;

export class NodeMemory {
  readonly #machine: Machine;
  readonly #values: Readonly<ConfigValues>;
  readonly #snapshotter: SnapshotterBeside;
  readonly #derivedBytes: () => number;
  #read = { bytes: 0, atMs: -Infinity };

  /** `values`: those in force. `derivedBytes` returns the memory of the indexes. */
  constructor(
    machine: Machine,
    values: Readonly<ConfigValues>,
    snapshotter: SnapshotterBeside,
    derivedBytes: () => number,
  ) {
    this.#machine = machine;
    this.#values = values;
    this.#snapshotter = snapshotter;
    this.#derivedBytes = derivedBytes;
  }

  get #limitBytes(): number {
    if (performance.now() - this.#read.atMs > READ_MS) this.#read = { bytes: machineBytes(), atMs: performance.now() };
    return Math.min(this.#read.bytes, this.#values['memory-limit'] || Infinity);
  }

  get #dataBytes(): number {
    return this.#machine.bootstrapped ? this.#machine.keyspace.residentBytes : 0;
  }

  /** `otherBytes`: memory that is taken already, beside the data. */
  #hasRoom(moreBytes: number, otherBytes = 0): boolean {
    return (
      neededBytes(this.#dataBytes + moreBytes, this.#snapshotter) + otherBytes <= this.#limitBytes &&
      spareBytes() > moreBytes + SPARE_BYTES_MIN
    );
  }

  /** Returns true if the keyspace, with all that it has not freed yet, takes more than it may. */
  readonly isShort = (): boolean => {
    const { segmentUsedBytes, segmentBytesMax } = this.#machine.keyspace;
    return !this.#hasRoom(0) || segmentUsedBytes > SEGMENTS_SHORT * segmentBytesMax;
  };

  /** Returns true if the present data must go before a snapshot with an RDB file of this size is loaded. */
  readonly mustDrop = (fileBytes: number): boolean => {
    const { tier } = this.#machine.definition;
    const loadedBytes = LOADED_PER_FILE_BYTE * fileBytes;
    // The ceiling of a tier's disk leaves no room for a second file.
    if (this.#machine.bootstrapped && (this.#machine.keyspace.cold?.count ?? 0) > 0) return true;
    const moreBytes = Math.max(this.#dataBytes, Math.min(loadedBytes, tier?.memoryBytes ?? Infinity));
    if (this.#dataBytes < DROPPED_BYTES_MIN) return false;
    // The new keyspace can use neither the holes of the old one nor the memory of its indexes.
    return !this.#hasRoom(moreBytes, this.#machine.keyspace.holeBytes + this.#derivedBytes());
  };
}
