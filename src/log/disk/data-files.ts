// Large files of a data directory besides the log, mostly snapshots from peers: plain, or encrypted with the keys of
// the log.
//
// Layout of an encrypted file:
//  offset size
//    0     8   "HOLDFIL" and the format version, 1
//    8   112   key, as in the header of a segment (entry-form.ts)
//  120     …   content in chunks of 256 KiB, the last one shorter, each in the form of an encrypted entry
//
// Decoding detects changed chunks, but not reordered ones; the SHA-256 in a snapshot's manifest does.
import fs from 'node:fs';
import { must } from '../../base/assert.ts';
import { OperationalError } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import { createFileAside } from '../../platform/create.ts';
import { SlicedFile } from '../../platform/fsync.ts';
import { encoded, type EntryForm, KEY_PART_BYTES, keyIdIn, plainForm } from './entry-form.ts';
import { isKeyError, type LogKeys } from './log-keys.ts';

const MAGIC = Buffer.from('HOLDFIL\u0001', 'latin1');
export const DATA_FILE_HEADER_BYTES = MAGIC.length + KEY_PART_BYTES;
const CHUNK_BYTES = 256 * KiB;

type Handle = fs.promises.FileHandle;

/** Returns the id of the key with which a file with this header is encrypted, or undefined. */
export const dataFileKeyId = (header: Uint8Array): string | undefined =>
  isEncrypted(header) ? keyIdIn(header.subarray(MAGIC.length)) : undefined;
const isEncrypted = (header: Uint8Array): boolean =>
  header.length === DATA_FILE_HEADER_BYTES && MAGIC.every((byte, at) => header[at] === byte);

/** Form of a file's content. */
interface Layout {
  readonly form: EntryForm;
  /** Offset of the content. */
  readonly start: number;
}

export class DataFiles {
  readonly #keys: LogKeys;

  constructor(keys: LogKeys) {
    this.#keys = keys;
  }

  /** Reads bytes [from, to) of the content, fewer at its end. */
  async *read(path: string, from = 0, to = Infinity): AsyncGenerator<Uint8Array> {
    const handle = await fs.promises.open(path, 'r');
    try {
      const { form, start } = await this.#layoutOf(handle, path);
      const storedBytes = CHUNK_BYTES + form.extraBytes;
      for (let number = Math.floor(from / CHUNK_BYTES); number * CHUNK_BYTES < to; number++) {
        const stored = await readAt(handle, start + number * storedBytes, storedBytes);
        if (stored.length === 0) return;
        const chunk = form.decode(stored);
        if (chunk === undefined)
          throw new OperationalError('OBJECT_DAMAGED', `${path}: chunk ${number} failed authentication`);
        const at = number * CHUNK_BYTES;
        yield chunk.subarray(Math.max(0, from - at), to - at);
      }
    } finally {
      await handle.close();
    }
  }

