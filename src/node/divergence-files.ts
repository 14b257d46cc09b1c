// Files in the data directory of a member whose data have differed:
//
//  divergence.json   a DivergenceNote, and the incarnation of the directory that it is about
//  diverged/         data.rdb and state: a snapshot of the data at the last divergence, for a bug report
//  diverged.new/     the same, while it is written
//
// The incarnation guards against a note that was left behind when the directory was emptied.
import fs from 'node:fs';
import path from 'node:path';
import { isCount, isRecord } from '../base/checks.ts';
import { LEFT_TO_LOG } from '../base/disk-reserve.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { OpenSpill } from '../base/interfaces/spill-file.ts';
import { KiB } from '../base/limits.ts';
import type { Machine } from '../engine/machine/machine.ts';
import type { DataFiles } from '../log/disk/data-files.ts';
import { createDirectoryAside } from '../platform/create.ts';
import { FreeSpace } from '../platform/free-space.ts';
import { replaceSynced } from '../platform/fsync.ts';
import type { DivergenceNote, DivergenceStore } from '../server/agreement/divergence-note.ts';
import { SnapshotWriter } from '../snapshots/format/machine-snapshot.ts';

const NOTE = 'divergence.json';
const FOLDER = 'diverged';
const CHUNK_BYTES = 256 * KiB;

export interface DivergenceFilesOptions {
  readonly dir: string;
  readonly incarnation: string;
  readonly files: DataFiles;
  readonly openSpill: OpenSpill;
  readonly logger: Logger;
}

export class DivergenceFiles implements DivergenceStore {
  readonly #options: DivergenceFilesOptions;
  readonly #file: string;
  readonly note: DivergenceNote | undefined;

  constructor(options: DivergenceFilesOptions) {
    this.#options = options;
    this.#file = path.join(options.dir, NOTE);
    this.note = this.#read();
    const unfinished = path.join(options.dir, `${FOLDER}.new`);
    if (!fs.existsSync(unfinished)) return;
    options.logger.warn({ reason: 'the last process ended while it wrote them' }, 'the data that differ are not saved');
    fs.rmSync(unfinished, { recursive: true, force: true });
  }

  /** Refuses a damaged note, since it may be the one that keeps this member out. */
  #read(): DivergenceNote | undefined {
    if (!fs.existsSync(this.#file)) return undefined;
    try {
      const stored: unknown = JSON.parse(fs.readFileSync(this.#file, 'utf8'));
      if (!isRecord(stored) || !isNote(stored['note'])) throw new Error('it lacks a field');
      return stored['incarnation'] === this.#options.incarnation ? stored['note'] : undefined;
    } catch (thrown) {
      throw new OperationalError(
        'DATA_DIR',
        `${this.#file} cannot be read (${errorText(thrown)}). It says that this node's data have differed from ` +
          "the other members'; remove it to start without that note",
        { cause: thrown },
      );
    }
  }

  write(note: DivergenceNote): void {
    const { incarnation } = this.#options;
    replaceSynced(this.#file, `${this.#file}.new`, `${JSON.stringify({ incarnation, note })}\n`);
  }

  saveData(machine: Machine, done: () => void): () => void {
    const { dir, logger } = this.#options;
    const folder = path.join(dir, FOLDER);
    const index = machine.appliedIndex;
    const cancel = new AbortController();
    void this.#save(machine, folder, cancel.signal)
      .then(
        () => logger.warn({ folder, index }, 'the data that differ are saved for a bug report'),
        (thrown: unknown) => logger.warn({ reason: errorText(thrown) }, 'the data that differ are not saved'),
      )
      .finally(done);
    return () => cancel.abort(new OperationalError('SNAPSHOT', 'this node has got sound data meanwhile'));
  }

  /** Freezes the keys before its first pause, so the files have the data as they are at the call. */
  async #save(machine: Machine, folder: string, signal: AbortSignal): Promise<void> {
    const spill = this.#options.openSpill();
    const remove = (name: string): Promise<void> => fs.promises.rm(name, { recursive: true, force: true });
    const growing = `${folder}.new`;
    let writer: SnapshotWriter | undefined;
    const release = (): void => (writer?.frozen ?? spill).close();
    signal.addEventListener('abort', release);
    try {
      writer = new SnapshotWriter(machine, machine.timeMs, { spill, chunkBytes: CHUNK_BYTES });
      await remove(folder);
      await createDirectoryAside(growing);
      await this.#writeFile(path.join(growing, 'data.rdb'), writer.chunks(), signal);
      await this.#writeFile(path.join(growing, 'state'), writer.sidecarChunks(CHUNK_BYTES), signal);
      await fs.promises.rename(growing, folder);
    } catch (thrown) {
      await remove(growing);
      throw thrown;
    } finally {
      signal.removeEventListener('abort', release);
      release();
    }
  }

  async #writeFile(name: string, chunks: Iterator<Uint8Array, void>, signal: AbortSignal): Promise<void> {
    const { dir, files } = this.#options;
    const file = await files.grow(name, Infinity);
    try {
      for (;;) {
        signal.throwIfAborted();
        const chunk = chunks.next().value;
        if (chunk === undefined) return await file.finish();
        // As much again must stay free: the data of the other members may come onto this disk next.
        const shortage = new FreeSpace(dir, LEFT_TO_LOG).take(file.have + 2 * chunk.length);
        if (shortage !== undefined)
          throw new OperationalError('LIMIT', `there is no room for two copies of the data: ${dir} ${shortage}`);
        await file.append(chunk);
      }
    } finally {
      await file.close();
    }
  }
}

function isNote(value: unknown): value is DivergenceNote {
  return (
    isRecord(value) &&
    ['index', 'outvotedMs'].every((name) => isCount(value[name])) &&
    isCount(value['agreedIndex'] ?? 0) &&
    ['own', 'logged'].every((name) => typeof value[name] === 'string') &&
    ['staysOut', 'isCleared'].every((name) => typeof value[name] === 'boolean')
  );
}
