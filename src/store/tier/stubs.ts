// Table of stubs: the 32 bytes that stand in memory for a cold value. A stub never moves, so the pieces in the file can
// name theirs. A long value has a chain of stubs, one for each piece; only the first has more than words 0 to 2.
//
// Words of a stub:
//   0     place of the piece in the file, in units, modulo 2^32
//   1     bits 0–15: the rest of that place; 16–31: length of the piece, 0 if the stub is free
//   2     next stub of the chain, or of the free ones; 0: none
//   3     memory that the value took when it was hot
//   4–5   sum of the digests of the value's chunks, low and high
//   6     handle of a copy in memory; 0: none
//   7     bits 0–7: flags; 8–15: bits in the value's number of elements; 16–31: number of holds
// Hot: indexes typed arrays directly.
import { NO_PLACE, type Piece, PIECE_UNIT_BYTES, type PieceOwners } from './extents.ts';

/** Number of a stub; 0 is none. */
export type Stub = number;

export const StubWord = { next: 2, hotBytes: 3, sumLow: 4, sumHigh: 5, copy: 6, state: 7 } as const;
type StubWord = (typeof StubWord)[keyof typeof StubWord];

const PLACE = 0;
const LENGTH = 1;
const STUB_SHIFT = 3;
const PAGE_SHIFT = 12;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;
const PAGE_WORDS = 1 << (PAGE_SHIFT + STUB_SHIFT);
const TWO_32 = 0x1_0000_0000;

const wordOf = (stub: Stub): number => (stub & PAGE_MASK) << STUB_SHIFT;

export class Stubs implements PieceOwners {
  readonly #pages: Uint32Array[] = [];
  /** Lowest stub that was never used. */
  #fresh = 1;
  #free: Stub = 0;

  get bytes(): number {
    return 4 * PAGE_WORDS * this.#pages.length;
  }

  /** Returns a stub of zeros. */
  allocate(): Stub {
    const stub = this.#free === 0 ? this.#fresh++ : this.#free;
    if (stub >>> PAGE_SHIFT === this.#pages.length) this.#pages.push(new Uint32Array(PAGE_WORDS));
    this.#free = this.get(stub, StubWord.next);
    this.set(stub, StubWord.next, 0);
    return stub;
  }

  free(stub: Stub): void {
    this.#pages[stub >>> PAGE_SHIFT]!.fill(0, wordOf(stub), wordOf(stub) + (1 << STUB_SHIFT));
    this.set(stub, StubWord.next, this.#free);
    this.#free = stub;
  }

  get(stub: Stub, word: StubWord): number {
    return this.#pages[stub >>> PAGE_SHIFT]![wordOf(stub) + word]!;
  }

  set(stub: Stub, word: StubWord, value: number): void {
    this.#pages[stub >>> PAGE_SHIFT]![wordOf(stub) + word] = value;
  }

  lengthOf(stub: Stub): number {
    return this.#pages[stub >>> PAGE_SHIFT]![wordOf(stub) + LENGTH]! >>> 16;
  }

  placeOf(stub: Stub): number {
    if (stub >= this.#fresh || this.lengthOf(stub) === 0) return NO_PLACE;
    const [page, word] = [this.#pages[stub >>> PAGE_SHIFT]!, wordOf(stub)];
    return ((page[word + LENGTH]! & 0xffff) * TWO_32 + page[word + PLACE]!) * PIECE_UNIT_BYTES;
  }

  pieceOf(stub: Stub): Piece {
    return { owner: stub, place: this.placeOf(stub), length: this.lengthOf(stub) };
  }

  setPiece(stub: Stub, place: number, length: number): void {
    const [page, word] = [this.#pages[stub >>> PAGE_SHIFT]!, wordOf(stub)];
    const units = place / PIECE_UNIT_BYTES;
    page[word + PLACE] = units >>> 0;
    page[word + LENGTH] = Math.floor(units / TWO_32) | (length << 16);
  }

  moved(stub: Stub, place: number): void {
    this.setPiece(stub, place, this.lengthOf(stub));
  }
}
