// SIMD loops over vectors, in WebAssembly. Their arguments are addresses, and a count of numbers that is a multiple of
// STRIDE. Opcodes: WebAssembly Core Specification 2.0, section 5.4.
import {
  BR_IF,
  END,
  I32,
  I32_ADD,
  I32_CONST,
  I32_SUB,
  instanceOf,
  type Kernel,
  leb128,
  LOCAL_GET,
  LOCAL_SET,
  LOCAL_TEE,
  LOOP,
  NO_RESULT,
  V128,
  type WasmFunction,
} from '../../../../base/wasm.ts';

/** Most numbers that a loop takes at a time. Vectors are padded to it. */
export const STRIDE = 32;
export const LINE_BYTES = 64;
/**
 * Number of codes in a block. A block has their offsets and their weights (floats), their ids (words), and then the
 * codes: byte j of code i lies at j * BLOCK_CODES + i.
 */
export const BLOCK_CODES = 16;
export const BLOCK_HEAD_BYTES = 12 * BLOCK_CODES;

/** Vectors have floats of 32 bits, unless their names say bytes, shorts or doubles. */
export interface Kernels {
  /** Returns the inner product. It uses integers only, so every machine gets the same result. */
  dot(bytes: number, shorts: number, count: number): number;
  /** Returns the inner product, added up in order. Results show its digits, so that order must stay. */
  exactProduct(doubles: number, otherDoubles: number, count: number): number;
  /** Returns the squared distance, added up in order. */
  exactDistance(doubles: number, otherDoubles: number, count: number): number;
  promote(outDoubles: number, a: number, count: number): void;
  demote(out: number, doubles: number, count: number, factor: number): void;
  /** Writes doubles * factor − originDoubles. */
  demoteFrom(out: number, doubles: number, originDoubles: number, count: number, factor: number): void;
  /**
   * Reads a little of so many cache lines, and returns nothing of use. The processor then fetches them side by side,
   * where a loop with more work would wait for one after the other. WebAssembly has no instruction for this.
   */
  prefetch(address: number, lines: number): number;
  product(a: number, b: number, count: number): number;
  /** Returns the sum of the numbers of `a`, each negated where `signs` has a negative one. */
  signedSum(a: number, signs: number, count: number): number;
  /** Returns the largest absolute value. */
  largest(a: number, count: number): number;
  /** Writes a + factor * b. */
  combine(out: number, a: number, b: number, count: number, factor: number): void;
  widen(out: number, bytes: number, count: number, factor: number): void;
  narrow(outShorts: number, a: number, count: number, factor: number): void;
  toBytes(outBytes: number, shorts: number, count: number): void;
  /** Returns the sum of the squares of the errors that `narrow` makes. */
  narrowingError(a: number, count: number, factor: number): number;
  /** Multiplies by `signs` and `factor`, and does the first two stages of a Walsh-Hadamard transform. */
  mix(a: number, signs: number, count: number, factor: number): void;
  /** Does a later stage of that transform, on the pairs of numbers that lie this far apart. */
  butterflies(a: number, apartBytes: number, count: number): void;
  /** Writes a code into a block: a bit for each number, set if that is negative. */
  encode(code: number, a: number, count: number): void;
  /** Writes the table for `scan`, of 4 * count bytes. No short may exceed ±31. */
  tabulate(table: number, shorts: number, count: number): void;
  /**
   * Writes offset − weight * (sum * factor + shift) for each code of a block, where the sum adds the sizes of the
   * tabulated numbers whose signs the code has. Returns a bit for each result up to `max`.
   */
  scan(out: number, block: number, table: number, count: number, factor: number, shift: number, max: number): number;
}

type Code = number[];

const [F32, I32_AND, I32_OR, I32_SHL, I32_STORE8, F32_ADD, F32_MAX] = [0x7d, 0x71, 0x72, 0x74, 0x3a, 0x92, 0x97];

const [F64, F64_LOAD, F64_ADD, F64_SUB, F64_MUL] = [0x7c, 0x2b, 0xa0, 0xa1, 0xa2];

/** Returns a function that puts a SIMD instruction behind its operands. */
const simd =
  (opcode: number, immediates: Code = []) =>
  (...operands: Code[]): Code => [...operands.flat(), 0xfd, ...(opcode < 128 ? [opcode] : [opcode, 1]), ...immediates];
