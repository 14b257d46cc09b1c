// Segment of the archived log: consecutive committed entries, sealed, in one object. Never changed once written.
//
// Layout, little-endian, version 2 (u53: whole number below 2^53 in eight bytes, low word first):
//   offset size
//    0     8   "HOLDSEG" and the format version, 2
//    8     8   u53 first index
//   16     8   u53 last index
//   24     8   u53 term of the first entry
//   32     8   u53 term of the last entry
//   40     8   u53 log time of the first entry, ms since the epoch
//   48     8   u53 log time of the last entry
//   56     1   length of the cluster id, 1 to 67
//   57    67   cluster id, ASCII, padded with zeros
//  124     4   CRC-32 of bytes [0, 124)
//  128     …   for each entry: u32 length, and the sealed entry (src/base/entry.ts)
//    …     4   zero: no entry has this length
//    …     4   u32 number of entries
//    …     4   CRC-32 of everything before it
//
// Valid: both CRCs match, each entry is valid, indexes are consecutive, terms and times never fall and equal the
// header's at both ends, and nothing follows. The reader yields each entry once it is checked, and reports the byte of
// a later fault: publish nothing from a segment whose end was not reached.
import { assert } from '../../base/assert.ts';
import { crc32 } from '../../base/crc32.ts';
import { ENTRY_HEADER_BYTES, entryError, entryIndex, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import { ENTRY_BYTES_MAX } from '../../base/limits.ts';
import { readUint32, readUint53, writeUint32, writeUint53 } from '../../base/uint.ts';
import { assertNotSealed } from './sealed.ts';

export const ARCHIVE_HEADER_BYTES = 128;
const FOOTER_BYTES = 12;
const CHUNK_BYTES = 64 * 1024;
const MAGIC = Uint8Array.of(0x48, 0x4f, 0x4c, 0x44, 0x53, 0x45, 0x47, 2);
const CLUSTER_ID_AT = 56;
export const CLUSTER_ID_BYTES_MAX = 67;
const HEADER_CRC_AT = 124;

export interface SegmentHeader {
  readonly clusterId: string;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly firstTerm: number;
  readonly lastTerm: number;
  readonly firstTimeMs: number;
  readonly lastTimeMs: number;
}

export function segmentBytes(entries: readonly Uint8Array[]): number {
  return entries.reduce((sum, entry) => sum + 4 + entry.length, ARCHIVE_HEADER_BYTES + FOOTER_BYTES);
}

/**
 * Yields the segment's bytes. Small entries are copied together, since each chunk costs a store more processor time
 * than its bytes.
 */
export function* encodeSegment(clusterId: string, entries: readonly Uint8Array[]): Generator<Uint8Array> {
  const [first, last] = [entries[0], entries.at(-1)];
  assert(first !== undefined && last !== undefined, 'a segment must have at least one entry');
  const header = encodeHeader({
    clusterId,
    firstIndex: entryIndex(first),
    lastIndex: entryIndex(last),
    firstTerm: entryTerm(first),
    lastTerm: entryTerm(last),
    firstTimeMs: entryTimeMs(first),
    lastTimeMs: entryTimeMs(last),
  });
  let chunk = new Uint8Array(CHUNK_BYTES);
  let used = 0;
  let crc = 0;
  const finish = (): Uint8Array => {
    const finished = chunk.subarray(0, used);
    crc = crc32(finished, 0, used, crc);
    chunk = new Uint8Array(CHUNK_BYTES);
    used = 0;
    return finished;
  };
  chunk.set(header);
  used += header.length;
  for (const [at, entry] of entries.entries()) {
    assert(
      entryIndex(entry) === entryIndex(first) + at,
      () => `entry ${entryIndex(entry)} where ${entryIndex(first) + at} was expected`,
    );
    if (used + 4 + entry.length > CHUNK_BYTES) yield finish();
    writeUint32(chunk, used, entry.length);
    used += 4;
    if (used + entry.length > CHUNK_BYTES) {
      yield finish();
      crc = crc32(entry, 0, entry.length, crc);
      yield entry;
    } else {
      chunk.set(entry, used);
      used += entry.length;
    }
  }
  if (used > 0) yield finish();
  const footer = new Uint8Array(FOOTER_BYTES);
  writeUint32(footer, 4, entries.length);
  writeUint32(footer, 8, crc32(footer, 0, 8, crc));
  yield footer;
}

const NUMBERS = ['firstIndex', 'lastIndex', 'firstTerm', 'lastTerm', 'firstTimeMs', 'lastTimeMs'] as const;

function encodeHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(ARCHIVE_HEADER_BYTES);
  bytes.set(MAGIC);
  NUMBERS.forEach((name, i) => writeUint53(bytes, 8 + 8 * i, header[name]));
  const id = Buffer.from(header.clusterId, 'latin1');
  assert(
    id.length > 0 && id.length <= CLUSTER_ID_BYTES_MAX && isPrintable(header.clusterId),
    () => `cluster id ${JSON.stringify(header.clusterId)}`,
  );
  bytes[CLUSTER_ID_AT] = id.length;
  bytes.set(id, CLUSTER_ID_AT + 1);
  writeUint32(bytes, HEADER_CRC_AT, crc32(bytes, 0, HEADER_CRC_AT));
  return bytes;
}

