// Stand-in for the file `applying`. The end of a process loses none of its writes; a power loss loses all unsynced ones.
import type { MarksStore } from '../../src/log/disk/apply-marks.ts';

export class MarksFile implements MarksStore {
  /** Contents in the page cache, which the next process reads. */
  bytes = new Uint8Array(0);
  synced = this.bytes;

  write(bytes: Uint8Array, at: number): void {
    const grown = new Uint8Array(Math.max(this.bytes.length, at + bytes.length));
    grown.set(this.bytes);
    grown.set(bytes, at);
    this.bytes = grown;
  }

  sync(): void {
    this.synced = this.bytes;
  }

  losePower(): void {
    this.bytes = this.synced;
  }
}
