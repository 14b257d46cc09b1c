import type { SpillFile } from '../../../src/base/interfaces/spill-file.ts';

export class MemorySpill implements SpillFile {
  #bytes = new Uint8Array(1024);
  length = 0;
  isClosed = false;
  /** Length beyond which appending fails. */
  lengthMax = Infinity;

  append(bytes: Uint8Array): void {
    if (this.isClosed) throw new Error('the spill file is closed');
    if (this.length + bytes.length > this.lengthMax) throw new Error('no space left on device');
    if (this.length + bytes.length > this.#bytes.length) {
      const larger = new Uint8Array(2 * (this.length + bytes.length));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  read(target: Uint8Array, from: number): void {
    if (this.isClosed || from + target.length > this.length) throw new Error('a read is outside the spill file');
    target.set(this.#bytes.subarray(from, from + target.length));
  }

  close(): void {
    this.isClosed = true;
  }
}