  async readAll(path: string): Promise<Uint8Array> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of this.read(path)) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  /**
   * Opens a file for `contentBytes` of content, and continues after what it has if that is in the current form; else
   * starts over.
   */
  async grow(path: string, contentBytes: number): Promise<GrowingFile> {
    const handle = await createFileAside(path, fs.constants.O_RDWR | fs.constants.O_CREAT);
    try {
      const { size } = await handle.stat();
      const found =
        size === 0
          ? undefined
          : await this.#layoutOf(handle, path).catch((thrown: unknown) => {
              // Content without its key is useless.
              if (!isKeyError(thrown)) throw thrown;
              return undefined;
            });
      if (found !== undefined && this.#keys.isCurrent(found.form)) {
        const have = haveOf(found, size, contentBytes);
        if (have !== undefined) return new GrowingFile(handle, found, have);
      }
      await handle.truncate(0);
      const form = this.#keys.makeForm();
      if (form.keyPart === undefined) return new GrowingFile(handle, { form, start: 0 }, 0);
      await handle.write(Buffer.concat([MAGIC, form.keyPart]), 0, DATA_FILE_HEADER_BYTES, 0);
      return new GrowingFile(handle, { form, start: DATA_FILE_HEADER_BYTES }, 0);
    } catch (thrown) {
      await handle.close();
      throw thrown;
    }
  }

  /** Returns the bytes to store for a small file that is written at once. Its content is one chunk of any length. */
  sealed(content: Uint8Array): Uint8Array {
    const form = this.#keys.makeForm();
    return form.keyPart === undefined ? content : Buffer.concat([MAGIC, form.keyPart, encoded(form, content)]);
  }

  /** Returns the content of a file that `sealed` has made. */
  unsealed(stored: Uint8Array, path: string): Uint8Array {
    const header = stored.subarray(0, DATA_FILE_HEADER_BYTES);
    if (!isEncrypted(header)) return stored;
    const content = this.#keys.formOf(header.subarray(MAGIC.length), path).decode(stored.subarray(header.length));
    if (content === undefined) throw new OperationalError('OBJECT_DAMAGED', `${path} failed authentication`);
    return content;
  }

  async #layoutOf(handle: Handle, path: string): Promise<Layout> {
    const header = await readAt(handle, 0, DATA_FILE_HEADER_BYTES);
    if (!isEncrypted(header)) return { form: plainForm, start: 0 };
    return { form: this.#keys.formOf(header.subarray(MAGIC.length), path), start: DATA_FILE_HEADER_BYTES };
  }
}

/**
 * Returns how much content of a file of `size` bytes can be kept; undefined if it has more than it should. The last
 * encrypted chunk may be torn.
 */
function haveOf({ form, start }: Layout, size: number, contentBytes: number): number | undefined {
  const stored = Math.max(0, size - start);
  const whole = Math.floor(stored / (CHUNK_BYTES + form.extraBytes)) * CHUNK_BYTES;
  const rest = Math.max(0, (stored % (CHUNK_BYTES + form.extraBytes)) - form.extraBytes);
  if (whole + rest > contentBytes) return undefined;
  return form.keyId === undefined || whole + rest === contentBytes ? whole + rest : whole;
}

/** File that is written to its end. Closing it early loses an encrypted chunk that is not full. */
export class GrowingFile {
  /** Bytes of content, including those that wait for their chunk to fill. */
  have: number;
  readonly #handle: Handle;
  readonly #form: EntryForm;
  readonly #file: SlicedFile;
  #chunk: Uint8Array[] = [];
  #chunkBytes = 0;

  constructor(handle: Handle, { form, start }: Layout, have: number) {
    this.#handle = handle;
    this.#form = form;
    this.have = have;
    this.#file = new SlicedFile(handle, start + have + Math.ceil(have / CHUNK_BYTES) * form.extraBytes);
  }

  async append(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + CHUNK_BYTES - this.#chunkBytes);
      this.#chunk.push(part);
      this.#chunkBytes += part.length;
      at += part.length;
      if (this.#form.keyId === undefined || this.#chunkBytes === CHUNK_BYTES) await this.#flush();
    }
    this.have += bytes.length;
  }

  async #flush(): Promise<void> {
    if (this.#chunkBytes === 0) return;
    const chunk = this.#chunk.length === 1 ? must(this.#chunk[0]) : Buffer.concat(this.#chunk);
    this.#chunk = [];
    this.#chunkBytes = 0;
    await this.#file.append(encoded(this.#form, chunk));
  }

  /** Writes the last chunk and syncs the file. */
  async finish(): Promise<void> {
    await this.#flush();
    await this.#handle.sync();
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

async function readAt(handle: Handle, at: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let filled = 0;
  for (let read = 1; read > 0 && filled < length; filled += read)
    ({ bytesRead: read } = await handle.read(bytes, filled, length - filled, at + filled));
  return bytes.subarray(0, filled);
}
