// File of a tier: pieces of values, appended to extents of one size. Owns the file's bytes and its free space. An extent
// is filled in memory and written once. When most of its pieces are dead, compaction appends the others again.
//
// Piece, little-endian, padded to PIECE_UNIT_BYTES:
//   0   4   owner, never 0
//   4   4   length of the payload
//   8   4   CRC-32 of the payload, xor the extent's generation, so that a write which the disk has lost shows too
//   12  …   payload
// Zeros follow the last piece of an extent.
//
// What must hold:
// - An extent is used again only when it has no live piece, and no read or write of it is under way.
// - A write that fails loses nothing: the extent stays in memory and is written again later.
// - A piece that is not read back as it was written ends the node (TierDisk.fail).
import { crc32 } from '../../base/crc32.ts';
import { errorText } from '../../base/errors.ts';
import type { TierFile } from '../../base/interfaces/tier-disk.ts';
import { readUint32, writeUint32 } from '../../base/uint.ts';
import type { Tier } from './tier.ts';

export const PIECE_UNIT_BYTES = 16;
export const NO_PLACE = -1;
const HEAD_BYTES = 12;
/** Pieces of the largest size in an extent. At most one of them is wasted at its end. */
const PIECES_MIN = 16;
/** Extents that wait for the disk. Beyond that, writes block, which slows down whoever makes values cold. */
const WRITES_MAX = 4;
/** Size of the used extents, as a multiple of the live bytes, from which compaction runs; and from which it blocks. */
const WASTE_WANTED = 1.5;
const WASTE_URGENT = 1.8;
/** Extents that a small file may waste. */
const SLACK_EXTENTS = 4;
/** Extents that only compaction may open, or a full disk could never be compacted. */
const RESERVED_EXTENTS = 1;
/** Fullest extent that compaction takes. It gains more than the end of an extent can waste. */
const VICTIM_FILL_MAX = 1 - 2 / PIECES_MIN;
/** Extents among which compaction chooses one. */
const VICTIM_SAMPLES = 1024;
/** Extents that are cut off at once. Freeing more blocks would delay the log's writes. */
const TRUNCATED_EXTENTS = 4;
/** Share of an extent that one read may cover, and share of dead bytes that it may skip between two pieces. */
const READ_SHARE = 1 / 4;
const GAP_SHARE = 1 / 64;

const sizeOf = (length: number): number => Math.ceil((HEAD_BYTES + length) / PIECE_UNIT_BYTES) * PIECE_UNIT_BYTES;

export interface Piece {
  readonly owner: number;
  /** Offset in the file. */
  readonly place: number;
  readonly length: number;
}

export interface PieceOwners {
  /** Returns the place of this owner's piece; NO_PLACE if there is no such owner. */
  placeOf(owner: number): number;
  moved(owner: number, place: number): void;
}

class Extent {
  liveBytes = 0;
  /** Reads and writes under way. Being open counts as a write. */
  users = 0;
  generation = 0;
  /** Content, until it is on the disk. */
  buffer: Uint8Array | undefined;
  readonly offset: number;

  constructor(offset: number) {
    this.offset = offset;
  }

  get isFree(): boolean {
    return this.liveBytes === 0 && this.users === 0;
  }
}

export class Extents {
  liveBytes = 0;
  /** True from an append that found no room until room may have come. */
  isFull = false;
  readonly payloadBytesMax: number;
  readonly #tier: Tier;
  readonly #owners: PieceOwners;
  readonly #extentBytes: number;
  /** Opened by the first write. */
  #file: TierFile | undefined;
  readonly #all: Extent[] = [];
  #freeCount = 0;
  /** No extent below this number is free. */
  #freeFrom = 0;
  #open: Extent | undefined;
  #openBytes = 0;
  /**
   * Number of extents opened. Only its low 32 bits enter a piece's CRC, where a repeat hides no more than chance does.
   */
  #generation = 0;
  #writes = 0;
  /** Extents whose write has failed. */
  #unwritten: Extent[] = [];
  #spareBuffer: Uint8Array | undefined;
  /** Result of the last blocking read. */
  #window: { readonly offset: number; readonly bytes: Uint8Array } | undefined;
  #victimAt = 0;
  #isCompacting = false;
  #isTruncating = false;
  #isClosed = false;

