// Sine, cosine and arc sine with the same results on every machine. Math.sin and the like may differ in the last bit
// between releases of V8. This file uses only additions, multiplications, divisions and square roots, which IEEE 754
// defines exactly.
//
// The geo commands use these functions. Scripts use those of circular.ts, which take all doubles and are 20 times
// slower. The last bit differs for about 2 of 1,000 angles, and both kinds of results are in stored data, so neither
// file can replace the other.
//
// A table holds sine and cosine of multiples of 1/64, each as a sum of two doubles. The rest of an angle is so small
// that a few terms of the series are enough. The result is the nearest double, except in about one of a thousand cases,
// where it is the next one.
//
// What must hold: main products and sums keep what their rounding loses (Dekker 1971), so that only small terms are
// rounded.

const STEPS = 64;
/** Entries of the tables, which reach just past a quarter turn. */
const ENTRIES = 102;
const QUARTER = Math.PI / 2;
/** Difference between π and Math.PI. */
const PI_REST = 1.2246467991473532e-16;
/** 2^27 + 1, which splits a double into two halves whose products are exact. */
const SPLITTER = 134217729;

const sines = new Float64Array(ENTRIES);
const sineRests = new Float64Array(ENTRIES);
const cosines = new Float64Array(ENTRIES);
const cosineRests = new Float64Array(ENTRIES);
fillTables();

/** Fills the tables, using integers as fractions of 2^200. */
function fillTables(): void {
  const one = 1n << 200n;
  const step = one / BigInt(STEPS);
  const series = (first: bigint, from: bigint): bigint => {
    let sum = 0n;
    let term = first;
    for (let n = from; term !== 0n; n += 2n) {
      sum += term;
      term = -((((term * step) / one) * step) / one / (n * (n + 1n)));
    }
    return sum;
  };
  const stepSine = series(step, 2n);
  const stepCosine = series(one, 1n);
  const split = (value: bigint, i: number, nearest: Float64Array, rests: Float64Array): void => {
    const scale = Number(one);
    nearest[i] = Number(value) / scale;
    rests[i] = Number(value - BigInt(nearest[i] * scale)) / scale;
  };
  let sine = 0n;
  let cosine = one;
  for (let i = 0; i < ENTRIES; i++) {
    split(sine, i, sines, sineRests);
    split(cosine, i, cosines, cosineRests);
    [sine, cosine] = [(sine * stepCosine + cosine * stepSine) / one, (cosine * stepCosine - sine * stepSine) / one];
  }
}

/** Returns what was lost when a × b was rounded to `product`. */
function lostOfProduct(a: number, b: number, product: number): number {
  const aShifted = SPLITTER * a;
  const aHigh = aShifted - (aShifted - a);
  const aLow = a - aHigh;
  const bShifted = SPLITTER * b;
  const bHigh = bShifted - (bShifted - b);
  const bLow = b - bHigh;
  return aLow * bLow - (product - aHigh * bHigh - aLow * bHigh - aHigh * bLow);
}

/** Returns what was lost when a + b was rounded to `sum`. */
function lostOfSum(a: number, b: number, sum: number): number {
  const bRounded = sum - a;
  return a - (sum - bRounded) + (b - bRounded);
}

/** Returns a × cos(x) + b × sin(x) for a small x; `aRest` and `bRest` are the low parts of a and b. */
function turned(a: number, aRest: number, b: number, bRest: number, x: number): number {
  const square = x * x;
  const cosineLess1 = square * (-1 / 2 + square * (1 / 24 - square / 720));
  const sineLessX = x * square * (-1 / 6 + square * (1 / 120 - square / 5040));
  const product = b * x;
  const sum = a + product;
  return (
    sum +
    (lostOfSum(a, product, sum) + lostOfProduct(b, x, product) + aRest + bRest * x + a * cosineLess1 + b * sineLessX)
  );
}

/** Returns the sine of an angle from −π to π. */
export function sine(angle: number): number {
  const size = Math.abs(angle);
  const isObtuse = size > QUARTER;
  const acute = isObtuse ? Math.PI - size : size;
  const i = Math.round(acute * STEPS);
  const x = acute - i / STEPS + (isObtuse ? PI_REST : 0);
  const result = turned(sines[i]!, sineRests[i]!, cosines[i]!, cosineRests[i]!, x);
  return angle < 0 ? -result : result;
}

/** Returns the cosine of an angle from −π to π. Near a quarter turn, where it is almost 0, fewer digits are right. */
export function cosine(angle: number): number {
  const size = Math.abs(angle);
  const isObtuse = size > QUARTER;
  const acute = isObtuse ? Math.PI - size : size;
  const i = Math.round(acute * STEPS);
  const x = acute - i / STEPS + (isObtuse ? PI_REST : 0);
  const result = turned(cosines[i]!, cosineRests[i]!, -sines[i]!, -sineRests[i]!, x);
  return isObtuse ? -result : result;
}

/** Returns arcsin(x) − x for a small x. */
function arcSineLess(x: number): number {
  const square = x * x;
  return (
    x * square * (1 / 6 + square * (3 / 40 + square * (15 / 336 + square * (105 / 3456 + square * (945 / 42240)))))
  );
}

/** Returns the arc sine of a number from 0 to 1. */
export function arcSine(x: number): number {
  let i = 0;
  for (let end = ENTRIES - 1; end - i > 1;) {
    const middle = (i + end) >>> 1;
    if (middle / STEPS <= QUARTER && sines[middle]! <= x) i = middle;
    else end = middle;
  }
  if (i === 0) return x + arcSineLess(x);
  // With a = i / 64, the sine of the remaining angle is x cos(a) − √(1 − x²) sin(a).
  const square = x * x;
  const rest = 1 - square;
  const restLost = lostOfSum(1, -square, rest) - lostOfProduct(x, x, square);
  const root = Math.sqrt(rest);
  const rootLost =
    root === 0 ? 0 : (rest - root * root - lostOfProduct(root, root, root * root) + restLost) / (2 * root);
  const first = x * cosines[i]!;
  const second = root * sines[i]!;
  const difference = first - second;
  const lost =
    lostOfSum(first, -second, difference) +
    (lostOfProduct(x, cosines[i]!, first) - lostOfProduct(root, sines[i]!, second)) +
    (x * cosineRests[i]! - root * sineRests[i]! - rootLost * sines[i]!);
  const angle = i / STEPS;
  const sum = angle + difference;
  return sum + (lostOfSum(angle, difference, sum) + lost + arcSineLess(difference));
}
