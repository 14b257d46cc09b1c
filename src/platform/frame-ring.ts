// Ring of frames in shared memory, for one writing and one reading thread. A frame has a kind, the number of a
// connection and up to FRAME_BYTES_MAX bytes.
//
// What must hold:
// - The reader sees a whole frame or nothing. A frame's room is free again after `release`.
// - No side sleeps while there is work: it first announces that it will, and then checks once more; the other side
//   looks for this after each change.
//
// Words of `control`, each in its own cache line: bytes written, bytes read (both modulo 2^32), whether the reader
// sleeps, whether the writer waits. Layout of a frame: kind in the low byte and length above it, connection, bytes,
// padding to a multiple of eight.
//
// The two counts wrap every 4 GiB. That is safe, since they differ by at most the capacity, which divides 2^32.

export const FRAME_BYTES_MAX = 64 * 1024;
const HEADER_BYTES = 8;
const [WRITTEN, READ, READER_SLEEPS, WRITER_WAITS, CONTROL_WORDS] = [0, 16, 32, 48, 64];
/** Kind of a frame that leaves the rest of the ring empty. */
const SKIP = 0;
/** Longest frame copied byte by byte: a view would cost more. */
const SHORT_BYTES = 40;

export type RingMemory = SharedArrayBuffer;

/** Creates a ring for `capacity` bytes of frames: a power of two, several times FRAME_BYTES_MAX. */
export const createRing = (capacity: number): RingMemory => new SharedArrayBuffer(CONTROL_WORDS * 4 + capacity);

const frameBytes = (length: number): number => HEADER_BYTES + ((length + 7) & ~7);

class Side {
  protected readonly control: Int32Array;
  protected readonly words: Int32Array;
  protected readonly capacity: number;
  readonly bytes: Uint8Array;
  /** Same memory as `bytes`. */
  readonly doubles: Float64Array;

  constructor(memory: RingMemory) {
    this.control = new Int32Array(memory, 0, CONTROL_WORDS);
    this.words = new Int32Array(memory, CONTROL_WORDS * 4);
    this.bytes = new Uint8Array(memory, CONTROL_WORDS * 4);
    this.doubles = new Float64Array(memory, CONTROL_WORDS * 4);
    this.capacity = this.bytes.length;
  }
}

export class FrameWriter extends Side {
  #written = 0;
  #next = 0;
  /** Bytes that the reader is known to have read. */
  #read = 0;

  /** Returns false if there is no room now. `kind`: 1 to 255. */
  write(kind: number, connection: number, source: Uint8Array, from: number, to: number): boolean {
    const at = this.begin(kind, connection, to - from);
    if (at < 0) return false;
    const { bytes } = this;
    if (to - from <= SHORT_BYTES) for (let i = from, j = at; i < to; i++, j++) bytes[j] = source[i]!;
    else bytes.set(source.subarray(from, to), at);
    this.end();
    return true;
  }

  /** Shows the reader the frame that was begun. */
  end(): void {
    this.#written = this.#next;
    Atomics.store(this.control, WRITTEN, this.#written);
  }

  /** Writes a frame's header. Returns the position for its bytes, a multiple of eight; −1: no room. */
  begin(kind: number, connection: number, length: number): number {
    const need = frameBytes(length);
    let at = this.#written & (this.capacity - 1);
    const skipped = this.capacity - at < need ? this.capacity - at : 0;
    if (this.#free < skipped + need) {
      this.#read = Atomics.load(this.control, READ);
      if (this.#free < skipped + need) return -1;
    }
    if (skipped > 0) {
      this.words[at >>> 2] = SKIP;
      at = 0;
    }
    this.words[at >>> 2] = kind | (length << 8);
    this.words[(at >>> 2) + 1] = connection;
    this.#next = (this.#written + skipped + need) | 0;
    return at + HEADER_BYTES;
  }

  get #free(): number {
    return this.capacity - ((this.#written - this.#read) >>> 0);
  }

  /** Returns true if the caller must wake the reader. Call it after writing frames. */
  mustWake(): boolean {
    return Atomics.load(this.control, READER_SLEEPS) === 1 && Atomics.exchange(this.control, READER_SLEEPS, 0) === 1;
  }

  /** Asks the reader to tell when there is room. Then try to write again: there may be some by now. */
  askForRoom(): void {
    Atomics.store(this.control, WRITER_WAITS, 1);
  }

  /** Blocks this thread until there may be room. */
  waitForRoom(msMax: number): void {
    Atomics.wait(this.control, WRITER_WAITS, 1, msMax);
  }
}

export class FrameReader extends Side {
  #read = 0;
  #next = 0;
  /** Bytes that the writer is known to have written. */
  #written = 0;
  kind = 0;
  connection = 0;
  /** Range of the current frame in `bytes`, valid until `release`. */
  start = 0;
  end = 0;

  get isEmpty(): boolean {
    return Atomics.load(this.control, WRITTEN) === this.#read;
  }

  /** Moves to the next frame; returns false if there is none. */
  next(): boolean {
    for (;;) {
      if (this.#read === this.#written) {
        this.#written = Atomics.load(this.control, WRITTEN);
        if (this.#read === this.#written) return false;
      }
      const at = this.#read & (this.capacity - 1);
      const head = this.words[at >>> 2]!;
      if ((head & 0xff) === SKIP) {
        this.#read = (this.#read + this.capacity - at) | 0;
        continue;
      }
      const length = head >>> 8;
      this.kind = head & 0xff;
      this.connection = this.words[(at >>> 2) + 1]!;
      this.start = at + HEADER_BYTES;
      this.end = this.start + length;
      this.#next = (this.#read + frameBytes(length)) | 0;
      return true;
    }
  }

  /** Frees the room of the current frame. */
  release(): void {
    this.#read = this.#next;
    Atomics.store(this.control, READ, this.#read);
  }

  copyTo(target: Uint8Array): void {
    const { bytes, start, end } = this;
    if (end - start <= SHORT_BYTES) for (let i = start, j = 0; i < end; i++, j++) target[j] = bytes[i]!;
    else target.set(bytes.subarray(start, end));
  }

  /** Asks the writer to wake this side for the next frame. Returns false if there is one already. */
  sleep(): boolean {
    Atomics.store(this.control, READER_SLEEPS, 1);
    if (this.isEmpty) return true;
    Atomics.store(this.control, READER_SLEEPS, 0);
    return false;
  }

  /** Wakes a blocked writer; returns true if the writer asked for room. Call it after releasing frames. */
  givesRoom(): boolean {
    if (Atomics.load(this.control, WRITER_WAITS) === 0) return false;
    Atomics.store(this.control, WRITER_WAITS, 0);
    Atomics.notify(this.control, WRITER_WAITS);
    return true;
  }
}
