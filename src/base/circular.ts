// C's sin, cos, tan and their inverses for all doubles, with the same results on every machine: the nearest double,
// except in about one of a thousand cases. Scripts use them. The geo commands use trigonometry.ts, whose last bit
// differs for about 2 of 1,000 angles. Both kinds of results are in stored data, so neither can replace the other.
//
// Tables hold sine, cosine and arc tangent of multiples of 1/64. The rest of an argument is so small that a few terms
// of the series are enough.
import {
  add,
  divide,
  fromFraction,
  multiply,
  negative,
  ONE,
  pair,
  productOf,
  squareRoot,
  sumOf,
  type Pair,
} from './double-double.ts';

const STEPS = 64;
/** Bits of π needed for the largest double: its 1024 bits, and about 170 that must be right after them. */
const PI_BITS = 1200n;
/** Size of an angle up to which a π of four doubles is enough to count quarter turns. */
const NEAR = 100_000;

/** Returns the sum of a series with alternating signs; `divisor` gives the factors of n! or n. */
function series(first: bigint, square: bigint, divisor: (n: bigint) => bigint): bigint {
  let sum = 0n;
  let term = first;
  for (let n = 1n; term !== 0n; n++) {
    sum += term;
    term = (-term * square) / ONE / divisor(n);
  }
  return sum;
}

const factorialStep = (from: bigint) => (n: bigint) => (2n * n + from - 1n) * (2n * n + from);

/** Returns the arc tangent of 1 / x in units of 2^-bits, for an integer x. */
function arcTangentOfInverse(x: bigint, bits: bigint): bigint {
  let power = (1n << bits) / x;
  let sum = power;
  for (let n = 3n; power !== 0n; n += 2n) {
    power = -power / (x * x);
    sum += power / n;
  }
  return sum;
}

/** Returns π by Machin's formula. */
function piOf(bits: bigint): bigint {
  const guard = 20n;
  return (16n * arcTangentOfInverse(5n, bits + guard) - 4n * arcTangentOfInverse(239n, bits + guard)) >> guard;
}

const PI_LONG = piOf(PI_BITS);
const HALF_PI_FRACTION = PI_LONG >> (PI_BITS - 199n);
const HALF_PI = fromFraction(HALF_PI_FRACTION);
const PI = fromFraction(2n * HALF_PI_FRACTION);

/** Parts of π/2 with 33 bits each, whose products with a small count are exact, and the rest. */
const HALF_PI_PARTS: readonly number[] = (() => {
  const parts: number[] = [];
  let left = HALF_PI_FRACTION;
  for (let place = 32n; parts.length < 3; place += 33n) {
    const unit = ONE >> place;
    parts.push(Number(left / unit) / Number(1n << place));
    left %= unit;
  }
  return [...parts, fromFraction(left).hi];
})();

const squareFraction = (i: number): bigint => (BigInt(i * i) * ONE) / BigInt(STEPS * STEPS);
const sines = Array.from({ length: 52 }, (_, i) =>
  fromFraction(series((BigInt(i) * ONE) / BigInt(STEPS), squareFraction(i), factorialStep(1n))),
);
const cosines = Array.from({ length: 52 }, (_, i) => fromFraction(series(ONE, squareFraction(i), factorialStep(0n))));

/** Arc tangents; each is the one before plus the arc tangent of a small fraction. */
const arcTangents: Pair[] = (() => {
  const list = [0n];
  for (let i = 0; i < STEPS; i++) {
    const x = (BigInt(STEPS) * ONE) / BigInt(STEPS * STEPS + i * (i + 1));
    const square = (x * x) / ONE;
    let sum = 0n;
    for (let n = 1n, power = x; power !== 0n; n += 2n, power = (-power * square) / ONE) sum += power / n;
    list.push(list[i]! + sum);
  }
  return list.map(fromFraction);
})();

/** Returns the angle without the nearest number of quarter turns, and that number modulo 4. */
function reduce(angle: number): readonly [rest: Pair, quarter: number] {
  const size = Math.abs(angle);
  if (size <= Math.PI / 4) return [pair(angle), 0];
  if (size > NEAR) return reduceFar(angle);
  const count = Math.round(angle / HALF_PI.hi);
  const [a, b, c, d] = HALF_PI_PARTS as [number, number, number, number];
  const first = sumOf(angle - count * a, -count * b);
  const rest = add(first, sumOf(-count * c, -count * d));
  return [rest, ((count % 4) + 4) % 4];
}

function reduceFar(angle: number): readonly [rest: Pair, quarter: number] {
  // So large a double is a multiple of 2^-40, so `whole` is exact.
  const places = 40n;
  const whole = Math.abs(angle) > 2 ** 60 ? BigInt(angle) << places : BigInt(angle * 2 ** 40);
  const scaled = whole << (PI_BITS + 1n - places);
  // PI_LONG is half of π in units of 2^-(PI_BITS + 1).
  const halfPi = PI_LONG;
  let count = scaled / halfPi;
  let rest = scaled % halfPi;
  if (rest * 2n > halfPi) {
    rest -= halfPi;
    count++;
  } else if (rest * -2n > halfPi) {
    rest += halfPi;
    count--;
  }
  return [fromFraction(rest >> (PI_BITS + 1n - 200n)), Number(((count % 4n) + 4n) % 4n)];
}