const V = { and: simd(78), xor: simd(81) };
const I8 = { swizzle: simd(14), narrow: simd(101), add: simd(110), sub: simd(113), max: simd(120) };
const I16 = { narrow: simd(133), shl: simd(139), shr: simd(141), add: simd(142), sub: simd(145) };
const INT = { bitmask: simd(164), low: simd(167), high: simd(168), add: simd(174), dot: simd(186), of: simd(248) };
const UNSIGNED_HALVES = [simd(169), simd(170)];
const DOUBLE = { splat: simd(20), demote: simd(94), of: simd(95), sub: simd(241), mul: simd(242) };
const I32_LOAD = 0x28;
const LOAD_2_FLOATS = 93;
const FLOAT = {
  isAtMost: simd(69),
  splat: simd(19),
  nearest: simd(106),
  abs: simd(224),
  add: simd(228),
  sub: simd(229),
  mul: simd(230),
  max: simd(235),
  of: simd(250),
};
const [LOAD, LOAD_8_BYTES, LOAD_BYTE_SPLAT, STORE, CONST, SHUFFLE, INT_LANE, FLOAT_LANE] = [
  0, 1, 7, 11, 12, 13, 27, 31,
];

const times = (length: number, each: (i: number) => Code | number): Code =>
  Array.from({ length }, (_, i) => each(i)).flat();
const get = (local: number): Code => [LOCAL_GET, local];
const set = (local: number, value: Code): Code => [...value, LOCAL_SET, local];
const int = (value: number): Code => [I32_CONST, ...leb128(value)];
const load = (local: number, offset = 0, opcode = LOAD): Code => simd(opcode, [0, ...leb128(offset)])(get(local));
const store = (local: number, value: Code, offset = 0): Code => simd(STORE, [0, offset])(get(local), value);
const bytes = (each: (i: number) => number): Code => simd(CONST, times(16, each))();
const shuffled = (a: number, b: number, from: (i: number) => number): Code =>
  simd(SHUFFLE, times(16, from))(get(a), get(b));
/** Returns the sign bits of the floats whose bits are set in `lanes`. */
const signBits = (lanes: number): Code => bytes((i) => (i % 4 === 3 && (lanes >>> (i >>> 2)) & 1 ? 0x80 : 0));
const joined = (length: number, join: Code, each: (i: number) => Code): Code =>
  times(length, (i) => (i === 0 ? each(i) : [...each(i), ...join]));

/** Locals: the first three parameters, three integers, four vectors and two doubles. All but parameters begin as zeros. */
const [A, B, C, P, Q, R, X, Y, Z, W, SUM, TERM] = [0, 1, 2, 7, 8, 9, 10, 11, 12, 13, 14, 15];

interface Loop {
  /** Bytes by which each parameter before the count advances in a pass, and the numbers that a pass takes. */
  readonly advances: readonly number[];
  readonly numbers: number;
  /** Types of the parameters behind the count. Every lane of W has the first. */
  readonly factors?: readonly number[];
  readonly start?: Code;
  readonly pass: readonly Code[];
  readonly end?: readonly Code[];
  readonly result?: number;
}

function loop({ advances, end = [], factors = [], numbers, pass, result, start = [] }: Loop): WasmFunction {
  const count = advances.length;
  const parameters = [...times(count + 1, () => I32), ...factors];
  const body = [
    [3, X - parameters.length, I32, 4, V128, 2, F64],
    start,
    factors.length > 0 ? set(W, (factors[0] === F64 ? DOUBLE : FLOAT).splat(get(count + 1))) : [],
    [LOOP, NO_RESULT, pass.flat()],
    advances.map((by, local) => set(local, [...get(local), ...int(by), I32_ADD])),
    [get(count), int(numbers), I32_SUB, LOCAL_TEE, count, BR_IF, 0, END],
    [end.flat(), END],
  ].flat(2);
  return { parameters, results: result === undefined ? [] : [result], body };
}

/** Returns a loop that joins the terms for all offsets into one float. */
const reduction = (vectors: number, join: Code, joinLanes: number, term: (offset: number) => Code): WasmFunction =>
  loop({
    advances: times(vectors, () => 64),
    numbers: 16,
    pass: [set(X, [...joined(4, join, (i) => term(16 * i)), ...get(X), ...join])],
    end: [joined(4, [joinLanes], (i) => simd(FLOAT_LANE, [i])(get(X)))],
    result: F32,
  });