  constructor(tier: Tier, owners: PieceOwners) {
    this.#tier = tier;
    this.#owners = owners;
    this.#extentBytes = tier.disk.extentBytes;
    this.payloadBytesMax = this.#extentBytes / PIECES_MIN - HEAD_BYTES;
  }

  get fileBytes(): number {
    return this.#all.length * this.#extentBytes;
  }

  /** True while the disk is full, or fails to write. */
  get takesNothing(): boolean {
    return this.isFull || this.#tier.writeFailure !== undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#file?.close();
  }

  // Writing.

  /** Returns the place of a new piece, or NO_PLACE if the disk has no room. */
  append(owner: number, bytes: Uint8Array, start: number, end: number): number {
    if (!this.#fits(end - start) && !this.#makeRoom(end - start)) {
      this.isFull = true;
      return NO_PLACE;
    }
    return this.#put(owner, bytes.subarray(start, end), crc32(bytes, start, end));
  }

  free(place: number, length: number): void {
    const extent = this.#at(place);
    // Compaction may make room now.
    this.isFull = false;
    extent.liveBytes -= sizeOf(length);
    this.liveBytes -= sizeOf(length);
    this.#noteIfFree(extent);
  }

  #at(place: number): Extent {
    return this.#all[Math.floor(place / this.#extentBytes)]!;
  }

  #noteIfFree(extent: Extent): void {
    if (!extent.isFree) return;
    this.#freeCount++;
    this.#freeFrom = Math.min(this.#freeFrom, extent.offset / this.#extentBytes);
    this.isFull = false;
  }

  #release(extent: Extent): void {
    extent.users--;
    this.#noteIfFree(extent);
  }

  #fits(length: number): boolean {
    return this.#open !== undefined && this.#openBytes + sizeOf(length) <= this.#extentBytes;
  }

  #put(owner: number, payload: Uint8Array, crc: number): number {
    const extent = this.#open!;
    const [buffer, at, size] = [extent.buffer!, this.#openBytes, sizeOf(payload.length)];
    writeUint32(buffer, at, owner);
    writeUint32(buffer, at + 4, payload.length);
    writeUint32(buffer, at + 8, crc ^ extent.generation);
    buffer.set(payload, at + HEAD_BYTES);
    this.#openBytes += size;
    extent.liveBytes += size;
    this.liveBytes += size;
    return extent.offset + at;
  }

  #makeRoom(length: number): boolean {
    if (this.isFull) return false;
    while (!this.#fits(length)) {
      const isTight = this.#availableExtents <= RESERVED_EXTENTS;
      const mustCompact = isTight || (this.#freeCount <= RESERVED_EXTENTS && this.#wastes(WASTE_URGENT));
      if (!(mustCompact && this.#compactNow())) return !isTight && this.#openNext();
    }
    return true;
  }

  /** Extents that can be opened, as far as it matters. */
  get #availableExtents(): number {
    if (this.#unwritten.length > 0) return 0;
    if (this.#freeCount > RESERVED_EXTENTS || this.#isTruncating) return this.#freeCount;
    const extentsMax = Math.floor(this.#tier.capacityBytes(this.fileBytes) / this.#extentBytes);
    return this.#freeCount + Math.max(0, extentsMax - this.#all.length);
  }

  #openNext(): boolean {
    this.#seal();
    if (this.#availableExtents === 0) return false;
    if (this.#freeCount === 0) this.#freeFrom = this.#all.push(new Extent(this.fileBytes)) - 1;
    else this.#freeCount--;
    while (!this.#all[this.#freeFrom]!.isFree) this.#freeFrom++;
    const extent = (this.#open = this.#all[this.#freeFrom]!);
    extent.users = 1;
    extent.generation = ++this.#generation;
    extent.buffer = this.#spareBuffer ?? new Uint8Array(this.#extentBytes);
    this.#spareBuffer = undefined;
    this.#openBytes = 0;
    if (this.#window !== undefined && this.#at(this.#window.offset) === extent) this.#window = undefined;
    return true;
  }

  #seal(): void {
    const extent = this.#open;
    if (extent === undefined) return;
    this.#open = undefined;
    extent.buffer!.fill(0, this.#openBytes);
    this.#write(extent);
    this.#compactLater();
  }

  #write(extent: Extent): void {
    if (extent.liveBytes === 0) return this.#written(extent);
    try {
      const file = (this.#file ??= this.#tier.disk.open());
      if (this.#writes >= WRITES_MAX) {
        file.writeNow(extent.offset, extent.buffer!);
        return this.#wrote(extent, undefined);
      }
      this.#writes++;
      file.write(extent.offset, extent.buffer!, (failure) => {
        this.#writes--;
        if (!this.#isClosed) this.#wrote(extent, failure);
      });
    } catch (thrown) {
      this.#wrote(extent, thrown);
    }
  }

  #wrote(extent: Extent, failure: unknown): void {
    this.#tier.writeFailure = failure === undefined ? undefined : errorText(failure);
    if (failure !== undefined) return void this.#unwritten.push(extent);
    this.#tier.counts.writtenBytes += this.#extentBytes;
    this.#written(extent);
  }

  #written(extent: Extent): void {
    this.#spareBuffer = extent.buffer;
    extent.buffer = undefined;
    this.#release(extent);
  }

  // Reading.

  /**
   * Returns a payload, valid until the next call of any method. Blocks the thread. A reader that goes through the file
   * in order, forwards or backwards, gets the following pieces with the same read.
   */
  readNow(piece: Piece): Uint8Array {
    const { place, length } = piece;
    const extent = this.#at(place);
    if (extent.buffer !== undefined) return this.#checked(piece, extent.buffer, extent.offset);
    let window = this.#window;
    const end = place + sizeOf(length);
    if (window === undefined || place < window.offset || end > window.offset + window.bytes.length) {
      // Reading ahead doubles with each read that follows the last, so two neighbours by chance cost little.
      const moreBytes = Math.min(READ_SHARE * this.#extentBytes, 2 * (window?.bytes.length ?? 0));
      const gapMax = GAP_SHARE * this.#extentBytes;
      let [from, to] = [place, end];
      if (window !== undefined && place >= window.offset && place - window.offset - window.bytes.length <= gapMax)
        to = Math.min(end + moreBytes, extent.offset + this.#extentBytes);
      else if (window !== undefined && place < window.offset && window.offset - end <= gapMax)
        from = Math.max(place - moreBytes, extent.offset);
      window = this.#window = { offset: from, bytes: this.#readBytes(from, to - from) };
    }
    return this.#checked(piece, window.bytes, window.offset);
  }

  #readBytes(offset: number, length: number): Uint8Array {
    this.#window = undefined;
    this.#tier.counts.readBytes += length;
    try {
      return this.#file!.readNow(offset, length);
    } catch (thrown) {
      return this.#tier.disk.fail(`byte ${offset} cannot be read: ${errorText(thrown)}`);
    }
  }

  /**
   * Reads pieces without blocking, neighbours together. Calls `take` for each, perhaps before it returns; and without a
   * payload if the file is closed meanwhile.
   */
  read<P extends Piece>(pieces: P[], take: (piece: P, payload: Uint8Array | undefined) => void): void {
    pieces.sort((a, b) => a.place - b.place);
    for (let from = 0, to; from < pieces.length; from = to) {
      const { place } = pieces[from]!;
      const extent = this.#at(place);
      const limit = Math.min(place + READ_SHARE * this.#extentBytes, extent.offset + this.#extentBytes);
      let end = place;
      for (to = from; to < pieces.length && pieces[to]!.place - end <= GAP_SHARE * this.#extentBytes; to++) {
        const next = pieces[to]!.place + sizeOf(pieces[to]!.length);
        if (next > limit) break;
        end = next;
      }
      const run = pieces.slice(from, to);
      if (extent.buffer !== undefined) for (const piece of run) take(piece, this.readNow(piece));
      else
        this.#readLater(extent, place, end - place, (bytes) => {
          for (const piece of run) take(piece, bytes && this.#checked(piece, bytes, place));
        });
    }
  }

  #readLater(extent: Extent, offset: number, length: number, done: (bytes: Uint8Array | undefined) => void): void {
    extent.users++;
    this.#tier.counts.readBytes += length;
    this.#file!.read(offset, length, (result) => {
      if (this.#isClosed) return done(undefined);
      if (result instanceof Error) return this.#tier.disk.fail(`byte ${offset} cannot be read: ${result.message}`);
      done(result);
      this.#release(extent);
    });
  }

  /** Returns the piece's payload. `bytes` are the file's from `offset` on. */
  #checked({ owner, place, length }: Piece, bytes: Uint8Array, offset: number): Uint8Array {
    const at = place - offset;
    const payload = bytes.subarray(at + HEAD_BYTES, at + HEAD_BYTES + length);
    const crc = (readUint32(bytes, at + 8) ^ this.#at(place).generation) >>> 0;
    if (readUint32(bytes, at) !== owner || readUint32(bytes, at + 4) !== length || crc !== crc32(payload))
      this.#tier.disk.fail(`the value at byte ${place} is damaged`);
    return payload;
  }

  // Compaction.

  /** Writes again what has failed, compacts, and gives back the free end of the file. Call it a few times a second. */
  tend(): void {
    if (this.isFull && this.#availableExtents > RESERVED_EXTENTS) this.isFull = false;
    for (const extent of this.#unwritten.splice(0)) this.#write(extent);
    if (this.#hasHoles && this.#open === this.#all.at(-1)) this.#seal();
    this.#compactLater();
    this.#truncate();
  }

  #wastes(multiple: number): boolean {
    return (this.#all.length - this.#freeCount - SLACK_EXTENTS) * this.#extentBytes > multiple * this.liveBytes;
  }

  /** True if the file is much longer than its used extents need. */
  get #hasHoles(): boolean {
    return this.#freeCount > 2 * SLACK_EXTENTS + this.#all.length / 8;
  }

  /** Returns a sparse extent that nobody uses, if the sample has one. */
  #victim(): Extent | undefined {
    const all = this.#all;
    let best: Extent | undefined;
    for (let left = Math.min(VICTIM_SAMPLES, all.length); left > 0; left--) {
      const extent = all[(this.#victimAt = (this.#victimAt + 1) % all.length)]!;
      const bytesMax = best?.liveBytes ?? VICTIM_FILL_MAX * this.#extentBytes;
      if (extent.users === 0 && extent.liveBytes > 0 && extent.liveBytes <= bytesMax) best = extent;
    }
    return best;
  }

  #compactLater(): void {
    if (this.#isCompacting) return;
    const last = this.#all.at(-1);
    const lastIsInTheWay = this.#hasHoles && last?.users === 0 && last.liveBytes > 0;
    const victim = this.#wastes(WASTE_WANTED) ? this.#victim() : lastIsInTheWay ? last : undefined;
    if (victim === undefined) return;
    this.#isCompacting = true;
    this.#readLater(victim, victim.offset, this.#extentBytes, (bytes) => {
      if (bytes === undefined) return;
      const isEmptied = this.#moveOut(victim, bytes);
      this.#isCompacting = false;
      if (isEmptied) this.#compactLater();
    });
  }

  /** Returns false if it has freed no extent. */
  #compactNow(): boolean {
    const victim = this.#availableExtents > 0 ? this.#victim() : undefined;
    if (victim === undefined) return false;
    victim.users++;
    const isEmptied = this.#moveOut(victim, this.#readBytes(victim.offset, this.#extentBytes));
    this.#release(victim);
    return isEmptied;
  }

  /** Appends the live pieces of an extent again, each with its old checksum. Returns false if the disk has no room. */
  #moveOut(victim: Extent, bytes: Uint8Array): boolean {
    for (let at = 0, length; victim.liveBytes > 0; at += sizeOf(length)) {
      const owner = at < bytes.length ? readUint32(bytes, at) : 0;
      length = owner === 0 ? Infinity : readUint32(bytes, at + 4);
      if (at + HEAD_BYTES + length > bytes.length)
        this.#tier.disk.fail(`the extent at byte ${victim.offset} is damaged`);
      const place = victim.offset + at;
      if (this.#owners.placeOf(owner) !== place) continue;
      const payload = this.#checked({ owner, place, length }, bytes, victim.offset);
      if (!this.#fits(length) && !this.#openNext()) return false;
      this.#owners.moved(owner, this.#put(owner, payload, readUint32(bytes, at + 8) ^ victim.generation));
      this.free(place, length);
      this.#tier.counts.movedBytes += sizeOf(length);
    }
    return true;
  }

  /** The file may not grow meanwhile, so some free extents stay. */
  #truncate(): void {
    if (this.#isTruncating || this.#file === undefined) return;
    const all = this.#all;
    const before = all.length;
    while (before - all.length < TRUNCATED_EXTENTS && this.#freeCount > SLACK_EXTENTS && all.at(-1)!.isFree) {
      all.pop();
      this.#freeCount--;
    }
    if (all.length === before) return;
    this.#isTruncating = true;
    this.#window = undefined;
    this.#file.truncate(this.fileBytes, () => (this.#isTruncating = this.isFull = false));
  }
}
