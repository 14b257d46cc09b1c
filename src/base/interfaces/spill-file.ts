// Temporary file for the old bytes of values that change while a snapshot or a copy reads them. Real:
// src/platform/spill-file.ts. Synchronous, since apply writes to it.

export interface SpillFile {
  /** Throws if the disk fails, or has no room to spare. */
  append(bytes: Uint8Array): void;
  /** Fills `target` with bytes that were appended, from offset `from` on. */
  read(target: Uint8Array, from: number): void;
  /** Gives the disk space back. Never throws. */
  close(): void;
}

/** Throws if the file cannot be made. */
export type OpenSpill = () => SpillFile;
