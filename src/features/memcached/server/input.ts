// Bytes of a memcached client that are not consumed yet.
//
// What must hold: memory is at most eight times the bytes that wait, so an announced length allocates nothing.

const EMPTY = Buffer.alloc(0);

export class Input {
  /** Unconsumed bytes are bytes[at, end). The offsets hold until the next `feed` or `detach`. */
  bytes: Buffer = EMPTY;
  at = 0;
  end = 0;
  /** False while `bytes` is the caller's chunk. */
  #isOwn = false;
  /** Bytes to drop as they arrive. */
  #unwanted = 0;

  get length(): number {
    return this.end - this.at;
  }

  get memoryBytes(): number {
    return this.#isOwn ? this.bytes.length : 0;
  }

  /** Takes the next bytes, which must not change until `detach`. */
  feed(chunk: Uint8Array): void {
    const dropped = Math.min(this.#unwanted, chunk.length);
    this.#unwanted -= dropped;
    const more = chunk.length - dropped;
    if (this.length === 0) {
      this.#use(Buffer.from(chunk.buffer, chunk.byteOffset + dropped, more), more, false);
      return;
    }
    if (!this.#isOwn || this.end + more > this.bytes.length) this.#copy(2 * (this.length + more));
    this.bytes.set(chunk.subarray(dropped), this.end);
    this.end += more;
  }

  /** Copies what is left of the caller's chunk, and gives back room that is no longer needed. */
  detach(): void {
    if (this.length === 0) this.#use(EMPTY, 0, false);
    else if (!this.#isOwn || this.length * 8 < this.bytes.length) this.#copy(this.length);
  }

  /** Consumes bytes, also those that have not arrived yet. */
  skip(count: number): void {
    const present = Math.min(count, this.length);
    this.at += present;
    this.#unwanted += count - present;
  }

  /** Consumes bytes that have arrived, and returns a view that is valid until the next `feed` or `detach`. */
  take(count: number): Buffer {
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }

  #copy(room: number): void {
    const own = Buffer.allocUnsafeSlow(room);
    this.#use(own, this.bytes.copy(own, 0, this.at, this.end), true);
  }

  #use(bytes: Buffer, end: number, isOwn: boolean): void {
    this.bytes = bytes;
    this.at = 0;
    this.end = end;
    this.#isOwn = isOwn;
  }
}
