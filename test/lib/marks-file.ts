// Stand-ins for the file `applying`, and for the computer that it is on. The end of a process loses none of the file's
// writes; the loss of the page cache loses those that were neither synced nor written back.
import { ApplyMarks, EngineMarks, type MarksStore } from '../../src/log/disk/apply-marks.ts';

export class MarksFile implements MarksStore {
  /** Contents in the page cache, which the next process reads. */
  bytes = new Uint8Array(0);
  synced = this.bytes;
  #onDisk = this.bytes;

  write(bytes: Uint8Array, at: number): void {
    const grown = new Uint8Array(Math.max(this.bytes.length, at + bytes.length));
    grown.set(this.bytes);
    grown.set(bytes, at);
    this.bytes = grown;
  }

  sync(): void {
    this.synced = this.#onDisk = this.bytes;
  }

  /** Writes the page to the disk, as the kernel does at any moment. */
  writeBack(): void {
    this.#onDisk = this.bytes;
  }

  loseCache(): void {
    this.bytes = this.#onDisk;
  }
}

export class MarksComputer {
  /** Each byte of the kernel's boot id; 0 on a system that has none. */
  boot = 1;
  /** Number of the volume's mounting; undefined on a file system that does not tell it. */
  mount: number | undefined = 1;
  /** Slot in shared memory. */
  memo = new Uint8Array(0);
  #tokens = 0;

  readonly writeMemo = (memo: Uint8Array): void => void (this.memo = memo.slice());

  /** Opens the marks as a start does. `key` stands for the directory's incarnation. */
  open(file: MarksFile, lastIndex: number, key = 1): ApplyMarks {
    const { memo, writeMemo } = this;
    const boot = new Uint8Array(16).fill(this.boot);
    const facts = { boot, mount: this.mount?.toString(), key, memo, newToken: ++this.#tokens, writeMemo };
    return new ApplyMarks(file, file.bytes, facts, lastIndex);
  }

  engineMarks(marks: ApplyMarks, file: MarksFile): EngineMarks {
    return new EngineMarks(marks.forEngine(0), file, this.writeMemo);
  }

  /** Empties the shared memory, as the start of a new container does. */
  loseMemo(): void {
    this.memo = new Uint8Array(0);
  }

  remount(): void {
    if (this.mount !== undefined) this.mount++;
  }

  reboot(): void {
    this.boot = 1 + (this.boot % 255);
    this.loseMemo();
  }
}