const isPrintable = (text: string): boolean => /^[\x20-\x7e]+$/.test(text);

export interface SegmentReading {
  readonly header: SegmentHeader;
  /** Sealed entries in order. Throws at the first invalid byte; complete only once it ends. */
  readonly entries: AsyncIterable<Uint8Array>;
  /** Closes the source if `entries` are not read. */
  readonly stop: () => Promise<void>;
}

/**
 * Reads the header, and leaves the entries to the caller, one in memory at a time. `where`: key of the object, for
 * error texts.
 */
export async function readSegment(source: AsyncIterable<Uint8Array>, where: string): Promise<SegmentReading> {
  const bytes = new Bytes(source, where);
  try {
    const header = decodeHeader(await bytes.take(ARCHIVE_HEADER_BYTES, 'its header'), where);
    return { header, entries: readEntries(bytes, header, where), stop: () => bytes.stop() };
  } catch (thrown) {
    await bytes.stop();
    throw thrown;
  }
}

export async function readSegmentHeader(source: AsyncIterable<Uint8Array>, where: string): Promise<SegmentHeader> {
  const { header, stop } = await readSegment(source, where);
  await stop();
  return header;
}

function error(where: string, offset: number, what: string): OperationalError {
  return new OperationalError(
    'OBJECT_DAMAGED',
    `${where}, byte ${offset}: ${what}; it was changed or truncated in the store or in transit`,
  );
}

function decodeHeader(bytes: Uint8Array, where: string): SegmentHeader {
  assertNotSealed(bytes, where);
  if (!MAGIC.subarray(0, -1).every((byte, at) => bytes[at] === byte))
    throw error(where, 0, 'this is not a log segment');
  if (bytes[7] !== MAGIC[7])
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `${where} has segment format ${bytes[7]}, this release reads ${MAGIC[7]}; use the release that wrote it`,
    );
  if (readUint32(bytes, HEADER_CRC_AT) !== crc32(bytes, 0, HEADER_CRC_AT))
    throw error(where, HEADER_CRC_AT, "the header's checksum does not match");
  const [firstIndex = 0, lastIndex = 0, firstTerm = 0, lastTerm = 0, firstTimeMs = 0, lastTimeMs = 0] = NUMBERS.map(
    (_, i) => readUint53(bytes, 8 + 8 * i),
  );
  const length = bytes[CLUSTER_ID_AT] ?? 0;
  const clusterId = Buffer.from(bytes.subarray(CLUSTER_ID_AT + 1, CLUSTER_ID_AT + 1 + length)).toString('latin1');
  if (firstIndex < 1 || lastIndex < firstIndex || length === 0 || length > CLUSTER_ID_BYTES_MAX)
    throw error(where, 8, `a header of entries ${firstIndex} to ${lastIndex}`);
  return { clusterId, firstIndex, lastIndex, firstTerm, lastTerm, firstTimeMs, lastTimeMs };
}

