// Shares one amount of memory among the input and the unsent replies of all connections. Owns the counters, and the
// queues of connections that wait for memory. It knows no socket: client-memory.ts reports what each connection holds.
//
// Every connection may hold its allowance. A command or transaction that needs more must reserve its length before its
// socket is read on. The total of a command with several arguments, or of a transaction, is unknown until its end, so
// half-read ones could wait for each other forever. Therefore the reservations are of two kinds: one connection at a
// time is *favoured*, and all others share a small part.
//
//   | allowances 2/8 | shared 1/8 | favoured 5/8 |      Unsent replies take whatever is not in use.
//
// What must hold:
// - The favoured connection waits only for unsent replies, never for input. So it finishes, and the connection that has
//   waited longest is favoured next.
// - A reservation that exceeds `commandBytesMax` is refused, and never waits.
// - Each total is the sum over the holdings. No method walks the holdings.
import { KiB } from '../../base/limits.ts';
import { allowanceBytesOf } from '../../base/memory-needs.ts';

const SHARED_PART = 1 / 8;
const FAVOURED_PART = 5 / 8;
/** Number of the largest small reservations that fill the shared part. Large ones may take only half of it. */
const SMALL_RESERVATIONS = 16;

/** Free bytes below which the budget counts as used. */
const FREE_BYTES_MIN = 64 * KiB;

export type Reservation = 'granted' | 'waits' | 'refused';

/** Memory of one connection. ConnectionBudget changes the fields, and ClientMemory the last three. */
export class Holding {
  /** Memory of input that has not run. */
  inputBytes = 0;
  outputBytes = 0;
  /** Input that the connection may hold, whether it has arrived or not; 0: only the allowance. */
  reservedBytes = 0;
  /** Reservation that the connection waits for; 0: none. */
  wantedBytes = 0;
  /** Number in the order of waiting. */
  turn = 0;
  /** Memory outside the budget: watched keys, subscriptions, and a replica's backlog. */
  keptBytes = 0;
  isWatched = false;
  /** True once the connection counts no more, since its socket is gone or destroyed. */
  hasLeft = false;
  /** Called once a reservation that had to wait is granted, or must be asked for again. */
  readonly wake: () => void;

  constructor(wake: () => void) {
    this.wake = wake;
  }
}

export class ConnectionBudget {
  limitBytes = Infinity;
  /** Most unsent replies for which the process really has memory. It may be below `limitBytes`. */
  outputBytesMax = Infinity;
  /** Memory beyond `limitBytes` that is lent for the replies of one long pipeline. */
  loanBytes = 0;
  /** Memory that a connection may hold for input, and again for replies, even while the budget is used. */
  allowanceBytes = allowanceBytesOf(Infinity, 1);
  /** Sum of each holding's input or reservation, whichever is larger. */
  inputBytes = 0;
  outputBytes = 0;
  #reservedBytes = 0;
  #favoured: Holding | undefined;
  /** Holdings that wait, the oldest first. Large reservations wait apart, so that they do not delay small ones. */
  readonly #small = new Set<Holding>();
  readonly #large = new Set<Holding>();
  #lastTurn = 0;

  /** Lowering the limit takes nothing back. */
  resize(limitBytes: number, connections: number): void {
    this.limitBytes = limitBytes;
    this.allowanceBytes = allowanceBytesOf(limitBytes, connections);
    this.#admit();
  }

  get usedBytes(): number {
    return this.inputBytes + this.outputBytes;
  }

  /** Memory left for replies, after what the favoured connection waits for. It may be negative. */
  get freeBytes(): number {
    const favoured = this.#favoured;
    const awaitedBytes = favoured === undefined ? 0 : Math.max(0, favoured.wantedBytes - favoured.reservedBytes);
    return this.limitBytes + this.loanBytes - this.inputBytes - this.outputBytes - awaitedBytes;
  }

  get isUsed(): boolean {
    return this.freeBytes < FREE_BYTES_MIN || this.outputBytes > this.outputBytesMax;
  }

  /** True while replies take less than half, which leaves the rest to commands and to clients that read late. */
  get hasRoomForReplies(): boolean {
    return this.outputBytes < Math.min(this.limitBytes, this.outputBytesMax) / 2 && !this.isUsed;
  }

