// HyperLogLog in Redis's own bytes: 16,384 registers, each with the longest run of zeros, plus 1, among its hashes.
// Works on a copy of the string during a command.
//
//   0    4  "HYLL"
//   4    1  0 dense, 1 sparse
//   5    3  0
//   8    8  last counted cardinality, little-endian; highest bit set: out of date
//   16      dense: registers of 6 bits, lowest bits first. Sparse: runs of equal registers,
//           00nnnnnn           n + 1 zeros
//           01nnnnnn nnnnnnnn  n + 1 zeros
//           1vvvvvnn           n + 1 times v + 1
//
// What must hold: the byte after the string is 0. A run of two bytes may be cut off there, and the stored result must
// not depend on what the copy held before.
import { Murmur64 } from '../../base/murmur.ts';

export const REGISTERS = 16_384;
/** Highest value that a hash can give: 50 zero bits, plus 1. */
export const RUN_MAX = 51;
/** Number of values in 6 bits. */
export const VALUES = 64;
const HASH_SEED = 0xadc83b19;

const HEADER_BYTES = 16;
const ENCODING_AT = 4;
const CACHE_AT = 8;
const STALE_AT = 15;
const STALE = 0x80;
const DENSE = 0;
const SPARSE = 1;
export const DENSE_BYTES = HEADER_BYTES + (REGISTERS * 6) / 8;
/** Each run has at least one register and at most two bytes. */
export const SPARSE_BYTES_MAX = HEADER_BYTES + REGISTERS * 2;
const MAGIC = Buffer.from('HYLL');

const VALUE = 0x80;
const LONG_ZEROS = 0x40;
const SHORT_ZEROS_MAX = 64;
const VALUE_MAX = 32;
const VALUE_RUN_MAX = 4;
/** Runs checked for neighbours to merge after a change. */
const JOINED_RUNS = 5;

export const notOne = 'WRONGTYPE Key is not a valid HyperLogLog string value.';
export const corrupted = 'INVALIDOBJ Corrupted HLL object detected';

const hash = new Murmur64();

/** Returns the value that an element gives its register, and leaves the element's hash in `hash`. */
function registerValueOf(bytes: Uint8Array, start: number, end: number): number {
  hash.hash(bytes, start, end, HASH_SEED);
  const { low, high } = hash;
  const rest = (low >>> 14) | (high << 18);
  const restHigh = (high >>> 14) | (1 << 18);
  return 1 + (rest !== 0 ? 31 - Math.clz32(rest & -rest) : 63 - Math.clz32(restHigh & -restHigh));
}

/** Returns whether the sparse form can hold the element's value. */
export const fitsSparse = (bytes: Uint8Array, start: number, end: number): boolean =>
  registerValueOf(bytes, start, end) <= VALUE_MAX;

export class HyperLogLog {
  /** Copy of the string, bytes[0, length), with room for the longest sparse one to grow. */
  readonly bytes = new Uint8Array(SPARSE_BYTES_MAX * 2);
  length = 0;
  /** Changes since loading lie in bytes[changedFrom, changedTo). */
  changedFrom = 0;
  changedTo = 0;
  /** Runs that replace a split one. */
  readonly #split = new Uint8Array(5);
  readonly #registers = new Uint8Array(REGISTERS);

  clear(): void {
    this.bytes.fill(0, 0, HEADER_BYTES);
    this.bytes.set(MAGIC);
    this.bytes[ENCODING_AT] = SPARSE;
    this.#resize(HEADER_BYTES + this.#putRun(this.bytes, HEADER_BYTES, 0, REGISTERS));
  }

  /** Copies a string. If it is invalid, copies nothing and returns Redis's error text. */
  load(bytes: Uint8Array, start: number, end: number): string | undefined {
    const length = end - start;
    if (length < HEADER_BYTES || MAGIC.some((byte, i) => bytes[start + i] !== byte)) return notOne;
    const encoding = bytes[start + ENCODING_AT]!;
    if (encoding > SPARSE || (encoding === DENSE && length !== DENSE_BYTES)) return notOne;
    if (length > SPARSE_BYTES_MAX) return corrupted;
    this.bytes.set(bytes.subarray(start, end));
    this.#resize(length);
    this.changedFrom = length;
    this.changedTo = 0;
    return undefined;
  }

  get isSparse(): boolean {
    return this.bytes[ENCODING_AT] === SPARSE;
  }

