// Measures the room under this node's memory limit. The ceiling counts used bytes, but the kernel counts pages, and so
// also the holes that deleted data leave. The connections' own memory counts as holes. Data and holes together may take
// the ceiling plus its margin.
import { MiB } from '../base/limits.ts';
import { MARGIN_BYTES_MIN, marginBytesOf } from '../base/memory-needs.ts';
import type { ServerHost } from './host.ts';

/** Shares of the margin: the room is short below the first, and stays short until it is above the second. */
const [SHORT_SHARE, RECOVERED_SHARE] = [1 / 2, 5 / 8];
/** A lowered ceiling changes by this part of the margin, since each new value is sent to the other members. */
const UNITS_PER_MARGIN = 8;

export class MemoryRoom {
  /** Memory for holes when the data are at the ceiling. */
  marginBytes = 0;
  /** True while holes have taken the margin and most of the room; set by `judge`. */
  isShort = false;
  /** Holes between the data of `Engine.derivedBytes`, which no defragmentation closes. Set by the indexes. */
  derivedHoleBytes = 0;
  /** Memory of the connections' own objects, without their input and replies. Set by client-memory.ts. */
  connectionBytes = 0;
  readonly #server: Pick<ServerHost, 'engine'>;
  readonly #residentBytes: () => number;
  /** Ceiling that the memory limit gives; 0: none. */
  #usualBytes = 0;

  /** `residentBytes` returns the memory of the data and indexes, without holes. */
  constructor(server: Pick<ServerHost, 'engine'>, residentBytes: () => number) {
    this.#server = server;
    this.#residentBytes = residentBytes;
  }

  setCeiling(usualBytes: number, limitBytes: number): void {
    this.#usualBytes = usualBytes;
    this.marginBytes = marginBytesOf(usualBytes, limitBytes);
  }

  /** Memory that data and holes can still take; negative if they take too much, Infinity without a limit. */
  get bytes(): number {
    if (this.#usualBytes === 0 || !this.#server.engine.machine.bootstrapped) return Infinity;
    return this.#usualBytes + this.marginBytes - this.#residentBytes() - this.#holeBytes;
  }

  /** Part of `bytes` that can be taken before the room is short. */
  get spareBytes(): number {
    return Math.max(0, this.bytes - SHORT_SHARE * this.marginBytes);
  }

  /** True if the next writes may be refused for lack of room. */
  get isExhausted(): boolean {
    return this.bytes < this.#unitBytes;
  }

  /** True if indexes that are filled anew would give back half of the margin. */
  get areIndexesWasteful(): boolean {
    return this.derivedHoleBytes + this.#server.engine.vacantBytes > this.marginBytes / 2;
  }

  /** False if the data and many connections take all the room. Holes do not count, since they will be closed. */
  get fitsConnection(): boolean {
    if (this.#usualBytes === 0 || this.connectionBytes < MARGIN_BYTES_MIN) return true;
    return this.#residentBytes() + this.connectionBytes < this.#usualBytes + this.marginBytes;
  }

  get #holeBytes(): number {
    const connectionBytes = Math.floor(this.connectionBytes / MiB) * MiB;
    return this.#server.engine.machine.keyspace.holeBytes + this.derivedHoleBytes + connectionBytes;
  }

  get #unitBytes(): number {
    return Math.floor(this.marginBytes / UNITS_PER_MARGIN / MiB) * MiB;
  }

  /** Renews `isShort`, and returns it. */
  judge(): boolean {
    const { marginBytes } = this;
    const hasLittle = this.bytes < (this.isShort ? RECOVERED_SHARE : SHORT_SHARE) * marginBytes;
    // Holes within the margin leave room for all that the usual ceiling allows.
    return (this.isShort = hasLittle && this.#holeBytes > marginBytes - (this.isShort ? this.#unitBytes : 0));
  }

  /** Returns the data at which the room is gone, rounded down, if there are `heldBytes` now and they use no hole. */
  ceilingBytes(heldBytes: number): number {
    const unitBytes = this.#unitBytes;
    return Math.max(MiB, Math.floor((heldBytes + this.bytes) / unitBytes) * unitBytes);
  }
}
