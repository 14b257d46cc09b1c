// Segment of the log: a file of the directory log/, named by its place in the order. Owns the file and its header;
// frames (wal-frame.ts) follow the header.
//
// Header, 4096 bytes, little-endian, format 4, or 5 if entries are encrypted: CRC-32 of the rest of the header (u32),
// magic 'HOLDFLOG', format (u32), place in the order (u53), salt (8 random bytes), bytes of the file (u53), length of
// the identity (u32), identity (JSON clusterId and incarnation), zeros; in format 5 the key part (entry-form.ts) at
// 3968, zeros. Valid: the CRC matches, the place is the one in the name, the identity is the data directory's, and the
// file is not shorter.
//
// What must hold:
// - Every block of a segment is written and synced before the file gets its name. So an append changes no size and
//   needs no new block, and its fdatasync is one write to the disk: 0.15 ms for 5 kB, against 0.24 in a growing file.
// - A segment may be made from one that was cut off (a spare), so any bytes may follow its last frame except its salt,
//   which is new and random.
// - A segment with unencrypted entries is never reused for encrypted ones: the old entries would stay readable for a
//   while.
import { randomFillSync } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { assert } from '../../base/assert.ts';
import { crc32 } from '../../base/crc32.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { readUint32, readUint53, writeUint32, writeUint53 } from '../../base/uint.ts';
import { createDirectory, createFile, createFileAside } from '../../platform/create.ts';
import { SLICE_BYTES, syncPath } from '../../platform/fsync.ts';
import { writeAll } from '../../platform/write-all.ts';
import { type EntryForm, plainForm, KEY_PART_BYTES } from './entry-form.ts';
import type { LogKeys } from './log-keys.ts';
import { DIRECT_BLOCK_BYTES, alignedFor } from './wal-direct.ts';

export const FORMAT_VERSION = 4;
export const ENCRYPTED_FORMAT_VERSION = 5;
export const SEGMENT_HEADER_BYTES = 4096;
export const SALT_BYTES = 8;
const MAGIC = 'HOLDFLOG';
const IDENTITY_AT = 44;
const KEY_PART_AT = 3968;
/** Ten digits number 150 PiB of log, in segments of LOG_SEGMENT_BYTES. */
const NAME = /^(\d{10})\.log$/;
const SPARE = /^\d{10}\.blank$/;
const { O_CREAT, O_DIRECT, O_TRUNC, O_WRONLY } = fs.constants;

export interface LogIdentity {
  readonly clusterId: string;
  /** Random id of the data directory, 32 hex digits. */
  readonly incarnation: string;
}

export interface Segment {
  readonly path: string;
  /** Place in the order: 1, 2, 3 … */
  readonly place: number;
  readonly salt: Uint8Array;
  readonly form: EntryForm;
  /** Descriptor while the segment is written, or about to be; otherwise -1, and `SealedFile` opens it for reading. */
  fd: number;
  /** Size of the file. A frame that does not fit into an empty segment extends it. */
  bytes: number;
  /** Offset of the next frame. */
  end: number;
}

export function damaged(path: string, what: string, cause?: unknown): OperationalError {
  const text = `${path} is damaged: ${what}. Nothing was changed; set it aside and let this node rejoin, or restore its disk`;
  return new OperationalError('LOG_DAMAGED', text, { cause });
}

export const segmentPath = (dir: string, place: number): string => join(dir, `${String(place).padStart(10, '0')}.log`);

/** Returns the places of the segments in `dir`, in order. */
export function segmentPlaces(dir: string): number[] {
  const places = fs.readdirSync(dir).flatMap((name) => NAME.exec(name)?.[1] ?? []);
  return places.map(Number).sort((a, b) => a - b);
}

/** Removes segments and spares that were being made when the process ended. */
export function removeUnfinished(dir: string): void {
  for (const name of fs.readdirSync(dir)) {
    // A log that this process has just closed may still be removing its own.
    if (/\.(new|prepared)$/.test(name)) fs.rmSync(join(dir, name), { force: true });
  }
}

