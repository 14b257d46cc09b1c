// XXH3 with 64 and 128 bits, seed 0 and the default secret (Yann Collet's xxHash 0.8), by which Redis compares strings
// and entries of streams. Not for hash tables with keys chosen by clients: the secret is public.
//
// Inputs of up to 240 bytes are hashed with BigInt. Longer ones go through eight accumulators that are kept as 32-bit
// halves, which allocates nothing.
import { assert } from './assert.ts';

const SECRET = viewOf(
  Buffer.from(
    'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221' +
      'b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
      'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb' +
      '170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
    'hex',
  ),
);

const PRIME32_1 = 0x9e3779b1;
const PRIME32_2 = 0x85ebca77n;
const PRIME32_3 = 0xc2b2ae3dn;
const PRIME_1 = 0x9e3779b185ebca87n;
const PRIME_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME_3 = 0x165667b19e3779f9n;
const PRIME_4 = 0x85ebca77c2b2ae63n;
const PRIME_5 = 0x27d4eb2f165667c5n;
const MIX_1 = 0x165667919e3779f9n;
const MIX_2 = 0x9fb21c651e98df25n;
const LANE_STARTS = [PRIME32_3, PRIME_1, PRIME_2, PRIME_3, PRIME_4, PRIME32_2, PRIME_5, BigInt(PRIME32_1)];

const STRIPE_BYTES = 64;
const BLOCK_STRIPES = 16;
const BLOCK_BYTES = BLOCK_STRIPES * STRIPE_BYTES;
const TWO_32 = 0x1_0000_0000;

function viewOf(bytes: Uint8Array, start = 0, end = bytes.length): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset + start, end - start);
}

const wrap = (value: bigint): bigint => BigInt.asUintN(64, value);
const read32 = (view: DataView, at: number): bigint => BigInt(view.getUint32(at, true));
const read64 = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const secretPair = (at: number): bigint => read64(SECRET, at) ^ read64(SECRET, at + 8);
const rotate = (value: bigint, bits: bigint): bigint => wrap(value << bits) | (value >> (64n - bits));
const shiftIn = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);

/** Returns the two halves of a 128-bit product, combined by XOR. */
const foldedProduct = (a: bigint, b: bigint): bigint => wrap(a * b) ^ ((a * b) >> 64n);

const mix16 = (input: DataView, at: number, secretAt: number): bigint =>
  foldedProduct(read64(input, at) ^ read64(SECRET, secretAt), read64(input, at + 8) ^ read64(SECRET, secretAt + 8));

const avalanche = (sum: bigint): bigint => shiftIn(wrap(shiftIn(wrap(sum), 37n) * MIX_1), 32n);

const avalancheOfXxh64 = (value: bigint): bigint =>
  shiftIn(wrap(shiftIn(wrap(shiftIn(value, 33n) * PRIME_2), 29n) * PRIME_3), 32n);

function reversed(value: bigint): bigint {
  lanes.setBigUint64(0, value, true);
  return lanes.getBigUint64(0, false);
}

function hashUpTo3(input: DataView, length: number): bigint {
  if (length === 0) return avalancheOfXxh64(secretPair(56));
  const word =
    (input.getUint8(0) << 16) | (input.getUint8(length >>> 1) << 24) | input.getUint8(length - 1) | (length << 8);
  return avalancheOfXxh64(BigInt(word >>> 0) ^ read32(SECRET, 0) ^ read32(SECRET, 4));
}

function hashUpTo8(input: DataView, length: number): bigint {
  const keyed = (read32(input, length - 4) + (read32(input, 0) << 32n)) ^ secretPair(8);
  const mixed = wrap((keyed ^ rotate(keyed, 49n) ^ rotate(keyed, 24n)) * MIX_2);
  return shiftIn(wrap((mixed ^ ((mixed >> 35n) + BigInt(length))) * MIX_2), 28n);
}

function hashUpTo16(input: DataView, length: number): bigint {
  const low = read64(input, 0) ^ secretPair(24);
  const high = read64(input, length - 8) ^ secretPair(40);
  return avalanche(BigInt(length) + reversed(low) + high + foldedProduct(low, high));
}

function hashUpTo128(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME_1;
  for (let i = 0; 32 * i < length; i++)
    sum += mix16(input, 16 * i, 32 * i) + mix16(input, length - 16 * (i + 1), 32 * i + 16);
  return avalanche(sum);
}

