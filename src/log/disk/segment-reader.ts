// Reader of the log's segments through a window, so that a large segment is never whole in memory and neighbouring
// entries are read together. All segments that are only read share one descriptor.
import * as fs from 'node:fs';
import { copyBytes } from '../../base/bytes.ts';
import { ENTRY_HEADER_BYTES, entryError, entryIndex } from '../../base/entry.ts';
import { ENTRY_BYTES_MAX } from '../../base/limits.ts';
import type { EntryPlace } from './entry-places.ts';
import { damaged, openError, type Segment } from './wal-segment.ts';

/**
 * Descriptor shared by the segments that are only read. Closed before the next one is opened, so that a process without
 * a free descriptor can still read its log.
 */
export class SealedFile {
  #path = '';
  #fd = -1;

  /** Takes over the descriptor of `segment`, which is not written any more. */
  seal(segment: Segment): void {
    if (segment.fd === -1) return;
    this.close();
    this.#path = segment.path;
    this.#fd = segment.fd;
    segment.fd = -1;
  }

  /** Returns a descriptor for reading, valid until the next call of any method here. */
  descriptorOf(segment: Segment): number {
    if (segment.fd !== -1) return segment.fd;
    if (segment.path === this.#path) return this.#fd;
    this.close();
    this.#fd = fs.openSync(segment.path, 'r');
    this.#path = segment.path;
    return this.#fd;
  }

  /** Closes `segment` if it is the open one: otherwise its blocks would not be freed. */
  release(segment: Segment): void {
    if (segment.path === this.#path) this.close();
  }

  close(): void {
    if (this.#fd !== -1) fs.closeSync(this.#fd);
    this.#fd = -1;
    this.#path = '';
  }
}

export class SegmentReader {
  readonly #sealed: SealedFile;
  readonly #windowBytes: number;
  #segment: Segment | undefined;
  #at = 0;
  #window: Uint8Array = new Uint8Array(0);

  constructor(sealed: SealedFile, windowBytes: number) {
    this.#sealed = sealed;
    this.#windowBytes = windowBytes;
  }

  /**
   * Returns a view of bytes [at, at + length) of `segment`, fewer at the end of the file; valid until the next call.
   */
  bytes(segment: Segment, at: number, length: number): Uint8Array {
    const view = this.#inWindow(segment, at, length);
    if (view !== undefined) return view;
    this.#window = this.#read(segment, at, Math.max(length, this.#windowBytes));
    this.#segment = segment;
    this.#at = at;
    return this.#window.subarray(0, length);
  }

  /** Returns a few bytes without moving the window. */
  peek(segment: Segment, at: number, length: number): Uint8Array {
    return this.#inWindow(segment, at, length) ?? this.#read(segment, at, length);
  }

  #inWindow(segment: Segment, at: number, length: number): Uint8Array | undefined {
    const start = at - this.#at;
    return segment === this.#segment && start >= 0 && start + length <= this.#window.length
      ? this.#window.subarray(start, start + length)
      : undefined;
  }

  #read(segment: Segment, at: number, length: number): Uint8Array {
    const fd = this.#sealed.descriptorOf(segment);
    const bytes = new Uint8Array(length);
    let got = 0;
    for (let n = 1; n > 0 && got < length; got += n) n = fs.readSync(fd, bytes, got, length - got, at + got);
    return bytes.subarray(0, got);
  }
}

/**
 * Returns the entry at `index`, checked and in its own buffer; undefined, without reading it, if it is longer than
 * `bytesMax`.
 */
export function readEntry(
  reader: SegmentReader,
  { segment, offset }: EntryPlace,
  index: number,
  bytesMax: number,
): Uint8Array | undefined {
  const { path, form } = segment;
  const whole = (bytes: Uint8Array, length: number): Uint8Array => {
    if (bytes.length < length) throw damaged(path, `it ends at byte ${offset + bytes.length}`);
    return bytes;
  };
  try {
    const length = form.entryBytes(whole(reader.peek(segment, offset, ENTRY_HEADER_BYTES), ENTRY_HEADER_BYTES));
    if (length > ENTRY_BYTES_MAX) throw damaged(path, `entry at index ${index}: its header says ${length} bytes`);
    if (length > bytesMax) return undefined;
    const storedBytes = length + form.extraBytes;
    const decoded = form.decode(whole(reader.bytes(segment, offset, storedBytes), storedBytes));
    if (decoded === undefined) throw damaged(path, `entry at index ${index}: it failed authentication`);
    const entry = copyBytes(decoded);
    const error =
      entryError(entry) ?? (entryIndex(entry) === index ? undefined : `its header says index ${entryIndex(entry)}`);
    if (error !== undefined) throw damaged(path, `entry at index ${index}: ${error}`);
    return entry;
  } catch (thrown) {
    throw openError(path, thrown);
  }
}
