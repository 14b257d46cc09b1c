// Rations the room that growing values get ahead of their need. A write is not charged for that room, since it depends on
// the node's history. Without a ration, one entry that adds a byte to each of many strings could double them all.
//
// What must hold: the ration decides only how often a value is copied, never an outcome.
import { MiB } from '../../base/limits.ts';

export const SPARE_BYTES_OF_ENTRY = 2 * MiB;

export class SpareRoom {
  /** Rest of the present entry's ration. */
  leftBytes = SPARE_BYTES_OF_ENTRY;

  renew(): void {
    this.leftBytes = SPARE_BYTES_OF_ENTRY;
  }

  /** Returns how much of the wanted room a value gets. Half of the rest stays for other values. */
  take(wantedBytes: number): number {
    const bytes = Math.min(wantedBytes, this.leftBytes >>> 1);
    // The allocator may round up by an eighth.
    this.leftBytes -= bytes + (bytes >>> 3);
    return bytes;
  }

  /** Credits bytes that a write was charged for, and has put into spare room. A long script thereby keeps a ration. */
  filled(bytes: number): void {
    this.leftBytes = Math.min(SPARE_BYTES_OF_ENTRY, this.leftBytes + bytes);
  }
}
