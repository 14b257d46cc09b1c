// Math library. Functions of C's library are our own (base/), so that all nodes get the same last bit.
import {
  arcCosineOf,
  arcSineOf,
  arcTangentOf,
  arcTangentOfRatio,
  cosineOf,
  sineOf,
  tangentOf,
} from '../../../base/circular.ts';
import {
  exponential,
  hyperbolicCosine,
  hyperbolicSine,
  hyperbolicTangent,
  logarithm,
  logarithm10,
  power,
} from '../../../base/exponential.ts';
import { argumentError, intArgument, numberArgument } from '../arguments.ts';
import type { LuaState } from '../state.ts';
import { NOTHING, type LuaFunction, type LuaValue } from '../values.ts';

const DRAND48_MULTIPLIER = 0x5deece66dn;
const DRAND48_INCREMENT = 0xbn;
const DRAND48_SEED_LOW = 0x330en;
const DRAND48_BITS = 48;
/** Redis takes the upper 31 bits, like lrand48, without the highest result. */
const DRAND48_RESULT_MAX = 0x7fffffff;

/** Generator behind math.randomseed, POSIX's drand48: a seeded script gets the same numbers as on Redis. */
function drand48(seed: number): () => number {
  let x = (BigInt(seed >>> 0) << 16n) | DRAND48_SEED_LOW;
  return () => {
    x = BigInt.asUintN(DRAND48_BITS, x * DRAND48_MULTIPLIER + DRAND48_INCREMENT);
    return (Number(x >> 17n) % DRAND48_RESULT_MAX) / DRAND48_RESULT_MAX;
  };
}

const EXPONENT_MAX = 1200;
const NORMAL_EXPONENT_MAX = 1000;
const DEGREE = Math.PI / 180;

const ofOne =
  (compute: (x: number) => number): LuaFunction =>
  (state, ...args) =>
    compute(numberArgument(state, args, 0));
const ofTwo =
  (compute: (x: number, y: number) => number): LuaFunction =>
  (state, ...args) => {
    const x = numberArgument(state, args, 0);
    return compute(x, numberArgument(state, args, 1));
  };

function extreme(state: LuaState, args: readonly LuaValue[], isBetter: (x: number, best: number) => boolean): number {
  let best = numberArgument(state, args, 0);
  for (let i = 1; i < args.length; i++) {
    const x = numberArgument(state, args, i);
    if (isBetter(x, best)) best = x;
  }
  return best;
}

/** Splits x into m × 2^e, m from 0.5 to below 1. */
function frexp(x: number): [m: number, e: number] {
  if (x === 0 || !Number.isFinite(x)) return [x, 0];
  let [m, e] = [x, 0];
  for (; Math.abs(m) >= 1; e++) m /= 2;
  for (; Math.abs(m) < 0.5; e--) m *= 2;
  return [m, e];
}

function ldexp(x: number, e: number): number {
  if (x === 0 || !Number.isFinite(x)) return x;
  // For a subnormal result only the last step may round.
  const [m, own] = frexp(x);
  const power = Math.max(-EXPONENT_MAX, Math.min(own + e, EXPONENT_MAX));
  let scale = 1;
  for (let i = Math.min(Math.abs(power), NORMAL_EXPONENT_MAX); i > 0; i--) scale *= 2;
  if (power < 0) return power < -NORMAL_EXPONENT_MAX ? (m / scale) * halves(-power - NORMAL_EXPONENT_MAX) : m / scale;
  return power > NORMAL_EXPONENT_MAX ? m * scale * (1 / halves(power - NORMAL_EXPONENT_MAX)) : m * scale;
}

function halves(count: number): number {
  let value = 1;
  for (let i = 0; i < count; i++) value /= 2;
  return value;
}

const random: LuaFunction = (state, ...args) => {
  const r = state.random();
  if (args.length === 0) return r;
  if (args.length > 2) throw state.error('wrong number of arguments');
  const low = args.length === 1 ? 1 : intArgument(state, args, 0);
  const high = intArgument(state, args, args.length - 1);
  if (low > high) throw argumentError(state, args.length - 1, 'interval is empty');
  return Math.floor(r * (high - low + 1)) + low;
};

const randomseed: LuaFunction = (state, ...args) => {
  state.random = drand48(intArgument(state, args, 0));
  return NOTHING;
};

const fmod = ofTwo((x, y) => x % y);

export const mathFunctions: Readonly<Record<string, LuaValue>> = {
  abs: ofOne(Math.abs),
  acos: ofOne(arcCosineOf),
  asin: ofOne(arcSineOf),
  atan: ofOne(arcTangentOf),
  atan2: ofTwo(arcTangentOfRatio),
  ceil: ofOne(Math.ceil),
  cos: ofOne(cosineOf),
  cosh: ofOne(hyperbolicCosine),
  deg: ofOne((x) => x / DEGREE),
  exp: ofOne(exponential),
  floor: ofOne(Math.floor),
  fmod,
  frexp: (state, ...args) => frexp(numberArgument(state, args, 0)),
  huge: Infinity,
  ldexp: (state, ...args) => ldexp(numberArgument(state, args, 0), intArgument(state, args, 1)),
  log: ofOne(logarithm),
  log10: ofOne(logarithm10),
  max: (state, ...args) => extreme(state, args, (x, best) => x > best),
  min: (state, ...args) => extreme(state, args, (x, best) => x < best),
  mod: fmod,
  modf: (state, ...args) => {
    const x = numberArgument(state, args, 0);
    const whole = Math.trunc(x);
    const zero = x < 0 || Object.is(x, -0) ? -0 : 0;
    return [whole, x === whole ? zero : x - whole];
  },
  pi: Math.PI,
  pow: ofTwo(power),
  rad: ofOne((x) => x * DEGREE),
  random,
  randomseed,
  sin: ofOne(sineOf),
  sinh: ofOne(hyperbolicSine),
  sqrt: ofOne(Math.sqrt),
  tan: ofOne(tangentOf),
  tanh: ofOne(hyperbolicTangent),
};