/** Returns sine and cosine of an angle from −π/4 to π/4. */
function sineAndCosine(angle: Pair): readonly [sine: Pair, cosine: Pair] {
  const isNegative = angle.hi < 0;
  const size = isNegative ? negative(angle) : angle;
  const i = Math.round(size.hi * STEPS);
  const x = add(pair(size.hi - i / STEPS), pair(size.lo));
  const square = multiply(x, x);
  const s = square.hi;
  const cosineLess1 = add(multiply(square, pair(-0.5)), pair(s * s * (1 / 24 - s * (1 / 720 - s / 40320))));
  const sineOfRest = add(x, pair(-x.hi * s * (1 / 6 - s * (1 / 120 - s * (1 / 5040 - s / 362880)))));
  const [a, b] = [sines[i]!, cosines[i]!];
  const sine = add(a, add(multiply(a, cosineLess1), multiply(b, sineOfRest)));
  const cosine = add(b, add(multiply(b, cosineLess1), negative(multiply(a, sineOfRest))));
  return [isNegative ? negative(sine) : sine, cosine];
}

/** Returns sine and cosine of any finite angle. */
function turned(angle: number): readonly [sine: Pair, cosine: Pair] {
  const [rest, quarter] = reduce(angle);
  const [sine, cosine] = sineAndCosine(rest);
  if (quarter === 0) return [sine, cosine];
  if (quarter === 1) return [cosine, negative(sine)];
  return quarter === 2 ? [negative(sine), negative(cosine)] : [negative(cosine), sine];
}

/** Size below which an angle equals its sine and tangent. */
const TINY = 2 ** -30;

export function sineOf(angle: number): number {
  if (!Number.isFinite(angle)) return NaN;
  return Math.abs(angle) < TINY ? angle : turned(angle)[0].hi;
}

export function cosineOf(angle: number): number {
  return Number.isFinite(angle) ? turned(angle)[1].hi : NaN;
}

export function tangentOf(angle: number): number {
  if (!Number.isFinite(angle)) return NaN;
  if (Math.abs(angle) < TINY) return angle;
  const [sine, cosine] = turned(angle);
  return divide(sine, cosine).hi;
}

/** Returns the arc tangent of a pair from 0 to 1. */
function arcTangentPair(x: Pair): Pair {
  const i = Math.round(x.hi * STEPS);
  const c = pair(i / STEPS);
  const t = i === 0 ? x : divide(add(x, negative(c)), add(pair(1), multiply(x, c)));
  const square = t.hi * t.hi;
  const rest = -t.hi * square * (1 / 3 - square * (1 / 5 - square * (1 / 7 - square * (1 / 9 - square / 11))));
  return add(arcTangents[i]!, add(t, pair(rest)));
}

/** Returns the angle of the point (x, y). Neither may be negative, nor both 0. */
function angleOf(y: Pair, x: Pair): Pair {
  if (y.hi <= x.hi) return arcTangentPair(divide(y, x));
  return add(HALF_PI, negative(arcTangentPair(divide(x, y))));
}

const signed = (value: number, like: number): number => (like < 0 || Object.is(like, -0) ? -value : value);

export function arcTangentOf(x: number): number {
  if (Number.isNaN(x) || Math.abs(x) < TINY) return x;
  return signed(x === Infinity || x === -Infinity ? HALF_PI.hi : angleOf(pair(Math.abs(x)), pair(1)).hi, x);
}

/** Returns C's atan2, including its signs of 0. */
export function arcTangentOfRatio(y: number, x: number): number {
  if (Number.isNaN(x) || Number.isNaN(y)) return NaN;
  const isLeft = x < 0 || Object.is(x, -0);
  if (y === 0) return signed(isLeft ? PI.hi : 0, y);
  let [up, across] = [Math.abs(y), Math.abs(x)];
  if (up === Infinity || across === Infinity) {
    up = up === Infinity ? 1 : 0;
    across = across === Infinity ? 1 : 0;
    if (up === 0) return signed(isLeft ? PI.hi : 0, y);
  }
  // Scaling both does not change the angle, and keeps their products exact.
  const larger = Math.max(up, across);
  const factor = larger > 2 ** 500 ? 2 ** -600 : larger < 2 ** -500 ? 2 ** 600 : 1;
  const [top, bottom] = [up * factor, across * factor];
  if (!isLeft && top / bottom < TINY) return signed(up / across, y);
  const angle = angleOf(pair(top), pair(bottom));
  return signed((isLeft ? add(PI, negative(angle)) : angle).hi, y);
}

/** Returns √(1 − x²). */
function otherLeg(x: number): Pair {
  return squareRoot(add(pair(1), negative(productOf(x, x))));
}

export function arcSineOf(x: number): number {
  const size = Math.abs(x);
  if (!(size <= 1)) return NaN;
  return size < TINY ? x : signed(angleOf(pair(size), otherLeg(size)).hi, x);
}

export function arcCosineOf(x: number): number {
  const size = Math.abs(x);
  if (!(size <= 1)) return NaN;
  const angle = angleOf(otherLeg(size), pair(size));
  return (x < 0 ? add(PI, negative(angle)) : angle).hi;
}
