// Keeps a note in a node's data directory: a small JSON file that belongs to one cluster. A node must work without its
// notes and on a full disk, so a failure is only logged.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ConfigFiles } from './config-file.ts';

/** Pause before a write that has failed is tried again. */
const RETRY_MS = 2000;
/** Work on a note may take one part in this many of a node's time, averaged over BURST_MS. */
const TIME_SHARE = 10;
const BURST_MS = 2000;

/** Encrypts notes as the log is encrypted, since they have hashes of passwords. */
export interface NoteCipher {
  sealed(content: Uint8Array): Uint8Array;
  unsealed(stored: Uint8Array, path: string): Uint8Array;
}

export interface NotePlace {
  readonly files: ConfigFiles;
  readonly dir: string;
  readonly cipher: NoteCipher | undefined;
  readonly clusterId: string;
  readonly log: Pick<Logger, 'warn'>;
  readonly monotonicMs: () => number;
}

export class NoteFile<Note extends { readonly cluster: string }> {
  readonly #place: NotePlace;
  readonly #name: string;
  readonly #path: string;
  /** Note whose write has failed, and the time at which to try again. */
  #unsaved: { readonly note: Note; readonly retryMs: number } | undefined;
  #restsUntilMs = -Infinity;

  constructor(place: NotePlace, name: string) {
    this.#place = place;
    this.#name = name;
    this.#path = `${place.dir}/${name}`;
  }

  /** Returns undefined if there is no note, or a damaged one, or that of another cluster. */
  load(isValid: (value: unknown) => value is Note): Note | undefined {
    const note = this.loadOfAnyCluster(isValid);
    return note?.cluster === this.#place.clusterId ? note : undefined;
  }

  loadOfAnyCluster(isValid: (value: unknown) => value is Note): Note | undefined {
    const { cipher, dir, files, log } = this.#place;
    try {
      if (!files.names(dir).includes(this.#name)) return undefined;
      const stored = files.read(this.#path);
      const note: unknown = JSON.parse(Buffer.from(cipher?.unsealed(stored, this.#path) ?? stored).toString());
      if (!isValid(note)) throw new OperationalError('DATA_DIR', 'this is no valid note');
      return note;
    } catch (thrown) {
      log.warn(
        { file: this.#path, error: errorText(thrown) },
        'a note of this node cannot be read, so it starts without: no changed line takes effect if that is lines.json',
      );
      return undefined;
    }
  }

  /** Throws if the file was not written. */
  write(note: Note): void {
    const { cipher, files } = this.#place;
    const content = Buffer.from(`${JSON.stringify(note)}\n`);
    files.replace(this.#path, cipher?.sealed(content) ?? content);
    this.#unsaved = undefined;
  }

  /** Writes the note now, or else at a later `retry`. */
  save(note: Note): void {
    try {
      this.write(note);
    } catch (thrown) {
      const { log, monotonicMs } = this.#place;
      if (this.#unsaved === undefined)
        log.warn({ file: this.#path, error: errorText(thrown) }, 'a note of this node cannot be saved; will retry');
      this.#unsaved = { note, retryMs: monotonicMs() + RETRY_MS };
    }
  }

  retry(): void {
    if (this.#unsaved !== undefined && this.#place.monotonicMs() >= this.#unsaved.retryMs)
      this.save(this.#unsaved.note);
  }

  /** Runs work that follows each change of users, unless a flood of changes has used up its share of the time. */
  paced(work: () => void): void {
    const { monotonicMs } = this.#place;
    const startMs = monotonicMs();
    if (startMs < this.#restsUntilMs) return;
    work();
    this.#restsUntilMs = Math.max(this.#restsUntilMs, startMs - BURST_MS) + TIME_SHARE * (monotonicMs() - startMs);
  }
}
