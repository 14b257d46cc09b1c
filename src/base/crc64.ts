// CRC-64 of Redis's RDB files: Jones's polynomial 0xad93d23594c935a9, reflected both ways, initial value 0, no final
// xor. Check value of "123456789": 0xe9c6d914c4b8d9ca. All but short inputs are summed by slicing by 8 in WebAssembly,
// which has 64-bit numbers. Hot: runs over every byte of a snapshot. Indexes typed arrays directly; needs a
// little-endian host (store/memory/bytes.ts asserts it).
import {
  BR_IF,
  END,
  I32_ADD,
  I32_CONST,
  I32_SUB,
  I64,
  type Kernel,
  kernelOf,
  leb128,
  LOCAL_GET,
  LOCAL_SET,
  LOCAL_TEE,
  LOOP,
  NO_RESULT,
  WASM_PAGE_BYTES,
} from './wasm.ts';

/** Polynomial with its bits reversed, as two halves. */
const POLYNOMIAL_LOW = 0xac4bc9b5 | 0;
const POLYNOMIAL_HIGH = 0x95ac9329 | 0;
const SLICES = 8;

/** Table of slices: the low half of slice s, byte b is at (s * 256 + b) * 2, the high half after it. */
const TABLE = makeTable();

function makeTable(): Int32Array {
  const table = new Int32Array(SLICES * 512);
  for (let b = 0; b < 256; b++) {
    let low = b;
    let high = 0;
    for (let k = 0; k < 8; k++) {
      const carry = low & 1;
      low = (low >>> 1) | (high << 31);
      high = high >>> 1;
      if (carry === 1) {
        low ^= POLYNOMIAL_LOW;
        high ^= POLYNOMIAL_HIGH;
      }
    }
    table[b * 2] = low;
    table[b * 2 + 1] = high;
  }
  for (let i = 512; i < table.length; i += 2) {
    const low = table[i - 512]!;
    const high = table[i - 511]!;
    const first = (low & 0xff) * 2;
    table[i] = ((low >>> 8) | (high << 24)) ^ table[first]!;
    table[i + 1] = (high >>> 8) ^ table[first + 1]!;
  }
  return table;
}

/** Most bytes for which a loop here is faster than a copy and a call into WebAssembly. */
const SHORT_BYTES = 64;
// The kernel's memory has the table, the CRC so far, and the next bytes.
const CRC_AT = TABLE.byteLength;
const INPUT_AT = CRC_AT + 64;
/** Most bytes for one call: with the table they fit the processor's first cache. */
const INPUT_BYTES = WASM_PAGE_BYTES / 8;

const [I64_CONST, I32_AND, I64_XOR, I64_SHR_U, I32_WRAP_I64, I32_SHL] = [0x42, 0x71, 0x85, 0x88, 0xa7, 0x74];
const i64Load = (offset: number): number[] => [0x29, 3, ...leb128(offset)];
const i64Store = (offset: number): number[] => [0x37, 3, ...leb128(offset)];

/** Returns the function that adds `count` bytes from `at` on to the CRC; `count` is a multiple of 8, and not 0. */
function sumBody(): number[] {
  const [at, count, crc] = [0, 1, 2];
  const lookUp = (byte: number): number[] =>
    [
      [LOCAL_GET, crc, I64_CONST, 8 * byte, I64_SHR_U, I32_WRAP_I64, I32_CONST, leb128(0xff), I32_AND],
      [I32_CONST, 3, I32_SHL, i64Load((SLICES - 1 - byte) * 256 * 8)],
    ].flat(2);
  // Pairs first, so that the processor need not wait for one xor after the other.
  const xorOf = (first: number, bytes: number): number[] =>
    bytes === 1 ? lookUp(first) : [...xorOf(first, bytes / 2), ...xorOf(first + bytes / 2, bytes / 2), I64_XOR];
  return [
    [1, 1, I64],
    [I32_CONST, 0, i64Load(CRC_AT), LOCAL_SET, crc],
    [LOOP, NO_RESULT],
    [LOCAL_GET, crc, LOCAL_GET, at, i64Load(0), I64_XOR, LOCAL_SET, crc],
    [xorOf(0, SLICES), LOCAL_SET, crc],
    [LOCAL_GET, at, I32_CONST, SLICES, I32_ADD, LOCAL_SET, at],
    [LOCAL_GET, count, I32_CONST, SLICES, I32_SUB, LOCAL_TEE, count, BR_IF, 0, END],
    [I32_CONST, 0, LOCAL_GET, crc, i64Store(CRC_AT), LOCAL_GET, at, END],
  ].flat(2);
}

interface Summer {
  readonly run: Kernel['run'];
  readonly memory: Uint8Array;
  readonly crc: Int32Array;
}

/** Kernel of this thread, made at its first use; null if the process has no addresses for it, as under `ulimit -v`. */
let summer: Summer | null | undefined;

function makeSummer(): Summer | null {
  try {
    const { run, memory } = kernelOf(sumBody());
    new Int32Array(memory.buffer).set(TABLE);
    return { run, memory: new Uint8Array(memory.buffer), crc: new Int32Array(memory.buffer, CRC_AT, 2) };
  } catch (thrown) {
    // Apply sums payloads too, and must have the same outcome on every node.
    if (thrown instanceof RangeError) return null;
    throw thrown;
  }
}

export class Crc64 {
  /** CRC of all bytes so far, as two signed halves. */
  low = 0;
  high = 0;

  update(bytes: Uint8Array, start = 0, end = bytes.length): void {
    let i = end - start > SHORT_BYTES ? this.#addWords(bytes, start, end) : start;
    let { low, high } = this;
    for (; i < end; i++) {
      const t = ((low ^ bytes[i]!) & 0xff) << 1;
      low = ((low >>> 8) | (high << 24)) ^ TABLE[t]!;
      high = (high >>> 8) ^ TABLE[t | 1]!;
    }
    this.low = low;
    this.high = high;
  }

  /** Adds whole words of 8 bytes, and returns the position of the first byte that is left. */
  #addWords(bytes: Uint8Array, start: number, end: number): number {
    if (summer === undefined) summer = makeSummer();
    if (summer === null) return start;
    const { run, memory, crc } = summer;
    const wordsEnd = end - ((end - start) % SLICES);
    crc[0] = this.low;
    crc[1] = this.high;
    for (let at = start; at < wordsEnd; at += INPUT_BYTES) {
      const count = Math.min(INPUT_BYTES, wordsEnd - at);
      memory.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, count), INPUT_AT);
      run(INPUT_AT, count);
    }
    this.low = crc[0];
    this.high = crc[1];
    return wordsEnd;
  }

  /** Writes the CRC as the last 8 bytes of an RDB file. */
  write(bytes: Uint8Array, at: number): void {
    for (let i = 0; i < 4; i++) {
      bytes[at + i] = this.low >>> (8 * i);
      bytes[at + 4 + i] = this.high >>> (8 * i);
    }
  }

  matches(bytes: Uint8Array, at: number): boolean {
    for (let i = 0; i < 4; i++) {
      if (bytes[at + i] !== ((this.low >>> (8 * i)) & 0xff) || bytes[at + 4 + i] !== ((this.high >>> (8 * i)) & 0xff))
        return false;
    }
    return true;
  }

  /** Returns the CRC as 16 hex digits. */
  text(): string {
    return (this.high >>> 0).toString(16).padStart(8, '0') + (this.low >>> 0).toString(16).padStart(8, '0');
  }
}