function hashUpTo240(input: DataView, length: number): bigint {
  let sum = BigInt(length) * PRIME_1;
  for (let at = 0; at < 128; at += 16) sum += mix16(input, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix16(input, at, at - 128 + 3);
  return avalanche(sum + mix16(input, length - 16, 119));
}

/** Eight 64-bit accumulators, little-endian. Reused. */
const lanes = new DataView(new ArrayBuffer(STRIPE_BYTES));

/**
 * Stores a 64-bit sum in a lane. `low` is its exact lower half. `rough` is the sum of the terms that can carry, as a
 * double: its error is far below 2^31, so rounding gives the exact carry. `high` is the rest of the upper half.
 */
function setLane(lane: number, low: number, rough: number, high: number): void {
  lanes.setInt32(lane, low, true);
  lanes.setInt32(lane + 4, (Math.round((rough - (low >>> 0)) / TWO_32) + high) | 0, true);
}

/** Adds at most BLOCK_STRIPES stripes to the lanes. */
function accumulate(input: DataView, from: number, stripes: number, secretFrom: number): void {
  for (let lane = 0; lane < STRIPE_BYTES; lane += 8) {
    let low = lanes.getInt32(lane, true);
    let high = lanes.getInt32(lane + 4, true);
    let rough = low >>> 0;
    for (let i = 0, at = from, secretAt = secretFrom + lane; i < stripes; i++, at += STRIPE_BYTES, secretAt += 8) {
      const a = input.getInt32(at + lane, true) ^ SECRET.getInt32(secretAt, true);
      const b = input.getInt32(at + lane + 4, true) ^ SECRET.getInt32(secretAt + 4, true);
      const neighbourLow = input.getInt32(at + (lane ^ 8), true);
      low = (low + Math.imul(a, b) + neighbourLow) | 0;
      rough += (a >>> 0) * (b >>> 0) + (neighbourLow >>> 0);
      high = (high + input.getInt32(at + (lane ^ 8) + 4, true)) | 0;
    }
    setLane(lane, low, rough, high);
  }
}

function scramble(): void {
  for (let lane = 0; lane < STRIPE_BYTES; lane += 8) {
    const oldHigh = lanes.getInt32(lane + 4, true);
    const low = lanes.getInt32(lane, true) ^ (oldHigh >>> 15) ^ SECRET.getInt32(128 + lane, true);
    const high = oldHigh ^ SECRET.getInt32(132 + lane, true);
    setLane(lane, Math.imul(low, PRIME32_1), (low >>> 0) * PRIME32_1, Math.imul(high, PRIME32_1));
  }
}

function hashLong(input: DataView, length: number): bigint {
  LANE_STARTS.forEach((start, i) => lanes.setBigUint64(8 * i, start, true));
  let at = 0;
  for (; at + BLOCK_BYTES < length; at += BLOCK_BYTES) {
    accumulate(input, at, BLOCK_STRIPES, 0);
    scramble();
  }
  accumulate(input, at, Math.floor((length - 1 - at) / STRIPE_BYTES), 0);
  accumulate(input, length - STRIPE_BYTES, 1, 121);
  return mergeLanes(BigInt(length) * PRIME_1, 11);
}

function mergeLanes(start: bigint, secretAt: number): bigint {
  let sum = start;
  for (let lane = 0; lane < STRIPE_BYTES; lane += 16) sum += mix16(lanes, lane, secretAt + lane);
  return avalanche(sum);
}

export function xxh3(bytes: Uint8Array, start: number, end: number): bigint {
  const input = viewOf(bytes, start, end);
  const length = end - start;
  if (length <= 3) return hashUpTo3(input, length);
  if (length <= 8) return hashUpTo8(input, length);
  if (length <= 16) return hashUpTo16(input, length);
  if (length <= 128) return hashUpTo128(input, length);
  return length <= 240 ? hashUpTo240(input, length) : hashLong(input, length);
}

type Wide = [low: bigint, high: bigint];

function wideUpTo8(input: DataView, length: number): Wide {
  const keyed = (read32(input, 0) + (read32(input, length - 4) << 32n)) ^ secretPair(16);
  const product = keyed * (PRIME_1 + BigInt(4 * length));
  const high = wrap((product >> 64n) + (product << 1n));
  const low = wrap(product) ^ (high >> 3n);
  return [shiftIn(wrap(shiftIn(low, 35n) * MIX_2), 28n), avalanche(high)];
}

function wideUpTo16(input: DataView, length: number): Wide {
  const last = read64(input, length - 8);
  const product = (read64(input, 0) ^ last ^ secretPair(32)) * PRIME_1;
  const keyed = last ^ secretPair(48);
  const high = wrap((product >> 64n) + keyed + BigInt.asUintN(32, keyed) * (PRIME32_2 - 1n));
  const mixed = (wrap(product + (BigInt(length - 1) << 54n)) ^ reversed(high)) * PRIME_2;
  return [avalanche(mixed), avalanche((mixed >> 64n) + high * PRIME_2)];
}

function wideUpTo240(input: DataView, length: number): Wide {
  let low = BigInt(length) * PRIME_1;
  let high = 0n;
  const mix32 = (a: number, b: number, secretAt: number): void => {
    low = wrap((low + mix16(input, a, secretAt)) ^ (read64(input, b) + read64(input, b + 8)));
    high = wrap((high + mix16(input, b, secretAt + 16)) ^ (read64(input, a) + read64(input, a + 8)));
  };
  if (length <= 128) for (let i = (length - 1) >>> 5; i >= 0; i--) mix32(16 * i, length - 16 * (i + 1), 32 * i);
  else {
    for (let at = 0; at < 128; at += 32) mix32(at, at + 16, at);
    [low, high] = [avalanche(low), avalanche(high)];
    for (let at = 128; at + 32 <= length; at += 32) mix32(at, at + 16, at - 128 + 3);
    mix32(length - 16, length - 32, 103);
  }
  return [avalanche(low + high), wrap(-avalanche(low * PRIME_1 + high * PRIME_4 + BigInt(length) * PRIME_2))];
}

/** Hashes at least 4 bytes to 128 bits. */
export function xxh128(bytes: Uint8Array, start: number, end: number): Wide {
  const input = viewOf(bytes, start, end);
  const length = end - start;
  assert(length >= 4, 'the hash of 128 bits takes at least 4 bytes');
  if (length <= 8) return wideUpTo8(input, length);
  if (length <= 16) return wideUpTo16(input, length);
  if (length <= 240) return wideUpTo240(input, length);
  // The long hash leaves the lanes filled.
  return [hashLong(input, length), mergeLanes(~(BigInt(length) * PRIME_2), 117)];
}