  /** True while connections may queue reads and replies only within their allowances. */
  get isCrowded(): boolean {
    const inputBytes = this.inputBytes - (this.#favoured?.reservedBytes ?? 0);
    return inputBytes > (1 - FAVOURED_PART) * this.limitBytes || !this.hasRoomForReplies;
  }

  /** Largest command or transaction. */
  get commandBytesMax(): number {
    return Math.floor(FAVOURED_PART * this.limitBytes);
  }

  get favoured(): Holding | undefined {
    return this.#favoured;
  }

  /** Sum of the reservations other than the favoured one. */
  get sharedBytes(): number {
    return this.#reservedBytes - (this.#favoured?.reservedBytes ?? 0);
  }

  get sharedBytesMax(): number {
    return SHARED_PART * this.limitBytes;
  }

  /** Number of connections that wait to be favoured, or for the shared part. */
  get queued(): number {
    return this.#small.size + this.#large.size;
  }

  /** Number of connections that wait for a reservation. */
  get waiting(): number {
    return this.queued + Number((this.#favoured?.wantedBytes ?? 0) > 0);
  }

  /** Notes what a connection holds now. */
  count(holding: Holding, inputBytes: number, outputBytes: number): void {
    const { reservedBytes } = holding;
    const moreInput = Math.max(inputBytes, reservedBytes) - Math.max(holding.inputBytes, reservedBytes);
    const moreOutput = outputBytes - holding.outputBytes;
    this.inputBytes += moreInput;
    this.outputBytes += moreOutput;
    holding.inputBytes = inputBytes;
    holding.outputBytes = outputBytes;
    if (moreInput + moreOutput < 0 && this.#favoured !== undefined) this.#admit();
  }

  /** Asks for `bytes` of input in all. A connection that asks again while it waits keeps its place. */
  reserve(holding: Holding, bytes: number): Reservation {
    if (bytes <= holding.reservedBytes) return 'granted';
    if (bytes > this.commandBytesMax) return 'refused';
    if (holding.wantedBytes > 0) {
      holding.wantedBytes = bytes;
      return 'waits';
    }
    if (holding !== this.#favoured) {
      if (this.#queueFor(bytes).size === 0 && this.#fitsShared(holding, bytes)) return this.#grant(holding, bytes);
      // Nobody is queued while nobody is favoured.
      this.#favoured ??= holding;
    }
    if (holding === this.#favoured && this.#fitsFavoured(holding, bytes)) return this.#grant(holding, bytes);
    holding.wantedBytes = bytes;
    holding.turn = ++this.#lastTurn;
    if (holding !== this.#favoured) this.#queueFor(bytes).add(holding);
    return 'waits';
  }

  /** Reserves at once, for the few connections that must not wait behind clients. */
  reserveOutOfTurn(holding: Holding, bytes: number): Reservation {
    if (bytes <= holding.reservedBytes) return 'granted';
    return bytes > this.commandBytesMax ? 'refused' : this.#grant(holding, bytes);
  }

  /** Reserves for input that can wait in the kernel, if that leaves half of the shared part. Never queues. */
  reserveIfPlenty(holding: Holding, bytes: number): boolean {
    if (bytes <= holding.reservedBytes) return true;
    const isPlenty = this.sharedBytes + bytes - holding.reservedBytes <= this.sharedBytesMax / 2 && !this.isUsed;
    if (isPlenty && holding.wantedBytes === 0) this.#grant(holding, bytes);
    return bytes <= holding.reservedBytes;
  }

  /** Ends a connection's reservation, and its wait for one. */
  release(holding: Holding): void {
    this.#setReserved(holding, 0);
    this.#dequeue(holding);
    holding.wantedBytes = 0;
    if (holding === this.#favoured) this.#favoured = undefined;
    this.#admit();
  }

  #isLarge(bytes: number): boolean {
    return bytes > this.sharedBytesMax / SMALL_RESERVATIONS;
  }

  #queueFor(bytes: number): Set<Holding> {
    return this.#isLarge(bytes) ? this.#large : this.#small;
  }

  #fitsShared(holding: Holding, bytes: number): boolean {
    const moreBytes = bytes - holding.reservedBytes;
    const bytesMax = this.#isLarge(bytes) ? this.sharedBytesMax / 2 : this.sharedBytesMax;
    return this.sharedBytes + moreBytes <= bytesMax && moreBytes <= this.freeBytes;
  }

  /** Takes the input of the others for no more than its part, also after the limit has fallen. */
  #fitsFavoured(holding: Holding, bytes: number): boolean {
    const othersBytes = this.inputBytes - Math.max(holding.inputBytes, holding.reservedBytes);
    const othersBytesMax = this.limitBytes - this.commandBytesMax;
    return Math.min(othersBytes, othersBytesMax) + this.outputBytes + bytes <= this.limitBytes + this.loanBytes;
  }

  #grant(holding: Holding, bytes: number): 'granted' {
    this.#setReserved(holding, bytes);
    return 'granted';
  }

  #setReserved(holding: Holding, bytes: number): void {
    this.inputBytes += Math.max(holding.inputBytes, bytes) - Math.max(holding.inputBytes, holding.reservedBytes);
    this.#reservedBytes += bytes - holding.reservedBytes;
    holding.reservedBytes = bytes;
  }

  #dequeue(holding: Holding): void {
    if (holding.wantedBytes > 0 && !this.#small.delete(holding)) this.#large.delete(holding);
  }

  /** Grants the waiting reservations that fit now. */
  #admit(): void {
    if (this.#favoured === undefined) {
      if (this.queued === 0) return;
      const [[small], [large]] = [this.#small, this.#large];
      this.#favoured = (small?.turn ?? Infinity) < (large?.turn ?? Infinity) ? small! : large!;
      this.#dequeue(this.#favoured);
    }
    const favoured = this.#favoured;
    const { wantedBytes } = favoured;
    if (wantedBytes > this.commandBytesMax) this.#endWait(favoured, favoured.reservedBytes);
    else if (wantedBytes > 0 && this.#fitsFavoured(favoured, wantedBytes)) this.#endWait(favoured, wantedBytes);
    if (this.#small.size > 0) this.#admitShared(this.#small);
    if (this.#large.size > 0) this.#admitShared(this.#large);
  }

  #admitShared(queue: Set<Holding>): void {
    for (const holding of queue) {
      if (!this.#fitsShared(holding, holding.wantedBytes)) return;
      this.#endWait(holding, holding.wantedBytes);
    }
  }

  #endWait(holding: Holding, reservedBytes: number): void {
    this.#dequeue(holding);
    holding.wantedBytes = 0;
    this.#setReserved(holding, reservedBytes);
    holding.wake();
  }
}
