// Temporary file for the old values of keys that change while a node writes a snapshot. Real:
// src/platform/spill-file.ts. Synchronous, since apply writes to it.

export interface SpillFile {
  /** Throws if the disk fails, or has no room to spare. */
  append(bytes: Uint8Array): void;
  /** Fills `target` with bytes that were appended, from offset `from` on. */
  read(target: Uint8Array, from: number): void;
  /** Gives the disk space back. Never throws. */
  close(): void;
}
