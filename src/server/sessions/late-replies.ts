// Replies that become known long after their command has run, such as the count of PUBLISH. Each leaves a hole
// in the connection's output. Later commands run and write their replies as usual, so a pipeline stays one; only the
// bytes behind an open hole are held back.
//
// What must hold: `release` is called just before the writer's bytes are sent, and all of them are sent then.
import { MiB } from '../../base/limits.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';

/** Limit for the commands with open holes and the replies behind them, above which the input waits. */
const BYTES_MAX = MiB;
/** Memory of a hole, and of the wait behind it. */
const HOLE_BYTES = 200;
const NO_BYTES = new Uint8Array(0);

interface Hole {
  /** Bytes that the writer had before it. */
  readonly offset: number;
  readonly isSilent: boolean;
  /** An integer, or an encoded reply. */
  value: number | Uint8Array | undefined;
}

/** Empties a writer. Returns a copy of what it had. */
export function takeBytes(writer: ReplyWriter): Buffer {
  const buffers = writer.take();
  const bytes = Buffer.concat(buffers);
  for (const buffer of buffers) writer.recycle(buffer);
  return bytes;
}

export class LateReplies {
  readonly #writer: ReplyWriter;
  /** Holes among the bytes that the writer has. */
  readonly #new: Hole[] = [];
  /** Output that is held back, beginning with a hole. */
  readonly #held: (Hole | Uint8Array)[] = [];
  /** Size of the commands whose holes are open; 0 if none is. */
  #openBytes = 0;
  /** Memory of all holes and held bytes; 0 if there is none. */
  bytes = 0;

  constructor(writer: ReplyWriter) {
    this.#writer = writer;
  }

  get hasOpenHole(): boolean {
    return this.#openBytes > 0;
  }

  /** True while no command may be added. A filled hole may end that. */
  get isFull(): boolean {
    return this.hasOpenHole && this.#openBytes + this.bytes > BYTES_MAX;
  }

  /** Leaves a hole behind what the writer has, or before it. Returns the function that fills it, to be called once. */
  add(isSilent: boolean, commandBytes: number, isBefore = false): (value: number) => void {
    const hole: Hole = { offset: isBefore ? 0 : this.#writer.pendingBytes, isSilent, value: undefined };
    if (isBefore) this.#new.unshift(hole);
    else this.#new.push(hole);
    this.#openBytes += commandBytes + 1;
    this.bytes += HOLE_BYTES;
    return (value) => {
      hole.value = value;
      this.#openBytes -= commandBytes + 1;
    };
  }

  /**
   * Leaves holes at these ascending offsets in what the writer has, and makes the input wait for them. Returns the
   * function that fills all with encoded replies, to be called once.
   */
  addAt(offsets: readonly number[]): (replies: readonly Uint8Array[]) => void {
    const holes = offsets.map((offset): Hole => ({ offset, isSilent: false, value: undefined }));
    for (const hole of holes) this.#new.push(hole);
    this.#openBytes += BYTES_MAX;
    this.bytes += HOLE_BYTES * holes.length;
    return (replies) => {
      for (const [i, hole] of holes.entries()) hole.value = replies[i];
      this.#openBytes -= BYTES_MAX;
    };
  }

  /** Leaves a hole behind what the writer has, within the reply of a running EXEC, and makes the input wait for it. */
  addInExec(): { readonly isTakenBack: () => boolean; readonly fill: (reply: Uint8Array) => void } {
    const fill = this.addAt([this.#writer.pendingBytes]);
    const hole = this.#new.at(-1)!;
    return { isTakenBack: () => hole.value !== undefined, fill: (reply) => fill([reply]) };
  }

  /** Position for `takeBack`. Offsets cannot serve, since an EXEC without replies writes no bytes. */
  get position(): number {
    return this.#new.length;
  }

  /** Drops the holes that an EXEC has left since this position, because it will run again. */
  takeBack(position: number): void {
    for (const hole of this.#new.splice(position)) {
      hole.value = NO_BYTES;
      this.#openBytes -= BYTES_MAX;
      this.bytes -= HOLE_BYTES;
    }
  }

  /** Leaves in the writer exactly the output before the first open hole. */
  release(): void {
    if (this.bytes === 0) return;
    this.#holdAll();
    let released = 0;
    for (const part of this.#held) {
      if (part instanceof Uint8Array) {
        this.#writer.raw(part, 0, part.length);
        this.bytes -= part.length;
      } else {
        if (part.value === undefined) break;
        if (typeof part.value !== 'number') this.#writer.raw(part.value, 0, part.value.length);
        else if (!part.isSilent) this.#writer.integer(part.value);
        this.bytes -= HOLE_BYTES;
      }
      released++;
    }
    this.#held.splice(0, released);
  }

  #holdAll(): void {
    const bytes = takeBytes(this.#writer);
    this.bytes += bytes.length;
    let at = 0;
    // The holes of an EXEC's searches are added after those of its other commands.
    for (const hole of this.#new.splice(0).sort((a, b) => a.offset - b.offset)) {
      if (hole.offset > at) this.#held.push(bytes.subarray(at, hole.offset));
      this.#held.push(hole);
      at = hole.offset;
    }
    if (bytes.length > at) this.#held.push(bytes.subarray(at));
  }
}