function arithmetic() {
  const products = (i: number): Code => INT.dot(load(A, 8 * i, LOAD_8_BYTES), load(B, 16 * i));
  const rounded = (offset: number): Code => INT.of(FLOAT.nearest(FLOAT.mul(load(B, offset), get(W))));
  return {
    dot: loop({
      advances: [32, 64],
      numbers: 32,
      pass: [set(X, INT.add(get(X), joined(4, INT.add(), products)))],
      end: [joined(4, [I32_ADD], (i) => simd(INT_LANE, [i])(get(X)))],
      result: I32,
    }),
    prefetch: loop({
      advances: [LINE_BYTES],
      numbers: 1,
      pass: [set(P, [get(P), get(A), I32_LOAD, 0, 0, I32_OR].flat())],
      end: [get(P)],
      result: I32,
    }),
    product: reduction(2, FLOAT.add(), F32_ADD, (at) => FLOAT.mul(load(A, at), load(B, at))),
    signedSum: reduction(2, FLOAT.add(), F32_ADD, (at) => V.xor(load(A, at), V.and(load(B, at), signBits(0b1111)))),
    largest: reduction(1, FLOAT.max(), F32_MAX, (at) => FLOAT.abs(load(A, at))),
    combine: loop({
      advances: [32, 32, 32],
      numbers: 8,
      factors: [F32],
      pass: [0, 16].map((at) => store(A, FLOAT.add(load(B, at), FLOAT.mul(load(C, at), get(W))), at)),
    }),
    widen: loop({
      advances: [32, 8],
      numbers: 8,
      factors: [F32],
      pass: [INT.low, INT.high].map((half, i) =>
        store(A, FLOAT.mul(FLOAT.of(half(load(B, 0, LOAD_8_BYTES))), get(W)), 16 * i),
      ),
    }),
    narrowingError: loop({
      advances: [16],
      numbers: 4,
      factors: [F32],
      pass: [
        set(Y, FLOAT.mul(load(A), get(W))),
        set(Y, FLOAT.sub(get(Y), FLOAT.nearest(get(Y)))),
        set(X, FLOAT.add(get(X), FLOAT.mul(get(Y), get(Y)))),
      ],
      end: [joined(4, [F32_ADD], (i) => simd(FLOAT_LANE, [i])(get(X)))],
      result: F32,
    }),
    toBytes: loop({ advances: [16, 32], numbers: 16, pass: [store(A, I8.narrow(load(B), load(B, 16)))] }),
    narrow: loop({
      advances: [16, 32],
      numbers: 8,
      factors: [F32],
      pass: [store(A, I16.narrow(rounded(0), rounded(16)))],
    }),
  };
}

function doubles() {
  const both = (i: number): Code => [A, B].flatMap((local) => [...get(local), F64_LOAD, 0, 8 * i]);
  const inOrder = (term: Code): WasmFunction =>
    loop({
      advances: [32, 32],
      numbers: 4,
      pass: [set(SUM, [...get(SUM), ...times(4, (i) => [...both(i), ...term, F64_ADD])])],
      end: [get(SUM)],
      result: F64,
    });
  const scaled = (offset: number): Code => DOUBLE.mul(load(B, offset), get(W));
  const demoting = (advances: number[], pair: (offset: number) => Code): WasmFunction =>
    loop({
      advances,
      numbers: 4,
      factors: [F64],
      pass: [
        set(X, DOUBLE.demote(pair(0))),
        set(Y, DOUBLE.demote(pair(16))),
        store(
          A,
          shuffled(X, Y, (i) => i + (i & 8)),
        ),
      ],
    });
  return {
    exactProduct: inOrder([F64_MUL]),
    exactDistance: inOrder([F64_SUB, LOCAL_TEE, TERM, ...get(TERM), F64_MUL]),
    promote: loop({
      advances: [64, 32],
      numbers: 8,
      pass: [times(4, (i) => store(A, DOUBLE.of(load(B, 8 * i, LOAD_2_FLOATS)), 16 * i))],
    }),
    demote: demoting([16, 32], scaled),
    demoteFrom: demoting([16, 32, 32], (at) => DOUBLE.sub(scaled(at), load(C, at))),
  };
}

