// Place of a string that was read from a file chunk by chunk.
import { latin1Of } from './latin1.ts';

/** Room for a string that is stored as a number. */
export const INTEGER_TEXT_BYTES = 24;

/** String bytes[start, end), valid until the next chunk arrives or the next string is read into the same span. */
export class StringSpan {
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;
  readonly integerText = new Uint8Array(INTEGER_TEXT_BYTES);
  /** Buffer for the unpacked text of a compressed string. */
  unpacked = new Uint8Array(0);

  get length(): number {
    return this.end - this.start;
  }

  /** Returns up to `bytesMax` bytes as latin1. */
  text(bytesMax: number): string {
    const end = Math.min(this.end, this.start + bytesMax);
    return latin1Of(this.bytes, this.start, end);
  }
}