  /** Cardinality stored by Redis; undefined: out of date. */
  get cached(): bigint | undefined {
    if ((this.bytes[STALE_AT]! & STALE) !== 0) return undefined;
    return Buffer.from(this.bytes.buffer, CACHE_AT, 8).readBigUInt64LE();
  }

  /** Must follow every change. As in Redis, at least one byte changes. */
  forgetCached(): void {
    if ((this.bytes[STALE_AT]! & STALE) !== 0 && this.changedTo > 0) return;
    this.bytes[STALE_AT]! |= STALE;
    this.#changed(STALE_AT, STALE_AT + 1);
  }

  /** Returns whether a register has changed; undefined: the runs are corrupted. */
  add(bytes: Uint8Array, start: number, end: number, sparseBytesMax: number): boolean | undefined {
    const value = registerValueOf(bytes, start, end);
    return this.raise(hash.low & (REGISTERS - 1), value, sparseBytesMax);
  }

  /** Raises a lower register to `value`. Returns the same as `add`. */
  raise(index: number, value: number, sparseBytesMax: number): boolean | undefined {
    return this.isSparse ? this.#raiseSparse(index, value, sparseBytesMax) : this.#raiseDense(index, value);
  }

  /** Raises lower values in `registers` to those of this HyperLogLog. Returns false if the runs are corrupted. */
  readInto(registers: Uint8Array): boolean {
    const { bytes, length } = this;
    if (!this.isSparse) {
      readDense(bytes, registers);
      return true;
    }
    let i = 0;
    for (let at = HEADER_BYTES; at < length; at += runBytes(bytes, at)) {
      const end = i + runLength(bytes, at);
      if (end > REGISTERS) return false;
      const value = runValue(bytes, at);
      if (value === 0) i = end;
      for (; i < end; i++) if (registers[i]! < value) registers[i] = value;
    }
    return i === REGISTERS;
  }

  /** Counts the registers by value. Returns false if the runs are corrupted. */
  count(counts: Uint32Array): boolean {
    counts.fill(0);
    const { bytes, length } = this;
    if (!this.isSparse) {
      for (let at = HEADER_BYTES; at < DENSE_BYTES; at += 3) {
        const four = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
        counts[four & 63]!++;
        counts[(four >>> 6) & 63]!++;
        counts[(four >>> 12) & 63]!++;
        counts[four >>> 18]!++;
      }
      return true;
    }
    let registers = 0;
    for (let at = HEADER_BYTES; at < length; at += runBytes(bytes, at)) {
      const run = runLength(bytes, at);
      counts[runValue(bytes, at)]! += run;
      registers += run;
    }
    return registers === REGISTERS;
  }

  /** Returns false, with nothing changed, if the runs are corrupted. */
  toDense(): boolean {
    this.#registers.fill(0);
    if (!this.readInto(this.#registers)) return false;
    this.writeDense(this.#registers);
    return true;
  }

  /** Becomes dense with these registers. */
  writeDense(registers: Uint8Array): void {
    const { bytes } = this;
    bytes[ENCODING_AT] = DENSE;
    for (let i = 0, at = HEADER_BYTES; i < REGISTERS; i += 4) {
      const four = registers[i]! | (registers[i + 1]! << 6) | (registers[i + 2]! << 12) | (registers[i + 3]! << 18);
      bytes[at++] = four;
      bytes[at++] = four >>> 8;
      bytes[at++] = four >>> 16;
    }
    this.#resize(DENSE_BYTES);
  }

  /** Lists the runs as PFDEBUG DECODE does. */
  describeRuns(): string {
    const { bytes, length } = this;
    const runs: string[] = [];
    for (let at = HEADER_BYTES; at < length; at += runBytes(bytes, at)) {
      const value = runValue(bytes, at);
      const zeros = runBytes(bytes, at) === 1 ? 'z' : 'Z';
      runs.push(value === 0 ? `${zeros}:${runLength(bytes, at)}` : `v:${value},${runLength(bytes, at)}`);
    }
    return runs.join(' ');
  }

  /** Marks the whole string as changed. */
  #resize(length: number): void {
    this.length = length;
    this.bytes[length] = 0;
    this.#changed(0, length);
  }

  #changed(from: number, to: number): void {
    this.changedFrom = Math.min(this.changedFrom, from);
    this.changedTo = Math.min(this.length, Math.max(this.changedTo, to));
  }

  #dense(index: number): number {
    const at = HEADER_BYTES + ((index * 6) >>> 3);
    return ((this.bytes[at]! | (this.bytes[at + 1]! << 8)) >>> ((index * 6) & 7)) & 63;
  }

