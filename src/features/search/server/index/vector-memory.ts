// WebAssembly memory for the vectors of all indexes, as bytes, and the SIMD loop over one of them. The loop computes
// with integers only, so every machine gets the same result.
import {
  BR_IF,
  END,
  I32,
  I32_ADD,
  I32_CONST,
  I32_SUB,
  type Kernel,
  kernelOf,
  LOCAL_GET,
  LOCAL_SET,
  LOCAL_TEE,
  LOOP,
  NO_RESULT,
  V128,
  WASM_PAGE_BYTES,
} from '../../../../base/wasm.ts';

export const PAGE_BYTES = WASM_PAGE_BYTES;
/** The loop takes this many numbers at a time, so rows are padded to it. */
export const STRIDE = 32;
/** Pages that 32-bit addresses reach. */
const PAGES_MAX = 65_536;

// SIMD instructions, named as in the text format (WebAssembly Core Specification 2.0, section 5.4).
const v128Load = (offset: number): number[] => [0xfd, 0x00, 4, offset];
const v128Load8x8S = (offset: number): number[] => [0xfd, 0x01, 3, offset];
const i32x4ExtractLane = (lane: number): number[] => [0xfd, 0x1b, lane];
const I32X4_ADD = [0xfd, 0xae, 0x01];
const I32X4_DOT_I16X8_S = [0xfd, 0xba, 0x01];

function dotBody(): number[] {
  const [row, count, query, sums] = [0, 1, 2, 3];
  const advance = (local: number): number[] => [LOCAL_GET, local, I32_CONST, STRIDE, I32_ADD, LOCAL_SET, local];
  const products = (i: number): number[] =>
    [LOCAL_GET, row, v128Load8x8S(8 * i), LOCAL_GET, query, v128Load(16 * i), I32X4_DOT_I16X8_S, I32X4_ADD].flat();
  const lane = (i: number): number[] => [LOCAL_GET, sums, ...i32x4ExtractLane(i)];
  return [
    [2, 1, I32, 1, V128],
    [LOOP, NO_RESULT],
    [LOCAL_GET, sums, [0, 1, 2, 3].flatMap(products), LOCAL_SET, sums],
    [advance(row), advance(query), advance(query)],
    [LOCAL_GET, count, I32_CONST, STRIDE, I32_SUB, LOCAL_TEE, count, BR_IF, 0, END],
    [lane(0), lane(1), I32_ADD, lane(2), I32_ADD, lane(3), I32_ADD, END],
  ].flat(2);
}

export class VectorMemory {
  /** Views of the memory, replaced whenever it grows. */
  bytes = new Int8Array(0);
  doubles = new Float64Array(0);
  /** Returns the sum of the products of `count` bytes at `row` with the 16-bit numbers at address 0. */
  dot: (row: number, count: number) => number = () => 0;
  /** Made for the first vector, since it reserves gigabytes of addresses. */
  #kernel: Kernel | undefined;
  /** Pages that were ever handed out. The first holds the query. */
  #pages = 1;
  readonly #free: number[] = [];
  #query: Int16Array | undefined;

  get usedBytes(): number {
    return (this.#pages - 1 - this.#free.length) * PAGE_BYTES;
  }

  /** Returns the address of a page with any contents. Throws a RangeError once all 4 GiB are in use. */
  allocate(): number {
    const reused = this.#free.pop();
    if (reused !== undefined) return reused;
    const { run, memory } = (this.#kernel ??= kernelOf(dotBody()));
    const present = memory.buffer.byteLength / PAGE_BYTES;
    if (this.#pages === present) {
      if (present === PAGES_MAX) throw new RangeError('the vectors of all indexes may take 4 GiB');
      memory.grow(Math.min(PAGES_MAX - present, 16 + (present >>> 3)));
      this.bytes = new Int8Array(memory.buffer);
      this.doubles = new Float64Array(memory.buffer);
      this.dot = run;
    }
    return this.#pages++ * PAGE_BYTES;
  }

  free(address: number): void {
    this.#free.push(address);
  }

  /** Makes `dot` use this query. */
  use(query: Int16Array): void {
    if (query === this.#query) return;
    this.#query = query;
    this.bytes.set(new Int8Array(query.buffer));
  }
}
