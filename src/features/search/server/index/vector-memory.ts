// WebAssembly memory for the vectors and cells of the indexes in one store.
import { WASM_PAGE_BYTES } from '../../../../base/wasm.ts';
import { newKernels } from './vector-kernels.ts';

export const PAGE_BYTES = WASM_PAGE_BYTES;
/** Pages that 32-bit addresses reach. */
const PAGES_MAX = 65_536;
/** The first pages hold the query and the vector that is being read, in each form that the kernels need. */
export const [QUERY_AT, QUERY_DOUBLES_AT] = [0, PAGE_BYTES];
export const [SHORTS_AT, FLOATS_AT, DOUBLES_AT] = [5 * PAGE_BYTES, 6 * PAGE_BYTES, 8 * PAGE_BYTES];
const FIXED_PAGES = 12;

/** Vector of doubles in this memory, padded with zeros. */
export interface FullVector {
  readonly at: number;
  readonly fullLength: number;
}

/** Numbers of a query, padded with zeros. */
export interface QueryNumbers {
  readonly full: Float64Array;
  readonly levels: Int16Array;
}

export class VectorMemory {
  /** Views of the memory, replaced whenever it grows. */
  bytes = new Uint8Array(0);
  shorts = new Uint16Array(0);
  words = new Uint32Array(0);
  floats = new Float32Array(0);
  doubles = new Float64Array(0);
  #kernels: ReturnType<typeof newKernels> | undefined;
  /** Pages that were ever handed out. */
  #pages = FIXED_PAGES;
  readonly #free: number[] = [];
  #query: QueryNumbers | undefined;

  /** Made for the first vector, since they reserve gigabytes of addresses. */
  get kernels(): ReturnType<typeof newKernels> {
    return (this.#kernels ??= newKernels());
  }

  get usedBytes(): number {
    return (this.#pages - FIXED_PAGES - this.#free.length) * PAGE_BYTES;
  }

  /** Pages that were freed. They stay in memory, since a WebAssembly memory never shrinks. */
  get holeBytes(): number {
    return this.#free.length * PAGE_BYTES;
  }

  get roomBytes(): number {
    return (PAGES_MAX - FIXED_PAGES) * PAGE_BYTES - this.usedBytes;
  }

  /** Returns the address of a page with any contents. Throws a RangeError once all 4 GiB are in use. */
  allocate(): number {
    const reused = this.#free.pop();
    if (reused !== undefined) return reused;
    const { memory } = this.kernels;
    const present = memory.buffer.byteLength / PAGE_BYTES;
    if (this.#pages >= present) {
      if (present === PAGES_MAX) throw new RangeError('the vectors of an index may take 4 GiB');
      memory.grow(Math.min(PAGES_MAX - present, 16 + (present >>> 3)));
      this.#view(memory.buffer);
    }
    return this.#pages++ * PAGE_BYTES;
  }

  #view(buffer: ArrayBuffer): void {
    this.bytes = new Uint8Array(buffer);
    this.shorts = new Uint16Array(buffer);
    this.words = new Uint32Array(buffer);
    this.floats = new Float32Array(buffer);
    this.doubles = new Float64Array(buffer);
  }

  /** Leaves the memory to the garbage collector, even if a cursor or a search still refers to the index. */
  abandon(): void {
    this.#kernels = undefined;
    this.#view(new ArrayBuffer(0));
  }

  free(address: number): void {
    this.#free.push(address);
  }

  /** Puts this query at QUERY_AT and QUERY_DOUBLES_AT. */
  use(query: QueryNumbers): void {
    if (query === this.#query) return;
    this.#query = query;
    this.shorts.set(query.levels, QUERY_AT / 2);
    this.doubles.set(query.full, QUERY_DOUBLES_AT / 8);
  }
}

/** Hands out pieces of pages, and frees them all at once. */
export class Arena {
  readonly #memory: VectorMemory;
  readonly #pages: number[] = [];
  #takenBytes = PAGE_BYTES;

  constructor(memory: VectorMemory) {
    this.#memory = memory;
  }

  get usedBytes(): number {
    return this.#pages.length * PAGE_BYTES;
  }

  /** Returns the address of so many zeros: a multiple of 16, and at most a page. */
  take(bytes: number): number {
    if (this.#takenBytes + bytes > PAGE_BYTES) {
      this.#pages.push(this.#memory.allocate());
      this.#takenBytes = 0;
    }
    const address = this.#pages.at(-1)! + this.#takenBytes;
    this.#takenBytes += bytes;
    this.#memory.bytes.fill(0, address, address + bytes);
    return address;
  }

  free(): void {
    for (const page of this.#pages.splice(0)) this.#memory.free(page);
    this.#takenBytes = PAGE_BYTES;
  }
}
