// Buffered use of a spill file, for keys in RDB form and for blocks. Each piece begins at a multiple of PLACE_BYTES.
//
// What must hold: writing never throws, since it happens in the middle of a command. After a failure nothing more is
// written, and every read throws.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { SpillFile } from '../../base/interfaces/spill-file.ts';
import { type BlockFile, PLACE_BYTES, PLACES_MAX } from '../memory/kept-blocks.ts';
import { COPY_BYTES } from './format.ts';
import { RdbOutput } from './output.ts';

const PADDING = new Uint8Array(PLACE_BYTES);

export const aligned = (bytes: number): number => Math.ceil(bytes / PLACE_BYTES) * PLACE_BYTES;

export class Spill implements BlockFile {
  failure: OperationalError | undefined;
  readonly #file: SpillFile;
  readonly #output = new RdbOutput(COPY_BYTES, false);

  /** Owns `file` from now on. */
  constructor(file: SpillFile) {
    this.#file = file;
  }

  get bytes(): number {
    return this.#output.position;
  }

  /** Appends what `write` writes, and calls it again for as long as it returns true. Returns the piece's length. */
  append(write: (output: RdbOutput) => boolean): number {
    const output = this.#output;
    const from = output.position;
    if (this.failure !== undefined) return 0;
    try {
      while (write(output)) this.#drain();
      const length = output.position - from;
      output.bytes(PADDING, 0, aligned(length) - length);
      if (output.position > PLACES_MAX * PLACE_BYTES) throw new RangeError('more than 64 GiB of data have changed');
      this.#drain();
      return length;
    } catch (thrown) {
      this.#fail(thrown);
      return 0;
    }
  }

  put(bytes: Uint8Array, start: number, end: number): number {
    const place = this.bytes / PLACE_BYTES;
    this.append((output) => {
      output.bytes(bytes, start, end);
      return false;
    });
    return Math.min(Math.floor(place), PLACES_MAX);
  }

  read(target: Uint8Array, from: number): void {
    this.check();
    try {
      if (from + target.length > this.#output.written) {
        this.#output.endChunk();
        this.#drain();
      }
      this.#file.read(target, from);
    } catch (thrown) {
      throw this.#fail(thrown);
    }
  }

  /** Throws if a write has failed. */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  close(): void {
    this.#file.close();
  }

  #drain(): void {
    const { ready } = this.#output;
    for (let chunk = ready.shift(); chunk !== undefined; chunk = ready.shift()) this.#file.append(chunk);
  }

  #fail(thrown: unknown): OperationalError {
    const text = `its spill file has failed: ${errorText(thrown)}`;
    return (this.failure ??= new OperationalError('SNAPSHOT', text, { cause: thrown }));
  }
}