async function* readEntries(bytes: Bytes, header: SegmentHeader, where: string): AsyncGenerator<Uint8Array> {
  let index = header.firstIndex;
  let term = header.firstTerm;
  let timeMs = header.firstTimeMs;
  try {
    for (;;) {
      const offset = bytes.offset;
      const length = readUint32(await bytes.take(4, 'the length of an entry'), 0);
      if (length === 0) break;
      if (length < ENTRY_HEADER_BYTES || length > ENTRY_BYTES_MAX)
        throw error(where, offset, `an entry of ${length} bytes`);
      const entry = await bytes.take(length, `entry ${index}`);
      const wrong =
        entryError(entry) ??
        (index > header.lastIndex ? `an entry after the last one, ${header.lastIndex}` : undefined) ??
        (entryIndex(entry) === index ? undefined : `entry ${entryIndex(entry)} where ${index} was expected`) ??
        (index === header.firstIndex && (entryTerm(entry) !== term || entryTimeMs(entry) !== timeMs)
          ? 'the first entry does not match the header'
          : undefined) ??
        (entryTerm(entry) < term ? `entry ${index} of term ${entryTerm(entry)} after term ${term}` : undefined) ??
        (entryTimeMs(entry) < timeMs ? `entry ${index} of time ${entryTimeMs(entry)} after ${timeMs}` : undefined);
      if (wrong !== undefined) throw error(where, offset, wrong);
      [index, term, timeMs] = [index + 1, entryTerm(entry), entryTimeMs(entry)];
      yield entry;
    }
    await readFooter(bytes, header, where, index - header.firstIndex);
    if (term !== header.lastTerm || timeMs !== header.lastTimeMs)
      throw error(where, 0, 'the last entry does not match the header');
  } finally {
    await bytes.stop();
  }
}

async function readFooter(bytes: Bytes, header: SegmentHeader, where: string, entries: number): Promise<void> {
  const offset = bytes.offset;
  const count = readUint32(await bytes.take(4, 'the number of entries'), 0);
  const expected = header.lastIndex - header.firstIndex + 1;
  if (entries !== expected || count !== expected)
    throw error(where, offset, `${entries} entries (it says ${count}) where the header says ${expected}`);
  const crc = bytes.crc;
  if (readUint32(await bytes.take(4, 'the checksum'), 0) !== crc)
    throw error(where, bytes.offset - 4, "the segment's checksum does not match");
  if (!(await bytes.isAtEnd())) throw error(where, bytes.offset, 'extra bytes after the end');
}

/** Reads chunks of any length, and tracks the offset and the CRC. */
class Bytes {
  readonly #iterator: AsyncIterator<Uint8Array>;
  readonly #where: string;
  #rest: Uint8Array = new Uint8Array(0);
  offset = 0;
  crc = 0;

  constructor(source: AsyncIterable<Uint8Array>, where: string) {
    this.#iterator = source[Symbol.asyncIterator]();
    this.#where = where;
  }

  async take(length: number, what: string): Promise<Uint8Array> {
    // Allocate only for arrived bytes, so that a damaged length can't claim memory.
    const parts: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      if (this.#rest.length === 0) {
        const next = await this.#iterator.next();
        if (next.done === true) throw error(this.#where, this.offset + length - missing, `it ends in ${what}`);
        this.#rest = next.value;
      }
      const part = this.#rest.subarray(0, missing);
      parts.push(part);
      missing -= part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    const chunk = Buffer.concat(parts);
    this.offset += length;
    this.crc = crc32(chunk, 0, length, this.crc);
    return chunk;
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#iterator.next();
      if (next.done === true) return true;
      this.#rest = next.value;
    }
    return false;
  }

  async stop(): Promise<void> {
    await this.#iterator.return?.();
  }
}