  #raiseDense(index: number, value: number): boolean {
    if (this.#dense(index) >= value) return false;
    const { bytes } = this;
    const at = HEADER_BYTES + ((index * 6) >>> 3);
    const shift = (index * 6) & 7;
    const two = ((bytes[at]! | (bytes[at + 1]! << 8)) & ~(63 << shift)) | (value << shift);
    bytes[at] = two;
    bytes[at + 1] = two >>> 8;
    this.#changed(at, at + 2);
    return true;
  }

  #raiseSparse(index: number, value: number, bytesMax: number): boolean | undefined {
    const { bytes } = this;
    if (value > VALUE_MAX) return this.#raiseAsDense(index, value);
    const { length } = this;
    let before = HEADER_BYTES;
    let at = HEADER_BYTES;
    let first = 0;
    while (at < length) {
      const next = first + runLength(bytes, at);
      if (next > index) break;
      first = next;
      before = at;
      at += runBytes(bytes, at);
    }
    if (at >= length) return undefined;
    const old = runValue(bytes, at);
    if (old >= value) return false;
    const split = this.#split;
    let count = this.#putRun(split, 0, old, index - first);
    count += this.#putRun(split, count, value, 1);
    count += this.#putRun(split, count, old, first + runLength(bytes, at) - index - 1);
    const more = count - runBytes(bytes, at);
    if (more > 0 && length + more > bytesMax) return this.#raiseAsDense(index, value);
    bytes.copyWithin(at + count, at + count - more, length);
    bytes.set(split.subarray(0, count), at);
    this.#resize(length + more);
    this.#join(before);
    return true;
  }

  #raiseAsDense(index: number, value: number): boolean | undefined {
    return this.toDense() ? this.#raiseDense(index, value) : undefined;
  }

  /** Merges neighbours with the same value, from the run at `at` on. */
  #join(at: number): void {
    const { bytes } = this;
    for (let n = 0; n < JOINED_RUNS && at < this.length; n++) {
      const next = at + runBytes(bytes, at);
      const value = runValue(bytes, at);
      const together = runLength(bytes, at) + runLength(bytes, next);
      if (value === 0 || next >= this.length || runValue(bytes, next) !== value || together > VALUE_RUN_MAX) {
        at = next;
        continue;
      }
      this.#putRun(bytes, at, value, together);
      bytes.copyWithin(next, next + 1, this.length);
      this.#resize(this.length - 1);
    }
  }

  /** Writes a run, which may be empty. Returns its bytes. */
  #putRun(target: Uint8Array, at: number, value: number, length: number): number {
    if (length === 0) return 0;
    if (value > 0) target[at] = VALUE | ((value - 1) << 2) | (length - 1);
    else if (length <= SHORT_ZEROS_MAX) target[at] = length - 1;
    else {
      target[at] = LONG_ZEROS | ((length - 1) >>> 8);
      target[at + 1] = length - 1;
      return 2;
    }
    return 1;
  }
}

/** Counts the registers by value. */
export function countRegisters(registers: Uint8Array, counts: Uint32Array): void {
  counts.fill(0);
  for (let i = 0; i < registers.length; i++) counts[registers[i]!]!++;
}

/** Raises lower values in `registers`. Three bytes hold four registers. */
function readDense(bytes: Uint8Array, registers: Uint8Array): void {
  for (let i = 0, at = HEADER_BYTES; i < REGISTERS; at += 3) {
    let four = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
    for (const end = i + 4; i < end; i++, four >>>= 6) if (registers[i]! < (four & 63)) registers[i] = four & 63;
  }
}

const runBytes = (bytes: Uint8Array, at: number): number => ((bytes[at]! & 0xc0) === LONG_ZEROS ? 2 : 1);
const runValue = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! & VALUE) === 0 ? 0 : ((bytes[at]! >>> 2) & 31) + 1;

function runLength(bytes: Uint8Array, at: number): number {
  const byte = bytes[at]!;
  if ((byte & VALUE) !== 0) return (byte & 3) + 1;
  return ((byte & LONG_ZEROS) === 0 ? byte : ((byte & 63) << 8) | bytes[at + 1]!) + 1;
}