function headerOf(place: number, salt: Uint8Array, bytes: number, identity: LogIdentity, form: EntryForm): Buffer {
  const text = Buffer.from(JSON.stringify({ clusterId: identity.clusterId, incarnation: identity.incarnation }));
  assert(IDENTITY_AT + text.length <= KEY_PART_AT, 'an identity must fit in the segment header');
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  header.write(MAGIC, 4, 'latin1');
  writeUint32(header, 12, form.keyPart === undefined ? FORMAT_VERSION : ENCRYPTED_FORMAT_VERSION);
  writeUint53(header, 16, place);
  header.set(salt, 24);
  writeUint53(header, 32, bytes);
  writeUint32(header, 40, text.length);
  header.set(text, IDENTITY_AT);
  if (form.keyPart !== undefined) header.set(form.keyPart, KEY_PART_AT);
  writeUint32(header, 0, crc32(header, 4));
  return header;
}

/** Creates an empty segment of `bytes` at once, durable on return. */
export function createSegment(
  dir: string,
  place: number,
  identity: LogIdentity,
  form: EntryForm,
  bytes: number,
): Segment {
  const salt = randomFillSync(new Uint8Array(SALT_BYTES));
  const path = segmentPath(dir, place);
  const temporary = `${path}.new`;
  const fd = createFile(temporary, 'w+');
  try {
    writeAll(fd, headerOf(place, salt, bytes, identity, form), 0);
    const zeros = Buffer.alloc(Math.min(SLICE_BYTES, bytes - SEGMENT_HEADER_BYTES));
    for (let at = SEGMENT_HEADER_BYTES; at < bytes; at += zeros.length) writeAll(fd, zeros.subarray(0, bytes - at), at);
    fs.fsyncSync(fd);
    fs.renameSync(temporary, path);
    syncPath(dir);
  } catch (thrown) {
    fs.closeSync(fd);
    fs.rmSync(temporary, { force: true });
    throw thrown;
  }
  return { path, place, salt, form, fd, bytes, end: SEGMENT_HEADER_BYTES };
}

/** Returns the format in the header of a segment or spare; 0 for a spare that was never a segment. */
function formatIn(path: string): number {
  const start = Buffer.alloc(16);
  const fd = fs.openSync(path, 'r');
  try {
    fs.readSync(fd, start, 0, start.length, 0);
  } finally {
    fs.closeSync(fd);
  }
  return readUint32(start, 12);
}

/**
 * Returns the spares of `bytes` in `dir`, oldest name first. Removes others and, if `keys` encrypt, those with
 * unencrypted entries.
 */
export function sparesIn(dir: string, bytes: number, keys: LogKeys): string[] {
  const paths = fs
    .readdirSync(dir)
    .filter((name) => SPARE.test(name))
    .sort()
    .map((name) => join(dir, name));
  return paths.filter((path) => {
    const isFit = fs.statSync(path).size === bytes && !(keys.encrypts && formatIn(path) === FORMAT_VERSION);
    if (!isFit) fs.rmSync(path);
    return isFit;
  });
}

/** Returns the path of a spare; `number` must be unused in `dir`. */
export const sparePath = (dir: string, number: number): string =>
  join(dir, `${String(number).padStart(10, '0')}.blank`);
export const spareNumber = (path: string): number => Number.parseInt(basename(path), 10);

/**
 * Spare under construction: a file of zeros. Written in slices of SLICE_BYTES, so that the disk never gets much at
 * once: past the page cache if possible, else with a sync after each.
 */
export class SpareFile {
  readonly #path: string;
  readonly #bytes: number;
  readonly #handle: fs.promises.FileHandle;
  readonly #zeros: Uint8Array;
  readonly #isDirect: boolean;
  #written = 0;

  /** Creates the file. `beside` is a segment on the same file system. */
  static async create(path: string, bytes: number, beside: string): Promise<SpareFile> {
    const direct = bytes % DIRECT_BLOCK_BYTES === 0 ? alignedFor(beside, SLICE_BYTES) : undefined;
    const flags = O_WRONLY | O_CREAT | O_TRUNC | (direct === undefined ? 0 : O_DIRECT);
    return new SpareFile(path, bytes, await createFileAside(`${path}.new`, flags), direct);
  }

