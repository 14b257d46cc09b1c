// Checksums of a snapshot's RDB file, computed as its bytes pass. Real: src/snapshots/install/byte-sums.ts on the
// caller's thread, and src/snapshots/install/sums-thread.ts on a thread of its own.

/** Sum that the strings of one database add to its digest. */
export interface StringsSum {
  readonly database: number;
  readonly low: number;
  readonly high: number;
}

export interface Sums {
  readonly bytes: number;
  /** SHA-256 of all bytes, in hex; undefined if it was not asked for. */
  readonly sha256: string | undefined;
  /** CRC-64 of all but the last eight bytes, which hold this number in an RDB file: 16 hex digits. */
  readonly crc64: string;
  /** Sums by database, or a text that says why there are none. */
  readonly strings: readonly StringsSum[] | string;
}

/** Reader of the strings in the file. Real: src/store/rdb/strings.ts. */
export interface FileStrings {
  /** Reads the next bytes; the caller may reuse them on return. Never throws. */
  feed(chunk: Uint8Array): void;
  sums(): Sums['strings'];
}

export interface ByteSums {
  /** Adds the next bytes; the caller may reuse them once this resolves. One call at a time. */
  add(chunk: Uint8Array): Promise<void>;
  /** Returns the sums. Nothing may be added after this. */
  finish(): Promise<Sums>;
  /** Releases all resources, finished or not; may be called again. */
  close(): void;
}
