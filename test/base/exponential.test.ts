// What C's library computes is the measure: its results are the nearest double but for a few in a thousand. Its
// hyperbolic functions are less exact than ours.
import { describe, expect, test } from 'vitest';
import {
  arcCosineOf,
  arcSineOf,
  arcTangentOf,
  arcTangentOfRatio,
  cosineOf,
  sineOf,
  tangentOf,
} from '../../src/base/circular.ts';
import {
  exponential,
  hyperbolicCosine,
  hyperbolicSine,
  hyperbolicTangent,
  logarithm,
  logarithm10,
  power,
} from '../../src/base/exponential.ts';
import { Prng } from '../../src/base/prng.ts';
import { luaMissing, luaSkipped, runLua } from '../commands/lua/lua51.ts';
import { freshSeed } from '../lib/seeds.ts';

type Compute = (x: number, y: number) => number;
type Pick = (random: Prng) => number;

const between =
  (low: number, high: number): Pick =>
  (random) =>
    low + random.unit() * (high - low);
/** Any size, with a sign. */
const ofAnySize =
  (exponentMax: number): Pick =>
  (random) =>
    (random.unit() * 2 - 1) * 2 ** random.between(-exponentMax, exponentMax);
const positive =
  (pick: Pick): Pick =>
  (random) =>
    Math.abs(pick(random)) || 1;

const FUNCTIONS: ReadonlyArray<readonly [lua: string, ours: Compute, x: Pick, y?: Pick]> = [
  ['exp', exponential, between(-745, 710)],
  ['exp', exponential, ofAnySize(40)],
  ['log', logarithm, positive(ofAnySize(1000))],
  ['log', logarithm, between(0.5, 2)],
  ['log10', logarithm10, positive(ofAnySize(300))],
  ['pow', power, between(0, 100), between(-100, 100)],
  ['pow', power, positive(ofAnySize(20)), ofAnySize(6)],
  ['pow', power, (random) => random.between(-50, 50), (random) => random.between(-20, 20)],
  ['sinh', hyperbolicSine, ofAnySize(8)],
  ['cosh', hyperbolicCosine, ofAnySize(8)],
  ['tanh', hyperbolicTangent, ofAnySize(8)],
  ['sin', sineOf, between(-10, 10)],
  ['sin', sineOf, ofAnySize(1000)],
  ['cos', cosineOf, ofAnySize(60)],
  ['cos', cosineOf, between(-1e6, 1e6)],
  ['tan', tangentOf, ofAnySize(60)],
  ['asin', arcSineOf, between(-1, 1)],
  ['acos', arcCosineOf, between(-1, 1)],
  ['atan', arcTangentOf, ofAnySize(60)],
  ['atan2', arcTangentOfRatio, ofAnySize(60), ofAnySize(60)],
];
const SPECIAL = [
  0,
  -0,
  1,
  -1,
  0.5,
  -0.5,
  2,
  -2,
  3,
  Infinity,
  -Infinity,
  NaN,
  1e308,
  5e-324,
  -5e-324,
  Math.PI,
  Math.PI / 2,
  1e22,
  10,
  1000,
  1e-10,
  710,
  -745.2,
  2 ** 53,
  0.25,
];

/** How many doubles lie between two. */
function distance(a: number, b: number): number {
  if (Object.is(a, b) || (Number.isNaN(a) && Number.isNaN(b))) return 0;
  if (!Number.isFinite(a) || !Number.isFinite(b) || Object.is(a, -b)) return Infinity;
  const order = (x: number): bigint => {
    const bits = new BigInt64Array(new Float64Array([x]).buffer)[0]!;
    return bits < 0n ? -(bits & 0x7fffffffffffffffn) : bits;
  };
  const between = order(a) - order(b);
  return Number(between < 0n ? -between : between);
}

const read = (text: string): number =>
  text.includes('nan') ? NaN : text === 'inf' ? Infinity : text === '-inf' ? -Infinity : Number(text);
const write = (x: number): string =>
  Object.is(x, -0) ? '-0' : Number.isNaN(x) ? 'nan' : Math.abs(x) === Infinity ? (x < 0 ? '-inf' : 'inf') : String(x);

function theirs(name: string, arguments_: ReadonlyArray<readonly [number, number]>): number[] {
  const program = `local f, n = math.${name}, tonumber for line in io.lines() do local x, y = line:match('(%S+) (%S+)') print(string.format('%.17g', f(n(x), n(y)))) end`;
  return runLua(program, arguments_.map(([x, y]) => `${write(x)} ${write(y)}\n`).join(''))
    .trimEnd()
    .split('\n')
    .map(read);
}

describe.skipIf(luaMissing !== undefined)(`the functions of C's library${luaSkipped}`, () => {
  const isLoose = (name: string): boolean => name.endsWith('h');
  test.each(FUNCTIONS.map((entry, i) => [entry[0], i] as const))('%s (%i)', (name, i) => {
    const [, ours, pickX, pickY] = FUNCTIONS[i]!;
    const seed = freshSeed();
    const random = new Prng(seed);
    const drawn = Array.from({ length: 3000 }, () => [pickX(random), pickY?.(random) ?? 0] as const);
    const special = SPECIAL.flatMap((x) =>
      pickY === undefined ? [[x, 0] as const] : SPECIAL.map((y) => [x, y] as const),
    );
    const all = [...drawn, ...special];
    let off = 0;
    for (const [at, expected] of theirs(name, all).entries()) {
      const [x, y] = all[at]!;
      const far = distance(ours(x, y), expected);
      expect(
        far,
        `seed ${seed}: ${name}(${write(x)}, ${write(y)}) is ${ours(x, y)}, not ${expected}`,
      ).toBeLessThanOrEqual(isLoose(name) ? 3 : 1);
      off += far;
    }
    expect(off / all.length).toBeLessThan(isLoose(name) ? 0.5 : 0.02);
  });
});