function rotation() {
  const stage = (apartBytes: number, negated: number): Code =>
    FLOAT.add(
      shuffled(X, X, (i) => i ^ apartBytes),
      V.xor(get(X), signBits(negated)),
    );
  return {
    mix: loop({
      advances: [16, 16],
      numbers: 4,
      factors: [F32],
      pass: [
        set(X, FLOAT.mul(FLOAT.mul(load(A), load(B)), get(W))),
        set(X, stage(4, 0b1010)),
        store(A, stage(8, 0b1100)),
      ],
    }),
    // P is the offset of the first numbers of the pairs. It jumps over the second ones.
    butterflies: loop({
      advances: [0, 0],
      numbers: 8,
      pass: [
        set(Q, [get(A), get(P), I32_ADD].flat()),
        set(X, load(Q)),
        set(R, [get(Q), get(B), I32_ADD].flat()),
        set(Y, load(R)),
        store(Q, FLOAT.add(get(X), get(Y))),
        store(R, FLOAT.sub(get(X), get(Y))),
        set(P, [get(P), int(16), I32_ADD].flat()),
        set(P, [get(P), get(P), get(B), I32_AND, I32_ADD].flat()),
      ],
    }),
  };
}

/** Four bits of a code choose one of 16 bytes in the table, and one instruction does that for a whole block. */
function coding() {
  const agreement = (bit: number): Code => {
    const isNegative = bytes((i) => ((i >>> bit) & 1) * 0xff);
    return I8.max(I8.sub(V.xor(load(B, 2 * bit, LOAD_BYTE_SPLAT), isNegative), isNegative), get(Z));
  };
  const lookUp = (offset: number, bits: Code): Code =>
    I8.swizzle(
      load(C, offset),
      V.and(
        bits,
        bytes(() => 15),
      ),
    );
  // Y sums pairs of codes as shorts, and Z the second of each pair. The first is their difference.
  const scanByte = (i: number): Code[] => [
    set(X, load(B, BLOCK_HEAD_BYTES + 16 * i)),
    set(X, I8.add(lookUp(32 * i, get(X)), lookUp(32 * i + 16, I16.shr(get(X), int(4))))),
    set(Y, I16.add(get(Y), get(X))),
    set(Z, I16.add(get(Z), I16.shr(get(X), int(8)))),
  ];
  const inTurn = (half: number): Code => shuffled(Y, Z, (i) => 8 * half + 2 * (i >>> 2) + 8 * (i & 2) + (i & 1));
  const [shift, max] = [FLOAT.splat(get(5)), FLOAT.splat(get(6))];
  const estimateFour = (i: number): Code => {
    const sums = FLOAT.add(FLOAT.mul(FLOAT.of(UNSIGNED_HALVES[i & 1]!(inTurn(i >>> 1))), get(W)), shift);
    const estimates = FLOAT.sub(load(P, 16 * i), FLOAT.mul(load(P, 4 * BLOCK_CODES + 16 * i), sums));
    return [
      set(X, estimates),
      store(A, get(X), 16 * i),
      INT.bitmask(FLOAT.isAtMost(get(X), max)),
      int(4 * i),
      I32_SHL,
    ].flat();
  };
  return {
    encode: loop({
      advances: [BLOCK_CODES, 32],
      numbers: 8,
      pass: [get(A), INT.bitmask(load(B)), INT.bitmask(load(B, 16)), int(4), [I32_SHL, I32_OR, I32_STORE8, 0, 0]],
    }),
    tabulate: loop({ advances: [16, 8], numbers: 4, pass: [store(A, joined(4, I8.add(), agreement))] }),
    scan: loop({
      advances: [0, 32, 64],
      numbers: 16,
      factors: [F32, F32, F32],
      start: set(P, get(B)),
      pass: [0, 1].flatMap(scanByte),
      end: [set(Y, I16.sub(get(Y), I16.shl(get(Z), int(8)))), joined(4, [I32_OR], estimateFour)],
      result: I32,
    }),
  };
}

export const newKernels = (): Kernels & Pick<Kernel, 'memory'> =>
  instanceOf<Kernels>({ ...arithmetic(), ...doubles(), ...rotation(), ...coding() });