  private constructor(path: string, bytes: number, handle: fs.promises.FileHandle, direct: Uint8Array | undefined) {
    this.#path = path;
    this.#bytes = bytes;
    this.#handle = handle;
    this.#isDirect = direct !== undefined;
    this.#zeros = direct ?? new Uint8Array(SLICE_BYTES);
  }

  /** Share of the file that is written. */
  get share(): number {
    return this.#written / this.#bytes;
  }

  /** Writes the next slice. After the last one, closes the file and returns its path. */
  async writeNext(): Promise<string | undefined> {
    const length = Math.min(SLICE_BYTES, this.#bytes - this.#written);
    const { bytesWritten } = await this.#handle.write(this.#zeros, 0, length, this.#written);
    if (bytesWritten !== length)
      throw new Error(`${this.#path}: ${bytesWritten} of ${length} bytes were written at ${this.#written}`);
    this.#written += length;
    const isLast = this.#written === this.#bytes;
    // New blocks make each sync a commit of the file system's journal, so there are as few as possible.
    if (isLast || !this.#isDirect) await this.#handle.datasync();
    if (!isLast) return undefined;
    await this.#handle.close();
    await fs.promises.rename(`${this.#path}.new`, this.#path);
    return this.#path;
  }

  /** Removes the unfinished file. */
  async abandon(): Promise<void> {
    await this.#handle.close();
    await fs.promises.rm(`${this.#path}.new`, { force: true });
  }
}

/** Turns a spare of `bytes` into a segment at once, durable on return. */
export function segmentOfNow(
  spare: string,
  bytes: number,
  dir: string,
  identity: LogIdentity,
  form: EntryForm,
  place: number,
): Segment {
  // If the spare was a segment, its old name must be gone from disk before its header names another place.
  syncPath(dir);
  const salt = randomFillSync(new Uint8Array(SALT_BYTES));
  const path = segmentPath(dir, place);
  const fd = fs.openSync(spare, 'r+');
  try {
    writeAll(fd, headerOf(place, salt, bytes, identity, form), 0);
    fs.fdatasyncSync(fd);
    fs.renameSync(spare, path);
    syncPath(dir);
  } catch (thrown) {
    fs.closeSync(fd);
    throw thrown;
  }
  return { path, place, salt, form, fd, bytes, end: SEGMENT_HEADER_BYTES };
}

/**
 * Turns a spare into a segment without holding the thread. The spare's old name must be gone from disk. `place` returns
 * where a segment is wanted next, or undefined. `take` gets the segment, on disk except for its name, in the turn of
 * the last call of `place`. Returns false if no segment was wanted any more.
 */
export async function segmentOf(
  spare: string,
  bytes: number,
  dir: string,
  identity: LogIdentity,
  form: EntryForm,
  place: () => number | undefined,
  take: (segment: Segment) => void,
): Promise<boolean> {
  const salt = randomFillSync(new Uint8Array(SALT_BYTES));
  const handle = await fs.promises.open(spare, 'r+');
  try {
    // Meanwhile another segment may have been made at once for the same place.
    for (let at = place(); at !== undefined; at = place()) {
      const { bytesWritten } = await handle.write(
        headerOf(at, salt, bytes, identity, form),
        0,
        SEGMENT_HEADER_BYTES,
        0,
      );
      if (bytesWritten !== SEGMENT_HEADER_BYTES)
        throw new Error(`${spare}: ${bytesWritten} of ${SEGMENT_HEADER_BYTES} bytes were written at 0`);
      await handle.datasync();
      if (place() !== at) continue;
      const path = segmentPath(dir, at);
      fs.renameSync(spare, path);
      take({ path, place: at, salt, form, fd: fs.openSync(path, 'r+'), bytes, end: SEGMENT_HEADER_BYTES });
      return true;
    }
    return false;
  } finally {
    await handle.close();
  }
}

/**
 * Opens a segment after checking its header: for reading and writing or, with 'anybody', for reading whichever node
 * owns it. `end` is the offset of its first frame.
 */
export function openSegment(dir: string, place: number, identity: LogIdentity | 'anybody', keys: LogKeys): Segment {
  const path = segmentPath(dir, place);
  const fd = fs.openSync(path, identity === 'anybody' ? 'r' : 'r+');
  try {
    const bytes = fs.fstatSync(fd).size;
    const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
    if (fs.readSync(fd, header, 0, header.length, 0) < header.length)
      throw damaged(path, `it is only ${bytes} bytes long`);
    if (header.toString('latin1', 4, 12) !== MAGIC) throw damaged(path, 'it has no log segment header');
    const crc = crc32(header, 4);
    if (readUint32(header, 0) !== crc)
      throw damaged(path, `the CRC of its header is ${readUint32(header, 0)}, its bytes give ${crc}`);
    const format = readUint32(header, 12);
    if (format !== FORMAT_VERSION && format !== ENCRYPTED_FORMAT_VERSION) {
      throw new OperationalError(
        'DATA_DIR',
        `${path} has format ${format}, this release reads formats ${FORMAT_VERSION} and ${ENCRYPTED_FORMAT_VERSION}; use the release that wrote it`,
      );
    }
    if (readUint53(header, 16) !== place)
      throw damaged(path, `its header says that it is segment ${readUint53(header, 16)}`);
    if (bytes < readUint53(header, 32)) throw damaged(path, `it has ${bytes} of its ${readUint53(header, 32)} bytes`);
    const text = header.toString('utf8', IDENTITY_AT, IDENTITY_AT + readUint32(header, 40));
    const expected =
      identity === 'anybody'
        ? text
        : JSON.stringify({ clusterId: identity.clusterId, incarnation: identity.incarnation });
    if (text !== expected)
      throw new OperationalError('DATA_DIR', `${path} belongs to ${text}, not to ${expected}; check the path`);
    const form =
      format === FORMAT_VERSION
        ? plainForm
        : keys.formOf(header.subarray(KEY_PART_AT, KEY_PART_AT + KEY_PART_BYTES), path);
    return {
      path,
      place,
      salt: new Uint8Array(header.subarray(24, 24 + SALT_BYTES)),
      form,
      fd,
      bytes,
      end: SEGMENT_HEADER_BYTES,
    };
  } catch (thrown) {
    fs.closeSync(fd);
    throw thrown;
  }
}

/**
 * Returns true if a write failed for want of room, and may be tried again. A failed sync may not: it may have lost
 * earlier writes.
 */
export function isOutOfRoom(thrown: unknown): boolean {
  const { code, syscall = '' } = thrown instanceof Error ? (thrown as NodeJS.ErrnoException) : {};
  return (code === 'ENOSPC' || code === 'EDQUOT') && !syscall.includes('sync');
}

/** Converts a system error at opening into one for the operator. A full disk is not damage. */
export function openError(path: string, thrown: unknown): unknown {
  const code = thrown instanceof Error ? (thrown as NodeJS.ErrnoException).code : undefined;
  if (thrown instanceof OperationalError || code === undefined) return thrown;
  if (code === 'EIO') return damaged(path, errorText(thrown), thrown);
  if (code === 'ENOSPC' || code === 'EDQUOT')
    return new OperationalError('LOG_WRITE', `${path} cannot be written: ${errorText(thrown)}`, { cause: thrown });
  return new OperationalError('DATA_DIR', `${path} cannot be opened: ${errorText(thrown)}`, { cause: thrown });
}

/**
 * Creates an empty log at `dir`, whole or not at all, durable on return. Never replaces one. `write` writes the first
 * frame.
 */
export function createLogDirectory(
  dir: string,
  identity: LogIdentity,
  segmentBytes: number,
  write: (first: Segment) => void,
): void {
  if (fs.existsSync(dir)) throw new OperationalError('DATA_DIR', `${dir} exists already; a log is never overwritten`);
  const temporary = `${dir}.new`;
  try {
    fs.rmSync(temporary, { recursive: true, force: true });
    createDirectory(temporary);
    const first = createSegment(temporary, 1, identity, plainForm, segmentBytes);
    try {
      write(first);
      fs.fsyncSync(first.fd);
    } finally {
      fs.closeSync(first.fd);
    }
    fs.renameSync(temporary, dir);
    syncPath(dirname(dir));
  } catch (thrown) {
    throw openError(dir, thrown);
  }
}
